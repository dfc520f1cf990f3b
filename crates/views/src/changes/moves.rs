//! Choosing leaders, and moving replicas.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError, ConfigDetail, ConfigResource, ElectionKind, FactorChange, Reassignment};
use model::acl::Operation;
use model::{ErrorCode, TopicPartition, counted};

use super::access::check_right;
use super::line::Line;
use super::settings::{self, Values};
use super::{Done, Planned, Tally};
use crate::asking::{ids, refusal};
use crate::moves::{BETWEEN_BROKERS, serving};
use crate::partitions::{self, described, scopes};
use crate::{Change, Owner, OwnerKind, Placement, Plan};

pub(super) async fn plan_elect(client: &Client, topics: &[String]) -> Planned {
    let chosen = BTreeSet::from_iter(partitions::named(client, topics).await?);
    let (mut wanted, mut behind) = (BTreeMap::new(), 0);
    let metadata = client.refresh_all().await?;
    for topic in metadata.topics() {
        for it in &topic.partitions {
            let key = TopicPartition::new(topic.name.clone(), it.index);
            match it
                .replicas
                .first()
                .filter(|first| it.leader != Some(**first) && (chosen.is_empty() || chosen.contains(&key)))
            {
                Some(first) if it.isr.contains(first) => drop(wanted.insert(key, (it.leader, *first))),
                Some(_) => behind += 1,
                None => {}
            }
        }
    }
    let stay = (behind > 0).then(|| {
        format!(
            "cannot elect the preferred leader for {}: it is not in the ISR",
            counted(behind, "partition")
        )
    });
    if wanted.is_empty() {
        return Err(refusal(stay.unwrap_or_else(|| {
            "all partitions are already led by their preferred leaders".to_owned()
        })));
    }
    check_right(client, Operation::Alter).await?;
    let exact = scopes(wanted.keys());
    let line = Line::new("partition elect").names(if topics.is_empty() { &[] } else { &exact });
    let title = format!(
        "Elect preferred leaders for {}",
        counted(wanted.len(), "partition")
    );
    let mut plan = Plan::new(title, line.text(client), Change::ElectLeaders { topics: exact });
    for (partition, (leader, first)) in wanted {
        plan.step(
            format!("leader of {partition}"),
            leader.map(|it| it.to_string()),
            Some(first.to_string()),
        );
    }
    plan.warnings.extend(stay);
    Ok(plan)
}

pub(super) async fn elect(client: &Client, topics: &[String]) -> Done {
    let chosen = partitions::named(client, topics).await?;
    let mut tally = Tally::default();
    for (partition, outcome) in client
        .elect_leaders(ElectionKind::Preferred, Some(&chosen))
        .await?
    {
        tally.answer(
            &partition,
            outcome.or_else(|error| {
                if error.code == ErrorCode::ElectionNotNeeded {
                    Ok(())
                } else {
                    Err(error)
                }
            }),
        );
    }
    tally.end("elected preferred leaders for", "partition")
}

/// Where partitions are, or will be by the moves that run, and where they are to be.
type Ways = BTreeMap<TopicPartition, (Vec<i32>, Vec<i32>)>;

async fn ways(client: &Client, moves: &[Placement]) -> Result<Ways, ClientError> {
    let found = described(
        client,
        BTreeSet::from_iter(moves.iter().map(|it| it.topic.as_str())),
    )
    .await?;
    let running = client.list_partition_reassignments(None).await?;
    let brokers: Vec<i32> = client
        .describe_cluster()
        .await?
        .nodes
        .iter()
        .map(|it| it.broker.id)
        .collect();
    let mut ways = Ways::new();
    for it in moves {
        let key = TopicPartition::new(it.topic.as_str(), it.partition);
        let now = found
            .get(&key)
            .ok_or_else(|| refusal(format!("partition {key} does not exist")))?;
        let known = BTreeSet::from_iter(it.replicas.iter().filter(|id| brokers.contains(id)));
        if it.replicas.is_empty() || known.len() < it.replicas.len() {
            return Err(refusal(format!(
                "invalid replicas for {key}: expected one or more distinct broker ids from {}",
                ids(&brokers)
            )));
        }
        let from = running
            .get(&key)
            .map_or_else(|| now.replicas.clone(), Reassignment::target);
        ways.insert(key, (from, it.replicas.clone()));
    }
    ways.retain(|_, (from, to)| from != to);
    match ways.is_empty() {
        true => Err(refusal(
            "the requested assignment is already in place or in progress",
        )),
        false => Ok(ways),
    }
}

