//! Writes that are decided and not committed yet: under way from the moment they are decided, whatever the log takes its
//! time for. What looks at the ledger alone decides on the past; what such a decision must also see stands here.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use wire::records::EndTransactionMarker;

use crate::error::{GroupError, WriteError};
use crate::queue::WriteQueue;
use crate::record::{ProducerIdentity, Record};
use crate::request::{Answer, FetchOffsets};
use crate::step::{Completion, Proposal, Write};

/// One write.
#[derive(Debug)]
pub(super) struct Flight<T> {
    pub(super) group: Arc<str>,
    pub(super) records: Arc<Vec<Record>>,
    /// Whose transaction they belong to.
    pub(super) in_transaction: Option<ProducerIdentity>,
    /// What ends it.
    pub(super) marker: Option<EndTransactionMarker>,
    /// `None` once the answer was given: too late, with an error. The records take effect all the same.
    pub(super) completion: Option<Completion<T>>,
}

/// A fetch that goes by what was decided before it.
#[derive(Debug)]
struct WaitingFetch<T> {
    /// The last write it waits for.
    write: u64,
    deadline: i64,
    token: T,
    request: FetchOffsets,
}

/// Writes in the order they were decided, which is that of their offsets.
#[derive(Debug)]
pub(super) struct Flights<T> {
    pub(super) queue: WriteQueue<Flight<T>>,
    /// Groups with records under way.
    groups: BTreeMap<Arc<str>, usize>,
    /// In the order they came, which is that of the writes they wait for, and of their deadlines.
    fetches: VecDeque<WaitingFetch<T>>,
}

impl<T> Flights<T> {
    pub(super) fn new() -> Flights<T> {
        Flights {
            queue: WriteQueue::new(),
            groups: BTreeMap::new(),
            fetches: VecDeque::new(),
        }
    }

    /// A write is decided; the host appends what comes back.
    pub(super) fn depart(&mut self, proposal: Proposal<T>, deadline: i64) -> Write {
        *self.groups.entry(Arc::clone(&proposal.group)).or_default() += 1;
        let records = Arc::new(proposal.records);
        let (in_transaction, marker) = proposal.completion.transaction();
        let flight = Flight {
            group: proposal.group,
            records: Arc::clone(&records),
            in_transaction,
            marker,
            completion: Some(proposal.completion),
        };
        let length = records.len() + usize::from(marker.is_some());
        let id = self.queue.push(flight, length, deadline);
        Write {
            records,
            in_transaction,
            marker,
            id,
        }
    }

    /// The log did not take a write: it never was.
    pub(super) fn failed(&mut self, write: u64) -> Option<(Arc<str>, Option<Completion<T>>)> {
        let flight = self.queue.remove(write)?;
        self.landed(&flight.group);
        Some((flight.group, flight.completion))
    }

    /// Takes back the next write of a group that the log does not have yet.
    pub(super) fn withdraw(&mut self, group: &str) -> Option<(Arc<str>, Option<Completion<T>>)> {
        let next = self.queue.first_unwritten(|it| *it.group == *group)?;
        self.failed(next)
    }

    /// What follows the last write under way that a group has applied already; `Some(None)` where that was given up.
    pub(super) fn last_decided_ahead(&mut self, group: &str) -> Option<Option<&mut Completion<T>>> {
        self.groups.get(group)?;
        let changes = |it: &Flight<T>| *it.group == *group && it.records.iter().any(Record::is_decided_ahead);
        let (last, _) = self.queue.iter().rfind(|&(_, it)| changes(it))?;
        Some(self.queue.awaited(last).and_then(|it| it.completion.as_mut()))
    }

    /// The next write below the high watermark, and its first offset.
    pub(super) fn arrive(&mut self) -> Option<(i64, Flight<T>)> {
        let (first_offset, flight) = self.queue.arrive()?;
        self.landed(&flight.group);
        Some((first_offset, flight))
    }

    fn landed(&mut self, group: &str) {
        if let Some(count) = self.groups.get_mut(group) {
            *count -= 1;
            if *count == 0 {
                self.groups.remove(group);
            }
        }
    }

    /// Whether records of a group are under way.
    pub(super) fn concern(&self, group: &str) -> bool {
        self.groups.contains_key(group)
    }

    /// The records under way, in order.
    pub(super) fn records(&self) -> impl Iterator<Item = &Record> {
        self.queue.iter().flat_map(|(_, flight)| flight.records.iter())
    }

    /// Lets a fetch wait while offsets of its group are under way, for everything that was decided before it. Gives it
    /// back if there is nothing to wait for.
    pub(super) fn wait(
        &mut self,
        token: T,
        request: FetchOffsets,
        deadline: i64,
    ) -> Option<(T, FetchOffsets)> {
        let changes =
            |record: &Record| matches!(record, Record::Offset { group, .. } if *group == request.group);
        let last = self.queue.iter().next_back().map(|(id, _)| id);
        match last {
            Some(write) if self.concern(&request.group) && self.records().any(changes) => {
                self.fetches.push_back(WaitingFetch {
                    write,
                    deadline,
                    token,
                    request,
                });
                None
            }
            _ => Some((token, request)),
        }
    }

    /// The next fetch that has nothing left to wait for.
    pub(super) fn next_fetch(&mut self) -> Option<(T, FetchOffsets)> {
        let first = self.queue.iter().next().map(|(id, _)| id);
        let ready = |fetch: &mut WaitingFetch<T>| first.is_none_or(|first| fetch.write < first);
        let fetch = self.fetches.pop_front_if(ready)?;
        Some((fetch.token, fetch.request))
    }

    pub(super) fn next_deadline(&self) -> Option<i64> {
        let write = self.queue.next_deadline();
        let fetch = self.fetches.front().map(|fetch| fetch.deadline);
        write.into_iter().chain(fetch).min()
    }

    /// Gives up on the next write whose time is up.
    pub(super) fn expire(&mut self, steady_ms: i64) -> Option<(Arc<str>, Option<Completion<T>>)> {
        let flight = self.queue.expire(steady_ms)?;
        Some((Arc::clone(&flight.group), flight.completion.take()))
    }

    /// Gives up on the next fetch whose time is up.
    pub(super) fn expire_fetch(&mut self, steady_ms: i64) -> Option<(T, Answer)> {
        let fetch = self.fetches.pop_front_if(|fetch| fetch.deadline <= steady_ms)?;
        let late = GroupError::Write(WriteError::TimedOut);
        Some((fetch.token, Answer::Fetch(Err(late))))
    }

    pub(super) fn resign(&mut self) -> Vec<(T, Answer)> {
        self.groups.clear();
        let writes = self
            .queue
            .drain()
            .filter_map(|flight| flight.completion)
            .flat_map(Completion::resign);
        let fetches = self.fetches.drain(..);
        let refused = || Answer::Fetch(Err(GroupError::NotCoordinator));
        writes
            .chain(fetches.map(|fetch| (fetch.token, refused())))
            .collect()
    }
}
