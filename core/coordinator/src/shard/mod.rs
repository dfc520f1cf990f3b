//! One partition of `__consumer_offsets`: its ledger (what is committed), its room (who is there now), and the writes
//! between the two.

mod consumers;
mod expiry;
mod flight;
mod listing;
mod machine;
mod members;
mod offsets;
mod recorded;
mod removal;
mod room;
mod shares;
mod streams;

use std::sync::Arc;

use expiry::Doomed;
use flight::Flights;
use removal::Removals;
use room::Room;

use crate::config::GroupConfig;
use crate::consumer::ConsumerGroup;
use crate::error::{GroupError, WriteError};
use crate::group::Group;
use crate::ledger::{Ledger, Marker};
use crate::machine::Machine;
use crate::record::Record;
use crate::request::Answer;
use crate::share::ShareGroup;
use crate::step::{Completion, Context, Decision, Step, refuse_all};
use crate::streams::StreamsGroup;
use crate::time::Now;

/// The coordinator of the groups of one partition. `T` is what an answer is addressed to.
#[derive(Debug)]
pub struct GroupShard<T> {
    config: GroupConfig,
    ledger: Ledger,
    room: Room<Group<T>>,
    /// Every consumer group, as decided last.
    consumers: Room<ConsumerGroup>,
    /// Every share group, likewise.
    shares: Room<ShareGroup>,
    /// Every streams group, likewise.
    streams: Room<StreamsGroup>,
    flights: Flights<T>,
    removals: Removals<T>,
    /// Offsets of topics that are gone, until the log has been seen to have forgotten them.
    doomed: Doomed,
    next_sweep: Option<i64>,
    /// What the node's other shards hold.
    others_bytes: usize,
    /// What their offsets take.
    others_offset_bytes: usize,
    has_told_full: bool,
    /// The offset after the last record that the ledger has.
    ledger_end: i64,
}

impl<T> GroupShard<T> {
    /// A shard that knows nothing yet: load it, then [`Machine::activate`] it.
    pub fn new(config: GroupConfig) -> GroupShard<T> {
        GroupShard {
            config,
            ledger: Ledger::default(),
            room: Room::new(),
            consumers: Room::new(),
            shares: Room::new(),
            streams: Room::new(),
            flights: Flights::new(),
            removals: Removals::new(),
            doomed: Doomed::new(),
            next_sweep: None,
            others_bytes: 0,
            others_offset_bytes: 0,
            has_told_full: false,
            ledger_end: 0,
        }
    }

    /// Replays a committed record while loading. `producer` is set for a record of a transaction.
    pub fn load(&mut self, offset: i64, producer: Option<i64>, record: Record) {
        self.ledger.apply(offset, producer, record);
        self.ledger_end = offset.saturating_add(1);
    }

    /// Takes the marker that ends a transaction: while loading, and whenever one is committed to the partition later.
    pub fn end_transaction(&mut self, producer: i64, marker: Marker) {
        self.ledger.apply_marker(producer, marker);
    }

    fn schedule_sweep(&mut self, now: Now) {
        let interval_ms = self.config.offsets_retention_check_interval_ms;
        self.next_sweep = Some(now.steady_ms.saturating_add(interval_ms));
    }

    fn free_bytes(&self) -> usize {
        let held = self.held_bytes().saturating_add(self.others_bytes);
        self.config.max_node_bytes.saturating_sub(held)
    }

    fn land(&mut self, now: Now) -> Step<T> {
        let mut decision = Decision::new();
        while let Some((first_offset, arrival)) = self.flights.arrive() {
            let producer = arrival.in_transaction.map(|producer| producer.id.0);
            // The host has let go of them, unless a test looks on.
            for (offset, record) in (first_offset..).zip(Arc::unwrap_or_clone(arrival.records)) {
                self.load(offset, producer, record);
            }
            if let (Some(producer), Some(marker)) = (producer, arrival.marker) {
                self.ledger.apply_marker(producer, Marker::of(marker));
            }
            let completion = (Arc::clone(&arrival.group), arrival.completion);
            self.complete(now, completion, Ok(()), &mut decision);
            if !self.flights.concern(&arrival.group) {
                self.room.settle(&arrival.group, &self.ledger);
            }
            self.answer_fetches(&mut decision);
        }
        self.depart(now, decision)
    }

