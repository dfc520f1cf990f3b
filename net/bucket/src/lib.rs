//! The object stores of tiered storage. Kafka: a `RemoteStorageManager` plugin.
//!
//! The futures need a Tokio runtime with I/O and time.

mod buffer;
mod cloud;
mod config;
mod credentials;
mod directory;
mod http;

use std::sync::Arc;

use tiering::Bucket;

pub use config::{BucketConfig, ConfigError, KEYS};

impl BucketConfig {
    /// Prepares the store. Reads the trust store and the environment, and sends nothing.
    pub fn open(&self) -> Result<Arc<dyn Bucket>, ConfigError> {
        Ok(match &self.place {
            config::Place::Directory(path, timeout) => {
                Arc::new(directory::Directory::new(path.clone(), *timeout))
            }
            config::Place::Cloud(cloud) => {
                Arc::new(cloud::CloudBucket::open(cloud, &|name| std::env::var(name).ok())?)
            }
        })
    }
}
