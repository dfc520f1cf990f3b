//! What a member that was accepted is told, and the topics that are made for it before.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_cluster::{Attempt, create};
use coordinator::{Endpoint, Endpoints, InternalTopic, Role, Status, StreamsMembership, by_subtopology};
use wire::Str;
use wire::messages::create_topics::{CreatableTopic, CreatableTopicConfig};
use wire::messages::streams_group_heartbeat as told;
use wire::messages::streams_group_heartbeat::StreamsGroupHeartbeatResponse as Response;

use super::super::text;
use crate::dispatch::{Keeps, Node, Reply, RequestContext, Rights, steady_ms};

/// How soon a member comes again whose topics were just made.
const SOON_MS: i32 = 100;
/// And one whose topics are being made for another.
const MEANWHILE_MS: i32 = 500;
/// The most topics that a member is told it may not make.
const NAMED_MAX: usize = 100;

pub(super) fn accepted(
    node: Arc<Node>,
    context: RequestContext,
    (group, member): (Str, Str),
    membership: StreamsMembership,
) -> Reply<Response> {
    let version = context.api_version;
    if !membership.layout.missing.is_empty() {
        let answer = async move {
            let membership = make_topics(&node, &context, &group, membership).await;
            Reply::blocking(move || response(version, member, &membership))
        };
        return Reply::of_future(answer, Keeps::Request);
    }
    // These are as large as the application: not on a network thread.
    if membership.tasks.is_some() || membership.endpoints.is_some() {
        return Reply::blocking(move || response(version, member, &membership));
    }
    Reply::Now(response(version, member, &membership))
}

/// The group sees them with the next heartbeat. After a failure that comes at the usual time, and tries again.
async fn make_topics(
    node: &Arc<Node>,
    context: &RequestContext,
    group: &str,
    mut membership: StreamsMembership,
) -> StreamsMembership {
    // Before an attempt is begun, whose failure would hold for the members that may.
    if let Some(names) = forbidden(&node.rights(context), &membership.layout.missing) {
        explain(
            &mut membership,
            &format!("Unauthorized to CREATE on topics {names}"),
        );
        return membership;
    }
    let usual_ms = membership.heartbeat_interval_ms;
    let attempt = match node.creations.begin(group, steady_ms()) {
        Some(of_another) => of_another,
        None => {
            let attempt = make(node, context, &membership.layout.missing).await;
            node.creations
                .end(group, &attempt, steady_ms().saturating_add(usual_ms.into()));
            attempt
        }
    };
    match attempt {
        Attempt::UnderWay => membership.heartbeat_interval_ms = usual_ms.min(MEANWHILE_MS),
        Attempt::Made => membership.heartbeat_interval_ms = usual_ms.min(SOON_MS),
        Attempt::Failed(reasons) if reasons.is_empty() => {}
        Attempt::Failed(reasons) => explain(&mut membership, &format!("Creation failed: {reasons}")),
    }
    membership
}

/// The first of the topics that the member may not make, if there are any.
fn forbidden(rights: &Rights, missing: &[InternalTopic]) -> Option<String> {
    let names = missing.iter().map(|it| &*it.name);
    let names: Vec<&str> = names
        .filter(|name| !rights.may_create_topic(name))
        .take(NAMED_MAX)
        .collect();
    (!names.is_empty()).then(|| names.join(", "))
}

/// Says why the topics are still missing.
fn explain(membership: &mut StreamsMembership, why: &str) {
    for status in &mut membership.statuses {
        if let Status::MissingInternalTopics(names) = status {
            *names += &format!("; {why}.");
        }
    }
}

async fn make(node: &Arc<Node>, context: &RequestContext, missing: &[InternalTopic]) -> Attempt {
    let not_made = create(
        &node.cluster,
        Some(context),
        missing.iter().map(creatable).collect(),
    )
    .await;
    let image = node.metadata.image();
    if missing.iter().all(|it| image.topics.by_name(&it.name).is_some()) {
        return Attempt::Made;
    }
    let reasons = not_made
        .iter()
        .take(3)
        .map(|it| format!("{} ({:.1000})", it.name, it.reason));
    Attempt::Failed(reasons.collect::<Vec<_>>().join(", ").into())
}

fn creatable(topic: &InternalTopic) -> CreatableTopic {
    let configs = topic.configs.iter().map(|(name, value)| CreatableTopicConfig {
        name: text(name),
        value: Some(text(value)),
    });
    CreatableTopic {
        name: text(&topic.name),
        num_partitions: topic.partitions,
        replication_factor: Some(topic.replication_factor).filter(|it| *it != 0).unwrap_or(-1),
        configs: configs.collect(),
        ..CreatableTopic::default()
    }
}

fn response(version: i16, member: Str, membership: &StreamsMembership) -> Response {
    let tasks = |role| {
        let parts = by_subtopology(membership.tasks.as_ref()?, role).into_iter();
        let ids = parts.map(|(id, partitions)| told::TaskIds {
            subtopology_id: text(id),
            partitions,
        });
        Some(ids.collect())
    };
    let is_known = |it: &&Status| version >= 1 || !matches!(it, Status::MissingClientTags(_));
    let mut response = Response {
        member_id: member,
        member_epoch: membership.epoch,
        heartbeat_interval_ms: membership.heartbeat_interval_ms,
        task_offset_interval_ms: membership.task_offset_interval_ms,
        status: Some(membership.statuses.iter().filter(is_known).map(status).collect()),
        active_tasks: tasks(Role::Active),
        standby_tasks: tasks(Role::Standby),
        warmup_tasks: tasks(Role::Warmup),
        endpoint_information_epoch: membership.endpoints_epoch,
        partitions_by_user_endpoint: membership.endpoints.as_ref().map(endpoints),
        ..Response::default()
    };
    if version >= 1 && membership.epoch >= 0 {
        response.acceptable_recovery_lag = membership.acceptable_lag;
        response.topology_description_required = membership.is_to_describe;
    }
    response
}

fn status(status: &Status) -> told::Status {
    told::Status {
        status_code: match status {
            Status::StaleTopology(..) => 0,
            Status::MissingSourceTopics(_) => 1,
            Status::IncorrectlyPartitionedTopics(_) => 2,
            Status::MissingInternalTopics(_) => 3,
            Status::ShutdownApplication(_) => 4,
            Status::AssignmentDelayed(_) => 5,
            Status::MissingClientTags(_) => 6,
        },
        status_detail: status.to_string().into(),
    }
}

type Topics<'a> = BTreeMap<&'a Arc<str>, Vec<i32>>;

/// One entry a process, not one a thread: clients before 4.4 keep only the last entry of an endpoint.
fn endpoints(endpoints: &Endpoints) -> Vec<told::EndpointToPartitions> {
    let topics = |topics: Topics<'_>| {
        let topics = topics
            .into_iter()
            .map(|(topic, partitions)| told::TopicPartition {
                topic: text(topic),
                partitions,
            });
        topics.collect()
    };
    let mut standby = endpoints.partitions(Role::Standby);
    let entry = |(endpoint, active): (&Endpoint, Topics<'_>)| told::EndpointToPartitions {
        user_endpoint: told::Endpoint {
            host: text(&endpoint.host),
            port: endpoint.port,
        },
        active_partitions: topics(active),
        standby_partitions: topics(standby.remove(endpoint).unwrap_or_default()),
    };
    endpoints
        .partitions(Role::Active)
        .into_iter()
        .map(entry)
        .collect()
}
