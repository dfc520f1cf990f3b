//! What an administrator asks of moves: to begin one, to cancel it, and how far they are.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::TopicPartition;
use storage::can_have_future;

use super::super::Replicas;
use super::super::dir::HostedDir;
use super::super::load::unique;
use super::super::partition::HostedPartition;
use super::super::table::Hosted;
use super::{FutureReplica, Move};

/// So many partitions that are not here can have a directory that they prefer.
const PREFERRED_MAX: usize = 100_000;

/// Why a replica does not move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MoveRefused {
    /// The name of its topic is too long for that of a future folder.
    LongName,
    /// That is none of `log.dirs`.
    NoSuchDir,
    /// That directory is offline, or takes no folder.
    DirOffline,
    /// That directory is cordoned.
    Cordoned,
    /// The replica is offline.
    Offline,
    /// This broker has no such replica; should it get one, that is made there.
    NotHere,
}

/// A copy that is under way, or waits for its turn.
#[derive(Debug)]
pub struct FutureContent {
    /// The directory that it is in.
    pub dir: PathBuf,
    pub partition: TopicPartition,
    pub bytes: u64,
    /// About how many offsets the log is ahead of it.
    pub lag: i64,
}

impl Replicas {
    /// Has replicas move to these directories; to the one that it lies in, a replica's move is cancelled. Yields an outcome for
    /// each. Waits for the disks: a move that is accepted goes on after a restart.
    pub fn move_replicas(
        self: &Arc<Self>,
        asked: &[(TopicPartition, &Path)],
    ) -> Vec<Result<(), MoveRefused>> {
        let mut outcomes = Vec::new();
        let mut targets = BTreeSet::new();
        for (partition, path) in asked {
            let outcome = self.move_replica(partition, path);
            targets.extend(outcome.is_ok().then_some(*path));
            outcomes.push(outcome);
        }
        // One sync a directory, however many folders were made.
        targets.retain(|path| !self.sync_names_in(path));
        for ((_, path), outcome) in asked.iter().zip(&mut outcomes) {
            if outcome.is_ok() && targets.contains(path) {
                *outcome = Err(MoveRefused::DirOffline);
            }
        }
        outcomes
    }

    /// Whether it was possible.
    fn sync_names_in(&self, path: &Path) -> bool {
        self.working_dir(|dir| dir.log_dir().path() == path)
            .is_some_and(|dir| {
                let synced = dir.log_dir().sync_names();
                synced
                    .inspect_err(|error| dir.write_problem("fsync of future replica directories", error))
                    .is_ok()
            })
    }

    pub(super) fn working_dir(&self, is_it: impl Fn(&HostedDir) -> bool) -> Option<Arc<HostedDir>> {
        self.dirs.working().find(|dir| is_it(dir)).cloned()
    }

    fn move_replica(self: &Arc<Self>, partition: &TopicPartition, path: &Path) -> Result<(), MoveRefused> {
        if !can_have_future(partition) {
            return Err(MoveRefused::LongName);
        }
        if !self.config.log_dirs.iter().any(|known| known == path) {
            return Err(MoveRefused::NoSuchDir);
        }
        let target = self.working_dir(|dir| dir.log_dir().path() == path);
        let target = target.ok_or(MoveRefused::DirOffline)?;
        let hosted = {
            let topics = self.topics();
            let topic = topics.by_name(&partition.topic);
            topic.and_then(|topic| topic.partitions.get(&partition.partition).cloned())
        };
        // A move out of a cordoned directory can be cancelled: that brings nothing there.
        let is_cancel = matches!(&hosted, Some(Hosted::Online(it))
            if it.dir().id() == target.id() && self.moves.state.lock().move_of(it).is_some());
        if !is_cancel && !self.takes_replicas(&target) {
            return Err(MoveRefused::Cordoned);
        }
        match hosted {
            Some(Hosted::Online(hosted)) => self.move_hosted(&hosted, &target),
            Some(Hosted::Offline) => Err(MoveRefused::Offline),
            None => {
                let mut preferred = self.moves.preferred.lock();
                preferred.insert(partition.clone(), target.id());
                if preferred.len() > PREFERRED_MAX {
                    preferred.pop_first();
                }
                Err(MoveRefused::NotHere)
            }
        }
    }

    fn move_hosted(
        self: &Arc<Self>,
        hosted: &Arc<HostedPartition>,
        target: &Arc<HostedDir>,
    ) -> Result<(), MoveRefused> {
        // A switch is over, or has not begun.
        let _turn = hosted.home.turn.lock();
        if hosted.home.is_deleted() {
            return Err(MoveRefused::NotHere);
        }
        if !hosted.is_working() {
            return Err(MoveRefused::Offline);
        }
        let name = hosted.topic_partition();
        self.moves.preferred.lock().remove(name);
        let known = self.moves.state.lock().move_of(hosted);
        let wanted = known.and_then(|it| it.wanted());
        if wanted.as_ref().is_some_and(|it| Arc::ptr_eq(&it.dir, target)) {
            return Ok(());
        }
        let (from, to) = (hosted.dir().log_dir().path(), target.log_dir().path());
        let mut future = None;
        if !Arc::ptr_eq(hosted.dir(), target) {
            let made = target.log_dir().make_future(name, hosted.topic_id(), unique());
            let made = made.inspect_err(|error| target.write_failed(name, error));
            let folder = made.map_err(|_| MoveRefused::DirOffline)?;
            tracing::info!(
                "{name}: moving from log directory {} to {}",
                from.display(),
                to.display()
            );
            future = Some(FutureReplica::new(target.clone(), folder));
        } else if wanted.is_some() {
            tracing::info!(
                "{name}: log directory move cancelled; the replica stays in {}",
                from.display()
            );
        }
        self.moves.asked.lock().insert(hosted.key(), (target.id(), 0));
        self.wish_for(hosted, future);
        Ok(())
    }

    /// The directory that somebody has asked for before a partition was here, if that still takes it. It counts once.
    pub(in crate::replicas) fn take_preferred_dir(
        &self,
        partition: &TopicPartition,
    ) -> Option<Arc<HostedDir>> {
        let id = self.moves.preferred.lock().remove(partition)?;
        let dir = self.working_dir(|dir| dir.id() == id);
        dir.filter(|dir| !dir.is_full() && self.takes_replicas(dir))
    }

    /// The future replicas of the partitions that are asked for.
    pub fn futures(&self, is_asked_for: impl Fn(&str, i32) -> bool) -> Vec<FutureContent> {
        let all: Vec<Arc<Move>> = self.moves.state.lock().all.values().cloned().collect();
        let content = |it: &Arc<Move>| {
            let name = it.partition.topic_partition();
            let future = it
                .wanted()
                .filter(|_| is_asked_for(&name.topic, name.partition))?;
            let (start, end) = it.partition.bounds()?;
            let (bytes, reached) = *future.progress.lock();
            Some(FutureContent {
                dir: future.dir.log_dir().path().to_owned(),
                partition: name.clone(),
                bytes,
                lag: end.0.saturating_sub(reached.max(start).0).max(0),
            })
        };
        all.iter().filter_map(content).collect()
    }
}

impl HostedPartition {
    /// Whether its log is open and can be written to.
    pub(super) fn is_working(&self) -> bool {
        self.with(|replica, _| !replica.log().is_offline()) == Some(true)
    }
}
