//! Share groups at the leaders of partitions (KIP-932): the sessions of their members, and what each group has of each
//! partition. The rules are those of the crate `share`; protocol versions are not known here.
//!
//! A share partition is loaded when a member first asks for it, and let go of with the last session of its group, unless
//! dead letters wait. Nobody tells the leader when the group's offsets are changed or deleted: it reads the state again for
//! each member that comes, and while it is idle (`docs/design/share-groups.md`).
//!
//! Locks are taken in this order: the table's, a share partition's, its log's.

mod dead_letters;
mod led;
mod letter;
mod round;
mod settings;
mod task;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::thread::JoinHandle;

use metadata::Image;
use model::ErrorCode;
use node::share::SessionOrder;
use parking_lot::Mutex;
use share::{
    Acknowledgement, Figures, Member, PartitionId, Rules, SessionError, SessionLimits, Sessions,
    SharePartition,
};
use tokio::sync::{Notify, mpsc, watch};

pub(crate) use broker_cluster::refusal::Refusal;
pub use led::Durable;
pub use round::{Delivery, ShareLimits, ShareRound};
pub(crate) use settings::GroupSettings;

use broker_cluster::ClusterClient;
use broker_config::running::Running;
use broker_network::request::{AtEnd, ConnectionInfo};
use broker_replicas::{Hosted, HostedPartition, Replicas};
use broker_runtime::halt::Halt;
use broker_runtime::metrics::Metrics;

use crate::coordinators::Persister;
use led::LedShare;

/// The most partitions in all share sessions, made-up ones included: some 40 bytes each.
pub const SESSION_PARTITIONS_MAX: usize = 1_000_000;
/// The most share partitions of a broker: some two kilobytes each while nothing is in flight.
pub const SHARE_PARTITIONS_MAX: usize = 200_000;

/// The most partitions in one session that this broker has not heard of. They have to stay in it: the broker may be behind,
/// and clients name a partition once, whatever they are told of it. A session with more is refused, and begun anew.
pub const UNKNOWN_PARTITIONS_MAX: usize = 250;

/// A request's right to acquire records. It changes with the next request of its session, and closes with the session.
pub(crate) type Turn = watch::Receiver<SessionOrder>;

/// What is counted, for metrics.
#[derive(Debug, Default)]
pub struct Counts {
    /// Records, by the number of the verdict on them.
    pub acknowledged: [AtomicU64; 5],
    /// Records whose locks have run out.
    pub expired: AtomicU64,
    /// Records that were written to dead-letter topics.
    pub letters: AtomicU64,
    /// Sessions that ended with their connection.
    pub disconnected: AtomicU64,
}

/// See the module.
pub struct SharePartitions {
    running: Arc<Running>,
    cluster: Arc<ClusterClient>,
    replicas: Arc<Replicas>,
    persister: Arc<Persister>,
    table: Mutex<Table>,
    /// To the thread that keeps them.
    arrivals: mpsc::UnboundedSender<Arc<LedShare>>,
    stopped: Notify,
    thread: Mutex<Option<JoinHandle<()>>>,
    pub counts: Counts,
}

struct Table {
    sessions: Sessions<watch::Sender<SessionOrder>>,
    /// That of the session that has taken up partitions last.
    last_came: SessionOrder,
    groups: BTreeMap<Arc<str>, BTreeMap<PartitionId, Arc<LedShare>>>,
    /// The share partitions of all groups.
    count: usize,
    is_stopping: bool,
}

/// Share partitions that wait for their keeper.
pub struct Arrivals(mpsc::UnboundedReceiver<Arc<LedShare>>);

impl SharePartitions {
    pub fn new(
        running: Arc<Running>,
        cluster: Arc<ClusterClient>,
        replicas: Arc<Replicas>,
        persister: Arc<Persister>,
    ) -> (Arc<SharePartitions>, Arrivals) {
        let (arrivals, arrived) = mpsc::unbounded_channel();
        let table = Table {
            sessions: Sessions::new(SessionLimits {
                sessions: cluster.config.share_partitions.max_sessions,
                partitions: SESSION_PARTITIONS_MAX,
            }),
            groups: BTreeMap::new(),
            count: 0,
            last_came: 0,
            is_stopping: false,
        };
        let all = SharePartitions {
            running,
            cluster,
            replicas,
            persister,
            table: Mutex::new(table),
            arrivals,
            stopped: Notify::new(),
            thread: Mutex::default(),
            counts: Counts::default(),
        };
        (Arc::new(all), Arrivals(arrived))
    }

