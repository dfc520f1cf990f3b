//! The registry on real brokers.

mod bench;
mod nodes;
mod protocol;
mod rights;
mod topic;
