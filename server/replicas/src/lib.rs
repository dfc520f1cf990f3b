//! A broker's replicas: their logs and directories, the threads that sync, clean and repair them, and the fetchers of followers.
//! Kafka: `ReplicaManager`, `LogManager` and `ReplicaFetcherManager`.

pub mod followers;
mod replicas;

pub use replicas::*;
