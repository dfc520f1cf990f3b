//! The order in which one metadata change is applied.

use metadata::MetadataRecord;
use storage::Origin;
use wire::internal::metadata_log::{PartitionChangeRecord, PartitionRecord};

use super::*;
use crate::replicas::fixture::{Fixture, batch};

#[test]
fn a_leader_change_does_not_wait_for_new_logs() {
    let mut fixture = Fixture::new();
    let (growing, led) = (fixture.topic("a", 1, &[]), fixture.topic("b", 1, &[]));
    let partition = fixture.replicas().partition("b", 0).unwrap();
    partition.never_sync();
    let (dir, (sender, logs_at_response)) = (partition.dir().clone(), std::sync::mpsc::channel());
    let on_response = move |_| sender.send(dir.member_count()).unwrap();
    partition
        .append_internal(&batch(b"x"), Origin::Client, now_ms(), on_response)
        .unwrap();
    assert!(logs_at_response.try_recv().is_err());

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
    let resigned = MetadataRecord::PartitionChange(PartitionChangeRecord {
        topic_id: led,
        leader: -1,
        partition_id: 0,
        ..PartitionChangeRecord::default()
    });
    fixture.apply(created.chain([resigned]));
    assert_eq!(logs_at_response.try_recv(), Ok(2));
    assert_eq!(partition.dir().member_count(), 22);
}
