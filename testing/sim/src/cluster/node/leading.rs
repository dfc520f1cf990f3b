//! What is led here: produces, fetches of followers and of clients, and proposals of in-sync sets.

use ::controller::ProposedPartition;
use bytes::Bytes;
use metadata::image::LeaderRecovery;
use model::{BrokerEpoch, BrokerId, ErrorCode, Offset, TopicPartition};
use replication::{
    Acks, AskAgain, Fetch, FetchRefused, Fetched, FollowerFetch, InSyncProposal, Isolation, LeadersMarks,
    ProduceOutcome, ProposalAnswer, Replica, Source, ToldEnd,
};
use storage::{AbortedTransaction, FirstBatch, JournalKey, Origin};

use super::super::messages::{FetchedPartition, Refused};
use super::{ANY_PROCESS, Alarm, Answer, Flight, Make, Moment, Node, Order, Question, Stage, Ticket};
use crate::halt::{Halt, halt};
use crate::logs::Logs;
use crate::plant::{Plant, Planted};

/// When proposals that were refused are looked at again.
const RETRY_MS: i64 = 500;
/// The most of an answer to a reader.
const READ_BYTES: usize = 4_096;

/// A follower's fetch that found nothing new.
pub(super) struct Parked {
    partitions: Vec<(JournalKey, FollowerFetch)>,
}

type Found = Vec<(JournalKey, Result<FetchedPartition, Refused>)>;

impl Node {
    pub(super) fn produce(
        &mut self,
        ticket: Ticket,
        (key, origin, acks): (&JournalKey, Origin, Acks),
        batch: &Bytes,
        now_ms: i64,
    ) {
        let Logs {
            partitions, woken, ..
        } = &mut self.logs;
        let hosted = partitions.get_mut(&key.topic_partition);
        let Some(hosted) = hosted.filter(|hosted| hosted.topic_id == key.topic_id) else {
            return self.answer(ticket, Answer::Produced(Err(ErrorCode::UnknownTopicId)));
        };
        match hosted.replica.append(batch, origin, acks, now_ms, woken) {
            Ok(accepted) if accepted.committed || acks != Acks::All => {
                self.answer(ticket, Answer::Produced(Ok(accepted.appended.first_offset)));
            }
            Ok(accepted) => {
                self.produces.insert(ticket, accepted.appended.first_offset);
                hosted.replica.park_produce(accepted.required, ticket);
            }
            Err(refused) => {
                let code = match refused.code() {
                    // As the broker says it: what seems to be missing may be at a leader that this one has not heard of.
                    ErrorCode::OutOfOrderSequenceNumber if self.may_be_deposed(now_ms) => {
                        ErrorCode::NotLeaderOrFollower
                    }
                    code => code,
                };
                self.answer(ticket, Answer::Produced(Err(code)));
            }
        }
    }

    /// Whether its session has ended, or partitions have changed in a way that it has yet to act on.
    fn may_be_deposed(&self, now_ms: i64) -> bool {
        self.session_end_ms <= now_ms || self.to_load.iter().any(|it| !it.delta.topics.is_empty())
    }

    /// A produce that waited has ended.
    pub(super) fn produced(&mut self, ticket: Ticket, outcome: ProduceOutcome) {
        let Some(first) = self.produces.remove(&ticket) else {
            return;
        };
        let answer = match outcome {
            ProduceOutcome::Replicated => {
                self.orders.push(Order::Happened(Moment::Acknowledged));
                Ok(first)
            }
            ProduceOutcome::NotLeader => Err(ErrorCode::NotLeaderOrFollower),
            ProduceOutcome::Offline => Err(ErrorCode::KafkaStorageError),
        };
        self.answer(ticket, Answer::Produced(answer));
    }

    /// Reads as a consumer, which may ask any replica; `None` where it is refused.
    pub(crate) fn read(
        &self,
        tp: &TopicPartition,
        offset: Offset,
        isolation: Isolation,
    ) -> Option<(Bytes, Vec<AbortedTransaction>)> {
        let fetch = Fetch {
            offset,
            max_bytes: READ_BYTES,
            first_batch: FirstBatch::Whole,
            isolation: match self.has(Plant::ServeToLogEnd) {
                true => Isolation::LogEnd,
                false => isolation,
            },
            source: Source::AnyReplica,
            current_leader_epoch: None,
            last_fetched_epoch: None,
        };
        let fetched = self.logs.partitions.get(tp)?.replica.fetch(&fetch).ok()?;
        Some((
            fetched.records.to_bytes().ok()?,
            fetched.aborted.unwrap_or_default(),
        ))
    }

