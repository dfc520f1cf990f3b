//! Asking a cluster where a move stands. Changes nothing.
//!
//! A node of Gracchus is told from one of Apache Kafka by its settings: only ours show a value for `log.durability`.
//! Apache Kafka keeps the values of keys that it does not know secret.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Context as _;
use client::{
    Client, ClientError, ConfigDetail, ConfigEntry, ConfigResource, ConfigSource, LogDirDescription,
    QuorumDescription,
};
use metadata::image::METADATA_VERSION;
use model::{ErrorCode, TopicPartition};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::files::own_controller;
use super::state::{Disks, Kind, Node, Placed, Settings, State, Way};

const ONLY_OURS: &str = "log.durability";
/// A node that seems to run and says nothing for so long does not.
const SILENCE: Duration = Duration::from_secs(30);
/// The same for one of which nothing says that it runs.
const GLANCE: Duration = Duration::from_secs(2);
const TOPICS_AT_ONCE: usize = 200;

/// How a cluster is reached.
pub(super) struct Cluster {
    pub(super) client: Client,
    /// What the listeners of controllers take.
    pub(super) of_controllers: client::ClientConfig,
}

impl Cluster {
    /// All that a move goes by.
    pub(super) async fn look(&self, way: &Way) -> anyhow::Result<State> {
        let client = &self.client;
        let quorum = client.describe_quorum().await;
        anyhow::ensure!(
            !matches!(quorum, Err(ClientError::UnsupportedApi { .. })),
            "this cluster has no KRaft quorum to join: use `gracchus import zookeeper` for a ZooKeeper \
             cluster, or `gracchus mirror` for any cluster"
        );
        let mut state = State {
            cluster_id: client.describe_cluster().await?.id,
            nodes: BTreeMap::new(),
            partitions: BTreeMap::new(),
            topics: BTreeMap::new(),
            shared: Settings::new(),
            levels: client.describe_features(None).await?.finalized,
            quorum: quorum
                .context("the brokers cannot reach the controller quorum; specify other brokers with -b")?,
        };
        let releases = client.describe_releases().await?;
        let own = releases.into_iter().flat_map(|it| it.levels);
        state
            .levels
            .extend(own.filter(|(name, _)| name.starts_with("gracchus.")));
        self.look_again(&mut state).await?;
        state.topics = topic_settings(client, &state.partitions).await?;
        let mut asking = JoinSet::new();
        for mut node in state.nodes.values().filter(|node| node.is_serving).cloned() {
            let client = client.clone();
            asking.spawn(async move { (timeout(SILENCE, ask_broker(&client, &mut node)).await, node) });
        }
        for (asked, node) in asking.join_all().await {
            if let Some(shared) = asked.map_or(Ok(None), unless_away)? {
                state.shared.extend(shared);
                state.nodes.insert(node.id, node);
            }
        }
        self.ask_controllers(&mut state).await;
        state.complete(way);
        Ok(state)
    }

    /// Brings up to date what changes while replicas move.
    pub(super) async fn look_again(&self, state: &mut State) -> Result<(), ClientError> {
        for registered in self.client.describe_cluster().await?.nodes {
            let node = node_of(state, registered.broker.id);
            (node.is_serving, node.broker) = (!registered.is_fenced, Some(registered.broker));
        }
        let mut moving = self.client.list_partition_reassignments(None).await?;
        state.partitions.clear();
        for topic in self.client.refresh_all().await?.topics() {
            for it in &topic.partitions {
                let partition = TopicPartition::new(topic.name.clone(), it.index);
                let placed = Placed {
                    leader: it.leader,
                    replicas: it.replicas.clone(),
                    isr: it.isr.clone(),
                    moving: moving.remove(&partition),
                };
                for id in &it.replicas {
                    node_of(state, *id);
                }
                state.partitions.insert(partition, placed);
            }
        }
        Ok(())
    }

    /// Controllers that are no brokers, or fenced ones, answer on their own listeners only.
    async fn ask_controllers(&self, state: &mut State) {
        let quorum = state.quorum.clone();
        for member in quorum.voters.iter().chain(&quorum.observers) {
            if state.votes(member.id) || state.following(member.id).is_some() {
                let node = node_of(state, member.id);
                node.controller = member.endpoints.first().cloned().or(node.controller.take());
            }
        }
        if state.nodes.values().all(|node| node.is_running) {
            return;
        }
        let names = state
            .nodes
            .values()
            .map(|it| it.list("controller.listener.names"));
        let name = names.flatten().next().unwrap_or("CONTROLLER").to_uppercase();
        for registered in self.registered_controllers(&quorum, state).await {
            let node = node_of(state, registered.id);
            node.controller
                .get_or_insert(format!("{name}://{}", registered.address()));
        }
        let ids = state.nodes.keys().copied();
        let heard: BTreeSet<i32> = ids.filter(|id| state.following(*id).is_some()).collect();
        for node in state.nodes.values_mut().filter(|node| !node.is_running) {
            let Some(client) = self.of_controllers(node.controller_address()) else {
                continue;
            };
            let seems_to_run = heard.contains(&node.id) && node.broker.is_none();
            let patience = if seems_to_run { SILENCE } else { GLANCE };
            // Why it does not answer is for the checks to say: it may be stopped, or take other credentials.
            let _ = timeout(patience, ask_settings(&client, node)).await;
        }
    }

