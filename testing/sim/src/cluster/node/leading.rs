//! Passes the requests that a leader gets to its [`Replica`], and its ISR changes to the controller.

use ::controller::ProposedPartition;
use bytes::Bytes;
use metadata::image::LeaderRecovery;
use model::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, Offset, TopicPartition};
use node::PartitionKey;
use node::follower::tier::{write_marks, write_remote_state};
use node::sequences::{Refusal, Sequence};
use planted::Plant;
use replication::{
    Acks, AskAgain, Bootstrap, Fetch, FetchRefused, FollowerFetch, InSyncProposal, Isolation, ProduceOutcome,
    ProposalAnswer, Replica, Source, ToldEnd,
};
use storage::{AbortedTransaction, FirstBatch, Origin};
use wire::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchableTopicResponse, PartitionData,
};
use wire::records::BatchHeader;

use super::{ANY_PROCESS, Alarm, Answer, Flight, Make, Moment, Node, Order, Question, Ticket};
use crate::records::log_time;
use crate::violation::{Halt, halt};

/// The pause before a refused or unanswered ISR change is sent again.
const RETRY_MS: i64 = 500;
/// The size of a consumer's fetch.
const READ_BYTES: usize = 4_096;

impl Node {
    pub(super) fn produce(
        &mut self,
        ticket: Ticket,
        (key, origin, acks): (PartitionKey, Origin, Acks),
        batch: &Bytes,
        now_ms: i64,
    ) {
        let sequence = BatchHeader::parse(batch)
            .ok()
            .and_then(|header| Sequence::of(&header));
        let sequence = sequence.filter(|_| origin == Origin::Client);
        let hash = u128::from_be_bytes(key.0.0) as u64 ^ key.1.unsigned_abs() as u64;
        // What seems to be missing may be at a newer leader.
        let may_be_deposed =
            self.may_be_fenced(now_ms) || self.to_load.iter().any(|it| !it.delta.topics.is_empty());
        let (unhosted, orders) = (&mut self.unhosted_batches, &mut self.orders);
        let result = self.logs.with(key, |hosted, woken| {
            let is_known = sequence.is_some_and(|it| hosted.replica.log().knows_sequence(it.producer_id));
            let earlier = sequence.and_then(|it| unhosted.take(hash, it.producer_id, now_ms));
            earlier
                .into_iter()
                .flatten()
                .for_each(|batch| hosted.refused.note(batch, now_ms, || is_known));
            if sequence.is_some_and(|batch| {
                hosted.refused.overtakes(batch, now_ms, || is_known).is_some()
                    || hosted.replica.may_lack_first_batch(batch.producer_id)
                        && hosted.refused.allows_retry(batch, 0, now_ms)
            }) {
                orders.push(Order::Happened(Moment::BatchHeldBack));
                return Err(ErrorCode::NotEnoughReplicas);
            }
            let refused = match hosted
                .replica
                .append(batch, origin, acks, log_time(now_ms), woken)
            {
                Ok(accepted) if accepted.committed || acks != Acks::All => {
                    return Ok((accepted.appended.first_offset, false));
                }
                Ok(accepted) => {
                    hosted.replica.park_produce(accepted.required, ticket);
                    return Ok((accepted.appended.first_offset, true));
                }
                Err(refused) => refused,
            };
            let explains_gap = |expected| {
                sequence.is_some_and(|it| {
                    hosted.refused.explains_gap(it, expected, now_ms)
                        || hosted.replica.has_inherited(it.producer_id)
                            && hosted.refused.allows_retry(it, expected, now_ms)
                })
            };
            Err(match Refusal::of(&refused, || may_be_deposed, explains_gap) {
                Refusal::Retriable => {
                    sequence.inspect(|batch| hosted.refused.note(*batch, now_ms, || is_known));
                    refused.code()
                }
                Refusal::Deposed => ErrorCode::NotLeaderOrFollower,
                Refusal::BehindRefused => ErrorCode::NotEnoughReplicas,
                Refusal::Final => refused.code(),
            })
        });
        match result {
            Some(Ok((first, true))) => drop(self.produces.insert(ticket, first)),
            Some(result) => self.answer(ticket, Answer::Produced(result.map(|(first, _)| first))),
            None => {
                sequence.inspect(|batch| self.unhosted_batches.note(hash, *batch, now_ms));
                self.answer(ticket, Answer::Produced(Err(ErrorCode::UnknownTopicId)));
            }
        }
    }

    /// A delayed produce has completed.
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

