//! What coordinators may read of the cluster's metadata.

use std::fmt::Debug;
use std::sync::Arc;

use model::Uuid;

/// A topic, as far as assigning goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TopicShape {
    /// Its id.
    pub id: Uuid,
    /// How many partitions it has.
    pub partitions: i32,
}

/// The times of a group whose coordinator assigns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// How long a member may be silent.
    pub session_timeout_ms: i32,
    /// How often members of a stable group are to be heard of.
    pub heartbeat_interval_ms: i32,
    /// The least time between two assignments: what changes meanwhile is taken together.
    pub assignment_interval_ms: i32,
}

impl Default for Timing {
    fn default() -> Timing {
        Timing {
            session_timeout_ms: 45_000,
            heartbeat_interval_ms: 5_000,
            assignment_interval_ms: 1_000,
        }
    }
}

/// The names that a regular expression matches, found as they are asked for.
pub type Matches = Box<dyn Iterator<Item = Vec<Arc<str>>> + Send>;

/// Topics and settings as they are now. Read under a shard's lock: nothing here may wait.
pub trait Catalog: Debug + Send + Sync {
    /// Changes after topics have come, gone or grown.
    fn version(&self) -> i64;

    /// The topic of a name.
    fn topic(&self, name: &str) -> Option<TopicShape>;

    /// The name of a topic.
    fn name(&self, id: Uuid) -> Option<Arc<str>>;

    /// The names that a regular expression matches. This alone may take long, and is never called under a lock.
    fn matching(&self, pattern: &str) -> Vec<Arc<str>>;

    /// The same in parts, each of which takes a moment only.
    fn matching_in_parts(&self, pattern: &str) -> Matches {
        Box::new(std::iter::once(self.matching(pattern)))
    }

    /// Whether there are rules of access: then a pattern gives a member only what its [`Viewer`](crate::Viewer) sees.
    fn hides_topics(&self) -> bool {
        false
    }

    /// What holds for a streams group.
    fn streams(&self, _group: &str) -> StreamsSettings {
        StreamsSettings::default()
    }

    /// What holds for a consumer group.
    fn timing(&self, _group: &str) -> Timing {
        Timing::default()
    }

    /// What holds for a share group.
    fn share_timing(&self, _group: &str) -> Timing {
        Timing::default()
    }

    /// The cluster's `transaction.version`: how a coordinator speaks when it aborts by itself.
    fn transaction_version(&self) -> TransactionVersion {
        TransactionVersion::V2
    }
}

/// A cluster without topics.
#[derive(Debug)]
pub(crate) struct NoTopics;

impl Catalog for NoTopics {
    fn version(&self) -> i64 {
        0
    }

    fn topic(&self, _: &str) -> Option<TopicShape> {
        None
    }

    fn name(&self, _: Uuid) -> Option<Arc<str>> {
        None
    }

    fn matching(&self, _: &str) -> Vec<Arc<str>> {
        Vec::new()
    }
}

/// The `transaction.version` feature. With `V2`, every EndTxn bumps the epoch and Produce adds its partition (KIP-890).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i16)]
pub enum TransactionVersion {
    /// Only InitProducerId bumps the epoch.
    V0 = 0,
    /// Like `V0`, with flexible records.
    V1 = 1,
    /// Every EndTxn bumps the epoch.
    V2 = 2,
}

/// The configuration of a streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsSettings {
    /// Its timeouts and intervals.
    pub timing: Timing,
    /// How long an empty group waits for more members before the first assignment.
    pub initial_delay_ms: i32,
    /// How often members report their task offsets.
    pub task_offset_interval_ms: i32,
    /// Standby replicas per stateful task.
    pub standbys: usize,
    /// The maximum number of concurrent warm-up tasks; with 0, tasks move without warming up.
    pub warmups: usize,
    /// The maximum lag, in records, at which a member may take over a task.
    pub acceptable_lag: i64,
    /// The client tags that rack-aware assignment requires.
    pub rack_tags: Vec<Arc<str>>,
}

impl Default for StreamsSettings {
    fn default() -> StreamsSettings {
        StreamsSettings {
            timing: Timing::default(),
            initial_delay_ms: 3_000,
            task_offset_interval_ms: 60_000,
            standbys: 0,
            warmups: 2,
            acceptable_lag: 10_000,
            rack_tags: Vec::new(),
        }
    }
}

/// Kafka uses another hash, so a takeover in either direction recomputes the assignment once; no partition moves.
pub(crate) fn hash(topic: &TopicShape) -> i64 {
    fnv(topic.partitions.to_be_bytes().into_iter().chain(topic.id.0))
}

/// FNV-1a.
pub(crate) fn fnv(bytes: impl Iterator<Item = u8>) -> i64 {
    let mix = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
    bytes.fold(0xcbf2_9ce4_8422_2325, mix).cast_signed()
}
