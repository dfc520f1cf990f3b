//! This node as a client of its cluster: requests to the active controller and to brokers, forwarding, and topic
//! auto-creation. Kafka: `NodeToControllerChannelManager`.

mod ask;
mod auto_create;
mod creations;
mod forward;

pub use ask::{AnyMessage, ClusterClient, LocalApis, LocalResponse, Unanswered};
pub use auto_create::{auto_create, create, creation_failure, may_be_asked_for};
pub use creations::{Attempt, Creations};
pub use forward::Forwarded;
