//! The coordinator as its host sees it: scripts of requests and what comes out.

#![expect(clippy::unwrap_used, reason = "a script that does not parse is a failed test")]

mod commits;
mod consumers;
mod consumers_by_seed;
mod expiry;
mod golden;
mod hosted;
mod invariants;
mod join;
mod large;
mod leave;
mod limits;
mod listing;
mod loading;
mod removal;
mod seeds;
mod shares;
mod shares_by_seed;
mod stage;
mod static_members;
mod streams;
mod streams_by_seed;
mod sync;
mod timers;
mod transactional_ids;
mod transactions;
mod transactions_by_seed;
