//! The clients: they do what real ones do, and write down what they are told.

mod member;
mod producer;
mod records;

pub(crate) use member::{GROUP, Member};
pub(crate) use producer::{Fault, Producer};
pub(crate) use records::{Numbered, number_of, numbered, read_committed};

/// The topic that producers write to and members share.
pub(crate) const DATA: &str = "data";
/// A topic that is deleted and made again, with a producer of its own.
pub(crate) const FLEETING: &str = "fleeting";
