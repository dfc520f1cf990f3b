//! What is known, what is being asked for, and what failed lately: each of them bounded.

use std::borrow::Borrow;
use std::collections::{HashMap, VecDeque};
use std::hash::Hash;
use std::sync::Arc;
use std::time::{Duration, Instant};

use client::{SerdeError, Wait};
use parking_lot::RwLock;
use tokio::sync::watch;

use crate::error::RegistryError;
use crate::protocol::Call;
use crate::registry::{Registry, overloaded};

/// How long a refusal is remembered: an id may be on its way to this node of the registry.
const REFUSAL_KEPT: Duration = Duration::from_secs(10);
/// How long a registry that is down is left alone.
const OUTAGE_KEPT: Duration = Duration::from_secs(1);
/// An answer has to outlive the way back to who waited for it.
const CAPACITY_MIN: usize = 16;
/// The texts of the schemas that one cache keeps, unless it has no more than `CAPACITY_MIN`.
const BYTES_MAX: usize = 64 << 20;

/// A map that forgets its oldest entry, so that a look changes nothing.
pub(crate) struct Bounded<K, V> {
    /// Each with its bytes.
    entries: HashMap<K, (V, usize)>,
    order: VecDeque<K>,
    bytes: usize,
}

impl<K, V> Default for Bounded<K, V> {
    fn default() -> Self {
        Bounded {
            entries: HashMap::new(),
            order: VecDeque::new(),
            bytes: 0,
        }
    }
}

impl<K: Hash + Eq + Clone, V> Bounded<K, V> {
    pub(crate) fn get<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.entries.get(key).map(|(value, _)| value)
    }

    pub(crate) fn insert(&mut self, key: K, value: V, capacity: usize) {
        self.insert_weighed(key, value, 0, capacity);
    }

    fn insert_weighed(&mut self, key: K, value: V, bytes: usize, capacity: usize) {
        self.bytes += bytes;
        match self.entries.insert(key.clone(), (value, bytes)) {
            Some((_, replaced)) => self.bytes -= replaced,
            None => self.order.push_back(key),
        }
        while (self.order.len() > capacity || self.bytes > BYTES_MAX && self.order.len() > CAPACITY_MIN)
            && let Some(oldest) = self.order.pop_front()
        {
            self.bytes -= self.entries.remove(&oldest).map_or(0, |(_, bytes)| bytes);
        }
    }
}

type Told = watch::Receiver<Option<Result<(), RegistryError>>>;

struct State<K, V> {
    /// With the time at which it is stale.
    known: Bounded<K, (V, Option<Instant>)>,
    /// Apart from what is known, which no flood of bad ids may push out.
    failed: Bounded<K, (RegistryError, Instant)>,
    /// No more than the registry's queue holds.
    asked: HashMap<K, Told>,
}

pub(crate) struct Cache<K, V>(Arc<RwLock<State<K, V>>>);

impl<K, V> Default for Cache<K, V> {
    fn default() -> Self {
        let state = State {
            known: Bounded::default(),
            failed: Bounded::default(),
            asked: HashMap::new(),
        };
        Cache(Arc::new(RwLock::new(state)))
    }
}

impl<K: Hash + Eq + Clone, V: Clone> State<K, V> {
    fn fresh<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (value, stale) = self.known.get(key)?;
        stale
            .is_none_or(|stale| Instant::now() < stale)
            .then(|| value.clone())
    }
}

impl<K, V> Cache<K, V>
where
    K: Hash + Eq + Clone + Send + Sync + 'static,
    V: Clone + Send + Sync + 'static,
{
    pub(crate) fn get<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.0.read().fresh(key)
    }

    /// Has something fetched that was missing, unless that is under way or has failed lately. It is fetched and kept
    /// whether or not anybody goes on waiting. `work` also gives the bytes of the schemas that it holds.
    pub(crate) fn fetch(
        &self,
        registry: &Registry,
        key: K,
        keep: Option<Duration>,
        work: impl FnOnce(&Call<'_>) -> Result<(V, usize), RegistryError> + Send + 'static,
    ) -> Result<V, SerdeError> {
        let mut state = self.0.write();
        if let Some(value) = state.fresh(&key) {
            return Ok(value);
        }
        if let Some((error, _)) = state
            .failed
            .get(&key)
            .filter(|(_, until)| Instant::now() < *until)
        {
            return Err(error.clone().into());
        }
        if let Some(told) = state.asked.get(&key) {
            return Err(waiting(told.clone()));
        }
        let (tell, told) = watch::channel(None);
        state.asked.insert(key.clone(), told.clone());
        drop(state);
        let capacity = (registry.config().cache_capacity as usize).max(CAPACITY_MIN);
        let (shared, asked, is_in_memory) = (self.0.clone(), key.clone(), registry.is_in_memory());
        registry.submit(work, move |outcome| {
            let (mut state, now) = (shared.write(), Instant::now());
            state.asked.remove(&asked);
            let outcome = outcome.map(|(value, bytes)| {
                let stale = keep.and_then(|keep| now.checked_add(keep.max(OUTAGE_KEPT)));
                state
                    .known
                    .insert_weighed(asked.clone(), (value, stale), bytes, capacity);
            });
            if let Err(error) = &outcome {
                let kept = if error.is_lasting() {
                    REFUSAL_KEPT
                } else {
                    OUTAGE_KEPT
                };
                // In memory, asking costs nothing, and a test registers the next moment what was missing.
                if !is_in_memory {
                    state.failed.insert(asked, (error.clone(), now + kept), capacity);
                }
            }
            drop(state);
            tell.send_replace(Some(outcome));
        });
        let outcome = told.borrow().clone();
        outcome.transpose()?;
        self.get(&key).ok_or_else(|| waiting(told))
    }
}

fn waiting(mut told: Told) -> SerdeError {
    SerdeError::Waiting(Wait::on(async move {
        loop {
            let outcome = told.borrow_and_update().clone();
            if let Some(outcome) = outcome {
                return Ok(outcome?);
            }
            told.changed().await.map_err(|_| overloaded())?;
        }
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_map_forgets_its_oldest_entry() {
        let mut map = Bounded::default();
        for key in [1, 2, 2, 2, 3, 4] {
            map.insert(key, (), 3);
        }
        assert_eq!((map.entries.len(), map.order), (3, [2, 3, 4].into()));
    }

    #[test]
    fn large_entries_fill_a_map_sooner() {
        let mut map = Bounded::default();
        for key in 0..200 {
            map.insert_weighed(key / 2, (), 2 << 20, 1000);
        }
        assert_eq!((map.entries.len(), map.bytes), (32, BYTES_MAX));
    }
}
