//! The registry on real brokers.

mod bench;
mod confluent;
mod inputs;
mod nodes;
mod protocol;
mod rights;
mod takeover;
mod topic;
