//! The replicas of this broker: their table, the log directories they lie in, the threads that look after them, and
//! the requests that wait for them.
//!
//! Protocol versions are not known here, nor sockets; rules of a partition are `replication`'s.

mod attempts;
mod ballast;
mod cleaner;
mod contents;
mod deletion;
mod dir;
mod disks;
mod facts;
mod fetch;
mod follow;
mod handover;
mod home;
mod in_sync;
mod journal;
mod load;
mod log_summary;
mod log_writer;
mod monitor;
mod moving;
mod open_logs;
mod open_transactions;
mod partition;
mod produce;
mod producer_ids;
mod read_replica;
mod reading;
mod repairs;
mod roles;
mod schema_ids;
mod scrubber;
mod sharing;
mod skipped;
mod start_log;
mod stop;
mod sync_times;
mod syncer;
mod table;
mod threads;
mod throttles;
mod tiered;
mod timers;
mod upkeep;
mod waiting;

#[cfg(any(test, feature = "testing"))]
pub mod fixture;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering};
use std::thread::JoinHandle;

use arc_swap::{ArcSwap, Guard};
use metadata::Image;
use model::{BrokerEpoch, TopicPartition, Uuid};
use parking_lot::Mutex;
use replication::{
    CacheLimits, Newcomer, PartitionFetch, Session, SessionCache, SessionError, SessionRequest, TopicNaming,
};
use storage::{OpenError, Shutdown};
use tokio::sync::watch;

pub use attempts::{Admitted, Attempt, Verification};
pub use contents::DirContent;
pub use facts::DirFacts;
pub use fetch::{
    Asker, FetchAnswer, FetchKey, FetchLimits, PartitionAnswer, PartitionError, Reads, Round, SessionOwner,
};
pub(crate) use follow::{FollowedPartition, Truncations};
pub use in_sync::AlterPartitionAnswered;
pub use in_sync::AskController;
pub use monitor::DiskMonitor;
pub use moving::{FutureContent, MoveRefused};
pub use node::sequences::Sequence;
pub use open_transactions::{Sighting, TransactionOrigin};
pub use partition::{Figures, HostedPartition};
pub use produce::{SlotEnd, Waits};
pub use producer_ids::{ProducerIds, Taken};
pub use repairs::Repairs;
pub use schema_ids::AskRegistry;
pub use schema_ids::{SchemaId, SchemaIds};
pub use sharing::{OutlineAsked, Watching};
pub use start_log::Opening;
pub(crate) use syncer::sync_aside;
pub use syncer::sync_now;
pub use table::{Hosted, HostedTopic, TopicKey, Topics};
pub(crate) use threads::{join_all, spawn_as};
pub(crate) use throttles::configured_partitions;
pub use tiered::{RemoteError, RemoteFigures, RemoteReport, RemoteTraffic};
pub use waiting::{ProduceToken, WatchToken};

use broker_config::NodeConfig;
use broker_config::running::Reconfigured;
use broker_config::storage_dirs::OpenedDir;
use broker_network::authorization::Rights;
use broker_runtime::clock::now_ms;
use broker_runtime::descriptors::Descriptors;
use broker_runtime::halt::Halt;
use broker_runtime::metrics::Metrics;
pub use deletion::NotedStarts;
use dir::HostedDir;
use disks::{Dirs, Keepers};
use fetch::{FetchSession, Tells};
use table::Table;
use throttles::Throttles;
use timers::Timers;

/// How long a fetch session is safe from eviction: Kafka's constant.
const SESSION_EVICTION_MS: i64 = 120_000;
/// The most partitions in all fetch sessions, made-up ones included: some 320 bytes each.
const SESSION_PARTITIONS_MAX: usize = 1_000_000;

