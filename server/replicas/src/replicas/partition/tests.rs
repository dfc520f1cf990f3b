//! When a partition's syncs are urgent, and how it handles write errors outside an append.

use broker_runtime::clock::now_ms;
use metadata::MetadataRecord;
use storage::{Disk as _, SimDisk, SimFaults};
use wire::internal::metadata_log::PartitionChangeRecord;
use wire::messages::alter_partition::AlterPartitionRequest;

use super::super::fixture::Fixture;
use super::*;
use crate::replicas::fixture::{append, append_value, batch};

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

/// A partition that nothing writes or syncs in the background.
fn orders_on(disk: &SimDisk) -> (Fixture, Arc<HostedPartition>) {
    let mut fixture = Fixture::on(Arc::new(disk.clone()), &[]);
    fixture.replicas().upkeep.stop.call();
    fixture.topic("orders", 1, &[]);
    let orders = fixture.replicas().partition("orders", 0).unwrap();
    orders.never_sync();
    (fixture, orders)
}

fn capacity(capacity: u64) -> SimFaults {
    SimFaults {
        capacity,
        ..SimFaults::default()
    }
}

/// A partition whose change to `pagecache` has failed, because its buffered append does not fit on the disk.
fn changed_on_a_full_disk(disk: &SimDisk) -> (Fixture, Arc<HostedPartition>) {
    let (mut fixture, orders) = orders_on(disk);
    orders.dir().log_dir().write_buffers().set_limit(8, 1 << 20);
    let large = batch(&vec![7; 300_000]);
    orders
        .append_internal(&large, Origin::Client, now_ms(), drop)
        .unwrap();
    assert!(orders.look(|it| it.log().has_deferred()));

    disk.set_faults(capacity(100_000));
    fixture.set("orders", "durability", "pagecache");
    (fixture, orders)
}

#[test]
fn a_partition_that_keeps_fsync_is_not_in_doubt_after_a_crash() {
    let disk = SimDisk::new(1);
    let (_fixture, orders) = changed_on_a_full_disk(&disk);
    disk.set_faults(SimFaults::default());
    orders.dir().sync_files(std::slice::from_ref(&orders));
    orders.delete_old_segments(now_ms()).unwrap();
    assert!(!orders.counted_early());
}

#[test]
fn a_durability_change_on_a_full_disk_keeps_fsync_and_reports_the_shortage() {
    let disk = SimDisk::new(1);
    let (mut fixture, orders) = changed_on_a_full_disk(&disk);
    assert!(orders.look(|it| it.is_leader()));
    assert!(orders.dir().is_full() && !orders.dir().is_failed());
    assert_eq!(orders.config().durability, Durability::Fsync);
    assert_eq!(orders.high_watermark(), Some(Offset(0)));

    disk.set_faults(SimFaults::default());
    fixture.set("orders", "retention.ms", "60000");
    assert_eq!(orders.high_watermark(), Some(Offset(1)));
}

#[test]
fn a_log_that_goes_offline_while_the_scrubber_rolls_it_fails_its_directory() {
    let disk = SimDisk::new(1);
    let (_fixture, orders) = orders_on(&disk);
    append(&orders, Acks::Leader).unwrap();
    disk.set_faults(capacity(0));
    append_value(&orders, Acks::Leader, &[7; 10_000]).unwrap_err();
    assert!(!orders.dir().is_failed());

    disk.set_faults(SimFaults {
        write_errors: 1_000_000,
        ..SimFaults::default()
    });
    orders.seal_suspect(Offset(0));
    assert!(orders.look(|it| it.log().is_offline()));
    assert!(orders.dir().is_failed());
}

#[test]
fn a_missing_active_segment_that_the_scrubber_meets_leaves_the_directory_online() {
    let disk = SimDisk::new(1);
    let (_fixture, orders) = orders_on(&disk);
    append(&orders, Acks::Leader).unwrap();
    orders.dir().sync_files(std::slice::from_ref(&orders));
    assert_eq!(orders.with(|replica, _| replica.close_file()), Some(true));
    let segment = orders.look(|it| it.log().dir().join("00000000000000000000.log"));
    disk.remove_file(&segment).unwrap();
    orders.seal_suspect(Offset(0));
    assert!(!orders.dir().is_failed());
}

