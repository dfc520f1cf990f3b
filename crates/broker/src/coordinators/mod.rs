//! Coordinators on this node's threads: the groups of every partition of `__consumer_offsets` that this broker leads,
//! the transactions of every partition of `__transaction_state`, and the share partitions of `__share_group_state`.
//!
//! The state machines are those of the crate `coordinator`; here is what they may not know: locks, threads, the
//! partition's log, other brokers.

mod all;
mod assigning;
mod catalog;
mod clock;
mod endings;
mod group_errands;
mod groups;
mod hanging;
mod held;
mod host;
mod kind;
mod loading;
pub(crate) mod markers;
mod marking;
mod share_errands;
mod share_requests;
mod share_states;
mod state_log;
mod transactions;
mod upkeep;

pub(crate) use all::Unavailable;
pub(crate) use catalog::NodeCatalog;
pub(crate) use endings::carry_out_all;
pub(crate) use group_errands::{ask_group, carry_out};
pub(crate) use groups::{Groups, group_error_code};
pub(crate) use kind::Waiter;
pub(crate) use share_errands::{StateRefused, ask_all, ask_one};
pub(crate) use share_requests::{Told, from_fields, nest};
pub(crate) use share_states::{ShareErrands, ShareStates};
pub(crate) use transactions::{MarkerChannel, Transactions};

#[cfg(test)]
mod tests;
