//! Writes that are decided and not committed yet: under way from the moment they are decided, whatever the log takes its
//! time for. What looks at the ledger alone decides on the past; what such a decision must also see stands here.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use wire::records::EndTransactionMarker;

use super::step::{Completion, Proposal, Write};
use crate::error::{GroupError, WriteError};
use crate::record::Record;
use crate::request::{Answer, FetchOffsets};
use crate::transaction::ProducerIdentity;

/// One write.
#[derive(Debug)]
struct Flight<T> {
    id: u64,
    group: Arc<str>,
    records: Arc<Vec<Record>>,
    in_transaction: Option<ProducerIdentity>,
    marker: Option<EndTransactionMarker>,
    /// Where the records begin; `None` until the log has them.
    first_offset: Option<i64>,
    /// `None` once the answer was given: too late, with an error. The records take effect all the same.
    completion: Option<Completion<T>>,
    deadline: i64,
}

/// A write that is committed.
pub(super) struct Arrival<T> {
    pub(super) group: Arc<str>,
    pub(super) records: Vec<(i64, Record)>,
    /// Whose transaction they belong to.
    pub(super) in_transaction: Option<ProducerIdentity>,
    /// What ends it.
    pub(super) marker: Option<EndTransactionMarker>,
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
    flights: VecDeque<Flight<T>>,
    next_id: u64,
    /// So many of the first writes have had their answer.
    given_up: usize,
    /// Groups with records under way.
    groups: BTreeMap<Arc<str>, usize>,
    /// In the order they came, which is that of the writes they wait for, and of their deadlines.
    fetches: VecDeque<WaitingFetch<T>>,
}

impl<T> Flights<T> {
    pub(super) fn new() -> Flights<T> {
        Flights {
            flights: VecDeque::new(),
            next_id: 0,
            given_up: 0,
            groups: BTreeMap::new(),
            fetches: VecDeque::new(),
        }
    }

    /// A write is decided; the host appends what comes back.
    pub(super) fn depart(&mut self, proposal: Proposal<T>, deadline: i64) -> Write {
        let id = self.next_id;
        self.next_id += 1;
        *self.groups.entry(Arc::clone(&proposal.group)).or_default() += 1;
        let records = Arc::new(proposal.records);
        let (in_transaction, marker) = proposal.completion.transaction();
        self.flights.push_back(Flight {
            id,
            group: proposal.group,
            records: Arc::clone(&records),
            in_transaction,
            marker,
            first_offset: None,
            completion: Some(proposal.completion),
            deadline,
        });
        Write {
            records,
            in_transaction,
            marker,
            id,
        }
    }

    /// The log has a write.
    pub(super) fn appended(&mut self, write: &Write, first_offset: i64) {
        if let Some(flight) = self.find(write).and_then(|place| self.flights.get_mut(place)) {
            flight.first_offset = Some(first_offset);
        }
    }

    /// The log did not take a write: it never was.
    pub(super) fn failed(&mut self, write: &Write) -> Option<(Arc<str>, Option<Completion<T>>)> {
        self.take(self.find(write)?)
    }

    /// Takes back the next write of a group that the log does not have yet.
    pub(super) fn withdraw(&mut self, group: &str) -> Option<(Arc<str>, Option<Completion<T>>)> {
        let is_next = |flight: &Flight<T>| flight.first_offset.is_none() && *flight.group == *group;
        self.take(self.flights.iter().position(is_next)?)
    }

    /// What follows the last write under way that a group has applied already; `Some(None)` where that was given up.
    pub(super) fn last_decided_ahead(&mut self, group: &str) -> Option<Option<&mut Completion<T>>> {
        self.groups.get(group)?;
        let changes =
            |it: &&mut Flight<T>| *it.group == *group && it.records.iter().any(Record::is_decided_ahead);
        Some(self.flights.iter_mut().rfind(changes)?.completion.as_mut())
    }

    fn take(&mut self, place: usize) -> Option<(Arc<str>, Option<Completion<T>>)> {
        let flight = self.flights.remove(place)?;
        self.given_up -= usize::from(place < self.given_up);
        self.landed(&flight.group);
        Some((flight.group, flight.completion))
    }

    pub(super) fn find(&self, write: &Write) -> Option<usize> {
        self.flights
            .binary_search_by_key(&write.id, |flight| flight.id)
            .ok()
    }

    /// The next write below the high watermark.
    pub(super) fn arrive(&mut self, high_watermark: i64) -> Option<Arrival<T>> {
        let end_offset = |flight: &Flight<T>| {
            let records = flight.records.len() + usize::from(flight.marker.is_some());
            let count = i64::try_from(records).unwrap_or(i64::MAX);
            Some(flight.first_offset?.saturating_add(count))
        };
        let end_offset = self.flights.front().and_then(end_offset)?;
        let flight = self.flights.pop_front_if(|_| end_offset <= high_watermark)?;
        self.given_up = self.given_up.saturating_sub(1);
        self.landed(&flight.group);
        // The host has let go of them, unless a test looks on.
        let records = Arc::try_unwrap(flight.records).unwrap_or_else(|shared| (*shared).clone());
        Some(Arrival {
            group: flight.group,
            records: (flight.first_offset.unwrap_or_default()..).zip(records).collect(),
            in_transaction: flight.in_transaction,
            marker: flight.marker,
            completion: flight.completion,
        })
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
        self.flights.iter().flat_map(|flight| flight.records.iter())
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
        match self.flights.back().map(|last| last.id) {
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
        let first = self.flights.front().map(|flight| flight.id);
        let ready = |fetch: &mut WaitingFetch<T>| first.is_none_or(|first| fetch.write < first);
        let fetch = self.fetches.pop_front_if(ready)?;
        Some((fetch.token, fetch.request))
    }

    pub(super) fn next_deadline(&self) -> Option<i64> {
        let write = self.flights.get(self.given_up).map(|flight| flight.deadline);
        let fetch = self.fetches.front().map(|fetch| fetch.deadline);
        write.into_iter().chain(fetch).min()
    }

    /// Gives up on the next write whose time is up.
    pub(super) fn expire(&mut self, steady_ms: i64) -> Option<(Arc<str>, Option<Completion<T>>)> {
        let flight = self.flights.get_mut(self.given_up)?;
        if flight.deadline > steady_ms {
            return None;
        }
        self.given_up += 1;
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
        self.given_up = 0;
        let writes = self
            .flights
            .drain(..)
            .filter_map(|flight| flight.completion)
            .flat_map(Completion::resign);
        let fetches = self.fetches.drain(..);
        let refused = || Answer::Fetch(Err(GroupError::NotCoordinator));
        writes
            .chain(fetches.map(|fetch| (fetch.token, refused())))
            .collect()
    }
}
