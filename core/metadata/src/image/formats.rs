//! The levels of what only Gracchus writes, beside Apache Kafka's features (`docs/design/operations.md`).
//!
//! Level 0 is what every version reads, and Apache Kafka too. Whoever writes something that an earlier version would misread
//! adds a [`Format`], and asks [`Features::allows`] first. The level is a feature in the metadata log, so a version that does
//! not know it refuses to start.

use std::sync::Arc;

use super::cluster::{LevelRange, SupportedFeatures};
use super::features::{Features, METADATA_VERSION, supported_features};

/// The feature whose level says which [`Format`]s may be written. Clients are not told of it.
pub const FORMAT: &str = "gracchus.format";
/// At level 1 once a quorum was recovered. Nobody can change it.
pub const RECOVERED: &str = "gracchus.recovered";
/// At level 1 once a topic was tiered. Nobody can change it.
pub const TIERED: &str = "gracchus.tiered";
/// A broker that has a bucket registers with this feature. It never gets a level.
pub const BUCKET: &str = "gracchus.bucket";
/// The highest level of [`FORMAT`].
pub const FORMAT_MAX: i16 = 2;
/// The level of `metadata.version` that Apache Kafka 4.4.0 keeps for its tests, 4.5-IV0. It changes no record.
pub const METADATA_VERSION_UNSTABLE: i16 = 34;
/// What the name of a feature begins with by which a node tells its version: a registration has no other place for it.
const RUNS: &str = "gracchus.runs.";

/// Something that a version before it would misread. Its number is the level that allows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// The mark of a recovered quorum beside the metadata log: who ignored it would follow the lost voters.
    Generations = 1,
    /// Tiered logs: a version that ignored the bucket would take the local records for all.
    Tiered = 2,
}

impl Format {
    /// All of them, by level.
    pub const ALL: [Format; 2] = [Format::Generations, Format::Tiered];

    /// The level of [`FORMAT`] from which on it may be written.
    pub fn level(self) -> i16 {
        self as i16
    }

    /// What it brings, for people.
    pub fn brings(self) -> &'static str {
        match self {
            Format::Generations => "nodes left out of `gracchus quorum recover` shut down if they return",
            Format::Tiered => "topics can use tiered storage",
        }
    }

    /// From when on there is no way back to the level before, for people.
    pub fn is_final_after(self) -> &'static str {
        match self {
            Format::Generations => "a quorum is recovered",
            Format::Tiered => "a topic is tiered",
        }
    }
}

impl Features {
    /// Whether a format may be written.
    pub fn allows(&self, format: Format) -> bool {
        self.level(FORMAT) >= format.level()
    }

    /// Whether a format was written: its level has to stay.
    pub fn has_written(&self, format: Format) -> bool {
        match format {
            Format::Generations => self.level(RECOVERED) > 0,
            Format::Tiered => self.level(TIERED) > 0,
        }
    }

    /// The first feature at a level from a later time: its name, its level, and the highest that is known here.
    pub fn beyond_this_version(&self) -> Option<(&Arc<str>, i16, i16)> {
        let known = known_features();
        self.iter().find_map(|(name, level)| {
            let max = match &**name {
                METADATA_VERSION => METADATA_VERSION_UNSTABLE,
                name => known.get(name).map_or(0, |levels| levels.max),
            };
            (level > max).then_some((name, level, max))
        })
    }
}

/// Apache Kafka's features and ours, with the levels that this version works with.
pub fn known_features() -> SupportedFeatures {
    let own = [(FORMAT, FORMAT_MAX), (RECOVERED, 1), (TIERED, 1)];
    let own = own.map(|(name, max)| (Arc::from(name), LevelRange { min: 0, max }));
    supported_features().into_iter().chain(own).collect()
}

/// The feature by which a node tells its version when it registers.
pub fn runs(version: &str) -> (Arc<str>, LevelRange) {
    (format!("{RUNS}{version}").into(), LevelRange { min: 0, max: 1 })
}

/// The version that a node has registered with, if it has told one.
pub fn version_in(features: &SupportedFeatures) -> Option<&str> {
    features.keys().find_map(|name| name.strip_prefix(RUNS))
}
