//! `kafka-features`: its flags and its lines.

use std::collections::BTreeMap;

use clap::{Args, Parser, Subcommand};
use client::{CreateMode, FeatureChange, FeaturesDescription, Outcomes};
use gracchus_terminal::failure::{Exit, Usage};
use gracchus_terminal::output;
use metadata::image::{
    ELR_NEEDS, ELR_VERSION, FEATURES, METADATA_VERSION, METADATA_VERSION_MAX, METADATA_VERSIONS,
};

use super::admin::{self, Servers};
use super::java;

/// Describe and change the feature levels of a cluster.
#[derive(Debug, Parser)]
#[command(name = "kafka-features")]
pub(super) struct Features {
    #[command(flatten)]
    servers: Servers,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Describes the current active feature flags
    Describe {
        /// Id of the broker to query
        #[arg(long)]
        node_id: Option<i32>,
    },
    /// Upgrade one or more feature flags
    Upgrade(Levels),
    /// Downgrade one or more feature flags
    Downgrade {
        #[command(flatten)]
        levels: Levels,
        /// Downgrade even if metadata is lost
        #[arg(long)]
        r#unsafe: bool,
    },
    /// Disable one or more feature flags: the same as downgrading them to zero
    Disable {
        /// A feature to disable; repeatable
        #[arg(long)]
        feature: Vec<String>,
        /// Downgrade even if metadata is lost
        #[arg(long)]
        r#unsafe: bool,
        /// Validate the change without applying it
        #[arg(long)]
        dry_run: bool,
    },
    #[command(flatten)]
    LookUp(LookUp),
}

/// What needs no cluster; `kafka-storage` has it too.
#[derive(Debug, Subcommand)]
pub(super) enum LookUp {
    /// Look up the dependencies of feature levels
    FeatureDependencies {
        /// A feature and its level, as feature=level; repeatable
        #[arg(short, long, required = true)]
        feature: Vec<String>,
    },
    /// Look up the levels of all features for a release
    VersionMapping {
        /// Release version (default: the latest)
        #[arg(short, long)]
        release_version: Option<String>,
    },
}

#[derive(Debug, Args)]
struct Levels {
    /// Release version whose feature levels to use
    #[arg(long)]
    release_version: Option<String>,
    /// Deprecated: use --release-version. Sets only metadata.version
    #[arg(long)]
    metadata: Option<String>,
    /// A feature and its level, as feature=level; repeatable
    #[arg(long)]
    feature: Vec<String>,
    /// Validate the change without applying it
    #[arg(long)]
    dry_run: bool,
}

