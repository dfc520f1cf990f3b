//! The start of a node's part in its quorum, before anything else of the node runs.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::thread::JoinHandle;
use std::time::Duration;

use broker_config::storage_dirs::{OpenedDir, OpenedDirs};
use broker_config::{Endpoint, NodeConfig};
use broker_network::peers::{Address, Peers};
use broker_runtime::halt::Halt;
use broker_runtime::metrics::Metrics;
use metadata_zookeeper::{Ensemble, Identity};
use model::{CLUSTER_METADATA, LeaderEpoch, TopicPartition};
use quorum::raft::{Node, ReplicaKey};
use quorum::{Marks, OpenMember, OpenedMember, Seat};
use quorum_controller::QuorumController;
use storage::{Disk, FolderKind, PartitionFolder, Random};

use super::clock::quorum_ms;
use super::fetch_size::FetchSize;
use super::generation::{Fence, Generations, superseded};
use super::host::{Controller, Parts, Running};
use super::messages::Member;
use super::outside::Outside;
use super::zookeeper::Coordinated;
use super::{EarlyUsers, settings};
use crate::metadata::{Loader, MetadataCache, registration};

/// One question to an ensemble is open at a time; a few more may be left of a term that has ended.
const QUESTIONS: usize = 8;

/// What the start needs.
pub struct OpenController<'a> {
    /// The disk.
    pub disk: Arc<dyn Disk>,
    /// The node's configuration.
    pub config: Arc<NodeConfig>,
    /// Where other nodes find this one's listeners for controllers, with the ports that were bound.
    pub endpoints: &'a [Endpoint],
    /// Where clients find it, likewise.
    pub advertised: &'a [Endpoint],
    /// The log directories, locked.
    pub dirs: &'a OpenedDirs,
    /// The way to other nodes.
    pub peers: Arc<Peers>,
    /// What is called when going on would do harm.
    pub halt: Arc<Halt>,
    /// What is counted.
    pub metrics: Arc<Metrics>,
}

/// Why a node cannot take part in its quorum.
#[derive(Debug, thiserror::Error)]
pub enum OpenControllerError {
    /// The metadata log cannot be opened.
    #[error(transparent)]
    Quorum(#[from] quorum::OpenError),
    /// Begun anew, it would know none of the topics whose partitions are there.
    #[error(
        "metadata log {} is missing, but {} contains partitions; correct metadata.log.dir, restore the metadata \
         log from a backup, or move the partitions away to start a new cluster",
        log.display(), dir.display()
    )]
    LogGone {
        /// Where the metadata log should be.
        log: PathBuf,
        /// A directory with partitions.
        dir: PathBuf,
    },
    /// The quorum was recovered without this node.
    #[error("{0}")]
    Superseded(String),
    /// A directory cannot be read.
    #[error("{}: {error}{}", path.display(), storage::full_disk_remedy(error))]
    Disk {
        /// The directory.
        path: PathBuf,
        /// What happened.
        error: std::io::Error,
    },
    /// The system gives no thread.
    #[error("cannot start a thread: {0}")]
    Thread(std::io::Error),
    /// The system gives no random numbers.
    #[error("cannot get random numbers from the operating system: {0}")]
    Entropy(#[from] getrandom::Error),
}

/// Who this node is to the others of its quorum.
#[derive(Clone, Debug)]
pub struct QuorumMember {
    /// Its cluster, id and directory.
    pub me: Member,
    /// The name of the listeners by which controllers are reached.
    pub listener: String,
}

impl QuorumMember {
    /// Where this node reaches another one of the quorum.
    pub fn address_of(&self, node: &Node) -> Option<Address> {
        let endpoint = node.endpoint(&self.listener)?;
        Some(Address {
            host: endpoint.host.to_string(),
            port: endpoint.port,
        })
    }
}