    /// Starts the thread; it ends with [`SharePartitions::stop`].
    pub fn start(self: &Arc<Self>, Arrivals(mut arrived): Arrivals, halt: &Arc<Halt>) -> std::io::Result<()> {
        const NAME: &str = "share-keeper";
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .thread_name("share-reader")
            .max_blocking_threads(2)
            .build()?;
        let (own, guard) = (self.clone(), halt.on_panic(NAME));
        let thread = std::thread::Builder::new().name(NAME.to_owned()).spawn(move || {
            let _guard = guard;
            runtime.block_on(async {
                loop {
                    tokio::select! {
                        Some(share) = arrived.recv() => drop(tokio::spawn(task::run(own.clone(), share))),
                        () = own.stopped.notified() => return,
                    }
                }
            });
        })?;
        *self.thread.lock() = Some(thread);
        Ok(())
    }

    /// Answers whoever waits, and loads nothing any more.
    pub fn begin_stop(&self) {
        let mut table = self.table.lock();
        table.is_stopping = true;
        let all = table.groups.values().flat_map(BTreeMap::values);
        all.for_each(|share| share.end(Refusal::NOT_LEADER));
    }

    pub fn stop(&self) {
        self.stopped.notify_one();
        if let Some(thread) = self.thread.lock().take() {
            // A panic there has halted the node already.
            let _ = thread.join();
        }
    }

    /// Opens a session, which ends with its connection at the latest. What the member held in one before, it holds on.
    pub fn open(self: &Arc<Self>, member: &Member, connection: &ConnectionInfo) -> Result<Turn, Refusal> {
        connection.at_end.get_or_init(|| {
            let (all, id) = (Arc::downgrade(self), connection.id);
            AtEnd::new(move || {
                if let Some(all) = all.upgrade() {
                    all.disconnected(id);
                }
            })
        });
        let (session, turn) = watch::channel(0);
        let mut table = self.table.lock();
        table
            .sessions
            .open(member, connection.id, session)
            .map_err(session_refusal)?;
        Ok(turn)
    }

    /// Takes the next request of a session. A fetch that still waits in it is given up.
    pub fn resume(&self, member: &Member, epoch: i32) -> Result<Turn, Refusal> {
        let mut table = self.table.lock();
        let session = table.sessions.resume(member, epoch).map_err(session_refusal)?;
        session.send_modify(|_| {});
        Ok(session.subscribe())
    }

    /// See [`Sessions::change`]. A share partition that is new to the session, and was loaded before, has its state read
    /// again: the group may have been empty since.
    pub fn change(
        &self,
        image: &Image,
        member: &Member,
        added: &BTreeSet<PartitionId>,
        forgotten: &[PartitionId],
    ) -> Result<Vec<PartitionId>, Refusal> {
        let is_unknown = |id: &&PartitionId| {
            let topic = image.topics.by_id(id.topic_id);
            topic.is_none_or(|topic| topic.partition(id.index).is_none())
        };
        let mut table = self.table.lock();
        let had = table.sessions.partitions(member).map_err(session_refusal)?;
        let new = || added.difference(had);
        if new().any(|id| is_unknown(&id))
            && new()
                .chain(had)
                .filter(is_unknown)
                .nth(UNKNOWN_PARTITIONS_MAX)
                .is_some()
        {
            return Err(session_refusal(SessionError::Full));
        }
        if new().next().is_some() {
            let came = table.last_came + 1;
            for share in new().filter_map(|id| table.get(&member.group, *id)) {
                share.with(|leader| leader.join(came));
            }
            // Nobody is told: it stays the turn of this request.
            table
                .sessions
                .attached(member)
                .map_err(session_refusal)?
                .send_if_modified(|it| {
                    *it = came;
                    false
                });
            table.last_came = came;
        }
        table
            .sessions
            .change(member, added, forgotten)
            .map_err(session_refusal)
    }

    pub fn has_session(&self, member: &Member) -> bool {
        self.table.lock().sessions.has(member)
    }

    /// Ends a session, and frees what its member holds. Yields the writes that say so.
    pub fn close(&self, member: &Member, rules: &Rules) -> Vec<Durable> {
        let mut table = self.table.lock();
        match table.sessions.close(member) {
            Ok(_) => table.release(member, rules),
            Err(_) => Vec::new(),
        }
    }

    fn disconnected(&self, connection: u64) {
        let mut table = self.table.lock();
        for (member, _) in table.sessions.disconnect(connection) {
            Metrics::add(&self.counts.disconnected, 1);
            table.release(&member, &self.settings(&member.group).rules);
        }
    }

    /// Notes what a member says of records. Yields what has to be durable before it is told that this counts.
    pub fn acknowledge(
        &self,
        (member, id): (&Member, PartitionId),
        said: &[Acknowledgement],
        rules: &Rules,
    ) -> Result<Option<Durable>, Refusal> {
        let leader_epoch = log_of(&self.replicas, id)?.led_in().ok_or(Refusal::NOT_LEADER)?;
        if said.is_empty() {
            return Ok(None);
        }
        let share = self.table.lock().get(&member.group, id).cloned();
        let share = share.filter(|share| share.leader_epoch == leader_epoch);
        let durable = share
            .ok_or_else(led::holds_nothing)?
            .acknowledge(&member.id, said, rules)?;
        for Acknowledgement { offsets, verdict } in said {
            if let Some(count) = self.counts.acknowledged.get(*verdict as usize) {
                Metrics::add(count, offsets.end.abs_diff(offsets.start));
            }
        }
        Ok(durable)
    }

