//! What can go wrong between this client and a cluster.

use std::sync::Arc;
use std::time::Duration;

use model::acl::{Operation, Resource, ResourceType};
use model::{ErrorCode, TopicPartition};
use wire::{DecodeError, EncodeError};

use crate::serdes::{Part, SerdeError};
use crate::setting::SettingError;

/// An error that a broker returned.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.text())]
pub struct BrokerError {
    /// The error code.
    pub code: ErrorCode,
    /// The broker's error message, if the API carries one.
    pub message: Option<String>,
}

impl BrokerError {
    /// Converts an error code from the wire protocol; `None` for `NONE`. An unknown code becomes
    /// `UNKNOWN_SERVER_ERROR`, with the number in the message.
    pub fn from_code(code: i16, message: Option<&str>) -> Option<BrokerError> {
        let (code, message) = match ErrorCode::from_code(code) {
            Some(ErrorCode::None) => return None,
            Some(known) => (known, message.filter(|text| !text.is_empty()).map(str::to_owned)),
            None => (
                ErrorCode::UnknownServerError,
                Some(format!("unknown error code {code}")),
            ),
        };
        Some(BrokerError { code, message })
    }

    /// `Ok` for "no error".
    pub(crate) fn check(code: i16, message: Option<&str>) -> Result<(), BrokerError> {
        BrokerError::from_code(code, message).map_or(Ok(()), Err)
    }

    /// Where this is a refusal for want of a right on such a resource, says which: brokers do not.
    pub(crate) fn needing(mut self, operation: Operation, resource: Resource<'_>) -> BrokerError {
        let name = resource.name;
        let on = match (self.code, resource.kind) {
            (ErrorCode::TopicAuthorizationFailed, ResourceType::Topic) => format!("topic `{name}`"),
            (ErrorCode::GroupAuthorizationFailed, ResourceType::Group) => format!("group `{name}`"),
            (ErrorCode::ClusterAuthorizationFailed, ResourceType::Cluster) => "the cluster".to_owned(),
            (ErrorCode::TransactionalIdAuthorizationFailed, ResourceType::TransactionalId) => {
                format!("transactional id `{name}`")
            }
            _ => return self,
        };
        self.message = Some(format!("{NEEDS}{operation:?} on {on}"));
        self
    }

    /// The same for a producer id, which is given to whoever may write somewhere.
    pub(crate) fn needing_any_topic(mut self) -> BrokerError {
        self.message = Some(format!("{NEEDS}Write on a topic"));
        self
    }

    /// Returns whether this is an authorization failure.
    pub fn is_denial(&self) -> bool {
        rights_behind(self.code).is_some()
    }

    fn text(&self) -> String {
        let said = match &self.message {
            Some(message) => format!("{message} ({})", self.code),
            None => self.code.name().to_owned(),
        };
        match rights_behind(self.code) {
            Some(rights) if !said.starts_with(NEEDS) => format!("{said}; {rights}"),
            _ => said,
        }
    }
}

/// How a message begins that names the one right which is missing.
const NEEDS: &str = "not authorized: needs ";

/// The rights that a refusal may be about, for where the call has not named one.
fn rights_behind(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::TopicAuthorizationFailed => {
            "topic ACLs: Describe to view, Read to consume, Write to produce, Create to create, Delete to \
             delete, Alter to add partitions, DescribeConfigs or AlterConfigs for configuration"
        }
        ErrorCode::GroupAuthorizationFailed => {
            "group ACLs: Describe to view, Read to join or commit offsets, Delete to delete the group or \
             its offsets, DescribeConfigs or AlterConfigs for configuration"
        }
        ErrorCode::ClusterAuthorizationFailed => {
            "cluster ACLs: Describe to view, Alter to change, DescribeConfigs or AlterConfigs for \
             configuration and quotas"
        }
        ErrorCode::TransactionalIdAuthorizationFailed => {
            "transactional id ACLs: Describe to view, Write to use"
        }
        ErrorCode::DelegationTokenAuthorizationFailed => {
            "creating a token for another user requires CreateTokens on that user"
        }
        _ => return None,
    })
}

impl From<ErrorCode> for BrokerError {
    fn from(code: ErrorCode) -> BrokerError {
        BrokerError { code, message: None }
    }
}

