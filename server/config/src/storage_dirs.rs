//! The log directories at the start of a node: locked, known to be this node's, and how they were left (rules 93, 103,
//! 104).

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use metadata::image::Broker;
use model::{BrokerEpoch, BrokerId, Uuid};
pub use node::kept::OpenedDir;
use storage::{Disk, LogDir, MetaProperties, OpenError, Shortage};

use crate::config::NodeConfig;
use crate::recipe::Recipe;

const META_PROPERTIES: &str = "meta.properties";
/// Has the id of a directory as long as `meta.properties` must not: Apache Kafka before 3.6 does not start where those files
/// of a node differ.
const OWN_ID: &str = "gracchus-directory-id";

/// Puts the id of a directory where Apache Kafka looks for it, unless it is there.
pub fn publish_id(dir: &OpenedDir) -> Result<(), StorageDirsError> {
    let log_dir = &dir.log_dir;
    let Some(meta) = log_dir.meta_properties()?.filter(|it| it.directory_id.is_none()) else {
        return Ok(());
    };
    let (path, directory_id) = (log_dir.path(), Some(dir.directory_id));
    let written = log_dir.write_meta_properties(&MetaProperties { directory_id, ..meta });
    let removed = written.and_then(|()| log_dir.disk().remove_file_if_there(&path.join(OWN_ID)));
    removed.map(drop).map_err(StorageDirsError::at(path))
}

/// What to do about a directory that cannot be used.
pub(crate) fn remedy(error: &std::io::Error) -> &'static str {
    match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => "free up disk space",
        _ if Shortage::behind(error) == Some(Shortage::Descriptors) => {
            "raise the limit of open files (ulimit -n)"
        }
        ErrorKind::PermissionDenied => {
            "give this user access to it with chown (the container image runs as user 1000), or set log.dirs (or \
             --data-dir of `gracchus dev`) to another directory"
        }
        _ => "set log.dirs (or --data-dir of `gracchus dev`) to directories that this user can write to",
    }
}

/// The directories of a node that can be used.
#[derive(Debug)]
pub struct OpenedDirs {
    /// `cluster.id`, the same in all of them.
    pub cluster_id: Arc<str>,
    /// Those of `log.dirs`.
    pub log_dirs: Vec<OpenedDir>,
    /// That of `metadata.log.dir`, usually the first of them.
    pub metadata_dir: OpenedDir,
    /// Those of `log.dirs` that cannot be used, and why: the node does without them.
    pub offline: Vec<StorageDirsError>,
}

impl OpenedDirs {
    /// Those whose ids are not published.
    pub fn nameless(&self) -> Vec<OpenedDir> {
        let lacks_id = |meta: MetaProperties| meta.directory_id.is_none();
        let all = self.log_dirs.iter().chain([&self.metadata_dir]);
        let nameless = all.filter(|dir| {
            dir.log_dir
                .meta_properties()
                .is_ok_and(|meta| meta.is_some_and(lacks_id))
        });
        nameless.cloned().collect()
    }

    /// Calls [`OpenedDir::note_incarnation`] for each log directory.
    pub fn note_incarnation(
        &self,
        incarnation_id: Uuid,
        registered: Option<&Broker>,
    ) -> Result<(), StorageDirsError> {
        self.in_each(|dir| dir.note_incarnation(incarnation_id, registered))
    }

    /// Notes a registration, durably: before anything can count in the life that it names.
    pub fn note_broker_epoch(&self, epoch: BrokerEpoch) -> Result<(), StorageDirsError> {
        self.in_each(|dir| node::directories::begin_serving(&dir.log_dir, Some(epoch)))
    }

    fn in_each(&self, note: impl Fn(&OpenedDir) -> std::io::Result<()>) -> Result<(), StorageDirsError> {
        let mut dirs = self.log_dirs.iter();
        dirs.try_for_each(|dir| note(dir).map_err(StorageDirsError::at(dir.log_dir.path())))
    }
}

