//! One look at a cluster: the facts that its balancer goes by, from admin calls.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use balancer::{Broker, Dir, Facts, Pace, Partition, Room, Settings};
use client::{
    BalancingDescription, Client, ClientError, ClusterNode, ConfigDetail, ConfigEntry, ConfigResource,
    ConfigSource, LogDirDescription,
};
use model::config::{BALANCER_REQUESTED, BALANCER_SLOW_BROKERS, broker_key};
use model::{BrokerId, TopicPartition};
use tokio::time::timeout;
use views::moves::{Disks, reassignments_if_told};
use views::partitions::described;

use crate::connect::PATIENCE;

/// See the module.
#[derive(Debug)]
pub(super) struct Look {
    pub(super) nodes: Vec<ClusterNode>,
    pub(super) facts: Facts,
    pub(super) settings: Settings,
    /// Whether balancing was asked for, and is not over.
    pub(super) is_requested: bool,
    /// What the brokers that answered have said.
    pub(super) told: BTreeMap<i32, BalancingDescription>,
}

impl Look {
    pub(super) async fn at(client: &Client) -> Result<Look, ClientError> {
        let nodes = client.describe_cluster().await?.nodes;
        let mut told = BTreeMap::new();
        for node in nodes.iter().filter(|node| !node.is_fenced) {
            match timeout(PATIENCE, client.describe_balancing(node.broker.id)).await {
                Ok(Ok(said)) => drop(told.insert(node.broker.id, said)),
                Ok(Err(error)) if !error.is_retriable() => return Err(error),
                // It has died, and is not fenced yet.
                Ok(Err(_)) | Err(_) => {}
            }
        }
        let entries = settings_of(client, &told).await?;
        let of_cluster = |name: &str| {
            let mut entries = entries.iter();
            let entry = entries.find(|it| it.name == name && it.source == ConfigSource::AllBrokers);
            entry.and_then(|entry| entry.value.clone()).unwrap_or_default()
        };
        let slow = of_cluster(BALANCER_SLOW_BROKERS);
        let is_slow = |id: i32| slow.split(',').any(|named| named.trim() == id.to_string());
        let partitions = partitions(client).await?;
        let answering: BTreeSet<i32> = told.keys().copied().collect();
        let disks = Disks::of(client, &answering, None).await?;
        let brokers = nodes.iter().map(|node| {
            let id = node.broker.id;
            Broker {
                id: BrokerId(id),
                rack: node.broker.rack.as_deref().map(Arc::from),
                is_up: !node.is_fenced,
                is_draining: told.values().any(|said| said.draining.contains(&id)),
                pace: if is_slow(id) { Pace::Slow } else { Pace::Usual },
                dirs: Arc::new(disks.0.get(&id).into_iter().flatten().map(dir).collect()),
            }
        });
        let brokers = brokers.collect();
        Ok(Look {
            facts: Facts { brokers, partitions },
            settings: Settings::read(|name| {
                let entry = entries.iter().find(|entry| entry.name == name)?;
                broker_key(name)?.parse(entry.value.as_deref()?).ok()
            }),
            is_requested: of_cluster(BALANCER_REQUESTED).eq_ignore_ascii_case("true"),
            nodes,
            told,
        })
    }

    pub(super) fn broker(&self, id: i32) -> Option<&Broker> {
        self.facts.brokers.iter().find(|broker| broker.id.0 == id)
    }

    /// The partitions that have a replica on a broker.
    pub(super) fn held_by(&self, id: i32) -> impl Iterator<Item = &Partition> {
        let all = self.facts.partitions.iter();
        all.filter(move |partition| partition.replicas.contains(&BrokerId(id)))
    }

