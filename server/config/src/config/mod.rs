//! The configuration of a node: read from `server.properties` and the environment, checked, and typed.
//!
//! Keys, defaults and ranges come from the table in `model::config`; this module knows which key governs what.
//! Nothing here writes a file or opens a socket.

mod access;
mod cleaner;
mod cluster;
mod collector;
mod consumer_groups;
mod container;
mod disks;
mod environment;
mod given;
mod group_overrides;
mod layers;
mod legacy_address;
mod listeners;
mod log_dir_moves;
mod mend;
mod node;
mod of_listener;
mod openings;
mod pitfalls;
mod reader;
mod references;
mod remote;
mod review;
mod sasl;
mod scrubber;
mod secured;
mod security_keys;
mod share_groups;
mod share_partitions;
mod streams_groups;
mod throttles;
mod tokens;
mod topic;
mod transactions;
mod web;
mod zookeeper;

pub use access::ANONYMOUS;
pub use access::{AuditConfig, AuthorizerConfig, STANDARD_AUTHORIZER};
pub use cleaner::CleanerConfig;
pub use cluster::{
    Address, LeadersConfig, QuorumConfig, ReplicaSelector, ReplicationConfig, Roles, SessionsConfig,
    VoterAddress,
};
pub use collector::CollectorConfig;
pub use consumer_groups::ConsumerGroupsConfig;
pub use controller::OWN_TOPIC_SETTINGS;
pub use disks::DisksConfig;
pub use given::{Given, Origin, Properties, ReadError, Repeated, read_file};
pub use layers::{ConfigSource, Effective, Layers, Setting};
pub use listeners::Versions;
pub use listeners::{Endpoint, Listener, ListenerUse, SecurityProtocol};
pub use log_dir_moves::LogDirMovesConfig;
pub use mend::{Changes, Mended, rewrite};
pub use node::{
    Durability, FetchConfig, GroupsConfig, LogsConfig, MetadataLogConfig, NetworkConfig, NodeConfig,
    ProducersConfig, QuotasConfig, TopicsConfig,
};
pub use node::{PER_IP_LIMITS, check_per_ip_limits, dir_called, whole_path};
pub use of_listener::ListenerConfig;
pub use openings::Opening;
pub use reader::ConfigErrors;
pub use remote::RemoteConfig;
pub use review::{Lonely, Review, UnknownKey, nearest_key};
pub(crate) use sasl::sasl_setting;
pub use sasl::{MechanismConfig, SaslConfig};
pub use scrubber::ScrubberConfig;
pub use secured::SecuredConfig;
pub(crate) use secured::tls_setting;
pub use security_keys::{check_dynamic_key, replaces};
pub use share_groups::ShareGroupsConfig;
pub use share_partitions::SharePartitionsConfig;
pub use streams_groups::StreamsGroupsConfig;
pub use throttles::ThrottlesConfig;
pub use tokens::TokensConfig;
pub use topic::TopicConfig;
pub use transactions::TransactionsConfig;
pub use web::{WebConfig, WebListener};
