//! This node's part in the quorum of its cluster: one thread that follows the metadata log, votes, and decides while it
//! leads; what it says to the others, and how it starts.

mod clock;
mod fetch_size;
mod generation;
mod host;
pub(crate) mod messages;
mod open;
mod outside;
mod settings;
mod standing;
mod zookeeper;

pub(crate) use clock::quorum_ms;
pub(crate) use fetch_size::trimmed;
pub(crate) use host::{Ack, Answer, Controller, ControllerError};
pub(crate) use open::{ControllerThread, OpenController, OpenControllerError, QuorumMember};
pub(crate) use zookeeper::{FirstStartError, format_if_new};

#[cfg(test)]
mod tests;
