//! Apache Kafka's throttles, as its script sets and clears them: lists of replicas on topics, rates on brokers.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError, ConfigChange, ConfigResource, CreateMode};
use gracchus_commands::moves::plan::{Assignment, Plan};
use gracchus_terminal::output;
use model::{ErrorCode, TopicPartition};
use views::moves::{Reassignments, serving};

use super::{joined, plural};

const LISTS: [&str; 2] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];
const RATES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];
const DIRS_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// Of each partition the brokers that are read, and those that write.
type Ends = BTreeMap<TopicPartition, [Vec<i32>; 2]>;

/// Those of the moves that run, and of those that are to: the lists of a topic are written anew.
fn ends(running: &Reassignments, current: &Assignment, plan: &Plan) -> Ends {
    let mut ends = Ends::new();
    for (partition, moving) in running {
        ends.insert(partition.clone(), [moving.origin(), moving.adding.clone()]);
    }
    for (partition, replicas) in &plan.replicas {
        let now = || [current.get(partition).cloned().unwrap_or_default(), Vec::new()];
        let [sources, targets] = ends.entry(partition.clone()).or_insert_with(now);
        *targets = replicas
            .iter()
            .copied()
            .filter(|id| !sources.contains(id))
            .collect();
    }
    ends
}

/// The values of [`LISTS`] by topic.
fn lists(ends: &Ends) -> BTreeMap<&str, [String; 2]> {
    let mut items: BTreeMap<&str, [BTreeSet<String>; 2]> = BTreeMap::new();
    for (partition, sides) in ends {
        let lists = items.entry(&*partition.topic).or_default();
        for (list, brokers) in lists.iter_mut().zip(sides) {
            list.extend(brokers.iter().map(|id| format!("{}:{id}", partition.partition)));
        }
    }
    let texts = items.into_iter().map(|(topic, lists)| (topic, lists.map(joined)));
    texts.collect()
}

async fn alter(
    client: &Client,
    of: ConfigResource,
    changes: &[(String, ConfigChange)],
) -> Result<(), ClientError> {
    match client.config().bootstrap_servers.is_empty() {
        true => client.alter_configs_by_controller(&of, changes).await,
        false => client.alter_configs(&of, changes, CreateMode::Create).await,
    }
}

/// `--throttle`.
pub(super) async fn between_brokers(
    client: &Client,
    running: &Reassignments,
    current: &Assignment,
    plan: &Plan,
    rate: i64,
) -> anyhow::Result<()> {
    let ends = ends(running, current, plan);
    for (topic, values) in lists(&ends) {
        let changes = LISTS.into_iter().zip(values);
        let changes: Vec<_> = changes
            .map(|(key, value)| (key.to_owned(), ConfigChange::Set(value)))
            .collect();
        alter(client, ConfigResource::Topic(topic.to_owned()), &changes).await?;
    }
    let brokers: BTreeSet<i32> = ends.values().flatten().flatten().copied().collect();
    let changes = RATES.map(|key| (key.to_owned(), ConfigChange::Set(rate.to_string())));
    // A move may be away from one that is gone.
    for broker in brokers.intersection(&serving(client).await?) {
        alter(client, ConfigResource::Broker(*broker), &changes).await?;
    }
    output::line(&format!("The inter-broker throttle limit was set to {rate} B/s"))
}

/// `--replica-alter-log-dirs-throttle`.
pub(super) async fn between_dirs(client: &Client, plan: &Plan, rate: i64) -> anyhow::Result<()> {
    let brokers: BTreeSet<i32> = plan.dirs.keys().map(|(broker, _)| *broker).collect();
    let changes = [(DIRS_RATE.to_owned(), ConfigChange::Set(rate.to_string()))];
    for broker in brokers {
        alter(client, ConfigResource::Broker(broker), &changes).await?;
    }
    output::line(&format!(
        "The replica-alter-dir throttle limit was set to {rate} B/s"
    ))
}

/// Of some brokers, and of the plan's topics.
pub(super) async fn clear(client: &Client, plan: &Plan, brokers: BTreeSet<i32>) -> anyhow::Result<()> {
    let delete = |key: &str| (key.to_owned(), ConfigChange::Delete);
    let (s, names) = (plural(brokers.len()), joined(&brokers));
    output::line(&format!("Clearing broker-level throttles on broker{s} {names}"))?;
    for broker in brokers {
        let changes = [RATES[0], RATES[1], DIRS_RATE].map(delete);
        alter(client, ConfigResource::Broker(broker), &changes).await?;
    }
    let topics: BTreeSet<&str> = plan.replicas.keys().map(|it| &*it.topic).collect();
    let (s, names) = (plural(topics.len()), joined(&topics));
    output::line(&format!("Clearing topic-level throttles on topic{s} {names}"))?;
    for topic in topics {
        match alter(
            client,
            ConfigResource::Topic(topic.to_owned()),
            &LISTS.map(delete),
        )
        .await
        {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
            outcome => outcome?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use client::Reassignment;

    use super::*;

    #[test]
    fn a_move_that_runs_keeps_its_sources_and_its_throttle() {
        let partition = |index| TopicPartition::new("t", index);
        let moving = Reassignment {
            replicas: vec![1, 2, 3],
            adding: vec![3],
            removing: vec![1],
        };
        let running = Reassignments::from([(partition(0), moving.clone()), (partition(1), moving)]);
        let current = Assignment::from([(partition(1), vec![1, 2, 3]), (partition(2), vec![5])]);
        let plan = Plan {
            replicas: Assignment::from([(partition(1), vec![2, 4]), (partition(2), vec![6])]),
            ..Plan::default()
        };
        let ends = ends(&running, &current, &plan);
        assert_eq!(lists(&ends)["t"], ["0:1,0:2,1:1,1:2,2:5", "0:3,1:4,2:6"]);
    }
}