/// What the replicas start from.
pub struct OpenReplicas {
    /// For who wants to know how far it is.
    pub opening: Arc<Opening>,
    /// What the node was told.
    pub config: Arc<NodeConfig>,
    /// What is called when going on would do harm.
    pub halt: Arc<Halt>,
    /// The log directories.
    pub dirs: Vec<OpenedDir>,
    /// What the metadata log says.
    pub image: Arc<Image>,
    /// The files that may be open.
    pub descriptors: Descriptors,
    /// How changes of in-sync sets reach the active controller.
    pub ask_controller: AskController,
    /// What is counted.
    pub metrics: Arc<Metrics>,
}

/// Why the replicas cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum ReplicasError {
    /// A log, or a file of a directory.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The system gives no thread.
    #[error("cannot start a thread: {0}")]
    Thread(#[from] std::io::Error),
    /// One partition in two directories.
    #[error("duplicate directories for {partition} in {first} and {second}; delete the older one")]
    Twice {
        /// The partition.
        partition: TopicPartition,
        /// A directory.
        first: PathBuf,
        /// Another one.
        second: PathBuf,
    },
}

/// The replicas of this broker.
pub struct Replicas {
    config: Arc<NodeConfig>,
    dirs: Dirs,
    keepers: Keepers,
    table: Table,
    timers: Arc<Timers>,
    sessions: Mutex<SessionCache<Arc<FetchSession>>>,
    upkeep: upkeep::Upkeep,
    cleaners: cleaner::Cleaners,
    moves: moving::Moves,
    tiering: tiered::Tiering,
    /// Partitions to be made once there is room.
    unhosted: Mutex<BTreeSet<(Uuid, i32)>>,
    /// Partitions that lie in another directory than the metadata log says, and in which.
    misplaced: Mutex<BTreeMap<(Uuid, i32), Uuid>>,
    threads: Mutex<Vec<JoinHandle<()>>>,
    stopping: AtomicBool,
    /// Others are about to lead: clients' records wait.
    holds_writes: watch::Sender<bool>,
    throttles: Throttles,
    ask_controller: AskController,
    metrics: Arc<Metrics>,
    in_sync_changes: Mutex<in_sync::InSyncChanges>,
    /// The epoch of this broker's registration; -1 before there is one.
    broker_epoch: AtomicI64,
    racks: ArcSwap<read_replica::Racks>,
    /// Directories that take no new partitions.
    cordoned: ArcSwap<Vec<Uuid>>,
    /// How many logs of a directory are closed at a time, at least.
    closing_threads: AtomicUsize,
    /// What each directory was found in, and what was done about it.
    repairs: Vec<Repairs>,
    pub schema_ids: SchemaIds,
    pub early_batches: skipped::EarlyBatches,
}

/// A fetch, versions translated away.
pub struct FetchParts {
    pub session: SessionRequest,
    pub naming: TopicNaming,
    pub partitions: Vec<(FetchKey, PartitionFetch)>,
    pub forgotten: Vec<FetchKey>,
    pub limits: FetchLimits,
    pub asker: Asker,
    pub owner: SessionOwner,
    /// Asked for each topic that is read, in every round.
    pub rights: Rights,
}

impl Reconfigured for Replicas {
    fn reconfigure(&self, now: &NodeConfig) {
        let threads = now.logs.recovery_threads_per_data_dir;
        self.closing_threads.store(threads, Ordering::Relaxed);
        for dir in self.dirs.iter() {
            dir.scrubber.reconfigure(now.scrubber);
        }
        self.throttles.reconfigure(now);
        self.tiering.reconfigure(now);
        self.cleaners.reconfigure(&now.cleaner);
        self.moves.reconfigure(now.log_dir_moves);
        let is_cordoned =
            |dir: &&Arc<HostedDir>| now.cordoned_log_dirs.iter().any(|it| it == dir.log_dir().path());
        let cordoned: Vec<Uuid> = self.dirs.iter().filter(is_cordoned).map(|dir| dir.id()).collect();
        if **self.cordoned.load() != cordoned {
            self.cordoned.store(Arc::new(cordoned));
            // The controller places partitions.
            if let Some(dir) = self.dirs.first() {
                dir.tell_news();
            }
        }
    }
}

