//! A directory as a whole: taken, left, found again.

use std::path::Path;
use std::sync::Arc;

use model::{BrokerEpoch, BrokerId, Offset, TopicPartition, Uuid};

use super::*;
use crate::checkpoint::OffsetMap;
use crate::partition_metadata::PartitionMetadata;
use disk::SimDisk;

const DIR: &str = "/var/data/gracchus";

fn open(disk: &SimDisk) -> LogDir {
    LogDir::open(Arc::new(disk.clone()), Path::new(DIR)).unwrap()
}

fn meta() -> MetaProperties {
    MetaProperties {
        cluster_id: "c".to_owned(),
        node_id: BrokerId(3),
        directory_id: None,
    }
}

#[test]
fn a_directory_has_one_holder() {
    let disk = SimDisk::new(1);
    let held = open(&disk);
    let second = LogDir::open(Arc::new(disk.clone()), Path::new(DIR)).unwrap_err();
    assert!(matches!(second, OpenError::Locked { .. }), "{second}");
    drop(held);
    open(&disk);
}

#[test]
fn identity_and_checkpoints_survive_a_power_cut_as_soon_as_they_are_written() {
    for seed in 0..50 {
        let disk = SimDisk::new(seed);
        if seed % 2 == 1 {
            // Made by a process that was killed before it synced the name.
            disk.create_dir_all(Path::new(DIR)).unwrap();
            disk.sync_dir(Path::new("/")).unwrap();
            disk.sync_dir(Path::new("/var")).unwrap();
        }
        let dir = open(&disk);
        assert_eq!(dir.meta_properties().unwrap(), None);
        dir.write_meta_properties(&meta()).unwrap();
        let offsets = OffsetMap::from([(TopicPartition::new("t", 0), Offset(7))]);
        dir.write_recovery_points(|| offsets.clone()).unwrap();
        dir.write_high_watermarks(|| offsets.clone()).unwrap();
        dir.write_log_start_offsets(|| offsets.clone()).unwrap();
        disk.crash();
        let dir = open(&disk);
        assert_eq!(dir.meta_properties().unwrap(), Some(meta()));
        let checkpoints = dir.checkpoints().unwrap();
        assert_eq!(checkpoints.recovery_points, offsets);
        assert_eq!(checkpoints.high_watermarks, offsets);
        assert_eq!(checkpoints.log_start_offsets, offsets);
    }
}

#[test]
fn the_clean_marker_counts_once_and_carries_the_broker_epoch() {
    let disk = SimDisk::new(1);
    let dir = open(&disk);
    let unclean = LastShutdown {
        shutdown: Shutdown::Unclean,
        broker_epoch: None,
    };
    assert_eq!(dir.take_last_shutdown().unwrap(), unclean);
    dir.mark_clean_shutdown(BrokerEpoch(13)).unwrap();
    let marker = dir.path().join(".kafka_cleanshutdown");
    assert_eq!(disk.read(&marker).unwrap(), b"{\"version\":0,\"brokerEpoch\":13}");
    let clean = LastShutdown {
        shutdown: Shutdown::Clean,
        broker_epoch: Some(BrokerEpoch(13)),
    };
    assert_eq!(dir.take_last_shutdown().unwrap(), clean);
    disk.crash();
    assert_eq!(open(&disk).take_last_shutdown().unwrap(), unclean);
    disk.write(&marker, b"").unwrap();
    let old = LastShutdown {
        shutdown: Shutdown::Clean,
        broker_epoch: None,
    };
    assert_eq!(open(&disk).take_last_shutdown().unwrap(), old);
}

#[test]
fn an_unreadable_checkpoint_counts_as_empty_and_is_told_whichever_it_is() {
    let names = [
        "recovery-point-offset-checkpoint",
        "log-start-offset-checkpoint",
        "replication-offset-checkpoint",
        "cleaner-offset-checkpoint",
    ];
    for name in names {
        for content in [&b"rubbish"[..], b"0\n5\n", &[0; 40]] {
            let disk = SimDisk::new(1);
            let dir = open(&disk);
            disk.write(&dir.path().join(name), content).unwrap();
            let Checkpoints { unreadable, .. } = dir.checkpoints().unwrap();
            assert!(
                unreadable.len() == 1 && unreadable[0].contains(name),
                "{unreadable:?}"
            );
        }
    }
}