/// Why the directories cannot be used. Each says what to do.
#[derive(Debug, thiserror::Error)]
pub enum StorageDirsError {
    /// Nobody formatted it.
    #[error("{} is not formatted: run {}", path.display(), recipe.words(file))]
    NotFormatted {
        /// The directory.
        path: PathBuf,
        /// How it is done.
        recipe: Recipe,
        /// The file of the node's configuration, as far as it is known.
        file: PathBuf,
    },
    /// Nothing is there, and other directories of this node are formatted: what it held is most likely elsewhere.
    #[error(
        "{} has no meta.properties, but other directories of this node do; check that it exists and is \
         mounted, or format it as a new directory with `gracchus storage format --ignore-formatted`",
        .0.display()
    )]
    Missing(PathBuf),
    /// Only ZooKeeper knows what its partitions are.
    #[error(
        "{} belongs to a ZooKeeper-mode Apache Kafka broker; import that cluster with `gracchus import \
         zookeeper`, or migrate it to KRaft with Apache Kafka 3.9 first",
        .0.display()
    )]
    OfZooKeeper(PathBuf),
    /// It cannot be opened, or another process has it.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// Its identity cannot be written, or the mark of its last end not removed.
    #[error("{}: {error}; {}", path.display(), remedy(error))]
    Disk {
        /// The directory.
        path: PathBuf,
        /// What happened.
        error: std::io::Error,
    },
    /// It belongs to another node.
    #[error(
        "{} belongs to node {found}, but this is node {expected}: check node.id and log.dirs",
        path.display()
    )]
    Node {
        /// The directory.
        path: PathBuf,
        /// Its node.
        found: BrokerId,
        /// This node.
        expected: BrokerId,
    },
    /// It belongs to another cluster.
    #[error(
        "{} belongs to cluster {found}, but {} belongs to cluster {expected}: check log.dirs",
        path.display(),
        first.display()
    )]
    Cluster {
        /// The directory.
        path: PathBuf,
        /// Its cluster.
        found: String,
        /// Another directory.
        first: PathBuf,
        /// The cluster of that one.
        expected: String,
    },
    /// It is a copy of another one.
    #[error(
        "{} has the same directory.id as another log directory; remove the duplicate from log.dirs",
        .0.display()
    )]
    Copy(PathBuf),
    /// The system gives no random numbers.
    #[error("cannot get random numbers from the operating system: {0}")]
    Entropy(#[from] getrandom::Error),
}

impl StorageDirsError {
    /// Makes a failure of the disk one of this directory.
    pub fn at(path: &Path) -> impl Fn(std::io::Error) -> StorageDirsError + '_ {
        move |error| StorageDirsError::Disk {
            path: path.to_owned(),
            error,
        }
    }

    fn not_formatted(config: &NodeConfig, path: &Path) -> StorageDirsError {
        StorageDirsError::NotFormatted {
            path: path.to_owned(),
            recipe: Recipe::of(config),
            file: PathBuf::from("FILE"),
        }
    }

    /// Has its advice name the file that the configuration was read from.
    pub fn name_file(&mut self, name: &Path) {
        if let StorageDirsError::NotFormatted { file, .. } = self {
            name.clone_into(file);
        }
    }
}

/// A directory that is locked and known to be this node's, and what it says of itself.
type Known = (Arc<LogDir>, MetaProperties);

/// Opens the directories that a configuration names. One that cannot be used keeps the others from nothing, unless it has
/// the metadata log, or nobody could say whose records are the right ones. In what is not this node's nothing changes.
pub fn open_log_dirs(disk: &Arc<dyn Disk>, config: &NodeConfig) -> Result<OpenedDirs, StorageDirsError> {
    let mut known: Vec<Known> = Vec::new();
    let mut offline = Vec::new();
    for path in paths(config) {
        let locked = lock(disk, config, path).map_err(|error| match error {
            StorageDirsError::NotFormatted { path, .. } if is_any_formatted(&**disk, config) => {
                StorageDirsError::Missing(path)
            }
            error => error,
        });
        match locked.and_then(|dir| check_identity(config, &known, dir)) {
            Ok(dir) => known.push(dir),
            Err(error @ StorageDirsError::Copy(_)) => return Err(error),
            Err(error) if path == config.metadata_log_dir => return Err(error),
            Err(error) => offline.push(error),
        }
    }
    let cluster_id = known.first().map(|(_, meta)| Arc::from(&*meta.cluster_id));
    let mut opened = Vec::new();
    for (log_dir, meta) in known {
        let is_needed = log_dir.path() == config.metadata_log_dir;
        match open_known(config, log_dir, &meta) {
            Ok(dir) => opened.push(dir),
            Err(error) if is_needed => return Err(error),
            Err(error) => offline.push(error),
        }
    }
    // `paths` names it first, and without it there was an error.
    let (Some(metadata_dir), Some(cluster_id)) = (opened.first().cloned(), cluster_id) else {
        return Err(StorageDirsError::not_formatted(config, &config.metadata_log_dir));
    };
    let is_log_dir = |dir: &OpenedDir| config.log_dirs.iter().any(|path| path == dir.log_dir.path());
    let log_dirs: Vec<_> = opened.into_iter().filter(is_log_dir).collect();
    if log_dirs.is_empty() && !offline.is_empty() {
        return Err(offline.swap_remove(0));
    }
    Ok(OpenedDirs {
        cluster_id,
        log_dirs,
        metadata_dir,
        offline,
    })
}

