//! Why a node does not start.

use broker_cluster::controller::OpenControllerError;
use broker_config::ConfigErrors;
use broker_config::format::FirstStartError;
use broker_config::storage_dirs::StorageDirsError;
use broker_network::BindError;
use broker_replicas::ReplicasError;
use model::ErrorCode;
use rustix::io::Errno;

/// Why a node does not start, or does not go on. Each is one line that says what to do.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A listener cannot be opened.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// A keystore or a truststore cannot be used.
    #[error(transparent)]
    Stores(ConfigErrors),
    /// A log directory is missing, foreign, locked or unwritable.
    #[error(transparent)]
    Directories(#[from] StorageDirsError),
    /// A new node of a cluster in ZooKeeper cannot make its directories.
    #[error(transparent)]
    FirstStart(#[from] FirstStartError),
    /// The metadata log cannot be used.
    #[error(transparent)]
    Controller(#[from] OpenControllerError),
    /// A partition's log cannot be used.
    #[error(transparent)]
    Replicas(#[from] ReplicasError),
    /// A mechanism of SASL cannot be offered.
    #[error("{0}")]
    Sasl(String),
    /// The bucket of tiered storage is not configured correctly.
    #[error("{0}")]
    Bucket(String),
    /// The controller refuses this broker.
    #[error(transparent)]
    Join(#[from] CannotJoin),
    /// The audit log cannot be written.
    #[error("cannot open audit.log.file: {0}; create its directory or configure another path")]
    Audit(std::io::Error),
    /// The system gives no random numbers.
    #[error("cannot get random numbers from the operating system: {0}")]
    Entropy(#[from] getrandom::Error),
    /// The system gives no thread, timer or the like.
    #[error("{}", lacking(.0))]
    System(std::io::Error),
    /// A signal came before the node served.
    #[error("startup interrupted by a signal")]
    Interrupted {
        /// Its number.
        signal: u8,
    },
    /// Going on would have done harm.
    #[error("halted: {0}")]
    Halted(String),
}

/// No source: its text is in this line already.
impl From<std::io::Error> for StartError {
    fn from(error: std::io::Error) -> StartError {
        StartError::System(error)
    }
}

fn lacking(error: &std::io::Error) -> String {
    let remedy = match Errno::from_io_error(error) {
        Some(Errno::MFILE | Errno::NFILE) => "; raise the open file limit (ulimit -n)",
        Some(Errno::AGAIN) => {
            "; raise the thread limit (ulimit -u), or lower num.network.threads and num.io.threads"
        }
        Some(Errno::NOMEM) => "; free some memory",
        _ => "",
    };
    format!("cannot allocate system resources: {error}{remedy}")
}

/// Why a broker cannot join its cluster.
#[derive(Debug, thiserror::Error)]
pub enum CannotJoin {
    /// The controller does not take it.
    #[error("the controller rejected the broker registration: {}{}", .0.name(), remedy(.0))]
    Refused(ErrorCode),
    /// No controller has answered, or all have put it off.
    #[error(
        "broker registration timed out after {0} ms (initial.broker.registration.timeout.ms); see the earlier \
         log messages for the cause"
    )]
    TimedOut(i64),
}

fn remedy(error: &ErrorCode) -> &'static str {
    match error {
        ErrorCode::InconsistentClusterId => {
            "; this node was formatted with another cluster id: check log.dirs"
        }
        ErrorCode::UnsupportedVersion => {
            "; the cluster uses feature levels that this version does not support: upgrade this node"
        }
        ErrorCode::InvalidRegistration => {
            "; another broker registered one of its directory ids, or its listeners are invalid: check log.dirs and \
             advertised.listeners"
        }
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use std::error::Error;

    use super::*;

    #[test]
    fn what_the_system_does_not_give_is_told_once_with_its_remedy() {
        let error = StartError::from(std::io::Error::from(Errno::MFILE));
        let text = error.to_string();
        assert!(
            text.ends_with("; raise the open file limit (ulimit -n)"),
            "{text}"
        );
        assert!(text.contains("Too many open files"), "{text}");
        // Who prints the sources too does not print it twice.
        assert!(error.source().is_none());
        let text = StartError::from(std::io::Error::from(Errno::AGAIN)).to_string();
        assert!(text.contains("ulimit -u"), "{text}");
    }
}
