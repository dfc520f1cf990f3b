//! The reactor: acceptors, processors and their connections, and the queue to the request handler threads.
//!
//! It knows frames and outcomes; a [`Service`] knows what requests mean. Kafka: `SocketServer`.

mod acceptor;
mod acceptors;
mod cold_read;
mod connection;
mod deadlines;
mod end_log;
mod handshakes;
mod limits;
mod memory;
mod port_holder;
mod processor;
mod processors;
mod request_queue;
mod server;
mod service;
mod sockets;
mod steps;

pub use port_holder::PortHolder;
pub use server::BindError;
pub use server::{Bound, NetworkServer, ServerParts, Serves, bind, bind_http};
pub use service::{SaslGate, Service};
