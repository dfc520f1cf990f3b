//! The exit codes of `gracchus`: one table, for every command, so that the same mistake has the same code everywhere.
//!
//! Kafka's scripts have codes of their own: there every mistake is 1.

use std::error::Error;

use broker::config::{ConfigErrors, ReadError};
use client::{ClientError, SettingError};

/// It was tried, and could not be done: a cluster refused, has no such thing, or does not answer; a file cannot be read.
pub const FAILED: u8 = 1;
/// What was asked for is wrong by itself, whatever the cluster holds: a flag, a setting, a configuration. Trying again
/// does not help; clap's code for its own findings.
pub const USAGE: u8 = 2;
/// It was done, and something is left for a person to see to.
pub const LEFT_TO_SEE_TO: u8 = 3;
/// Ctrl-C came before the work was done.
pub(crate) const INTERRUPTED: u8 = by_signal(2);
/// SIGTERM did.
pub(crate) const TERMINATED: u8 = by_signal(15);

/// The code of what a signal ended, as a shell has it.
pub const fn by_signal(signal: u8) -> u8 {
    128 + signal
}

/// The table, for `--help`.
pub const TABLE: &str = "\
Exit codes:
  0    success, including a clean shutdown of a server or consumer on a signal
  1    failure: rejected, not found, unreachable or unreadable
  2    invalid flag, property or configuration; nothing was done
  3    completed, but something needs attention (`doctor`, `cluster health`, `schema check` and others)
  130  interrupted by Ctrl-C (143 for SIGTERM)";

/// A command that was called the wrong way, in a manner that the parser cannot see.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Usage(pub String);

/// The code that an error stands for, wherever in its causes the mistake lies.
pub fn code_of(error: &anyhow::Error) -> u8 {
    if error.is::<Usage>() || error.chain().any(is_usage) {
        USAGE
    } else {
        FAILED
    }
}

fn is_usage(cause: &(dyn Error + 'static)) -> bool {
    cause.is::<Usage>()
        || cause.is::<SettingError>()
        || cause.is::<ConfigErrors>()
        || matches!(
            cause.downcast_ref(),
            Some(ReadError::Syntax { .. } | ReadError::TooLarge(_))
        )
        || matches!(cause.downcast_ref(), Some(ClientError::Setting(_)))
}

#[cfg(test)]
mod tests {
    use anyhow::Context as _;

    use super::*;

    #[test]
    fn the_same_mistake_has_the_same_code_under_any_context() {
        let setting = || SettingError::Unknown("x".to_owned());
        let wrong = [
            anyhow::Error::from(Usage("x".to_owned())),
            setting().into(),
            ClientError::from(setting()).into(),
        ];
        for error in wrong {
            assert_eq!(code_of(&error), USAGE, "{error}");
            assert_eq!(code_of(&error.context("while producing")), USAGE);
        }
        let refused = Err::<(), _>(ClientError::Closed).context("while producing");
        assert_eq!(code_of(&refused.unwrap_err()), FAILED);
    }
}
