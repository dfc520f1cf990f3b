//! Fetch (key 1): reads batches from partitions, waiting for them where there are none yet.
//!
//! Versions: 4 is the first with isolation levels (KIP-98); 7 has sessions (KIP-227); 9 the leader epoch the client
//! knows (KIP-320); 12 the epoch of its last record, and what is flexible; 13 names topics by id (KIP-516); 15 moves
//! the replica's id into a tagged field (KIP-903); 16 names the leader to who asked the wrong broker (KIP-951).
//!
//! Where we differ from Apache Kafka: a wait is at most five minutes; who fetches as a broker does so through the listener
//! that brokers call each other by, and may say how much of its log is durable; a session is only for who opened it.

mod answer;

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use broker_config::ListenerUse;
use broker_replicas::{
    Asker, FetchAnswer, FetchKey, FetchLimits, FetchParts, Reads, Round, SessionOwner, TopicKey,
};
use model::acl::{Operation, ResourceType};
use model::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, Offset, Uuid};
use replication::{Isolation, PartitionFetch, SessionRequest, Source, TopicNaming};
use storage::FirstBatch;
use wire::Str;
use wire::messages::fetch::{FetchPartition, FetchRequest as Request, FetchResponse as Response};

use super::guide::Guide;
use crate::dispatch::{
    Access, ApiSpec, Awaited, Charge, Handler, Keeps, Node, Place, Reply, RequestContext, Rights,
};
use answer::{refuse_all, response};

/// The first version that names topics by id.
const TOPIC_ID_VERSION: i16 = 13;
/// The first version with the replica's id in a tagged field.
const REPLICA_STATE_VERSION: i16 = 15;
/// The first version whose clients know that any replica may answer (KIP-392).
const ANY_REPLICA_VERSION: i16 = 11;
/// The longest wait (bad input 37).
pub(super) const MAX_WAIT_MS: i64 = 300_000;
/// `isolation_level` of those who read committed records only.
const READ_COMMITTED: i8 = 1;

/// See the module.
pub struct Fetch;

impl Handler for Fetch {
    type Request = Request;

    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline)
        .parking()
        .pipelined()
        .not_on(ListenerUse::Controller);
    const ACCESS: Access = Access::Each(&[
        (Operation::Read, ResourceType::Topic),
        (Operation::ClusterAction, ResourceType::Cluster),
    ]);

    fn charge(request: &Request) -> Charge {
        match request.replica_id.max(request.replica_state.replica_id) {
            id if id >= 0 => Charge::Exempt,
            _ => Charge::Fetched,
        }
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let allowance = match Fetch::charge(&request) {
            Charge::Fetched => node.quotas.fetch_allowance(&node.metadata.image(), context),
            _ => None,
        };
        fetch_through(
            &context.listener().name,
            Guide::of(node, context),
            &request,
            allowance,
        )
    }
}

/// Naming a broker gives nothing (CVE-2018-1288, bad input 38) but to who may act as one, where brokers call each other.
pub(super) fn fetch_through(
    listener: &str,
    mut guide: Guide,
    request: &Request,
    allowance: Option<i32>,
) -> Reply<Response> {
    if follower(request, guide.version).is_some() {
        if guide.rights.on_cluster(Operation::ClusterAction).is_err() {
            return Reply::Now(refuse_all(request, ErrorCode::TopicAuthorizationFailed));
        }
        if *listener != guide.replicas.config().inter_broker_listener {
            return Reply::Now(refuse_all(request, ErrorCode::ClusterAuthorizationFailed));
        }
        guide.rights = Rights::all();
    }
    fetch(guide, request, allowance)
}

/// The broker that fetches, with its epoch if it says that; `None` for a consumer.
fn follower(request: &Request, version: i16) -> Option<(BrokerId, Option<BrokerEpoch>)> {
    let (id, epoch) = match version {
        REPLICA_STATE_VERSION.. => (
            request.replica_state.replica_id,
            request.replica_state.replica_epoch,
        ),
        _ => (request.replica_id, -1),
    };
    let epoch = Some(BrokerEpoch(epoch)).filter(|epoch| epoch.0 >= 0);
    (id >= 0).then_some((BrokerId(id), epoch))
}

/// `allowance` is what a quota leaves, in bytes.
pub(crate) fn fetch(guide: Guide, request: &Request, allowance: Option<i32>) -> Reply<Response> {
    let parts = parts(request, &guide, allowance);
    match guide.replicas.prepare_fetch(parts) {
        Ok(round) => Waiting {
            round,
            guide,
            is_over: false,
        }
        .read(Round::start),
        Err(error) => Reply::Now(response(
            FetchAnswer {
                session_id: 0,
                is_for_follower: false,
                error: Some(error),
                partitions: Vec::new(),
            },
            &guide,
        )),
    }
}

