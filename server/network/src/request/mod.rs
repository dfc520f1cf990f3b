//! The types that the network layer and the handlers share: a request, its context, and its outcome.
//! Kafka: `RequestContext`.

pub mod clients;
mod context;
mod listener;
mod outcome;
mod principal;
mod received;
mod spec;

pub use context::AtEnd;
pub use context::{ClientSoftware, ConnectionInfo, Proof, RequestContext};
pub use listener::ListenerInfo;
pub use outcome::Keeps;
pub use outcome::{CloseReason, Outcome, Pending, in_memory};
pub use principal::{principal_data, read_principal};
pub use received::Request;
pub use spec::{ApiSpec, Order, Place};
