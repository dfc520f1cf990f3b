//! `gracchus bucket`, and the restores: the commands that read the bucket of tiered storage themselves.

mod cluster;
mod remote_topic;
mod topic;

use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use ::bucket::{BucketConfig, KEYS};
use anyhow::Context as _;
use clap::{Args, Subcommand};
use client::{Client, CreateMode, NewTopic};
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output::{self, Format};
use serde_json::json;
use tiering::check::Check;
use tiering::{Bucket, TierError};

use crate::node_config;
use crate::units;
pub use cluster::RestoreClusterArgs;
pub(crate) use cluster::run as restore_cluster;
use remote_topic::RemoteTopic;
pub use topic::RestoreTopicArgs;
pub(crate) use topic::run as restore_topic;

#[derive(Debug, Subcommand)]
pub enum BucketCommand {
    /// Check that an object store is reachable and supports the conditional writes that tiered storage needs
    ///
    /// Writes a few small objects under checks/ and deletes them. Exits with 0 if the store can be used.
    Check(CommandArgs),
    /// List the topics in the bucket, which can be restored
    List(ListArgs),
}

#[derive(Debug, Args)]
pub struct ListArgs {
    /// Also count the objects that no manifest names: uploads in progress, and leftovers that the leaders will delete
    #[arg(long)]
    orphans: bool,
    #[command(flatten)]
    command: CommandArgs,
}

