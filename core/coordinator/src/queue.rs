//! The writes of a shard that are decided and not committed yet, in the order they were decided, which is that of their offsets
//! and of their deadlines.

use std::collections::VecDeque;

/// A write, with what its shard keeps of it.
#[derive(Debug)]
struct Queued<F> {
    id: u64,
    /// Where its records begin; `None` until the log has them.
    first_offset: Option<i64>,
    /// So many offsets from there on have to be committed.
    length: i64,
    deadline: i64,
    flight: F,
}

/// See the module. Later writes have greater ids.
#[derive(Debug)]
pub(crate) struct WriteQueue<F> {
    writes: VecDeque<Queued<F>>,
    next_id: u64,
    /// So many of the first are late, and have had their answers. They stay: they may still become durable.
    given_up: usize,
    /// Everything below is committed, as far as the host has said.
    high_watermark: i64,
}

impl<F> WriteQueue<F> {
    pub(crate) fn new() -> WriteQueue<F> {
        WriteQueue {
            writes: VecDeque::new(),
            next_id: 0,
            given_up: 0,
            high_watermark: 0,
        }
    }

    /// A write is decided. Yields its id.
    pub(crate) fn push(&mut self, flight: F, length: usize, deadline: i64) -> u64 {
        let id = self.next_id;
        self.next_id += 1;
        self.writes.push_back(Queued {
            id,
            first_offset: None,
            length: i64::try_from(length).unwrap_or(i64::MAX),
            deadline,
            flight,
        });
        id
    }

    fn place(&self, id: u64) -> Option<usize> {
        self.writes.binary_search_by_key(&id, |it| it.id).ok()
    }

    pub(crate) fn get(&self, id: u64) -> Option<&F> {
        Some(&self.writes[self.place(id)?].flight)
    }

    /// The same, unless it was given up.
    pub(crate) fn awaited(&mut self, id: u64) -> Option<&mut F> {
        let place = self.place(id).filter(|place| *place >= self.given_up)?;
        Some(&mut self.writes[place].flight)
    }

    /// Those that were decided before one, with their ids.
    pub(crate) fn before(&self, id: u64) -> impl DoubleEndedIterator<Item = (u64, &F)> {
        let end = self.writes.partition_point(|it| it.id < id);
        self.writes.range(..end).map(|it| (it.id, &it.flight))
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = (u64, &F)> {
        self.writes.iter().map(|it| (it.id, &it.flight))
    }

    /// The first that the log does not have yet, of those that are meant.
    pub(crate) fn first_unwritten(&self, is_meant: impl Fn(&F) -> bool) -> Option<u64> {
        let mut unwritten = self.writes.iter().filter(|it| it.first_offset.is_none());
        Some(unwritten.find(|it| is_meant(&it.flight))?.id)
    }

    /// The log has a write.
    pub(crate) fn appended(&mut self, id: u64, first_offset: i64) {
        if let Some(place) = self.place(id) {
            self.writes[place].first_offset = Some(first_offset);
        }
    }

    /// The log does not get a write: it never was.
    pub(crate) fn remove(&mut self, id: u64) -> Option<F> {
        let place = self.place(id)?;
        self.given_up -= usize::from(place < self.given_up);
        Some(self.writes.remove(place)?.flight)
    }

    pub(crate) fn committed(&mut self, high_watermark: i64) {
        self.high_watermark = self.high_watermark.max(high_watermark);
    }

    /// The next write below the high watermark, and its first offset.
    pub(crate) fn arrive(&mut self) -> Option<(i64, F)> {
        let first_offset = self.writes.front()?.first_offset?;
        let most = self.high_watermark.saturating_sub(first_offset);
        let arrived = self.writes.pop_front_if(|it| it.length <= most)?;
        self.given_up = self.given_up.saturating_sub(1);
        Some((first_offset, arrived.flight))
    }

    pub(crate) fn next_deadline(&self) -> Option<i64> {
        self.writes.get(self.given_up).map(|it| it.deadline)
    }

    /// Gives up on the next write whose time is up.
    pub(crate) fn expire(&mut self, steady_ms: i64) -> Option<&mut F> {
        let next = self.writes.get_mut(self.given_up);
        let late = next.filter(|it| it.deadline <= steady_ms)?;
        self.given_up += 1;
        Some(&mut late.flight)
    }

    pub(crate) fn drain(&mut self) -> impl Iterator<Item = F> {
        self.given_up = 0;
        self.writes.drain(..).map(|it| it.flight)
    }
}