    /// What a group has of a partition that is led here; it may still be loading.
    fn get_or_load(&self, group: &Arc<str>, id: PartitionId) -> Result<Arc<LedShare>, Refusal> {
        let log = log_of(&self.replicas, id)?;
        let leader_epoch = log.led_in().ok_or(Refusal::NOT_LEADER)?;
        let mut table = self.table.lock();
        match table.get(group, id) {
            _ if table.is_stopping => return Err(Refusal::NOT_LEADER),
            Some(share) if share.leader_epoch >= leader_epoch && share.with(|it| it.partition().is_ok()) => {
                return Ok(share.clone());
            }
            // It has ended, or another broker may have led in between.
            Some(older) => older.end(Refusal::NOT_LEADER),
            None if table.count >= SHARE_PARTITIONS_MAX => {
                let why =
                    format!("this broker has reached its limit of {SHARE_PARTITIONS_MAX} share partitions");
                return Err(Refusal::new(ErrorCode::UnknownServerError, why));
            }
            None => table.count += 1,
        }
        let share = Arc::new(LedShare::new(group.clone(), id, log, leader_epoch));
        table
            .groups
            .entry(group.clone())
            .or_default()
            .insert(id, share.clone());
        // The thread ends after `is_stopping` is set.
        let _ = self.arrivals.send(share.clone());
        Ok(share)
    }

    /// Lets go of a share partition that nobody reads and that has nothing to write. Whether it did.
    fn retire(&self, share: &Arc<LedShare>) -> bool {
        let mut table = self.table.lock();
        let is_idle = !table.sessions.has_group(&share.group) && !share.with(|leader| leader.has_unwritten());
        if is_idle {
            table.remove(share);
        }
        is_idle
    }

    /// The sessions, and the partitions in them.
    pub fn session_count(&self) -> (usize, usize) {
        self.table.lock().sessions.size()
    }

    /// How each share partition stands, with its group and its log.
    pub fn figures(&self) -> Vec<(Arc<str>, Arc<HostedPartition>, Figures)> {
        let all: Vec<Arc<LedShare>> = {
            let table = self.table.lock();
            table
                .groups
                .values()
                .flat_map(BTreeMap::values)
                .cloned()
                .collect()
        };
        let told = |share: &Arc<LedShare>| {
            Some((
                share.group.clone(),
                share.log.clone(),
                share.with(|leader| leader.serving().map(SharePartition::figures))?,
            ))
        };
        all.iter().filter_map(told).collect()
    }
}

impl Table {
    fn get(&self, group: &str, id: PartitionId) -> Option<&Arc<LedShare>> {
        self.groups.get(group)?.get(&id)
    }

    /// Unless another has taken its place.
    fn remove(&mut self, share: &Arc<LedShare>) {
        if let Some(of_group) = self.groups.get_mut(&share.group)
            && of_group.get(&share.id).is_some_and(|it| Arc::ptr_eq(it, share))
        {
            of_group.remove(&share.id);
            self.count -= 1;
            if of_group.is_empty() {
                self.groups.remove(&share.group);
            }
        }
    }

    /// In all partitions of its group: it may hold records of one that its session has forgotten.
    fn release(&self, member: &Member, rules: &Rules) -> Vec<Durable> {
        let is_last = !self.sessions.has_group(&member.group);
        let of_group = self
            .groups
            .get(&member.group)
            .into_iter()
            .flat_map(BTreeMap::values);
        let release = |share: &Arc<LedShare>| {
            if is_last {
                share.due.notify_one();
            }
            share.release_all(&member.id, rules)
        };
        of_group.filter_map(release).collect()
    }
}

fn log_of(replicas: &Replicas, id: PartitionId) -> Result<Arc<HostedPartition>, Refusal> {
    let topics = replicas.topics();
    match topics
        .by_id(id.topic_id)
        .and_then(|topic| topic.partitions.get(&id.index))
    {
        Some(Hosted::Online(log)) => Ok(log.clone()),
        Some(Hosted::Offline) => Err(Refusal::new(
            ErrorCode::KafkaStorageError,
            "the log directory of the partition is offline",
        )),
        None => Err(Refusal::NOT_LEADER),
    }
}

/// The error of a share session, as clients are told.
pub fn session_refusal(error: SessionError) -> Refusal {
    Refusal::new(error.code(), error)
}
