//! What the tools and the console show of a cluster, and the changes that they plan, as types.

mod types;

pub use types::*;