impl Replicas {
    /// Opens every partition, repairing what a crash left, and starts the threads. Nothing is led or followed before
    /// [`Replicas::set_broker_epoch`] and [`Replicas::become_as`].
    pub fn open(open: OpenReplicas) -> Result<Arc<Replicas>, ReplicasError> {
        let unfinished = moving::settle(&open);
        let load::Opened {
            dirs,
            topics,
            repairs,
        } = load::load(&open)?;
        for (dir, opened) in dirs.iter().zip(&open.dirs) {
            if opened.last_shutdown.shutdown == Shutdown::Unclean {
                dir.note_recovered();
            }
        }
        let slots = open.config.fetch.session_cache_slots;
        let replicas = Arc::new(Replicas {
            table: Table::new(topics),
            timers: Arc::default(),
            sessions: Mutex::new(SessionCache::new(CacheLimits {
                sessions: slots,
                partitions: SESSION_PARTITIONS_MAX,
                eviction_ms: SESSION_EVICTION_MS,
            })),
            upkeep: upkeep::Upkeep::default(),
            cleaners: cleaner::Cleaners::new(&open.config.cleaner),
            moves: moving::Moves::new(open.config.log_dir_moves),
            tiering: tiered::Tiering::default(),
            schema_ids: SchemaIds::default(),
            unhosted: Mutex::default(),
            misplaced: Mutex::default(),
            threads: Mutex::default(),
            stopping: AtomicBool::new(false),
            holds_writes: watch::Sender::new(false),
            throttles: Throttles::new(&open.config, &open.metrics),
            ask_controller: open.ask_controller.clone(),
            metrics: open.metrics.clone(),
            in_sync_changes: Mutex::default(),
            early_batches: skipped::EarlyBatches::default(),
            broker_epoch: AtomicI64::new(-1),
            racks: ArcSwap::default(),
            cordoned: ArcSwap::default(),
            closing_threads: AtomicUsize::new(0),
            repairs,
            dirs: Dirs::new(&dirs, &open.config.log_dirs),
            keepers: Keepers::new(open.config.node_id),
            config: open.config,
        });
        replicas.start_threads(&open.halt)?;
        replicas.resume_moves(&open.image, unfinished);
        Ok(replicas)
    }

    /// The epoch of this broker's registration. Metadata from before it is not acted on: by that this broker may still lead,
    /// in an epoch in which the process before it has written other records.
    pub fn set_broker_epoch(&self, epoch: BrokerEpoch) {
        self.broker_epoch.store(epoch.0, Ordering::Release);
    }

    /// See [`Replicas::set_broker_epoch`].
    pub fn broker_epoch(&self) -> Option<BrokerEpoch> {
        Some(BrokerEpoch(self.broker_epoch.load(Ordering::Acquire))).filter(|epoch| epoch.0 >= 0)
    }

    fn start_threads(self: &Arc<Self>, halt: &Arc<Halt>) -> std::io::Result<()> {
        let mut threads = self.threads.lock();
        self.dirs.iter().try_for_each(HostedDir::start_threads)?;
        threads.push(self.timers.start(halt)?);
        for path in self.dirs.paths() {
            threads.push(upkeep::start(self, path.to_owned(), halt)?);
        }
        cleaner::start(self, &mut threads)?;
        Ok(())
    }

    /// What the start had to repair, a directory after the other.
    pub fn repairs(&self) -> &[Repairs] {
        &self.repairs
    }

    /// The replicas that after a crash may lack what was acknowledged before it was durable.
    pub fn counted_early(&self) -> Vec<(Uuid, i32)> {
        let topics = self.topics();
        let marked = topics.online().filter(|it| it.counted_early());
        marked.map(|it| it.key()).collect()
    }

    /// The partitions of now.
    pub fn topics(&self) -> Guard<Arc<Topics>> {
        self.table.load()
    }

    /// A partition that is served here.
    pub fn partition(&self, topic: &str, partition: i32) -> Option<Arc<HostedPartition>> {
        let topics = self.topics();
        topics
            .by_name(topic)?
            .partitions
            .get(&partition)?
            .online()
            .cloned()
    }

