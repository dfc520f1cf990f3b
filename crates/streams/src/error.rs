//! Why a topology cannot be built, or does not go on.

use std::sync::Arc;

use client::{ClientError, SerdeError};

use crate::record::Origin;

/// The result of everything in this crate.
pub type Result<T = (), E = StreamsError> = std::result::Result<T, E>;

/// What went wrong, and what would be right.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StreamsError {
    /// The topology, or a setting, is wrong: nothing was run.
    #[error("{0}")]
    Invalid(String),
    /// A key or a value has no bytes, or bytes are not of their type.
    #[error("{what}: {cause}")]
    Serde {
        /// What was to be read or written.
        what: String,
        /// Why it cannot.
        cause: Box<SerdeError>,
    },
    /// A processor gave up on a record.
    #[error("{0}")]
    Application(Box<dyn std::error::Error + Send + Sync>),
    /// A record was not processed.
    #[error("the record at {origin} was not processed: {cause}")]
    Record {
        /// Where it lies.
        origin: Box<Origin>,
        /// Why.
        cause: Box<StreamsError>,
    },
    /// Local state cannot be read or written. The changelogs have all of it.
    #[error("{0}")]
    State(String),
    /// State cannot be queried here or now: ask again, or ask another instance.
    #[error("{0}")]
    Unavailable(String),
    /// A thread has panicked, or cannot be started.
    #[error("{0}")]
    Thread(String),
    /// The instance has ended with this error, which others were told too.
    #[error(transparent)]
    Ended(Arc<StreamsError>),
    /// The cluster refuses, or does not answer.
    #[error(transparent)]
    Client(Box<ClientError>),
}

impl StreamsError {
    /// An error of the application's own, for a processor to return.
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
