//! `quorum recover`, behind the command: the directories of stopped nodes are locked and read, and those of this machine
//! changed. What is decided, and how a log is exchanged, is `quorum::recovery`'s.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use broker_config::storage_dirs::{StorageDirsError, is_formatted, open_dir, random_uuid};
use broker_config::{NodeConfig, VoterAddress};
use model::{BrokerId, Uuid};
pub use quorum::Generation;
use quorum::recovery::{self, RecoveryError};
pub use quorum::recovery::{EPOCH_LEAP, LogCopy, Recovery};
use quorum::{Voter, VoterEndpoint};
use storage::{Disk, LogDir, is_left_in_order};

use crate::metadata::registration;

/// Why nothing was recovered, or not every node. The same command may be given again.
#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    /// What was asked for cannot be.
    #[error("{0}")]
    Asked(String),
    /// A directory is in use, or cannot be opened.
    #[error(transparent)]
    Directory(#[from] StorageDirsError),
    /// A metadata log cannot be read.
    #[error(transparent)]
    Read(#[from] quorum::OpenError),
    /// There is no plan.
    #[error(transparent)]
    Plan(#[from] RecoveryError),
    /// The new log cannot be written.
    #[error(transparent)]
    Write(#[from] quorum::LogError),
}

/// A stopped node, or a copy of the directory with its metadata log; locked.
pub struct Survivor {
    /// What its log holds.
    pub copy: LogCopy,
    /// Its settings; `None` for a copy, which is only read.
    pub config: Option<NodeConfig>,
    cluster_id: String,
    directory_id: Option<Uuid>,
    dir: LogDir,
}

impl Survivor {
    /// A node of this machine.
    pub fn of_node(disk: &Arc<dyn Disk>, config: NodeConfig) -> Result<Survivor, RecoverError> {
        let mut survivor = Survivor::of_copy(disk, &config.metadata_log_dir)?;
        if survivor.copy.node != config.node_id {
            return Err(RecoverError::Directory(StorageDirsError::Node {
                path: config.metadata_log_dir,
                found: survivor.copy.node,
                expected: config.node_id,
            }));
        }
        let copy = &mut survivor.copy;
        let is_in_order = |dir: &PathBuf| is_left_in_order(&**disk, dir).unwrap_or(false);
        copy.is_stopped_in_order = config.log_dirs.iter().all(is_in_order);
        if copy.voters.is_empty() {
            copy.voters = config.quorum.voters.iter().map(configured).collect();
        }
        survivor.config = Some(config);
        Ok(survivor)
    }

    /// A directory with `meta.properties` and the metadata log of a node elsewhere.
    pub fn of_copy(disk: &Arc<dyn Disk>, path: &Path) -> Result<Survivor, RecoverError> {
        let unformatted = || RecoverError::Asked(format!("{} has no meta.properties", path.display()));
        if !is_formatted(&**disk, path)? {
            return Err(unformatted());
        }
        let dir = open_dir(disk, path)?;
        let meta = dir.meta_properties().map_err(StorageDirsError::Open)?;
        let meta = meta.ok_or_else(unformatted)?;
        let mut copy = LogCopy::read(&**disk, path, meta.node_id)?;
        copy.is_stopped_in_order = is_left_in_order(&**disk, path).unwrap_or(false);
        Ok(Survivor {
            copy,
            config: None,
            cluster_id: meta.cluster_id,
            directory_id: meta.directory_id,
            dir,
        })
    }

    /// The directory with its metadata log.
    pub fn path(&self) -> &Path {
        self.dir.path()
    }

    /// Whether it is of a generation already, and has heard of no later one.
    pub fn is_of(&self, generation: &Generation) -> bool {
        let marks = &self.copy.marks;
        marks.generation.as_ref() == Some(generation) && marks.superseded_by.is_none()
    }

    /// Whether it may join a generation.
    pub fn check_join(&self, generation: &Generation) -> Result<(), RecoverError> {
        let (node, marks) = (self.copy.node, &self.copy.marks);
        let mut known = marks.generation.iter().chain(&marks.superseded_by);
        if let Some(later) = known.find(|known| known.supersedes(Some(generation))) {
            let why = format!("node {node} has seen a later recovery; use --join {later}");
            return Err(RecoverError::Asked(why));
        }
        let is_static = self
            .config
            .as_ref()
            .is_some_and(|it| !it.quorum.voters.is_empty());
        if is_static && node.0 == generation.voter.id && !self.is_of(generation) {
            return Err(RecoverError::Asked(format!(
                "node {node} has the id of the recovered voter but not its log; list the controllers in \
                 controller.quorum.bootstrap.servers instead of controller.quorum.voters"
            )));
        }
        Ok(())
    }

    /// Sets its metadata log aside for an empty one of a generation. Yields where the old one is kept.
    pub fn join(&self, generation: &Generation, now_ms: i64) -> Result<Option<PathBuf>, RecoverError> {
        self.check_join(generation)?;
        let disk = &**self.dir.disk();
        Ok(recovery::join(
            disk,
            self.path(),
            self.copy.node,
            generation,
            now_ms,
        )?)
    }

    /// Makes it the one voter. Yields where its old log is kept.
    pub fn lead(&self, recovery: &Recovery, now_ms: i64) -> Result<Option<PathBuf>, RecoverError> {
        Ok(recovery.write(&**self.dir.disk(), self.path(), now_ms)?)
    }

    /// It as a voter, where it is a controller of this machine: under the address by which the others know it, if they do.
    fn voter(&self) -> Option<Voter> {
        let config = self
            .config
            .as_ref()
            .filter(|config| config.roles.is_controller())?;
        let mut voter = registration::voter(config, &config.advertised_controllers, self.directory_id?);
        voter.endpoints.truncate(1);
        let known = self.copy.voters.iter().find(|known| known.id == voter.id);
        let (own, known) = (
            voter.endpoints.first_mut()?,
            known.and_then(|it| it.endpoints.first()),
        );
        if let Some(known) = known {
            (own.host, own.port) = (known.host.clone(), known.port);
        }
        Some(voter)
    }
}

fn configured(voter: &VoterAddress) -> Voter {
    Voter {
        id: voter.id.0,
        directory_id: Uuid::ZERO,
        endpoints: vec![VoterEndpoint {
            name: wire::Str::new(),
            host: voter.address.host.as_str().into(),
            port: voter.address.port,
        }],
    }
}

/// Refuses nodes of several clusters, and a node that is named twice.
pub fn check_together(survivors: &[Survivor]) -> Result<(), RecoverError> {
    for (place, one) in survivors.iter().enumerate() {
        for other in survivors.iter().take(place) {
            let what = match (
                one.cluster_id == other.cluster_id,
                one.copy.node == other.copy.node,
            ) {
                (false, _) => "different clusters",
                (true, true) => "the same node",
                (true, false) => continue,
            };
            let (one, other) = (one.path().display(), other.path().display());
            return Err(RecoverError::Asked(format!("{one} and {other} belong to {what}")));
        }
    }
    Ok(())
}

/// The node whose copy is the best.
pub fn best(survivors: &[Survivor]) -> Option<BrokerId> {
    let copies: Vec<&LogCopy> = survivors.iter().map(|survivor| &survivor.copy).collect();
    recovery::best(&copies).map(|copy| copy.node)
}

/// Plans to go on from the copy of a node. Unless one is named, the voter is that node if it can be, else the first
/// controller.
pub fn plan(
    survivors: &[Survivor],
    from: BrokerId,
    voter: Option<BrokerId>,
) -> Result<Recovery, RecoverError> {
    let asked = |why: &str| RecoverError::Asked(why.to_owned());
    let of = |id: BrokerId| survivors.iter().find(|survivor| survivor.copy.node == id);
    let source =
        of(from).ok_or_else(|| asked("--from does not match the node id of any --config or --copy"))?;
    let voter = match voter {
        Some(id) => of(id).and_then(Survivor::voter),
        None => source
            .voter()
            .or_else(|| survivors.iter().find_map(Survivor::voter)),
    };
    let voter = voter.ok_or_else(|| {
        asked(
            "the voter must be a controller given with --config; run this command on a controller, with \
             --copy if another node has a more complete log; if no controller is left, format a new one with \
             --no-initial-controllers and the cluster id",
        )
    })?;
    let copies: Vec<&LogCopy> = survivors.iter().map(|survivor| &survivor.copy).collect();
    let id = random_uuid().map_err(StorageDirsError::Entropy)?;
    let recovery = Recovery::plan(&copies, &source.copy, voter, id)?;
    // The name is read again at each start.
    if recovery.generation.to_string().parse::<Generation>().as_ref() != Ok(&recovery.generation) {
        return Err(asked(
            "the voter's listener and host must be plain names without a slash",
        ));
    }
    Ok(recovery)
}
