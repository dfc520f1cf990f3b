//! Tables whose updates wait: for a time, or until their window has closed.

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use client::{Encode, Encoded, Part, Resources, SerdeContext};

use super::buffer::{Buffer, ByKey, Waiting};
use super::{NULL_KEY, Untyped, suffixed};
use crate::dsl::{Change, Found, Materialized, Table, View};
use crate::error::{Result, StreamsError};
use crate::processor::{Context, Processor};
use crate::record::{Record, Stamped, Storable, decode, encode};
use crate::state::{SharedStore, Unsent, Window, WindowSize, Windowed, millis};

/// Configures how long [`Table::suppress`] buffers updates. The buffer is unbounded by default.
#[derive(Debug)]
#[must_use]
pub struct Suppressed<K> {
    /// Where it waits for windows.
    end_of: Option<fn(&K) -> i64>,
    limits: Limits,
}

#[derive(Clone, Copy, Debug)]
struct Limits {
    wait: i64,
    records: usize,
    bytes: usize,
    emits_early: bool,
}

const UNBOUNDED: Limits = Limits {
    wait: 0,
    records: usize::MAX,
    bytes: usize::MAX,
    emits_early: false,
};

impl<K, W: Window> Suppressed<Windowed<K, W>> {
    /// Emits only the final result of each window, once it closes, and no tombstones. Requires a table from a
    /// windowed aggregation. A full buffer stops the application.
    pub fn until_window_closes() -> Suppressed<Windowed<K, W>> {
        Suppressed {
            end_of: Some(|key| key.window.end()),
            limits: UNBOUNDED,
        }
    }
}

impl<K> Suppressed<K> {
    /// Emits a key's latest update once stream time is `wait` past its first buffered update. A full buffer
    /// emits its oldest entries early.
    pub fn until_time_limit(wait: Duration) -> Suppressed<K> {
        Suppressed {
            end_of: None,
            limits: Limits {
                wait: millis(wait),
                emits_early: true,
                ..UNBOUNDED
            },
        }
    }

    /// Limits the number of keys in each task's buffer.
    pub fn with_max_records(mut self, records: usize) -> Suppressed<K> {
        self.limits.records = records;
        self
    }

    /// Limits the size of each task's buffer: keys, old and new values, headers, and 17 bytes per key.
    pub fn with_max_bytes(mut self, bytes: usize) -> Suppressed<K> {
        self.limits.bytes = bytes;
        self
    }

    /// Stops the application when the buffer is full, instead of emitting early.
    pub fn shut_down_when_full(mut self) -> Suppressed<K> {
        self.limits.emits_early = false;
        self
    }
}

impl<K: Storable, V: Storable> Table<K, V> {
    /// Suppresses intermediate updates: only the latest update per key is emitted, when `suppressed` allows.
    /// Time is the largest timestamp among the updates, so it advances only with them. Joins see only emitted
    /// values.
    ///
    /// Updates are buffered in the store `NAME-store`, whose keys are also held in memory. This is the only
    /// changelog whose format differs from Java's: when migrating a Java application, give the suppression a
    /// new name.
    pub fn suppress(&self, name: impl Into<Materialized>, suppressed: Suppressed<K>) -> Table<K, V> {
        let (builder, store, Suppressed { end_of, mut limits }) = (&self.builder, name.into(), suppressed);
        let mut topology = builder.topology();
        let closing = topology.closing_above(self.node);
        match closing {
            Some(closing) if end_of.is_some() => limits.wait = closing.delay,
            None if end_of.is_some() => topology.refuse(format!(
                "suppression `{}` waits for windows to close but does not follow a windowed aggregation; \
                 use a time limit",
                store.name
            )),
            _ => {}
        }
        let handle = suffixed(&store, "-store").add_to(&mut topology, Untyped(Arc::new(ByKey)));
        drop(topology);
        let (of_view, parent) = (handle.clone(), self.view.clone());
        let node = builder.add_processor("KTABLE-SUPPRESS", &[self.node], &[handle.id()], move |setup| {
            let store = setup.store(&handle)?;
            let mut resources = store.context(Part::Key).resources.clone();
            if let Some(closing) = closing {
                resources = resources.with(WindowSize(Duration::from_millis(closing.size.unsigned_abs())));
            }
            Ok(Suppressing {
                buffer: Buffer::new(store.clone())?,
                store,
                resources,
                end_of,
                limits,
                time: None,
                bytes: Default::default(),
                values: PhantomData::<V>,
            })
        });
        let view = View::new([&parent.stores[..], &[of_view.id()]].concat(), move |setup| {
            let (mut lookup, store, mut bytes) = (parent.open(setup)?, setup.store(&of_view)?, Vec::new());
            Ok(Box::new(move |key: &K| {
                let Some(bytes) = encoded(key, &store.context(Part::Key), &mut bytes)? else {
                    return Ok(Found::NullKey);
                };
                let known = store
                    .read()
                    .get(bytes, |found| value_of(&store, Waiting::read(found.value)?.old))?;
                match known {
                    // Nobody knows when the old value was made.
                    Some(old) => Ok(old.map(|value| Stamped { value, timestamp: -1 }).into()),
                    None => lookup(key),
                }
            }))
        });
        Table::new(builder, node, view).partitioned_by(self.partitioner.clone())
    }
}

