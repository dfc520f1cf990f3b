//! A node: starts and stops the layers of `server/`, keeps the broker registered, and serves probes and metrics.
//!
//! This crate is the node's public interface, and re-exports what other crates need from those layers. Kafka: `KafkaRaftServer`
//! and `BrokerServer`.

mod after_recovery;
mod balancing;
pub mod bounds;
mod broker;
mod bucket_upkeep;
mod exporter;
mod in_process;
mod inside;
mod lifecycle;
mod probes;
mod serve;
mod start_error;
#[cfg(test)]
mod tests;

pub use broker::{Broker, check_listeners, check_logins, recover};
pub use broker_api::{dispatch, handlers};
pub use broker_cluster::lost_majority;
pub use broker_cluster::metadata::{Event, EventKind};
pub use broker_config::format;
pub use broker_network::{BindError, PortHolder};
pub use broker_replicas::{AskRegistry, DirFacts, Repairs};
pub use broker_runtime::halt::Halt;
pub use broker_runtime::log_levels::{LogLevels, ROOT as ROOT_LOGGER, install_log_levels};
pub use in_process::{InProcess, Served};
pub use inside::{Disks, Inside};
pub use serve::{Exit, serve, serve_and};
pub use start_error::{CannotJoin, StartError};

/// The configuration of a node.
pub mod config {
    pub use broker_config::{
        Address, AuditConfig, AuthorizerConfig, Changes, CleanerConfig, CollectorConfig, ConfigErrors,
        ConfigSource, ConsumerGroupsConfig, DisksConfig, Durability, Effective, Endpoint, FetchConfig, Given,
        GroupsConfig, Layers, LeadersConfig, Listener, ListenerConfig, ListenerUse, LogDirMovesConfig,
        LogsConfig, Lonely, MechanismConfig, Mended, MetadataLogConfig, NetworkConfig, NodeConfig,
        OWN_TOPIC_SETTINGS, Opening, Origin, ProducersConfig, Properties, QuorumConfig, QuotasConfig,
        ReadError, Repeated, ReplicaSelector, ReplicationConfig, Review, Roles, STANDARD_AUTHORIZER,
        SaslConfig, ScrubberConfig, SecuredConfig, SecurityProtocol, SessionsConfig, Setting,
        ShareGroupsConfig, SharePartitionsConfig, StreamsGroupsConfig, ThrottlesConfig, TokensConfig,
        TopicConfig, TopicsConfig, TransactionsConfig, UnknownKey, VoterAddress, WebConfig, WebListener,
        nearest_key, read_file, rewrite,
    };
}

/// What a node counts.
pub mod metrics {
    pub use broker_runtime::metrics::{LogDirMoves, LoginCounts, LoginEvent, Metrics, Scrubbing};

    pub use crate::exporter::{Hour, Sample};
}