/// A node's part in its quorum, at work.
pub struct ControllerThread {
    pub controller: Controller,
    pub member: QuorumMember,
    pub metadata: Arc<MetadataCache>,
    pub loader: Loader,
    pub early_users: EarlyUsers,
    thread: JoinHandle<()>,
    ensemble: Option<Ensemble>,
}

impl OpenController<'_> {
    /// Opens the metadata log and starts the thread, which looks for a leader or becomes one.
    pub fn start(self) -> Result<ControllerThread, OpenControllerError> {
        let (disk, log_dir) = (self.disk.clone(), self.config.metadata_log_dir.clone());
        quorum::recovery::finish(&*disk, &log_dir).map_err(quorum::OpenError::Write)?;
        let marks = Marks::read(&*disk, &log_dir)?;
        if let Some(later) = &marks.superseded_by {
            return Err(OpenControllerError::Superseded(superseded(later)));
        }
        let (peers, halt) = (self.peers.clone(), self.halt.clone());
        let started = self.start_in(Generations::new(marks.generation))?;
        let fence = Fence {
            me: started.member.me.clone(),
            disk,
            log_dir,
            halt,
        };
        fence.start(started.controller.clone(), &peers, marks.lost_voters);
        Ok(started)
    }

    fn start_in(self, generations: Arc<Generations>) -> Result<ControllerThread, OpenControllerError> {
        let OpenedDir {
            log_dir,
            directory_id,
            ..
        } = &self.dirs.metadata_dir;
        let config = &self.config;
        let opened = self.open_log()?;
        let member = QuorumMember {
            me: Member {
                cluster_id: self.dirs.cluster_id.clone(),
                key: ReplicaKey {
                    id: config.node_id,
                    directory_id: *directory_id,
                },
                generations,
            },
            listener: config.controller_listeners.first().cloned().unwrap_or_default(),
        };
        let identity = self.identity(&opened);
        let early_users = EarlyUsers::of(&opened);
        let metadata = Arc::new(MetadataCache::new(Arc::new(opened.image.clone())));
        let loader = Loader::start(metadata.clone(), &self.halt).map_err(OpenControllerError::Thread)?;
        let parts = Parts {
            node: QuorumController::new(opened, settings::of_decisions(config), settings::upkeep(config)),
            seat: Seat::new(settings::joining(config)),
            loader: loader.clone(),
            halt: self.halt.clone(),
            metrics: self.metrics.clone(),
            dir: log_dir.clone(),
        };
        let (peers, (ensemble, questions)) = (self.peers, tokio::sync::mpsc::channel(QUESTIONS));
        let request_timeout = Duration::from_millis(config.quorum.request_timeout_ms.unsigned_abs());
        let (running, controller) = Running::new(parts, |controller| Outside {
            peers,
            metrics: self.metrics,
            member: member.clone(),
            request_timeout,
            reports_refusals: config.sessions.fast_failover,
            log_fetch: Arc::new(FetchSize::new(config.quorum.fetch_max_bytes)),
            snapshot_fetch: Arc::new(FetchSize::new(config.quorum.fetch_snapshot_max_bytes)),
            controller,
            under_way: Arc::<AtomicUsize>::default(),
            ensemble,
        });
        let halt = self.halt;
        let ensemble = config.quorum.zookeeper.clone().map(|settings| {
            let host = Coordinated::boxed(&controller, &metadata, &halt);
            Ensemble::start(settings, identity, host, questions)
        });
        let ensemble = ensemble.transpose().map_err(OpenControllerError::Thread)?;
        let thread = std::thread::Builder::new()
            .name("controller".to_owned())
            .spawn(move || {
                // Without it this node neither decides nor hears of decisions.
                let _guard = halt.on_panic("controller");
                running.run();
            })
            .map_err(OpenControllerError::Thread)?;
        Ok(ControllerThread {
            controller,
            member,
            metadata,
            loader,
            early_users,
            thread,
            ensemble,
        })
    }

    /// Who this node is to an ensemble.
    fn identity(&self, opened: &OpenedMember) -> Identity {
        let (config, me) = (&self.config, opened.member.voter());
        let listeners = registration::listeners(config, self.advertised);
        Identity {
            cluster_id: self.dirs.cluster_id.clone(),
            id: config.node_id,
            directory_id: me.directory_id,
            // Partitions were made by some controller: with them no cluster is begun, in which they would be nobody's.
            epoch: match self.dir_with_partitions() {
                Ok(None) => opened.member.raft().epoch(),
                _ => opened.member.raft().epoch().max(LeaderEpoch(1)),
            },
            listeners,
            rack: config.rack.clone(),
            controller: config.roles.is_controller().then(|| Node::from(me)),
        }
    }

    fn open_log(&self) -> Result<OpenedMember, OpenControllerError> {
        self.check_log_is_there()?;
        let config = &self.config;
        let mut opened = OpenMember {
            disk: self.disk.clone(),
            log_dir: config.metadata_log_dir.clone(),
            voter: registration::voter(config, self.endpoints, self.dirs.metadata_dir.directory_id),
            configured: settings::voters(config),
            bootstrap: settings::bootstrap(config),
            times: settings::times(config),
            config: settings::of_log(config),
            random: Random::new(getrandom::u64()?),
        }
        .open(quorum_ms())?;
        // By metadata that are older than they are, partitions would be set aside as nobody's.
        if opened.member.next_offset().0 == 0 && !matches!(self.dir_with_partitions(), Ok(None)) {
            let raft = opened.member.raft();
            // No other voter can send it the log.
            if raft.is_voter()
                && raft.voters().latest().majority() == 1
                && let Some(dir) = self.dir_with_partitions()?
            {
                return Err(OpenControllerError::LogGone { log: self.log(), dir });
            }
            opened.member.be_wary();
        }
        for warning in &opened.warnings {
            tracing::warn!("{warning}");
        }
        Ok(opened)
    }

    /// The metadata log is durable before the first partition is made.
    fn check_log_is_there(&self) -> Result<(), OpenControllerError> {
        let log = self.log();
        // A broker gets the log from its controllers, and they from an ensemble.
        let is_fetched = !self.config.roles.is_controller() || self.config.quorum.zookeeper.is_some();
        if is_fetched || self.disk.exists(&log).map_err(disk_error(&log))? {
            return Ok(());
        }
        match self.dir_with_partitions()? {
            Some(dir) => Err(OpenControllerError::LogGone { log, dir }),
            None => Ok(()),
        }
    }

    /// The folder of the metadata log.
    fn log(&self) -> PathBuf {
        let metadata = TopicPartition::new(CLUSTER_METADATA, 0);
        self.dirs.metadata_dir.log_dir.partition_path(&metadata)
    }

    /// A log directory that holds another log than that.
    fn dir_with_partitions(&self) -> Result<Option<PathBuf>, OpenControllerError> {
        let log = self.log();
        for opened in &self.dirs.log_dirs {
            let dir = opened.log_dir.path();
            let folders = opened.log_dir.partition_folders().map_err(disk_error(dir))?;
            let is_partition =
                |folder: &PartitionFolder| folder.kind == FolderKind::Live && folder.path != log;
            if folders.iter().any(is_partition) {
                return Ok(Some(dir.to_owned()));
            }
        }
        Ok(None)
    }
}

fn disk_error(path: &Path) -> impl FnOnce(std::io::Error) -> OpenControllerError + use<> {
    let path = path.to_owned();
    move |error| OpenControllerError::Disk { path, error }
}

impl ControllerThread {
    /// Gives up the lead, closes the log, and has everything acted on that was committed.
    pub fn stop(self) {
        self.controller.stop();
        // A panic of the thread has halted the node.
        let _ = self.thread.join();
        if let Some(ensemble) = self.ensemble {
            ensemble.stop();
        }
        self.loader.stop();
    }
}
