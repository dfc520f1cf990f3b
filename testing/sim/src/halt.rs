//! A node that cannot go on.

use std::fmt::Display;

/// The node has stopped, and why.
#[derive(Clone, Debug)]
pub(crate) struct Halt(pub(crate) String);

pub(crate) fn halt(error: impl Display) -> Halt {
    Halt(error.to_string())
}
