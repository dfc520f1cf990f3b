//! The settings of streams groups.

use std::sync::Arc;

use coordinator::{StreamsSettings, Timing};
use metadata::image::Settings;

use super::consumer_groups::timing;
use super::reader::Reader;

/// Streams groups.
#[derive(Clone, Debug)]
pub struct StreamsGroupsConfig {
    /// Whether `group.coordinator.rebalance.protocols` names them.
    pub enabled: bool,
    /// The most members, if the operator says so.
    pub max_size: Option<usize>,
    /// Whether members are asked to describe their topologies.
    pub keeps_descriptions: bool,
    /// For groups that have no settings of their own.
    usual: StreamsSettings,
}

impl StreamsGroupsConfig {
    pub(super) fn read(reader: &Reader<'_>) -> StreamsGroupsConfig {
        let times = [
            "group.streams.session.timeout.ms",
            "group.streams.heartbeat.interval.ms",
            "group.streams.assignment.interval.ms",
        ];
        let timing = timing(reader, times);
        let list = |name| reader.list(name).unwrap_or_default();
        let assignors = list("group.streams.assignors");
        let is_sticky = |name: &String| name == "sticky" || name.ends_with(".StickyTaskAssignor");
        if !assignors.iter().all(is_sticky) {
            let expected = "the only supported assignor is sticky; custom Java classes are not supported";
            reader.wrong("group.streams.assignors", &assignors.join(","), expected);
        }
        let plugin = reader.text("group.streams.topology.description.plugin.class");
        let tags = list("group.streams.rack.aware.assignment.tags");
        StreamsGroupsConfig {
            enabled: list("group.coordinator.rebalance.protocols")
                .iter()
                .any(|name| name == "streams"),
            max_size: reader.size_if_given("group.streams.max.size"),
            keeps_descriptions: plugin.is_some_and(|class| !class.is_empty()),
            usual: StreamsSettings {
                timing,
                initial_delay_ms: reader.number("group.streams.initial.rebalance.delay.ms"),
                task_offset_interval_ms: reader.number("group.streams.task.offset.interval.ms"),
                standbys: reader.number("group.streams.num.standby.replicas"),
                warmups: reader.number("group.streams.num.warmup.replicas"),
                acceptable_lag: reader.number("group.streams.acceptable.recovery.lag"),
                rack_tags: tags.into_iter().map(Arc::from).collect(),
            },
        }
    }

    /// What holds for a group that was given these settings.
    pub fn of(&self, given: &Settings) -> StreamsSettings {
        fn own<N: std::str::FromStr>(given: &Settings, name: &str, usual: N) -> N {
            given
                .get(name)
                .and_then(|text| text.trim().parse().ok())
                .unwrap_or(usual)
        }
        let (usual, timing) = (&self.usual, self.usual.timing);
        let tags = given.get("streams.rack.aware.assignment.tags").map(|text| {
            let tags = text.split(',').map(str::trim).filter(|tag| !tag.is_empty());
            tags.map(Arc::from).collect()
        });
        StreamsSettings {
            timing: Timing {
                session_timeout_ms: own(given, "streams.session.timeout.ms", timing.session_timeout_ms),
                heartbeat_interval_ms: own(
                    given,
                    "streams.heartbeat.interval.ms",
                    timing.heartbeat_interval_ms,
                ),
                assignment_interval_ms: own(
                    given,
                    "streams.assignment.interval.ms",
                    timing.assignment_interval_ms,
                ),
            },
            initial_delay_ms: own(
                given,
                "streams.initial.rebalance.delay.ms",
                usual.initial_delay_ms,
            ),
            task_offset_interval_ms: own(
                given,
                "streams.task.offset.interval.ms",
                usual.task_offset_interval_ms,
            ),
            standbys: own(given, "streams.num.standby.replicas", usual.standbys),
            warmups: own(given, "streams.num.warmup.replicas", usual.warmups),
            acceptable_lag: own(given, "streams.acceptable.recovery.lag", usual.acceptable_lag),
            rack_tags: tags.unwrap_or_else(|| usual.rack_tags.clone()),
        }
    }
}
