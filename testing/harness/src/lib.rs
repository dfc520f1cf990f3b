//! What the suites, fault campaigns and benchmarks share: nodes, clusters, ZooKeeper, raw requests and checked workloads.
//!
//! It must not link any Gracchus code: it runs the binary that a user runs.

pub mod cluster;
pub mod coordination;
pub mod ensemble;
pub mod fetch;
pub mod history;
pub mod layout;
pub mod load;
pub mod minio;
pub mod node;
pub mod peers;
pub mod ports;
pub mod program;
pub mod random;
pub mod raw;
pub mod relay;
pub mod replicas;
pub mod requests;
pub mod rounds;
pub mod script;
pub mod thinned;
pub mod time;
pub mod tls;
