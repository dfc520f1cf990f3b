//! Aggregations of a table by another key: what an update replaces is subtracted, and what it brings is added.

use std::sync::Arc;

use client::{Decode, Encode, Encoded, SerdeContext, SerdeError};

use super::updates::TableStore;
use super::{Change, GroupedStream, Materialized, Stream, Table};
use crate::record::{Data, Storable};

/// A table regrouped by a new key, ready for aggregation: Java's `KGroupedTable`.
///
/// If an update keeps its grouping key, the old value is subtracted and the new one added in one step, with
/// no intermediate result (KIP-904). Entries with a null grouping key or value are dropped. A key keeps its
/// aggregate, such as a count of 0, after its last entry is removed.
#[derive(Clone)]
#[must_use = "a grouped table does nothing until it is aggregated"]
pub struct GroupedTable<K, V>(GroupedStream<K, Change<V>>);

impl<K: Data, V: Data> Table<K, V> {
    /// Regroups the entries by a new key and value for aggregation, through a repartition topic.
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
    /// Names the repartition topic and shares it among all aggregations of the returned table. By default
    /// each aggregation has its own, named after its store.
    pub fn named(&self, name: &str) -> GroupedTable<K, V> {
        GroupedTable(self.0.named(name))
    }

    /// Counts the entries per key.
    pub fn count(&self, store: impl Into<Materialized>) -> Table<K, i64> {
        self.aggregate(store, || 0, |_, _, count| count + 1, |_, _, count| count - 1)
    }

    /// Combines the values per key with `add(aggregate, new)` and `subtract(aggregate, old)`, starting from
    /// the first value.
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

    /// Aggregates the values per key with `add(key, new, aggregate)` and `subtract(key, old, aggregate)`,
    /// starting from `initial()`.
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
        let [new, old] = parts.ok_or_else(|| SerdeError::invalid("invalid table change record"))?;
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