#[test]
fn a_checkpoint_that_lost_what_it_said_is_told_and_one_that_never_said_anything_is_not() {
    let disk = SimDisk::new(1);
    let dir = open(&disk);
    let told = |name: &str| {
        disk.write(&dir.path().join(name), b"").unwrap();
        let told = dir.checkpoints().unwrap().unreadable;
        disk.remove_file(&dir.path().join(name)).unwrap();
        told.len()
    };
    // Apache Kafka makes them when it starts.
    assert_eq!(told("replication-offset-checkpoint"), 0);
    for (partition, are_told) in [("__cluster_metadata-0", 0), ("t-0", 1)] {
        disk.create_dir_all(&dir.path().join(partition)).unwrap();
        assert_eq!(told("replication-offset-checkpoint"), are_told);
        assert_eq!(told("recovery-point-offset-checkpoint"), are_told);
        assert_eq!(told("log-start-offset-checkpoint"), 0);
        assert_eq!(told("cleaner-offset-checkpoint"), 0);
    }
}

#[test]
fn a_folder_in_the_place_of_a_checkpoint_is_told_and_in_nobodys_way() {
    let folder = tempfile::tempdir().unwrap();
    let dir = LogDir::open(Arc::new(disk::RealDisk), folder.path()).unwrap();
    std::fs::create_dir(folder.path().join("replication-offset-checkpoint")).unwrap();
    assert_eq!(dir.checkpoints().unwrap().unreadable.len(), 1);
    let offsets = OffsetMap::from([(TopicPartition::new("t", 0), Offset(7))]);
    dir.write_high_watermarks(|| offsets.clone()).unwrap();
    assert_eq!(dir.checkpoints().unwrap().high_watermarks, offsets);
}

#[test]
fn a_deleted_folder_is_out_of_use_durably_and_then_gone() {
    let disk = SimDisk::new(1);
    let dir = open(&disk);
    let path = dir.partition_path(&TopicPartition::new("t", 0));
    disk.create_dir_all(&path).unwrap();
    disk.write(&path.join("x"), b"x").unwrap();
    disk.create_dir_all(&dir.path().join("not a partition")).unwrap();
    disk.sync_dir(dir.path()).unwrap();
    let retired = dir
        .retire_folder(&path, FolderKind::Deleted, Uuid([7; 16]))
        .unwrap();
    disk.crash();
    let dir = open(&disk);
    let folders = dir.partition_folders().unwrap();
    assert_eq!(folders.len(), 1);
    assert_eq!(
        (folders[0].kind, &folders[0].path),
        (FolderKind::Deleted, &retired)
    );
    dir.remove_folder(&retired).unwrap();
    dir.sync_names().unwrap();
    disk.crash();
    assert_eq!(open(&disk).partition_folders().unwrap(), []);
}

#[test]
fn the_topic_id_of_a_folder_is_read_as_kafka_writes_it() {
    let content = b"version: 0\ntopic_id: 4cb2kGkcTHWjjnMF4d5Paw";
    let metadata = PartitionMetadata::parse(content).unwrap();
    assert_eq!(metadata.render().as_bytes(), content);
    for bad in [
        "",
        "version: 1\ntopic_id: 4cb2kGkcTHWjjnMF4d5Paw",
        "version: 0\ntopic_id: x",
        "version: 0\n",
    ] {
        assert_eq!(PartitionMetadata::parse(bad.as_bytes()), None, "{bad:?}");
    }
    let zero = format!("version: 0\ntopic_id: {}", Uuid::ZERO);
    assert_eq!(PartitionMetadata::parse(zero.as_bytes()), None);
}

#[test]
fn a_log_is_cut_only_when_no_other_place_brings_its_end_back() {
    let disk = SimDisk::new(1);
    let dir = open(&disk);
    let (partition, topic_id) = (TopicPartition::new("t", 0), model::Uuid([7; 16]));
    let create = |name: &str| {
        let place = crate::LogPlace {
            disk: Arc::new(disk.clone()),
            dir: dir.path().join(format!("{name}-0")),
            topic_partition: TopicPartition::new(name, 0),
        };
        crate::Log::create(place, topic_id, Arc::default(), 0).unwrap()
    };
    let (mut log, mut other) = (create("t"), create("other"));
    let append = |log: &mut crate::Log| {
        let mut batch = wire::records::BatchBuilder::new();
        batch.append(0, None, Some(b"x"), &[]).unwrap();
        let batch = batch.build().unwrap();
        log.append_as_leader(&batch, crate::Origin::Client, model::LeaderEpoch(0), 0)
            .unwrap();
    };
    let mut journal = crate::Journal::create(&disk, dir.path(), 12 << 10, 1).unwrap();
    let key = crate::JournalKey {
        topic_id,
        topic_partition: partition.clone(),
    };
    for _ in 0..3 {
        append(&mut log);
        let tail = log.dirty().unwrap().tail().unwrap().clone();
        journal.write(&[(key.clone(), tail.clone())]).unwrap();
        log.mark_journaled(&tail);
    }
    let offsets = OffsetMap::from([
        (partition.clone(), Offset(3)),
        (TopicPartition::new("u", 0), Offset(9)),
    ]);
    dir.write_recovery_points(|| offsets.clone()).unwrap();
    dir.write_high_watermarks(|| offsets.clone()).unwrap();

    let announced = || log.announce_cut(Offset(1));
    let ticket = dir.begin_cut(Some(&mut journal), announced).unwrap().unwrap();
    assert!(other.truncate(ticket, 0).is_err(), "it is for one log");
    let announced = || log.announce_cut(Offset(1));
    let ticket = dir.begin_cut(Some(&mut journal), announced).unwrap().unwrap();
    log.truncate(ticket, 0).unwrap();
    assert_eq!(
        (log.log_end_offset(), log.synced_offset()),
        (Offset(1), Offset(1))
    );
    disk.crash();

    let dir = open(&disk);
    let points = dir.checkpoints().unwrap().recovery_points;
    assert_eq!(points[&partition], Offset(1));
    assert_eq!(points[&TopicPartition::new("u", 0)], Offset(9));
    // A higher one would be reported as lost records.
    assert_eq!(dir.checkpoints().unwrap().high_watermarks, points);
    let content = crate::JournalContent::read(&disk, dir.path()).unwrap();
    assert!(
        content.rows(&key).batches().next().is_none(),
        "nothing of it is replayed"
    );
}

