//! A node's listeners and connections, its connections to other nodes, and what applies to every request: authorization, quotas
//! and the audit log. It knows no handler. Kafka: `SocketServer`, `AuthHelper` and `ClientQuotaManager`.

pub mod audit;
pub mod authorization;
mod network;
pub mod peers;
pub mod quotas;
pub mod request;

pub use network::*;