/// The settings that hold moves to a rate. Gracchus has one for that; Apache Kafka has to be told each replica.
async fn throttling(
    client: &Client,
    ways: &Ways,
    rate: Option<i64>,
) -> Result<Vec<(Owner, Values)>, ClientError> {
    let Some(rate) = rate else { return Ok(Vec::new()) };
    if rate < 1 {
        return Err(refusal("throttle must be at least 1 byte/s"));
    }
    let involved = BTreeSet::from_iter(
        ways.values()
            .flat_map(|(from, to)| [from.clone(), to.clone()].concat()),
    );
    let brokers = &involved & &serving(client).await?;
    let Some(first) = brokers.first() else {
        return Ok(Vec::new());
    };
    let [leaders, followers, own] = BETWEEN_BROKERS;
    let known =
        crate::settings::entries(client, &ConfigResource::Broker(*first), ConfigDetail::Values).await?;
    let is_gracchus = known.iter().any(|it| it.name == own && !it.is_sensitive);
    let keys = if is_gracchus {
        vec![own]
    } else {
        vec![leaders, followers]
    };
    let rates: Values = keys
        .into_iter()
        .map(|key| (key.to_owned(), Some(rate.to_string())))
        .collect();
    let of_broker = |id: &i32| {
        (
            Owner {
                kind: OwnerKind::Broker,
                name: id.to_string(),
            },
            rates.clone(),
        )
    };
    let mut all: Vec<_> = brokers.iter().map(of_broker).collect();
    let mut by_topic = BTreeMap::<&str, [Vec<String>; 2]>::new();
    for (key, (from, to)) in ways.iter().filter(|_| !is_gracchus) {
        let [sending, fetching] = by_topic.entry(&key.topic).or_default();
        let pair = |id: &i32| format!("{}:{id}", key.partition);
        sending.extend(from.iter().map(pair));
        fetching.extend(to.iter().filter(|id| !from.contains(id)).map(pair));
    }
    for (topic, lists) in by_topic {
        let sides = ["leader", "follower"].into_iter().zip(lists);
        let values = sides.map(|(side, list)| {
            (
                format!("{side}.replication.throttled.replicas"),
                Some(list.join(",")),
            )
        });
        all.push((
            Owner {
                kind: OwnerKind::Topic,
                name: topic.to_owned(),
            },
            values.collect(),
        ));
    }
    Ok(all)
}

pub(super) async fn plan_move(client: &Client, moves: &[Placement], throttle: Option<i64>) -> Planned {
    let ways = ways(client, moves).await?;
    check_right(client, Operation::Alter).await?;
    let moves = ways.iter().map(|(it, (_, to))| Placement {
        topic: it.topic.to_string(),
        partition: it.partition,
        replicas: to.clone(),
    });
    let change = Change::MoveReplicas {
        moves: moves.collect(),
        throttle,
    };
    let mut plan = Plan::new(
        format!("Reassign {}", counted(ways.len(), "partition")),
        String::new(),
        change,
    );
    let mut lines = Vec::new();
    for (owner, values) in throttling(client, &ways, throttle).await? {
        let part = settings::plan(client, &owner, &values).await?;
        lines.push(part.command);
        for step in part.steps {
            plan.step(
                format!("{} of {}", step.what, owner.resource()?),
                step.before,
                step.after,
            );
        }
    }
    for (key, (from, to)) in &ways {
        let line = Line::new("partition move")
            .names(&scopes([key]))
            .option("to", &ids(to));
        lines.push(
            line.option("replication-factor", &to.len().to_string())
                .flag("no-wait")
                .text(client),
        );
        plan.step(format!("replicas of {key}"), Some(ids(from)), Some(ids(to)));
    }
    plan.command = lines.join("\n");
    let serving = serving(client).await?;
    let absent = BTreeSet::from_iter(
        ways.values()
            .flat_map(|(_, to)| to)
            .filter(|id| !serving.contains(id)),
    );
    plan.warnings.extend(
        absent
            .iter()
            .map(|id| format!("broker {id} is offline; reassignments to it wait until it is back online")),
    );
    if ways.values().any(|(from, to)| to.len() < from.len()) {
        plan.is_destructive = true;
        plan.warnings.push(
            "this lowers the replication factor of some partitions; below min.insync.replicas, \
             acks=all writes may be rejected"
                .to_owned(),
        );
    }
    if throttle.is_some() {
        plan.warnings
            .push("the throttle also applies to later reassignments until you remove it".to_owned());
    }
    Ok(plan)
}

async fn reassign(client: &Client, targets: BTreeMap<TopicPartition, Option<Vec<i32>>>, did: &str) -> Done {
    let mut tally = Tally::default();
    for (partition, outcome) in client
        .alter_partition_reassignments(&targets, FactorChange::Allow)
        .await?
    {
        tally.answer(&partition, outcome);
    }
    tally.end(did, "partition")
}

pub(super) async fn begin(client: &Client, moves: &[Placement], throttle: Option<i64>) -> Done {
    let ways = ways(client, moves).await?;
    // No throttle is left behind by who may not move.
    check_right(client, Operation::Alter).await?;
    for (owner, values) in throttling(client, &ways, throttle).await? {
        settings::alter(client, &owner, &values).await?;
    }
    reassign(
        client,
        ways.into_iter().map(|(key, (_, to))| (key, Some(to))).collect(),
        "started reassigning",
    )
    .await
}

pub(super) async fn plan_cancel(client: &Client, topics: &[String]) -> Planned {
    let chosen = partitions::named(client, topics).await?;
    let running = client
        .list_partition_reassignments((!chosen.is_empty()).then_some(&chosen[..]))
        .await?;
    if running.is_empty() {
        return Err(refusal("no reassignment is in progress for these partitions"));
    }
    check_right(client, Operation::Alter).await?;
    let topics = scopes(running.keys());
    let line = Line::new("partition move").names(&topics).flag("cancel");
    let title = format!("Cancel reassignment of {}", counted(running.len(), "partition"));
    let mut plan = Plan::new(title, line.text(client), Change::CancelMoves { topics });
    for (key, it) in &running {
        plan.step(
            format!("replicas of {key}"),
            Some(format!("reassigning to {}", ids(&it.target()))),
            Some(ids(&it.origin())),
        );
    }
    plan.warnings
        .push("the new replicas will be deleted; throttles are not removed".to_owned());
    Ok(plan)
}

pub(super) async fn cancel(client: &Client, topics: &[String]) -> Done {
    let chosen = partitions::named(client, topics).await?;
    reassign(
        client,
        chosen.into_iter().map(|key| (key, None)).collect(),
        "cancelled reassignment of",
    )
    .await
}
