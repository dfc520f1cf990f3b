//! `StreamsGroupDescribe` (KIP-1071): streams groups with their topologies, and the tasks that members have and shall have.
//!
//! - v1: the assignor, and the description of the topology where it is asked for and there is one.
//! - A group is described once however often it is asked for. Groups of other kinds are GROUP_ID_NOT_FOUND.

use std::sync::Arc;

use coordinator::{
    DescribedStreamsGroup, DescribedWorker, InternalTopic, Pairs, Role, TaskId, TaskOffsets, by_subtopology,
};
use model::acl::{Operation, Resource, ResourceType};
use wire::Str;
use wire::messages::streams_group_describe::{
    Assignment, DescribedGroup, Endpoint, KeyValue, Member, StreamsGroupDescribeRequest as Request,
    StreamsGroupDescribeResponse as Response, Subtopology, TaskIds, TaskOffset, TopicInfo, Topology,
};

use super::streams_group_topology_description_update::read;
use super::{judge, look, serves_streams_groups, text};
use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::{Refusable, Refusal, distinct};

/// What became of a description that was asked for.
const NOT_STORED: i8 = 1;
const AVAILABLE: i8 = 3;
/// How much larger a description is when it is read than as it is kept, at most.
const UNPACKED: usize = 32;
/// What a task takes in an answer at most, where it is the only one of its subtopology.
const TASK_BYTES: usize = 128;

/// Apache Kafka's words.
const USES_HIDDEN_TOPICS: &str =
    "The described group uses topics that the client is not authorized to describe.";

/// The handler.
pub struct StreamsGroupDescribe;

impl Handler for StreamsGroupDescribe {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[
        (Operation::Describe, ResourceType::Group),
        (Operation::Describe, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let (rights, mut budget) = (node.rights(context), AnswerBudget::default());
        let groups = distinct(request.group_ids.iter()).map(|id| {
            let mut described =
                describe(node, &rights, &request, id, &mut budget).unwrap_or_else(DescribedGroup::refused);
            described.group_id = id.clone();
            described.assignor_name.take_if(|_| context.api_version < 1);
            described
        });
        Reply::Now(Response {
            groups: groups.collect(),
            ..Response::default()
        })
    }
}

fn describe(
    node: &Node,
    rights: &Rights,
    request: &Request,
    id: &str,
    budget: &mut AnswerBudget,
) -> Result<DescribedGroup, Refusal> {
    judge(serves_streams_groups(node), rights, Operation::Describe, id)?;
    budget.check()?;
    let group = look(node, id, |shard, _| shard.describe_streams(id))?;
    rights
        .on_all_topics(group.topology.topics().map(|name| &**name))
        .map_err(|code| Refusal::fixed(code, USES_HIDDEN_TOPICS))?;
    let mut described = DescribedGroup {
        group_state: group.state.into(),
        group_epoch: group.epoch,
        assignment_epoch: group.assignment_epoch,
        topology: Some(topology(&group)),
        assignor_name: Some("sticky".into()),
        ..DescribedGroup::default()
    };
    for it in &group.members {
        budget.check()?;
        let tasks = it.workload.assigned.len() + it.target.len();
        let bytes = it.member.len() + it.worker.bytes() + it.progress.bytes() + tasks * TASK_BYTES;
        described.members.push(member(it));
        budget.take(&described.members[..1], bytes);
    }
    budget.take(std::slice::from_ref(&described), group.topology.bytes());
    if request.include_authorized_operations {
        described.authorized_operations = rights.operations(Resource::group(id));
    }
    if request.include_topology_description {
        budget.take(group.description.as_deref().unwrap_or_default(), UNPACKED);
        described.topology_description = group.description.and_then(read);
        described.topology_description_status = match described.topology_description {
            Some(_) => AVAILABLE,
            None => NOT_STORED,
        };
    }
    Ok(described)
}

fn key_values(pairs: &Pairs) -> Vec<KeyValue> {
    let pairs = pairs.iter().map(|(key, value)| KeyValue {
        key: text(key),
        value: text(value),
    });
    pairs.collect()
}

/// With the sizes of internal topics, once those are known to be right.
fn topology(group: &DescribedStreamsGroup) -> Topology {
    let names = |names: &[Arc<str>]| -> Vec<Str> {
        let mut names: Vec<_> = names.iter().collect();
        names.sort();
        names.into_iter().map(text).collect()
    };
    let topics = |topics: &[InternalTopic]| -> Vec<TopicInfo> {
        let mut topics: Vec<_> = topics.iter().collect();
        topics.sort_by_key(|it| &it.name);
        let infos = topics.into_iter().map(|it| TopicInfo {
            name: text(&it.name),
            partitions: group.layout.partitions(&it.name).unwrap_or(it.partitions),
            replication_factor: it.replication_factor,
            topic_configs: key_values(&it.configs),
        });
        infos.collect()
    };
    let parts = group.topology.subtopologies.iter().map(|(id, it)| Subtopology {
        subtopology_id: text(id),
        source_topics: names(&it.sources),
        repartition_sink_topics: names(&it.repartition_sinks),
        state_changelog_topics: topics(&it.changelogs),
        repartition_source_topics: topics(&it.repartition_sources),
    });
    Topology {
        epoch: group.topology.epoch,
        subtopologies: Some(parts.collect()),
    }
}

fn member(described: &DescribedWorker) -> Member {
    let said = &described.worker;
    Member {
        member_id: text(&described.member),
        member_epoch: described.workload.epoch,
        instance_id: said.instance.as_ref().map(text),
        rack_id: said.rack.as_ref().map(text),
        client_id: text(&said.client_id),
        client_host: text(&said.client_host),
        topology_epoch: said.topology_epoch,
        process_id: text(&said.process),
        user_endpoint: said.endpoint.as_ref().map(|it| Endpoint {
            host: text(&it.host),
            port: it.port,
        }),
        client_tags: key_values(&said.tags),
        task_offsets: offsets(&described.progress.offsets),
        task_end_offsets: offsets(&described.progress.ends),
        assignment: assignment(&described.workload.tasks().collect::<Vec<_>>()),
        target_assignment: assignment(&described.target.iter().collect::<Vec<_>>()),
        is_classic: false,
    }
}

fn offsets(offsets: &TaskOffsets) -> Vec<TaskOffset> {
    let offsets = offsets.iter().map(|((id, partition), offset)| TaskOffset {
        subtopology_id: text(id),
        partition: *partition,
        offset: *offset,
    });
    offsets.collect()
}

fn assignment(tasks: &[(&TaskId, &Role)]) -> Assignment {
    let ids = |role| {
        let parts = by_subtopology(tasks.iter().copied(), role).into_iter();
        let ids = parts.map(|(id, partitions)| TaskIds {
            subtopology_id: text(id),
            partitions,
        });
        ids.collect()
    };
    Assignment {
        active_tasks: ids(Role::Active),
        standby_tasks: ids(Role::Standby),
        warmup_tasks: ids(Role::Warmup),
    }
}
