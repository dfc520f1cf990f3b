//! Tiered storage (KIP-405): the objects in the bucket, and the protocol that writes and reads them. Kafka: `RemoteLogManager` and
//! its two plugins. The design is in `docs/design/tiered-storage.md`, and the model in `models/tiering`.
//!
//! Each partition has one manifest, replaced only by compare-and-swap. Work that waits for the [`Bucket`] is a future without a
//! runtime, a clock or a lock: the server blocks a thread on it, and the simulator polls it.

pub mod backup;
mod bucket;
mod cache;
pub mod catalog;
pub mod check;
mod error;
mod lookup;
mod manifest;
mod memory;
mod names;
mod seal;
mod segment;
mod store;
mod task;

#[cfg(test)]
mod tests;

pub use bucket::{Bucket, BucketError, Failure, OBJECT_BYTES_MAX, Pending, Request, Response, Version};
pub use cache::{Cache, Load, Loaded, Lookup, RemoteRecords};
pub use error::TierError;
pub use lookup::{find_offset, is_local};
pub use manifest::{Manifest, RemoteSegment, View, Writer};
pub use memory::{MemoryBucket, ready};
pub use names::PartitionDir;
pub use segment::read_segment;
pub use store::{load_manifest, unreferenced};
pub use task::{Done, Limits, Step, Task};
