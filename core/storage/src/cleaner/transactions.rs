//! Which data of a log was aborted, and which markers nobody needs any more (rules 117 and 119): known to who reads all that is left of a
//! log from its start on.

use std::collections::{BTreeMap, BTreeSet};

use model::{Offset, ProducerId};
use wire::records::{Batch, BatchHeader, ControlRecordType};

use crate::log::AbortedTransaction;
use crate::producers::marker_of;

/// The transactions on the way through a log.
#[derive(Debug, Default)]
pub(super) struct Transactions {
    /// Aborted ones that were not reached yet, by their first offset.
    ahead: BTreeMap<Offset, AbortedTransaction>,
    /// Aborted ones, and whether data of them was there.
    aborted: BTreeMap<ProducerId, (AbortedTransaction, bool)>,
    /// Producers that have written something which was not aborted, and whose marker comes.
    committed: BTreeSet<ProducerId>,
    /// Those of them of which records are left, not only empty batches.
    with_records: BTreeSet<ProducerId>,
}

/// What a control batch is to who compacts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Marker {
    /// Data of its transaction was there. Where it was aborted, readers have to know.
    Needed(Option<AbortedTransaction>),
    /// Nothing of its transaction is left.
    Idle,
}

impl Transactions {
    /// Takes aborted transactions in before their offsets are reached.
    pub(super) fn expect(&mut self, aborted: impl IntoIterator<Item = AbortedTransaction>) {
        self.ahead
            .extend(aborted.into_iter().map(|entry| (entry.first_offset, entry)));
    }

    /// The same for a segment that lists all that overlap it. A restored log lacks the markers of the others.
    pub(super) fn expect_only(&mut self, aborted: &[AbortedTransaction]) {
        self.ahead = aborted.iter().map(|it| (it.first_offset, *it)).collect();
        let ahead = &mut self.ahead;
        self.aborted
            .retain(|_, (it, _)| ahead.remove(&it.first_offset).is_some());
    }

    fn reach(&mut self, offset: Offset) {
        while let Some(entry) = self.ahead.first_entry()
            && *entry.key() <= offset
        {
            let entry = entry.remove();
            self.aborted.entry(entry.producer_id).or_insert((entry, false));
        }
    }

    /// Takes note of a batch of data; whether it was aborted.
    pub(super) fn is_aborted(&mut self, header: &BatchHeader) -> bool {
        self.reach(header.last_offset());
        if !header.attributes.is_transactional() {
            return false;
        }
        match self.aborted.get_mut(&header.producer_id) {
            Some((_, has_data)) => {
                *has_data = true;
                true
            }
            None => {
                self.committed.insert(header.producer_id);
                if header.record_count > 0 {
                    self.with_records.insert(header.producer_id);
                }
                false
            }
        }
    }

    /// Whether a control batch aborts records that were taken for committed: their index has lost them. A marker that no
    /// index knows is no such sign by itself, for its transaction may have been empty, compacted or deleted.
    pub(super) fn is_unlisted_abort(&self, batch: &Batch) -> bool {
        let producer = &batch.header().producer_id;
        self.with_records.contains(producer)
            && !self.aborted.contains_key(producer)
            && marker_of(batch).is_some_and(|marker| marker.kind == ControlRecordType::Abort)
    }

    /// Whether records were taken for committed whose marker has not come yet.
    pub(super) fn awaits_marker(&self) -> bool {
        !self.with_records.is_empty()
    }

    /// Takes note of a control batch.
    pub(super) fn marker(&mut self, batch: &Batch) -> Marker {
        let header = batch.header();
        self.reach(header.last_offset());
        self.with_records.remove(&header.producer_id);
        if header.record_count == 0 {
            return Marker::Idle;
        }
        let has_data = match marker_of(batch).map(|marker| marker.kind) {
            Some(ControlRecordType::Abort) => match self.aborted.remove(&header.producer_id) {
                Some((transaction, true)) => return Marker::Needed(Some(transaction)),
                Some((_, false)) => false,
                // Not in the index: only the marker tells.
                None => self.committed.remove(&header.producer_id),
            },
            Some(ControlRecordType::Commit) => self.committed.remove(&header.producer_id),
            // What it says is not known here.
            _ => true,
        };
        match has_data {
            true => Marker::Needed(None),
            false => Marker::Idle,
        }
    }
}
