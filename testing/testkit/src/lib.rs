//! What the tests of several rooms need: the least that a node must be told, a connection that can send anything, a
//! node that answers anything, and a scenario of who may do what.
//!
//! It knows the wire and no part of the node, so that the broker's own unit tests can use it. Whoever is wrong here is a
//! test: everything panics.
#![expect(clippy::unwrap_used, reason = "for tests alone")]

pub mod access;
mod client;
mod peer;
mod poll;

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicU16, Ordering};

pub use client::{Client, PATIENCE, api_versions_request, frame, framed};
pub use peer::{Answer, Asked, Peer};
pub use poll::{Poll, eventually, wait_until};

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

/// An address where nobody listens until the one who asked for it does. Its host of the loopback is that of this process
/// alone, and its port lies below those that the system gives away.
pub fn free_address() -> SocketAddr {
    static NEXT_PORT: AtomicU16 = AtomicU16::new(31_000);
    let [_, top, high, low] = std::process::id().to_be_bytes();
    loop {
        let port = NEXT_PORT.fetch_add(1, Ordering::Relaxed);
        let address = SocketAddr::from(([127, 64 + top, high, low], port));
        // Asked by connecting: a socket that is bound here may live on in a child that another test is just starting.
        if TcpStream::connect(address).is_err() {
            return address;
        }
    }
}
