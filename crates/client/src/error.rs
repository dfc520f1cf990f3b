//! What can go wrong between this client and a cluster.

use std::sync::Arc;
use std::time::Duration;

use model::acl::{Operation, Resource, ResourceType};
use model::{ErrorCode, TopicPartition};
use wire::{DecodeError, EncodeError};

use crate::serdes::{Part, SerdeError};
use crate::setting::SettingError;

/// An error that a broker answered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.text())]
pub struct BrokerError {
    /// The code.
    pub code: ErrorCode,
    /// What the broker says about it, where the API has room for that.
    pub message: Option<String>,
}

impl BrokerError {
    /// An error from its number on the wire; `None` for "no error". Numbers of later brokers become
    /// `UNKNOWN_SERVER_ERROR`, and the message keeps the number.
    pub fn from_code(code: i16, message: Option<&str>) -> Option<BrokerError> {
        let (code, message) = match ErrorCode::from_code(code) {
            Some(ErrorCode::None) => return None,
            Some(known) => (known, message.filter(|text| !text.is_empty()).map(str::to_owned)),
            None => (
                ErrorCode::UnknownServerError,
                Some(format!("error {code}, which this client does not know")),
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

    /// Whether it was refused for want of a right.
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
const NEEDS: &str = "not allowed without the right ";

/// The rights that a refusal may be about, for where the call has not named one.
fn rights_behind(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::TopicAuthorizationFailed => {
            "on a topic it takes Describe to see it, Read to consume, Write to produce, Create or Delete to do that, \
             Alter for more partitions, DescribeConfigs or AlterConfigs for its settings"
        }
        ErrorCode::GroupAuthorizationFailed => {
            "on a group it takes Describe to see it, Read to be a member or to set offsets, Delete to delete it or \
             offsets, DescribeConfigs or AlterConfigs for its settings"
        }
        ErrorCode::ClusterAuthorizationFailed => {
            "on the cluster it takes Describe to look, Alter to change, DescribeConfigs or AlterConfigs for settings \
             and quotas"
        }
        ErrorCode::TransactionalIdAuthorizationFailed => {
            "on a transactional id it takes Describe to see it, Write to use it"
        }
        ErrorCode::DelegationTokenAuthorizationFailed => {
            "a token for another takes CreateTokens on that user"
        }
        _ => return None,
    })
}

impl From<ErrorCode> for BrokerError {
    fn from(code: ErrorCode) -> BrokerError {
        BrokerError { code, message: None }
    }
}

/// Why a call failed. Cheap to clone: one failure may be the answer to many records.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ClientError {
    /// No broker could be connected to.
    #[error("no broker answers: {0}; is one running there?")]
    Unreachable(Arc<str>),
    /// The connection ended, with requests on it unanswered.
    #[error("the connection to {address} ended: {reason}")]
    Disconnected {
        /// The broker's address.
        address: Arc<str>,
        /// Why.
        reason: Arc<str>,
    },
    /// A login or a certificate was refused, by either side, or the listener wants one. Trying again does not help.
    #[error("authentication with {address} failed: {reason}")]
    Authentication {
        /// The broker's address.
        address: Arc<str>,
        /// Why.
        reason: Arc<str>,
    },
    /// An answer, or what was waited for, did not come in time.
    #[error("{what} took longer than {} ms", .after.as_millis())]
    TimedOut {
        /// What was waited for.
        what: Arc<str>,
        /// How long.
        after: Duration,
    },
    /// Broker and client have no version of an API in common.
    #[error("the broker at {address} does not serve {api} at a version this client speaks")]
    UnsupportedApi {
        /// The broker's address.
        address: Arc<str>,
        /// The API's name.
        api: &'static str,
    },
    /// A broker refused.
    #[error("{what}: {error}")]
    Broker {
        /// What was asked for.
        what: Arc<str>,
        /// The answer.
        error: BrokerError,
    },
    /// An answer that is not what the protocol says.
    #[error("{api} answered what cannot be read: {reason}")]
    Malformed {
        /// The API's name.
        api: &'static str,
        /// What is wrong.
        reason: Arc<str>,
    },
    /// A request that has no form on the wire.
    #[error("{api} cannot be sent: {error}")]
    Unencodable {
        /// The API's name.
        api: &'static str,
        /// What is wrong.
        error: EncodeError,
    },
    /// A record that no request can hold.
    #[error("a record of {bytes} bytes does not fit in a request of {limit} bytes; raise max.request.size")]
    RecordTooLarge {
        /// The record's size.
        bytes: usize,
        /// The largest request.
        limit: usize,
    },
    /// A key or a value that has no bytes. Its record was not taken.
    #[error("the {part} of a record for `{topic}` cannot be written: {cause}")]
    Unwritable {
        /// The topic.
        topic: Arc<str>,
        /// Which of the two.
        part: Part,
        /// Why.
        cause: Arc<SerdeError>,
    },
    /// A key or a value that could not be read as the type that was asked for.
    #[error(
        "the {part} at offset {offset} of partition {} of `{}` cannot be read: {cause}",
        .partition.partition,
        .partition.topic
    )]
    Unreadable {
        /// The record's partition.
        partition: TopicPartition,
        /// Its offset.
        offset: i64,
        /// Which of the two.
        part: Part,
        /// Why.
        cause: Arc<SerdeError>,
    },
    /// Records that a consumer has read are no longer in the log, as after an unclean election. Told only where
    /// `auto.offset.reset` is `none`; any other consumer goes back by itself.
    #[error(
        "{partition} was read up to offset {position}, but its leader has lost the records from {diverges_at} on; seek to {diverges_at} to read what it has there now"
    )]
    LogTruncated {
        /// The partition.
        partition: TopicPartition,
        /// Where the consumer is.
        position: i64,
        /// The first offset at which the log is known to differ from what was read.
        diverges_at: i64,
    },
    /// A setting that cannot be taken.
    #[error(transparent)]
    Setting(#[from] SettingError),
    /// A call that cannot succeed as things are: the text says what would be right.
    #[error("{0}")]
    Refused(Arc<str>),
    /// The transaction cannot be committed, for this reason.
    #[error("{0}; abort the transaction, then begin the next")]
    MustAbort(Arc<ClientError>),
    /// The transactional producer can do nothing more, for this reason.
    #[error("{0}; this producer cannot go on, make a new one")]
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

    /// The broker's code, where it was a broker that refused.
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

    /// Whether the transaction has failed, and the producer can go on after
    /// [`abort_transaction`](crate::Producer::abort_transaction).
    pub fn requires_abort(&self) -> bool {
        matches!(self, ClientError::MustAbort(_))
    }

    /// Whether the transactional producer can do nothing more. A new one with its id ends the transaction it left.
    pub fn is_fatal(&self) -> bool {
        matches!(self, ClientError::Fatal(_))
    }

    /// Whether the work has passed to somebody else: another producer has the transactional id, the coordinator took it
    /// away when a transaction timed out, or the group no longer knows the member. In a transaction such an error also
    /// [is fatal](ClientError::is_fatal) or [requires an abort](ClientError::requires_abort).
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

    /// Whether the same call may succeed a little later.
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
        message: Some("no broker leads it at present".to_owned()),
    };
    ClientError::broker("finding its leader", error)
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
            "not allowed without the right Write on topic `t` (TOPIC_AUTHORIZATION_FAILED)"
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
