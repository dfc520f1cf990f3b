//! The configuration of a node: read from `server.properties` and the environment, checked, and typed.
//!
//! Keys, defaults and ranges come from the table in `model::config`; this module knows which key governs what.
//! Nothing here opens a file of the data directory or a socket.

mod cleaner;
mod cluster;
mod collector;
mod consumer_groups;
mod given;
mod layers;
mod listeners;
mod mend;
mod node;
mod of_listener;
mod reader;
mod review;
mod scrubber;
mod secured;
mod share_groups;
mod share_partitions;
mod streams_groups;
mod topic;
mod transactions;

pub use cleaner::CleanerConfig;
pub use cluster::{
    Address, LeadersConfig, QuorumConfig, ReplicaSelector, ReplicationConfig, Roles, SessionsConfig,
    VoterAddress,
};
pub use collector::CollectorConfig;
pub use consumer_groups::ConsumerGroupsConfig;
pub use given::{Given, Origin, Properties, ReadError, Repeated, read_file};
pub use layers::{ConfigSource, Effective, Layers, Setting};
pub use listeners::{Endpoint, Listener, ListenerUse, SecurityProtocol};
pub use mend::Mended;
pub use node::{
    Durability, FetchConfig, GroupsConfig, LogsConfig, MetadataLogConfig, NetworkConfig, NodeConfig,
    ProducersConfig, QuotasConfig, TopicsConfig,
};
pub use of_listener::ListenerConfig;
pub use reader::ConfigErrors;
pub use review::{Lonely, Review, UnknownKey, nearest_key};
pub use scrubber::ScrubberConfig;
pub use secured::SecuredConfig;
pub(crate) use secured::tls_setting;
pub use share_groups::ShareGroupsConfig;
pub use share_partitions::SharePartitionsConfig;
pub use streams_groups::StreamsGroupsConfig;
pub use topic::TopicConfig;
pub use transactions::TransactionsConfig;
