//! The cluster's metadata as coordinators see it.

use std::sync::Arc;

use broker_cluster::metadata::MetadataCache;
use broker_config::pattern;
use broker_config::running::Running;
use coordinator::{Catalog, Matches, StreamsSettings, Timing, TopicShape, TransactionVersion};
use model::Uuid;

/// The costliest pattern takes a millisecond for the longest name.
const NAMES_A_PART: usize = 16;

/// Reads what is published: a topic that a client was told of is there for its group, too.
#[derive(Debug)]
pub struct NodeCatalog {
    metadata: Arc<MetadataCache>,
    running: Arc<Running>,
    has_authorizer: bool,
}

impl NodeCatalog {
    pub fn new(metadata: Arc<MetadataCache>, running: Arc<Running>) -> Arc<NodeCatalog> {
        Arc::new(NodeCatalog {
            has_authorizer: running.config().authorizer.is_some(),
            metadata,
            running,
        })
    }

    /// The times that a group has set, else the usual ones.
    fn own_timing(&self, group: &str, [session, heartbeat, assignment]: [&str; 3], usual: Timing) -> Timing {
        let image = self.metadata.image();
        let settings = self.running.config().overrides_of(&image, group);
        let own = |name: &str| settings.get(name)?.trim().parse().ok();
        Timing {
            session_timeout_ms: own(session).unwrap_or(usual.session_timeout_ms),
            heartbeat_interval_ms: own(heartbeat).unwrap_or(usual.heartbeat_interval_ms),
            assignment_interval_ms: own(assignment).unwrap_or(usual.assignment_interval_ms),
        }
    }
}

impl Catalog for NodeCatalog {
    fn transaction_version(&self) -> TransactionVersion {
        match self.metadata.image().features.level("transaction.version") {
            ..=0 => TransactionVersion::V0,
            1 => TransactionVersion::V1,
            _ => TransactionVersion::V2,
        }
    }

    fn version(&self) -> i64 {
        self.metadata.topics_changed().0
    }

    fn topic(&self, name: &str) -> Option<TopicShape> {
        self.metadata
            .image()
            .topics
            .by_name(name)
            .map(|topic| TopicShape {
                id: topic.id,
                partitions: i32::try_from(topic.partition_count()).unwrap_or(i32::MAX),
            })
    }

    fn name(&self, id: Uuid) -> Option<Arc<str>> {
        Some(self.metadata.image().topics.by_id(id)?.name.clone())
    }

    fn matching(&self, pattern: &str) -> Vec<Arc<str>> {
        self.matching_in_parts(pattern).flatten().collect()
    }

    fn matching_in_parts(&self, pattern: &str) -> Matches {
        let Ok(pattern) = pattern::of_topics(pattern) else {
            return Box::new(std::iter::empty());
        };
        let image = self.metadata.image();
        let mut left: Vec<_> = image.topics.iter().map(|topic| topic.name.clone()).collect();
        Box::new(std::iter::from_fn(move || {
            let part = Some(left.split_off(left.len().saturating_sub(NAMES_A_PART)));
            let part = part.filter(|part| !part.is_empty())?.into_iter();
            Some(part.filter(|name| pattern.is_match(name.as_bytes())).collect())
        }))
    }

    fn hides_topics(&self) -> bool {
        self.has_authorizer
    }

    fn streams(&self, group: &str) -> StreamsSettings {
        let (image, config) = (self.metadata.image(), self.running.config());
        config.streams_groups.of(&config.overrides_of(&image, group))
    }

    fn timing(&self, group: &str) -> Timing {
        let keys = [
            "consumer.session.timeout.ms",
            "consumer.heartbeat.interval.ms",
            "consumer.assignment.interval.ms",
        ];
        self.own_timing(group, keys, self.running.config().consumer_groups.timing)
    }

    fn share_timing(&self, group: &str) -> Timing {
        let keys = [
            "share.session.timeout.ms",
            "share.heartbeat.interval.ms",
            "share.assignment.interval.ms",
        ];
        self.own_timing(group, keys, self.running.config().share_groups.timing)
    }
}
