//! What the tools and the console show of a cluster, and the changes that they plan, as types.
//!
//! Everything is asked through the [`client::Client`] that is handed in, so it holds only what that client may see.

pub mod access;
mod asking;
pub mod brokers;
mod changes;
pub mod cluster;
pub mod flows;
pub mod groups;
mod health;
mod incidents;
pub mod moves;
pub mod partitions;
pub mod reports;
pub mod settings;
pub mod topics;
pub mod transactions;
mod types;

pub use asking::{ids, is_denial};
pub use changes::{Basis, apply, bootstrap_option, plan, quoted};
pub use types::*;
