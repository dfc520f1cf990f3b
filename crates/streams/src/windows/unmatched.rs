//! The records of a left or an outer join that have no partner yet (KIP-633).
//!
//! The changelog is Java's. A key is the time in 8 bytes, the side in one and the record's key; a value is the list of
//! the values that came with these, each behind its side. The store has the side first, since each closes at its own pace.

use std::ops::{Bound, ControlFlow};

use client::Part;

use crate::error::{Result, StreamsError};
use crate::record::{Storable, encode};
use crate::state::{Layout, Order, Pages, SharedStore, number};

/// The side and the time.
const HEAD_BYTES: usize = 9;
/// Java's list of entries of any size, before it has one: that flag, and the count.
const EMPTY_LIST: [u8; 5] = [1, 0, 0, 0, 0];

/// A side of a join, as Java's byte for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Right = 0,
    Left = 1,
}

impl Side {
    pub(super) fn other(self) -> Side {
        match self {
            Side::Right => Side::Left,
            Side::Left => Side::Right,
        }
    }

    fn at(self, time: i64) -> [u8; HEAD_BYTES] {
        let mut head = [self as u8; HEAD_BYTES];
        head[1..].copy_from_slice(&time.to_be_bytes());
        head
    }
}

pub(super) struct BySide;

impl Layout for BySide {
    fn changelog_key(&self, stored: &[u8], out: &mut Vec<u8>) {
        let start = out.len();
        out.extend_from_slice(stored);
        out[start..][..HEAD_BYTES].rotate_left(1);
    }

    fn stored_key(&self, logged: &[u8], out: &mut Vec<u8>) -> Result {
        let start = out.len();
        out.extend_from_slice(logged);
        out[start..]
            .get_mut(..HEAD_BYTES)
            .ok_or_else(foreign)?
            .rotate_right(1);
        Ok(())
    }
}

fn foreign() -> StreamsError {
    StreamsError::State(
        "the changelog of the join's unmatched records holds another store's data; rename the join"
            .to_owned(),
    )
}

/// Takes the side, the time, the key and the value of a record whose window has closed.
pub(super) type Emit<'a> = &'a mut dyn FnMut(Side, i64, &[u8], &[u8]) -> Result;

pub(super) struct Unmatched {
    pub(super) store: SharedStore,
    /// By side, how long after its time a record may still get a partner.
    waits: [i64; 2],
    /// By side, a time before which no record waits.
    earliest: [i64; 2],
    key: Vec<u8>,
    list: Vec<u8>,
}

impl Unmatched {
    pub(super) fn new(store: SharedStore, waits: [i64; 2]) -> Unmatched {
        Unmatched {
            store,
            waits,
            earliest: [0; 2],
            key: Vec::new(),
            list: Vec::new(),
        }
    }

    /// The least time of a side's records that may get a partner at a stream time.
    #[inline]
    pub(super) fn open_from(&self, side: Side, now: i64) -> i64 {
        now.saturating_sub(self.waits[side as usize]).max(0)
    }

    fn select<K: Storable>(&mut self, side: Side, time: i64, key: &K) -> Result {
        self.key.clear();
        self.key.extend_from_slice(&side.at(time));
        encode(key, &self.store.context(Part::Key), &mut self.key).map(drop)
    }

    /// Has a record wait.
    pub(super) fn add<K: Storable, V: Storable>(
        &mut self,
        side: Side,
        time: i64,
        key: &K,
        value: &V,
    ) -> Result {
        self.select(side, time, key)?;
        let list = &mut self.list;
        list.clear();
        let copy = |found: crate::Stamped<&[u8]>| {
            list.extend_from_slice(found.value);
            Ok(())
        };
        if self.store.read().get(&self.key, copy)?.is_none() {
            list.extend_from_slice(&EMPTY_LIST);
        }
        let count = list
            .get_mut(1..)
            .and_then(<[u8]>::first_chunk_mut)
            .ok_or_else(foreign)?;
        *count = u32::from_be_bytes(*count).wrapping_add(1).to_be_bytes();
        let start = list.len();
        list.extend_from_slice(&[0, 0, 0, 0, side as u8]);
        encode(value, &self.store.context(Part::Value), list)?;
        let length = (list.len() - start - 4) as u32;
        list[start..][..4].copy_from_slice(&length.to_be_bytes());
        self.earliest[side as usize] = self.earliest[side as usize].min(time);
        self.store.write().put(&self.key, Some(list), time).map(drop)
    }

    /// The records of a side, a time and a key have a partner.
    pub(super) fn remove<K: Storable>(&mut self, side: Side, time: i64, key: &K) -> Result {
        if time >= self.earliest[side as usize] {
            self.select(side, time, key)?;
            let mut store = self.store.write();
            if store.get(&self.key, |_| Ok(()))?.is_some() {
                store.put(&self.key, None, time)?;
            }
        }
        Ok(())
    }

    /// Whether [`Unmatched::close`] may find something.
    #[inline]
    pub(super) fn is_due(&self, now: i64) -> bool {
        let is_due = |side| self.earliest[side as usize] < self.open_from(side, now);
        is_due(Side::Left) || is_due(Side::Right)
    }

    /// Takes out the records whose windows are closed at a stream time, the oldest first.
    pub(super) fn close(&mut self, now: i64, emit: Emit<'_>) -> Result {
        let [mut right, mut left] = [Side::Right, Side::Left].map(|side| {
            let first = Bound::Included(side.at(self.earliest[side as usize]).to_vec());
            let last = Bound::Excluded(side.at(self.open_from(side, now)).to_vec());
            Pages::new(self.store.clone(), first, last, Order::Ascending).peekable()
        });
        loop {
            let (side, next) = match (right.peek(), left.peek()) {
                (Some(Ok(one)), Some(Ok(other))) if other.0[1..HEAD_BYTES] < one.0[1..HEAD_BYTES] => {
                    (Side::Left, left.next())
                }
                (None, _) => (Side::Left, left.next()),
                _ => (Side::Right, right.next()),
            };
            let Some((stored, list)) = next.transpose()? else {
                break;
            };
            let time = number(&stored[1..], 0);
            self.store.write().put(&stored, None, time)?;
            let mut rest = list.value.get(EMPTY_LIST.len()..).ok_or_else(foreign)?;
            while let Some((length, behind)) = rest.split_first_chunk() {
                let split = behind.split_at_checked(u32::from_be_bytes(*length) as usize);
                let Some(([_side, value @ ..], behind)) = split else {
                    return Err(foreign());
                };
                emit(side, time, &stored[HEAD_BYTES..], value)?;
                rest = behind;
            }
        }
        self.look_ahead(Side::Right, now)?;
        self.look_ahead(Side::Left, now)
    }

    /// Finds a side's next record, so that the store is not read again before that is due.
    fn look_ahead(&mut self, side: Side, now: i64) -> Result {
        let (open_from, earliest) = (self.open_from(side, now), &mut self.earliest[side as usize]);
        if *earliest >= open_from {
            return Ok(());
        }
        let (first, last, mut found) = (side.at(open_from), side.at(-1), i64::MAX);
        let bounds = (Bound::Included(&first[..]), Bound::Excluded(&last[..]));
        self.store.read().scan(bounds, Order::Ascending, |stored, _| {
            found = number(&stored[1..], 0);
            ControlFlow::Break(())
        })?;
        *earliest = found;
        Ok(())
    }
}
