//! Drives [`storage::LogCopy`] and [`storage::Switch`]: one replica at a time moves to the broker's other log directory.

use metadata::Image;
use node::checkpoints::{Checkpointed as _, arrival};
use node::{PartitionKey, partition_in};
use storage::{Assigned, FutureFate, LogCopy, LogDir, PartitionFolder, Switch, settle_moves};

use super::{Logs, find};
use crate::report::Moment;
use crate::violation::{Halt, halt};

/// How much one step copies.
const STEP_BYTES: u64 = 1_500;

/// A move in progress.
pub(super) struct Move {
    pub(super) key: PartitionKey,
    pub(super) target: usize,
    /// The copy has caught up, so the controller is told before the switch (KIP-858).
    pub(super) is_announced: bool,
    future: PartitionFolder,
    copy: LogCopy,
}

impl Logs {
    pub(crate) fn is_moving(&self) -> bool {
        self.moving.is_some()
    }

    /// Completes or discards the moves that a crash has interrupted.
    pub(super) fn settle_moves(&mut self, image: &Image) -> Result<(), Halt> {
        let dirs: Vec<&LogDir> = self.dirs().map(|(_, dir)| &*dir.log_dir).collect();
        let found = settle_moves(&dirs, dirs.len(), |tp| {
            let topic = image.topics.by_name(&tp.topic)?;
            let partition = topic
                .partition(tp.partition)
                .filter(|it| it.replicas.contains(&self.broker))?;
            let recorded = partition.directory_of(self.broker);
            let dir = self
                .dirs()
                .position(|(_, dir)| Some(dir.directory_id) == recorded);
            Some(Assigned {
                topic_id: topic.id,
                dir,
            })
        });
        for found in found {
            match found.fate {
                FutureFate::Resumes => drop(
                    self.log_dir(found.dir)?
                        .discard_future(&found.folder)
                        .map_err(halt)?,
                ),
                FutureFate::Promoted | FutureFate::Discarded | FutureFate::SetAside(_) => {}
                fate => return Err(Halt(format!("{:?} is {fate:?}", found.folder))),
            }
            self.happened.push(Moment::MoveInterrupted);
        }
        Ok(())
    }

    /// Begins to move one of the replicas. Returns whether it did.
    pub(in super::super) fn begin_move(&mut self) -> Result<bool, Halt> {
        let chosen = usize::try_from(self.entropy.below(self.partitions.len() as u64)).unwrap_or(0);
        let (unique, can_move) = (self.unique(), self.moving.is_none() && self.is_online());
        let Some((tp, hosted)) = self.partitions.iter().nth(chosen).filter(|_| can_move) else {
            return Ok(false);
        };
        let (key, target) = (hosted.key, (hosted.slot + 1) % self.slots.len());
        let dir = self.log_dir(target)?;
        let future = dir.make_future(tp, key.0, unique).map_err(halt)?;
        let copy = LogCopy::begin(&dir, &future, key.0).map_err(halt)?;
        self.moving = Some(Move {
            key,
            target,
            is_announced: false,
            future,
            copy,
        });
        Ok(true)
    }

    /// Copies a little, and switches once the copy has caught up and the metadata has the target.
    pub(in super::super) fn step_move(&mut self, image: &Image) -> Result<(), Halt> {
        let Some(moving) = &mut self.moving else {
            return Ok(());
        };
        let Some(log) = find(&mut self.partitions, moving.key).and_then(|it| it.replica.log().to_copy())
        else {
            return Ok(());
        };
        let is_caught_up = moving.copy.step(&log, STEP_BYTES).map_err(halt)?.is_caught_up;
        moving.is_announced |= is_caught_up;
        let (key, target) = (moving.key, moving.target);
        let recorded = partition_in(image, key).and_then(|it| it.directory_of(self.broker));
        let is_recorded = self
            .dirs()
            .any(|(slot, dir)| slot == target && Some(dir.directory_id) == recorded);
        let is_cleaned = self.cleaning.as_ref().is_some_and(|(cleaned, _)| *cleaned == key);
        match self
            .moving
            .take_if(|_| is_caught_up && is_recorded && !is_cleaned)
        {
            Some(moving) => self.switch(moving),
            None => Ok(()),
        }
    }

    fn switch(&mut self, mut moving: Move) -> Result<(), Halt> {
        self.drop_snapshots(moving.key);
        let Some(slot) = self.get(moving.key).map(|hosted| hosted.slot) else {
            return Ok(());
        };
        let (source, target) = (self.log_dir(slot)?, self.log_dir(moving.target)?);
        let Some(hosted) = find(&mut self.partitions, moving.key) else {
            return Ok(());
        };
        let (key, tp) = (hosted.journal_key(), &moving.future.topic_partition);
        let replica = &mut hosted.replica;
        if let Some(unsynced) = replica.log().dirty() {
            unsynced.sync().map_err(halt)?;
            replica.synced(&unsynced, &mut self.woken);
            self.synced.push(moving.key);
        }
        let log = replica
            .log()
            .to_copy()
            .ok_or_else(|| halt("the log went offline"))?;
        let whole = moving.copy.finish(&log).map_err(halt)?;
        let arrival = arrival(replica, source.compacted_upto(tp));
        target.note_arrival(tp, arrival).map_err(halt)?;
        let mut switch = Switch::new(&source, &target, &moving.future);
        switch.advance().map_err(halt)?;
        replica.move_to(whole, &mut self.woken);
        hosted.early.move_with(replica.log());
        hosted.slot = moving.target;
        target.forget_arrival(tp);
        switch.release_source().map_err(halt)?;
        self.happened.push(Moment::DirChanged);
        self.void_in_journal(slot, &key)?;
        self.checkpointed(slot)?.forget_offsets(tp).map_err(halt)
    }
}
