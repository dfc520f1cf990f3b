//! The table of configuration keys: each declared once, with its type, default, range, scope and doc.
//!
//! Reading a properties file, DescribeConfigs, the checks of CreateTopics and the reference page all come from it.
//! Names, types, defaults and ranges are those of Apache Kafka 4.4.0; a few keys are our own and say so.

mod broker;
mod client_metrics;
mod duration;
mod effect;
mod group;
mod key;
mod row;
mod running;
mod tier_source;
mod topic;
mod value;

#[cfg(test)]
mod tests;

pub use broker::{BALANCER_ENABLE, BALANCER_REQUESTED, BALANCER_SLOW_BROKERS, BROKER_DRAIN};
pub use broker::{Chapter, broker_chapters, broker_key, broker_keys, hidden_broker_keys};
pub use client_metrics::{
    ClientMetricsError, client_metrics_key, client_metrics_keys, validate_client_metrics,
};
pub use duration::iso_duration_ms;
pub use effect::{Effect, NOT_ENFORCED};
pub use group::{HIDDEN_GROUP_KEYS, capped_group_config, group_key, group_keys, validate_group_configs};
pub use key::{ConfigKey, Kind, Scope, Synonyms, Update, Valid};
pub use running::{
    Reach, RunningError, check_running_broker, is_secret, listener_setting, named_broker_key,
    running_broker_keys,
};
pub use tier_source::{READ_REPLICA_OF, RESTORE_FROM, TierSource};
pub use topic::{
    check_together, topic_key, topic_keys, validate_foreign_topic_configs, validate_topic_configs,
};
pub use value::{ConfigError, Value};
