//! What can go wrong with the metadata log. Each message says what to do, for it may be the last one a node prints.

use std::io;
use std::path::{Path, PathBuf};

use metadata::ApplyError;
use metadata::batch::{ReadError, WriteError};
use model::Offset;
use storage::Shortage;

/// Why the metadata log cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The disk failed.
    #[error("{path}: {error}{}", storage::full_disk_remedy(error))]
    Disk {
        /// The file or folder.
        path: PathBuf,
        /// What happened.
        error: io::Error,
    },
    /// A file says what it cannot mean.
    #[error("{path} is corrupt: {what}")]
    File {
        /// The file.
        path: PathBuf,
        /// What is wrong, and what to do.
        what: String,
    },
    /// The log itself.
    #[error(transparent)]
    Log(#[from] storage::OpenError),
    /// Records that were durable cannot be read: cutting the log there would lose them.
    #[error(
        "the metadata log in {path} is readable only up to offset {readable}, but was synced up to offset \
         {synced}{fault}; restore {path} from a backup: topics created after the readable offset are \
         recorded only there"
    )]
    Lost {
        /// The folder.
        path: PathBuf,
        /// The end of what can be read.
        readable: Offset,
        /// The end of what was durable.
        synced: Offset,
        /// What is wrong there.
        fault: Fault,
    },
    /// The log does not begin where the snapshots end.
    #[error(
        "the metadata log in {path} starts at offset {start}, and no snapshot covers the earlier offsets; \
         restore {path} from a backup"
    )]
    Gap {
        /// The folder.
        path: PathBuf,
        /// Where the log begins.
        start: Offset,
    },
    /// A record that cannot be understood: what comes after it cannot be trusted.
    #[error("cannot read the metadata log in {path}: {error}")]
    Read {
        /// The folder.
        path: PathBuf,
        /// What is wrong.
        error: ReadError,
    },
    /// A record that contradicts the ones before.
    #[error("the metadata log in {path} is inconsistent near offset {offset}: {error}")]
    Apply {
        /// The folder.
        path: PathBuf,
        /// Where.
        offset: Offset,
        /// What is wrong.
        error: ApplyError,
    },
    /// This node may not lead the quorum.
    #[error("{0}")]
    Voters(String),
    /// The cluster uses a level this version does not know.
    #[error(
        "the cluster in {path} uses {feature} level {level}, but this version supports only levels up to \
         {max}: run a newer version"
    )]
    Level {
        /// The folder.
        path: PathBuf,
        /// The feature.
        feature: String,
        /// Its level.
        level: i16,
        /// The highest level known.
        max: i16,
    },
    /// The cluster is from when KRaft was a preview.
    #[error(
        "the cluster in {0} has a metadata.version of Apache Kafka 3.0 to 3.2, which is unsupported; start \
         it with Apache Kafka 3.9, run `kafka-features.sh upgrade --metadata 3.3`, stop it, and start this \
         node again"
    )]
    Preview(PathBuf),
    /// The first records could not be appended.
    #[error(transparent)]
    Write(#[from] LogError),
}

impl OpenError {
    /// Whether the disk is full, and nothing else is wrong.
    pub(crate) fn is_full(&self) -> bool {
        match self {
            OpenError::Disk { error, .. } | OpenError::Log(storage::OpenError::Disk { error, .. }) => {
                Shortage::behind(error) == Some(Shortage::Space)
            }
            OpenError::Write(error) => error.shortage() == Some(Shortage::Space),
            _ => false,
        }
    }
}

/// What is wrong at a place, if it is known; printed as an addition to a sentence.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fault(pub Option<String>);

impl std::fmt::Display for Fault {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.0 {
            Some(what) => write!(f, " ({what})"),
            None => Ok(()),
        }
    }
}

/// Why records are not committed, or upkeep failed. Unless something is lacking that may be there later, the leadership
/// ends with it (rule 109).
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The disk failed.
    #[error("I/O error on the metadata log at {path}: {error}")]
    Disk {
        /// The file or folder.
        path: PathBuf,
        /// What happened.
        error: io::Error,
    },
    /// The log refused the records.
    #[error("cannot append to the metadata log: {0}")]
    Append(#[from] storage::AppendError),
    /// What was refused half-way is still there.
    #[error("cannot truncate the metadata log: {0}")]
    Cut(#[from] storage::ReadError),
    /// What stands in the log, or came from its leader, cannot be read.
    #[error("cannot read metadata records: {0}")]
    Read(ReadError),
    /// Going on could lose what is committed.
    #[error("{0}")]
    Quorum(String),
    /// The records do not fit their format.
    #[error("cannot encode metadata records: {0}")]
    Write(#[from] WriteError),
}

impl LogError {
    /// What was lacking, where nothing else is wrong: the log is as it was before, and goes on once it is there (rules 110
    /// and 111).
    pub fn shortage(&self) -> Option<Shortage> {
        match self {
            LogError::Disk { error, .. }
            | LogError::Append(storage::AppendError::Disk(error))
            | LogError::Cut(storage::ReadError::Disk(error)) => Shortage::behind(error),
            LogError::Append(_)
            | LogError::Cut(_)
            | LogError::Read(_)
            | LogError::Quorum(_)
            | LogError::Write(_) => None,
        }
    }
}

pub(crate) fn disk(path: &Path) -> impl Fn(io::Error) -> OpenError + '_ {
    move |error| OpenError::Disk {
        path: path.to_owned(),
        error,
    }
}

pub(crate) fn log_disk(path: &Path) -> impl Fn(io::Error) -> LogError + '_ {
    move |error| LogError::Disk {
        path: path.to_owned(),
        error,
    }
}