/// Opens one directory of a node that runs.
pub fn open_again(
    disk: &Arc<dyn Disk>,
    config: &NodeConfig,
    cluster_id: &str,
    path: &Path,
) -> Result<OpenedDir, StorageDirsError> {
    let (log_dir, meta) = check_identity(config, &[], lock(disk, config, path)?)?;
    if meta.cluster_id != cluster_id {
        return Err(StorageDirsError::Cluster {
            path: path.to_owned(),
            found: meta.cluster_id,
            first: config.metadata_log_dir.clone(),
            expected: cluster_id.to_owned(),
        });
    }
    open_known(config, log_dir, &meta)
}

/// Takes the mark of the last end off, and gives an id to a directory that a broker left which knew none yet (KIP-858).
fn open_known(
    config: &NodeConfig,
    log_dir: Arc<LogDir>,
    meta: &MetaProperties,
) -> Result<OpenedDir, StorageDirsError> {
    let directory_id = meta.directory_id.map_or_else(|| own_id(&log_dir), Ok)?;
    let last_shutdown = log_dir.take_last_shutdown()?;
    let lives = log_dir.lives().map_err(StorageDirsError::at(log_dir.path()))?;
    let opened = OpenedDir {
        lives,
        log_dir,
        directory_id,
        last_shutdown,
    };
    if meta.directory_id.is_none() && paths(config).len() == 1 {
        publish_id(&opened)?;
    }
    Ok(opened)
}

/// The id in [`OWN_ID`]; a new one where there is none.
fn own_id(log_dir: &LogDir) -> Result<Uuid, StorageDirsError> {
    let (disk, path) = (log_dir.disk(), log_dir.path().join(OWN_ID));
    let content = disk.read_if_there(&path).map_err(StorageDirsError::at(&path))?;
    if let Some(id) = content.and_then(|it| String::from_utf8(it).ok()?.parse().ok()) {
        return Ok(id);
    }
    let id = random_uuid()?;
    let written = disk.replace(&path, id.to_string().as_bytes());
    written.map_err(StorageDirsError::at(&path))?;
    Ok(id)
}

/// A broker that was migrated from ZooKeeper has a copy of the metadata log. Without one all partitions would be strays.
fn check_migrated(disk: &dyn Disk, config: &NodeConfig, path: &Path) -> Result<(), StorageDirsError> {
    let content = disk.read(&path.join(META_PROPERTIES));
    if !content.is_ok_and(|content| MetaProperties::is_from_zookeeper(&content)) {
        return Ok(());
    }
    let folder = config
        .metadata_log_dir
        .join(format!("{}-0", model::CLUSTER_METADATA));
    let files = disk.list(&folder).unwrap_or_default();
    match files.iter().any(|file| file.name.ends_with(".log")) {
        true => Ok(()),
        false => Err(StorageDirsError::OfZooKeeper(path.to_owned())),
    }
}

/// Every directory once, that of the metadata log first.
pub(crate) fn paths(config: &NodeConfig) -> Vec<&Path> {
    let others = config
        .log_dirs
        .iter()
        .filter(|path| **path != config.metadata_log_dir);
    std::iter::once(&config.metadata_log_dir)
        .chain(others)
        .map(PathBuf::as_path)
        .collect()
}

fn lock(disk: &Arc<dyn Disk>, config: &NodeConfig, path: &Path) -> Result<Known, StorageDirsError> {
    // Looked at before the lock is taken: a lock leaves a file, and a directory that is not ours is left as it is.
    if !is_formatted(&**disk, path)? {
        return Err(StorageDirsError::not_formatted(config, path));
    }
    check_migrated(&**disk, config, path)?;
    let log_dir = open_dir(disk, path)?;
    match log_dir.meta_properties()? {
        Some(meta) => Ok((Arc::new(log_dir), meta)),
        None => Err(StorageDirsError::not_formatted(config, path)),
    }
}