/// The error type of client calls. Cheap to clone, because one failure can apply to many records.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ClientError {
    /// No broker is reachable.
    #[error("no broker is reachable: {0}; check the address and that the broker is running")]
    Unreachable(Arc<str>),
    /// The connection closed with requests in flight.
    #[error("disconnected from {address}: {reason}")]
    Disconnected {
        /// The broker's address.
        address: Arc<str>,
        /// The cause.
        reason: Arc<str>,
    },
    /// Either side rejected the credentials or a certificate, or the listener requires authentication. Not
    /// retriable.
    #[error("authentication with {address} failed: {reason}")]
    Authentication {
        /// The broker's address.
        address: Arc<str>,
        /// The cause.
        reason: Arc<str>,
    },
    /// A request or operation timed out.
    #[error("{what} timed out after {} ms", .after.as_millis())]
    TimedOut {
        /// The operation that timed out.
        what: Arc<str>,
        /// The timeout.
        after: Duration,
    },
    /// The broker and the client support no common version of an API.
    #[error("the broker at {address} supports no version of {api} that this client supports")]
    UnsupportedApi {
        /// The broker's address.
        address: Arc<str>,
        /// The API's name.
        api: &'static str,
    },
    /// A broker returned an error.
    #[error("{what}: {error}")]
    Broker {
        /// The operation that failed.
        what: Arc<str>,
        /// The broker's error.
        error: BrokerError,
    },
    /// A response violates the protocol.
    #[error("malformed {api} response: {reason}")]
    Malformed {
        /// The API's name.
        api: &'static str,
        /// The cause.
        reason: Arc<str>,
    },
    /// A request cannot be encoded.
    #[error("cannot encode the {api} request: {error}")]
    Unencodable {
        /// The API's name.
        api: &'static str,
        /// The cause.
        error: EncodeError,
    },
    /// A record exceeds `max.request.size`.
    #[error("a record of {bytes} bytes exceeds the limit of {limit} bytes; increase max.request.size")]
    RecordTooLarge {
        /// The record size in bytes.
        bytes: usize,
        /// The maximum request size in bytes.
        limit: usize,
    },
    /// A key or value cannot be serialized. The record was not sent.
    #[error("cannot serialize the {part} of a record for topic `{topic}`: {cause}")]
    Unwritable {
        /// The topic.
        topic: Arc<str>,
        /// Whether the key or the value failed.
        part: Part,
        /// The cause.
        cause: Arc<SerdeError>,
    },
    /// A key or value cannot be deserialized as the requested type.
    #[error("cannot deserialize the {part} at offset {offset} of {partition}: {cause}")]
    Unreadable {
        /// The record's partition.
        partition: TopicPartition,
        /// The record's offset.
        offset: i64,
        /// Whether the key or the value failed.
        part: Part,
        /// The cause.
        cause: Arc<SerdeError>,
    },
    /// The log was truncated below the consumer's position, for example after an unclean leader election.
    /// Returned only if `auto.offset.reset` is `none`; otherwise the consumer seeks back automatically.
    #[error(
        "log truncation detected in {partition}: the position is {position}, but the leader's log diverges \
         at offset {diverges_at}; seek to {diverges_at} to continue"
    )]
    LogTruncated {
        /// The partition.
        partition: TopicPartition,
        /// The consumer's position.
        position: i64,
        /// The first offset at which the log is known to differ from what was read.
        diverges_at: i64,
    },
    /// The configuration is invalid.
    #[error(transparent)]
    Setting(#[from] SettingError),
    /// The call is invalid in the current state or with these arguments. The message says how to fix it.
    #[error("{0}")]
    Refused(Arc<str>),
    /// The transaction failed with this cause, and must be aborted.
    #[error("{0}; abort the transaction, then begin a new one")]
    MustAbort(Arc<ClientError>),
    /// The transactional producer failed with this cause, and cannot be used again.
    #[error("{0}; this error is fatal, create a new producer")]
    Fatal(Arc<ClientError>),
    /// The producer or consumer was closed.
    #[error("already closed")]
    Closed,
}

impl ClientError {
    /// A refusal by a broker, with what was asked for.
    pub(crate) fn broker(what: impl AsRef<str>, error: BrokerError) -> ClientError {
        ClientError::Broker {
            what: what.as_ref().into(),
            error,
        }
    }

