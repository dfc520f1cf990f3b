//! How a command that failed ends: one line on the error output that says what to do, and an exit code.

use std::io;
use std::process::ExitCode;

use model::ErrorCode;

use crate::exit;
pub use crate::exit::Usage;

/// An error with the exit code it stands for; already reported.
#[derive(Debug, thiserror::Error)]
#[error("exit code {0}")]
pub struct Exit(pub u8);

/// The exit code of a command; reports its error. A reader that went away (`| head`) is no error.
pub fn exit_code(outcome: anyhow::Result<()>) -> ExitCode {
    ExitCode::from(report(outcome.map_err(about_tls)))
}

/// What hangs up in the TLS handshake does run: the advice to start a broker would mislead.
fn about_tls(error: anyhow::Error) -> anyhow::Error {
    match error.downcast_ref::<client::ClientError>() {
        Some(client::ClientError::Unreachable(reason))
            if reason.contains("handshake") && reason.contains("TLS") =>
        {
            anyhow::anyhow!(
                "no broker is reachable: {reason}\n  hint: for a listener without TLS, set \
                 security.protocol=PLAINTEXT or SASL_PLAINTEXT; or specify another listener with -b"
            )
        }
        _ => error,
    }
}

/// The same for one of Kafka's scripts, which do not tell mistakes of the caller apart.
pub fn exit_code_of_script(outcome: anyhow::Result<()>) -> ExitCode {
    ExitCode::from(match report(outcome) {
        exit::USAGE => exit::FAILED,
        code => code,
    })
}

fn report(outcome: anyhow::Result<()>) -> u8 {
    let Err(error) = outcome else { return 0 };
    if is_broken_pipe(&error) {
        return 0;
    }
    if let Some(Exit(code)) = error.downcast_ref() {
        return *code;
    }
    eprintln!("error: {error:#}");
    if let Some(hint) = hint(&error) {
        eprintln!("  hint: {hint}");
    }
    exit::code_of(&error)
}

fn is_broken_pipe(error: &anyhow::Error) -> bool {
    let io_error = error.chain().find_map(|cause| cause.downcast_ref::<io::Error>());
    io_error.is_some_and(|error| error.kind() == io::ErrorKind::BrokenPipe)
}

/// What to try, where the error itself does not say.
fn hint(error: &anyhow::Error) -> Option<&'static str> {
    let client_error = error
        .chain()
        .find_map(|cause| cause.downcast_ref::<client::ClientError>())?;
    if matches!(client_error, client::ClientError::Unreachable(_)) {
        return Some(
            "specify other brokers with -b; for local development, start a broker with `gracchus dev`",
        );
    }
    if matches!(client_error, client::ClientError::UnsupportedApi { .. }) {
        return Some(
            "the broker does not support this API; see README.md for what this version of Gracchus supports",
        );
    }
    if matches!(client_error, client::ClientError::Authentication { .. }) {
        return Some(
            "pass security properties in a file with --command-config; see docs/operations/security.md for \
             examples",
        );
    }
    if matches!(client_error, client::ClientError::Broker { error, .. } if error.is_denial()) {
        return Some(
            "an administrator can list ACLs with `gracchus acl list` and add one with `gracchus acl add`",
        );
    }
    match client_error.code()? {
        ErrorCode::SecurityDisabled => Some("ACLs require authorizer.class.name on every node"),
        ErrorCode::DelegationTokenAuthDisabled => {
            Some("delegation tokens require delegation.token.secret.key on every node")
        }
        ErrorCode::DelegationTokenRequestNotAllowed => Some(
            "token requests require an authenticated connection that does not itself use a delegation \
                 token",
        ),
        ErrorCode::UnknownTopicOrPartition => {
            Some("the topic or partition does not exist; list topics with `gracchus topic list`")
        }
        ErrorCode::TransactionalIdNotFound => Some("list transactional ids with `gracchus txn list`"),
        ErrorCode::TopicAlreadyExists => Some("add --if-not-exists to succeed if the topic already exists"),
        ErrorCode::NonEmptyGroup => Some("stop the group's members first"),
        ErrorCode::InvalidReplicationFactor => {
            Some("the replication factor cannot exceed the number of brokers")
        }
        ErrorCode::UnknownMemberId | ErrorCode::RebalanceInProgress => {
            Some("a group's offsets can be reset only while it has no active members")
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_where_nobody_listens_a_broker_is_to_be_started() {
        let told = |reason: &str| about_tls(client::ClientError::Unreachable(reason.into()).into());
        let plain = told("the peer closed the connection during the TLS handshake");
        let text = plain.to_string();
        assert!(text.contains("=PLAINTEXT") && !text.contains("running"), "{text}");
        assert_eq!(hint(&plain), None);
        assert!(
            hint(&told("Connection refused"))
                .unwrap()
                .contains("gracchus dev")
        );
    }

    #[test]
    fn a_reader_that_went_away_is_found_under_any_context() {
        let error = anyhow::Error::from(io::Error::from(io::ErrorKind::BrokenPipe)).context("writing");
        assert!(is_broken_pipe(&error));
        assert!(!is_broken_pipe(&anyhow::anyhow!("other")));
    }
}
