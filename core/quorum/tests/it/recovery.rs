//! A quorum begins anew from what is left of its log; and a level from a later time is refused.

use std::sync::Arc;

use metadata::image::{FORMAT, FORMAT_MAX, Format};
use model::{BrokerId, LeaderEpoch, Offset, Uuid};
use quorum::raft::{Input, RaftConfig, VoterNode, VoterSet};
use quorum::recovery::{EPOCH_LEAP, LogCopy, NUMBER_LEAP, Recovery, RecoveryError, best, finish, join};
use quorum::{Generation, Marks, OpenMember, QuorumConfig, Voter};
use storage::{Disk, Random, SimDisk};
use wire::internal::metadata_log::{FeatureLevelRecord, PartitionRecord, RegisterBrokerRecord};

use super::cut_disk::CutDisk;
use super::{NOW, Node, folder, format, log_dir, topic, try_open, voter};

fn start(disk: &SimDisk) -> Node {
    finish(disk, &log_dir()).unwrap();
    Node::start(Arc::new(disk.clone()), QuorumConfig::default()).unwrap()
}

/// A log with a broker and so many topics, whose partition 1 leads with 2 in sync.
fn with_topics(seed: u64, topics: u32) -> SimDisk {
    let disk = SimDisk::new(seed);
    format(&disk).unwrap();
    let mut node = start(&disk);
    let broker = RegisterBrokerRecord {
        broker_id: 1,
        fenced: false,
        ..RegisterBrokerRecord::default()
    };
    node.write(&[broker.into()]).unwrap();
    for number in 0..topics {
        let mut records = topic(number, 1);
        if let metadata::MetadataRecord::Partition(partition) = &mut records[1] {
            *partition = PartitionRecord {
                replicas: vec![1, 2],
                isr: vec![1, 2],
                directories: Vec::new(),
                ..partition.clone()
            };
        }
        node.write(&records).unwrap();
    }
    node.log.close(NOW).unwrap();
    disk
}

fn read(disk: &SimDisk, node: i32) -> LogCopy {
    LogCopy::read(disk, &log_dir(), BrokerId(node)).unwrap()
}

fn plan(copies: &[&LogCopy], source: &LogCopy) -> Result<Recovery, RecoveryError> {
    Recovery::plan(copies, source, voter(), Uuid([9; 16]))
}

#[test]
fn a_recovery_goes_on_from_the_best_copy_and_hands_out_nothing_twice() {
    let disk = with_topics(1, 1);
    let (mut own, brokers) = (read(&disk, 1), read(&with_topics(2, 3), 4));
    assert_eq!((own.voters.clone(), own.damage.len()), (vec![voter()], 0));
    assert_eq!(best(&[&own, &brokers]).unwrap().node, BrokerId(4));
    let behind = plan(&[&own, &brokers], &own).unwrap();
    assert_eq!(behind.lost_topics.len(), 2);
    let eligible = |recovery: &Recovery| {
        let (.., partition) = recovery.image.topics.partitions().next().unwrap();
        partition.eligible_leader_replicas.len()
    };
    assert_eq!(eligible(&plan(&[&own, &brokers], &brokers).unwrap()), 2);
    assert_eq!(plan(&[&brokers], &brokers).unwrap().waiting.len(), 3);
    own.is_stopped_in_order = true;
    assert_eq!(eligible(&plan(&[&own, &brokers], &own).unwrap()), 2);
    let recovery = plan(&[&own, &brokers], &brokers).unwrap();
    assert_eq!(eligible(&recovery), 1, "the leader has more than anybody knows");
    assert!(recovery.raises_format && recovery.lost_topics.is_empty() && recovery.waiting.is_empty());

    let kept = recovery.write(&disk, &log_dir(), NOW).unwrap().unwrap();
    assert!(disk.exists(&kept.join("00000000000000000000.log")).unwrap());
    disk.crash();
    let mut node = start(&disk);
    node.write(&topic(7, 1)).unwrap();
    let image = node.image();
    assert_eq!(node.topic_names().len(), 4);
    assert!(image.position.epoch.0 > EPOCH_LEAP && image.position.offset.0 > NUMBER_LEAP);
    assert!(image.next_producer_id >= NUMBER_LEAP);
    assert!(image.cluster.broker(BrokerId(1)).unwrap().fenced);
    assert!(image.features.allows(Format::Generations) && image.features.has_written(Format::Generations));
    let (.., partition) = image.topics.partitions().next().unwrap();
    assert_eq!(
        (partition.leader, partition.leader_epoch),
        (None, LeaderEpoch(EPOCH_LEAP))
    );
    drop(node);

    let recovered = read(&disk, 1);
    assert_eq!(recovered.marks.generation.as_ref(), Some(&recovery.generation));
    let rival = plan(&[&recovered, &brokers], &brokers);
    assert!(matches!(rival, Err(RecoveryError::Superseded { .. })));
    let again = plan(&[&recovered, &brokers], &recovered).unwrap();
    assert!(again.generation.supersedes(Some(&recovery.generation)));
}

