//! What coordinators may read of the cluster's metadata.

use std::fmt::Debug;
use std::sync::Arc;

use model::Uuid;

use crate::streams::StreamsSettings;
use crate::transaction::TransactionVersion;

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
