//! `StreamsGroupHeartbeat` (KIP-1071): a thread of a streams application joins with its topology, is alive, or leaves; and is
//! told its tasks. Internal topics that are missing are made before it is answered, if it may make them.
//!
//! - v1: a member is told the acceptable lag, which tags it lacks, and whether to describe its topology.

mod answer;

use std::collections::BTreeSet;
use std::sync::Arc;

use coordinator::{
    Answer, ConsumerHeartbeat, Endpoint, GroupError, Pairs, Role, StreamsHeartbeat, TaskOffsets, Tasks,
    Topology, read_topology,
};
use model::ErrorCode;
use model::acl::{Operation, ResourceType};
use wire::messages::streams_group_heartbeat::{
    self as said, StreamsGroupHeartbeatRequest as Request, StreamsGroupHeartbeatResponse as Response,
};

use super::{
    MISMATCH, ask_and_go_on, check_names, invalid_if, is_blank, own, own_some, refusal, serves_streams_groups,
};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::Refusal;

/// More tasks than a whole group has room for.
pub const MAX_TASKS: usize = 200_000;

/// The longest name that DNS has. Every member is told those of all the others.
pub const MAX_HOST_BYTES: usize = 255;

/// The handler.
pub struct StreamsGroupHeartbeat;

impl Handler for StreamsGroupHeartbeat {
    type Request = Request;
    // It checks topologies, and assigns small groups.
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[
        (Operation::Read, ResourceType::Group),
        (Operation::Describe, ResourceType::Topic),
        (Operation::Create, ResourceType::Topic),
        (Operation::Create, ResourceType::Cluster),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let topology = match check(node, context, &request) {
            Ok(topology) => topology,
            Err(why) => return Reply::refused(why),
        };
        let heartbeat = to_domain(context, &request, topology);
        let (group, member) = (request.group_id, request.member_id);
        let (own_node, context) = (node.clone(), context.clone());
        ask_and_go_on(
            node,
            &heartbeat.group,
            |shard, now, waiter| shard.streams_heartbeat(now, &heartbeat, waiter),
            move |told| match told {
                Ok(Answer::Tasks(Ok(membership))) => {
                    answer::accepted(own_node, context, (group, member), membership)
                }
                // Apache Kafka's tests know these words.
                Ok(Answer::Tasks(Err(GroupError::UnknownMember))) => {
                    let why = format!("Member {} is not a member of group {}.", &*member, &*group);
                    Reply::refused(Refusal::new(ErrorCode::UnknownMemberId, why))
                }
                Ok(Answer::Tasks(Err(error))) => Reply::refused(refusal(&group, error)),
                Ok(_) => Reply::refused(MISMATCH),
                Err(error) => Reply::refused(error),
            },
        )
    }
}

/// What is refused without a look at the group. Yields the topology, if the request has one.
fn check(node: &Node, context: &RequestContext, request: &Request) -> Result<Option<Arc<Topology>>, Refusal> {
    if !serves_streams_groups(node) {
        return Err(ErrorCode::UnsupportedVersion.into());
    }
    allowed(&node.rights(context), request)?;
    check_fields(request)?;
    check_burden(request)?;
    let topology = request.topology.as_ref().map(checked).transpose();
    topology.map_err(|why| Refusal::new(ErrorCode::StreamsInvalidTopology, why))
}

/// Names that no topology may have are left to [`checked`].
fn allowed(rights: &Rights, request: &Request) -> Result<(), ErrorCode> {
    rights.on_group(Operation::Read, &request.group_id)?;
    let parts = request.topology.iter().flat_map(|it| &it.subtopologies);
    let names = parts.flat_map(|part| {
        let internal = part
            .repartition_source_topics
            .iter()
            .chain(&part.state_changelog_topics);
        let plain = part.source_topics.iter().chain(&part.repartition_sink_topics);
        plain.chain(internal.map(|it| &it.name)).map(|name| &**name)
    });
    rights.on_all_topics(
        names.filter(|name| !model::is_internal(name) && model::validate_topic_name(name).is_ok()),
    )
}