#[test]
fn a_write_error_in_the_scrubbers_roll_fails_the_directory() {
    let disk = SimDisk::new(1);
    let (_fixture, orders) = orders_on(&disk);
    append(&orders, Acks::Leader).unwrap();
    disk.set_faults(SimFaults {
        write_errors: 1_000_000,
        ..SimFaults::default()
    });
    orders.seal_suspect(Offset(0));
    assert!(orders.dir().is_failed());
}

#[test]
fn a_sync_error_in_a_durability_change_fails_the_directory() {
    let disk = SimDisk::new(1);
    let (_fixture, orders) = orders_on(&disk);
    disk.set_faults(SimFaults {
        sync_errors: 1_000_000,
        ..SimFaults::default()
    });
    orders.set_config(&Arc::new(TopicConfig {
        durability: Durability::PageCache,
        ..TopicConfig::clone(&orders.config())
    }));
    assert!(orders.dir().is_failed());
}

/// Leaves a full truncation unfinished, for lack of descriptors that lasts.
fn fail_to_truncate_fully(orders: &Arc<HostedPartition>, disk: &SimDisk) {
    append(orders, Acks::Leader).unwrap();
    let announced = orders.with(|replica, woken| {
        replica.resign(0, woken);
        replica.announce_cut(Offset(0)).unwrap()
    });
    let dir = orders.dir().log_dir();
    let ticket = dir.begin_cut(None, || Ok(announced.unwrap())).unwrap().unwrap();
    disk.set_faults(SimFaults {
        open_errors: 1_000_000,
        ..SimFaults::default()
    });
    let restarted = orders.with(|replica, woken| replica.restart_at(ticket, Offset(0), now_ms(), woken));
    restarted.unwrap().unwrap_err();
}

#[test]
fn an_unclean_leader_finishes_its_truncation_and_reports_its_recovery_within_a_tick() {
    let (disk, (sender, requests)) = (SimDisk::new(1), std::sync::mpsc::channel());
    let controller = Arc::new(move |request, _| drop(sender.send(request)));
    let mut fixture = Fixture::of_cluster(Arc::new(disk.clone()), &[], controller);
    fixture.replicas().upkeep.stop.call();
    let topic_id = fixture.topic("orders", 1, &[]);
    let orders = fixture.replicas().partition("orders", 0).unwrap();
    orders.never_sync();
    fail_to_truncate_fully(&orders, &disk);
    fixture.apply([MetadataRecord::PartitionChange(PartitionChangeRecord {
        topic_id,
        partition_id: 0,
        leader: 1,
        leader_recovery_state: 1,
        ..PartitionChangeRecord::default()
    })]);
    let tick = || fixture.replicas().each_tick(orders.dir(), now_ms());
    tick();
    assert!(orders.look(|it| it.is_recovering()) && requests.try_recv().is_err());

    disk.set_faults(SimFaults::default());
    tick();
    let request: AlterPartitionRequest = requests.try_recv().unwrap();
    assert_eq!(request.topics[0].partitions[0].leader_recovery_state, 0);
    append(&orders, Acks::Leader).unwrap();
}

#[test]
fn a_shutdown_that_finishes_a_full_truncation_checkpoints_no_old_offset() {
    let disk = SimDisk::new(1);
    let (mut fixture, orders) = orders_on(&disk);
    fail_to_truncate_fully(&orders, &disk);
    disk.set_faults(SimFaults::default());

    fixture.close();
    let dir = orders.dir().log_dir();
    let checkpoint = disk.read(&dir.path().join("recovery-point-offset-checkpoint"));
    assert_eq!(
        String::from_utf8(checkpoint.unwrap()).unwrap(),
        "0\n1\norders 0 0\n"
    );
}
