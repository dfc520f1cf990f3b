//! The console's API, against nodes in this process.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod api;
mod messages;
mod pages;
mod sql;
