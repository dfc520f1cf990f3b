//! What the metadata log of a stopped node holds. Nothing is changed, and damage is told: what is sound before it may be the
//! best that is left.

use std::path::Path;

use metadata::batch::ControlRecord;
use metadata::snapshot::SnapshotId;
use metadata::{Image, Replay};
use model::{BrokerId, LeaderEpoch, Offset};
use storage::Disk;

use super::exchange::newest_folder;
use crate::error::{OpenError, disk};
use crate::open::check_levels;
use crate::raft::LogPoint;
use crate::segments::{read_sound, replay_batch};
use crate::snapshots::{list, read_newest};
use crate::{Marks, Voter, quorum_state, synced};

/// One node's copy of the metadata log.
#[derive(Clone, Debug, Default)]
pub struct LogCopy {
    /// Whose it is.
    pub node: BrokerId,
    /// The recoveries that it knows of.
    pub marks: Marks,
    /// The newest epoch that the node has heard of.
    pub epoch: LeaderEpoch,
    /// Where what can be read ends.
    pub end: LogPoint,
    /// Its newest snapshot. What that holds is known to be committed; of the rest no file says it.
    pub snapshot: Option<SnapshotId>,
    /// The voters that it names; whoever knows the configuration adds those that stand there.
    pub voters: Vec<Voter>,
    /// What it says, committed or not.
    pub image: Image,
    /// What is wrong with it, for people.
    pub damage: Vec<String>,
    /// Whether its node has all the records of partitions that it ever wrote; for the caller to say.
    pub is_stopped_in_order: bool,
}

impl LogCopy {
    /// Reads the one in a log directory, which is locked.
    pub fn read(disk_of: &dyn Disk, log_dir: &Path, node: BrokerId) -> Result<LogCopy, OpenError> {
        let dir = &newest_folder(disk_of, log_dir).map_err(disk(log_dir))?;
        let mut copy = LogCopy {
            node,
            marks: Marks::in_folder(disk_of, dir)?,
            ..LogCopy::default()
        };
        if !disk_of.exists(dir).map_err(disk(dir))? {
            return Ok(copy);
        }
        copy.read_snapshot(disk_of, dir)?;
        copy.read_log(disk_of, dir)?;
        check_levels(dir, &copy.image)?;
        let remembered = quorum_state::read(disk_of, dir).map(|remembered| remembered.epoch);
        copy.epoch = remembered.unwrap_or_default().max(copy.end.epoch);
        let durable = synced::read(disk_of, dir)?;
        if copy.end.offset < durable {
            copy.damage.push(format!(
                "the log is incomplete: it was synced up to offset {durable}"
            ));
        }
        Ok(copy)
    }

    /// Copies are compared by this: generation, epoch of the last record, end.
    pub fn rank(&self) -> (u32, LogPoint) {
        (self.marks.generation.as_ref().map_or(0, |it| it.number), self.end)
    }

    fn read_snapshot(&mut self, disk_of: &dyn Disk, dir: &Path) -> Result<(), OpenError> {
        let newest = read_newest(disk_of, dir, &list(disk_of, dir).map_err(disk(dir))?)?;
        self.damage = newest.damaged;
        if let Some((id, image, frame)) = newest.snapshot {
            self.note_voters(&frame.quorum);
            // The one that a format left says nothing about the cluster yet.
            if id.end_offset > Offset::ZERO {
                (self.snapshot, self.image) = (Some(id), image);
                (self.end.epoch, self.end.offset) = (id.epoch, id.end_offset);
            }
        }
        Ok(())
    }

    fn read_log(&mut self, disk_of: &dyn Disk, dir: &Path) -> Result<(), OpenError> {
        let mut replay = Replay::from_image(self.image.clone());
        let mut goes_on = true;
        let sound = read_sound(disk_of, dir, &mut |batch| {
            let header = batch.header();
            if header.next_offset() <= self.end.offset {
                // A snapshot that was fetched may stand beside a log that did not lead to it.
                goes_on = header.next_offset() < self.end.offset || header.leader_epoch == self.end.epoch;
                return Ok(());
            }
            goes_on &= header.base_offset == self.end.offset;
            if goes_on {
                self.note_voters(&replay_batch(&mut replay, &batch, dir)?);
                (self.end.epoch, self.end.offset) = (header.leader_epoch, header.next_offset());
            }
            Ok(())
        })?;
        if !goes_on {
            let what = format!("the log has a gap at offset {}", self.end.offset);
            self.damage.push(what);
        }
        self.damage.extend(sound.fault.0);
        self.image = replay.image().clone();
        Ok(())
    }

    fn note_voters(&mut self, records: &[ControlRecord]) {
        for record in records {
            if let ControlRecord::Voters(record) = record {
                let voters = record.voters.iter().map(|voter| Voter {
                    id: voter.voter_id,
                    directory_id: voter.voter_directory_id,
                    endpoints: voter.endpoints.clone(),
                });
                self.voters = voters.collect();
            }
        }
    }
}
