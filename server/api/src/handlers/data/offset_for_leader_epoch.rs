//! OffsetForLeaderEpoch (key 23): where a leader epoch ends, for clients and followers that look whether their log has
//! strayed (KIP-101, KIP-320).

use std::sync::Arc;
use std::time::Duration;

use broker_replicas::Topics;
use metadata::Image;
use model::acl::{Operation, ResourceType};
use model::{ErrorCode, LeaderEpoch};
use storage::EpochEnd;
use tokio::time::timeout;
use wire::messages::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest as Request, OffsetForLeaderEpochResponse as Response,
    OffsetForLeaderPartition, OffsetForLeaderTopicResult,
};

use super::guide::Guide;
use crate::dispatch::{Access, ApiSpec, Charge, Handler, Keeps, Node, Place, Reply, RequestContext, Rights};

/// For how long a client that has heard of a newer leader waits until this broker has too: clients ask right after a change, and
/// some look again only after a second.
const CATCH_UP: Duration = Duration::from_millis(500);

/// See the module.
pub struct OffsetForLeaderEpoch;

impl Handler for OffsetForLeaderEpoch {
    type Request = Request;

    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Each(&[
        (Operation::Describe, ResourceType::Topic),
        (Operation::ClusterAction, ResourceType::Cluster),
    ]);

    fn charge(request: &Request) -> Charge {
        match request.replica_id >= 0 {
            true => Charge::Exempt,
            false => Charge::Time,
        }
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        when_known(Guide::of(node, context), request)
    }
}

/// Answers at once, or when the metadata has reached the epochs that the client knows.
pub(super) fn when_known(mut guide: Guide, request: Request) -> Reply<Response> {
    if guide.rights.are_a_brokers() {
        guide.rights = Rights::all();
    }
    if is_known(&guide.metadata.image(), &guide.rights, &request) {
        return Reply::Now(offset_for_leader_epoch(&guide, &request));
    }
    let answer = async move {
        let known = guide
            .metadata
            .wait_for(|image| is_known(image, &guide.rights, &request));
        let _ = timeout(CATCH_UP, known).await;
        Reply::Now(offset_for_leader_epoch(&guide, &request))
    };
    Reply::of_future(answer, Keeps::Request)
}

fn is_known(image: &Image, rights: &Rights, request: &Request) -> bool {
    request.topics.iter().all(|topic| {
        // To be kept waiting would tell that it exists.
        let known = image
            .topics
            .by_name(&topic.topic)
            .filter(|it| rights.sees_topic(&it.name));
        let epoch = |index| Some(known?.partition(index)?.leader_epoch);
        let mut asked = topic.partitions.iter();
        asked.all(|it| epoch(it.partition).is_none_or(|epoch| epoch.0 >= it.current_leader_epoch))
    })
}

pub(super) fn offset_for_leader_epoch(guide: &Guide, request: &Request) -> Response {
    let topics = guide.replicas.topics();
    let answers = request.topics.iter().map(|topic| {
        let allowed = guide.rights.on_topic(Operation::Describe, &topic.topic);
        let partitions = topic.partitions.iter().map(|asked| {
            let end = allowed.and_then(|()| find((&topics, guide), &topic.topic, asked));
            answer(asked, end)
        });
        OffsetForLeaderTopicResult {
            topic: topic.topic.clone(),
            partitions: partitions.collect(),
        }
    });
    Response {
        topics: answers.collect(),
        ..Response::default()
    }
}

fn find(
    (topics, guide): (&Topics, &Guide),
    topic: &str,
    asked: &OffsetForLeaderPartition,
) -> Result<Option<EpochEnd>, ErrorCode> {
    let partition = guide.online(topics, topic, asked.partition)?;
    let current = Some(LeaderEpoch(asked.current_leader_epoch)).filter(|epoch| epoch.0 >= 0);
    let end = partition.epoch_end(LeaderEpoch(asked.leader_epoch), current);
    end.map_err(|refusal| refusal.code())
}

/// -1 and -1 where nothing is known of the epoch.
fn answer(asked: &OffsetForLeaderPartition, end: Result<Option<EpochEnd>, ErrorCode>) -> EpochEndOffset {
    let code = end.err().unwrap_or(ErrorCode::None);
    let end = end.ok().flatten();
    EpochEndOffset {
        error_code: code as i16,
        partition: asked.partition,
        leader_epoch: end.map_or(-1, |end| end.leader_epoch.0),
        end_offset: end.map_or(-1, |end| end.end_offset.0),
    }
}
