//! A broker's group, transaction and share coordinators, and the share partitions that it leads. Kafka: `CoordinatorRuntime`,
//! `TransactionCoordinator` and `SharePartitionManager`.

mod coordinators;
pub mod share_partitions;

pub use coordinators::*;
