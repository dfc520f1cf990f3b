//! What keeps a node from its ensemble.

use model::{BrokerId, LeaderEpoch};
use zookeeper_client::{Error, MultiWriteError};

/// Why a node cannot work with its ensemble, for now or for good. Each says what to do.
#[derive(Debug, thiserror::Error)]
pub enum EnsembleError {
    /// No session came about.
    #[error(
        "cannot establish a ZooKeeper session with {0} ({1}): check zookeeper.connect, and that a majority \
         of the servers is running"
    )]
    Unreachable(String, Error),
    /// The login, or the ACL of a znode.
    #[error(
        "ZooKeeper denied access to this node ({0}): check zookeeper.sasl.jaas.config and the ACLs on the \
         cluster's path"
    )]
    Refused(Error),
    /// A request failed, and may or may not have been carried out.
    #[error("ZooKeeper request failed: {0}")]
    Request(Error),
    /// The version of `/controller_epoch` is another by now.
    #[error("another controller was elected")]
    Deposed,
    /// Apache Kafka's znodes are there.
    #[error(
        "the path in zookeeper.connect holds an Apache Kafka cluster, which was not modified: use another \
         path, such as HOST:2181/gracchus, and migrate with `gracchus import zookeeper`"
    )]
    Foreign,
    /// `/cluster/id` is not that of the directories.
    #[error(
        "cluster id mismatch: ZooKeeper has {there}, this node's log directories have {here}; check \
         zookeeper.connect and log.dirs"
    )]
    OtherCluster {
        /// In ZooKeeper.
        there: String,
        /// In `meta.properties`.
        here: String,
    },
    /// The ensemble was emptied, or restored from an old copy, or is another one.
    #[error(
        "ZooKeeper has lost this cluster's metadata: its controller epoch is {there}, but this node has \
         seen epoch {here}; nothing was changed; check zookeeper.connect, or see \
         docs/operations/zookeeper.md"
    )]
    Lost {
        /// `/controller_epoch`.
        there: LeaderEpoch,
        /// What the node has heard of.
        here: LeaderEpoch,
    },
    /// A process with other directories has the id.
    #[error("another broker is registered in ZooKeeper with id {0}: each node needs a unique id")]
    Taken(BrokerId),
    /// A znode is not what was written there.
    #[error(
        "znode {0} is missing or was not written by this cluster: do not restore an old ZooKeeper backup; \
         see \"Leaving ZooKeeper\" in docs/operations/zookeeper.md"
    )]
    Damaged(String),
    /// The node was elected, and its log takes or gives nothing.
    #[error("resigning as controller: the metadata log is stalled; check its disk")]
    Stalled,
    /// The node is the controller, and none of the brokers that have a session fetches from it.
    #[error(
        "resigning as controller: no other node is fetching from this one; if they are running, check that \
         they can reach its controller listener"
    )]
    Unreached,
    /// The system gives no timer or the like.
    #[error("cannot allocate system resources for the ZooKeeper session: {0}")]
    System(std::io::Error),
}

impl EnsembleError {
    /// Whether it stays until somebody does something.
    pub(crate) fn is_lasting(&self) -> bool {
        use EnsembleError::{Deposed, Request, Unreachable};
        !matches!(self, Unreachable(..) | Request(_) | Deposed)
    }
}

impl From<Error> for EnsembleError {
    fn from(error: Error) -> EnsembleError {
        match error {
            Error::NoAuth | Error::AuthFailed | Error::InvalidAcl => EnsembleError::Refused(error),
            error => EnsembleError::Request(error),
        }
    }
}

impl From<MultiWriteError> for EnsembleError {
    fn from(error: MultiWriteError) -> EnsembleError {
        Error::from(error).into()
    }
}
