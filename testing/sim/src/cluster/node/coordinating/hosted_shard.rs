//! Drives [`node::shard`] on the one partition of an internal topic, while this node leads it.

use std::io;

use bytes::Bytes;
use coordinator::{Machine, Now, Outcome, ValueVersions, WriteError};
use model::{LeaderEpoch, Offset, TopicPartition};
use node::shard::{self, Shard, ShardLog};
use planted::Plant;
use replication::{Acks, Replica};
use storage::{FirstBatch, Log, Origin};

use super::super::logs::Logs;
use super::Token;
use crate::records::log_time;
use crate::violation::{Halt, halt};

/// See the module.
pub(super) struct HostedShard<M: Machine<Token>> {
    pub(super) tp: TopicPartition,
    /// With its leader epoch. While active, it keeps the high watermark that the machine knows.
    shard: Option<(Shard<M, Token, Offset>, LeaderEpoch)>,
    /// The machine's output, until the node takes it.
    pub(super) answers: Vec<(Token, LeaderEpoch, M::Answer)>,
    pub(super) events: Vec<M::Event>,
    pub(super) deadline: Option<i64>,
}

struct Replayed<'a>(&'a Log);

impl ShardLog for Replayed<'_> {
    fn bounds(&self) -> io::Result<(Offset, Offset)> {
        Ok((self.0.log_start_offset(), self.0.log_end_offset()))
    }

    fn read(&self, from: Offset, max_bytes: usize) -> io::Result<Bytes> {
        let read = self
            .0
            .read(from, max_bytes, self.0.log_end_offset(), FirstBatch::Whole);
        read.map_err(io::Error::other)?.records.to_bytes()
    }

    /// The load fails, which is a violation.
    fn suspect(&self, _: Offset) {}
}

impl<M: Machine<Token>> HostedShard<M> {
    pub(super) fn new(topic: &str) -> HostedShard<M> {
        HostedShard {
            tp: TopicPartition::new(topic, 0),
            shard: None,
            answers: Vec::new(),
            events: Vec::new(),
            deadline: None,
        }
    }

    /// The machine while it serves, and its epoch.
    pub(super) fn serving(&self) -> Option<(&M, LeaderEpoch)> {
        let (shard, epoch) = self.shard.as_ref()?;
        Some((&shard.serving()?.machine, *epoch))
    }

    /// Loads the shard if this node has become the leader.
    pub(super) fn load(&mut self, logs: &Logs, config: impl FnOnce() -> M::Config) -> Result<(), Halt> {
        let Some((replica, epoch)) = self.led(logs).filter(|_| self.shard.is_none()) else {
            return Ok(());
        };
        let (mut shard, mut machine, mut skipped) = (Shard::new(0), M::new(config(), epoch.0), None);
        let loaded = shard::load(&Replayed(replica.log()), &mut machine, |record| {
            skipped = Some(record)
        });
        if let Some((offset, why)) = skipped {
            return Err(Halt(format!("{} at offset {offset}: {why}", self.tp)));
        }
        shard.replayed(machine, loaded.map_err(halt)?.end);
        self.shard = Some((shard, epoch));
        Ok(())
    }

    /// The replica and its epoch, if it leads. A shard of another epoch is closed.
    fn led<'a>(&mut self, logs: &'a Logs) -> Option<(&'a Replica<u64, u64>, LeaderEpoch)> {
        let replica = logs.partitions.get(&self.tp).map(|hosted| &hosted.replica);
        let leads = replica.and_then(Replica::leader_epoch);
        if let Some((mut shard, epoch)) = self.shard.take_if(|(_, epoch)| Some(*epoch) != leads) {
            let answers = shard.close().into_iter().flat_map(|mut machine| machine.resign());
            self.answers
                .extend(answers.map(|(token, answer)| (token, epoch, answer)));
            self.deadline = None;
        }
        replica.zip(leads)
    }

    /// Tells the machine of the high watermark and the time. Returns whether it has just become active.
    pub(super) fn keep_up(&mut self, logs: &mut Logs, now_ms: i64) -> bool {
        let led = self.shard.is_some().then(|| self.led(logs)).flatten();
        let Some(((shard, _), (replica, _))) = self.shard.as_mut().zip(led) else {
            return false;
        };
        let committed = replica.high_watermark();
        if shard.is_replayed() {
            return shard.activate(committed, || Offset::ZERO) && self.decide(logs, now_ms, M::activate);
        }
        if self.deadline.is_some_and(|due| due <= now_ms)
            || shard.serving().is_some_and(|it| it.host < committed)
        {
            self.decide(logs, now_ms, M::tick);
        }
        false
    }

    /// Lets the machine decide, and appends what it writes. Returns whether it serves.
    pub(super) fn decide(
        &mut self,
        logs: &mut Logs,
        now_ms: i64,
        act: impl FnOnce(&mut M, Now) -> Outcome<Token, M>,
    ) -> bool {
        let Some(((shard, epoch), hosted)) = self.shard.as_mut().zip(logs.partitions.get_mut(&self.tp))
        else {
            return false;
        };
        let (Ok(active), replica) = (shard.active(), &mut hosted.replica) else {
            return false;
        };
        let (now, wall_ms) = (
            Now {
                wall_ms: now_ms,
                steady_ms: now_ms,
            },
            log_time(now_ms),
        );
        let mut step = act(&mut active.machine, now);
        loop {
            self.answers.extend(
                step.answers
                    .into_iter()
                    .map(|(token, answer)| (token, *epoch, answer)),
            );
            self.events.extend(step.events);
            active.writes.extend(step.writes);
            let committed = match Plant::AnswerBeforeCommit.is_planted() {
                true => replica.log().log_end_offset(),
                false => replica.high_watermark(),
            };
            step = if let Some(write) = active.next_write() {
                let batch =
                    M::encode(&write, ValueVersions::Tagged, wall_ms).map_err(|_| WriteError::TooLarge);
                let result = batch.and_then(|batch| {
                    let appended =
                        replica.append(&batch, Origin::Coordinator, Acks::All, wall_ms, &mut logs.woken);
                    Ok(appended
                        .map_err(|refused| shard::write_error(&refused))?
                        .appended
                        .first_offset)
                });
                shard::appended(&mut active.machine, now, write, result)
            } else if committed > active.host {
                active.host = committed;
                active.machine.committed(now, committed.0)
            } else {
                self.deadline = active.machine.next_deadline();
                return true;
            };
        }
    }
}
