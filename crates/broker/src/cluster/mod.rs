//! This node as a client of its cluster: requests to the active controller and to brokers, forwarding, and topic
//! auto-creation.

mod ask;
mod auto_create;
mod creations;
mod forward;

pub(crate) use ask::{AnyMessage, ClusterClient, LocalApis, LocalResponse, Unanswered};
pub(crate) use auto_create::{auto_create, create, may_be_asked_for, refusal};
pub(crate) use creations::{Attempt, Creations};
pub(crate) use forward::Forwarded;
