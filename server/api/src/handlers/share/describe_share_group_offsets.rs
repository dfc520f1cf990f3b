//! `DescribeShareGroupOffsets` (KIP-932): where share groups stand. The share coordinator says where each partition starts, and
//! its leader where it ends.
//!
//! - v1 (KIP-1226): the lag, which is what lies between, without the records that are done with.
//! - A group is described once however often it is asked for. What has no state, or does not exist, starts at -1. Where the share
//!   coordinator does not answer, Apache Kafka says that too; here it is COORDINATOR_NOT_AVAILABLE.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_coordinators::{Told, ask_all, from_fields, nest};
use broker_network::peers::Lane;
use coordinator::{NOT_BEGUN, PartitionId, ShareState};
use metadata::Image;
use model::acl::{Operation, ResourceType};
use model::{BrokerId, ErrorCode};
use wire::Str;
use wire::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest as Request, DescribeShareGroupOffsetsRequestGroup as AskedGroup,
    DescribeShareGroupOffsetsResponse as Response, DescribeShareGroupOffsetsResponseGroup as Group,
    DescribeShareGroupOffsetsResponsePartition as Partition, DescribeShareGroupOffsetsResponseTopic as Topic,
};
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use wire::messages::read_share_group_state_summary::ReadShareGroupStateSummaryRequest;

use super::states::to_fields;
use super::{id_of, judge, worded};
use crate::dispatch::{
    Access, AnswerBudget, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, Rights,
};
use crate::handlers::groups::{own, text};
use crate::handlers::{Refusable, Refusal};

/// For how long a leader is waited for.
const TIMEOUT: Duration = Duration::from_secs(5);
/// What ListOffsets calls the end, and who asks as a consumer does.
const LATEST: i64 = -1;
const CONSUMER: i32 = -1;

/// Topics, each with partitions.
type Named = Vec<(Str, Vec<i32>)>;

/// The handler.
pub struct DescribeShareGroupOffsets;

