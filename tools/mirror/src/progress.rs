//! What a mirror tells: how far each partition is, and what a person should know.

use std::collections::BTreeMap;
use std::fmt;

use model::TopicPartition;
use serde::Serialize;

/// How far a mirror is.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    /// The topics that are copied.
    pub topics: usize,
    /// Their partitions.
    pub partitions: BTreeMap<TopicPartition, Ends>,
    /// The records that this run has copied.
    pub records: u64,
    /// Their size, as they are stored.
    pub bytes: u64,
    /// The groups that have their offsets at the target.
    pub groups: usize,
    /// The rules of access that the target has.
    pub acls: usize,
    /// What a person should know.
    pub notices: Vec<Notice>,
}

impl Progress {
    /// The offsets that are still to be copied, as far as that is known.
    pub fn lag(&self) -> i64 {
        let known = self.partitions.values().filter_map(|ends| ends.lag());
        known.fold(0, i64::saturating_add)
    }

    /// Whether there is a notice of a kind.
    pub fn has(&self, kind: NoticeKind) -> bool {
        self.notices.iter().any(|notice| notice.kind == kind)
    }
}

/// Where a partition ends on both sides; `None` until that side has answered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Ends {
    /// At the source, before any transaction that is still open.
    pub source: Option<i64>,
    /// At the target.
    pub target: Option<i64>,
}

impl Ends {
    /// The offsets between the two.
    pub fn lag(self) -> Option<i64> {
        Some(self.source?.saturating_sub(self.target?).max(0))
    }
}

/// Something that a person should know.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Notice {
    /// How grave it is.
    pub kind: NoticeKind,
    /// The topic, partition or group.
    pub about: String,
    /// What happened, and what to do.
    pub text: String,
}

impl Notice {
    pub(crate) fn new(kind: NoticeKind, about: impl fmt::Display, text: String) -> Notice {
        let about = about.to_string();
        Notice { kind, about, text }
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.about, self.text)
    }
}

/// How grave a notice is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum NoticeKind {
    /// The copy differs from the source in a way that loses nothing, such as a setting that the target lacks.
    Remark,
    /// Records, offsets or rules were not copied; the rest is.
    Missed,
    /// A topic or a partition is not copied, or no longer.
    Stopped,
}
