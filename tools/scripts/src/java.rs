//! How Java names what a broker answers: the class of the exception, and its words where the broker sends none. Scripts
//! of users look for both. Also what Java makes of input that is not plain UTF-8.

use client::{BrokerError, ClientError};
use model::{ErrorCode, screaming_snake_case};

/// The class of the exception for a code.
pub(super) fn class(code: ErrorCode) -> String {
    let irregular = match code {
        ErrorCode::TopicAlreadyExists => Some("TopicExists"),
        ErrorCode::NonEmptyGroup => Some("GroupNotEmpty"),
        ErrorCode::InvalidConfig => Some("InvalidConfiguration"),
        ErrorCode::InvalidTopicException => Some("InvalidTopic"),
        ErrorCode::RequestTimedOut => Some("Timeout"),
        ErrorCode::MessageTooLarge => Some("RecordTooLarge"),
        ErrorCode::RecordListTooLarge => Some("RecordBatchTooLarge"),
        ErrorCode::UnknownServerError => Some("UnknownServer"),
        ErrorCode::KafkaStorageError => Some("KafkaStorage"),
        ErrorCode::NetworkException => Some("Network"),
        ErrorCode::TopicAuthorizationFailed => Some("TopicAuthorization"),
        ErrorCode::GroupAuthorizationFailed => Some("GroupAuthorization"),
        ErrorCode::ClusterAuthorizationFailed => Some("ClusterAuthorization"),
        ErrorCode::TransactionalIdAuthorizationFailed => Some("TransactionalIdAuthorization"),
        ErrorCode::DelegationTokenAuthorizationFailed => Some("DelegationTokenAuthorization"),
        ErrorCode::DelegationTokenAuthDisabled => Some("DelegationTokenDisabled"),
        ErrorCode::DelegationTokenRequestNotAllowed => Some("UnsupportedByAuthentication"),
        _ => None,
    };
    let name = irregular.map_or_else(|| format!("{code:?}"), str::to_owned);
    format!("org.apache.kafka.common.errors.{name}Exception")
}

/// The words for a code when the broker sends none.
fn default_message(code: ErrorCode) -> String {
    match code {
        ErrorCode::GroupIdNotFound => "The group id does not exist.".to_owned(),
        ErrorCode::NonEmptyGroup => "The group is not empty.".to_owned(),
        ErrorCode::UnknownTopicOrPartition => "This server does not host this topic-partition.".to_owned(),
        ErrorCode::GroupSubscribedToTopic => "The consumer group is actively subscribed to it.".to_owned(),
        _ => code.name().to_owned(),
    }
}

/// What the broker says about an error, or Java in its place.
pub(super) fn message(error: &BrokerError) -> String {
    error
        .message
        .clone()
        .unwrap_or_else(|| default_message(error.code))
}

/// An error as Java prints an exception: class, colon, message.
pub(super) fn exception(error: &BrokerError) -> String {
    format!("{}: {}", class(error.code), message(error))
}

/// The same for any error of a call.
pub(super) fn exception_of(error: &ClientError) -> String {
    match error {
        ClientError::Broker { error, .. } => exception(error),
        ClientError::TimedOut { .. } | ClientError::Unreachable(_) => {
            format!("org.apache.kafka.common.errors.TimeoutException: {error}")
        }
        ClientError::Authentication { .. } => {
            format!("org.apache.kafka.common.errors.AuthenticationException: {error}")
        }
        ClientError::UnsupportedApi { api, .. } => format!(
            "org.apache.kafka.common.errors.UnsupportedVersionException: The node does not support {}",
            screaming_snake_case(api)
        ),
        other => format!("org.apache.kafka.common.KafkaException: {other}"),
    }
}

/// Warns if Java's way of reading this input, which the scripts follow, damages it. Returns whether it did.
pub(super) fn warn_about_encoding(input: &[u8]) -> bool {
    let effect = match str::from_utf8(input) {
        Err(_) => "is not valid UTF-8, and invalid bytes become U+FFFD",
        Ok(text) if text.starts_with('\u{feff}') => "has a byte order mark, which becomes part of the record",
        Ok(_) => return false,
    };
    eprintln!("warning: the input {effect}, as in Kafka; `gracchus produce` reads it correctly");
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exceptions_have_javas_names() {
        for (code, expected) in [
            (ErrorCode::TopicAlreadyExists, "TopicExistsException"),
            (
                ErrorCode::InvalidReplicationFactor,
                "InvalidReplicationFactorException",
            ),
            (
                ErrorCode::NonEmptyGroup,
                "GroupNotEmptyException: The group is not empty.",
            ),
        ] {
            let text = exception(&code.into());
            assert!(
                text.starts_with(&format!("org.apache.kafka.common.errors.{expected}")),
                "{text}"
            );
        }
    }
}
