//! `gracchus topic`: create, list, describe, alter, delete.

use std::collections::BTreeMap;

use clap::{ArgGroup, Args, Subcommand};
use client::{Client, ClientError, ConfigChange, ConfigEntry, ConfigResource, CreateMode, NewTopic};
use gracchus_terminal::output::{self, Format};
use model::config::validate_topic_configs;
use model::{ErrorCode, counted};
use serde_json::json;
use views::topics::{self, refused};
use views::{Partition, Topic};

use super::confirm;
use super::settings::{change, refuse_unknown, topic_hint};
pub use crate::connect::ClusterArgs;
use crate::units;

#[derive(Debug, Subcommand)]
pub enum TopicCommand {
    /// Create a topic
    Create(CreateArgs),
    /// List topics
    List(ListArgs),
    /// Show the configuration and partitions of topics
    Describe(DescribeArgs),
    /// Change a topic's configuration or add partitions
    Alter(AlterArgs),
    /// Delete topics and all their records
    Delete(DeleteArgs),
    /// Restore a tiered topic from its bucket, or create a read replica of it
    ///
    /// Shows a plan first. No record is downloaded: the new topic serves them from the bucket, at their original
    /// offsets. The cluster must be configured with the same bucket.
    Restore(crate::bucket::RestoreTopicArgs),
}

