//! From a frame to a handler and back: the one place, with `handlers/`, that knows API versions.

mod admit;
mod answer_budget;
mod api;
mod node;
mod registry;
mod serve;
#[cfg(test)]
pub(crate) mod testing;

pub(crate) use answer_budget::ELEMENT_BYTES_MAX;
pub use answer_budget::{AnswerBudget, AnswerFull};
pub use api::{Access, Awaited, Handler, Reply};
pub(crate) use node::BrokerParts;
pub use node::Node;
pub use registry::{Api, ApiTable, api};
pub(crate) use serve::{answer_to, read_body};

// A handler imports all that it is written in from this module.
pub use crate::authorization::Rights;
pub use crate::clock::{now_ms, steady_ms};
pub use crate::config::{ANONYMOUS, Versions};
pub use crate::quotas::Charge;
pub use crate::request::{
    ApiSpec, ClientSoftware, ConnectionInfo, Keeps, ListenerInfo, Order, Place, Proof, RequestContext,
};