    /// What the brokers that a partition moves to have of it, at least.
    pub(super) fn copied(&self, partition: &Partition) -> u64 {
        let at = |id: &BrokerId| {
            let mut dirs = self.broker(id.0)?.dirs.iter();
            dirs.find_map(|dir| dir.replicas.get(&partition.name)).copied()
        };
        partition
            .adding
            .iter()
            .map(|id| at(id).unwrap_or(0))
            .min()
            .unwrap_or(0)
    }

    /// The bytes that have still to be copied for these to move.
    pub(super) fn left_of<'a>(&self, partitions: impl Iterator<Item = &'a Partition>) -> u64 {
        let sizes = self.facts.sizes();
        let left = partitions.map(|it| {
            let size = sizes.get(&it.name).copied().unwrap_or(0);
            size.saturating_sub(self.copied(it))
        });
        left.fold(0, u64::saturating_add)
    }

    /// What the balancer says of itself.
    pub(super) fn balancer(&self) -> String {
        let mut said = self.told.iter();
        let state =
            said.find_map(|(id, said)| Some(format!("the balancer on broker {id} {}", said.state.as_ref()?)));
        state.unwrap_or_else(|| {
            "no balancer responded; it runs on the unfenced Gracchus broker with the lowest id".to_owned()
        })
    }
}

/// Whether a partition moves, and has a leader to be copied from: a move may have begun just before that died.
pub(super) fn is_copied(partition: &Partition) -> bool {
    partition.is_moving() && partition.leader.is_some()
}

/// The settings of the broker that balances, or else of any.
async fn settings_of(
    client: &Client,
    told: &BTreeMap<i32, BalancingDescription>,
) -> Result<Vec<ConfigEntry>, ClientError> {
    let Some((id, _)) = told.iter().min_by_key(|(_, said)| said.state.is_none()) else {
        return Err(ClientError::Unreachable(
            "no broker described its log directories".into(),
        ));
    };
    let resources = [ConfigResource::Broker(*id)];
    let mut outcomes = client.describe_configs(&resources, ConfigDetail::Values).await?;
    match outcomes.pop() {
        Some((_, Ok(entries))) => Ok(entries),
        Some((_, Err(error))) => Err(ClientError::Broker {
            what: "describing the balancer configuration".into(),
            error,
        }),
        None => Ok(Vec::new()),
    }
}

/// Moves begin and end while topics are described: they are asked for before and after.
async fn partitions(client: &Client) -> Result<Vec<Partition>, ClientError> {
    let names = client.list_topics().await?;
    let before = reassignments_if_told(client).await;
    let all = described(client, names.iter().map(String::as_str)).await?;
    let after = reassignments_if_told(client).await;
    let ids = |ids: &[i32]| -> Vec<BrokerId> { ids.iter().copied().map(BrokerId).collect() };
    let mut partitions = Vec::new();
    for (name, partition) in &all {
        let mut known = after.get(name).into_iter().chain(before.get(name));
        let moving = known.find(|moving| moving.replicas == partition.replicas);
        partitions.push(Partition {
            name: TopicPartition::clone(name),
            replicas: ids(&partition.replicas),
            in_sync: ids(&partition.isr),
            leader: partition.leader.map(BrokerId),
            adding: moving.map_or_else(Vec::new, |moving| ids(&moving.adding)),
            removing: moving.map_or_else(Vec::new, |moving| ids(&moving.removing)),
            moved_for: None,
        });
    }
    Ok(partitions)
}

fn dir(told: &LogDirDescription) -> Dir {
    let current = told.replicas.iter().filter(|it| !it.is_future);
    let future = told.replicas.iter().filter(|it| it.is_future);
    Dir {
        path: told.path.as_str().into(),
        room: Room::told(told.total_bytes.unwrap_or(-1), told.usable_bytes.unwrap_or(-1)),
        is_open: told.error.is_none() && !told.is_cordoned,
        replicas: current
            .map(|it| (it.partition.clone(), u64::try_from(it.bytes).unwrap_or(0)))
            .collect(),
        arriving: future.map(|it| it.partition.clone()).collect(),
    }
}
