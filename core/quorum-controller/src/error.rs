//! Why a node's part in the metadata ends, and why a decision was not taken.

use controller::BrokenInvariant;
use metadata::ApplyError;
use model::Offset;
use quorum::{LogError, OpenError};
use storage::Shortage;

/// Why this node cannot go on. Each message says what to do, for it may be the last one a node prints.
#[derive(Debug, thiserror::Error)]
pub enum Broken {
    /// The log.
    #[error(transparent)]
    Log(#[from] LogError),
    /// What a format left for a new cluster.
    #[error(transparent)]
    Bootstrap(#[from] OpenError),
    /// The log contradicts itself.
    #[error("the metadata log is inconsistent near offset {0}: {1}; this is a bug, please report it")]
    Apply(Offset, ApplyError),
    /// Committed records are not there.
    #[error(
        "the metadata log ends at offset {from}, below its high watermark {end}; this is a bug, please report it"
    )]
    Gap {
        /// The end of what can be read.
        from: Offset,
        /// The end of what is committed.
        end: Offset,
    },
}

impl Broken {
    /// What was lacking, where nothing else is wrong: it may be tried again.
    pub fn shortage(&self) -> Option<Shortage> {
        match self {
            Broken::Log(error) => error.shortage(),
            Broken::Bootstrap(_) | Broken::Apply(..) | Broken::Gap { .. } => None,
        }
    }
}

/// Why a decision was not taken.
#[derive(Debug, thiserror::Error)]
pub enum Undecided {
    /// Another node decides, or none at present.
    #[error("this node is not the active controller")]
    NotActive,
    /// There is no room, or no descriptor. Nothing happened, and there may be some later (rules 110 and 111).
    #[error(transparent)]
    Lacking(LogError),
    /// What was decided would have broken what must hold of partitions. Nothing happened.
    #[error("rejected a metadata change that would lose records; this is a bug, please report it: {0}")]
    Wrong(BrokenInvariant),
    /// This node must not go on.
    #[error(transparent)]
    Broken(Broken),
}

impl From<Broken> for Undecided {
    fn from(broken: Broken) -> Undecided {
        match broken {
            Broken::Log(error) if error.shortage().is_some() => Undecided::Lacking(error),
            broken => Undecided::Broken(broken),
        }
    }
}

/// A decision that was not carried out.
#[derive(Debug)]
pub struct Refused<R> {
    /// Why not.
    pub why: Undecided,
    /// What would have been answered, if it came to a decision.
    pub reply: Option<R>,
}
