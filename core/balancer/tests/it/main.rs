//! Plans for clusters that are made by hand and by seed, with their steps applied.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod cases;
mod seeds;
mod stage;
