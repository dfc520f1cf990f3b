//! What a streams group (KIP-1071) is doing: its topology, and the tasks of its members.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::Arc;

use model::{ErrorCode, TopicPartition};
use wire::Str;
use wire::messages::streams_group_describe::{self as told, StreamsGroupDescribeRequest};
use wire::messages::streams_group_topology_description_update::{TopologyDescription, TopologyNode};

use super::group_description::{GroupDescription, GroupMember, MemberAssignment};
use crate::client::{Client, WhenMissing};
use crate::error::{BrokerError, ClientError};

/// Task ids: the partitions of each subtopology, by subtopology id.
pub type TaskIds = BTreeMap<String, Vec<i32>>;

/// A description of a streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsGroupDescription {
    /// The group viewed as a consumer group: each member is assigned the partitions that its active tasks
    /// read.
    pub group: GroupDescription,
    /// The topology epoch.
    pub topology_epoch: i32,
    /// The subtopologies, by id.
    pub subtopologies: BTreeMap<String, Subtopology>,
    /// One entry for each member of `group`, in the same order.
    pub members: Vec<StreamsMember>,
    /// The topology description in the format of Kafka Streams, if the coordinator has it.
    pub processors: Option<String>,
}

/// The topics of a subtopology.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subtopology {
    /// The source topics, excluding repartition topics.
    pub sources: Vec<String>,
    /// The repartition source topics.
    pub repartitioned: Vec<String>,
    /// The changelog topics of its state stores.
    pub changelogs: Vec<String>,
}

/// A member of a streams group: one stream thread.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsMember {
    /// The id of the member's process.
    pub process: String,
    /// The process's endpoint for interactive queries, as `host:port`.
    pub endpoint: Option<String>,
    /// The current tasks.
    pub tasks: StreamsTasks,
    /// The target tasks.
    pub target: StreamsTasks,
}

/// A member's tasks, by role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsTasks {
    /// The active tasks, which process records.
    pub active: TaskIds,
    /// The standby tasks, which maintain a replica of the state.
    pub standby: TaskIds,
    /// The warm-up tasks, which restore state before they become active.
    pub warmup: TaskIds,
}

impl Subtopology {
    /// Returns the topics that the subtopology reads.
    pub fn inputs(&self) -> impl Iterator<Item = &String> {
        self.sources.iter().chain(&self.repartitioned)
    }
}

impl Client {
    /// Describes a streams group.
    pub async fn describe_streams_group(&self, group: &str) -> Result<StreamsGroupDescription, ClientError> {
        let what = format!("describing group `{group}`");
        let described = self
            .retry(&what, || self.ask_for_streams_group(group, &what))
            .await?;
        let topology = described.topology.unwrap_or_default();
        let subtopologies: BTreeMap<_, _> =
            topology.subtopologies.iter().flatten().map(subtopology).collect();
        let sizes = self.sizes_of_inputs(&subtopologies).await?;
        let reads = |tasks: &StreamsTasks, epoch| MemberAssignment {
            epoch: Some(epoch),
            partitions: partitions(&tasks.active, &subtopologies, &sizes),
        };
        let mut told = described.members;
        told.sort_by(|a, b| (*a.member_id).cmp(&b.member_id));
        let members: Vec<StreamsMember> = told.iter().map(member).collect();
        let readers = told.iter().zip(&members).map(|(it, member)| GroupMember {
            id: it.member_id.to_string(),
            instance_id: it.instance_id.as_ref().map(|id| id.to_string()),
            client_id: it.client_id.to_string(),
            host: it.client_host.to_string(),
            assignment: reads(&member.tasks, it.member_epoch),
            target: Some(reads(&member.target, described.assignment_epoch)),
        });
        let readers = readers.collect();
        Ok(StreamsGroupDescription {
            group: GroupDescription {
                id: group.to_owned(),
                state: described.group_state.to_string(),
                assignor: described
                    .assignor_name
                    .map(|it| it.to_string())
                    .unwrap_or_default(),
                protocol_type: "streams".to_owned(),
                coordinator: self.coordinator(group).await?,
                members: readers,
                epochs: Some((described.group_epoch, described.assignment_epoch)),
            },
            topology_epoch: topology.epoch,
            subtopologies,
            members,
            processors: described.topology_description.as_ref().map(printed),
        })
    }

    async fn ask_for_streams_group(
        &self,
        group: &str,
        what: &str,
    ) -> Result<told::DescribedGroup, ClientError> {
        let connection = self.to_coordinator(group).await?;
        let request = StreamsGroupDescribeRequest {
            group_ids: vec![group.into()],
            include_topology_description: connection.version::<StreamsGroupDescribeRequest>()? >= 1,
            ..StreamsGroupDescribeRequest::default()
        };
        let response = self.ask_coordinator_once(group, what, &request, |response| {
            let mut groups = response.groups.iter();
            groups.try_for_each(|it| BrokerError::check(it.error_code, it.error_message.as_deref()))
        });
        let described = response.await?.groups.into_iter().next();
        described.ok_or_else(|| ClientError::broker(what, ErrorCode::GroupIdNotFound.into()))
    }

