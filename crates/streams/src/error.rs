//! Why a topology cannot be built, or does not go on.

use std::fmt;
use std::sync::Arc;

use client::{ClientError, ConsumerRecord, SerdeError, TopicPartition};

/// The result type of this crate.
pub type Result<T = (), E = StreamsError> = std::result::Result<T, E>;

/// The error type of this crate.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StreamsError {
    /// The topology or the configuration is invalid.
    #[error("{0}")]
    Invalid(String),
    /// A key or value cannot be serialized or deserialized.
    #[error("{what}: {cause}")]
    Serde {
        /// The operation that failed.
        what: String,
        /// The underlying error.
        cause: Box<SerdeError>,
    },
    /// A processor returned an application error.
    #[error("{0}")]
    Application(Box<dyn std::error::Error + Send + Sync>),
    /// Processing a record failed.
    #[error("failed to process the record at {origin}: {cause}")]
    Record {
        /// The record's partition and offset.
        origin: Box<Origin>,
        /// The underlying error.
        cause: Box<StreamsError>,
    },
    /// Local state cannot be read or written. It can be restored from the changelogs.
    #[error("{0}")]
    State(String),
    /// The store cannot be queried on this instance now. Retry, or query another instance.
    #[error("{0}")]
    Unavailable(String),
    /// A thread panicked or could not be started.
    #[error("{0}")]
    Thread(String),
    /// The instance has stopped with this error, which is shared among all callers.
    #[error(transparent)]
    Ended(Arc<StreamsError>),
    /// The cluster rejected a request or is unreachable.
    #[error(transparent)]
    Client(Box<ClientError>),
}

impl StreamsError {
    /// Wraps an application error, for a processor to return.
    pub fn application(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> StreamsError {
        StreamsError::Application(error.into())
    }

    pub(crate) fn invalid(words: impl Into<String>) -> StreamsError {
        StreamsError::Invalid(words.into())
    }

    /// This as the reason why a record was not processed.
    pub(crate) fn at(self, origin: Origin) -> StreamsError {
        StreamsError::Record {
            origin: Box::new(origin),
            cause: Box::new(self),
        }
    }

    /// Whether the record is to blame: one that meets a failing disk or registry must not be skipped.
    pub(crate) fn is_the_records(&self) -> bool {
        match self {
            StreamsError::Serde { cause, .. } => matches!(**cause, SerdeError::Null | SerdeError::Invalid(_)),
            StreamsError::Application(_) => true,
            _ => false,
        }
    }
}

impl From<ClientError> for StreamsError {
    fn from(error: ClientError) -> StreamsError {
        StreamsError::Client(Box::new(error))
    }
}

/// The position of an input record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The topic and partition.
    pub partition: TopicPartition,
    /// The offset.
    pub offset: i64,
}

impl Origin {
    pub(crate) fn of(record: &ConsumerRecord) -> Origin {
        Origin {
            partition: record.partition.clone(),
            offset: record.offset,
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "offset {} of {}", self.offset, self.partition)
    }
}
