//! Interactive queries: the state of an instance, read from any thread.
//!
//! A view is a store like any other, over an engine that reads through to the partitions that the instance has at that
//! moment. So every kind of store can be queried, and a view outlives rebalances.

use std::ops::Bound;
use std::sync::Arc;

use client::{Encode, Part, SerdeContext, partition_for_key};

use super::local::Role;
use super::{Shared, Streams};
use crate::assignment::partitions;
use crate::error::{Result, StreamsError};
use crate::processor::TaskId;
use crate::record::encode;
use crate::state::{Bounds, Engine, Order, Pages, SharedStore, StoreId, Stored, Visit, Writes};

/// Selects the local partitions of a store that a query reads. Default: all active partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Scope {
    partition: Option<i32>,
    takes_stale: bool,
}

impl Scope {
    /// Selects one partition. Reads fail while this instance does not host it.
    pub fn partition(partition: i32) -> Scope {
        Scope {
            partition: Some(partition),
            takes_stale: false,
        }
    }

    /// Includes standby and restoring partitions, which may be stale.
    #[must_use]
    pub fn with_standbys(mut self) -> Scope {
        self.takes_stale = true;
        self
    }
}

/// The instances that host a key of a store: Java's `KeyQueryMetadata`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyLocation {
    /// The key's partition.
    pub partition: i32,
    /// The `application.server` of the instance with the active task; `None` while the task migrates, or if
    /// that instance has not set one.
    pub active: Option<String>,
    /// The `application.server` of each instance with a standby replica.
    pub standbys: Vec<String>,
}

impl Streams {
    /// Returns a read-only view of all local partitions of a store, such as
    /// `streams.store::<KeyValue<String, i64>>("counts")`.
    ///
    /// The view can be kept and sent to other threads. Reads query each local partition in turn, and fail
    /// with [`StreamsError::Unavailable`] while one is restoring. With exactly-once, they see only committed
    /// state.
    pub fn store<S: Stored>(&self, name: &str) -> Result<S::Store> {
        self.store_in::<S>(name, Scope::default())
    }

    /// Returns a view of the partitions that `scope` selects. A global store is always read in full.
    pub fn store_in<S: Stored>(&self, name: &str, scope: Scope) -> Result<S::Store> {
        let handle = self.shared.plan.store::<S>(name)?;
        let view = View {
            shared: self.shared.clone(),
            store: handle.id(),
            scope,
        };
        Ok(handle.open(read_only(&self.shared, handle.id(), view)))
    }

    /// Returns a view of the partition that holds a key. Unlike [`Streams::store`], it fails if another
    /// instance hosts that partition.
    pub fn store_of_key<S: Stored>(&self, name: &str, key: &impl Encode) -> Result<S::Store> {
        let id = self.shared.plan.store::<S>(name)?.id();
        match self.shared.plan.stores[id.0].global {
            Some(_) => self.store::<S>(name),
            None => self.store_in::<S>(name, Scope::partition(self.locate(name, key)?.partition)),
        }
    }

    /// Returns the instances that host a key of a store, as of the last rebalance. Assumes default
    /// partitioning by the serialized key.
    pub fn locate(&self, store: &str, key: &impl Encode) -> Result<KeyLocation> {
        let Shared { plan, config, .. } = &*self.shared;
        let mut parts = plan.subtopologies.iter().enumerate();
        let (subtopology, part) = parts
            .find(|(_, part)| part.stores.iter().any(|id| &*plan.stores[id.0].name == store))
            .ok_or_else(|| StreamsError::invalid(format!("no task has a store `{store}`")))?;
        let count = partitions::tasks_of(part, &self.shared.counts.lock());
        let Some(topic) = part.sources.keys().next().filter(|_| count > 0) else {
            return Err(StreamsError::Unavailable(
                "topic metadata is not available yet".to_owned(),
            ));
        };
        let (resources, mut bytes) = (&config.resources, Vec::new());
        encode(
            key,
            &SerdeContext {
                topic,
                part: Part::Key,
                resources,
            },
            &mut bytes,
        )?;
        let partition = partition_for_key(&bytes, count);
        let (task, hosts) = (
            TaskId {
                subtopology,
                partition,
            },
            self.shared.hosts.lock(),
        );
        let standbys = hosts.iter().filter(|host| host.standby.contains(&task));
        Ok(KeyLocation {
            partition,
            active: hosts
                .iter()
                .find(|it| it.active.contains(&task))
                .map(|it| it.server.clone()),
            standbys: standbys.map(|host| host.server.clone()).collect(),
        })
    }

    /// Returns the `application.server` of every instance that has one, as of the last rebalance.
    pub fn servers(&self) -> Vec<String> {
        self.shared
            .hosts
            .lock()
            .iter()
            .map(|host| host.server.clone())
            .collect()
    }
}

fn read_only(shared: &Shared, store: StoreId, reader: impl Reader + 'static) -> SharedStore {
    let (topic, layout) = (
        shared.plan.topic_of(store),
        shared.plan.stores[store.0].layout.clone(),
    );
    SharedStore::new(
        topic,
        shared.config.resources.clone(),
        layout,
        Box::new(ReadOnly(reader)),
    )
}

