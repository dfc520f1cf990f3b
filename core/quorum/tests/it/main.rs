//! The metadata log on disks that lose power, and on the files of Apache Kafka.

// Helpers outside `#[test]` functions may unwrap as tests may.
#![cfg(test)]

mod crashes;
mod cut_disk;
mod damage;
mod elections;
mod kafka_files;
mod lifecycle;
mod recovery;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use controller::{ChosenLevels, bootstrap_records, default_levels, format_records};
use metadata::{Image, MetadataRecord, RecordVersions, Replay};
use model::{Offset, Uuid};
use quorum::raft::{self, Input, RaftConfig, VoterNode, VoterSet};
use quorum::{
    Bootstrap, FirstVoters, LogError, Member, OpenError, OpenMember, QuorumConfig, Voter, VoterEndpoint,
    write_first_snapshot,
};
use storage::{Disk, Random};
use wire::internal::metadata_log::{PartitionRecord, TopicRecord};

pub(crate) const NOW: i64 = 1_800_000_000_000;

pub(crate) fn log_dir() -> PathBuf {
    PathBuf::from("/data")
}

pub(crate) fn folder() -> PathBuf {
    log_dir().join("__cluster_metadata-0")
}

pub(crate) fn voter() -> Voter {
    let endpoint = VoterEndpoint {
        name: "CONTROLLER".into(),
        host: "localhost".into(),
        port: 9093,
    };
    Voter {
        id: 1,
        directory_id: Uuid([5; 16]),
        endpoints: vec![endpoint],
    }
}

pub(crate) fn make_log_dir(disk: &dyn Disk) -> Result<(), LogError> {
    let made = disk.create_dir_all(&log_dir());
    made.and_then(|()| disk.sync_dir(Path::new("/")))
        .map_err(|error| LogError::Disk {
            path: log_dir(),
            error,
        })
}

/// Formats a directory for a quorum that keeps its voters itself.
pub(crate) fn format(disk: &dyn Disk) -> Result<(), LogError> {
    make_log_dir(disk)?;
    let levels = default_levels(None, &ChosenLevels::new()).unwrap();
    write_first_snapshot(
        disk,
        &log_dir(),
        FirstVoters::Only(&voter()),
        &format_records(&levels),
        NOW,
    )
}

/// A node whose log says who votes.
pub(crate) fn alone(disk: Arc<dyn Disk>, voter: Voter) -> OpenMember {
    OpenMember {
        disk,
        log_dir: log_dir(),
        voter,
        configured: VoterSet(Vec::new()),
        bootstrap: Vec::new(),
        times: RaftConfig::default(),
        config: QuorumConfig::default(),
        random: Random::new(0),
    }
}

/// One that its configuration names as the only voter.
pub(crate) fn configured(disk: Arc<dyn Disk>, voter: Voter) -> OpenMember {
    let me = VoterNode {
        key: voter.key(),
        node: raft::Node::from(&voter),
    };
    OpenMember {
        configured: VoterSet(vec![me]),
        ..alone(disk, voter)
    }
}

/// The metadata log of a node after its first tick.
#[derive(Debug)]
pub(crate) struct Opened {
    pub(crate) quorum: Member,
    /// What is committed.
    pub(crate) replay: Replay,
    /// What a format left, when the log is empty and has to begin with it.
    pub(crate) bootstrap: Option<Bootstrap>,
    pub(crate) warnings: Vec<String>,
}

/// Opens the log and takes the lead, with the steps that a controller takes.
pub(crate) fn lead(opening: OpenMember) -> Result<Opened, OpenError> {
    let opened = opening.open(NOW)?;
    let (mut quorum, mut replay) = (opened.member, Replay::from_image(opened.image));
    let mut next = quorum.raft().high_watermark();
    quorum.step(NOW, Input::Tick)?;
    quorum.sync(NOW)?;
    while next < quorum.raft().high_watermark() {
        let batches = quorum.committed(next)?;
        assert!(!batches.is_empty(), "nothing at {next:?}");
        for (position, contents) in batches {
            replay.follow(&contents, position).unwrap();
            next = Offset(position.offset.0 + 1);
        }
    }
    if replay.in_transaction() {
        let abort = [Replay::abort("controller failover")];
        let position = quorum.propose(&abort, RecordVersions::of(&replay.image().features), NOW)?;
        replay.apply_batch(&abort, position).unwrap();
        quorum.sync(NOW)?;
    }
    match quorum.note_synced(NOW) {
        Err(error) if error.shortage().is_some() => {}
        noted => noted?,
    }
    let is_new = replay.image().features.metadata_version().is_none();
    Ok(Opened {
        bootstrap: is_new.then(|| quorum.bootstrap()).transpose()?,
        quorum,
        replay,
        warnings: opened.warnings,
    })
}

pub(crate) fn try_open(disk: Arc<dyn Disk>, config: QuorumConfig) -> Result<Opened, OpenError> {
    lead(OpenMember {
        config,
        ..alone(disk, voter())
    })
}

/// A node's use of its log: the loop of the broker's controller, without its thread.
pub(crate) struct Node {
    pub(crate) log: Member,
    pub(crate) replay: Replay,
    pub(crate) now_ms: i64,
}

impl Node {
    /// Opens the log and begins it where it is new.
    pub(crate) fn start(disk: Arc<dyn Disk>, config: QuorumConfig) -> Result<Node, OpenError> {
        let opened = try_open(disk, config)?;
        let mut node = Node {
            log: opened.quorum,
            replay: opened.replay,
            now_ms: NOW,
        };
        if let Some(bootstrap) = opened.bootstrap {
            let Bootstrap::Records(records) = bootstrap else {
                panic!("a format that was whole left no records")
            };
            node.write(&bootstrap_records(&records, 1))?;
        }
        Ok(node)
    }

    pub(crate) fn image(&self) -> &Image {
        self.replay.image()
    }

    /// Appends, applies and commits one decision.
    pub(crate) fn write(&mut self, records: &[MetadataRecord]) -> Result<(), LogError> {
        let versions = RecordVersions::of(&self.image().features);
        let position = self.log.propose(records, versions, self.now_ms)?;
        self.replay.apply_batch(records, position).unwrap();
        self.log.sync(0).map(drop)
    }

    /// Upkeep, with snapshots written at once.
    pub(crate) fn maintain(&mut self) -> Result<(), LogError> {
        if let Some(job) = self.log.maintain(&self.replay.image().clone(), self.now_ms)? {
            job.run();
            self.log.maintain(&self.replay.image().clone(), self.now_ms)?;
        }
        Ok(())
    }

    pub(crate) fn topic_names(&self) -> Vec<String> {
        self.image()
            .topics
            .iter()
            .map(|topic| topic.name.to_string())
            .collect()
    }
}

/// The records of a topic with some partitions.
pub(crate) fn topic(number: u32, partitions: i32) -> Vec<MetadataRecord> {
    let topic_id = Uuid(
        [number.to_be_bytes(), [1; 4], [2; 4], [3; 4]]
            .concat()
            .try_into()
            .unwrap(),
    );
    let name = format!("topic-{number:06}");
    let mut records: Vec<MetadataRecord> = vec![
        TopicRecord {
            name: name.into(),
            topic_id,
        }
        .into(),
    ];
    records.extend((0..partitions).map(|partition_id| {
        PartitionRecord {
            partition_id,
            topic_id,
            replicas: vec![1],
            isr: vec![1],
            leader: 1,
            leader_epoch: 0,
            partition_epoch: 0,
            directories: vec![voter().directory_id],
            ..PartitionRecord::default()
        }
        .into()
    }));
    records
}
