//! The rules of a broker above a single replica, as state machines that both the server and the simulator drive. Kafka:
//! `ReplicaManager` and the managers around it.
//!
//! Nothing here sends a request, waits or reads a clock. The host passes in events and the time, and carries out the commands
//! that it gets back. Files are reached only through `storage`. What the server adds is threads, locks, sockets and logging.

pub mod affected;
pub mod checkpoints;
pub mod directories;
pub mod early_mark;
pub mod follower;
pub mod kept;
pub mod lifecycle;
pub mod markers;
pub mod moves;
pub mod recovery;
pub mod sequences;
pub mod shard;
pub mod share;
pub mod sync;
pub mod truncation;
pub mod verification;

use metadata::Image;
use metadata::image::Partition;
use model::Uuid;

/// A partition, by topic id and index.
pub type PartitionKey = (Uuid, i32);

/// The state of a partition in an image.
pub fn partition_in(image: &Image, (topic_id, index): PartitionKey) -> Option<&Partition> {
    Some(&**image.topics.by_id(topic_id)?.partition(index)?)
}
