//! A node in its cluster: its quorum member and controller, the metadata that it has applied, and its requests to the active
//! controller and to brokers. Kafka: `ControllerServer`, `MetadataLoader` and `ForwardingManager`.

mod cluster;
pub mod controller;
pub mod lost_majority;
pub mod metadata;
pub mod refusal;

pub use cluster::*;
