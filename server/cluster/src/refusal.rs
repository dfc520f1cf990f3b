//! Why a request or a part of it failed, as clients are told. Kafka: `ApiError`.

use controller::{
    AclError, AlterConfigsError, BrokerError, ElectionError, ProducerIdError, ReassignmentError, ScramError,
    TopicError, UnregisterControllerError, UpdateFeaturesError,
};
use model::ErrorCode;
use quorum::Unchanged;
use wire::Str;

use crate::metadata::ControllerError;

/// The message of CLUSTER_AUTHORIZATION_FAILED.
pub const CLUSTER_REFUSED: &str = "Cluster authorization failed.";

/// An error code with an optional message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub code: ErrorCode,
    pub message: Option<Str>,
}

impl Refusal {
    /// For who lacks a right to the cluster.
    pub const CLUSTER: Refusal = Refusal::fixed(ErrorCode::ClusterAuthorizationFailed, CLUSTER_REFUSED);

    /// Another broker leads the partition, or this one in another epoch; or there is no such partition.
    pub const NOT_LEADER: Refusal = Refusal {
        code: ErrorCode::NotLeaderOrFollower,
        message: None,
    };

    pub fn new(code: ErrorCode, why: impl ToString) -> Refusal {
        let message = Some(why.to_string().into());
        Refusal { code, message }
    }

    /// With words that are always the same, and take no memory however often they are said.
    pub const fn fixed(code: ErrorCode, why: &'static str) -> Refusal {
        Refusal {
            code,
            message: Some(Str::from_static(why)),
        }
    }
}

impl From<ErrorCode> for Refusal {
    fn from(code: ErrorCode) -> Refusal {
        Refusal { code, message: None }
    }
}

impl node::share::ApiError for Refusal {
    fn code(&self) -> ErrorCode {
        self.code
    }
}

impl From<ControllerError> for Refusal {
    fn from(why: ControllerError) -> Refusal {
        Refusal::new(controller_code(why), why)
    }
}

/// Errors that know their code, and whose text is for the client.
macro_rules! worded {
    ($($error:ty),*) => {$(
        impl From<$error> for Refusal {
            fn from(why: $error) -> Refusal {
                Refusal::new(why.code(), why)
            }
        }
    )*};
}

worded! { BrokerError, ProducerIdError, Unchanged, UnregisterControllerError, UpdateFeaturesError }
worded! { AclError, AlterConfigsError, ElectionError, ReassignmentError, ScramError, TopicError }

/// What a client is told when the controller did not carry out a command.
pub fn controller_code(error: ControllerError) -> ErrorCode {
    match error {
        ControllerError::NotController | ControllerError::Stopped => ErrorCode::NotController,
        ControllerError::TimedOut => ErrorCode::RequestTimedOut,
        ControllerError::Full => ErrorCode::KafkaStorageError,
        ControllerError::Broken => ErrorCode::UnknownServerError,
    }
}