#[derive(Debug, Args)]
pub struct CreateArgs {
    /// Topic name
    name: String,
    /// Number of partitions [default: the broker's num.partitions]
    #[arg(short, long)]
    partitions: Option<i32>,
    /// Replication factor [default: the broker's default.replication.factor]
    #[arg(short, long)]
    replication_factor: Option<i16>,
    /// Topic configuration override, such as retention.ms=7d; repeatable
    #[arg(short, long, value_name = "KEY=VALUE", value_parser = units::config)]
    config: Vec<(String, String)>,
    /// Succeed if the topic already exists
    #[arg(long)]
    if_not_exists: bool,
    /// Validate the request without creating the topic
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct ListArgs {
    /// Include internal topics
    #[arg(short, long)]
    internal: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct DescribeArgs {
    /// Topic names [default: all]
    names: Vec<String>,
    /// Include internal topics when describing all topics
    #[arg(short, long)]
    internal: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("changes").required(true).multiple(true).args(["partitions", "config", "unset"]))]
pub struct AlterArgs {
    /// Topic name
    name: String,
    /// New total number of partitions
    #[arg(short, long)]
    partitions: Option<i32>,
    /// Topic configuration override; `KEY+=ITEM` appends to a list and `KEY-=ITEM` removes from it;
    /// repeatable
    #[arg(short, long, value_name = "KEY=VALUE", value_parser = change)]
    config: Vec<(String, ConfigChange)>,
    /// Delete the override of this key, restoring the broker default; repeatable
    #[arg(short, long, value_name = "KEY")]
    unset: Vec<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct DeleteArgs {
    /// Topic names
    #[arg(required = true)]
    names: Vec<String>,
    /// Succeed if a topic does not exist
    #[arg(long)]
    if_exists: bool,
    /// Do not ask for confirmation on a terminal
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub async fn run(command: TopicCommand) -> anyhow::Result<()> {
    match command {
        TopicCommand::Create(args) => create_command(args).await,
        TopicCommand::List(args) => list_command(args).await,
        TopicCommand::Describe(args) => describe_command(args).await,
        TopicCommand::Alter(args) => alter_command(args).await,
        TopicCommand::Delete(args) => delete_command(args).await,
        TopicCommand::Restore(args) => crate::bucket::restore_topic(args).await,
    }
}

async fn create_command(args: CreateArgs) -> anyhow::Result<()> {
    let topic = NewTopic {
        name: args.name.clone(),
        partitions: args.partitions,
        replication_factor: args.replication_factor,
        assignments: BTreeMap::new(),
        configs: args.config,
    };
    let mode = if args.dry_run {
        CreateMode::ValidateOnly
    } else {
        CreateMode::Create
    };
    let client = args.cluster.connect.client().await?;
    let sentence = match create(&client, &topic, mode).await {
        Ok(()) if args.dry_run => format!("topic {} could be created", args.name),
        Ok(()) => format!("created topic {}", args.name),
        Err(error) if args.if_not_exists && error.code() == Some(ErrorCode::TopicAlreadyExists) => {
            // Programs compare `result`, which keeps its released text.
            let result = format!("topic {} exists already", args.name);
            let sentence = format!("topic {} already exists", args.name);
            let json = json!({ "topic": args.name, "result": result });
            return output::done(args.cluster.output, &sentence, &json);
        }
        Err(error) => return Err(every_mistake(&topic, error)),
    };
    output::done(
        args.cluster.output,
        &sentence,
        &json!({ "topic": args.name, "result": sentence }),
    )
}

/// A broker names the first wrong setting; who has several wrong ones wants to hear of all, and what may be meant.
fn every_mistake(topic: &NewTopic, error: ClientError) -> anyhow::Error {
    let wrong = |(name, value): &(String, String)| {
        let setting = (name.as_str(), Some(value.as_str()));
        Some(format!(
            "{}{}",
            validate_topic_configs([setting]).err()?,
            topic_hint(name)
        ))
    };
    let wrong: Vec<String> = topic.configs.iter().filter_map(wrong).collect();
    let has_hint = topic.configs.iter().any(|(name, _)| !topic_hint(name).is_empty());
    match error.code() == Some(ErrorCode::InvalidConfig) && (wrong.len() > 1 || has_hint) {
        true => anyhow::anyhow!("topic {} was not created:\n  {}", topic.name, wrong.join("\n  ")),
        false => error.into(),
    }
}

async fn all_names(client: &Client, with_internal: bool) -> Result<Vec<String>, ClientError> {
    let metadata = client.refresh_all().await?;
    let shown = metadata
        .topics()
        .filter(|topic| with_internal || !topic.is_internal);
    Ok(shown.map(|topic| topic.name.to_string()).collect())
}

async fn list_command(args: ListArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let names = all_names(&client, args.internal).await?;
    let rows = topics::rows(&client, &names).await?;
    let failing = Vec::from_iter(
        rows.iter()
            .filter(|it| it.offline + it.under_min_isr > 0)
            .map(|it| it.topic.clone()),
    );
    if !failing.is_empty() {
        let names = output::some_of(&failing, failing.len(), 10);
        eprintln!("warning: partitions of {names} are offline or under min ISR; see `gracchus doctor`");
    }
    let topics = output::values(&rows);
    if topics.is_empty() && args.cluster.output == Format::Table {
        return output::line("no topics; create one with `gracchus topic create NAME`");
    }
    let columns = [
        "topic",
        "partitions",
        "replication_factor as REPLICATION FACTOR",
        "records",
        "bytes",
    ];
    output::listed(args.cluster.output, &columns, topics)
}

async fn describe_command(args: DescribeArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let names = match args.names.is_empty() {
        true => all_names(&client, args.internal).await?,
        false => args.names,
    };
    let topics = topics::details(&client, &names).await?;
    match args.cluster.output {
        Format::Json => output::line(&json!(topics).to_string()),
        Format::Table => output::text(&output::joined(topics.iter().map(topic_page), "\n")),
    }
}

async fn alter_command(args: AlterArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let unset = args.unset.into_iter().map(|name| (name, ConfigChange::Delete));
    let changes: Vec<_> = args.config.into_iter().chain(unset).collect();
    let names: Vec<&str> = changes.iter().map(|(name, _)| name.as_str()).collect();
    let mut done = Vec::new();
    // Neither is done where the other is refused.
    let topic = ConfigResource::Topic(args.name.clone());
    refuse_unknown(&client, &topic, &changes).await?;
    if let Some(partitions) = args.partitions {
        if !changes.is_empty() {
            client
                .alter_configs(&topic, &changes, CreateMode::ValidateOnly)
                .await?;
        }
        refusal(client.create_partitions(&args.name, partitions, &[]).await?)?;
    }
    if !changes.is_empty() {
        client.alter_configs(&topic, &changes, CreateMode::Create).await?;
        done.push(format!("updated {}", names.join(", ")));
    }
    done.extend(
        args.partitions
            .map(|partitions| format!("now has {}", counted(partitions, "partition"))),
    );
    let sentence = format!("topic {}: {}", args.name, done.join("; "));
    let json = json!({ "topic": args.name, "partitions": args.partitions, "settings": names });
    output::done(args.cluster.output, &sentence, &json)
}

async fn delete_command(args: DeleteArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    if !args.yes {
        let topics = counted(args.names.len(), "topic");
        confirm::deletion(&format!("{topics} ({}) with all records", args.names.join(", ")))?;
    }
    let mut deleted = Vec::new();
    let mut failed = None;
    for (name, outcome) in client.delete_topics(&args.names).await? {
        match outcome {
            Ok(()) => deleted.push(name),
            Err(error) if args.if_exists && error.code == ErrorCode::UnknownTopicOrPartition => {}
            Err(error) => failed = Some(refused(&name, error)),
        }
    }
    if !deleted.is_empty() {
        let sentence = format!("deleted {}", deleted.join(", "));
        output::done(args.cluster.output, &sentence, &json!({ "deleted": deleted }))?;
    }
    failed.map_or(Ok(()), |error| Err(error.into()))
}

/// Makes one topic.
pub async fn create(client: &Client, topic: &NewTopic, mode: CreateMode) -> Result<(), ClientError> {
    let outcomes = client.create_topics(std::slice::from_ref(topic), mode).await?;
    refusal(outcomes)
}

/// The first refusal in the answer, as an error.
pub fn refusal<T>(outcomes: client::Outcomes<T>) -> Result<(), ClientError> {
    let first = outcomes
        .into_iter()
        .find_map(|(name, outcome)| Some((name, outcome.err()?)));
    first.map_or(Ok(()), |(name, error)| Err(refused(&name, error)))
}

/// The settings that differ from the built-in defaults, as `key=value`.
pub fn overrides(entries: &[ConfigEntry]) -> Vec<String> {
    let changed = entries.iter().filter(|entry| !entry.is_default());
    changed
        .map(|entry| format!("{}={}", entry.name, entry.value.as_deref().unwrap_or_default()))
        .collect()
}

fn topic_page(topic: &Topic) -> String {
    let first = topic.partitions.first();
    // Those that a move adds do not count yet.
    let copies = first.map_or(0, |it| {
        it.replicas
            .iter()
            .filter(|id| !it.adding_replicas.contains(id))
            .count()
    });
    let (name, count, id) = (&topic.topic, topic.partitions.len(), &topic.id);
    let mut page = format!("topic {name}: partitions {count}, replication factor {copies}, id {id}\n");
    if !topic.settings.is_empty() {
        let settings = topic
            .settings
            .iter()
            .map(|(name, value)| format!("{name}={}", value.as_deref().unwrap_or_default()));
        page += &format!("configuration: {}\n", output::joined(settings, " "));
    }
    let mut partitions = output::values(&topic.partitions);
    for partition in partitions.iter_mut().filter(|it| it["leader"].is_null()) {
        partition["leader"] = json!("none");
    }
    page + &output::table_of(&columns(&topic.partitions), &partitions)
}

/// The columns of a topic's partitions. Those of eligible leaders come where there are any (KIP-966), those of
/// moves likewise.
fn columns(partitions: &[Partition]) -> Vec<&'static str> {
    let mut columns = vec!["partition", "leader", "replicas", "isr"];
    let all = || partitions.iter();
    if all().any(|it| !it.adding_replicas.is_empty() || !it.removing_replicas.is_empty()) {
        columns.extend(["adding_replicas as ADDING", "removing_replicas as REMOVING"]);
    }
    let is_any = |ids: &Option<Vec<i32>>| ids.as_ref().is_some_and(|ids| !ids.is_empty());
    if all().any(|it| is_any(&it.eligible_leader_replicas) || is_any(&it.last_known_eligible_leader_replicas))
    {
        columns.push("eligible_leader_replicas as ELR");
        columns.push("last_known_eligible_leader_replicas as LAST KNOWN ELR");
    }
    columns.extend(["start", "end", "records"]);
    match all().any(|it| it.upload_lag_bytes.is_some()) {
        true => columns.extend([
            "bytes as LOCAL BYTES",
            "remote_bytes as REMOTE BYTES",
            "upload_lag_bytes as UPLOAD LAG",
        ]),
        false => columns.push("bytes"),
    }
    columns
}
