//! What is followed here: for each leader, threads that fetch from it what its followers in this broker lack.
//!
//! One connection brings the records; on another the leader hears at once of what became durable here, since the first is
//! parked at the leader most of the time. What a round says, and what an answer means to a log, is `replication`'s; logs are
//! reached through `replicas` only.

mod assignment;
mod catching_up;
mod inbox;
mod leader;
mod thread;

#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;

use broker_config::secured::Way;
use broker_runtime::halt::Halt;
use metadata::{Delta, Image, TopicFate};
use model::{BrokerId, Uuid};
use node::PartitionKey;
use parking_lot::Mutex;

use crate::replicas::{HostedPartition, Replicas, configured_partitions, join_all, spawn_as};
use assignment::FetcherId;
use catching_up::CatchingUp;
use inbox::{Change, Inbox};
use leader::Leader;
use thread::FetcherThread;

/// The fetchers of this broker.
pub struct Followers {
    me: Weak<Followers>,
    replicas: Arc<Replicas>,
    node_id: BrokerId,
    way: Way,
    halt: Arc<Halt>,
    state: Mutex<State>,
}

struct State {
    /// For each leader.
    fetchers_wanted: usize,
    fetchers: BTreeMap<FetcherId, Running>,
    /// Threads of fetchers that were too many or replaced, and have been told to end.
    ending: Vec<JoinHandle<()>>,
    assigned: BTreeMap<PartitionKey, FetcherId>,
    /// Those that are throttled by the metadata, and have caught up since.
    caught_up: BTreeSet<PartitionKey>,
    failed_dirs: Vec<Uuid>,
    is_stopped: bool,
}

struct Running {
    inbox: Arc<Inbox>,
    thread: JoinHandle<()>,
}

impl Followers {
    /// Follows nothing yet.
    pub fn new(replicas: Arc<Replicas>, node_id: BrokerId, way: Way, halt: Arc<Halt>) -> Arc<Followers> {
        let state = State {
            fetchers_wanted: replicas.config().replication.fetchers,
            fetchers: BTreeMap::new(),
            ending: Vec::new(),
            assigned: BTreeMap::new(),
            caught_up: BTreeSet::new(),
            failed_dirs: Vec::new(),
            is_stopped: false,
        };
        Arc::new_cyclic(|me| Followers {
            me: me.clone(),
            replicas,
            node_id,
            way,
            halt,
            state: Mutex::new(state),
        })
    }

    /// Follows what an image says as a whole. Called after [`Replicas::become_as`] with the same image.
    pub fn follow_all(&self, image: &Image) {
        let all: Vec<PartitionKey> = image
            .topics
            .partitions()
            .map(|(topic, index, _)| (topic.id, index))
            .collect();
        self.assign(image, all);
    }

    /// Acts on a change of the metadata. Called after [`Replicas::apply`] with the same.
    pub fn apply(&self, image: &Image, delta: &Delta) {
        let mut changed = self.replace_fetchers_after_disk_failure();
        for (id, change) in &delta.topics {
            changed.extend(change.partitions.iter().map(|index| (*id, *index)));
            if change.fate == TopicFate::Deleted {
                let state = self.state.lock();
                changed.extend(
                    state
                        .assigned
                        .range((*id, 0)..=(*id, i32::MAX))
                        .map(|(key, _)| *key),
                );
            }
        }
        changed.extend(configured_partitions(image, delta).map(|(topic, index, _)| (topic.id, index)));
        if !delta.brokers.is_empty() {
            // A leader may be found elsewhere now, or for the first time.
            let moved = image.topics.partitions().filter(|(_, _, partition)| {
                let leader = partition.leader.filter(|leader| delta.brokers.contains(leader));
                leader.is_some() && partition.replicas.contains(&self.node_id)
            });
            changed.extend(moved.map(|(topic, index, _)| (topic.id, index)));
        }
        self.assign(image, changed);
    }

    /// A fetcher may hang on a directory that has just failed. Returns the partitions that need a new one.
    fn replace_fetchers_after_disk_failure(&self) -> Vec<PartitionKey> {
        let (failed, mut state) = (self.replicas.failed_dirs(), self.state.lock());
        let known = std::mem::replace(&mut state.failed_dirs, failed);
        if state.failed_dirs.iter().all(|dir| known.contains(dir)) {
            return Vec::new();
        }
        state.end_fetchers_from(0);
        state.assigned.keys().copied().collect()
    }

    /// Has so many fetchers for each leader from now on: what is followed is dealt out anew where that is another number.
    pub fn resize(&self, image: &Image, fetchers: usize) {
        let followed: Vec<PartitionKey> = {
            let mut state = self.state.lock();
            if std::mem::replace(&mut state.fetchers_wanted, fetchers) == fetchers {
                return;
            }
            state.assigned.keys().copied().collect()
        };
        self.assign(image, followed);
        self.state.lock().end_fetchers_from(fetchers);
    }

    /// Ends every fetcher and waits for it.
    pub fn stop(&self) {
        let (fetchers, ending) = {
            let mut state = self.state.lock();
            state.is_stopped = true;
            state.assigned.clear();
            (
                std::mem::take(&mut state.fetchers),
                std::mem::take(&mut state.ending),
            )
        };
        fetchers.values().for_each(|running| running.inbox.stop());
        join_all(fetchers.into_values().map(|running| running.thread).chain(ending));
    }

