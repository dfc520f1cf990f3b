//! What a node reads before it serves: its configuration, key stores and log directories, and the settings that change while it
//! runs. Kafka: `KafkaConfig`, `DynamicBrokerConfig`, `SslFactory` and `StorageTool`.

mod config;
pub mod format;
pub mod pattern;
pub(crate) mod recipe;
pub mod running;
pub mod secured;
pub mod storage_dirs;

pub use config::*;