    /// Fetches as a consumer, which may ask any replica; `None` if that is refused.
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
            isolation: if Plant::ServeToLogEnd.is_planted() {
                Isolation::LogEnd
            } else {
                isolation
            },
            source: Source::AnyReplica,
            current_leader_epoch: None,
            last_fetched_epoch: None,
        };
        let hosted = self.logs.partitions.get(tp)?;
        let fetched = self.tiering.fetch(hosted.key, &hosted.replica, &fetch)?;
        Some((
            fetched.records.to_bytes().ok()?,
            fetched.aborted.unwrap_or_default(),
        ))
    }

    /// A follower asks for the log start and end offsets.
    pub(super) fn bounds(&self, key: PartitionKey, epoch: LeaderEpoch) -> Answer {
        let led = self
            .logs
            .get(key)
            .filter(|it| it.replica.leader_epoch() == Some(epoch));
        let log = led.map(|hosted| hosted.replica.log());
        log.map_or(Answer::Elsewhere, |log| {
            Answer::Bounds(log.earliest_offset(), log.log_end_offset())
        })
    }

    /// Responds to a follower's fetch, or delays it until there is something new.
    pub(super) fn serve_fetch(
        &mut self,
        ticket: Ticket,
        request: FetchRequest,
        max_wait_ms: i32,
    ) -> Result<(), Halt> {
        let (mut response, mut may_wait) = (FetchResponse::default(), max_wait_ms > 0);
        let bootstrap = self
            .config
            .tiered
            .map_or(Bootstrap::LocalStart, |it| it.bootstrap);
        for topic in &request.topics {
            let mut partitions = Vec::new();
            for asked in &topic.partitions {
                let fetch = follower_fetch(&request, asked, self.make, bootstrap);
                let read = self
                    .logs
                    .with((topic.topic_id, asked.partition), |hosted, woken| {
                        let fetch = planted_fetch(&hosted.replica, fetch);
                        let fetched = hosted.replica.plan_follower_fetch(&fetch, woken)?.read()?;
                        hosted.joins.fetched(&fetch, &fetched);
                        may_wait = may_wait
                            && fetched.caught_up
                            && hosted
                                .replica
                                .watch(&fetched.seen, Isolation::LogEnd, 1, ticket)
                                .is_some();
                        Ok(fetched)
                    });
                let mut data = PartitionData {
                    partition_index: asked.partition,
                    ..PartitionData::default()
                };
                match read {
                    None => data.error_code = ErrorCode::UnknownTopicId.code(),
                    Some(Err(FetchRefused::Log(error))) => return Err(halt(error)),
                    Some(Err(refused)) => {
                        data.error_code = refused.code().code();
                        if let FetchRefused::MovedToTier(generation, state) = &refused {
                            write_remote_state(&mut data, *generation, state);
                        }
                    }
                    Some(Ok(fetched)) => {
                        (data.high_watermark, data.log_start_offset) =
                            (fetched.seen.high_watermark.0, fetched.seen.log_start_offset.0);
                        if let Some(end) = fetched.diverging {
                            (data.diverging_epoch.epoch, data.diverging_epoch.end_offset) =
                                (end.leader_epoch.0, end.end_offset.0);
                        }
                        write_marks(&mut data, fetched.seen.tier);
                        data.records = Some(fetched.records);
                    }
                }
                may_wait &= data.error_code == 0;
                partitions.push(data);
            }
            response.responses.push(FetchableTopicResponse {
                topic_id: topic.topic_id,
                partitions,
                ..FetchableTopicResponse::default()
            });
        }
        match may_wait {
            true => {
                self.delayed_fetches.insert(ticket, request);
                self.wake_after(Alarm::Unpark(ticket), max_wait_ms.into());
            }
            false => self.answer(ticket, Answer::Fetched(response)),
        }
        Ok(())
    }

    /// A delayed fetch has something new, or has timed out.
    pub(super) fn complete_fetch(&mut self, ticket: Ticket) -> Result<(), Halt> {
        let request = self.delayed_fetches.remove(&ticket);
        request.map_or(Ok(()), |request| self.serve_fetch(ticket, request, 0))
    }

    /// Sends AlterPartition if an ISR should change and no request is in flight.
    pub(super) fn propose(&mut self) -> Result<(), Halt> {
        let Some(epoch) = self.epoch.filter(|_| !self.is_proposing) else {
            return Ok(());
        };
        let mut made = Vec::new();
        for hosted in self.logs.partitions.values_mut() {
            let Some(proposal) = hosted.replica.propose_in_sync() else {
                continue;
            };
            hosted.joins.check(&proposal).map_err(halt)?;
            made.push((hosted.key, proposal));
        }
        if made.is_empty() {
            return Ok(());
        }
        let member = |(id, epoch): &(BrokerId, Option<BrokerEpoch>)| {
            (*id, epoch.filter(|_| !Plant::IgnoreBrokerEpochs.is_planted()))
        };
        let proposals = made
            .iter()
            .map(|((topic_id, partition), proposal)| ProposedPartition {
                topic_id: *topic_id,
                partition: *partition,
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
        self.is_proposing = true;
        self.orders.push(Order::Happened(Moment::Proposed));
        if Plant::ForgetProposals.is_planted() {
            self.altered(made.clone(), None);
            self.is_proposing = true;
        }
        if !self.ask_controller(Flight::Alter(made.clone()), question) {
            self.altered(made, None);
        }
        Ok(())
    }

    pub(super) fn altered(&mut self, made: Vec<(PartitionKey, InSyncProposal)>, answer: Option<Answer>) {
        self.is_proposing = false;
        let mut results = match answer {
            Some(Answer::Altered(Ok(results))) => results.into_iter(),
            _ => Vec::new().into_iter(),
        };
        let mut is_later = false;
        for (key, proposal) in made {
            let answer = match results.next() {
                None => ProposalAnswer::Unknown,
                Some(Ok(state)) => ProposalAnswer::new(ErrorCode::None, state.partition_epoch),
                Some(Err(error)) => ProposalAnswer::new(error.code(), 0),
            };
            self.logs.happened.extend(match answer {
                ProposalAnswer::Made { .. } => Some(Moment::Altered),
                ProposalAnswer::Refused => Some(Moment::ProposalRefused),
                ProposalAnswer::Overtaken | ProposalAnswer::Unknown => None,
            });
            let again = self.logs.with(key, |it, woken| {
                it.replica.proposal_answered(&proposal, answer, woken)
            });
            is_later |= again == Some(AskAgain::Later);
        }
        if is_later {
            self.wake_after(Alarm::Resume, RETRY_MS);
        }
    }
}

/// Decodes one partition of a follower's request. Apache Kafka does not know the durable end.
fn follower_fetch(
    request: &FetchRequest,
    asked: &FetchPartition,
    make: Make,
    bootstrap: Bootstrap,
) -> FollowerFetch {
    let is_report = asked.partition_max_bytes == 0;
    let epoch = |epoch: i32| (epoch >= 0).then_some(LeaderEpoch(epoch));
    let durable_end =
        (asked.durable_end_offset >= 0 && make == Make::Own).then_some(Offset(asked.durable_end_offset));
    FollowerFetch {
        follower: BrokerId(request.replica_state.replica_id),
        broker_epoch: Some(BrokerEpoch(request.replica_state.replica_epoch)),
        end: if is_report {
            ToldEnd::Durable
        } else {
            ToldEnd::Log(durable_end)
        },
        log_start_offset: Offset(asked.log_start_offset),
        bootstrap,
        fetch: Fetch {
            offset: Offset(asked.fetch_offset),
            max_bytes: usize::try_from(asked.partition_max_bytes).unwrap_or(0),
            first_batch: if is_report {
                FirstBatch::Limited
            } else {
                FirstBatch::Whole
            },
            isolation: Isolation::LogEnd,
            source: Source::Leader,
            current_leader_epoch: epoch(asked.current_leader_epoch),
            last_fetched_epoch: epoch(asked.last_fetched_epoch),
        },
    }
}

/// A follower's fetch as a leader with a planted bug understands it.
fn planted_fetch(replica: &Replica<u64, u64>, mut asked: FollowerFetch) -> FollowerFetch {
    let (log, fetch) = (replica.log(), &mut asked.fetch);
    if Plant::CountUncompared.is_planted() {
        fetch.last_fetched_epoch = log.epoch_of(Offset(fetch.offset.0.saturating_sub(1)));
    } else if Plant::JoinByLogEnd.is_planted()
        && replica
            .read_replicas(Offset::ZERO)
            .all(|it| it.id != asked.follower)
    {
        asked.end = ToldEnd::Log(None);
    } else if Plant::IgnoreLeaderEpochs.is_planted() {
        fetch.current_leader_epoch = replica.leader_epoch();
    } else if Plant::IgnoreBrokerEpochs.is_planted() {
        asked.broker_epoch = Some(ANY_PROCESS);
    } else if Plant::CompareOnce.is_planted() {
        // It checks only that the epoch before the follower's reaches the fetch offset.
        let end = fetch
            .last_fetched_epoch
            .and_then(|epoch| log.end_offset_for_epoch(epoch));
        if let Some(end) = end.filter(|end| fetch.offset <= end.end_offset) {
            fetch.last_fetched_epoch = Some(end.leader_epoch);
        }
    }
    asked
}
