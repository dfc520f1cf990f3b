//! Drives [`node::moves`]: one replica at a time moves to the broker's other log directory.

use std::io;
use std::path::PathBuf;

use metadata::Image;
use node::checkpoints::Checkpointed as _;
use node::early_mark::EarlyMark;
use node::moves::{FutureLog, MoveSource, MovingReplica, leave_source, may_switch, settle, sync_source};
use node::truncation::ReplicaLock;
use node::{PartitionKey, partition_in};
use replication::Replica;
use storage::{FutureFate, JournalKey, LogCopy, PartitionFolder, Switch};

use super::{Hosted, Logs, Wakes, find};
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
        let opened: Vec<_> = self.dirs().map(|(_, dir)| dir.clone()).collect();
        let found = settle(image, self.broker, &opened, opened.len());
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
        let own = self
            .get(key)
            .and_then(|it| self.dirs().find(|(slot, _)| *slot == it.slot));
        let is_announced = is_caught_up && own.map(|(_, dir)| dir.directory_id) == recorded;
        self.with(key, |hosted, _| hosted.is_moved_log |= is_announced);
        let is_recorded = self
            .dirs()
            .any(|(slot, dir)| slot == target && may_switch(recorded, dir.directory_id));
        let is_cleaned = self.cleaning.as_ref().is_some_and(|(cleaned, _)| *cleaned == key);
        match self
            .moving
            .take_if(|_| is_caught_up && is_recorded && !is_cleaned)
        {
            Some(moving) => self.switch(moving),
            None => Ok(()),
        }
    }

    fn switch(&mut self, moving: Move) -> Result<(), Halt> {
        self.drop_snapshots(moving.key);
        let Some((slot, key)) = self.get(moving.key).map(|it| (it.slot, it.journal_key())) else {
            return Ok(());
        };
        let (source, target) = (self.log_dir(slot)?, self.log_dir(moving.target)?);
        let Some(hosted) = find(&mut self.partitions, moving.key) else {
            return Ok(());
        };
        let mut held = Held(hosted, &mut self.woken, moving.target);
        sync_source(&mut held).transpose().map_err(halt)?;
        let mut switch = Switch::new(&source, &target, &moving.future);
        let mut future = FutureLog {
            copy: Some(moving.copy),
            noted: None,
        };
        future
            .switch(&mut held, &key.topic_partition, (&source, &target), &mut switch)
            .map_err(halt)?;
        self.synced.push(moving.key);
        self.happened.push(Moment::DirChanged);
        leave_source(switch, &mut Source(self, slot, &key)).map_err(halt)
    }
}

/// A replica, and the index of its target directory.
struct Held<'a>(&'a mut Hosted, &'a mut Wakes, usize);

impl ReplicaLock for Held<'_> {
    type Produce = u64;
    type Fetch = u64;

    fn with<T>(&mut self, act: impl FnOnce(&mut Replica<u64, u64>, &mut Wakes) -> T) -> Option<T> {
        Some(act(&mut self.0.replica, self.1))
    }
}

impl MovingReplica for Held<'_> {
    fn retry(&mut self, _: &io::Error) -> bool {
        false
    }

    fn relocate(&mut self, act: impl FnOnce(&mut Replica<u64, u64>, &mut EarlyMark, &mut Wakes)) {
        act(&mut self.0.replica, &mut self.0.early, self.1);
        self.0.slot = self.2;
    }
}

struct Source<'a>(&'a mut Logs, usize, &'a JournalKey);

impl MoveSource for Source<'_> {
    /// The next startup does that.
    fn remove(&mut self, _: PathBuf) {}

    fn void_in_journal(&mut self) -> io::Result<()> {
        self.0.void_in_journal(self.1, self.2)
    }

    fn forget_offsets(&mut self) -> io::Result<()> {
        let dir = self
            .0
            .checkpointed(self.1)
            .map_err(|Halt(why)| io::Error::other(why))?;
        dir.forget_offsets(&self.2.topic_partition)
    }
}
