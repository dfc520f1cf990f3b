//! Aggregations of a table by another key: what an update replaces is subtracted, and what it brings is added.

use std::sync::Arc;

use client::{Decode, Encode, Encoded, SerdeContext, SerdeError};

use super::updates::TableStore;
use super::{Change, GroupedStream, Materialized, Stream, Table};
use crate::record::{Data, Storable};

/// The entries of a table by another key, to be aggregated: Java's `KGroupedTable`.
///
/// Where an entry stays with its key, its old value is subtracted and its new one added in one step, so no result between
/// the two is seen (KIP-904). Entries whose key or value is null there are left out. A key whose last entry has gone
/// keeps what is left of its aggregate, such as a count of 0.
#[derive(Clone)]
#[must_use = "it is not aggregated"]
pub struct GroupedTable<K, V>(GroupedStream<K, Change<V>>);

impl<K: Data, V: Data> Table<K, V> {
    /// The entries with another key and value, for an aggregation. They go through a repartition topic.
    pub fn group_by<K2: Data + PartialEq, V2: Data>(
        &self,
        select: impl Fn(&K, V) -> (K2, V2) + Send + Sync + 'static,
    ) -> GroupedTable<K2, V2> {
        let changes = Stream::new(&self.builder, self.node).flat_map(move |key, Change { new, old }| {
            let [new, old] = [new, old].map(|value| value.map(|value| select(&key, value)));
            regrouped(new, old)
        });
        GroupedTable(changes.group_by_key())
    }
}

/// One change where the key stays; otherwise the old key's comes first.
fn regrouped<K: PartialEq, V>(
    new: Option<(K, V)>,
    old: Option<(K, V)>,
) -> impl Iterator<Item = (K, Change<V>)> {
    let change = |key, new, old| (key, Change { new, old });
    let changes = match (new, old) {
        (Some((key, new)), Some((old_key, old))) if key == old_key => {
            [Some(change(key, Some(new), Some(old))), None]
        }
        (new, old) => [
            old.map(|(key, old)| change(key, None, Some(old))),
            new.map(|(key, new)| change(key, Some(new), None)),
        ],
    };
    changes.into_iter().flatten()
}

impl<K: Storable, V: Storable> GroupedTable<K, V> {
    /// Names the repartition topic. All aggregations of the result share it; otherwise each has its own, named after its
    /// store.
    pub fn named(&self, name: &str) -> GroupedTable<K, V> {
        GroupedTable(self.0.named(name))
    }

    /// How many entries each key has.
    pub fn count(&self, store: impl Into<Materialized>) -> Table<K, i64> {
        self.aggregate(store, || 0, |_, _, count| count + 1, |_, _, count| count - 1)
    }

    /// Each key's first value, combined with those that come and go: `add(so_far, new)` and `subtract(so_far, old)`.
    pub fn reduce(
        &self,
        store: impl Into<Materialized>,
        add: impl Fn(V, V) -> V + Send + Sync + 'static,
        subtract: impl Fn(V, V) -> V + Send + Sync + 'static,
    ) -> Table<K, V> {
        let add = move |_: &K, new, so_far: Option<V>| match so_far {
            Some(so_far) => add(so_far, new),
            None => new,
        };
        self.fold(&store.into(), add, move |_, old, so_far| subtract(so_far, old))
    }

    /// For each key what `initial` makes, with the values that come and go: `add(key, new, so_far)` and
    /// `subtract(key, old, so_far)`.
    pub fn aggregate<A: Storable>(
        &self,
        store: impl Into<Materialized>,
        initial: impl Fn() -> A + Send + Sync + 'static,
        add: impl Fn(&K, V, A) -> A + Send + Sync + 'static,
        subtract: impl Fn(&K, V, A) -> A + Send + Sync + 'static,
    ) -> Table<K, A> {
        let add = move |key: &K, new, so_far: Option<A>| add(key, new, so_far.unwrap_or_else(&initial));
        self.fold(&store.into(), add, subtract)
    }

    fn fold<A: Storable>(
        &self,
        store: &Materialized,
        add: impl Fn(&K, V, Option<A>) -> A + Send + Sync + 'static,
        subtract: impl Fn(&K, V, A) -> A + Send + Sync + 'static,
    ) -> Table<K, A> {
        let fold = move |key: &K, Change { new, old }, so_far: Option<A>| {
            let so_far = match (old, so_far) {
                (Some(old), Some(so_far)) => Some(subtract(key, old, so_far)),
                (_, so_far) => so_far,
            };
            match new {
                Some(new) => Some(add(key, new, so_far)),
                None => so_far,
            }
        };
        let changes = self.0.partitioned(&store.name);
        let store = TableStore::new(&changes.builder, store);
        store.table(store.add_fold("KTABLE-AGGREGATE", changes.node, Arc::new(fold)))
    }
}

/// The last byte of a change says what stands before it.
const OLD: u8 = 0;
const NEW: u8 = 1;
/// The length of the new value as a signed varint, the new value, and the old one.
const BOTH: u8 = 2;

impl<V: Encode> Encode for Change<V> {
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        let start = out.len();
        let new = append(&self.new, context, out)?;
        let old = append(&self.old, context, out)?;
        let flag = match (new, old) {
            (None, None) => return Ok(Encoded::Null),
            (None, Some(_)) => OLD,
            (Some(_), None) => NEW,
            (Some(length), Some(_)) => {
                let (end, mut rest) = (out.len(), length << 1);
                while rest >= 0x80 {
                    out.push(rest as u8 | 0x80);
                    rest >>= 7;
                }
                out.push(rest as u8);
                let width = out.len() - end;
                out[start..].rotate_right(width);
                BOTH
            }
        };
        out.push(flag);
        Ok(Encoded::Present)
    }
}

/// Appends a value that is part of another; yields its length, or `None` where it is null.
pub(super) fn append(
    value: &impl Encode,
    context: &SerdeContext<'_>,
    out: &mut Vec<u8>,
) -> Result<Option<usize>, SerdeError> {
    let start = out.len();
    if value.encode(context, out)? == Encoded::Null {
        out.truncate(start);
        return Ok(None);
    }
    Ok(Some(out.len() - start))
}

impl<V: Decode> Decode for Change<V> {
    fn decode(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<Change<V>, SerdeError> {
        let parts = bytes.map_or(Some([None, None]), parts);
        let [new, old] = parts.ok_or_else(|| SerdeError::invalid("it is not a change of a table"))?;
        Ok(Change {
            new: Option::decode(context, new)?,
            old: Option::decode(context, old)?,
        })
    }
}

/// The bytes of the new value and of the old one.
fn parts(bytes: &[u8]) -> Option<[Option<&[u8]>; 2]> {
    match bytes.split_last()? {
        (&OLD, old) => Some([None, Some(old)]),
        (&NEW, new) => Some([Some(new), None]),
        (&BOTH, both) => {
            let width = both.iter().take(5).position(|byte| *byte < 0x80)? + 1;
            let (varint, both) = both.split_at(width);
            let zigzag = varint
                .iter()
                .rfold(0, |sum, byte| sum << 7 | u64::from(byte & 0x7f));
            let length = usize::try_from(zigzag >> 1).ok().filter(|_| zigzag & 1 == 0)?;
            let (new, old) = both.split_at_checked(length)?;
            Some([Some(new), Some(old)])
        }
        _ => None,
    }
}
