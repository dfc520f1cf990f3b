//! The words of the house: ids, offsets, epochs, topic names, error codes, configuration keys; and the map that states
//! share their content by.
//!
//! Nothing here does I/O, and nothing here depends on another crate of ours.

/// The release of Apache Kafka whose protocol, files and tools this version has (`docs/design/principles.md`).
pub const KAFKA_RELEASE: &str = "4.4.0";

pub mod acl;
pub mod config;
mod error_code;
mod ids;
mod java_hash;
mod json;
mod metadata_version;
mod properties;
pub mod quantity;
mod shared_map;
mod topic;
mod units;
mod uuid;
mod words;

pub use error_code::ErrorCode;
pub use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, ProducerEpoch, ProducerId};
pub use java_hash::{java_string_hash, partition_for_id};
pub use json::write_json_string;
pub use metadata_version::{METADATA_VERSIONS, metadata_version_name};
pub use properties::{
    PropertiesError, Property, parse_properties, properties_of_bytes, properties_of_text, property_line,
};
pub use shared_map::SharedMap;
pub use topic::{
    CLUSTER_METADATA, CONSUMER_OFFSETS, SHARE_GROUP_STATE, TOPIC_NAME_MAX, TRANSACTION_STATE, TopicNameError,
    TopicPartition, is_internal, metric_name, validate_topic_name,
};
pub use units::{byte_size, in_units, java_double};
pub use uuid::{ParseUuidError, Uuid};
pub use words::{counted, screaming_snake_case};