pub(super) fn run(script: Features) -> anyhow::Result<()> {
    let servers = script.servers;
    let downgrade = |is_unsafe| match is_unsafe {
        true => FeatureChange::UnsafeDowngrade,
        false => FeatureChange::SafeDowngrade,
    };
    match script.command {
        Command::Describe { node_id } => admin::run(&servers, async |client| {
            output::text(&description(&client.describe_features(node_id).await?))
        }),
        Command::LookUp(look_up) => look_up.run(),
        Command::Upgrade(levels) => update(
            &servers,
            &Update {
                levels: levels.read("upgrade")?,
                change: FeatureChange::Upgrade,
                verb: "upgrade",
                is_dry: levels.dry_run,
            },
        ),
        Command::Downgrade { levels, r#unsafe } => update(
            &servers,
            &Update {
                levels: levels.read("downgrade")?,
                change: downgrade(r#unsafe),
                verb: "downgrade",
                is_dry: levels.dry_run,
            },
        ),
        Command::Disable {
            feature,
            r#unsafe,
            dry_run,
        } => update(
            &servers,
            &Update {
                levels: once(feature.into_iter().map(|name| (name, 0)), "disable")?,
                change: downgrade(r#unsafe),
                verb: "disable",
                is_dry: dry_run,
            },
        ),
    }
}

impl LookUp {
    pub(super) fn run(self) -> anyhow::Result<()> {
        match self {
            LookUp::FeatureDependencies { feature } => feature
                .iter()
                .try_for_each(|text| output::line(&dependencies(text)?)),
            LookUp::VersionMapping { release_version } => {
                let levels = mapping(release_version.as_deref())?;
                output::text(&levels_of(&levels, release_version.as_deref()))
            }
        }
    }
}

/// What `feature=level` needs.
fn dependencies(text: &str) -> anyhow::Result<String> {
    let (name, level) = feature_and_level(text)?;
    if name == METADATA_VERSION {
        return match model::metadata_version_name(level) {
            Some(release) => Ok(format!("{name}={level} ({release}) has no dependencies.")),
            None => Err(usage(format!("Unknown metadata.version {level}"))),
        };
    }
    match FEATURES.iter().find(|feature| feature.name == name) {
        None => Err(usage(format!("Unknown feature: {name}"))),
        Some(feature) if !(feature.min..=feature.max).contains(&level) => {
            Err(usage(format!("No feature:{name} with feature level {level}")))
        }
        Some(_) if name == ELR_VERSION && level > 0 => Ok(format!(
            "{name}={level} requires:\n    {METADATA_VERSION}={ELR_NEEDS} ({})",
            release_of(ELR_NEEDS)
        )),
        Some(_) => Ok(format!("{name}={level} has no dependencies.")),
    }
}

/// A change of levels.
struct Update {
    levels: BTreeMap<String, i16>,
    change: FeatureChange,
    verb: &'static str,
    is_dry: bool,
}

fn update(servers: &Servers, update: &Update) -> anyhow::Result<()> {
    let mode = match update.is_dry {
        true => CreateMode::ValidateOnly,
        false => CreateMode::Create,
    };
    admin::run(servers, async |client| {
        let outcomes = client
            .update_features(&update.levels, update.change, mode)
            .await?;
        let failed = outcomes.iter().filter(|(_, outcome)| outcome.is_err()).count();
        output::text(&update.report(&outcomes))?;
        if failed > 0 {
            eprintln!("{failed} out of {} operation(s) failed.", outcomes.len());
            return Err(Exit(1).into());
        }
        Ok(())
    })
}

impl Update {
    fn report(&self, outcomes: &Outcomes<()>) -> String {
        let verb = self.verb;
        let line = |(name, outcome): &(String, _)| {
            let to = match verb {
                "disable" => String::new(),
                _ => format!(" to {}", self.levels.get(name).copied().unwrap_or_default()),
            };
            match outcome {
                Ok(()) if self.is_dry => format!("{name} can be {verb}d{to}.\n"),
                Ok(()) => format!("{name} was {verb}d{to}.\n"),
                Err(error) => {
                    let could = if self.is_dry { "Can" } else { "Could" };
                    format!("{could} not {verb} {name}{to}. {}\n", java::message(error))
                }
            }
        };
        outcomes.iter().map(line).collect()
    }
}

impl Levels {
    /// The levels that the flags ask for.
    fn read(&self, verb: &str) -> anyhow::Result<BTreeMap<String, i16>> {
        if let Some(release) = &self.release_version {
            if self.metadata.is_some() || !self.feature.is_empty() {
                return Err(usage(
                    "Can not specify `release-version` with other feature flags.",
                ));
            }
            return mapping(Some(release));
        }
        let mut levels = Vec::new();
        if let Some(release) = &self.metadata {
            output::line(" `metadata` flag is deprecated and may be removed in a future release.")?;
            levels.push((METADATA_VERSION.to_owned(), level_of_release(release)?));
        }
        for text in &self.feature {
            levels.push(feature_and_level(text)?);
        }
        once(levels.into_iter(), verb)
    }
}

fn usage(text: impl Into<String>) -> anyhow::Error {
    Usage(text.into()).into()
}

/// Reads `feature=level`.
fn feature_and_level(text: &str) -> anyhow::Result<(String, i16)> {
    let wrong = |what: String| usage(format!("Can't parse feature=level string {text}: {what}"));
    let (name, level) = text
        .split_once('=')
        .ok_or_else(|| wrong("equals sign not found.".to_owned()))?;
    let level = level.trim();
    let number = level
        .parse()
        .map_err(|_| wrong(format!("unable to parse {level} as a short.")))?;
    Ok((name.trim().to_owned(), number))
}

/// Levels by name, at least one, each feature once.
fn once(levels: impl Iterator<Item = (String, i16)>, verb: &str) -> anyhow::Result<BTreeMap<String, i16>> {
    let mut found = BTreeMap::new();
    for (name, level) in levels {
        if found.insert(name.clone(), level).is_some() {
            return Err(usage(format!("Feature {name} was specified more than once.")));
        }
    }
    match found.is_empty() {
        true => Err(usage(format!("You must specify at least one feature to {verb}"))),
        false => Ok(found),
    }
}

/// The level of `metadata.version` of a release: `4.4-IV0` itself, of `4.4` the last.
fn level_of_release(release: &str) -> anyhow::Result<i16> {
    let newest_first = || METADATA_VERSIONS.iter().rev();
    let exact = newest_first().find(|(_, name)| *name == release);
    let last_of = || newest_first().find(|(_, name)| name.split('-').next() == Some(release));
    exact.or_else(last_of).map(|(level, _)| *level).ok_or_else(|| {
        let known: Vec<_> = METADATA_VERSIONS.iter().map(|(_, name)| *name).collect();
        let known = known.join(", ");
        usage(format!(
            "Unknown metadata.version '{release}'. Supported metadata.version are: {known}"
        ))
    })
}

/// The levels that belong to a release.
fn mapping(release: Option<&str>) -> anyhow::Result<BTreeMap<String, i16>> {
    let metadata_version = release.map_or(Ok(METADATA_VERSION_MAX), level_of_release)?;
    let features = FEATURES.iter().map(|feature| {
        let levels = feature.since.iter().filter(|since| **since <= metadata_version);
        (
            feature.name.to_owned(),
            i16::try_from(levels.count()).unwrap_or_default(),
        )
    });
    let mut levels: BTreeMap<String, i16> = features.collect();
    levels.insert(METADATA_VERSION.to_owned(), metadata_version);
    Ok(levels)
}

/// The order of the script's list.
const LISTED: [&str; 6] = [
    "kraft.version",
    "transaction.version",
    "group.version",
    "eligible.leader.replicas.version",
    "share.version",
    "streams.version",
];

fn levels_of(levels: &BTreeMap<String, i16>, release: Option<&str>) -> String {
    let level = |name: &str| levels.get(name).copied().unwrap_or_default();
    let release = release.map_or_else(|| release_of(level(METADATA_VERSION)), str::to_owned);
    let first = format!("{METADATA_VERSION}={} ({release})\n", level(METADATA_VERSION));
    let others = LISTED.iter().map(|name| format!("{name}={}\n", level(name)));
    first + &others.collect::<String>()
}

fn release_of(level: i16) -> String {
    model::metadata_version_name(level).map_or_else(|| format!("UNKNOWN [{level}]"), str::to_owned)
}

fn description(features: &FeaturesDescription) -> String {
    let epoch = features.epoch.map_or("-".to_owned(), |epoch| epoch.to_string());
    let line = |(name, (min, max)): (&String, &(i16, i16))| {
        let shown = |level: i16| match name == METADATA_VERSION {
            true => release_of(level),
            false => level.to_string(),
        };
        let finalized = features.finalized.get(name).copied().unwrap_or_default();
        format!(
            "Feature: {name:<42}SupportedMinVersion: {:<17}SupportedMaxVersion: {:<17}FinalizedVersionLevel: {:<17}Epoch: {epoch}\n",
            shown(*min),
            shown(*max),
            shown(finalized)
        )
    };
    features.supported.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use model::ErrorCode;

    use super::*;

    #[test]
    fn features_have_the_scripts_columns() {
        let features = FeaturesDescription {
            supported: BTreeMap::from([
                ("group.version".to_owned(), (0, 1)),
                (METADATA_VERSION.to_owned(), (7, 33)),
            ]),
            finalized: BTreeMap::from([(METADATA_VERSION.to_owned(), 33)]),
            epoch: Some(72),
        };
        let expected = [
            "Feature: group.version                             SupportedMinVersion: 0                ",
            "SupportedMaxVersion: 1                FinalizedVersionLevel: 0                Epoch: 72\n",
            "Feature: metadata.version                          SupportedMinVersion: 3.3-IV3          ",
            "SupportedMaxVersion: 4.4-IV2          FinalizedVersionLevel: 4.4-IV2          Epoch: 72\n",
        ];
        assert_eq!(description(&features), expected.concat());
    }

    #[test]
    fn a_release_stands_for_the_levels_of_its_features() {
        let expected = "\
metadata.version=21 (3.9)
kraft.version=1
transaction.version=0
group.version=0
eligible.leader.replicas.version=0
share.version=0
streams.version=0
";
        assert_eq!(levels_of(&mapping(Some("3.9")).unwrap(), Some("3.9")), expected);
        assert!(levels_of(&mapping(None).unwrap(), None).starts_with("metadata.version=33 (4.4-IV2)\n"));
        let unknown = mapping(Some("9.4")).unwrap_err().to_string();
        assert!(
            unknown.starts_with("Unknown metadata.version '9.4'. Supported metadata.version are: 3.3-IV3, ")
        );
    }

    #[test]
    fn a_change_is_told_in_the_scripts_words() {
        let update = |verb, is_dry| Update {
            levels: BTreeMap::from([("share.version".to_owned(), 1)]),
            change: FeatureChange::SafeDowngrade,
            verb,
            is_dry,
        };
        let done = vec![("share.version".to_owned(), Ok(()))];
        assert_eq!(
            update("downgrade", false).report(&done),
            "share.version was downgraded to 1.\n"
        );
        assert_eq!(
            update("disable", true).report(&done),
            "share.version can be disabled.\n"
        );
        let error = client::BrokerError {
            code: ErrorCode::InvalidUpdateVersion,
            message: Some("No.".to_owned()),
        };
        let failed = vec![("share.version".to_owned(), Err(error))];
        assert_eq!(
            update("upgrade", false).report(&failed),
            "Could not upgrade share.version to 1. No.\n"
        );
        assert_eq!(
            update("upgrade", true).report(&failed),
            "Can not upgrade share.version to 1. No.\n"
        );
    }

    #[test]
    fn each_feature_is_named_once_with_a_level() {
        let mistake = |features: &[&str]| {
            let levels = Levels {
                release_version: None,
                metadata: None,
                feature: features.iter().map(|text| (*text).to_owned()).collect(),
                dry_run: false,
            };
            levels.read("upgrade").unwrap_err().to_string()
        };
        assert_eq!(mistake(&[]), "You must specify at least one feature to upgrade");
        assert_eq!(
            mistake(&["a"]),
            "Can't parse feature=level string a: equals sign not found."
        );
        assert_eq!(
            mistake(&["a=x"]),
            "Can't parse feature=level string a=x: unable to parse x as a short."
        );
        assert_eq!(
            mistake(&["a=1", "a=2"]),
            "Feature a was specified more than once."
        );
    }
}