fn encoded<'a>(
    part: &impl Encode,
    context: &SerdeContext<'_>,
    room: &'a mut Vec<u8>,
) -> Result<Option<&'a [u8]>> {
    room.clear();
    Ok((encode(part, context, room)? == Encoded::Present).then_some(&room[..]))
}

fn value_of<V: Storable>(store: &SharedStore, bytes: Option<&[u8]>) -> Result<Option<V>> {
    decode(&store.context(Part::Value), bytes)
}

struct Suppressing<K, V> {
    buffer: Buffer,
    store: SharedStore,
    /// With the size of the windows, which the bytes of a key lack.
    resources: Resources,
    end_of: Option<fn(&K) -> i64>,
    limits: Limits,
    /// The newest timestamp that has come here; `None` before the first update since the start.
    time: Option<i64>,
    /// Room for a key, an old value and a new one.
    bytes: [Vec<u8>; 3],
    values: PhantomData<V>,
}

impl<K: Storable, V: Storable> Suppressing<K, V> {
    fn forward_oldest(&mut self, context: &mut Context<'_, K, Change<V>>) -> Result {
        let Some((key, Stamped { value, timestamp })) = self.buffer.pop()? else {
            return Ok(());
        };
        if value.new.is_none() && self.end_of.is_some() {
            return Ok(());
        }
        let of_keys = SerdeContext {
            resources: &self.resources,
            ..self.store.context(Part::Key)
        };
        let outcome = decode(&of_keys, Some(&key)).and_then(|key| {
            context.forward(Record {
                key,
                value: Change {
                    new: value_of(&self.store, value.new)?,
                    old: value_of(&self.store, value.old)?,
                },
                timestamp,
                headers: value.headers()?,
            })
        });
        let unsent = || Unsent::new(self.store.topic(), &key, value.new);
        context.environment.excuse(outcome, unsent)
    }
}

impl<K: Storable, V: Storable> Processor<K, Change<V>> for Suppressing<K, V> {
    type Key = K;
    type Value = Change<V>;

    fn process(&mut self, record: Record<K, Change<V>>, context: &mut Context<'_, K, Change<V>>) -> Result {
        let ([key, old, new], of_values) = (&mut self.bytes, self.store.context(Part::Value));
        let Some(key) = encoded(&record.key, &self.store.context(Part::Key), key)? else {
            context.drop_record(NULL_KEY);
            return Ok(());
        };
        let values = [
            encoded(&record.value.old, &of_values, old)?,
            encoded(&record.value.new, &of_values, new)?,
        ];
        let since = self.end_of.map_or(record.timestamp, |end_of| end_of(&record.key));
        self.buffer
            .put(key, values, since, record.timestamp, &record.headers)?;
        let before = self
            .time
            .unwrap_or(self.buffer.newest_at_start.min(context.environment.resumed_at));
        let due = self
            .time
            .insert(before.max(record.timestamp))
            .saturating_sub(self.limits.wait);
        while let Some(earliest) = self.buffer.earliest() {
            let (records, bytes) = (self.buffer.len(), self.buffer.bytes);
            if earliest > due && records <= self.limits.records && bytes <= self.limits.bytes {
                break;
            } else if earliest > due && !self.limits.emits_early {
                return Err(StreamsError::State(format!(
                    "the suppression buffer for `{}` is full ({records} records, {bytes} bytes); raise its \
                     limits",
                    self.store.topic()
                )));
            }
            self.forward_oldest(context)?;
        }
        Ok(())
    }
}