#[test]
fn a_log_that_could_not_be_opened_keeps_its_checkpoints_and_waits_for_its_recovery() {
    let disk = SimDisk::new(1);
    let dir = open(&disk);
    let [served, damaged, gone] = ["served", "damaged", "gone"].map(|name| TopicPartition::new(name, 0));
    let all = OffsetMap::from([&served, &damaged, &gone].map(|it| (it.clone(), Offset(7))));
    dir.write_recovery_points(|| all.clone()).unwrap();
    dir.write_log_start_offsets(|| all.clone()).unwrap();
    dir.write_high_watermarks(|| all.clone()).unwrap();
    let compacted = b"0\n3\nserved 0 7\ndamaged 0 7\ngone 0 7\n";
    disk.write(&dir.path().join("cleaner-offset-checkpoint"), compacted)
        .unwrap();
    dir.checkpoints().unwrap();

    dir.leave_unopened(damaged.clone(), Shutdown::Unclean);
    let moved = OffsetMap::from([(served.clone(), Offset(9))]);
    dir.write_recovery_points(|| moved.clone()).unwrap();
    dir.write_log_start_offsets(|| moved.clone()).unwrap();
    dir.write_high_watermarks(|| moved.clone()).unwrap();
    dir.forget_compacted(|partition| *partition == served).unwrap();
    let points = dir.checkpoints().unwrap();
    let kept = OffsetMap::from([(served.clone(), Offset(9)), (damaged.clone(), Offset(7))]);
    assert_eq!(points.recovery_points, kept);
    assert_eq!(points.log_start_offsets, kept);
    assert_eq!(points.high_watermarks, kept);
    assert_eq!(
        points.compacted.into_keys().collect::<Vec<_>>(),
        [damaged.clone(), served]
    );
    let refused = dir.mark_clean_shutdown(BrokerEpoch(1)).unwrap_err().to_string();
    assert!(refused.contains("damaged-0"), "{refused}");
    assert!(!is_left_in_order(&disk, dir.path()).unwrap());

    assert!(dir.forget_unopened(&damaged) && !dir.forget_unopened(&damaged));
    dir.write_recovery_points(|| moved.clone()).unwrap();
    assert_eq!(dir.checkpoints().unwrap().recovery_points, moved);
    dir.leave_unopened(damaged, Shutdown::Clean);
    dir.mark_clean_shutdown(BrokerEpoch(1)).unwrap();
}

#[test]
fn a_file_of_the_directory_that_cannot_be_read_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let open = || LogDir::open(Arc::new(crate::RealDisk), folder.path());
    let marker = folder.path().join(".kafka_cleanshutdown");
    std::fs::create_dir(&marker).unwrap();
    let error = open().unwrap().take_last_shutdown().unwrap_err().to_string();
    assert!(error.contains(marker.to_str().unwrap()), "{error}");
    let lock = folder.path().join(".lock");
    std::fs::remove_file(&lock).unwrap();
    std::fs::create_dir(&lock).unwrap();
    let error = open().unwrap_err().to_string();
    assert!(error.contains(lock.to_str().unwrap()), "{error}");
}

#[test]
fn a_directory_that_was_released_is_opened_anew_and_out_of_reach_of_its_old_holder() {
    let disk = SimDisk::new(1);
    let old = open(&disk);
    let of_a_log = old.disk().clone();
    old.write_meta_properties(&meta()).unwrap();
    assert!(old.release());
    let new = open(&disk);
    assert!(old.write_meta_properties(&meta()).is_err() && old.sync_file_system().is_err());
    assert!(of_a_log.remove_dir_all(Path::new(DIR)).is_err());
    assert_eq!(new.meta_properties().unwrap(), Some(meta()));
}
