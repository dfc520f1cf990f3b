//! Coordinators on this node's threads: the groups of every partition of `__consumer_offsets` that this broker leads,
//! the transactions of every partition of `__transaction_state`, and the share partitions of `__share_group_state`.
//! Kafka: `CoordinatorRuntime`.
//!
//! The state machines are those of the crate `coordinator`; here is what they may not know: locks, threads, the
//! partition's log, other brokers.

mod all;
mod assigning;
mod catalog;
mod clock;
mod endings;
mod group_state;
mod groups;
mod hanging;
mod held;
mod host;
mod kind;
pub mod markers;
mod persister;
mod share_requests;
mod share_states;
mod state_log;
mod transactions;
mod upkeep;

pub use all::Unavailable;
pub use catalog::NodeCatalog;
pub use endings::carry_out_all;
pub use group_state::{ask_group, carry_out};
pub use groups::{Groups, group_error_code};
pub use kind::Waiter;
pub use persister::ask_all;
pub(crate) use persister::ask_one;
pub(crate) use share_requests::StateApi;
pub use share_requests::{Told, from_fields, nest};
pub use share_states::{Persister, ShareStates};
pub use transactions::{MarkerChannel, Transactions};

#[cfg(test)]
mod tests;
