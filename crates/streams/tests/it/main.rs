//! Topologies as applications write them.
#![expect(clippy::unwrap_used, reason = "a test that is wrong panics")]

mod cluster;
mod dsl;
mod processors;
mod skipping;
mod stream_joins;
mod suppress;
mod windows;