    async fn registered_controllers(&self, quorum: &QuorumDescription, state: &State) -> Vec<client::Broker> {
        let leader = state.nodes.get(&quorum.leader);
        let Some(client) = self.of_controllers(leader.and_then(Node::controller_address)) else {
            return Vec::new();
        };
        let described = timeout(SILENCE, client.describe_cluster()).await;
        let nodes = described.into_iter().flatten().flat_map(|it| it.nodes);
        nodes.map(|node| node.broker).collect()
    }

    fn of_controllers(&self, address: Option<&str>) -> Option<Client> {
        let mut config = self.of_controllers.clone();
        (config.bootstrap_servers, config.bootstrap_controllers) = (Vec::new(), vec![address?.to_owned()]);
        Client::new(config).ok()
    }
}

fn node_of(state: &mut State, id: i32) -> &mut Node {
    state.nodes.entry(id).or_insert_with(|| Node {
        id,
        ..Node::default()
    })
}

/// `None` where a node has gone meanwhile.
fn unless_away<T>(asked: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match asked {
        Err(error) if error.is_retriable() || matches!(error, ClientError::Refused(_)) => Ok(None),
        asked => asked.map(Some),
    }
}

/// Fills in what a broker says of itself; what it knows to be set for all.
async fn ask_broker(client: &Client, node: &mut Node) -> Result<Settings, ClientError> {
    let features = client.describe_features(Some(node.id)).await?;
    node.newest_level = features.supported.get(METADATA_VERSION).map(|(_, max)| *max);
    node.disks = disks(&client.describe_log_dirs(node.id).await?);
    let shared = ask_settings(client, node).await?;
    node.controller = own_controller(node);
    Ok(shared)
}

async fn ask_settings(client: &Client, node: &mut Node) -> Result<Settings, ClientError> {
    let entries = entries_of(client, &ConfigResource::Broker(node.id)).await?;
    let is_ours = entries
        .iter()
        .any(|it| it.name == ONLY_OURS && it.value.is_some());
    node.kind = Some(if is_ours { Kind::Gracchus } else { Kind::Kafka });
    node.is_running = true;
    node.file = layer(&entries, ConfigSource::File);
    node.set = layer(&entries, ConfigSource::Broker);
    Ok(layer(&entries, ConfigSource::AllBrokers))
}

/// The settings of one broker or topic, in all their layers.
pub(super) async fn entries_of(
    client: &Client,
    of: &ConfigResource,
) -> Result<Vec<ConfigEntry>, ClientError> {
    let described = client.describe_configs(std::slice::from_ref(of), ConfigDetail::Synonyms);
    let outcome = described.await?.pop().map_or(Ok(Vec::new()), |(_, it)| it);
    outcome.map_err(|error| ClientError::Broker {
        what: format!("describing the configuration of {of}").into(),
        error,
    })
}

/// What one layer says, also where another one hides it.
pub(super) fn layer(entries: &[ConfigEntry], source: ConfigSource) -> Settings {
    let said = entries.iter().filter_map(|entry| {
        let value = match entry.synonyms.as_slice() {
            [] => (entry.source == source).then_some(&entry.value)?,
            all => {
                &all.iter()
                    .find(|it| it.name == entry.name && it.source == source)?
                    .value
            }
        };
        Some((entry.name.clone(), value.clone()))
    });
    said.collect()
}

async fn topic_settings(
    client: &Client,
    partitions: &BTreeMap<TopicPartition, Placed>,
) -> anyhow::Result<BTreeMap<String, Settings>> {
    let firsts = partitions.keys().filter(|it| it.partition == 0);
    let topics: Vec<_> = firsts
        .map(|it| ConfigResource::Topic(it.topic.to_string()))
        .collect();
    let mut settings = BTreeMap::new();
    for some in topics.chunks(TOPICS_AT_ONCE) {
        for (name, entries) in client.describe_configs(some, ConfigDetail::Values).await? {
            if entries
                .as_ref()
                .is_err_and(|it| it.code == ErrorCode::UnknownTopicOrPartition)
            {
                continue;
            }
            let entries =
                entries.with_context(|| format!("cannot describe the configuration of topic {name}"))?;
            settings.insert(name, layer(&entries, ConfigSource::Topic));
        }
    }
    Ok(settings)
}

fn disks(dirs: &[LogDirDescription]) -> Disks {
    let replicas = || dirs.iter().flat_map(|dir| &dir.replicas);
    let sum = |sum: u64, bytes: i64| sum.saturating_add(bytes.try_into().unwrap_or(0));
    let free: Option<Vec<i64>> = dirs.iter().map(|dir| dir.usable_bytes).collect();
    Disks {
        partitions: replicas().map(|it| it.partition.clone()).collect(),
        bytes: replicas().map(|it| it.bytes).fold(0, sum),
        free: free.map(|all| all.into_iter().fold(0, sum)),
        is_cordoned: dirs.iter().all(|dir| dir.is_cordoned),
    }
}