    pub fn timers(&self) -> &Arc<Timers> {
        &self.timers
    }

    /// What the node was told at its start.
    pub fn config(&self) -> &NodeConfig {
        &self.config
    }

    /// How fast replicas that are not in sync are copied.
    pub fn throttles(&self) -> &Throttles {
        &self.throttles
    }

    /// `fetch.max.bytes`: the most bytes of one answer.
    pub fn fetch_max_bytes(&self) -> i32 {
        self.config.fetch.max_bytes
    }

    fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// Finds or makes the session of a fetch, or says why it is refused. The round is to be started where it may run.
    pub fn prepare_fetch(self: &Arc<Self>, mut parts: FetchParts) -> Result<Arc<Round>, SessionError> {
        let (session, tells) = self.session_of(&mut parts)?;
        Ok(Round::new(
            self.clone(),
            session,
            (parts.limits, parts.asker, parts.rights),
            tells,
        ))
    }

    fn session_of(&self, parts: &mut FetchParts) -> Result<(Arc<FetchSession>, Tells), SessionError> {
        let (closes, opens) = match parts.session {
            SessionRequest::Without { closes } => (closes, false),
            SessionRequest::Open { closes } => (closes, true),
            SessionRequest::Resume { id, epoch } => return self.resume_session(id, epoch, parts),
        };
        self.close_session(closes, &parts.owner);
        let session = Session::new(parts.naming, take(&mut parts.partitions));
        Ok(match opens {
            true => (self.open_session(session, &parts.owner), Tells::Everything),
            false => (FetchSession::new(session, None), Tells::Everything),
        })
    }

    fn open_session(&self, session: Session<FetchKey>, owner: &SessionOwner) -> Arc<FetchSession> {
        let newcomer = Newcomer {
            privileged: owner.follows,
            size: session.len(),
            random: random(),
        };
        let session = FetchSession::new(session, Some(owner.clone()));
        let opened = self.sessions.lock().open(newcomer, now_ms(), session.clone());
        match opened {
            Some(opened) => {
                session.set_id(opened.id);
                if let Some(evicted) = opened.evicted {
                    evicted.close();
                }
            }
            // No room: the client is told of no session, and asks for everything again.
            None => session.close(),
        }
        session
    }

    fn resume_session(
        &self,
        id: i32,
        epoch: i32,
        parts: &mut FetchParts,
    ) -> Result<(Arc<FetchSession>, Tells), SessionError> {
        let session = self
            .sessions
            .lock()
            .get(id)
            .filter(|session| session.is_of(&parts.owner))
            .cloned()
            .ok_or(SessionError::NotFound(id))?;
        let (changes, forgotten) = (take(&mut parts.partitions), take(&mut parts.forgotten));
        let size = session.resume(epoch, parts.naming, changes, forgotten)?;
        if size == 0 {
            self.close_session(Some(id), &parts.owner);
            let empty = Session::new(parts.naming, BTreeMap::new());
            return Ok((FetchSession::new(empty, None), Tells::Everything));
        }
        let outgrown = self.sessions.lock().touch(id, size, now_ms());
        if let Some(session) = outgrown {
            session.close();
        }
        Ok((session, Tells::Changes))
    }

    fn close_session(&self, id: Option<i32>, owner: &SessionOwner) {
        let Some(id) = id else { return };
        let mut sessions = self.sessions.lock();
        if !sessions.get(id).is_some_and(|session| session.is_of(owner)) {
            return;
        }
        let closed = sessions.remove(id);
        drop(sessions);
        if let Some(session) = closed {
            session.close();
        }
    }
}

/// Where the search for a session id begins. Without entropy it begins at 0, and nothing but privacy is lost.
fn random() -> u32 {
    getrandom::u32().unwrap_or_default()
}

impl std::fmt::Debug for Replicas {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Replicas")
            .field("dirs", &self.dirs)
            .finish_non_exhaustive()
    }
}
