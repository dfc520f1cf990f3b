//! The output of a coordinator: immediate responses, and writes whose responses wait for the commit.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use wire::records::EndTransactionMarker;

use crate::config::GroupConfig;
use crate::error::GroupError;
use crate::event::{Cause, GroupEvent, Happening};
use crate::record::{ProducerIdentity, Protocol, Record};
use crate::request::{Answer, Rejoins};
use crate::time::Now;

/// The outcome of a request or of time passing.
#[must_use = "writes must be appended and answers given"]
#[derive(Debug)]
pub struct Step<T, A = Answer, R = Record, E = GroupEvent> {
    /// Responses that can be sent now.
    pub answers: Vec<(T, A)>,
    /// Writes to append, in order. A shard's steps are appended in the order that it returned them.
    pub writes: Vec<Write<R>>,
    /// Events to log, and work for the host.
    pub events: Vec<E>,
}

/// Records to append as one batch (rule 139).
#[must_use = "a write must be appended, or reported as failed"]
#[derive(Debug)]
pub struct Write<R = Record> {
    /// The records.
    pub records: Arc<Vec<R>>,
    /// The producer whose transaction they belong to, if any.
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
    /// A non-transactional write.
    pub(crate) fn plain(id: u64, record: R) -> Write<R> {
        Write {
            records: Arc::new(vec![record]),
            in_transaction: None,
            marker: None,
            id,
        }
    }
}

/// A step whose writes have not been issued yet.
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

    /// The context through which a group adds to this decision.
    pub(crate) fn context<'a>(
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

    pub(crate) fn write(&mut self, group: Arc<str>, records: Vec<Record>, completion: Completion<T>) {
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

/// The records of one write, and what happens when they are committed.
#[derive(Debug)]
pub(crate) struct Proposal<T> {
    pub(crate) records: Vec<Record>,
    pub(crate) group: Arc<str>,
    pub(crate) completion: Completion<T>,
}

/// What happens when a write is committed or fails.
#[derive(Debug)]
pub(crate) enum Completion<T> {
    /// A group was created for its first member, who gets its member id only once the group is in the log.
    Founded { answer: Option<(T, Answer)> },
    /// The last member left. LeaveGroup succeeds even if the write fails.
    Deserted { answer: Option<(T, Answer)> },
    /// The group leader sent the assignment.
    Assigned(Assigned),
    /// A static member rejoined with a new member id.
    Replaced(Box<Replaced>),
    /// An offset commit, transactional or not, or a transaction marker.
    Answered {
        token: T,
        answer: Answer,
        in_transaction: Option<ProducerIdentity>,
        marker: Option<EndTransactionMarker>,
    },
    /// A consumer group changed; holds the responses that depend on the write.
    Told(Vec<(T, Answer)>),
    /// Tombstones.
    Forgotten,
    /// Part of the tombstones of a requested deletion, with the deletion's id.
    Removed(u64),
}

impl<T> Completion<T> {
    /// The producer and the end marker of the write's transaction.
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

    /// Fails the write's responses, because this node is no longer the coordinator.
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

/// Turns the responses of a failed write into errors.
pub(crate) fn refuse_all<T>(answers: Vec<(T, Answer)>, error: GroupError) -> Vec<(T, Answer)> {
    answers
        .into_iter()
        .map(|(token, answer)| (token, answer.refused(error)))
        .collect()
}

/// What a group may use while it handles a request: the time, the limits and the output.
pub(crate) struct Context<'a, T> {
    pub(crate) now: Now,
    pub(crate) config: &'a GroupConfig,
    /// The memory that the node's groups have left, in bytes.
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

    /// Writes the first records of a non-classic group, after a tombstone for a classic group with the same id. Kafka's loader
    /// creates a classic group for any offset record, even a deleted or aborted one, and fails the whole partition if a share
    /// group with that id follows.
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

/// The assignment of a generation, while it is being written.
#[derive(Debug)]
pub(crate) struct Assigned {
    pub(crate) generation: i32,
    pub(crate) assignments: BTreeMap<Arc<str>, Bytes>,
}

/// A static member that rejoined a stable group with a new member id, which takes effect once it is committed.
#[derive(Debug)]
pub(crate) struct Replaced {
    pub(crate) generation: i32,
    pub(crate) old_member: Arc<str>,
    pub(crate) new_member: Arc<str>,
    pub(crate) old_offer: Offer,
    pub(crate) old_leader: Option<Arc<str>>,
    pub(crate) rejoins: Rejoins,
}

/// The metadata that a member sends in JoinGroup.
#[derive(Clone, Debug)]
pub(crate) struct Offer {
    /// In order of preference.
    pub(crate) protocols: Vec<Protocol>,
    pub(crate) rebalance_timeout_ms: i32,
    pub(crate) session_timeout_ms: i32,
    pub(crate) client_id: Arc<str>,
    pub(crate) client_host: Arc<str>,
}