/// The reading half of an engine.
trait Reader: Send + Sync {
    fn get(&self, key: &[u8], visit: &mut dyn FnMut(&[u8])) -> Result;
    fn scan(&self, bounds: Bounds<'_>, order: Order, visit: Visit<'_>) -> Result;
}

struct ReadOnly<R>(R);

impl<R: Reader> Engine for ReadOnly<R> {
    fn get(&self, key: &[u8], visit: &mut dyn FnMut(&[u8])) -> Result {
        self.0.get(key, visit)
    }

    fn scan(&self, bounds: Bounds<'_>, order: Order, visit: Visit<'_>) -> Result {
        self.0.scan(bounds, order, visit)
    }

    fn check_writable(&self) -> Result {
        Err(StreamsError::invalid(
            "stores are read-only in interactive queries; write to a topic instead",
        ))
    }

    fn apply(&mut self, _: Writes<'_>, _: &[u8]) -> Result {
        self.check_writable()
    }

    fn checkpoint(&self) -> Result<Vec<u8>> {
        Ok(Vec::new())
    }

    fn expire(&mut self, _: &[u8]) {}

    fn clear(&mut self) -> Result {
        self.check_writable()
    }
}

/// A store without what may yet be aborted.
struct Committed(SharedStore);

impl Reader for Committed {
    fn get(&self, key: &[u8], visit: &mut dyn FnMut(&[u8])) -> Result {
        self.0.read().committed().get(key, visit)
    }

    fn scan(&self, bounds: Bounds<'_>, order: Order, visit: Visit<'_>) -> Result {
        self.0.read().committed().scan(bounds, order, visit)
    }
}

struct View {
    shared: Arc<Shared>,
    store: StoreId,
    scope: Scope,
}

impl View {
    /// What is to be read at this moment.
    fn parts(&self) -> Result<Vec<SharedStore>> {
        let readable = |part| match self.shared.config.is_exactly_once() {
            true => read_only(&self.shared, self.store, Committed(part)),
            false => part,
        };
        Ok(self.stores()?.into_iter().map(readable).collect())
    }

    fn stores(&self) -> Result<Vec<SharedStore>> {
        let View { shared, store, scope } = self;
        let unavailable = |why: &str| {
            let name = &shared.plan.stores[store.0].name;
            Err(StreamsError::Unavailable(format!(
                "store `{name}` is unavailable: {why}"
            )))
        };
        if !shared.status.has_begun() {
            return unavailable("the instance is starting; wait until it is running");
        }
        let (local, mut parts) = (shared.local()?, Vec::new());
        if let Some(global) = local.globals.get(store) {
            return Ok(vec![global.clone()]);
        }
        for (task, role, stores) in local.in_use() {
            let is_meant = scope.partition.is_none_or(|it| it == task.partition);
            match stores.get(store).filter(|_| is_meant) {
                Some(part) if role == Role::Active || scope.takes_stale => parts.push(part.clone()),
                Some(_) if role == Role::Restoring => return unavailable("still restoring; retry later"),
                _ => {}
            }
        }
        if let Some(partition) = scope.partition.filter(|_| parts.is_empty()) {
            return unavailable(&format!(
                "partition {partition} is not hosted here; query the instance that hosts it"
            ));
        }
        Ok(parts)
    }
}

impl Reader for View {
    fn get(&self, key: &[u8], visit: &mut dyn FnMut(&[u8])) -> Result {
        for part in self.parts()? {
            // Copied, so that no task waits while a format decodes.
            let found = part
                .read()
                .get(key, |it| Ok([&it.timestamp.to_be_bytes(), it.value].concat()))?;
            if let Some(bytes) = found {
                visit(&bytes);
                break;
            }
        }
        Ok(())
    }

    fn scan(&self, (first, last): Bounds<'_>, order: Order, visit: Visit<'_>) -> Result {
        let owned = |bound: Bound<&[u8]>| bound.map(<[u8]>::to_vec);
        let mut heads = Vec::new();
        for part in self.parts()? {
            let mut pages = Pages::new(part, owned(first), owned(last), order);
            heads.extend(pages.next().transpose()?.map(|entry| (entry, pages)));
        }
        let mut shown: Option<Vec<u8>> = None;
        while let Some(next) = (0..heads.len()).reduce(|best, other| {
            let key = |place: usize| &heads[place].0.0;
            if order.precedes(key(other), key(best)) {
                other
            } else {
                best
            }
        }) {
            let (key, found) = match heads[next].1.next().transpose()? {
                Some(entry) => std::mem::replace(&mut heads[next].0, entry),
                None => heads.remove(next).0,
            };
            // A key that several partitions have is shown once, as `get` finds it.
            let bytes = [&found.timestamp.to_be_bytes(), &found.value[..]].concat();
            if shown.as_ref() != Some(&key) && visit(&key, &bytes).is_break() {
                break;
            }
            shown = Some(key);
        }
        Ok(())
    }
}