    /// From here on the writes of a decision are under way, and later decisions see them.
    fn depart(&mut self, now: Now, mut decision: Decision<T>) -> Step<T> {
        let deadline = now.after(self.config.commit_timeout_ms);
        for (_, answer) in &mut decision.answers {
            if let Answer::Errand(Ok(Some(errand))) = answer {
                errand.group_log_end = self.ledger_end;
            }
        }
        for record in decision.writes.iter().flat_map(|write| &write.records) {
            if record.ends_group() {
                self.unseat(record.group());
            }
        }
        let flights = &mut self.flights;
        let writes = decision.writes.into_iter();
        Step {
            answers: decision.answers,
            writes: writes
                .map(|proposal| flights.depart(proposal, deadline))
                .collect(),
            events: decision.events,
        }
    }

    /// What a write was for happens, or not.
    fn complete(
        &mut self,
        now: Now,
        (id, completion): (Arc<str>, Option<Completion<T>>),
        result: Result<(), WriteError>,
        decision: &mut Decision<T>,
    ) {
        let Some(completion) = completion else {
            return; // It was given up before.
        };
        let error = result.err().map(GroupError::Write);
        match (completion, error) {
            (Completion::Told(answers), None) => decision.answers.extend(answers),
            (Completion::Told(answers), Some(error)) => decision.answers.extend(refuse_all(answers, error)),
            (Completion::Forgotten, Some(_)) => {}
            (Completion::Forgotten, None) => self.forgotten(&id),
            (Completion::Removed(number), error) => {
                if error.is_none() {
                    self.forgotten(&id);
                }
                decision.answers.extend(self.removals.complete(number, error));
            }
            // Late, but in the log: the group goes on.
            (Completion::Founded { answer }, None | Some(GroupError::Write(WriteError::TimedOut))) => {
                decision.answers.extend(answer);
            }
            (Completion::Founded { answer }, Some(error)) => {
                let refused = answer.map(|(token, answer)| (token, answer.refused(error)));
                decision.answers.extend(refused);
                // Once a generation was told to its members, the group goes on: the next record says all there is to say.
                let is_new = self.room.get(&id).is_some_and(|group| group.generation == 0);
                if is_new && let Some(mut group) = self.room.remove(&id) {
                    group.dissolve(&mut decision.answers, error);
                }
            }
            (Completion::Deserted { answer }, _) => decision.answers.extend(answer),
            (Completion::Answered { token, answer, .. }, None) => decision.answers.push((token, answer)),
            (Completion::Answered { token, answer, .. }, Some(error)) => {
                decision.answers.push((token, answer.refused(error)));
            }
            (Completion::Assigned(assigned), error) => {
                self.with_group(now, &id, decision, |group, context| match error {
                    None => group.assignment_written(context, assigned),
                    Some(error) => group.assignment_not_written(context, &assigned, error),
                })
            }
            (Completion::Replaced(replaced), error) => {
                self.with_group(now, &id, decision, |group, context| match error {
                    None => group.static_member_written(context, &replaced),
                    Some(error) => group.static_member_not_written(context, *replaced, error),
                })
            }
        }
    }

    /// The log has tombstones of a group: perhaps for all of it.
    fn forgotten(&mut self, id: &str) {
        let is_gone = self.ledger.group(id).is_none_or(|entry| entry.classic.is_none());
        if is_gone && let Some(group) = self.room.get_mut(id) {
            group.forget_generation();
        }
    }

    /// Lets a group in the room act, then sets its alarm.
    fn with_group<R: Default>(
        &mut self,
        now: Now,
        id: &str,
        decision: &mut Decision<T>,
        act: impl FnOnce(&mut Group<T>, &mut Context<'_, T>) -> R,
    ) -> R {
        let free_bytes = self.free_bytes();
        let Some(group) = self.room.get_mut(id) else {
            return R::default();
        };
        let writes_before = decision.writes.len();
        let result = act(group, &mut decision.context(now, &self.config, free_bytes));
        if decision.writes.len() > writes_before || self.flights.concern(id) {
            self.room.arm(id);
        } else {
            self.room.settle(id, &self.ledger);
        }
        result
    }
}