impl Handler for DescribeShareGroupOffsets {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Each(&[
        (Operation::Describe, ResourceType::Group),
        (Operation::Describe, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let (own, rights) = (node.clone(), node.rights(context));
        let answer = node.persister().look(async move {
            let (mut budget, mut seen, mut groups) = (AnswerBudget::default(), BTreeSet::new(), Vec::new());
            for asked in request.groups {
                if seen.insert(asked.group_id.clone()) {
                    let (error_code, error_message, topics) =
                        to_fields(describe(&own, &rights, &asked, &mut budget).await);
                    groups.push(Group {
                        group_id: asked.group_id,
                        topics,
                        error_code,
                        error_message,
                    });
                }
                // Acknowledgements pass through this thread.
                tokio::task::yield_now().await;
            }
            Response {
                groups,
                ..Response::default()
            }
        });
        Reply::after(answer, Keeps::Request, Reply::Now)
    }
}

async fn describe(
    node: &Arc<Node>,
    rights: &Rights,
    asked: &AskedGroup,
    budget: &mut AnswerBudget,
) -> Result<Vec<Topic>, Refusal> {
    let group = own(&asked.group_id);
    judge(node, rights, Operation::Describe, &group)?;
    budget.check().map_err(|full| full.code())?;
    let image = node.metadata.image();
    let (named, forbidden): (Named, Named) = match &asked.topics {
        Some(topics) => topics
            .iter()
            .map(|it| (it.topic_name.clone(), it.partitions.clone()))
            .partition(|(name, _)| rights.on_topic(Operation::Describe, name).is_ok()),
        None => (initialized(node, rights, &image, &group)?, Vec::new()),
    };
    for (_, indexes) in &forbidden {
        budget.take(indexes, size_of::<Partition>());
    }
    let mut wanted = BTreeMap::new();
    for (name, indexes) in &named {
        budget.take(indexes, size_of::<Partition>());
        if let Some(topic) = image.topics.by_name(name) {
            let there = indexes.iter().filter(|index| topic.partition(**index).is_some());
            wanted.extend(there.map(|index| ((topic.id, *index), ())));
        }
    }
    budget.check().map_err(|full| full.code())?;
    let mut states = BTreeMap::new();
    for (partition, told) in
        ask_all::<ReadShareGroupStateSummaryRequest>(&node.cluster, &group, wanted, || true).await
    {
        match told {
            Err(refused) if refused.code == ErrorCode::UnknownTopicOrPartition => {}
            told => drop(states.insert(partition, told?)),
        }
    }
    let ends = ends(node, &image, &states).await;
    let topic = |(topic_name, indexes): (Str, Vec<i32>)| {
        let topic_id = id_of(&image, &topic_name);
        let of = |index| {
            partition(
                index,
                states.get(&(topic_id, index)),
                ends.get(&(topic_id, index)),
            )
        };
        Topic {
            partitions: indexes.into_iter().map(of).collect(),
            topic_name,
            topic_id,
        }
    };
    let refused = forbidden.into_iter().map(not_allowed);
    Ok(named.into_iter().map(topic).chain(refused).collect())
}

fn not_allowed((topic_name, indexes): (Str, Vec<i32>)) -> Topic {
    let why = worded(ErrorCode::TopicAuthorizationFailed);
    let partitions = indexes.into_iter().map(|partition_index| Partition {
        partition_index,
        start_offset: -1,
        lag: -1,
        ..Partition::refused(why.clone())
    });
    Topic {
        topic_name,
        partitions: partitions.collect(),
        ..Topic::default()
    }
}

/// All partitions that a group has state of, as far as they may be seen. One that is no share group has none.
fn initialized(node: &Node, rights: &Rights, image: &Image, group: &str) -> Result<Named, ErrorCode> {
    let described = node.groups().look(group, |shard, _| shard.describe_shares(group));
    let described = described.map_err(|unavailable| unavailable.code())?;
    let topics = described.iter().flat_map(|group| &group.partitions.initialized);
    let named = topics.filter_map(|(id, it)| {
        let topic = image
            .topics
            .by_id(*id)
            .filter(|topic| rights.sees_topic(&topic.name))?;
        Some((text(&topic.name), it.partitions.iter().copied().collect()))
    });
    Ok(named.collect())
}

fn partition(
    partition_index: i32,
    state: Option<&ShareState>,
    end: Option<&Result<i64, Refusal>>,
) -> Partition {
    let state = state.cloned().unwrap_or_default();
    let done = state
        .start_offset
        .saturating_add(state.delivery_complete_count.into());
    let lag = end
        .cloned()
        .transpose()
        .map(|end| end.map(|end| end.saturating_sub(done).max(0)));
    let (error_code, error_message, lag) = to_fields(lag);
    Partition {
        partition_index,
        start_offset: state.start_offset,
        leader_epoch: state.leader_epoch,
        lag: lag.unwrap_or(-1),
        error_code,
        error_message,
    }
}

/// Where those partitions end whose lag can be told.
async fn ends(node: &Arc<Node>, image: &Image, states: &BTreeMap<PartitionId, ShareState>) -> Told<i64> {
    let mut ends = Told::new();
    let mut by_leader = BTreeMap::<BrokerId, Vec<(PartitionId, ())>>::new();
    for (&(topic, index), state) in states {
        if state.start_offset != NOT_BEGUN && state.delivery_complete_count >= 0 {
            ends.insert((topic, index), Err(ErrorCode::LeaderNotAvailable.into()));
            if let Some(leader) = image
                .topics
                .by_id(topic)
                .and_then(|it| it.partition(index)?.leader)
            {
                by_leader.entry(leader).or_default().push(((topic, index), ()));
            }
        }
    }
    for (leader, partitions) in by_leader {
        let request = ends_request(image, partitions);
        let answer = node
            .cluster
            .ask_broker(leader, Lane::Clients, TIMEOUT, |_| request)
            .await;
        for topic in answer.map(|response| response.topics).unwrap_or_default() {
            let id = id_of(image, &topic.name);
            for it in topic.partitions {
                ends.insert(
                    (id, it.partition_index),
                    from_fields(it.error_code, None, it.offset),
                );
            }
        }
    }
    ends
}

fn ends_request(image: &Image, partitions: Vec<(PartitionId, ())>) -> ListOffsetsRequest {
    let partition = |partition_index, ()| ListOffsetsPartition {
        partition_index,
        current_leader_epoch: -1,
        timestamp: LATEST,
    };
    let topic = |id, partitions| ListOffsetsTopic {
        name: image
            .topics
            .by_id(id)
            .map(|topic| text(&topic.name))
            .unwrap_or_default(),
        partitions,
    };
    ListOffsetsRequest {
        replica_id: CONSUMER,
        topics: nest(partitions, partition, topic),
        ..ListOffsetsRequest::default()
    }
}
