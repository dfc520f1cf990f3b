//! The keys of a partition's objects.

use std::fmt;
use std::sync::Arc;

use model::{LeaderEpoch, Offset};
use wire::internal::tiered::TierName;

use crate::manifest::Writer;

pub(crate) const MANIFEST: &str = "manifest";
/// The directory of all topics.
pub(crate) const TOPICS: &str = "topics";

/// The directory of one partition in the bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionDir(Arc<str>);

impl PartitionDir {
    /// `location` is that of the topic's tier.
    pub fn new(location: &str, partition: i32) -> PartitionDir {
        PartitionDir(format!("{TOPICS}/{location}/{partition}").into())
    }

    /// Its key, without a trailing slash.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The key of an object in it.
    pub fn key(&self, name: impl fmt::Display) -> String {
        format!("{}/{name}", self.0)
    }

    /// The key of its manifest.
    pub fn manifest(&self) -> String {
        self.key(MANIFEST)
    }

    pub(crate) fn piece(&self, name: Name, piece: u32) -> String {
        self.key(format_args!("{name}.{piece}"))
    }

    pub(crate) fn page(&self, name: Name) -> String {
        self.key(format_args!("{name}.page"))
    }
}

/// The name of a remote segment or a page. It is never used twice, and says who wrote the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Name {
    pub(crate) base_offset: Offset,
    pub(crate) writer: Writer,
    pub(crate) nonce: u64,
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Writer { term, leader_epoch } = self.writer;
        write!(
            f,
            "{:020}-{term}-{leader_epoch}-{:016x}",
            self.base_offset.0, self.nonce
        )
    }
}

impl Name {
    /// The name in that of a piece or a page; `None` for any other object.
    pub(crate) fn of_object(object: &str) -> Option<Name> {
        let (stem, ending) = object.split_once('.')?;
        let [base_offset, term, leader_epoch, nonce] = stem.split('-').collect::<Vec<_>>()[..] else {
            return None;
        };
        let name = Name {
            base_offset: Offset(base_offset.parse().ok()?),
            writer: Writer {
                term: term.parse().ok()?,
                leader_epoch: LeaderEpoch(leader_epoch.parse().ok()?),
            },
            nonce: u64::from_str_radix(nonce, 16).ok()?,
        };
        (ending == "page" || ending.parse::<u32>().is_ok()).then_some(name)
    }
}

impl From<&TierName> for Name {
    fn from(name: &TierName) -> Name {
        Name {
            base_offset: Offset(name.base_offset),
            writer: Writer {
                term: name.term,
                leader_epoch: LeaderEpoch(name.leader_epoch),
            },
            nonce: name.nonce.cast_unsigned(),
        }
    }
}

impl From<Name> for TierName {
    fn from(name: Name) -> TierName {
        TierName {
            base_offset: name.base_offset.0,
            term: name.writer.term,
            leader_epoch: name.writer.leader_epoch.0,
            nonce: name.nonce.cast_signed(),
        }
    }
}
