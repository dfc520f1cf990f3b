//! Fault campaigns: nodes, disks and links fail under load. Each public module is a subcommand of `conformance`.
//!
//! It must not link any Gracchus code.

pub mod chaos;
pub mod crash;
pub mod exactly_once;
pub mod mirror;
pub mod operations;
mod power;
pub mod rolling;
pub mod scenarios;
pub mod scrub;
pub mod soak;
pub mod starvation;
mod tiered;
pub mod zookeeper;
