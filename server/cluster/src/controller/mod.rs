//! This node's part in the quorum of its cluster: one thread that follows the metadata log, votes, and decides while it
//! leads; what it says to the others, and how it starts. Kafka: `ControllerServer`.

mod clock;
mod early_users;
mod fetch_size;
mod generation;
mod host;
mod liveness;
pub mod messages;
mod open;
mod outside;
mod settings;
mod standing;
mod zookeeper;

pub use clock::quorum_ms;
pub use early_users::EarlyUsers;
pub use fetch_size::trimmed;
pub use host::{Ack, Controller};
pub use liveness::Liveness;
pub use open::{ControllerThread, OpenController, OpenControllerError, QuorumMember};
pub use standing::Standing;

#[cfg(test)]
mod tests;
