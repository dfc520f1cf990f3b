//! The updates that a suppressed table holds back, as bytes: in a store by key, and their keys in memory by time.
//!
//! The changelog is not Java's, which needs headers. A key is the table's. A value is [`FORMAT`], the time that the update
//! waits from in 8 bytes, the value that the children know, the new value, and the key and the value of each header; each
//! of these stands behind its length in 4 bytes, which is -1 for null.

use std::collections::BTreeSet;
use std::ops::{Bound, ControlFlow};

use client::{Bytes, RecordHeader, RecordHeaders};

use crate::error::{Result, StreamsError};
use crate::record::Stamped;
use crate::state::{Layout, Order, SharedStore};

/// No value of Java's buffer begins with this, but with a timestamp.
const FORMAT: u8 = 0xb1;

pub(super) struct ByKey;

impl Layout for ByKey {}

/// An update that waits.
pub(super) struct Waiting<'a> {
    pub(super) since: i64,
    pub(super) old: Option<&'a [u8]>,
    pub(super) new: Option<&'a [u8]>,
    headers: &'a [u8],
}

fn foreign() -> StreamsError {
    let words = "the suppression changelog has an unknown format, possibly from Kafka Streams for Java; use another \
         store name";
    StreamsError::State(words.to_owned())
}

fn write_field(field: Option<&[u8]>, out: &mut Vec<u8>) {
    out.extend_from_slice(&field.map_or(u32::MAX, |bytes| bytes.len() as u32).to_be_bytes());
    out.extend_from_slice(field.unwrap_or_default());
}

fn read_field<'a>(bytes: &mut &'a [u8]) -> Result<Option<&'a [u8]>> {
    let (length, rest) = bytes.split_first_chunk().ok_or_else(foreign)?;
    *bytes = rest;
    match u32::from_be_bytes(*length) {
        u32::MAX => Ok(None),
        length => bytes.split_off(..length as usize).map(Some).ok_or_else(foreign),
    }
}

impl<'a> Waiting<'a> {
    pub(super) fn read(bytes: &'a [u8]) -> Result<Waiting<'a>> {
        let behind = bytes.strip_prefix(&[FORMAT]).and_then(<[u8]>::split_first_chunk);
        let (since, mut rest) = behind.ok_or_else(foreign)?;
        Ok(Waiting {
            since: i64::from_be_bytes(*since),
            old: read_field(&mut rest)?,
            new: read_field(&mut rest)?,
            headers: rest,
        })
    }

    pub(super) fn headers(&self) -> Result<RecordHeaders> {
        let (mut rest, mut headers) = (self.headers, Vec::new());
        while !rest.is_empty() {
            let key = Bytes::copy_from_slice(read_field(&mut rest)?.unwrap_or_default());
            let value = read_field(&mut rest)?.map(Bytes::copy_from_slice);
            headers.push(RecordHeader { key, value });
        }
        Ok(match headers.is_empty() {
            true => RecordHeaders::default(),
            false => headers.into_iter().collect(),
        })
    }
}

/// A key, and its update.
type Taken<'a> = (Box<[u8]>, Stamped<Waiting<'a>>);

pub(super) struct Buffer {
    store: SharedStore,
    /// Each key behind the time that it waits from.
    order: BTreeSet<(i64, Box<[u8]>)>,
    /// Those of the keys and the values in the store.
    pub(super) bytes: usize,
    /// The newest timestamp of what it had at the start.
    pub(super) newest_at_start: i64,
    /// The bytes of the last update that was put or taken.
    value: Vec<u8>,
}

impl Buffer {
    /// Reads all that the store has.
    pub(super) fn new(store: SharedStore) -> Result<Buffer> {
        let (mut order, mut bytes, mut newest_at_start, mut read) = (BTreeSet::new(), 0, -1, Ok(()));
        let all = (Bound::Unbounded, Bound::Unbounded);
        store.read().scan(all, Order::Ascending, |key, found| {
            bytes += key.len() + found.value.len();
            newest_at_start = found.timestamp.max(newest_at_start);
            read = Waiting::read(found.value).map(|waiting| {
                order.insert((waiting.since, key.into()));
            });
            if read.is_ok() {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        })?;
        read.map(|()| Buffer {
            store,
            order,
            bytes,
            newest_at_start,
            value: Vec::new(),
        })
    }

    pub(super) fn len(&self) -> usize {
        self.order.len()
    }

    /// The earliest time from which an update waits.
    pub(super) fn earliest(&self) -> Option<i64> {
        self.order.first().map(|(since, _)| *since)
    }

    /// Takes an update. Where its key waits already, the time and the old value stay the first update's.
    pub(super) fn put(
        &mut self,
        key: &[u8],
        [old, new]: [Option<&[u8]>; 2],
        since: i64,
        timestamp: i64,
        headers: &RecordHeaders,
    ) -> Result {
        let (mut store, value) = (self.store.write(), &mut self.value);
        let mut begin = |since: i64, old: Option<&[u8]>| {
            value.clear();
            value.push(FORMAT);
            value.extend_from_slice(&since.to_be_bytes());
            write_field(old, value);
        };
        let replaced = store.get(key, |found| {
            let waiting = Waiting::read(found.value)?;
            begin(waiting.since, waiting.old);
            Ok(key.len() + found.value.len())
        })?;
        if replaced.is_none() {
            begin(since, old);
        }
        write_field(new, value);
        for header in headers.borrowed() {
            write_field(Some(header.key), value);
            write_field(header.value, value);
        }
        store.put(key, Some(value), timestamp)?;
        self.bytes = self.bytes + key.len() + value.len() - replaced.unwrap_or(0);
        if replaced.is_none() {
            self.order.insert((since, key.into()));
        }
        Ok(())
    }

    /// Takes out the update that has waited longest, with its key.
    pub(super) fn pop(&mut self) -> Result<Option<Taken<'_>>> {
        let Some((_, key)) = self.order.pop_first() else {
            return Ok(None);
        };
        let mut store = self.store.write();
        let timestamp = store.get(&key, |found| {
            found.value.clone_into(&mut self.value);
            Ok(found.timestamp)
        })?;
        let timestamp = timestamp.ok_or_else(foreign)?;
        store.put(&key, None, timestamp)?;
        self.bytes -= key.len() + self.value.len();
        let value = Waiting::read(&self.value)?;
        Ok(Some((key, Stamped { value, timestamp })))
    }
}
