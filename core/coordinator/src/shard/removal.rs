//! What administrators have a group forget: all of it (DeleteGroups), or some of its offsets (OffsetDelete).
//!
//! It may take several batches. The answer comes with the last one, and is an error as soon as one of them failed: what was
//! forgotten until then stays forgotten, and asking again does the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::GroupShard;
use super::expiry::{in_batches, offset_tombstone};
use crate::error::GroupError;
use crate::group::Phase;
use crate::record::Record;
use crate::request::{Answer, DeleteOffsets, SubscribedTopic};
use crate::step::{Completion, Decision, Step};
use crate::time::Now;

/// Removals whose records are under way, by number.
#[derive(Debug)]
pub(super) struct Removals<T> {
    under_way: BTreeMap<u64, Removal<T>>,
    next: u64,
}

#[derive(Debug)]
struct Removal<T> {
    token: T,
    /// What is said once all is forgotten.
    answer: Answer,
    batches_left: usize,
    /// What went wrong first.
    error: Option<GroupError>,
}

impl<T> Removals<T> {
    pub(super) fn new() -> Removals<T> {
        Removals {
            under_way: BTreeMap::new(),
            next: 0,
        }
    }

    /// One of the batches is committed, or failed. Yields the answer when it was the last.
    pub(super) fn complete(&mut self, number: u64, error: Option<GroupError>) -> Option<(T, Answer)> {
        let removal = self.under_way.get_mut(&number)?;
        removal.error = removal.error.or(error);
        removal.batches_left -= 1;
        if removal.batches_left > 0 {
            return None;
        }
        let removal = self.under_way.remove(&number)?;
        let answer = match removal.error {
            Some(error) => removal.answer.refused(error),
            None => removal.answer,
        };
        Some((removal.token, answer))
    }

    /// Nobody coordinates here any more.
    pub(super) fn resign(&mut self) -> impl Iterator<Item = (T, Answer)> + use<T> {
        let all = std::mem::take(&mut self.under_way).into_values();
        all.map(|removal| (removal.token, removal.answer.refused(GroupError::NotCoordinator)))
    }
}

impl<T> GroupShard<T> {
    /// Forgets a group that nobody is in, with its offsets. For a share group that has state the answer is an errand: when
    /// that is done, this is to be asked again.
    pub fn delete(&mut self, now: Now, group: &Arc<str>, token: T) -> Step<T> {
        let mut decision = Decision::new();
        if let Some(answer) = self.before_removal(now, group, &mut decision) {
            self.tell(group, token, answer, &mut decision);
            return self.depart(now, decision);
        }
        let removal = match self.judge_removal(group) {
            Err(error) => Decision::answered(token, Answer::Delete(Err(error))),
            Ok(()) => {
                if let Some(present) = self.room.get_mut(group) {
                    present.forget_pending();
                }
                let places = self.offsets_of(group).into_iter();
                let mut tombstones: Vec<Record> = places
                    .map(|(topic, partition)| offset_tombstone(group, &topic, partition))
                    .collect();
                match self.recorded(group) {
                    Some(recorded) => tombstones.extend(recorded.tombstones()),
                    None => tombstones.push(Record::Group {
                        group: Arc::clone(group),
                        metadata: None,
                    }),
                }
                self.remove(group, tombstones, (token, Answer::Delete(Ok(()))))
            }
        };
        decision.writes.extend(removal.writes);
        decision.answers.extend(removal.answers);
        self.depart(now, decision)
    }

    /// Forgets offsets of topics that the group does not read.
    pub fn delete_offsets(&mut self, now: Now, request: &DeleteOffsets, token: T) -> Step<T> {
        let decision = match self.subscribed_now(&request.group) {
            Err(error) => Decision::answered(token, Answer::DeleteOffsets(Err(error))),
            Ok(subscribed) => {
                let known = self.offsets_of(&request.group);
                let mut tombstones = Vec::new();
                let mut results = Vec::new();
                for (topic, partitions) in &request.topics {
                    if subscribed.as_ref().is_none_or(|topics| topics.contains(topic)) {
                        results.push(Err(SubscribedTopic));
                        continue;
                    }
                    results.push(Ok(()));
                    let there = partitions
                        .iter()
                        .collect::<BTreeSet<_>>()
                        .into_iter()
                        .filter(|partition| known.contains(&(Arc::clone(topic), **partition)));
                    tombstones
                        .extend(there.map(|partition| offset_tombstone(&request.group, topic, *partition)));
                }
                let answer = (token, Answer::DeleteOffsets(Ok(results)));
                self.remove(&request.group, tombstones, answer)
            }
        };
        self.depart(now, decision)
    }

    fn remove(&mut self, group: &Arc<str>, tombstones: Vec<Record>, reply: (T, Answer)) -> Decision<T> {
        if tombstones.is_empty() {
            return Decision::answered(reply.0, reply.1);
        }
        let number = self.removals.next;
        self.removals.next += 1;
        let mut decision = Decision::new();
        for records in in_batches(tombstones) {
            decision.write(Arc::clone(group), records, Completion::Removed(number));
        }
        let (token, answer) = reply;
        let removal = Removal {
            token,
            answer,
            batches_left: decision.writes.len(),
            error: None,
        };
        self.removals.under_way.insert(number, removal);
        decision
    }

    /// Whether there is such a group, and nobody in it.
    fn judge_removal(&self, id: &str) -> Result<(), GroupError> {
        let (present, entry) = (self.room.get(id), self.ledger.group(id));
        if present.is_none() && entry.is_none() && !self.flights.concern(id) {
            return Err(GroupError::GroupNotFound);
        }
        let is_empty = present.is_none_or(|group| matches!(group.phase, Phase::Empty))
            && self.recorded(id).is_none_or(|group| group.members() == 0);
        is_empty.then_some(()).ok_or(GroupError::NonEmptyGroup)
    }

    /// What members read; `None` where it may be anything. Only consumers say it: to a group of others nobody may do
    /// anything.
    fn subscribed_now(&self, id: &str) -> Result<Option<BTreeSet<Arc<str>>>, GroupError> {
        if id.is_empty() {
            return Err(GroupError::InvalidGroupId);
        }
        if self.shares.get(id).is_some() {
            return Err(GroupError::NoConsumerGroup);
        }
        if let Some(group) = self.consumers.get(id) {
            return Ok(group.subscribed_topics());
        }
        if let Some(group) = self.streams.get(id) {
            return Ok(Some(group.subscribed_topics()));
        }
        match (self.judge_removal(id), self.room.get(id)) {
            (Ok(()), _) => Ok(Some(BTreeSet::new())),
            (Err(GroupError::NonEmptyGroup), Some(group)) if group.is_of_consumers() => {
                // Until they have joined for the first time nobody knows.
                Ok(group.subscribed_topics())
            }
            (Err(error), _) => Err(error),
        }
    }

    /// The places of a group's offsets: committed, in open transactions, or under way.
    fn offsets_of(&self, id: &str) -> BTreeSet<(Arc<str>, i32)> {
        let mut places = BTreeSet::new();
        if let Some(entry) = self.ledger.group(id) {
            for (topic, partitions) in &entry.offsets {
                places.extend(partitions.keys().map(|partition| (Arc::clone(topic), *partition)));
            }
            places.extend(entry.unstable().cloned());
        }
        for record in self.flights.records() {
            if let Some((topic, partition, commit)) = record.offset()
                && **record.group() == *id
            {
                let place = (Arc::clone(topic), partition);
                match commit {
                    Some(_) => places.insert(place),
                    None => places.remove(&place),
                };
            }
        }
        places
    }
}
