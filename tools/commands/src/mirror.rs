//! `gracchus mirror`: copies of another cluster's topics, with the same offsets.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use gracchus_terminal::exit;
use gracchus_terminal::failure::{Exit, Usage};
use gracchus_terminal::output::{self, Format};
use gracchus_terminal::signals::{StopSignals, until_signal};
use mirror::{Mirror, MirrorError, Names, Notice, NoticeKind, Progress, Selection, Until, Verified};
use serde_json::{Value, json};

use crate::connect::{ClusterArgs, Connect};
use crate::units;

/// How often a person is told how far it is.
const TELL_EVERY: Duration = Duration::from_secs(5);

#[derive(Debug, Subcommand)]
pub enum MirrorCommand {
    /// Mirror topics continuously, resuming from the target's log end offsets
    Run {
        #[command(flatten)]
        args: MirrorArgs,
        /// Exit once everything that the source had at startup is mirrored
        #[arg(long)]
        until_caught_up: bool,
    },
    /// Show the lag of each mirrored partition
    Status(MirrorArgs),
    /// Compare the records of source and target, offset by offset
    Verify(MirrorArgs),
    /// Mirror the last records and group offsets, then make the mirror topics writable
    Promote {
        #[command(flatten)]
        args: MirrorArgs,
        /// Promote the mirror topics as they are, without contacting the source
        #[arg(long)]
        source_lost: bool,
    },
}

#[derive(Debug, Args)]
pub struct MirrorArgs {
    /// Source brokers, as comma-separated host:port; -b sets the target brokers
    #[arg(long, value_name = "SERVERS")]
    from: Option<String>,
    /// Client configuration file for the source, like --command-config
    #[arg(long, value_name = "FILE")]
    from_config: Option<PathBuf>,
    /// Client configuration property for the source, like -X
    #[arg(long, value_name = "KEY=VALUE", value_parser = units::config)]
    from_setting: Vec<(String, String)>,
    /// Topic to mirror; repeatable [default: all that do not start with __]
    #[arg(long, value_name = "NAME")]
    topic: Vec<String>,
    /// Mirror topics whose full name matches; repeatable
    #[arg(long, value_name = "REGEX")]
    include: Vec<String>,
    /// Exclude topics whose full name matches; repeatable
    #[arg(long, value_name = "REGEX")]
    exclude: Vec<String>,
    /// Group whose offsets are mirrored; repeatable [default: all]
    #[arg(long, value_name = "NAME")]
    group: Vec<String>,
    /// Mirror the offsets of groups whose full name matches; repeatable
    #[arg(long, value_name = "REGEX")]
    include_groups: Vec<String>,
    /// Exclude groups whose full name matches; repeatable
    #[arg(long, value_name = "REGEX")]
    exclude_groups: Vec<String>,
    /// Do not mirror group offsets
    #[arg(long, conflicts_with_all = ["group", "include_groups", "exclude_groups"])]
    no_groups: bool,
    /// Do not mirror ACLs
    #[arg(long)]
    no_acls: bool,
    /// Replication factor of new topics [default: the source's, capped at the target's broker count]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// Refresh interval for topics, configuration, group offsets and ACLs; also how long the source must be
    /// idle for `promote`
    #[arg(long, value_name = "MS", default_value_t = 5000, value_parser = units::amount::<u32>(units::Unit::Milliseconds, 1))]
    interval_ms: u32,
    #[command(flatten)]
    cluster: ClusterArgs,
}

impl MirrorArgs {
    fn selection(&self) -> Result<Selection, Usage> {
        let wrong = |error: MirrorError| Usage(error.to_string());
        let groups = names(&self.group, &self.include_groups, &self.exclude_groups).map_err(wrong)?;
        Ok(Selection {
            topics: names(&self.topic, &self.include, &self.exclude).map_err(wrong)?,
            groups: if self.no_groups { Names::none() } else { groups },
            copies_acls: !self.no_acls,
            replication_factor: self.replication_factor,
            interval: Duration::from_millis(self.interval_ms.into()),
        })
    }

