//! A task must end when its partition is no longer scheduled, although a fetch session may still refer to the partition.

use metadata::image::Tier;
use testkit::wait_until;
use tiering::catalog::write_marker;
use tiering::{MemoryBucket, ready};

use super::*;
use crate::replicas::fixture::Fixture;

/// A tiered partition whose task has written its manifest and is parked.
fn parked() -> (Fixture, Arc<HostedPartition>) {
    let mut fixture = Fixture::new();
    let tier = Tier {
        location: "orders.1".into(),
        generation: 1,
        term: 0,
        is_read_replica: false,
    };
    fixture.apply(tier.records("orders"));
    fixture.topic("orders", 1, &[]);
    let bucket = Arc::new(MemoryBucket::default());
    ready(write_marker(&*bucket, "cluster")).unwrap();
    let replicas = fixture.replicas();
    replicas
        .start_tiering((bucket.clone(), "cluster"), &fixture.config, &fixture.halt)
        .unwrap();
    let orders = replicas.partition("orders", 0).unwrap();
    wait_until(|| bucket.keys().len() > 1 && orders.tier.get().unwrap().state.lock().task.is_some());
    assert_eq!(tasks(&orders), 1);
    (fixture, orders)
}

/// Each task's permits share the semaphore, whether they are held or not.
fn tasks(partition: &HostedPartition) -> usize {
    Arc::strong_count(&partition.tier.get().unwrap().tiered.compactions) - 1
}

#[test]
fn a_deleted_partition_drops_its_permits() {
    let (mut fixture, orders) = parked();
    fixture.delete_topic(orders.topic_id());
    wait_until(|| tasks(&orders) == 0);
}

#[test]
fn a_failed_directory_drops_its_permits_before_its_logs_are_closed() {
    let (fixture, orders) = parked();
    orders.dir().fail("test");
    fixture.replicas().forget(orders.dir());
    wait_until(|| tasks(&orders) == 0);
    assert!(!orders.is_gone());
}
