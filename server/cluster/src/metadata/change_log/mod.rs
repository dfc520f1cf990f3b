//! Logs what the metadata log changes, so that an incident can be reconstructed from any node's log.
//!
//! docs/operations/logs.md lists the events and their fields, which programs rely on.

mod partitions;
mod summary;
pub(super) mod timeline;

use metadata::image::Broker;
use metadata::{Delta, Image, TopicFate};
use model::{BrokerId, counted};
use tracing::{info, warn};

/// Further topics or partitions of one change are summarised: logging must not slow a large failover.
const LINES_MAX: usize = 50;

/// Logs how `now` differs from `before`.
pub(super) fn log_changes(before: &Image, now: &Image, delta: &Delta) {
    for id in &delta.brokers {
        log_broker(*id, before.cluster.broker(*id), now.cluster.broker(*id));
    }
    log_topics(now, delta);
    partitions::log(before, now, delta);
}

fn log_broker(id: BrokerId, old: Option<&Broker>, new: Option<&Broker>) {
    let broker = id.0;
    let Some(new) = new else {
        return info!(event = "broker_unregistered", broker, "broker {id} unregistered");
    };
    let epoch = new.epoch.0;
    let old = old.filter(|old| old.epoch == new.epoch);
    if old.is_none() {
        let listeners = new.endpoints.iter();
        let listeners = Vec::from_iter(listeners.map(|it| format!("{}://{}:{}", it.name, it.host, it.port)));
        let listeners = listeners.join(",");
        info!(
            event = "broker_registered",
            broker, epoch, listeners, "broker {id} registered: broker epoch {epoch}, listeners {listeners}"
        );
    }
    match (old.is_none_or(|old| old.fenced), new.fenced) {
        (true, false) => info!(event = "broker_unfenced", broker, epoch, "broker {id} unfenced"),
        (false, true) if new.in_controlled_shutdown => info!(
            event = "broker_shut_down",
            broker, epoch, "broker {id} fenced in a controlled shutdown"
        ),
        (false, true) => warn!(
            event = "broker_fenced",
            broker, epoch, "broker {id} fenced without a controlled shutdown"
        ),
        (false, false) if new.in_controlled_shutdown && old.is_some_and(Broker::is_active) => info!(
            event = "broker_shutting_down",
            broker, epoch, "broker {id} started a controlled shutdown"
        ),
        _ => {}
    }
    let directories = old.iter().flat_map(|old| &old.log_dirs);
    for directory in directories.filter(|it| !new.log_dirs.contains(it)) {
        warn!(
            event = "broker_log_dir_offline",
            broker, %directory, "broker {id} reported log directory {directory} offline"
        );
    }
}

fn log_topics(now: &Image, delta: &Delta) {
    let mut changes = delta.topics.iter().filter(|(_, it)| it.fate != TopicFate::Kept);
    for (id, change) in changes.by_ref().take(LINES_MAX) {
        let topic = &*change.name;
        if now.topics.by_id(*id).is_some() {
            let partitions = change.partitions.len();
            let size = counted(partitions, "partition");
            info!(event = "topic_created", topic, %id, partitions, "topic {topic} created with {size}, id {id}");
        } else {
            info!(event = "topic_deleted", topic, %id, "topic {topic} deleted, id {id}");
        }
    }
    let topics = changes.count();
    if topics > 0 {
        let more = counted(topics, "more topic");
        info!(event = "topics_changed", topics, "{more} created or deleted");
    }
}