/// A round on behalf of its connection, which lets go of it when it ends first.
struct Waiting {
    round: Arc<Round>,
    guide: Guide,
    /// It is answered, or somebody else has it.
    is_over: bool,
}

/// Has a round read, and gives the answer if there is enough.
type Step = fn(&Arc<Round>) -> Option<FetchAnswer>;

impl Waiting {
    /// Reads here, or has a request handler do so where that may take a disk's time.
    fn read(self, step: Step) -> Reply<Response> {
        match self.round.reads() {
            Reads::Warm => self.read_here(step),
            Reads::Cold => Reply::Blocking(Box::new(move || self.read_here(step))),
        }
    }

    fn read_here(mut self, step: Step) -> Reply<Response> {
        if let Some(answer) = step(&self.round) {
            self.is_over = true;
            return Reply::Now(response(answer, &self.guide));
        }
        Reply::Later {
            answer: Box::new(self),
            // What the request named takes about as much in the session.
            keeps: Keeps::Request,
        }
    }
}

impl Awaited<Response> for Waiting {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Reply<Response>> {
        ready!(self.round.poll_called(context));
        self.is_over = true;
        let waiting = Waiting {
            round: self.round.clone(),
            guide: self.guide.clone(),
            is_over: false,
        };
        Poll::Ready(waiting.read(Round::go_on))
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        if !self.is_over {
            self.round.abandon();
        }
    }
}

fn parts(request: &Request, guide: &Guide, allowance: Option<i32>) -> FetchParts {
    let version = guide.version;
    let naming = match version {
        TOPIC_ID_VERSION.. => TopicNaming::ById,
        _ => TopicNaming::ByName,
    };
    let key = |topic: &Str, id: Uuid| match naming {
        TopicNaming::ById => TopicKey::Id(id),
        TopicNaming::ByName => TopicKey::Name(Arc::from(&**topic)),
    };
    let mut partitions = Vec::new();
    for topic in &request.topics {
        let topic_key = key(&topic.topic, topic.topic_id);
        for asked in &topic.partitions {
            let key = FetchKey {
                topic: topic_key.clone(),
                partition: asked.partition,
            };
            partitions.push((key, partition_fetch(asked)));
        }
    }
    let mut forgotten = Vec::new();
    for topic in &request.forgotten_topics_data {
        let topic_key = key(&topic.topic, topic.topic_id);
        let keys = topic.partitions.iter();
        forgotten.extend(keys.map(|partition| FetchKey {
            topic: topic_key.clone(),
            partition: *partition,
        }));
    }
    let asker = asker(request, version);
    let isolation = match (&asker, request.isolation_level) {
        (Asker::Follower { .. }, _) => Isolation::LogEnd,
        (_, READ_COMMITTED) => Isolation::ReadCommitted,
        _ => Isolation::ReadUncommitted,
    };
    let max_bytes = request
        .max_bytes
        .min(guide.replicas.fetch_max_bytes())
        .min(allowance.unwrap_or(i32::MAX))
        .max(0);
    FetchParts {
        session: SessionRequest::new(request.session_id, request.session_epoch),
        naming,
        partitions,
        forgotten,
        limits: FetchLimits {
            max_wait_ms: i64::from(request.max_wait_ms).clamp(0, MAX_WAIT_MS),
            min_bytes: u64::try_from(request.min_bytes.min(max_bytes)).unwrap_or(0),
            max_bytes: usize::try_from(max_bytes).unwrap_or(0),
            first_batch: match allowance {
                Some(0) => FirstBatch::Limited,
                _ => FirstBatch::Whole,
            },
            isolation,
        },
        owner: SessionOwner {
            principal: guide.connection.principal.clone(),
            follows: matches!(asker, Asker::Follower { .. }),
        },
        rights: guide.rights.clone(),
        asker,
    }
}

fn asker(request: &Request, version: i16) -> Asker {
    match follower(request, version) {
        Some((id, broker_epoch)) => Asker::Follower { id, broker_epoch },
        None => Asker::Consumer {
            rack: (!request.rack_id.is_empty()).then(|| Arc::from(&*request.rack_id)),
            source: match version {
                ANY_REPLICA_VERSION.. => Source::AnyReplica,
                _ => Source::Leader,
            },
        },
    }
}

fn partition_fetch(asked: &FetchPartition) -> PartitionFetch {
    let epoch = |epoch: i32| Some(LeaderEpoch(epoch)).filter(|epoch| epoch.0 >= 0);
    PartitionFetch {
        offset: Offset(asked.fetch_offset),
        max_bytes: usize::try_from(asked.partition_max_bytes).unwrap_or(0),
        current_leader_epoch: epoch(asked.current_leader_epoch),
        last_fetched_epoch: epoch(asked.last_fetched_epoch),
        log_start_offset: Offset(asked.log_start_offset),
        durable_end_offset: Some(Offset(asked.durable_end_offset)).filter(|end| end.0 >= 0),
    }
}
