//! Directories that Apache Kafka formatted and used: 4.3.1, and 4.4.0 where it says so.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use metadata::Replay;
use metadata::snapshot::{self, SnapshotError};
use model::{LeaderEpoch, Offset};
use quorum::{Bootstrap, FirstVoters, OpenMember, Voter, first_snapshot, write_first_snapshot};
use storage::{Disk, RealDisk};

use super::{NOW, Opened, alone, configured, lead};

fn data() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../metadata/tests/data")
}

fn copy(name: &str, to: &Path) {
    std::fs::copy(data().join(name), to).unwrap();
}

/// A log directory with some of the files of Apache Kafka.
fn directory(log: Option<&str>, snapshots: &[&str], quorum_state: Option<&str>) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    copy("bootstrap.checkpoint", &dir.path().join("bootstrap.checkpoint"));
    let folder = dir.path().join("__cluster_metadata-0");
    std::fs::create_dir(&folder).unwrap();
    if let Some(log) = log {
        copy(log, &folder.join("00000000000000000000.log"));
        std::fs::write(
            folder.join("partition.metadata"),
            "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ",
        )
        .unwrap();
        std::fs::write(folder.join("leader-epoch-checkpoint"), "0\n1\n1 0\n").unwrap();
    }
    for name in snapshots {
        copy(name, &folder.join(name));
    }
    if let Some(state) = quorum_state {
        std::fs::write(folder.join("quorum-state"), state).unwrap();
    }
    dir
}

fn open(dir: &Path, id: i32, directory_id: &str, configured_voter: bool) -> Opened {
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    let voter = Voter {
        id,
        directory_id: directory_id.parse().unwrap(),
        endpoints: Vec::new(),
    };
    let opening = if configured_voter {
        configured(disk, voter)
    } else {
        alone(disk, voter)
    };
    lead(OpenMember {
        log_dir: dir.to_owned(),
        ..opening
    })
    .unwrap()
}

const STATIC_STATE: &str = "{\"clusterId\":\"\",\"leaderId\":1,\"leaderEpoch\":1,\"votedId\":-1,\"appliedOffset\":0,\
                            \"currentVoters\":[{\"voterId\":1}],\"data_version\":0}";
const DYNAMIC_STATE: &str = "{\"leaderId\":7,\"leaderEpoch\":1,\"votedId\":-1,\
                             \"votedDirectoryId\":\"AAAAAAAAAAAAAAAAAAAAAA\",\"data_version\":1}";
const DYNAMIC_DIRECTORY: &str = "Gb3mWQmMTfCB4zD6vbqyDg";

#[test]
fn a_log_with_static_voters_opens_and_goes_on() {
    let dir = directory(Some("static-quorum.log"), &[], Some(STATIC_STATE));
    let opened = open(dir.path(), 1, "Jtflsnh6DUEpc2Xx0hyhLw", true);
    assert_eq!(opened.replay.image().topics.len(), 11);
    assert_eq!(opened.bootstrap, None);
    assert_eq!(opened.quorum.raft().epoch(), LeaderEpoch(2));
    assert_eq!(opened.quorum.next_offset(), Offset(118 + 1));
    let state = std::fs::read_to_string(dir.path().join("__cluster_metadata-0/quorum-state")).unwrap();
    assert_eq!(
        state,
        STATIC_STATE.replace("\"leaderEpoch\":1", "\"leaderEpoch\":2")
    );
    opened.quorum.close(NOW).unwrap();
    let again = open(dir.path(), 1, "Jtflsnh6DUEpc2Xx0hyhLw", true);
    assert_eq!(again.replay.image().topics, opened.replay.image().topics);
}

#[test]
fn a_log_with_voters_of_its_own_opens_from_each_of_its_snapshots() {
    let first = "00000000000000000000-0000000000.checkpoint";
    let mut images = Vec::new();
    for snapshots in [
        &[first][..],
        &[first, "00000000000000000138-0000000001.checkpoint"],
        &[first, "00000000000000000225-0000000001.checkpoint"],
        &[
            "00000000000000000138-0000000001.checkpoint",
            "00000000000000000225-0000000001.checkpoint",
        ],
    ] {
        let dir = directory(Some("dynamic-quorum.log"), snapshots, Some(DYNAMIC_STATE));
        let opened = open(dir.path(), 7, DYNAMIC_DIRECTORY, false);
        let mut image = opened.replay.image().clone();
        // The time of this start is in it.
        image.position.timestamp_ms = 0;
        images.push(image);
    }
    assert_eq!(images[0].topics.len(), 2);
    assert!(images.windows(2).all(|pair| pair[0] == pair[1]));
}

#[test]
fn a_snapshot_alone_is_enough() {
    let dir = directory(None, &["00000000000000000225-0000000001.checkpoint"], None);
    let opened = open(dir.path(), 7, DYNAMIC_DIRECTORY, false);
    assert_eq!(opened.replay.image().topics.len(), 2);
    // Its controller has moved: two more records say where.
    assert_eq!(opened.quorum.next_offset(), Offset(225 + 3));
    let image = opened.replay.image().clone();
    opened.quorum.close(NOW).unwrap();
    let again = open(dir.path(), 7, DYNAMIC_DIRECTORY, false);
    assert_eq!(again.replay.image().topics, image.topics);
    assert_eq!(again.quorum.next_offset(), Offset(225 + 4));
}