/// Apache Kafka's tests know these words.
fn check_fields(request: &Request) -> Result<(), Refusal> {
    let epoch = request.member_epoch;
    let joins = epoch == ConsumerHeartbeat::JOINS;
    let owned = [
        &request.active_tasks,
        &request.standby_tasks,
        &request.warmup_tasks,
    ];
    let [active, standby, warmup] =
        owned.map(|tasks| joins && tasks.as_ref().is_none_or(|it| !it.is_empty()));
    let named = || owned.into_iter().flatten().flatten();
    let mut parts = request.topology.iter().flat_map(|it| &it.subtopologies);
    invalid_if(
        parts.any(|it| !it.source_topic_regex.is_empty()),
        "Regular expressions for source topics are not supported yet.",
    )?;
    invalid_if(is_blank(&request.member_id), "MemberId can't be empty.")?;
    check_names(
        &request.group_id,
        request.instance_id.as_ref(),
        request.rack_id.as_ref(),
    )?;
    invalid_if(
        joins && request.rebalance_timeout_ms == -1,
        "RebalanceTimeoutMs must be provided in first request.",
    )?;
    invalid_if(active, "ActiveTasks must be empty when (re-)joining.")?;
    invalid_if(standby, "StandbyTasks must be empty when (re-)joining.")?;
    invalid_if(warmup, "WarmupTasks must be empty when (re-)joining.")?;
    invalid_if(
        joins && request.topology.is_none(),
        "Topology must be non-null when (re-)joining.",
    )?;
    invalid_if(
        epoch == ConsumerHeartbeat::PAUSES && request.instance_id.is_none(),
        "InstanceId can't be null.",
    )?;
    invalid_if(
        epoch < ConsumerHeartbeat::PAUSES,
        "MemberEpoch must be greater than or equal to -2.",
    )?;
    invalid_if(
        owned
            .iter()
            .any(|it| it.is_some() != request.active_tasks.is_some()),
        "If one task-type is non-null, all must be non-null.",
    )?;
    invalid_if(
        !joins && request.topology.is_some(),
        "Topology can only be provided when (re-)joining.",
    )?;
    invalid_if(
        named().any(|it| it.subtopology_id.len() > Topology::MAX_ID_BYTES)
            || named().map(|it| it.partitions.len()).sum::<usize>() > MAX_TASKS,
        "The reported tasks exceed the limit on task count or subtopology id length.",
    )
}

/// A topology that could run, or why this one cannot.
fn checked(said: &said::Topology) -> Result<Arc<Topology>, String> {
    let topology = read_topology(said.epoch, &said.subtopologies);
    if topology.subtopologies.len() < said.subtopologies.len() {
        return Err("Subtopology ids must be unique.".into());
    }
    let those = |are_wrong: fn(&str) -> bool| {
        let wrong: BTreeSet<&str> = topology
            .topics()
            .map(|it| &**it)
            .filter(|it| are_wrong(it))
            .take(100)
            .collect();
        (!wrong.is_empty()).then(|| Vec::from_iter(wrong).join(","))
    };
    if let Some(names) = those(model::is_internal) {
        return Err(format!(
            "Use of Kafka internal topics {names} in a Kafka Streams topology is prohibited."
        ));
    }
    if let Some(names) = those(|name| model::validate_topic_name(name).is_err()) {
        return Err(format!("Topic names {names:.1000} are not valid topic names."));
    }
    topology.check().map_err(|why| why.to_string())?;
    Ok(Arc::new(topology))
}

/// What a member may not say of itself, because others would bear it.
fn check_burden(request: &Request) -> Result<(), Refusal> {
    let (mut keys, mut tags) = (BTreeSet::new(), request.client_tags.iter().flatten());
    // Apache Kafka could not load the record of such a member, nor any group beside it.
    let are_distinct = tags.all(|it| keys.insert(&*it.key));
    invalid_if(!are_distinct, "ClientTags can't contain duplicate keys.")?;
    let host_bytes = request.user_endpoint.as_ref().map_or(0, |it| it.host.len());
    invalid_if(
        host_bytes > MAX_HOST_BYTES,
        "The host of UserEndpoint can't be longer than 255 bytes.",
    )
}

fn pairs(said: &[said::KeyValue]) -> Pairs {
    said.iter().map(|it| (own(&it.key), own(&it.value))).collect()
}

/// A task that is named in two roles counts in the weightier one.
fn owned(request: &Request) -> Option<Tasks> {
    let mut tasks = Tasks::new();
    for (role, all) in [
        (Role::Warmup, &request.warmup_tasks),
        (Role::Standby, &request.standby_tasks),
        (Role::Active, &request.active_tasks),
    ] {
        for ids in all.as_ref()? {
            let id = own(&ids.subtopology_id);
            tasks.extend(ids.partitions.iter().map(|it| ((id.clone(), *it), role)));
        }
    }
    Some(tasks)
}

fn offsets(said: &[said::TaskOffset]) -> Arc<TaskOffsets> {
    let offsets = said
        .iter()
        .map(|it| ((own(&it.subtopology_id), it.partition), it.offset));
    Arc::new(offsets.collect())
}

fn to_domain(
    context: &RequestContext,
    request: &Request,
    topology: Option<Arc<Topology>>,
) -> StreamsHeartbeat {
    let mut tags = request.client_tags.as_deref().map(pairs);
    tags.iter_mut().for_each(|tags| tags.sort());
    StreamsHeartbeat {
        group: own(&request.group_id),
        member: own(&request.member_id),
        epoch: request.member_epoch,
        instance: own_some(&request.instance_id),
        rack: own_some(&request.rack_id),
        client_id: context.client_id().into(),
        client_host: context.client_host().into(),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|timeout| *timeout != -1),
        topology,
        process: own_some(&request.process_id),
        endpoint: request.user_endpoint.as_ref().map(|it| Endpoint {
            host: own(&it.host),
            port: it.port,
        }),
        tags,
        owned: owned(request),
        offsets: request.task_offsets.as_deref().map(offsets),
        end_offsets: request.task_end_offsets.as_deref().map(offsets),
        endpoints_epoch: request.endpoint_information_epoch,
        shuts_down: request.shutdown_application,
    }
}
