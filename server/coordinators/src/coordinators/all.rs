//! Which shard an id belongs to, and which shards this broker has.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;

use broker_cluster::refusal::Refusal;
use broker_runtime::halt::Halt;
use coordinator::Now;
use metadata::{Delta, Image, TopicFate};
use model::{BrokerId, ErrorCode, LeaderEpoch, Uuid, partition_for_id};
use parking_lot::{Mutex, RwLock};
use tokio::sync::Notify;

use super::clock::Clock;
use super::host::{Host, NodeParts, Retry};
use super::kind::{Config, Kind, Outcome, Shard};
use super::state_log::StateLog;
use super::upkeep::Alarm;

/// Why this broker does not act for an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    /// The broker stops.
    #[error("the broker is stopping")]
    Stopping,
    /// Another broker leads the partition, or nobody does.
    #[error("this broker is not the coordinator")]
    NotHere,
    /// The partition's log is being replayed, or its last records are not committed yet.
    #[error("the coordinator is loading")]
    Loading,
    /// An error of ours: the request has made the coordinator panic.
    #[error("the coordinator failed while processing the request")]
    Failed,
}

impl Unavailable {
    /// What the client is told.
    pub fn code(self) -> ErrorCode {
        match self {
            Unavailable::Stopping => ErrorCode::CoordinatorNotAvailable,
            Unavailable::NotHere => ErrorCode::NotCoordinator,
            Unavailable::Loading => ErrorCode::CoordinatorLoadInProgress,
            Unavailable::Failed => ErrorCode::UnknownServerError,
        }
    }
}

/// Finds the log of a partition of the topic on this broker.
pub(super) type FindLog = Box<dyn Fn(i32) -> Option<Arc<dyn StateLog>> + Send + Sync>;

/// Everything of one kind that this broker coordinates.
pub struct Coordinators<K: Kind> {
    broker: BrokerId,
    config: Config<K>,
    find_log: FindLog,
    node: Arc<NodeParts<K>>,
    hosts: RwLock<BTreeMap<i32, Arc<Host<K>>>>,
    /// Partitions of the topic; 0 while the topic does not exist.
    partitions: AtomicI32,
    stopping: AtomicBool,
    /// Hosts to be loaded. `None` after the stop.
    to_load: Mutex<Option<Sender<Arc<Host<K>>>>>,
    /// Ends the one thread that a kind may have of its own.
    pub(super) stopped: Notify,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

impl<K: Kind> Coordinators<K> {
    /// Starts the threads. Nothing is coordinated until [`Coordinators::apply`] says what this broker leads.
    pub(super) fn start(
        broker: BrokerId,
        config: Config<K>,
        find_log: FindLog,
        happened: impl Fn(K::Event) + Send + Sync + 'static,
        halt: &Arc<Halt>,
    ) -> std::io::Result<Arc<Coordinators<K>>> {
        let (to_load, loads) = channel();
        let all = Arc::new(Coordinators::<K> {
            broker,
            config,
            find_log,
            node: Arc::new(NodeParts {
                clock: Clock::start(),
                alarm: Alarm::default(),
                held_bytes: Arc::default(),
                offset_bytes: Arc::default(),
                writes_plain: AtomicBool::new(false),
                missed: Mutex::default(),
                happened: Box::new(happened),
            }),
            hosts: RwLock::default(),
            partitions: AtomicI32::new(0),
            stopping: AtomicBool::new(false),
            to_load: Mutex::new(Some(to_load)),
            stopped: Notify::new(),
            threads: Mutex::default(),
        });
        let [upkeep_name, loader_name] = K::THREADS;
        let upkeep = Arc::clone(&all);
        all.spawn(upkeep_name, halt, move || {
            let node = upkeep.node.clone();
            node.alarm.run(&node.clock, || upkeep.tick());
        })?;
        let config = all.config.clone();
        all.spawn(loader_name, halt, move || load_all(&loads, &config))?;
        Ok(all)
    }

