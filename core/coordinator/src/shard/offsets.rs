//! OffsetCommit and OffsetFetch.

use std::sync::Arc;

use model::Uuid;
use wire::records::EndTransactionMarker;

use super::GroupShard;
use crate::config::GroupConfig;
use crate::error::{GroupError, WriteError};
use crate::event::{GroupEvent, Happening};
use crate::ledger::{CommittedOffset, LedgerGroup};
use crate::record::{OffsetCommit, ProducerIdentity, Record};
use crate::request::{
    Answer, CommitOffsets, FetchOffsets, FetchedOffset, FetchedTopic, GivenOffset, MetadataTooLarge,
    OffsetToCommit, Stability, TopicToFetch, UnstableOffset,
};
use crate::step::{Completion, Decision, Step};
use crate::time::Now;

/// About what the record of an offset takes beside its texts.
const RECORD_BYTES: usize = 64;

impl<T> GroupShard<T> {
    /// Decides on an OffsetCommit. All offsets of the request are one batch (rule 139).
    pub fn commit(&mut self, now: Now, request: CommitOffsets, token: T) -> Step<T> {
        let decision = self.decide_commit(now, request, None, token);
        self.depart(now, decision)
    }

    /// Decides on a TxnOffsetCommit: its offsets take effect with the transaction of this producer (rule 140).
    pub fn commit_in_transaction(
        &mut self,
        now: Now,
        request: CommitOffsets,
        producer: ProducerIdentity,
        token: T,
    ) -> Step<T> {
        let decision = self.decide_commit(now, request, Some(producer), token);
        self.depart(now, decision)
    }

    /// Ends the transaction of a producer, in the order of everything else that was decided.
    pub fn mark(
        &mut self,
        now: Now,
        producer: ProducerIdentity,
        marker: EndTransactionMarker,
        token: T,
    ) -> Step<T> {
        let mut decision = Decision::new();
        let completion = Completion::Answered {
            token,
            answer: Answer::Marked(Ok(())),
            in_transaction: Some(producer),
            marker: Some(marker),
        };
        decision.write(Arc::default(), Vec::new(), completion);
        self.depart(now, decision)
    }

    fn decide_commit(
        &mut self,
        now: Now,
        request: CommitOffsets,
        in_transaction: Option<ProducerIdentity>,
        token: T,
    ) -> Decision<T> {
        if let Err(error) = self.judge_commit(now, &request, in_transaction.is_some()) {
            return Decision::answered(token, Answer::Commit(Err(error)));
        }
        // Each record repeats the names of group and topic: a small request may make a batch that no log takes.
        let bytes =
            |it: &OffsetToCommit| RECORD_BYTES + request.group.len() + it.topic.len() + it.metadata.len();
        let limit = self.config.max_offset_metadata_units;
        let fits = |it: &OffsetToCommit| {
            it.metadata.len() <= limit || it.metadata.encode_utf16().nth(limit).is_none()
        };
        let fitting = request.offsets.iter().filter(|it| fits(it));
        if fitting.map(bytes).sum::<usize>() > self.config.max_group_bytes {
            return Decision::answered(token, Answer::Commit(Err(WriteError::TooLarge.into())));
        }
        if !self.has_room(&request, in_transaction.is_some()) {
            let mut decision = Decision::answered(token, Answer::Commit(Err(GroupError::OffsetsFull)));
            if !std::mem::replace(&mut self.has_told_full, true) {
                let event = GroupEvent::new(request.group, request.generation, Happening::OffsetsFull);
                decision.events.push(event);
            }
            return decision;
        }
        let expire_timestamp_ms = request
            .retention_ms
            .map(|retention| now.wall_ms.saturating_add(retention));
        let mut records = Vec::new();
        let mut results = Vec::new();
        for offered in request.offsets {
            let fits = fits(&offered);
            results.push(if fits { Ok(()) } else { Err(MetadataTooLarge) });
            if fits {
                records.push(offset_record(&request.group, offered, now, expire_timestamp_ms));
            }
        }
        if records.is_empty() {
            return Decision::answered(token, Answer::Commit(Ok(results)));
        }
        let mut decision = Decision::new();
        let completion = Completion::Answered {
            token,
            answer: Answer::Commit(Ok(results)),
            in_transaction,
            marker: None,
        };
        decision.write(request.group, records, completion);
        decision
    }

    /// Who has offsets goes on when there is no room for others. Writes under way are not counted.
    fn has_room(&self, request: &CommitOffsets, in_transaction: bool) -> bool {
        let most = self.config.max_node_offset_bytes;
        let taken = self
            .ledger
            .offset_bytes()
            .saturating_add(self.others_offset_bytes);
        if taken < most {
            return true;
        }
        let may_grow = taken - most < most / 2;
        let entry = self.ledger.group(&request.group);
        request.offsets.iter().all(|offered| {
            let kept = entry.and_then(|entry| entry.offsets.get(&offered.topic)?.get(&offered.partition));
            kept.is_some_and(|kept| {
                may_grow || (!in_transaction && offered.metadata.len() <= kept.commit.metadata.len())
            })
        })
    }

