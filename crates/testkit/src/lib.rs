//! What the tests of several rooms need: the least that a node must be told, a connection that can send anything, a
//! node that answers anything, and a scenario of who may do what.
//!
//! It knows the wire and no part of the node, so that the broker's own unit tests can use it. Whoever is wrong here is a
//! test: everything panics.
#![expect(clippy::unwrap_used, reason = "for tests alone")]

pub mod access;
mod client;
mod peer;

use std::collections::BTreeMap;
use std::path::Path;

pub use client::{Client, PATIENCE, api_versions_request, frame, framed};
pub use peer::{Answer, Asked, Peer};

/// The settings of a node of one on ports that the system chooses, with `more`, which may say otherwise.
pub fn settings(more: &[(&str, &str)]) -> BTreeMap<String, String> {
    let least = [
        ("process.roles", "broker,controller"),
        ("node.id", "1"),
        ("controller.listener.names", "CONTROLLER"),
        ("listeners", "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0"),
    ];
    least
        .iter()
        .chain(more)
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}

/// The same with its records in a folder.
pub fn settings_in(log_dir: &Path, more: &[(&str, &str)]) -> BTreeMap<String, String> {
    let log_dir = log_dir.to_str().unwrap();
    let all: Vec<_> = [("log.dirs", log_dir)].iter().chain(more).copied().collect();
    settings(&all)
}
