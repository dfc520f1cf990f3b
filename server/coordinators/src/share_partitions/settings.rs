//! The settings of a share group, read from the metadata each time: a change holds from the next request on.

use std::sync::Arc;

use broker_runtime::clock::now_ms;
use metadata::Image;
use metadata::image::ConfigKind;
use model::config::iso_duration_ms;
use replication::{Isolation, OffsetQuery};
use share::Rules;

use super::SharePartitions;

/// The level of `share.version` that has dead-letter topics (KIP-1191).
const DEAD_LETTERS_LEVEL: i16 = 2;

/// What a group says, or else this node.
#[derive(Clone, Debug)]
pub struct GroupSettings {
    pub rules: Rules,
    /// `share.isolation.level`.
    pub(super) isolation: Isolation,
    /// `errors.deadletterqueue.topic.name`.
    pub(super) dead_letter_topic: Option<Arc<str>>,
    /// `errors.deadletterqueue.copy.record.enable`.
    pub(super) copies_records: bool,
}

impl SharePartitions {
    /// The current settings of a share group.
    pub fn settings(&self, group: &str) -> GroupSettings {
        let (image, usual) = (
            self.cluster.metadata.image(),
            &self.cluster.config.share_partitions,
        );
        let settings = self.cluster.config.overrides_of(&image, group);
        let text = |name: &str| settings.get(name).map(|text| text.trim());
        let is = |name: &str, value: &str| text(name).is_some_and(|text| text.eq_ignore_ascii_case(value));
        let number = |name: &str| text(name)?.parse::<i64>().ok();
        let limit = number("share.delivery.count.limit").and_then(|limit| i16::try_from(limit).ok());
        let dead_letter_topic = text("errors.deadletterqueue.topic.name")
            .filter(|name| !name.is_empty() && image.features.level("share.version") >= DEAD_LETTERS_LEVEL);
        GroupSettings {
            rules: Rules {
                lock_ms: number("share.record.lock.duration.ms").unwrap_or(usual.lock_ms),
                delivery_limit: limit.unwrap_or(usual.delivery_limit),
                max_locks: number("share.partition.max.record.locks").unwrap_or(usual.max_locks),
                renews: !is("share.renew.acknowledge.enable", "false"),
                has_dead_letters: dead_letter_topic.is_some(),
            },
            isolation: match is("share.isolation.level", "read_committed") {
                true => Isolation::ReadCommitted,
                false => Isolation::ReadUncommitted,
            },
            dead_letter_topic: dead_letter_topic.map(Arc::from),
            copies_records: is("errors.deadletterqueue.copy.record.enable", "true"),
        }
    }
}

/// Where a group begins in a partition that it has never read: `share.auto.offset.reset`.
pub(super) fn beginning(image: &Image, group: &str) -> OffsetQuery {
    let reset = image
        .configs
        .of(ConfigKind::GROUP, group)
        .get("share.auto.offset.reset");
    let reset = reset.map_or("", |text| text.trim());
    match reset.strip_prefix("by_duration:").and_then(iso_duration_ms) {
        Some(ms) => OffsetQuery::Time(now_ms().saturating_sub(ms).max(0)),
        None if reset == "earliest" => OffsetQuery::Earliest,
        None => OffsetQuery::Latest,
    }
}
