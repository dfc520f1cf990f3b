//! What comes out of a decision: answers for now, and writes whose answers come when they are committed.

use std::sync::Arc;

use wire::records::EndTransactionMarker;

use super::event::{Cause, GroupEvent, Happening};
use crate::config::GroupConfig;
use crate::error::GroupError;
use crate::group::{Assigned, Replaced};
use crate::record::Record;
use crate::request::Answer;
use crate::time::Now;
use crate::transaction::ProducerIdentity;

/// The outcome of a request or of time passing.
#[must_use = "writes must be appended and answers given"]
#[derive(Debug)]
pub struct Step<T, A = Answer, R = Record, E = GroupEvent> {
    /// Answers that can go out now.
    pub answers: Vec<(T, A)>,
    /// What to append, in order. Steps of a shard are appended in the order they came out of it.
    pub writes: Vec<Write<R>>,
    /// What an operator may want to read of, or the host has to do.
    pub events: Vec<E>,
}

/// Records to append as one batch (rule 139).
#[must_use = "a write must be appended, or reported as failed"]
#[derive(Debug)]
pub struct Write<R = Record> {
    /// The records.
    pub records: Arc<Vec<R>>,
    /// Whose transaction they belong to, if any.
    pub in_transaction: Option<ProducerIdentity>,
    /// Instead of records: the marker that ends that transaction.
    pub marker: Option<EndTransactionMarker>,
    pub(crate) id: u64,
}

impl<T, A, R, E> Step<T, A, R, E> {
    pub(crate) fn empty() -> Self {
        Step {
            answers: Vec::new(),
            writes: Vec::new(),
            events: Vec::new(),
        }
    }
}

impl<R> Write<R> {
    /// One outside of any transaction.
    pub(crate) fn plain(id: u64, record: R) -> Write<R> {
        Write {
            records: Arc::new(vec![record]),
            in_transaction: None,
            marker: None,
            id,
        }
    }
}

/// What the rules decide: a step whose writes are not under way yet.
#[derive(Debug)]
pub(crate) struct Decision<T> {
    pub(crate) answers: Vec<(T, Answer)>,
    pub(crate) writes: Vec<Proposal<T>>,
    pub(crate) events: Vec<GroupEvent>,
}

impl<T> Decision<T> {
    pub(crate) fn new() -> Decision<T> {
        Decision {
            answers: Vec::new(),
            writes: Vec::new(),
            events: Vec::new(),
        }
    }

    /// What a group adds to it goes through this.
    pub(super) fn context<'a>(
        &'a mut self,
        now: Now,
        config: &'a GroupConfig,
        free_bytes: usize,
    ) -> Context<'a, T> {
        Context {
            now,
            config,
            free_bytes,
            decision: self,
        }
    }

    pub(super) fn write(&mut self, group: Arc<str>, records: Vec<Record>, completion: Completion<T>) {
        self.writes.push(Proposal {
            records,
            group,
            completion,
        });
    }

    pub(crate) fn answered(token: T, answer: Answer) -> Decision<T> {
        Decision {
            answers: vec![(token, answer)],
            ..Decision::new()
        }
    }
}

/// Records that one decision writes, and what is to happen when they are committed.
#[derive(Debug)]
pub(crate) struct Proposal<T> {
    pub(crate) records: Vec<Record>,
    pub(crate) group: Arc<str>,
    pub(crate) completion: Completion<T>,
}

/// What is to happen once a write is committed, or has failed.
#[derive(Debug)]
pub(crate) enum Completion<T> {
    /// A group was made for its first member. The id that this member is to come back with is told when the log has the
    /// group: without it nobody would know the id.
    Founded { answer: Option<(T, Answer)> },
    /// The last member left. The leave succeeds even if the log did not take it: nobody is there any more.
    Deserted { answer: Option<(T, Answer)> },
    /// The leader assigned.
    Assigned(Assigned),
    /// A static member came back under a new id.
    Replaced(Box<Replaced>),
    /// Offsets, at once or when a transaction is committed; or the marker that ends one.
    Answered {
        token: T,
        answer: Answer,
        in_transaction: Option<ProducerIdentity>,
        marker: Option<EndTransactionMarker>,
    },
    /// A consumer group changed; with the answers that stand on that.
    Told(Vec<(T, Answer)>),
    /// Tombstones.
    Forgotten,
    /// Tombstones that somebody asked for: some of a removal, by its number.
    Removed(u64),
}

impl<T> Completion<T> {
    /// Whose transaction the write belongs to, and what ends it.
    pub(crate) fn transaction(&self) -> (Option<ProducerIdentity>, Option<EndTransactionMarker>) {
        match self {
            Completion::Answered {
                in_transaction,
                marker,
                ..
            } => (*in_transaction, *marker),
            _ => (None, None),
        }
    }

    /// Gives up on the write of a shard that is no longer responsible.
    pub(crate) fn resign(self) -> Vec<(T, Answer)> {
        let answers = match self {
            Completion::Told(answers) => answers,
            Completion::Founded { answer } | Completion::Deserted { answer } => answer.into_iter().collect(),
            Completion::Answered { token, answer, .. } => vec![(token, answer)],
            Completion::Assigned(_)
            | Completion::Replaced(_)
            | Completion::Forgotten
            | Completion::Removed(_) => Vec::new(),
        };
        refuse_all(answers, GroupError::NotCoordinator)
    }
}

/// What is said instead of answers whose write did not come through.
pub(super) fn refuse_all<T>(answers: Vec<(T, Answer)>, error: GroupError) -> Vec<(T, Answer)> {
    answers
        .into_iter()
        .map(|(token, answer)| (token, answer.refused(error)))
        .collect()
}

/// What a group may use while it decides: the time, the limits, and the place for what comes out.
pub(crate) struct Context<'a, T> {
    pub(crate) now: Now,
    pub(crate) config: &'a GroupConfig,
    /// What all groups of the node may still take, in bytes.
    pub(crate) free_bytes: usize,
    pub(crate) decision: &'a mut Decision<T>,
}

impl<T> Context<'_, T> {
    pub(crate) fn answer(&mut self, token: Option<T>, answer: Answer) {
        if let Some(token) = token {
            self.decision.answers.push((token, answer));
        }
    }

    pub(crate) fn tell(&mut self, group: &Arc<str>, generation: i32, what: Happening) {
        let event = GroupEvent::new(Arc::clone(group), generation, what);
        self.decision.events.push(event);
    }

    pub(crate) fn tell_why(&mut self, group: &Arc<str>, generation: i32, what: Happening, cause: Cause) {
        self.decision.events.push(GroupEvent {
            cause: Some(cause),
            ..GroupEvent::new(Arc::clone(group), generation, what)
        });
    }

    /// Writes the first records of a group that is not classic, behind the tombstone of a classic one of its name. To Apache
    /// Kafka's loader any offset makes such a group, also one that was deleted or aborted since and of which nothing is
    /// known here; and it gives up the whole partition where a share group comes on top of that.
    pub(crate) fn write_first(&mut self, group: &Arc<str>, mut records: Vec<Record>) {
        let tombstone = Record::Group {
            group: Arc::clone(group),
            metadata: None,
        };
        records.insert(0, tombstone);
        self.write(group, records, Completion::Told(Vec::new()));
    }

    pub(crate) fn write(&mut self, group: &Arc<str>, records: Vec<Record>, completion: Completion<T>) {
        self.decision.write(Arc::clone(group), records, completion);
    }
}
