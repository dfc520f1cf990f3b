//! A coordinator's machine on the one partition of its topic, while this node leads that: what
//! `server/coordinators/src/coordinators/host.rs` and `loading.rs` do.

use std::collections::VecDeque;

use coordinator::{Machine, Now, Outcome, WriteError};
use model::{LeaderEpoch, Offset, TopicPartition};
use replication::{Acks, AppendRefused, LeaderRefusal, Replica};
use storage::{AppendError, FirstBatch, Origin};
use wire::records::batches;

use super::Token;
use crate::halt::{Halt, halt};
use crate::logs::Logs;
use crate::plant::{Plant, Planted};

/// See the module.
pub(super) struct Seat<M: Machine<Token>> {
    pub(super) tp: TopicPartition,
    shard: Option<Shard<M>>,
    /// What the machine has said, and in which epoch, until the node takes it.
    pub(super) answers: Vec<(Token, LeaderEpoch, M::Answer)>,
    pub(super) events: Vec<M::Event>,
    planted: Planted,
}

struct Shard<M> {
    machine: M,
    epoch: LeaderEpoch,
    /// Where the log ended when it was replayed, until all of that is committed: the next leader may lack the rest.
    replayed: Option<Offset>,
    /// The watermark that the machine knows.
    heard: Offset,
    deadline: Option<i64>,
}

pub(super) fn now(now_ms: i64) -> Now {
    Now {
        wall_ms: now_ms,
        steady_ms: now_ms,
    }
}

impl<M: Machine<Token>> Seat<M> {
    pub(super) fn new(topic: &str, planted: Planted) -> Seat<M> {
        Seat {
            tp: TopicPartition::new(topic, 0),
            shard: None,
            answers: Vec::new(),
            events: Vec::new(),
            planted,
        }
    }

    /// The machine, while it serves, and the epoch it does so in.
    pub(super) fn serving(&self) -> Option<(&M, LeaderEpoch)> {
        let shard = self.shard.as_ref().filter(|shard| shard.replayed.is_none())?;
        Some((&shard.machine, shard.epoch))
    }

    /// When it has something to do.
    pub(super) fn deadline(&self) -> Option<i64> {
        self.shard.as_ref()?.deadline
    }

    /// Replays the log where this node has begun to lead it.
    pub(super) fn take(&mut self, logs: &Logs, config: impl FnOnce() -> M::Config) -> Result<(), Halt> {
        let replica = logs.partitions.get(&self.tp).map(|hosted| &hosted.replica);
        let leads = replica.and_then(Replica::leader_epoch);
        self.resign_unless(leads);
        let Some((replica, epoch)) = replica.zip(leads).filter(|_| self.shard.is_none()) else {
            return Ok(());
        };
        let (log, mut machine) = (replica.log(), M::new(config(), epoch.0));
        let (mut next, end) = (log.log_start_offset(), log.log_end_offset());
        while next < end {
            let read = log.read(next, 1 << 16, end, FirstBatch::Whole).map_err(halt)?;
            let (bytes, before) = (read.records.to_bytes().map_err(halt)?, next);
            for batch in batches(&bytes).map_while(Result::ok) {
                if let Some((offset, why)) = machine.load_batch(&batch).map_err(halt)?.first() {
                    return Err(Halt(format!("{} at offset {offset}: {why}", self.tp)));
                }
                next = batch.header().next_offset();
            }
            if next == before {
                return Err(Halt(format!("{} cannot be read at offset {next}", self.tp)));
            }
        }
        self.shard = Some(Shard {
            machine,
            epoch,
            replayed: Some(end),
            heard: Offset::ZERO,
            deadline: None,
        });
        Ok(())
    }

    fn resign_unless(&mut self, leads: Option<LeaderEpoch>) {
        if let Some(mut shard) = self.shard.take_if(|shard| Some(shard.epoch) != leads) {
            let answers = shard.machine.resign().into_iter();
            self.answers
                .extend(answers.map(|(token, answer)| (token, shard.epoch, answer)));
        }
    }

    /// Tells the machine what has become of its log, and of the time. Whether it has just begun to serve.
    pub(super) fn keep_up(&mut self, logs: &mut Logs, now_ms: i64) -> bool {
        if self.shard.is_none() {
            return false;
        }
        let replica = logs.partitions.get(&self.tp).map(|hosted| &hosted.replica);
        self.resign_unless(replica.and_then(Replica::leader_epoch));
        let Some((shard, replica)) = self.shard.as_mut().zip(replica) else {
            return false;
        };
        let committed = replica.high_watermark();
        if shard.replayed.take_if(|end| *end <= committed).is_some() {
            return self.decide(logs, now_ms, M::activate);
        }
        if shard.deadline.is_some_and(|due| due <= now_ms) {
            self.decide(logs, now_ms, M::tick);
        } else if committed > shard.heard && shard.replayed.is_none() {
            shard.heard = committed;
            self.decide(logs, now_ms, |machine, now| machine.committed(now, committed.0));
        }
        false
    }

    /// Lets the machine decide, and appends what it writes. Whether it serves.
    pub(super) fn decide(
        &mut self,
        logs: &mut Logs,
        now_ms: i64,
        act: impl FnOnce(&mut M, Now) -> Outcome<Token, M>,
    ) -> bool {
        let shard = self.shard.as_mut().filter(|shard| shard.replayed.is_none());
        let Some((shard, hosted)) = shard.zip(logs.partitions.get_mut(&self.tp)) else {
            return false;
        };
        let (machine, replica, now) = (&mut shard.machine, &mut hosted.replica, now(now_ms));
        let (mut step, mut writes) = (act(machine, now), VecDeque::new());
        loop {
            let answers = step.answers.into_iter();
            self.answers
                .extend(answers.map(|(token, answer)| (token, shard.epoch, answer)));
            self.events.extend(step.events);
            writes.extend(step.writes);
            let committed = match self.planted {
                Some(Plant::AnswerBeforeCommit) => replica.log().log_end_offset(),
                _ => replica.high_watermark(),
            };
            let next = std::iter::from_fn(|| writes.pop_front()).find(|write| !machine.is_withdrawn(write));
            step = if let Some(write) = next {
                let batch = M::encode(&write, coordinator::ValueVersions::Tagged, now_ms)
                    .map_err(|_| WriteError::TooLarge);
                let appended = batch.and_then(|batch| {
                    let appended =
                        replica.append(&batch, Origin::Coordinator, Acks::All, now_ms, &mut logs.woken);
                    appended.map_err(|refused| write_error(&refused))
                });
                match appended {
                    Ok(accepted) => machine.appended(now, write, accepted.appended.first_offset.0),
                    Err(error) => machine.append_failed(now, write, error),
                }
            } else if committed > shard.heard {
                shard.heard = committed;
                machine.committed(now, committed.0)
            } else {
                shard.deadline = machine.next_deadline();
                return true;
            };
        }
    }
}

/// What a refused append is to a machine.
fn write_error(refused: &AppendRefused) -> WriteError {
    match refused {
        AppendRefused::Leader(LeaderRefusal::Offline) => WriteError::Storage,
        AppendRefused::Leader(_) => WriteError::NotLeader,
        AppendRefused::NotEnoughReplicas { .. } => WriteError::NotEnoughReplicas,
        AppendRefused::Log(AppendError::ProducerFenced { .. }) => WriteError::ProducerFenced,
        AppendRefused::Log(AppendError::CoordinatorFenced { .. }) => WriteError::CoordinatorFenced,
        AppendRefused::Log(_) => WriteError::Storage,
    }
}
