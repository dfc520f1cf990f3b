//! What can go wrong between a request and its answer.

use std::sync::Arc;
use std::time::Duration;

use model::ErrorCode;
use wire::{DecodeError, EncodeError};

/// Why a request has no answer. Cheap to clone: the end of a connection is told to everybody who waits on it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// There is no connection, or it ended with requests on it unanswered: nobody knows what became of those.
    #[error("connection to {address} failed: {reason}")]
    Disconnected {
        /// The peer's address.
        address: Arc<str>,
        /// Why.
        reason: Arc<str>,
    },
    /// The answer did not come in time. The connection is given up.
    #[error("{api} request to {address} timed out after {} ms", .after.as_millis())]
    TimedOut {
        /// The API's name.
        api: &'static str,
        /// The peer's address.
        address: Arc<str>,
        /// How long was waited.
        after: Duration,
    },
    /// Both sides have no version of an API in common.
    #[error("the node at {address} supports no compatible version of {api}")]
    UnsupportedApi {
        /// The peer's address.
        address: Arc<str>,
        /// The API's name.
        api: &'static str,
    },
    /// The peer answered the first question of a connection, which versions it serves, with an error:
    /// `REBOOTSTRAP_REQUIRED` when it is not the node that was expected there.
    #[error("ApiVersions request to {address} failed: {code}")]
    Refused {
        /// The peer's address.
        address: Arc<str>,
        /// Its answer; `UNKNOWN_SERVER_ERROR` for a code of a later version.
        code: ErrorCode,
    },
    /// One side does not believe who the other says that it is. Another try would end the same way.
    #[error("authentication with {address} failed: {reason}")]
    Authentication {
        /// The peer's address.
        address: Arc<str>,
        /// Why. It holds no secret.
        reason: Arc<str>,
    },
    /// An answer that is not what the protocol says.
    #[error("malformed {api} response: {error}")]
    Malformed {
        /// The API's name.
        api: &'static str,
        /// What is wrong.
        error: DecodeError,
    },
    /// A request that has no form on the wire.
    #[error("cannot encode {api} request: {error}")]
    Unencodable {
        /// The API's name.
        api: &'static str,
        /// What is wrong.
        error: EncodeError,
    },
}

impl RequestError {
    /// Whether the peer's host is up and nothing listens on the port.
    pub fn is_connection_refused(&self) -> bool {
        matches!(self, RequestError::Disconnected { reason, .. } if **reason == connection_refused())
    }

    pub(super) fn disconnected(address: &Arc<str>, reason: impl ToString) -> RequestError {
        RequestError::Disconnected {
            address: address.clone(),
            reason: reason.to_string().into(),
        }
    }
}

/// The reason of a [`RequestError::Disconnected`] for a refused connection.
pub(super) fn connection_refused() -> String {
    std::io::Error::from(rustix::io::Errno::CONNREFUSED).to_string()
}
