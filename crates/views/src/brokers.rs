//! One broker in detail, and the placement of replicas over all of them.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError, Metadata, Partition};

use crate::asking::{MOMENT, denied, kept, may_describe, within};
use crate::topics::is_system;
use crate::{Broker, BrokerPage, BrokerReplica, PlacedBroker, ReplicaMap, ReplicaState, cluster, reports};

/// The replicas of each broker that a placement lists.
const PLACED_MAX: usize = 300;

/// `None` if no such broker is registered.
pub async fn page(client: &Client, id: i32) -> Result<Option<BrokerPage>, ClientError> {
    let Some(broker) = cluster::brokers(client)
        .await?
        .brokers
        .into_iter()
        .find(|it| it.id == id)
    else {
        return Ok(None);
    };
    let mut page = BrokerPage {
        replicas: replicas(&broker, &partitions(&client.metadata(), "")).collect(),
        responds: !broker.fenced,
        broker,
        ..BrokerPage::default()
    };
    if !may_describe(client).await? {
        page.left_out = denied(&["log_dirs", "report", "clients"]);
    } else if page.responds {
        add_details(client, &mut page).await;
    }
    Ok(Some(page))
}

async fn add_details(client: &Client, page: &mut BrokerPage) {
    let id = page.broker.id;
    let (report, clients, dirs, quorum) = tokio::join!(
        reports::of_broker(client, id, reports::NODE),
        reports::of_broker(client, id, reports::CLIENTS),
        within(MOMENT, client.describe_log_dirs(id)),
        within(MOMENT, client.describe_quorum()),
    );
    let mut members = quorum.iter().flat_map(|it| cluster::quorum(it).replicas);
    page.quorum_role = members.find(|it| it.node == id).map(|it| it.role);
    page.responds = report.is_ok() || clients.is_ok() || dirs.is_ok();
    if !page.responds {
        return;
    }
    page.report = kept(&mut page.left_out, "report", report).flatten();
    page.clients = kept(&mut page.left_out, "clients", clients).flatten();
    let dirs = kept(&mut page.left_out, "log_dirs", dirs).unwrap_or_default();
    page.log_dirs = dirs.iter().map(|dir| cluster::log_dir(id, dir)).collect();
    let logs = dirs
        .iter()
        .flat_map(|dir| &dir.replicas)
        .filter(|it| !it.is_future);
    let sizes =
        BTreeMap::from_iter(logs.map(|it| ((&*it.partition.topic, it.partition.partition), it.bytes)));
    for replica in &mut page.replicas {
        replica.bytes = sizes.get(&(&*replica.topic, replica.partition)).copied();
    }
}

/// The replicas of the topics whose name contains `text`.
pub async fn placement(client: &Client, text: &str) -> Result<ReplicaMap, ClientError> {
    let (brokers, metadata) = (cluster::brokers(client).await?.brokers, client.metadata());
    let partitions = partitions(&metadata, text);
    let placed = brokers.iter().map(|broker| PlacedBroker {
        replicas: replicas(broker, &partitions).take(PLACED_MAX).collect(),
        broker: Broker {
            leads: partitions
                .iter()
                .filter(|(_, it)| it.leader == Some(broker.id))
                .count(),
            copies: partitions
                .iter()
                .filter(|(_, it)| it.replicas.contains(&broker.id))
                .count(),
            ..broker.clone()
        },
    });
    let racks = Racks::of(&brokers);
    Ok(ReplicaMap {
        brokers: placed.collect(),
        partitions: partitions.len(),
        in_one_rack: partitions
            .iter()
            .filter(|(_, it)| racks.confine(&it.replicas))
            .count(),
    })
}

/// The racks of brokers; empty unless there are several racks.
#[derive(Debug)]
pub struct Racks<'a>(BTreeMap<i32, &'a str>);

impl Racks<'_> {
    /// Those of a cluster's brokers.
    pub fn of(brokers: &[Broker]) -> Racks<'_> {
        let racks = BTreeMap::from_iter(brokers.iter().filter_map(|it| Some((it.id, it.rack.as_deref()?))));
        Racks(if BTreeSet::from_iter(racks.values()).len() > 1 {
            racks
        } else {
            BTreeMap::new()
        })
    }

    /// Whether there are several replicas, all in the same rack.
    pub fn confine(&self, replicas: &[i32]) -> bool {
        let first = replicas.first().and_then(|id| self.0.get(id));
        replicas.len() > 1 && first.is_some() && replicas.iter().all(|id| self.0.get(id) == first)
    }
}

/// Unhealthy partitions first, and users' topics before internal ones.
fn partitions<'a>(metadata: &'a Metadata, text: &str) -> Vec<(&'a str, &'a Partition)> {
    let topics = metadata.topics().filter(|topic| topic.name.contains(text));
    let mut all =
        Vec::from_iter(topics.flat_map(|topic| topic.partitions.iter().map(|it| (&*topic.name, it))));
    all.sort_by_cached_key(|(topic, it)| {
        (
            it.leader.is_some(),
            it.isr.len() >= it.replicas.len(),
            is_system(topic),
        )
    });
    all
}

fn replicas(broker: &Broker, partitions: &[(&str, &Partition)]) -> impl Iterator<Item = BrokerReplica> {
    let hosted = partitions
        .iter()
        .filter(|(_, it)| it.replicas.contains(&broker.id));
    hosted.map(|(topic, it)| BrokerReplica {
        topic: (*topic).to_owned(),
        partition: it.index,
        leader: it.leader,
        bytes: None,
        state: match it.leader.filter(|_| !broker.fenced) {
            None => ReplicaState::Offline,
            Some(leader) if leader == broker.id => ReplicaState::Leader,
            Some(_) if it.isr.contains(&broker.id) => ReplicaState::Follower,
            Some(_) => ReplicaState::OutOfSync,
        },
    })
}