    pub(crate) fn malformed(api: &'static str, error: &DecodeError) -> ClientError {
        ClientError::Malformed {
            api,
            reason: error.to_string().into(),
        }
    }

    pub(crate) fn refused(text: impl AsRef<str>) -> ClientError {
        ClientError::Refused(text.as_ref().into())
    }

    /// Returns the error code, if a broker returned the error.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            ClientError::Broker { error, .. } => Some(error.code),
            ClientError::MustAbort(cause) | ClientError::Fatal(cause) => cause.code(),
            _ => None,
        }
    }

    /// This as the end of a producer.
    pub(crate) fn fatal(self) -> ClientError {
        match self {
            ClientError::MustAbort(cause) | ClientError::Fatal(cause) => ClientError::Fatal(cause),
            cause => ClientError::Fatal(cause.into()),
        }
    }

    /// Returns whether the transaction has failed and the producer can continue after
    /// [`abort_transaction`](crate::Producer::abort_transaction).
    pub fn requires_abort(&self) -> bool {
        matches!(self, ClientError::MustAbort(_))
    }

    /// Returns whether the transactional producer is unusable. A new producer with the same id completes or
    /// aborts the transaction that it left open.
    pub fn is_fatal(&self) -> bool {
        matches!(self, ClientError::Fatal(_))
    }

    /// Returns whether this producer or member was fenced: another producer uses the transactional id, the
    /// coordinator bumped the epoch after a transaction timeout, or the member is no longer in its group. In
    /// a transaction, such an error also [is fatal](ClientError::is_fatal) or
    /// [requires an abort](ClientError::requires_abort).
    pub fn is_fenced(&self) -> bool {
        matches!(
            self.code(),
            Some(
                ErrorCode::ProducerFenced
                    | ErrorCode::InvalidProducerEpoch
                    | ErrorCode::InvalidProducerIdMapping
                    | ErrorCode::FencedInstanceId
                    | ErrorCode::UnknownMemberId
                    | ErrorCode::IllegalGeneration
                    | ErrorCode::FencedMemberEpoch
                    | ErrorCode::StaleMemberEpoch
            )
        )
    }

    /// Returns whether retrying the call may succeed.
    pub fn is_retriable(&self) -> bool {
        match self {
            ClientError::Unreachable(_) | ClientError::Disconnected { .. } | ClientError::TimedOut { .. } => {
                true
            }
            ClientError::Broker { error, .. } => error.code.is_retriable(),
            ClientError::Unwritable { cause, .. } | ClientError::Unreadable { cause, .. } => {
                matches!(**cause, SerdeError::Unavailable(_))
            }
            _ => false,
        }
    }
}

/// What a partition is told to suffer from while the metadata has no leader for it.
pub(crate) fn without_leader() -> ClientError {
    let error = BrokerError {
        code: ErrorCode::LeaderNotAvailable,
        message: Some("the partition has no leader".to_owned()),
    };
    ClientError::broker("finding the partition leader", error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_from_a_later_broker_is_kept_in_the_message() {
        let error = BrokerError::from_code(9999, None).unwrap();
        assert_eq!(error.code, ErrorCode::UnknownServerError);
        assert!(error.to_string().contains("9999"));
        assert_eq!(BrokerError::from_code(0, Some("x")), None);
    }

    #[test]
    fn a_denial_says_which_right_is_missing() {
        let denied = BrokerError::from(ErrorCode::TopicAuthorizationFailed);
        assert!(denied.to_string().contains("Read to consume"), "{denied}");
        assert_eq!(
            denied.clone().needing(Operation::Read, Resource::group("g")),
            denied
        );
        let named = denied.needing(Operation::Write, Resource::topic("t"));
        assert_eq!(
            named.to_string(),
            "not authorized: needs Write on topic `t` (TOPIC_AUTHORIZATION_FAILED)"
        );
        assert!(named.is_denial() && !ClientError::broker("producing", named).is_retriable());
    }

    #[test]
    fn the_brokers_words_come_before_its_code() {
        let error = BrokerError::from_code(36, Some("Topic 't' already exists.")).unwrap();
        assert_eq!(
            error.to_string(),
            "Topic 't' already exists. (TOPIC_ALREADY_EXISTS)"
        );
        assert!(!ClientError::broker("create", error).is_retriable());
    }
}