    /// A follower fetches, or tells what of its log is durable.
    pub(super) fn fetched_by_follower(
        &mut self,
        ticket: Ticket,
        partitions: Vec<(JournalKey, FollowerFetch)>,
        max_wait_ms: i64,
    ) -> Result<(), Halt> {
        let found = self.look_up(&partitions)?;
        let has_news = found.iter().any(|(_, found)| match found {
            Ok(found) => !found.records.is_empty() || found.diverging.is_some(),
            Err(_) => true,
        });
        if has_news || max_wait_ms == 0 || !self.watch(ticket, &partitions) {
            self.answer(ticket, Answer::Fetched(found));
            return Ok(());
        }
        self.parked.insert(ticket, Parked { partitions });
        self.wake_after(Alarm::Unpark(ticket), max_wait_ms);
        Ok(())
    }

    /// Waits for anything new in the logs that a follower asks for. `false` where one cannot be waited for.
    fn watch(&mut self, ticket: Ticket, partitions: &[(JournalKey, FollowerFetch)]) -> bool {
        partitions.iter().all(|(key, asked)| {
            let hosted = self.logs.partitions.get_mut(&key.topic_partition);
            hosted.is_some_and(|hosted| {
                let fetch = Fetch {
                    max_bytes: 0,
                    ..asked.fetch
                };
                let seen = hosted.replica.fetch(&fetch).map(|fetched| fetched.seen);
                seen.is_ok_and(|seen| {
                    hosted
                        .replica
                        .watch(&seen, Isolation::LogEnd, 1, ticket)
                        .is_some()
                })
            })
        })
    }

    /// Something is new, or the time is up: a fetch that waits is answered.
    pub(super) fn unpark(&mut self, ticket: Ticket) -> Result<(), Halt> {
        if let Some(parked) = self.parked.remove(&ticket) {
            let found = self.look_up(&parked.partitions)?;
            self.answer(ticket, Answer::Fetched(found));
        }
        Ok(())
    }

    fn look_up(&mut self, partitions: &[(JournalKey, FollowerFetch)]) -> Result<Found, Halt> {
        let mut found = Found::new();
        for (key, asked) in partitions {
            let Logs {
                partitions, woken, ..
            } = &mut self.logs;
            let hosted = partitions.get_mut(&key.topic_partition);
            let Some(hosted) = hosted.filter(|hosted| hosted.topic_id == key.topic_id) else {
                let refused = Refused {
                    code: ErrorCode::UnknownTopicId,
                    start: Offset::NONE,
                    end: Offset::NONE,
                };
                found.push((key.clone(), Err(refused)));
                continue;
            };
            let mut asked = planted_fetch(self.config.planted, &hosted.replica, *asked);
            if self.make == Make::Kafka && matches!(asked.end, ToldEnd::Log(_)) {
                // It knows no other end.
                asked.end = ToldEnd::Log(None);
            }
            let planned = hosted.replica.plan_follower_fetch(&asked, woken);
            let read = match planned.and_then(replication::FetchPlan::read) {
                Err(FetchRefused::Log(error)) => return Err(halt(error)),
                Err(refused) => Err(Refused {
                    code: refused.code(),
                    start: hosted.replica.log().log_start_offset(),
                    end: hosted.replica.log().log_end_offset(),
                }),
                Ok(fetched) => Ok(fetched_partition(&fetched)?),
            };
            found.push((key.clone(), read));
        }
        Ok(found)
    }

