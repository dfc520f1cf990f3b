//! The shapes in which what was fetched leaves the buffer: some records, one record, whole batches.

use crate::consumer::batch::ConsumerBatch;
use crate::consumer::fetched::Fetched;
use crate::consumer::record::ConsumerRecord;
use crate::error::ClientError;

/// Records of one poll that have room from the start, at most.
const RESERVED: usize = 4096;

/// What one call gives out.
pub(crate) trait Gathering: Send {
    /// How many records it has.
    fn count(&self) -> usize;

    /// Whether it takes no more.
    fn is_full(&self) -> bool;

    /// Takes until it is full, or the answer has no more, which is true then.
    fn gather(&mut self, fetched: &mut Fetched) -> Result<bool, ClientError>;
}

/// Records, or batches, up to a number of records.
pub(crate) struct UpTo<T> {
    pub(crate) items: Vec<T>,
    count: usize,
    limit: usize,
}

impl<T> UpTo<T> {
    pub(crate) fn new(limit: usize) -> UpTo<T> {
        UpTo {
            items: Vec::new(),
            count: 0,
            limit: limit.max(1),
        }
    }
}

impl Gathering for UpTo<ConsumerRecord> {
    fn count(&self) -> usize {
        self.items.len()
    }

    fn is_full(&self) -> bool {
        self.items.len() >= self.limit
    }

    fn gather(&mut self, fetched: &mut Fetched) -> Result<bool, ClientError> {
        let room = self.limit - self.items.len();
        let at_most = usize::try_from(fetched.end().saturating_sub(fetched.next_offset()));
        self.items.reserve(at_most.unwrap_or(0).min(room).min(RESERVED));
        fetched.read(room, |record| self.items.push(record))
    }
}

impl Gathering for Option<ConsumerRecord> {
    fn count(&self) -> usize {
        usize::from(self.is_some())
    }

    fn is_full(&self) -> bool {
        self.is_some()
    }

    fn gather(&mut self, fetched: &mut Fetched) -> Result<bool, ClientError> {
        fetched.read(1, |record| *self = Some(record))
    }
}

impl Gathering for UpTo<ConsumerBatch> {
    fn count(&self) -> usize {
        self.count
    }

    fn is_full(&self) -> bool {
        self.count >= self.limit
    }

    fn gather(&mut self, fetched: &mut Fetched) -> Result<bool, ClientError> {
        while !self.is_full() {
            let Some(batch) = fetched.next_batch()? else {
                return Ok(true);
            };
            self.count += batch.record_count();
            self.items.push(batch);
        }
        Ok(fetched.is_used_up())
    }
}