    /// Who may commit (rules 136 and 137): members of the present generation, and anybody to a group that is empty.
    /// A commit is also a sign of life.
    fn judge_commit(
        &mut self,
        now: Now,
        request: &CommitOffsets,
        in_transaction: bool,
    ) -> Result<(), GroupError> {
        if request.group.len() > GroupConfig::MAX_GROUP_ID_BYTES {
            return Err(GroupError::InvalidGroupId);
        }
        if let Some(group) = self.room.get_mut(&request.group) {
            return group.judge_commit(now, request, in_transaction);
        }
        if let Some(group) = self.consumers.get(&request.group) {
            return group.judge_commit(request, in_transaction);
        }
        if self.shares.get(&request.group).is_some() {
            return Err(GroupError::NoConsumerGroup);
        }
        if let Some(group) = self.streams.get_mut(&request.group) {
            return group
                .judge_commit(request, in_transaction)
                .map(|()| group.note_commit(request));
        }
        let from_outside = request.generation < 0;
        match self.ledger.group(&request.group) {
            _ if from_outside => Ok(()),
            None => Err(GroupError::GroupNotFound),
            Some(_) => Err(GroupError::UnknownMember),
        }
    }

    /// Decides on an OffsetFetch. One that asks for stable offsets waits while some of its group are under way.
    pub fn fetch(&mut self, now: Now, request: FetchOffsets, token: T) -> Step<T> {
        let mut decision = Decision::new();
        let ready = match request.stability {
            Stability::Required => {
                let deadline = now.after(self.config.commit_timeout_ms);
                self.flights.wait(token, request, deadline)
            }
            Stability::Any => Some((token, request)),
        };
        if let Some((token, request)) = ready {
            let answer = Answer::Fetch(self.fetch_committed(&request));
            decision.answers.push((token, answer));
        }
        self.depart(now, decision)
    }

    /// Answers the fetches that have nothing left to wait for.
    pub(super) fn answer_fetches(&mut self, decision: &mut Decision<T>) {
        while let Some((token, request)) = self.flights.next_fetch() {
            let answer = Answer::Fetch(self.fetch_committed(&request));
            decision.answers.push((token, answer));
        }
    }

    /// What is committed now. A group nobody knows has no offsets; that is no error.
    fn fetch_committed(&self, request: &FetchOffsets) -> Result<Vec<FetchedTopic>, GroupError> {
        let entry = self.ledger.group(&request.group);
        if let Some((member, epoch)) = request
            .member
            .as_ref()
            .filter(|(member, epoch)| !member.is_empty() || *epoch >= 0)
        {
            if let Some(group) = self.consumers.get(&request.group) {
                group.judge_fetch(member, *epoch)?;
            } else if let Some(group) = self.streams.get(&request.group) {
                group.judge_fetch(member, *epoch)?;
            }
        }
        Ok(match &request.topics {
            Some(topics) => topics
                .iter()
                .map(|topic| fetch_topic(entry, topic, request.stability))
                .collect(),
            None => entry
                .map(|entry| fetch_all(entry, request.stability))
                .unwrap_or_default(),
        })
    }
}

fn offset_record(
    group: &Arc<str>,
    offered: OffsetToCommit,
    now: Now,
    expire_timestamp_ms: Option<i64>,
) -> Record {
    Record::Offset {
        group: Arc::clone(group),
        topic: offered.topic,
        partition: offered.partition,
        commit: Some(OffsetCommit {
            offset: offered.offset,
            leader_epoch: offered.leader_epoch,
            metadata: offered.metadata,
            commit_timestamp_ms: now.wall_ms,
            expire_timestamp_ms,
            topic_id: offered.topic_id,
        }),
    }
}

fn fetch_topic(entry: Option<&LedgerGroup>, asked: &TopicToFetch, stability: Stability) -> FetchedTopic {
    let offsets = entry.and_then(|entry| entry.offsets.get(&asked.topic));
    let partitions = asked.partitions.iter().map(|&partition| {
        let kept = offsets.and_then(|offsets| offsets.get(&partition));
        let kept = kept.filter(|kept| is_same_topic(kept.commit.topic_id, asked.topic_id));
        give(entry, (&asked.topic, partition), kept, stability)
    });
    FetchedTopic {
        topic: Arc::clone(&asked.topic),
        topic_id: asked.topic_id,
        partitions: partitions.collect(),
    }
}

fn fetch_all(entry: &LedgerGroup, stability: Stability) -> Vec<FetchedTopic> {
    let topics = entry.offsets.iter().map(|(topic, offsets)| FetchedTopic {
        topic: Arc::clone(topic),
        topic_id: Uuid::ZERO,
        partitions: offsets
            .iter()
            .map(|(&partition, kept)| give(Some(entry), (topic, partition), Some(kept), stability))
            .collect(),
    });
    topics.collect()
}

fn give(
    entry: Option<&LedgerGroup>,
    (topic, partition): (&Arc<str>, i32),
    kept: Option<&CommittedOffset>,
    stability: Stability,
) -> FetchedOffset {
    let unstable =
        stability == Stability::Required && entry.is_some_and(|entry| entry.is_unstable(topic, partition));
    let given = kept.map(|CommittedOffset { commit, .. }| GivenOffset {
        offset: commit.offset,
        leader_epoch: commit.leader_epoch,
        metadata: commit.metadata.clone(),
        topic_id: commit.topic_id,
    });
    FetchedOffset {
        partition,
        result: if unstable { Err(UnstableOffset) } else { Ok(given) },
    }
}

/// Offsets of an earlier topic of the same name are not given. Zero on either side is no claim.
fn is_same_topic(kept: Uuid, asked: Uuid) -> bool {
    kept.is_zero() || asked.is_zero() || kept == asked
}
