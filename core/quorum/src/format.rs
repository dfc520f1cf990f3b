//! What a format leaves for the first start, in the directory of the metadata log: a snapshot of the log before its
//! first record (KIP-1170), with the records it will begin with and, where the quorum keeps its voters itself, with them
//! (KIP-853).
//!
//! Everything is durable when a call returns. Apache Kafka's own format is not: after a power cut its file may be empty.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use metadata::batch::{BatchWriter, ControlRecord};
use metadata::snapshot::{self, SnapshotError, SnapshotFrame, SnapshotId};
use metadata::{MetadataRecord, RecordVersions};
use model::{CLUSTER_METADATA, LeaderEpoch, Offset};
use storage::Disk;

use crate::error::{LogError, OpenError, disk, log_disk};
use crate::snapshots::encode_whole;
use crate::voters::{Voter, keeps_its_voters, records_of};

/// The file with the first records in a directory that Apache Kafka formatted before 4.4, or this broker then.
const BOOTSTRAP_CHECKPOINT: &str = "bootstrap.checkpoint";

/// The file that a format leaves.
pub fn first_snapshot(log_dir: &Path) -> PathBuf {
    log_dir.join(folder()).join(SnapshotId::default().file_name())
}

/// The folder of the metadata log.
pub(crate) fn folder() -> String {
    format!("{CLUSTER_METADATA}-0")
}

/// Who votes in a new quorum, as its first snapshot says it.
#[derive(Clone, Copy, Debug)]
pub enum FirstVoters<'a> {
    /// The snapshot says nothing: the configuration names the voters.
    Configured,
    /// This node alone, in a quorum that keeps its voters itself.
    Only(&'a Voter),
    /// These, in a quorum that keeps its voters itself; each of them is formatted with the same.
    These(&'a [Voter]),
    /// Others, who will let this node join.
    Others,
}

impl FirstVoters<'_> {
    fn records(self) -> Vec<ControlRecord> {
        match self {
            FirstVoters::Configured => Vec::new(),
            FirstVoters::Only(voter) => voter.records().to_vec(),
            FirstVoters::These(voters) => records_of(voters).to_vec(),
            FirstVoters::Others => vec![keeps_its_voters()],
        }
    }
}

/// Writes the first snapshot: who votes, and the records that the log will begin with.
pub fn write_first_snapshot(
    disk: &dyn Disk,
    log_dir: &Path,
    voters: FirstVoters<'_>,
    records: &[MetadataRecord],
    now_ms: i64,
) -> Result<(), LogError> {
    let dir = log_dir.join(folder());
    disk.create_dir_all(&dir).map_err(log_disk(&dir))?;
    // An attempt that was never finished may have left one, and it would come first.
    let older = log_dir.join(BOOTSTRAP_CHECKPOINT);
    disk.remove_file_if_there(&older).map_err(log_disk(&older))?;
    disk.sync_dir(log_dir).map_err(log_disk(log_dir))?;
    let content = encode_whole(|out| {
        let mut writer = BatchWriter::new(Offset::ZERO, LeaderEpoch(0), now_ms);
        let frame = SnapshotFrame {
            last_contained_log_timestamp_ms: now_ms,
            quorum: voters.records(),
        };
        let versions = RecordVersions::at(metadata::image::METADATA_VERSION_MAX);
        let all = |out: &mut dyn FnMut(MetadataRecord)| records.iter().cloned().for_each(out);
        snapshot::write_records(&mut writer, &frame, versions, all, out)
    })?;
    let path = first_snapshot(log_dir);
    disk.replace(&path, &content).map_err(log_disk(&path))
}

/// What a format left.
#[derive(Clone, Debug, PartialEq)]
pub enum Bootstrap {
    /// These records.
    Records(Vec<MetadataRecord>),
    /// Nothing, or a file that was never whole: Apache Kafka's format does not survive a power cut.
    Missing,
}

/// Reads the first records: from the first snapshot, or from the file that stood for it before 4.4, which comes first
/// where it is there. Beside it the first snapshot holds voters at most.
pub(crate) fn read_bootstrap(disk_of: &dyn Disk, log_dir: &Path) -> Result<Bootstrap, OpenError> {
    for path in [log_dir.join(BOOTSTRAP_CHECKPOINT), first_snapshot(log_dir)] {
        if let Some(content) = disk_of.read_if_there(&path).map_err(disk(&path))? {
            return read_records(path, content);
        }
    }
    Ok(Bootstrap::Missing)
}

fn read_records(path: PathBuf, content: Vec<u8>) -> Result<Bootstrap, OpenError> {
    let never_written = content.iter().all(|byte| *byte == 0);
    let mut all = Vec::new();
    let read = snapshot::read_records(&Bytes::from(content), &mut |records| {
        all.extend(records);
        Ok::<(), SnapshotError>(())
    });
    match read {
        Ok(_) => Ok(Bootstrap::Records(all)),
        Err(_) if never_written => Ok(Bootstrap::Missing),
        Err(error) => {
            let what = format!("{error}; the cluster has no data yet, so format the directory again");
            Err(OpenError::File { path, what })
        }
    }
}