    fn assign(&self, image: &Image, changed: Vec<PartitionKey>) {
        let mut state = self.state.lock();
        let fetchers = state.fetchers_wanted;
        if state.is_stopped {
            return;
        }
        for key in changed {
            let fetcher = state.fetcher_of(key, FetcherId::of(image, key, self.node_id, fetchers));
            let hosted = self.replicas.partition_by_id(key.0, key.1);
            let wanted = fetcher.zip(hosted.clone());
            let before = state.assigned.get(&key).copied();
            let now = wanted.as_ref().map(|(fetcher, _)| *fetcher);
            if let Some(before) = before.filter(|before| Some(*before) != now) {
                state.assigned.remove(&key);
                state.tell(before, Change::Remove(key));
                if let Some(partition) = hosted {
                    partition.end_following();
                }
            }
            let Some((fetcher, partition)) = wanted else {
                continue;
            };
            if fetcher.throttled.is_any() && before != now {
                let name = partition.topic_partition();
                tracing::info!(
                    "{name}: replicating from broker {}, throttled until caught up",
                    fetcher.leader
                );
            }
            match self.leader(image, fetcher.leader) {
                Some(leader) => {
                    self.start_fetcher(&mut state, fetcher, leader);
                    state.follow(key, fetcher, partition);
                }
                None => tracing::warn!(
                    "cannot fetch from broker {}, the leader of {}: it has no listener {} \
                     (inter.broker.listener.name)",
                    fetcher.leader,
                    partition.topic_partition(),
                    self.replicas.config().inter_broker_listener
                ),
            }
        }
    }

    /// A throttled replica has all that is committed: the fetcher of those in sync has it from now on.
    fn has_caught_up(&self, from: FetcherId, partition: &Arc<HostedPartition>) {
        let key = partition.key();
        let mut state = self.state.lock();
        let hosted = self.replicas.partition_by_id(key.0, key.1);
        let is_same = hosted.is_some_and(|hosted| Arc::ptr_eq(&hosted, partition));
        if !is_same || state.assigned.get(&key) != Some(&from) {
            return;
        }
        let Some(leader) = state.fetchers.get(&from).map(|running| running.inbox.leader()) else {
            return;
        };
        state.tell(from, Change::Remove(key));
        state.caught_up.insert(key);
        self.start_fetcher(&mut state, from.unthrottled(), leader);
        state.follow(key, from.unthrottled(), partition.clone());
        drop(state);
        tracing::info!(
            "{}: caught up with the leader (broker {})",
            partition.topic_partition(),
            from.leader
        );
    }

    fn leader(&self, image: &Image, id: BrokerId) -> Option<Leader> {
        Leader::of(
            image.cluster.broker(id)?,
            &self.replicas.config().inter_broker_listener,
        )
    }

    /// Starts a fetcher unless it runs, and says where its leader is.
    fn start_fetcher(&self, state: &mut State, id: FetcherId, leader: Leader) {
        if let Some(running) = state.fetchers.get(&id) {
            running.inbox.set_leader(leader);
            return;
        }
        let inbox = Arc::new(Inbox::new(leader));
        let thread = FetcherThread::new(
            self.replicas.clone(),
            self.node_id,
            self.way.clone(),
            inbox.clone(),
        );
        let (name, catching_up) = match id.throttled.is_any() {
            true => ("catch-up", Some(CatchingUp::new(id, self.me.clone()))),
            false => ("fetcher", None),
        };
        let name = format!("{name}-{}-{}", id.leader, id.index);
        match spawn_as(&self.halt, "fetcher", name, move || thread.run(catching_up)) {
            Ok(thread) => drop(state.fetchers.insert(id, Running { inbox, thread })),
            Err(error) => self.halt.call(format!(
                "cannot start a replica fetcher thread for broker {}: {error}",
                id.leader
            )),
        }
    }
}

impl State {
    fn end_fetchers_from(&mut self, index: usize) {
        self.ending.retain(|thread| !thread.is_finished());
        for (_, running) in self.fetchers.extract_if(.., |id, _| id.index >= index) {
            running.inbox.stop();
            self.ending.push(running.thread);
        }
    }

    /// The fetcher of a partition, of which the metadata cannot know that it has caught up.
    fn fetcher_of(&mut self, key: PartitionKey, by_image: Option<FetcherId>) -> Option<FetcherId> {
        if !by_image.is_some_and(|id| id.throttled.is_any()) {
            self.caught_up.remove(&key);
        }
        match self.caught_up.contains(&key) {
            true => by_image.map(FetcherId::unthrottled),
            false => by_image,
        }
    }

    /// Has a fetcher follow. Who hears of finished syncs is settled here, in the order of the metadata: the fetcher of the
    /// leader before may notice much later that it has lost the partition, since it waits for one that is dead.
    fn follow(&mut self, key: PartitionKey, id: FetcherId, partition: Arc<HostedPartition>) {
        let Some(running) = self.fetchers.get(&id) else {
            return;
        };
        let inbox = running.inbox.clone();
        partition.begin_following(Arc::new(move || inbox.became_durable(key)));
        running.inbox.tell(Change::Add(key, partition));
        self.assigned.insert(key, id);
    }

    fn tell(&self, id: FetcherId, change: Change) {
        if let Some(running) = self.fetchers.get(&id) {
            running.inbox.tell(change);
        }
    }
}