#[derive(Debug, Args)]
pub struct CommandArgs {
    #[command(flatten)]
    bucket: BucketArgs,
    /// Output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

/// Where the bucket is.
#[derive(Debug, Args)]
#[command(next_help_heading = "Bucket")]
pub(crate) struct BucketArgs {
    /// A broker's server.properties, for its remote.log.storage.* keys
    #[arg(long, value_name = "FILE")]
    node_config: Option<PathBuf>,
    /// Bucket URL: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///DIRECTORY
    #[arg(long, value_name = "URL", required_unless_present = "node_config")]
    bucket: Option<String>,
    /// A remote.log.storage.* key, with or without that prefix, such as endpoint=http://localhost:9000 or
    /// credentials=environment; repeatable
    #[arg(long, value_name = "KEY=VALUE", value_parser = units::config)]
    bucket_config: Vec<(String, String)>,
}

impl BucketArgs {
    fn open(&self) -> anyhow::Result<(Arc<dyn Bucket>, BucketConfig)> {
        const PREFIX: &str = "remote.log.storage.";
        let mut given = BTreeMap::new();
        if let Some(file) = &self.node_config {
            let node = node_config::given(file, &[])?;
            given.extend(
                KEYS.iter()
                    .filter_map(|key| Some((key.to_string(), node.get(key)?.to_owned()))),
            );
        }
        for (name, value) in &self.bucket_config {
            let key = format!("{PREFIX}{}", name.trim_start_matches(PREFIX));
            if !KEYS.contains(&key.as_str()) {
                let known = output::joined(KEYS.map(|key| key.trim_start_matches(PREFIX)), ", ");
                return Err(Usage(format!(
                    "--bucket-config: unknown key {name}; expected one of {known}"
                ))
                .into());
            }
            given.insert(key, value.clone());
        }
        given.extend(self.bucket.clone().map(|url| (format!("{PREFIX}url"), url)));
        let config =
            BucketConfig::read(&|key| given.get(key).cloned()).map_err(|error| Usage(error.to_string()))?;
        let config = config.ok_or_else(|| {
            Usage(format!(
                "no bucket: the configuration has no {PREFIX}url; use --bucket"
            ))
        })?;
        // A mistyped path, or a share that is not mounted, must not pass for an empty bucket.
        if let Some(path) = config.to_string().strip_prefix("file://") {
            std::fs::read_dir(path).with_context(|| format!("cannot open the directory {path}"))?;
        }
        Ok((config.open().map_err(|error| Usage(error.to_string()))?, config))
    }
}

pub async fn run(command: BucketCommand) -> anyhow::Result<()> {
    match command {
        BucketCommand::Check(args) => check(&args).await,
        BucketCommand::List(args) => list(&args).await,
    }
}

async fn check(args: &CommandArgs) -> anyhow::Result<()> {
    let ((bucket, url), mut passed) = (args.bucket.open()?, Vec::new());
    for check in Check::ALL {
        let started = Instant::now();
        let nonce =
            getrandom::u64().map_err(|error| anyhow::anyhow!("cannot get random numbers: {error}"))?;
        check
            .run(&*bucket, nonce)
            .await
            .with_context(|| format!("{url}: {}", check.title()))?;
        let ms = started.elapsed().as_millis();
        if args.output == Format::Table {
            output::line(&format!("ok  {} ({ms} ms)", check.title()))?;
        }
        passed.push(json!({ "check": check.title(), "ms": ms }));
    }
    let sentence = format!("{url} can be used for tiered storage");
    output::done(
        args.output,
        &sentence,
        &json!({ "bucket": url.to_string(), "passed": passed }),
    )
}

async fn list(
    ListArgs {
        orphans,
        command: args,
    }: &ListArgs,
) -> anyhow::Result<()> {
    let ((bucket, url), mut rows) = (args.bucket.open()?, Vec::new());
    let mut unreadable = 0;
    for mut topic in RemoteTopic::all(&*bucket).await.context(url.to_string())? {
        match topic.load(&*bucket).await {
            Err(error) if matches!(error.downcast_ref(), Some(TierError::Corrupt { .. })) => {
                progress(&format!("warning: {error:#}"));
                unreadable += 1;
                continue;
            }
            loaded => loaded?,
        }
        let mut row = topic.row();
        if *orphans {
            row["orphans"] = json!(topic.count_orphans(&*bucket).await?);
        }
        rows.push(row);
    }
    if rows.is_empty() && unreadable == 0 && args.output == Format::Table {
        return output::line(&format!("no topics in {url}"));
    }
    let mut columns = vec![
        "topic",
        "partitions",
        "offsets",
        "bytes",
        "uploaded_until as UPLOADED UNTIL",
        "cluster",
        "location",
    ];
    columns.extend(orphans.then_some("orphans"));
    output::listed(args.output, &columns, rows)?;
    anyhow::ensure!(
        unreadable == 0,
        "{} cannot be read",
        model::counted(unreadable, "topic")
    );
    Ok(())
}

/// Flags that the restores share.
#[derive(Debug, Args)]
struct PlanArgs {
    /// Replication factor [default: as before, but at most the number of brokers]
    #[arg(short, long, value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// Configuration override for the restored tiered topics, such as retention.ms=-1; repeatable
    #[arg(short, long, value_name = "KEY=VALUE", value_parser = units::config)]
    config: Vec<(String, String)>,
    /// Show the plan without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation on a terminal
    #[arg(short, long)]
    yes: bool,
}

impl PlanArgs {
    /// Shows a plan, and returns whether to carry it out.
    fn confirm(&self, format: Format, page: &str, plan: &serde_json::Value) -> anyhow::Result<bool> {
        if format == Format::Table || self.dry_run {
            output::either(format, page, plan)?;
        }
        if !self.dry_run && !self.yes && io::stdin().is_terminal() && io::stderr().is_terminal() {
            if format == Format::Json {
                page.lines().for_each(progress);
            }
            anyhow::ensure!(crate::confirm::ask("restore?")?, "nothing was restored");
        }
        Ok(!self.dry_run)
    }

    fn replication_factor(&self, before: i16, brokers: usize) -> i16 {
        self.replication_factor
            .unwrap_or(before.min(i16::try_from(brokers).unwrap_or(i16::MAX)).max(1))
    }
}

async fn create(client: &Client, topic: &NewTopic, mode: CreateMode) -> anyhow::Result<()> {
    for (name, outcome) in client.create_topics(std::slice::from_ref(topic), mode).await? {
        outcome.with_context(|| format!("cannot create topic {name}"))?;
    }
    Ok(())
}

/// Reports progress on standard error, which keeps JSON output clean.
fn progress(line: &str) {
    eprintln!("{}", output::harmless(line));
}
