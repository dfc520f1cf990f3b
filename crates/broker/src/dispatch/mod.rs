//! From a frame to a handler and back: the one place, with `handlers/`, that knows API versions.

mod answer_budget;
mod api;
mod context;
mod gate;
mod listener;
mod node;
mod registry;
mod rights;
mod serve;

pub(crate) use answer_budget::ELEMENT_BYTES_MAX;
pub use answer_budget::{AnswerBudget, AnswerFull};
pub use api::{Access, ApiSpec, Awaited, Charge, Handler, Keeps, Order, Place, Reply, Versions};
pub(crate) use context::AtEnd;
pub use context::{ANONYMOUS, ClientSoftware, ConnectionInfo, Proof, RequestContext};
pub(crate) use gate::Gate;
pub use listener::ListenerInfo;
pub(crate) use node::BrokerParts;
pub use node::{Node, now_ms, steady_ms};
pub use registry::{Api, ApiTable, api};
pub use rights::Rights;
pub(crate) use rights::admit;
pub(crate) use serve::{CloseReason, Outcome, Pending, Request, parse};
