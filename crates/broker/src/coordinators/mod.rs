//! Coordinators on this node's threads: the groups of every partition of `__consumer_offsets` that this broker leads, and
//! the transactions of every partition of `__transaction_state`.
//!
//! The state machines are those of the crate `coordinator`; here is what they may not know: locks, threads, the
//! partition's log, other brokers.

mod all;
mod catalog;
mod clock;
mod endings;
mod groups;
mod held;
mod host;
mod kind;
mod loading;
mod state_log;
mod transactions;
mod upkeep;

pub(crate) use all::Unavailable;
pub(crate) use catalog::NodeCatalog;
pub(crate) use endings::carry_out_all;
pub(crate) use groups::Groups;
pub(crate) use kind::Waiter;
pub(crate) use transactions::Transactions;

#[cfg(test)]
mod tests;