#[test]
fn an_end_at_any_step_leaves_the_old_log_or_the_new_one() {
    let mut outcomes = [0, 0];
    for cut_at in 0.. {
        let mut is_whole = false;
        for seed in 0..4 {
            let disk = with_topics(cut_at * 4 + seed, 2);
            let copy = read(&disk, 1);
            let recovery = plan(&[&copy], &copy).unwrap();
            is_whole = recovery
                .write(&CutDisk::new(disk.clone(), cut_at), &log_dir(), NOW)
                .is_ok();
            match seed {
                0 => disk.restart(),
                _ => disk.crash(),
            }
            let is_new = read(&disk, 1).marks.generation.is_some();
            assert!(is_new || !is_whole);
            let node = start(&disk);
            assert_eq!(node.topic_names().len(), 2, "cut at {cut_at}");
            assert_eq!(node.image().position.offset.0 > NUMBER_LEAP, is_new);
            assert_eq!(
                disk.exists(&log_dir().join("metadata-before-recovery.1"))
                    .unwrap(),
                is_new
            );
            outcomes[usize::from(is_new)] += 1;
            drop(node);
            // Whatever was left is in nobody's way.
            let copy = read(&disk, 1);
            plan(&[&copy], &copy)
                .unwrap()
                .write(&disk, &log_dir(), NOW)
                .unwrap();
            assert_eq!(start(&disk).topic_names().len(), 2);
        }
        if is_whole {
            break;
        }
    }
    assert!(outcomes.iter().all(|count| *count > 4), "{outcomes:?}");
}

#[test]
fn a_node_that_has_joined_never_leads_whatever_its_configuration_says() {
    let disk = with_topics(1, 2);
    let copy = read(&disk, 2);
    let generation = plan(&[&copy], &copy).unwrap().generation;
    assert_eq!(generation.to_string().parse(), Ok(generation.clone()));
    assert!(format!("{generation}\u{1b}").parse::<Generation>().is_err());
    Marks::supersede(&disk, &log_dir(), &generation).unwrap();
    let fenced = read(&disk, 2);
    assert!(matches!(
        plan(&[&fenced], &fenced),
        Err(RecoveryError::Superseded { .. })
    ));

    join(&disk, &log_dir(), BrokerId(2), &generation, NOW)
        .unwrap()
        .unwrap();
    let marks = Marks::read(&disk, &log_dir()).unwrap();
    assert_eq!((marks.generation, marks.superseded_by), (Some(generation), None));
    let me = Voter { id: 2, ..voter() };
    let itself = VoterNode {
        key: quorum::raft::ReplicaKey {
            id: BrokerId(2),
            directory_id: Uuid::ZERO,
        },
        node: (&me).into(),
    };
    let open = OpenMember {
        disk: Arc::new(disk),
        log_dir: log_dir(),
        voter: me,
        configured: VoterSet(vec![itself]),
        bootstrap: Vec::new(),
        times: RaftConfig::default(),
        config: QuorumConfig::default(),
        random: Random::new(1),
    };
    let mut member = open.open(NOW).unwrap().member;
    member.step(NOW + 60_000, Input::Tick).unwrap();
    assert!(!member.raft().is_leader() && member.raft().voters().latest().get(BrokerId(1)).is_some());
    assert_eq!(member.next_offset(), Offset::ZERO);
}

#[test]
fn of_a_damaged_log_what_is_sound_can_be_recovered() {
    let disk = with_topics(1, 3);
    let segment = disk.open(&folder().join("00000000000000000000.log")).unwrap();
    segment.set_len(segment.len().unwrap() - 5).unwrap();
    let copy = read(&disk, 1);
    assert_eq!(copy.damage.len(), 2, "{:?}", copy.damage);
    plan(&[&copy], &copy)
        .unwrap()
        .write(&disk, &log_dir(), NOW)
        .unwrap();
    assert_eq!(start(&disk).topic_names().len(), 2);
}

#[test]
fn a_level_from_a_later_time_is_refused_unless_it_was_taken_back() {
    for (levels, starts) in [
        (&[FORMAT_MAX][..], true),
        (&[FORMAT_MAX + 1], false),
        (&[FORMAT_MAX + 1, 0], true),
    ] {
        let disk = with_topics(1, 1);
        let mut node = start(&disk);
        for level in levels {
            let record = FeatureLevelRecord {
                name: FORMAT.into(),
                feature_level: *level,
            };
            node.write(&[record.into()]).unwrap();
        }
        drop(node);
        let opened = try_open(Arc::new(disk), QuorumConfig::default());
        assert_eq!(opened.is_ok(), starts);
        assert!(
            opened
                .err()
                .is_none_or(|error| error.to_string().ends_with("run a newer version"))
        );
    }
}
