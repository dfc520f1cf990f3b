//! Reads what a cluster of Apache Kafka keeps in ZooKeeper, reports it, and makes it here.
//!
//! [`Znodes::read`] is all that speaks to ZooKeeper, and it only reads. [`Report::of`] makes sense of that, and says what is
//! taken over. [`Import`] makes it on a target, and has the mirror copy records and group offsets from the old brokers.

mod access;
mod making;
mod offsets;
mod parse;
mod place;
mod report;
mod settings;
mod topics;
mod verdict;
mod znodes;

use client::ClientError;
use mirror::MirrorError;

pub use making::{Done, Import, Kind, Outcome, Summary};
pub use report::{
    Acl, Broker, BrokerSetting, ConsumerOffset, Fault, Listener, Partition, Quota, Report, Setting, Token,
    Topic, User,
};
pub use verdict::Verdict;
pub use znodes::{Login, Znodes};

/// Why an import cannot go on at all. What concerns one znode is a [`Fault`], and one thing to make an [`Outcome`].
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// ZooKeeper cannot be read.
    #[error("ZooKeeper at {connect}: {why}")]
    ZooKeeper {
        /// As it was named.
        connect: String,
        /// What is wrong, and what to try.
        why: String,
    },
    /// The old brokers cannot be asked.
    #[error("source cluster")]
    Source(#[source] ClientError),
    /// The target cannot be asked.
    #[error("target cluster")]
    Target(#[from] ClientError),
    /// The copy cannot go on.
    #[error(transparent)]
    Mirror(#[from] MirrorError),
    /// It cannot succeed as things are: the text says what would be right.
    #[error("{0}")]
    Refused(String),
}
