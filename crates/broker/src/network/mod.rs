//! The reactor: acceptors, processors and their connections, and the queue to the request handler threads.
//!
//! Knows frames and outcomes, never what a request means.

mod acceptor;
mod acceptors;
mod cold_read;
mod connection;
mod deadlines;
mod end_log;
mod handshakes;
mod limits;
mod log_limit;
mod memory;
mod port_holder;
mod processor;
mod processors;
mod request_queue;
mod server;
mod steps;

pub(crate) use log_limit::LogLimit;
pub use port_holder::PortHolder;
pub use server::BindError;
pub(crate) use server::{Bound, NetworkServer, Serves, bind, bind_http};

#[cfg(test)]
mod pipelining_tests;
#[cfg(test)]
mod tests;
