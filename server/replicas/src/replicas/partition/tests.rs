//! Who waits for the syncs of a partition.

use super::super::fixture::Fixture;
use super::*;
use crate::replicas::fixture::append;

/// Who would wait for an append, and for a new watch.
fn needs(partition: &Arc<HostedPartition>, acks: Acks) -> (SyncNeed, SyncNeed) {
    let accepted = append(partition, Acks::Leader).unwrap();
    let mut state = partition.lock();
    let need = state.appended(&accepted, acks, &partition.warm_from);
    (need, state.need_of_watch())
}

#[test]
fn a_sync_is_urgent_where_somebody_waits() {
    let mut fixture = Fixture::new();
    fixture.topic("orders", 1, &[]);
    fixture.topic("cached", 1, &[("durability", "pagecache")]);
    let [orders, cached] = ["orders", "cached"].map(|it| fixture.replicas().partition(it, 0).unwrap());
    orders.never_sync();
    assert_eq!(needs(&orders, Acks::All), (SyncNeed::Waiting, SyncNeed::Waiting));
    assert_eq!(
        needs(&orders, Acks::Leader),
        (SyncNeed::Patient, SyncNeed::Waiting)
    );
    assert_eq!(needs(&cached, Acks::All), (SyncNeed::None, SyncNeed::None));
}