    async fn mirror(&self) -> anyhow::Result<Mirror> {
        let selection = self.selection()?;
        let Some(from) = &self.from else {
            return Err(Usage("--from is required: specify the source brokers".to_owned()).into());
        };
        let source = Connect {
            bootstrap_server: Some(from.clone()),
            command_config: self.from_config.clone(),
            settings: self.from_setting.clone(),
            ..Connect::default()
        };
        // The usual hints name the target's flags, so the cause is put into words.
        let source = source
            .client()
            .await
            .map_err(|error| match exit::code_of(&error) {
                exit::USAGE => error.context("source cluster"),
                _ => anyhow::anyhow!("source cluster (--from, --from-config): {error:#}"),
            })?;
        let target = self.cluster.connect.client().await.context("target cluster")?;
        Ok(Mirror::new(source, target, selection))
    }
}

fn names(named: &[String], included: &[String], excluded: &[String]) -> Result<Names, MirrorError> {
    let names = match named.is_empty() && included.is_empty() {
        true => Names::all(),
        false => Names::of(named),
    };
    let names = included.iter().try_fold(names, |names, it| names.including(it))?;
    excluded.iter().try_fold(names, |names, it| names.excluding(it))
}

pub async fn run(command: MirrorCommand) -> anyhow::Result<()> {
    match command {
        MirrorCommand::Run {
            args,
            until_caught_up: true,
        } => {
            let (mirror, mut teller) = (args.mirror().await?, Teller::new(args.cluster.output));
            let copying = async { Ok(mirror.run(Until::CaughtUp, |it| teller.tell(it)).await?) };
            let progress = until_signal(copying, "interrupted; run the same command to resume").await?;
            teller.finish("Caught up", &progress)
        }
        MirrorCommand::Run { args, .. } => {
            let mut signals = StopSignals::listen()?;
            let (mirror, mut teller) = (args.mirror().await?, Teller::new(args.cluster.output));
            tokio::select! {
                outcome = mirror.run(Until::Stopped, |it| teller.tell(it)) => Ok(outcome.map(drop)?),
                _ = signals.stopped() => Ok(()),
            }
        }
        MirrorCommand::Status(args) => status(&args).await,
        MirrorCommand::Verify(args) => verified(args.cluster.output, &args.mirror().await?.verify().await?),
        MirrorCommand::Promote {
            args,
            source_lost: true,
        } => {
            let selection = args.selection()?;
            let target = args.cluster.connect.client().await?;
            let topics = mirror::promote_without_source(&target, &selection).await?;
            let topics: Vec<&str> = topics.iter().map(|name| &**name).collect();
            anyhow::ensure!(
                !topics.is_empty(),
                "no selected topic is a mirror topic on the target"
            );
            let sentence = format!("Promoted without contacting the source: {}.", topics.join(", "));
            output::done(args.cluster.output, &sentence, &json!({ "promoted": topics }))
        }
        MirrorCommand::Promote { args, .. } => {
            let (mirror, mut teller) = (args.mirror().await?, Teller::new(args.cluster.output));
            let on_progress = |progress: &Progress| {
                // Watching a source that is quiet is not worth a line.
                if progress.lag() == 0 {
                    teller.last = Instant::now();
                }
                teller.tell(progress);
            };
            let promoting = async { Ok(mirror.promote(on_progress).await?) };
            let progress =
                until_signal(promoting, "interrupted; run the same command to promote the rest").await?;
            // For what only the promotion itself has found.
            teller.last = Instant::now();
            teller.tell(&progress);
            teller.finish("Promoted", &progress)
        }
    }
}

/// Tells progress now and then, and each notice when it is new.
struct Teller {
    format: Format,
    last: Instant,
    notices: BTreeSet<Notice>,
}

impl Teller {
    fn new(format: Format) -> Teller {
        Teller {
            format,
            last: Instant::now(),
            notices: BTreeSet::new(),
        }
    }

