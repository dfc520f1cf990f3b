//! One node on a simulated disk and clock, with its clients, by seed: the same log, replica, quorum, controller and
//! coordinator code as in the broker, in one thread. Several of them, with transactions and groups of every kind, are a [`cluster`].
//!
//! A seed chooses everything: what clients do, when syncs begin and end, when the power is cut, which calls of the disk
//! fail. What clients were told is written down, and compared with what the node says later (`history`). Two runs of
//! a seed are equal; [`Report::trace`] shows it.

mod clients;
pub mod cluster;
mod halt;
mod history;
mod logs;
mod node;
mod plant;
mod world;

pub use history::Violation;
pub use plant::{Place, Plant, Planted};
pub use world::{Options, Report, run};