/// Takes the lock of a directory, made where there is none.
pub fn open_dir(disk: &Arc<dyn Disk>, path: &Path) -> Result<LogDir, StorageDirsError> {
    LogDir::open(disk.clone(), path).map_err(|error| match error {
        OpenError::Disk { error, .. } => StorageDirsError::at(path)(error),
        other => StorageDirsError::Open(other),
    })
}

pub fn is_formatted(disk: &dyn Disk, path: &Path) -> Result<bool, StorageDirsError> {
    let exists = disk.exists(&path.join(META_PROPERTIES));
    exists.map_err(StorageDirsError::at(path))
}

fn is_any_formatted(disk: &dyn Disk, config: &NodeConfig) -> bool {
    paths(config)
        .into_iter()
        .any(|path| is_formatted(disk, path).unwrap_or(false))
}

/// Whether a directory is of this node, of the cluster of those that are known already, and none of them again.
fn check_identity(config: &NodeConfig, known: &[Known], dir: Known) -> Result<Known, StorageDirsError> {
    let (log_dir, meta) = &dir;
    let path = log_dir.path().to_owned();
    if meta.node_id != config.node_id {
        return Err(StorageDirsError::Node {
            path,
            found: meta.node_id,
            expected: config.node_id,
        });
    }
    if let Some((first, expected)) = known
        .first()
        .filter(|(_, first)| first.cluster_id != meta.cluster_id)
    {
        return Err(StorageDirsError::Cluster {
            path,
            found: meta.cluster_id.clone(),
            first: first.path().to_owned(),
            expected: expected.cluster_id.clone(),
        });
    }
    let is_copy = |(_, other): &Known| other.directory_id == meta.directory_id;
    if meta.directory_id.is_some() && known.iter().any(is_copy) {
        return Err(StorageDirsError::Copy(path));
    }
    Ok(dir)
}

/// A new id, such as a format draws for each directory.
pub fn random_uuid() -> Result<Uuid, getrandom::Error> {
    loop {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes)?;
        if let Some(id) = Uuid::from_random_bytes(bytes) {
            return Ok(id);
        }
    }
}

#[cfg(test)]
mod tests {
    use broker_runtime::clock::now_ms;
    use metadata::Delta;
    use metadata::Image;
    use node::kept::Kept;
    use storage::SimDisk;

    use super::*;
    use crate::format::{FormatOptions, format};

    struct Online;

    impl node::directories::DirSlot for Online {
        fn ids(&self) -> impl Iterator<Item = Uuid> {
            std::iter::empty()
        }
        fn is_online(&self) -> bool {
            true
        }
        fn is_given_up(&self) -> bool {
            false
        }
    }

    #[test]
    fn a_process_that_ends_before_it_notes_its_registration_has_kept_what_was_there() {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(3));
        let config = NodeConfig::from_properties(testkit::settings_in(Path::new("/data"), &[])).unwrap();
        format(&disk, &config, &FormatOptions::standalone("cluster"), now_ms()).unwrap();
        let dirs = open_log_dirs(&disk, &config).unwrap();
        let registered = |epoch: i64, incarnation_id: Uuid| {
            let record = wire::internal::metadata_log::RegisterBrokerRecord {
                broker_id: config.node_id.0,
                broker_epoch: epoch,
                incarnation_id,
                log_dirs: dirs.log_dirs.iter().map(|dir| dir.directory_id).collect(),
                ..Default::default()
            };
            let mut image = Image::default();
            image.apply(&record.into(), &mut Delta::default()).unwrap();
            image
        };
        let (first, second, other) = (Uuid([1; 16]), Uuid([2; 16]), Uuid([3; 16]));
        let images = [registered(5, first), registered(9, second), registered(12, other)];
        dirs.note_broker_epoch(BrokerEpoch(5)).unwrap();
        drop(dirs);
        let kept = || {
            let dirs = open_log_dirs(&disk, &config).unwrap();
            images.each_ref().map(|image| {
                Kept::of(
                    &dirs.log_dirs,
                    &[Online],
                    image,
                    config.node_id,
                    config.logs.durability,
                    Vec::new(),
                )
                .since
            })
        };
        assert_eq!(kept(), [Some(BrokerEpoch(5)), None, None]);
        let dirs = open_log_dirs(&disk, &config).unwrap();
        let last = images
            .first()
            .and_then(|image| image.cluster.broker(config.node_id));
        dirs.note_incarnation(second, last).unwrap();
        drop(dirs);
        assert_eq!(kept(), [Some(BrokerEpoch(5)), Some(BrokerEpoch(9)), None]);
    }
}
