//! `gracchus topic restore`: one topic from the bucket. No record is downloaded.

use anyhow::Context as _;
use clap::Args;
use client::CreateMode;
use gracchus_terminal::output;
use model::config::TierSource;
use model::counted;
use serde_json::json;

use super::create;
use super::remote_topic::{RemoteTopic, check_same_bucket};
use super::{BucketArgs, PlanArgs};
use crate::connect::ClusterArgs;

#[derive(Debug, Args)]
pub struct RestoreTopicArgs {
    /// Name of the topic in the bucket
    name: String,
    /// Name of the new topic [default: the same]
    #[arg(long = "as", value_name = "NAME")]
    new_name: Option<String>,
    /// Location from `gracchus bucket list`, if several topics have the name
    #[arg(long, allow_hyphen_values = true)]
    location: Option<String>,
    /// Create a read-only topic that follows the uploads of the original, instead of taking the data over
    #[arg(long)]
    read_replica: bool,
    #[command(flatten)]
    plan: PlanArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
    #[command(flatten)]
    bucket: BucketArgs,
}

fn choose(args: &RestoreTopicArgs, mut all: Vec<RemoteTopic>) -> anyhow::Result<RemoteTopic> {
    all.retain(|it| {
        it.name() == args.name
            && args
                .location
                .as_ref()
                .is_none_or(|location| *location == it.location)
    });
    if all.len() > 1 {
        let each = all
            .iter()
            .map(|it| format!("{} (cluster {})", it.location, it.descriptor.cluster_id));
        anyhow::bail!(
            "{} topics are named {}; choose one with --location: {}",
            all.len(),
            args.name,
            output::joined(each, ", ")
        );
    }
    all.pop().with_context(|| {
        format!(
            "topic {} is not in the bucket; see `gracchus bucket list`",
            args.name
        )
    })
}

pub(crate) async fn run(args: RestoreTopicArgs) -> anyhow::Result<()> {
    let (bucket, url) = args.bucket.open()?;
    let mut remote = choose(&args, RemoteTopic::all(&*bucket).await.context(url.to_string())?)?;
    remote.load(&*bucket).await?;
    let client = args.cluster.connect.client().await?;
    check_same_bucket(&client, &url).await?;
    let brokers = super::cluster::active_brokers(&client).await?;
    let replicas = args
        .plan
        .replication_factor(remote.descriptor.replication_factor, brokers);
    let (name, owner) = (
        args.new_name.as_ref().unwrap_or(&args.name),
        &remote.descriptor.cluster_id,
    );
    let (source, effect) = match args.read_replica {
        true => (
            TierSource::ReadReplica {
                location: remote.location.clone(),
            },
            format!("The topic is read-only, and follows what cluster {owner} uploads."),
        ),
        false => (
            remote.taken_over(),
            format!("The topic takes the data over: if cluster {owner} still runs, its uploads stop."),
        ),
    };
    let topic = remote.new_topic(name, replicas, &source, &args.plan.config);
    remote.check_retention(&topic, &source)?;
    create(&client, &topic, CreateMode::ValidateOnly).await?;
    let rows: Vec<_> = remote
        .partitions
        .iter()
        .zip(0..)
        .map(|(it, index)| json!({ "partition": index, "start": it.offsets.start, "end": it.offsets.end }))
        .collect();
    let page = format!(
        "plan: create topic {name} with {} and replication factor {replicas}\n{}{effect}\n",
        counted(rows.len(), "partition"),
        output::table_of(&["partition", "start", "end"], &rows),
    );
    let plan = json!({ "topic": name, "source": remote.row(), "replication_factor": replicas, "read_replica": args.read_replica, "partitions": rows, "dry_run": args.plan.dry_run });
    if !args.plan.confirm(args.cluster.output, &page, &plan)? {
        return Ok(());
    }
    remote.restore(&*bucket, &client, &topic, &source).await?;
    remote.wait_until_served(&client, name).await?;
    output::done(args.cluster.output, &format!("restored topic {name}"), &plan)
}
