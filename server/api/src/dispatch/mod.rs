//! From a frame to a handler and back: the one place, with `handlers/`, that knows API versions. Kafka: `KafkaApis.handle`.

mod admit;
mod answer_budget;
mod api;
mod node;
mod not_controller;
mod registry;
mod serve;
#[cfg(any(test, feature = "testing"))]
pub mod testing;

pub use answer_budget::ELEMENT_BYTES_MAX;
pub use answer_budget::{AnswerBudget, AnswerFull};
pub use api::{Access, Awaited, Handler, Reply};
pub use node::BrokerParts;
pub use node::{Node, NodeParts, Reporter};
pub(crate) use not_controller::{ControllerCall, payload};
pub use registry::{Api, ApiTable, api};
pub(crate) use serve::{answer_to, read_body};

// A handler imports all that it is written in from this module.
pub use broker_config::{ANONYMOUS, Versions};
pub use broker_network::authorization::Rights;
pub use broker_network::quotas::Charge;
pub use broker_network::request::{
    ApiSpec, ClientSoftware, ConnectionInfo, Keeps, ListenerInfo, Order, Place, Proof, RequestContext,
};
pub use broker_runtime::clock::{now_ms, steady_ms};
