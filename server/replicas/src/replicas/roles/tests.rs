//! The order in which one metadata change is applied.

use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use metadata::MetadataRecord;
use storage::Origin;
use wire::internal::metadata_log::{PartitionChangeRecord, PartitionRecord};

use super::*;
use crate::replicas::fixture::{Fixture, batch};

/// Starts a produce that waits. Its response reports how many logs the directory has at that moment.
fn pending_produce(partition: &Arc<HostedPartition>) -> Receiver<usize> {
    partition.never_sync();
    let (dir, (sender, logs_at_response)) = (partition.dir().clone(), channel());
    let on_response = move |_| sender.send(dir.member_count()).unwrap();
    partition
        .append_internal(&batch(b"x"), Origin::Client, now_ms(), on_response)
        .unwrap();
    assert!(logs_at_response.try_recv().is_err());
    logs_at_response
}

fn resignation(topic_id: Uuid) -> MetadataRecord {
    MetadataRecord::PartitionChange(PartitionChangeRecord {
        topic_id,
        leader: -1,
        partition_id: 0,
        ..PartitionChangeRecord::default()
    })
}

#[test]
fn a_leader_change_does_not_wait_for_new_logs() {
    let mut fixture = Fixture::new();
    let (growing, led) = (fixture.topic("a", 1, &[]), fixture.topic("b", 1, &[]));
    let partition = fixture.replicas().partition("b", 0).unwrap();
    let logs_at_response = pending_produce(&partition);

    let created = (1..=20).map(|partition_id| {
        MetadataRecord::Partition(PartitionRecord {
            partition_id,
            topic_id: growing,
            replicas: vec![1],
            isr: vec![1],
            leader: 1,
            leader_epoch: 0,
            partition_epoch: 0,
            directories: vec![partition.dir().id()],
            ..PartitionRecord::default()
        })
    });
    fixture.apply(created.chain([resignation(led)]));
    assert_eq!(logs_at_response.try_recv(), Ok(2));
    assert_eq!(partition.dir().member_count(), 22);
}

#[test]
fn a_leader_change_does_not_wait_for_a_stalled_partition() {
    let mut fixture = Fixture::new();
    let topics = ["a", "b"].map(|name| fixture.topic(name, 1, &[]));
    let [stalled, healthy] = ["a", "b"].map(|name| fixture.replicas().partition(name, 0).unwrap());
    let response = pending_produce(&healthy);
    std::thread::scope(|scope| {
        let while_locked = stalled.with(|_, _| {
            scope.spawn(|| fixture.apply(topics.map(resignation)));
            response.recv_timeout(Duration::from_secs(10))
        });
        assert_eq!(while_locked, Some(Ok(2)));
    });
}
