//! How a seed fails, and how a simulated process does.

use std::fmt;

/// Something that must never happen has happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation(pub String);

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Fails with a violation unless a condition holds.
macro_rules! must {
    ($condition:expr, $($words:tt)*) => {
        if !$condition {
            return Err($crate::Violation(format!($($words)*)));
        }
    };
}
pub(crate) use must;

/// Why a process cannot go on. It is a violation unless its disk is faulty.
#[derive(Clone, Debug)]
pub(crate) struct Halt(pub(crate) String);

pub(crate) fn halt(error: impl fmt::Display) -> Halt {
    Halt(error.to_string())
}