    /// A subtopology has as many tasks as its largest input has partitions: the others may have fewer.
    async fn sizes_of_inputs(
        &self,
        subtopologies: &BTreeMap<String, Subtopology>,
    ) -> Result<BTreeMap<Arc<str>, usize>, ClientError> {
        let inputs = subtopologies.values().flat_map(Subtopology::inputs);
        let names: Vec<Arc<str>> = inputs.map(|name| Arc::from(name.as_str())).collect();
        self.refresh_topics(&names, WhenMissing::Fail).await?;
        let metadata = self.metadata();
        let size = |name: Arc<str>| Some((name.clone(), metadata.topic(&name)?.partitions.len()));
        Ok(names.into_iter().filter_map(size).collect())
    }
}

fn partitions(
    tasks: &TaskIds,
    subtopologies: &BTreeMap<String, Subtopology>,
    sizes: &BTreeMap<Arc<str>, usize>,
) -> Vec<TopicPartition> {
    let mut all = Vec::new();
    for (id, indexes) in tasks {
        let inputs = subtopologies.get(id).into_iter().flat_map(Subtopology::inputs);
        for (topic, size) in inputs.filter_map(|name| sizes.get_key_value(name.as_str())) {
            let there = indexes
                .iter()
                .filter(|index| usize::try_from(**index).is_ok_and(|it| it < *size));
            all.extend(there.map(|index| TopicPartition::new(topic.clone(), *index)));
        }
    }
    all.sort();
    all
}

fn subtopology(told: &told::Subtopology) -> (String, Subtopology) {
    let names = |topics: &[told::TopicInfo]| topics.iter().map(|it| it.name.to_string()).collect();
    let part = Subtopology {
        sources: told.source_topics.iter().map(|it| it.to_string()).collect(),
        repartitioned: names(&told.repartition_source_topics),
        changelogs: names(&told.state_changelog_topics),
    };
    (told.subtopology_id.to_string(), part)
}

fn member(told: &told::Member) -> StreamsMember {
    let ids = |all: &[told::TaskIds]| {
        let all = all.iter();
        all.map(|it| (it.subtopology_id.to_string(), it.partitions.clone()))
            .collect()
    };
    let tasks = |it: &told::Assignment| StreamsTasks {
        active: ids(&it.active_tasks),
        standby: ids(&it.standby_tasks),
        warmup: ids(&it.warmup_tasks),
    };
    StreamsMember {
        process: told.process_id.to_string(),
        endpoint: told
            .user_endpoint
            .as_ref()
            .map(|it| format!("{}:{}", &*it.host, it.port)),
        tasks: tasks(&told.assignment),
        target: tasks(&told.target_assignment),
    }
}

fn printed(description: &TopologyDescription) -> String {
    let mut text = "Topologies:\n".to_owned();
    for part in &description.subtopologies {
        let _ = writeln!(text, "   Sub-topology: {}", &*part.subtopology_id);
        print_nodes(&mut text, &part.nodes.iter().collect::<Vec<_>>());
    }
    for (id, store) in (description.subtopologies.len()..).zip(&description.global_stores) {
        let _ = writeln!(
            text,
            "  Sub-topology: {id} for global store (will not generate tasks)"
        );
        print_nodes(&mut text, &[&store.source, &store.processor]);
    }
    text
}

fn print_nodes(text: &mut String, nodes: &[&TopologyNode]) {
    const SOURCE: i8 = 1;
    const SINK: i8 = 3;
    let list = |names: &[Str]| names.iter().map(|it| &**it).collect::<Vec<_>>().join(", ");
    let mut before: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for node in nodes {
        for next in &node.successors {
            before.entry(next).or_default().insert(&node.name);
        }
    }
    for node in nodes {
        let name = &*node.name;
        let _ = match node.node_type {
            SOURCE => writeln!(
                text,
                "    Source: {name} (topics: [{}])",
                list(&node.source_topics)
            ),
            SINK => writeln!(
                text,
                "    Sink: {name} (topic: {})",
                node.sink_topic.as_deref().unwrap_or("null")
            ),
            _ => writeln!(text, "    Processor: {name} (stores: [{}])", list(&node.stores)),
        };
        if node.node_type != SINK {
            let next = Some(list(&node.successors)).filter(|it| !it.is_empty());
            let _ = writeln!(text, "      --> {}", next.as_deref().unwrap_or("none"));
        }
        if let Some(before) = before.remove(name) {
            let _ = writeln!(text, "      <-- {}", Vec::from_iter(before).join(", "));
        }
    }
    text.push('\n');
}
