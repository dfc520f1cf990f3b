//! The settings of share groups and of their coordinator.

use coordinator::{SHARE_ASSIGNOR, Timing};

use super::consumer_groups::timing;
use super::reader::Reader;

/// Who is in share groups, and how their state is kept.
#[derive(Clone, Debug)]
pub struct ShareGroupsConfig {
    /// The most members of one.
    pub max_size: usize,
    /// For groups that have no times of their own.
    pub timing: Timing,
    /// Whether their state is kept at all, and not only known to the partitions' leaders.
    pub keeps_state: bool,
    /// After so many changes the state of a share partition is written whole.
    pub updates_per_snapshot: u32,
    /// How long a change may take to be committed.
    pub write_timeout_ms: i32,
    /// How old a snapshot may be that keeps the log from being pruned.
    pub cold_interval_ms: i32,
    /// How often the log is pruned.
    pub prune_interval_ms: u64,
    /// Partitions of `__share_group_state`.
    pub topic_num_partitions: i32,
    /// Replicas of `__share_group_state`.
    pub topic_replication_factor: i16,
    /// Segments of `__share_group_state`.
    pub topic_segment_bytes: i32,
    /// Replicas that have to be in sync for a change.
    pub topic_min_isr: i32,
}

impl ShareGroupsConfig {
    pub(super) fn read(reader: &Reader<'_>) -> ShareGroupsConfig {
        const ASSIGNORS: &str = "group.share.assignors";
        const CLASS: &str = "org.apache.kafka.coordinator.group.assignor.SimpleAssignor";
        let assignors = reader.list(ASSIGNORS).unwrap_or_default();
        if assignors != [SHARE_ASSIGNOR] && assignors != [CLASS] {
            reader.wrong(
                ASSIGNORS,
                &assignors.join(","),
                "the only supported assignor is simple; custom Java classes are not supported",
            );
        }
        let times = [
            "group.share.session.timeout.ms",
            "group.share.heartbeat.interval.ms",
            "group.share.assignment.interval.ms",
        ];
        ShareGroupsConfig {
            max_size: reader.number("group.share.max.size"),
            timing: timing(reader, times),
            keeps_state: keeps_state(reader),
            updates_per_snapshot: reader.number("share.coordinator.snapshot.update.records.per.snapshot"),
            write_timeout_ms: reader.number("share.coordinator.write.timeout.ms"),
            cold_interval_ms: reader.number("share.coordinator.cold.partition.snapshot.interval.ms"),
            prune_interval_ms: reader.number("share.coordinator.state.topic.prune.interval.ms"),
            topic_num_partitions: reader.number("share.coordinator.state.topic.num.partitions"),
            topic_replication_factor: reader.number("share.coordinator.state.topic.replication.factor"),
            topic_segment_bytes: reader.number("share.coordinator.state.topic.segment.bytes"),
            topic_min_isr: reader.number("share.coordinator.state.topic.min.isr"),
        }
    }
}

/// Apache Kafka keeps none where no class is named for it, or the one that does nothing. Its own tests run so.
fn keeps_state(reader: &Reader<'_>) -> bool {
    let class = reader
        .text("group.share.persister.class.name")
        .unwrap_or_default();
    !class.is_empty() && !class.ends_with(".NoOpStatePersister")
}