    fn tell(&mut self, progress: &Progress) {
        tell_notices(progress.notices.iter().filter(|it| !self.notices.contains(it)));
        self.notices = progress.notices.iter().cloned().collect();
        if self.format == Format::Json {
            // Copying goes on where nobody reads this any more.
            let _ = output::line(&as_json(progress).to_string());
        } else if self.last.elapsed() >= TELL_EVERY {
            self.last = Instant::now();
            eprintln!("{}; lag {}", in_words(progress), progress.lag());
        }
    }

    fn finish(self, what: &str, progress: &Progress) -> anyhow::Result<()> {
        if self.format == Format::Table {
            let what = if progress.has(NoticeKind::Stopped) {
                "Partially mirrored"
            } else {
                what
            };
            output::line(&format!("{what}: {}.", in_words(progress)))?;
        }
        ending(&progress.notices)
    }
}

fn tell_notices<'a>(notices: impl Iterator<Item = &'a Notice>) {
    for notice in notices {
        let word = match notice.kind {
            NoticeKind::Remark => "note",
            NoticeKind::Missed => "warning",
            NoticeKind::Stopped => "error",
        };
        eprintln!("{word}: {}", output::harmless(&notice.to_string()));
    }
}

/// The gravest notice decides the exit code.
fn ending(notices: &[Notice]) -> anyhow::Result<()> {
    match notices.iter().map(|notice| notice.kind).max() {
        Some(NoticeKind::Stopped) => Err(Exit(exit::FAILED).into()),
        Some(NoticeKind::Missed) => Err(Exit(exit::LEFT_TO_SEE_TO).into()),
        _ => Ok(()),
    }
}

fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

fn in_words(progress: &Progress) -> String {
    format!(
        "{}, {}, {} and {}; {} ({}) copied",
        counted(progress.topics as u64, "topic"),
        counted(progress.partitions.len() as u64, "partition"),
        counted(progress.groups as u64, "group"),
        counted(progress.acls as u64, "ACL"),
        counted(progress.records, "record"),
        indicatif::HumanBytes(progress.bytes),
    )
}

fn as_json(progress: &Progress) -> Value {
    json!({
        "topics": progress.topics,
        "partitions": progress.partitions.len(),
        "lag": progress.lag(),
        "records": progress.records,
        "bytes": progress.bytes,
        "groups": progress.groups,
        "acls": progress.acls,
        "notices": progress.notices,
    })
}

async fn status(args: &MirrorArgs) -> anyhow::Result<()> {
    let progress = args.mirror().await?.status().await?;
    let each = progress.partitions.iter().map(|(it, ends)| {
        json!({
            "topic": &*it.topic,
            "partition": it.partition,
            "source_end": ends.source,
            "target_end": ends.target,
            "lag": ends.lag(),
        })
    });
    let each: Vec<Value> = each.collect();
    let columns = [
        "topic",
        "partition",
        "source_end as source-end",
        "target_end as target-end",
        "lag",
    ];
    let page = output::table_of(&columns, &each);
    let json = json!({
        "topics": progress.topics,
        "partitions": each.len(),
        "lag": progress.lag(),
        "each": each,
        "notices": progress.notices,
    });
    output::either(args.cluster.output, &page, &json)?;
    tell_notices(progress.notices.iter());
    ending(&progress.notices)
}

fn verified(format: Format, found: &Verified) -> anyhow::Result<()> {
    let (records, partitions) = (
        counted(found.records, "record"),
        counted(found.partitions as u64, "partition"),
    );
    let mut lines = found.differences.clone();
    lines.push(match found.differences.len() {
        0 => format!("Source and target match: {records} in {partitions}."),
        count => format!("Source and target differ in {count} of {partitions}."),
    });
    if found.behind > 0 {
        lines.push(format!(
            "The target is {} behind.",
            counted(found.behind.unsigned_abs(), "offset")
        ));
    }
    output::done(format, &lines.join("\n"), &json!(found))?;
    tell_notices(found.notices.iter());
    anyhow::ensure!(found.differences.is_empty(), Exit(exit::FAILED));
    ending(&found.notices)?;
    anyhow::ensure!(found.behind == 0, Exit(exit::LEFT_TO_SEE_TO));
    Ok(())
}