#[test]
fn a_directory_that_was_only_formatted_begins_with_what_the_format_left() {
    for (snapshots, configured_voter) in [
        (&["00000000000000000000-0000000000.checkpoint"][..], false),
        (&[], true),
    ] {
        let dir = directory(None, snapshots, None);
        let directory_id = if configured_voter {
            "Jtflsnh6DUEpc2Xx0hyhLw"
        } else {
            DYNAMIC_DIRECTORY
        };
        let opened = open(dir.path(), 7, directory_id, configured_voter);
        let Some(Bootstrap::Records(records)) = opened.bootstrap else {
            panic!("no records")
        };
        assert_eq!(records.len(), 6);
        let mut replay = Replay::default();
        replay.apply_batch(&records, Default::default()).unwrap();
        assert_eq!(replay.image().features.metadata_version(), Some(30));
    }
}

/// The files of a log directory of Apache Kafka 4.4.0: the first snapshot is the one that its format left.
fn directory_of_4_4(first: &str, log: bool) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("__cluster_metadata-0");
    std::fs::create_dir(&folder).unwrap();
    let name = "00000000000000000000-0000000000.checkpoint";
    copy(&format!("4.4.0/{first}"), &folder.join(name));
    if log {
        copy(
            "4.4.0/static-quorum.log",
            &folder.join("00000000000000000000.log"),
        );
        let metadata = "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ";
        std::fs::write(folder.join("partition.metadata"), metadata).unwrap();
        std::fs::write(folder.join("leader-epoch-checkpoint"), "0\n1\n1 0\n").unwrap();
        std::fs::write(folder.join("quorum-state"), STATIC_STATE).unwrap();
        // As a clean stop leaves them: full-sized, and filled with zeros.
        std::fs::write(folder.join("00000000000000000000.index"), vec![0; 10_485_760]).unwrap();
        std::fs::write(folder.join("00000000000000000000.timeindex"), vec![0; 10_485_756]).unwrap();
    }
    dir
}

#[test]
fn what_the_format_of_4_4_left_is_in_the_first_snapshot() {
    for (first, configured_voter, records) in [
        ("00000000000000000000-0000000000.checkpoint", true, 6),
        // One more for the user that it was told of.
        ("standalone.checkpoint", false, 7),
    ] {
        let dir = directory_of_4_4(first, false);
        let opened = open(dir.path(), 1, "ZozUDqbUTcix5P0MI9vKpg", configured_voter);
        let Some(Bootstrap::Records(left)) = opened.bootstrap else {
            panic!("no records")
        };
        assert_eq!(left.len(), records);
        let mut replay = Replay::default();
        replay.apply_batch(&left, Default::default()).unwrap();
        assert_eq!(replay.image().features.metadata_version(), Some(33));
    }
}

#[test]
fn a_log_of_4_4_opens_and_goes_on() {
    let dir = directory_of_4_4("00000000000000000000-0000000000.checkpoint", true);
    let opened = open(dir.path(), 1, "Jtflsnh6DUEpc2Xx0hyhLw", true);
    assert_eq!(opened.bootstrap, None);
    assert_eq!(opened.quorum.next_offset(), Offset(278 + 1));
    assert_eq!(opened.replay.image().scram.iter().count(), 1);
    opened.quorum.close(NOW).unwrap();
    let again = open(dir.path(), 1, "Jtflsnh6DUEpc2Xx0hyhLw", true);
    assert_eq!(again.replay.image().topics, opened.replay.image().topics);
}

#[test]
fn a_first_snapshot_is_written_as_the_format_of_4_4_writes_it() {
    let named = |name: &str| std::fs::read(data().join("4.4.0").join(name)).unwrap();
    let contents = |bytes: Vec<u8>| {
        let mut records = Vec::new();
        let frame = snapshot::read_records(&bytes.into(), &mut |batch| {
            records.extend(batch);
            Ok::<(), SnapshotError>(())
        });
        (frame.unwrap().quorum, records)
    };
    let voter = Voter {
        id: 1,
        directory_id: "ZozUDqbUTcix5P0MI9vKpg".parse().unwrap(),
        endpoints: vec![quorum::VoterEndpoint {
            name: "CONTROLLER".into(),
            host: "127.0.0.1".into(),
            port: 9093,
        }],
    };
    for (name, voters) in [
        (
            "00000000000000000000-0000000000.checkpoint",
            FirstVoters::Configured,
        ),
        ("joining-controller.checkpoint", FirstVoters::Others),
        ("standalone.checkpoint", FirstVoters::Only(&voter)),
    ] {
        let (quorum, records) = contents(named(name));
        let dir = tempfile::tempdir().unwrap();
        write_first_snapshot(&RealDisk, dir.path(), voters, &records, NOW).unwrap();
        let ours = std::fs::read(first_snapshot(dir.path())).unwrap();
        assert_eq!(ours.len(), named(name).len(), "{name}");
        assert_eq!(contents(ours), (quorum, records), "{name}");
    }
}