    /// Has the controller change in-sync sets that should be others; one request is under way at a time.
    pub(super) fn propose(&mut self) {
        let (Some(epoch), Stage::Acts | Stage::Leaves, false) = (self.epoch, &self.stage, self.is_proposing)
        else {
            return;
        };
        let all = self.logs.partitions.iter_mut();
        let proposed: Vec<_> = all
            .filter_map(|(tp, hosted)| {
                let proposal = hosted.replica.propose_in_sync()?;
                Some((tp.clone(), hosted.topic_id, proposal))
            })
            .collect();
        if proposed.is_empty() {
            return;
        }
        let ignores_epochs = self.has(Plant::IgnoreBrokerEpochs);
        let member = |(id, epoch): &(BrokerId, Option<BrokerEpoch>)| (*id, epoch.filter(|_| !ignores_epochs));
        let proposals = proposed.iter().map(|(tp, topic_id, proposal)| ProposedPartition {
            topic_id: *topic_id,
            partition: tp.partition,
            leader_epoch: proposal.leader_epoch,
            partition_epoch: proposal.partition_epoch,
            isr: proposal.in_sync.iter().map(member).collect(),
            leader_recovery: Some(LeaderRecovery::Recovered),
        });
        let question = Question::Alter {
            id: self.id,
            epoch,
            proposals: proposals.collect(),
        };
        let made: Vec<_> = proposed
            .into_iter()
            .map(|(tp, _, proposal)| (tp, proposal))
            .collect();
        self.is_proposing = true;
        if self.has(Plant::ForgetProposals) {
            self.wake_after(Alarm::Resume, RETRY_MS);
            let Logs {
                partitions, woken, ..
            } = &mut self.logs;
            for (tp, proposal) in &made {
                if let Some(hosted) = partitions.get_mut(tp) {
                    let partition_epoch = proposal.partition_epoch;
                    let unchanged = ProposalAnswer::Made { partition_epoch };
                    hosted.replica.proposal_answered(proposal, unchanged, woken);
                }
            }
        }
        if !self.ask_controller(Flight::Alter(made.clone()), question) {
            self.altered(made, None);
        }
    }

    pub(super) fn altered(&mut self, made: Vec<(TopicPartition, InSyncProposal)>, answer: Option<Answer>) {
        self.is_proposing = false;
        let mut results = match answer {
            Some(Answer::Altered(Ok(results))) => results,
            _ => Vec::new(),
        }
        .into_iter();
        let mut is_later = false;
        for (tp, proposal) in made {
            let answer = match results.next() {
                None => ProposalAnswer::Unknown,
                Some(Ok(state)) => {
                    self.orders.push(Order::Happened(Moment::Altered));
                    ProposalAnswer::new(ErrorCode::None, state.partition_epoch)
                }
                Some(Err(error)) => ProposalAnswer::new(error.code(), 0),
            };
            let Logs {
                partitions, woken, ..
            } = &mut self.logs;
            if let Some(hosted) = partitions.get_mut(&tp) {
                is_later |= hosted.replica.proposal_answered(&proposal, answer, woken) == AskAgain::Later;
            }
        }
        if is_later {
            self.wake_after(Alarm::Resume, RETRY_MS);
        }
    }
}

fn fetched_partition(fetched: &Fetched) -> Result<FetchedPartition, Halt> {
    Ok(FetchedPartition {
        records: fetched.records.to_bytes().map_err(halt)?,
        marks: LeadersMarks {
            high_watermark: fetched.seen.high_watermark,
            log_start_offset: fetched.seen.log_start_offset,
        },
        diverging: fetched.diverging,
    })
}

/// A follower's fetch as a leader with a planted fault understands it.
fn planted_fetch(planted: Planted, replica: &Replica<u64, u64>, mut asked: FollowerFetch) -> FollowerFetch {
    let log = replica.log();
    match planted {
        Some(Plant::CountUncompared) => {
            let before = Offset(asked.fetch.offset.0.saturating_sub(1));
            asked.fetch.last_fetched_epoch = log.epoch_of(before);
        }
        Some(Plant::JoinByLogEnd)
            if replica
                .read_replicas(Offset::ZERO)
                .all(|it| it.id != asked.follower) =>
        {
            asked.end = ToldEnd::Log(None);
        }
        Some(Plant::IgnoreLeaderEpochs) => asked.fetch.current_leader_epoch = replica.leader_epoch(),
        Some(Plant::IgnoreBrokerEpochs) => asked.broker_epoch = Some(ANY_PROCESS),
        Some(Plant::CompareOnce) => {
            // All that is looked at is whether the epoch before the follower's goes on to where it asks from.
            let last = asked.fetch.last_fetched_epoch;
            let end = last.and_then(|epoch| log.end_offset_for_epoch(epoch));
            if let Some(end) = end.filter(|end| asked.fetch.offset <= end.end_offset) {
                asked.fetch.last_fetched_epoch = Some(end.leader_epoch);
            }
        }
        _ => {}
    }
    asked
}