    pub(super) fn spawn(
        &self,
        name: &'static str,
        halt: &Arc<Halt>,
        run: impl FnOnce() + Send + 'static,
    ) -> std::io::Result<()> {
        let guard = halt.on_panic(name);
        let thread = std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            let _guard = guard;
            run();
        })?;
        self.threads.lock().push(thread);
        Ok(())
    }

    /// Acts on new metadata, after the replicas have.
    pub fn apply(&self, image: &Image, delta: &Delta) {
        let is_plain = !image.features.has_tagged_values();
        self.node.writes_plain.store(is_plain, Ordering::Relaxed);
        let mut changes = delta
            .topics
            .values()
            .filter(|change| &*change.name == K::TOPIC)
            .peekable();
        if changes.peek().is_some() {
            // Made anew in the same step, the topic has partitions in the same epochs, on other logs.
            if changes.any(|change| change.fate == TopicFate::Deleted) {
                self.close_all();
            }
            self.follow_leaderships(image);
        }
        for (id, change) in &delta.topics {
            if change.fate == TopicFate::Deleted && &*change.name != K::TOPIC {
                let led: Vec<_> = self.hosts.read().keys().copied().collect();
                for index in led {
                    self.topic_deleted(index, &change.name, *id);
                }
            }
        }
    }

    /// Tells the shard of a partition. One that fails may be replaced just now: then its successor is told.
    fn topic_deleted(&self, index: i32, topic: &Arc<str>, id: Uuid) {
        let present = || self.hosts.read().get(&index).cloned();
        let mut told = present();
        while let Some(host) = told {
            if host.topic_deleted(topic, id) {
                return;
            }
            told = present().filter(|successor| !Arc::ptr_eq(successor, &host));
        }
    }

    /// Opens a shard for each partition that this broker began to lead, and closes those it does not lead any more. One
    /// that failed is tried again: the replica may not have been there until now.
    fn follow_leaderships(&self, image: &Image) {
        let topic = image.topics.by_name(K::TOPIC);
        let count = topic.map_or(0, |topic| topic.partition_count());
        self.partitions
            .store(i32::try_from(count).unwrap_or(i32::MAX), Ordering::Release);
        let mut led = BTreeMap::new();
        for (&index, partition) in topic.iter().flat_map(|topic| &topic.partitions) {
            if partition.leader == Some(self.broker) {
                led.insert(index, partition.leader_epoch);
            }
        }
        let mut closed = Vec::new();
        let mut opened = Vec::new();
        {
            let mut hosts = self.hosts.write();
            hosts.retain(|index, host| {
                let stays =
                    led.get(index) == Some(&host.leader_epoch) && host.has_failed(Retry::AtOnce).is_none();
                if !stays {
                    closed.push(Arc::clone(host));
                }
                stays
            });
            for (index, leader_epoch) in led {
                if hosts.contains_key(&index) {
                    continue;
                }
                if let Some(host) = self.new_host((index, leader_epoch), 0) {
                    hosts.insert(index, Arc::clone(&host));
                    opened.push(host);
                }
            }
        }
        for host in closed {
            host.close();
        }
        let hosts = self.hosts.read();
        let mut missed = self.node.missed.lock();
        missed.retain(|index, _| hosts.contains_key(index));
        drop((hosts, missed));
        for host in opened {
            self.open(host);
        }
    }

    fn new_host(&self, (index, leader_epoch): (i32, LeaderEpoch), failures: u32) -> Option<Arc<Host<K>>> {
        let log = (self.find_log)(index)?;
        let place = (index, leader_epoch);
        Some(Arc::new(Host::new(place, failures, log, self.node.clone())))
    }

    /// Another host takes the place of one that failed, unless the metadata has decided otherwise.
    fn replace(&self, failed: &Arc<Host<K>>, failures: u32) {
        let place = (failed.partition, failed.leader_epoch);
        let Some(host) = self.new_host(place, failures) else {
            return; // The metadata will tell when it is here again.
        };
        match self.hosts.write().get_mut(&failed.partition) {
            Some(present) if Arc::ptr_eq(present, failed) => *present = Arc::clone(&host),
            _ => return,
        }
        failed.close();
        self.open(host);
    }

    /// A new partition serves at once; another is replayed first, on the loader's thread.
    fn open(&self, host: Arc<Host<K>>) {
        if host.is_new() {
            host.load(&self.config);
        } else if let Some(to_load) = &*self.to_load.lock() {
            // The loader ends only after the stop has taken this sender away.
            let _ = to_load.send(host);
        }
    }

    pub(super) fn hosts(&self) -> Vec<Arc<Host<K>>> {
        self.hosts.read().values().cloned().collect()
    }

    fn tick(&self) {
        for host in self.hosts() {
            match host.has_failed(Retry::WhenDue) {
                Some(failures) => self.replace(&host, failures),
                None => host.tick(),
            }
        }
    }

    pub(super) fn host(&self, id: &str) -> Result<Arc<Host<K>>, Unavailable> {
        if self.stopping.load(Ordering::Acquire) {
            return Err(Unavailable::Stopping);
        }
        let partitions = self.partitions.load(Ordering::Acquire);
        if partitions == 0 {
            return Err(Unavailable::NotHere);
        }
        let index = partition_for_id(id, partitions);
        self.hosts.read().get(&index).cloned().ok_or(Unavailable::NotHere)
    }

    /// Lets the shard of an id decide. The answer comes to the waiter that `act` passes on.
    pub fn decide(
        &self,
        id: &str,
        act: impl FnOnce(&mut Shard<K>, Now) -> Outcome<K>,
    ) -> Result<(), Unavailable> {
        self.host(id)?.decide(act)
    }

    /// Lets the shard of a partition decide.
    pub(crate) fn decide_in(
        &self,
        partition: i32,
        act: impl FnOnce(&mut Shard<K>, Now) -> Outcome<K>,
    ) -> Result<(), Unavailable> {
        let host = self.hosts.read().get(&partition).cloned();
        host.ok_or(Unavailable::NotHere)?.decide(act)
    }

    /// Asks the shard of an id something it can answer at once.
    pub fn look<R>(&self, id: &str, act: impl FnOnce(&mut Shard<K>, Now) -> R) -> Result<R, Unavailable> {
        self.host(id)?.look(act)
    }

    /// Asks every shard of this broker. An error of one is the error of all, but for one that has just moved away.
    pub fn look_everywhere<R>(&self, mut act: impl FnMut(&mut Shard<K>) -> R) -> Result<Vec<R>, Unavailable> {
        self.look_at_each(|_, shard| act(shard))
    }

    /// The same for who has to know which partition a shard has, and in which leader epoch.
    pub fn look_at_each<R>(
        &self,
        mut act: impl FnMut((i32, LeaderEpoch), &mut Shard<K>) -> R,
    ) -> Result<Vec<R>, Unavailable> {
        if self.stopping.load(Ordering::Acquire) {
            return Err(Unavailable::Stopping);
        }
        let mut results = Vec::new();
        for host in self.hosts() {
            match host.look(|shard, _| act((host.partition, host.leader_epoch), shard)) {
                Ok(result) => results.push(result),
                Err(Unavailable::NotHere) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(results)
    }

    /// No request is decided any more, and everybody who waits is answered.
    pub fn begin_stop(&self) {
        self.stopping.store(true, Ordering::Release);
        self.close_all();
    }

    fn close_all(&self) {
        let hosts = std::mem::take(&mut *self.hosts.write());
        for host in hosts.into_values() {
            host.close();
        }
    }

    /// Ends the threads.
    pub fn stop(&self) {
        self.begin_stop();
        self.node.alarm.stop();
        self.stopped.notify_one();
        drop(self.to_load.lock().take());
        let threads = std::mem::take(&mut *self.threads.lock());
        for thread in threads {
            if thread.join().is_err() {
                tracing::error!("a coordinator thread panicked");
            }
        }
    }
}

fn load_all<K: Kind>(loads: &Receiver<Arc<Host<K>>>, config: &Config<K>) {
    while let Ok(host) = loads.recv() {
        host.load(config);
    }
}

impl<K: Kind> std::fmt::Debug for Coordinators<K> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Coordinators")
            .field("hosts", &self.hosts)
            .finish_non_exhaustive()
    }
}

impl From<Unavailable> for Refusal {
    fn from(why: Unavailable) -> Refusal {
        why.code().into()
    }
}
