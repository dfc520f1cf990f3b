//! This node's part in the quorum of its cluster: one thread that follows the metadata log, votes, and decides while it
//! leads; what it says to the others, and how it starts.

mod clock;
mod host;
pub(crate) mod messages;
mod open;
mod outside;
mod settings;
mod standing;

pub(crate) use host::{Ack, Answer, Controller, ControllerError};
pub(crate) use open::{ControllerThread, OpenController, OpenControllerError, QuorumMember};

#[cfg(test)]
mod tests;
