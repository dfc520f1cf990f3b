//! Asks a cluster for the facts. A part that fails or takes too long is noted and skipped, since the cluster may be half down.

mod groups;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use client::{Client, ClientError, ConfigDetail, ConfigEntry, ConfigResource, TopicPartition};
use futures_util::future::join_all;
use gracchus_commands::client_keys::redacted;
use tokio::time::timeout;
use views::{LeftOut, cluster, partitions, reports, topics, transactions};

use crate::facts::{Config, Facts, Partition, Topic};
use crate::listeners;

pub(crate) const NOT_REPORTED: &str = "only Gracchus brokers report them";
const PART_TIMEOUT: Duration = Duration::from_secs(30);

impl Facts {
    async fn part<T: Default>(
        &mut self,
        name: &'static str,
        asking: impl Future<Output = Result<T, ClientError>>,
    ) -> T {
        let cause = match timeout(PART_TIMEOUT, Box::pin(asking)).await {
            Ok(Ok(found)) => return found,
            Ok(Err(error)) => error.to_string(),
            Err(_) => "timed out".to_owned(),
        };
        self.skipped.insert(name, cause);
        T::default()
    }

    /// Notes those parts of a view that are missing; `names` has the view's name and ours for each.
    fn note_missing(&mut self, left_out: &[LeftOut], names: &[(&str, &'static str)]) {
        for (part, name) in names {
            self.skipped.extend(
                left_out
                    .iter()
                    .find(|it| it.part == *part)
                    .map(|it| (*name, it.reason.clone())),
            );
        }
    }
}

pub(crate) async fn all(client: &Client, observe: Duration) -> Result<Facts> {
    let described = client.describe_cluster().await?;
    let (unreachable, overview) = tokio::join!(
        listeners::unreachable(client, &described),
        cluster::overview(client)
    );
    let mut facts = Facts {
        overview: overview?,
        unreachable,
        ..Facts::default()
    };
    facts.note_missing(&facts.overview.left_out.clone(), &[("health", "health")]);
    let online = described
        .nodes
        .iter()
        .filter(|it| !it.is_fenced)
        .map(|it| it.broker.id);
    let reachable = BTreeSet::from_iter(online.filter(|id| !facts.unreachable.contains_key(id)));
    add_reports(client, &mut facts, &reachable).await;
    facts.broker_configs = facts
        .part("broker configuration", broker_configs(client, &reachable))
        .await;
    facts.topics = facts.part("topics", topics(client, &reachable)).await;
    if !facts.unreachable.is_empty() {
        facts.skipped.insert(
            "disks, quorum, throttles, groups and transactions",
            "they need every broker".to_owned(),
        );
        return Ok(facts);
    }
    let page = facts.part("disks", cluster::page(client)).await;
    facts.note_missing(
        &page.left_out,
        &[
            ("quorum", "quorum"),
            ("log_dirs", "disks"),
            ("moves", "reassignments"),
        ],
    );
    (facts.quorum, facts.log_dirs, facts.reassignments, facts.throttles) =
        (page.quorum, page.log_dirs, page.moves, page.throttles);
    let found = transactions::page(client).await;
    facts.note_missing(&found.left_out, &[("hanging", "transactions")]);
    // A transaction that has just ended at its coordinator looks the same for a moment.
    let before_ms = jiff::Timestamp::now().as_millisecond() - 60_000;
    facts.hanging_transactions = found
        .hanging
        .into_iter()
        .filter(|it| it.open_since.unwrap_or(it.last_timestamp) < before_ms)
        .collect();
    groups::gather(client, &mut facts, observe).await;
    Ok(facts)
}

async fn add_reports(client: &Client, facts: &mut Facts, brokers: &BTreeSet<i32>) {
    const PART: &str = "open files, clocks and versions";
    for report in join_all(
        brokers
            .iter()
            .map(|id| reports::of_broker(client, *id, reports::NODE)),
    )
    .await
    {
        match report {
            Ok(Some(report)) => facts.nodes.push(report),
            Ok(None) => {
                _ = facts
                    .skipped
                    .entry(PART)
                    .or_insert_with(|| NOT_REPORTED.to_owned())
            }
            Err(error) => _ = facts.skipped.insert(PART, error.to_string()),
        }
    }
}

/// Brokers withhold sensitive values; URLs and the like may hold secrets too.
fn without_secrets(entries: Vec<ConfigEntry>) -> Config {
    let shown = |it: &ConfigEntry| {
        it.value
            .as_deref()
            .filter(|_| !it.is_sensitive)
            .map_or("[hidden]", |value| redacted(&it.name, value))
            .to_owned()
    };
    entries
        .iter()
        .filter(|it| {
            !it.is_default() || it.name == "min.insync.replicas" || it.name.ends_with(".replication.factor")
        })
        .map(|it| (it.name.clone(), shown(it)))
        .collect()
}

async fn broker_configs(
    client: &Client,
    brokers: &BTreeSet<i32>,
) -> Result<BTreeMap<i32, Config>, ClientError> {
    let mut all = BTreeMap::new();
    for id in brokers {
        all.insert(
            *id,
            without_secrets(
                views::settings::entries(client, &ConfigResource::Broker(*id), ConfigDetail::Values).await?,
            ),
        );
    }
    Ok(all)
}

async fn topics(client: &Client, reachable: &BTreeSet<i32>) -> Result<BTreeMap<String, Topic>, ClientError> {
    let mut all = BTreeMap::new();
    for names in client.list_topics().await?.chunks(1000) {
        let described = topics::still_there(client, names).await?;
        let (mut configs, mut led) = (topics::configs_of(client, &described).await?, described.clone());
        led.iter_mut().for_each(|topic| {
            topic
                .partitions
                .retain(|it| it.leader.is_some_and(|id| reachable.contains(&id)))
        });
        let contents = partitions::contents(client, &led).await?;
        for topic in described {
            let partitions = topic.partitions.into_iter().map(|it| {
                let content = contents
                    .get(&TopicPartition::new(&*topic.name, it.index))
                    .copied()
                    .unwrap_or_default();
                Partition {
                    leader: it.leader,
                    replicas: it.replicas,
                    isr: it.isr,
                    start: content.start,
                    end: content.end,
                    bytes: content.bytes,
                }
            });
            let facts = Topic {
                partitions: partitions.collect(),
                config: configs.remove(&topic.name).map(without_secrets),
            };
            all.insert(topic.name, facts);
        }
    }
    Ok(all)
}
