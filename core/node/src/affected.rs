//! Which replicas a change of the metadata affects. Kafka: `TopicsDelta.localChanges`.

use std::sync::Arc;

use metadata::image::{ConfigKind, Partition, Topic};
use metadata::{Delta, Image, TopicFate};
use model::{BrokerId, Uuid};

/// A partition in an image, with its topic and index.
pub type Located<'a> = (&'a Arc<Topic>, i32, &'a Arc<Partition>);

/// The topics to delete. They come first, because a new topic may have the same name.
pub fn deleted_topics(delta: &Delta) -> Vec<Uuid> {
    let deleted = delta
        .topics
        .iter()
        .filter(|(_, change)| change.fate == TopicFate::Deleted);
    deleted.map(|(id, _)| *id).collect()
}

/// The partitions that were created or changed, on any broker.
pub fn changed_partitions<'a>(image: &'a Image, delta: &Delta) -> Vec<Located<'a>> {
    let changed = delta
        .topics
        .iter()
        .filter(|(_, change)| change.fate != TopicFate::Deleted);
    let topics = changed.filter_map(|(id, change)| Some((image.topics.by_id(*id)?, &change.partitions)));
    let partitions = topics.flat_map(|(topic, indexes)| {
        indexes
            .iter()
            .filter_map(move |index| Some((topic, *index, topic.partition(*index)?)))
    });
    partitions.collect()
}

/// The partitions that a broker leads, and of which a follower's broker has changed: that decides whether it may join the ISR.
pub fn led_with_changed_followers<'a>(image: &'a Image, delta: &Delta, broker: BrokerId) -> Vec<Located<'a>> {
    let others = || delta.brokers.iter().filter(|other| **other != broker);
    if others().next().is_none() {
        return Vec::new();
    }
    let led = image
        .topics
        .partitions()
        .filter(|(.., it)| it.leader == Some(broker));
    led.filter(|(.., it)| others().any(|other| it.replicas.contains(other)))
        .collect()
}

/// The topics whose configuration on a broker may have changed.
pub fn reconfigured_topics<'a>(image: &'a Image, delta: &'a Delta, broker: BrokerId) -> Vec<&'a str> {
    let names = |kind| {
        delta
            .configs
            .iter()
            .filter(move |it| it.kind == kind)
            .map(|it| &*it.name)
    };
    match names(ConfigKind::BROKER).any(|name| name.is_empty() || name == broker.0.to_string()) {
        true => image.topics.iter().map(|topic| &*topic.name).collect(),
        false => names(ConfigKind::TOPIC).collect(),
    }
}

/// Whether the broker's offline replicas have to be placed again: a rebuild may have waited for this change of its registration.
pub fn may_rebuild(delta: &Delta, broker: BrokerId) -> bool {
    delta.brokers.contains(&broker)
}
