//! ShareFetch (key 78): a member of a share group acknowledges records, and acquires the next ones (KIP-932). It acquires
//! once its acknowledgements are durable: what they free is there for it, and no lock runs while they are written.
//!
//! Versions: 2 may hold a member to its number of records (KIP-1206), and renews locks (KIP-1222).
//!
//! Where we differ from Apache Kafka: a wait is at most five minutes; markers of transactions are archived here, and not
//! given to members to be acknowledged as gaps; a client above its quota gets fewer bytes, and loses none that it has
//! acquired.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_coordinators::share_partitions::{Delivery, ShareLimits, ShareRound};
use broker_replicas::Reads;
use model::ErrorCode;
use model::acl::{Operation, ResourceType};
use share::{AcquireMode, Ask, Member, PartitionId, Step};
use storage::FirstBatch;
use wire::messages::share_fetch::{
    AcquiredRecords, LeaderIdAndEpoch, PartitionData, ShareFetchRequest as Request,
    ShareFetchResponse as Response, ShareFetchableTopicResponse,
};

use super::fetch::MAX_WAIT_MS;
use super::guide::Guide;
use super::sharing::{Directions, Noted, Outcomes, Said, by_topic, invalid, member, readable};
use crate::dispatch::{
    Access, ApiSpec, Charge, Handler, Keeps, Node, Place, Reply, RequestContext, steady_ms,
};
use crate::handlers::Refusal;

/// See the module.
pub struct ShareFetch;

impl Handler for ShareFetch {
    type Request = Request;

    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).parking();
    const ACCESS: Access = Access::Each(&[
        (Operation::Read, ResourceType::Group),
        (Operation::Read, ResourceType::Topic),
    ]);

    fn charge(_: &Request) -> Charge {
        Charge::Fetched
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let limits = limits(node, context, &request);
        match begin(node, context, &request, limits) {
            Ok((noted, round, answer)) if noted.is_empty() => answer.go_on(round),
            Ok((noted, round, mut answer)) => {
                let acknowledged = async move {
                    answer.acknowledged = noted.outcomes().await;
                    answer.go_on(round)
                };
                Reply::of_future(acknowledged, Keeps::Request)
            }
            // Clients ask again at once.
            Err(why) if why.code == ErrorCode::ShareSessionLimitReached => {
                let timers = node.replicas().timers().clone();
                let later = async move {
                    timers.reached(limits.deadline_ms).await;
                    Reply::refused(why)
                };
                Reply::of_future(later, Keeps::Bytes(0))
            }
            Err(why) => Reply::refused(why),
        }
    }
}

fn limits(node: &Node, context: &RequestContext, request: &Request) -> ShareLimits {
    let allowance = node.quotas.fetch_allowance(&node.metadata.image(), context);
    let allowed = node
        .replicas()
        .fetch_max_bytes()
        .min(allowance.unwrap_or(i32::MAX));
    let max_bytes = request.max_bytes.min(allowed);
    ShareLimits {
        deadline_ms: steady_ms().saturating_add(i64::from(request.max_wait_ms).clamp(0, MAX_WAIT_MS)),
        min_bytes: u64::try_from(request.min_bytes.min(max_bytes)).unwrap_or(0),
        max_bytes: usize::try_from(max_bytes).unwrap_or(0),
        first_batch: FirstBatch::Whole,
    }
}

fn ask(request: &Request, member: &Member) -> Result<Ask, Refusal> {
    let numbers = [
        request.max_bytes,
        request.min_bytes,
        request.max_records,
        request.max_wait_ms,
    ];
    if request.is_renew_ack && numbers != [0; 4] {
        return Err(invalid(
            "MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0 when IsRenewAck is true",
        ));
    }
    Ok(Ask {
        member: member.id.clone(),
        max_records: request.max_records.into(),
        mode: match request.share_acquire_mode {
            0 => AcquireMode::BatchOptimized,
            1 => AcquireMode::RecordLimit,
            _ => return Err(invalid("ShareAcquireMode must be 0 or 1")),
        },
        batch_size: request.batch_size.into(),
    })
}

/// The partitions that a request names, and what it says of their records.
fn read_partitions(request: &Request) -> (BTreeSet<PartitionId>, Said) {
    let (mut named, mut said) = (BTreeSet::new(), Said::new(request.is_renew_ack));
    for topic in &request.topics {
        for partition in &topic.partitions {
            let id = PartitionId {
                topic_id: topic.topic_id,
                index: partition.partition_index,
            };
            named.insert(id);
            if !partition.acknowledgement_batches.is_empty() {
                let batches = partition.acknowledgement_batches.iter();
                said.add(
                    id,
                    batches.map(|it| (it.first_offset, it.last_offset, &*it.acknowledge_types)),
                );
            }
        }
    }
    (named, said)
}

fn forgotten(request: &Request) -> Vec<PartitionId> {
    let topics = request.forgotten_topics_data.iter();
    let all = topics.flat_map(|topic| {
        let topic_id = topic.topic_id;
        topic
            .partitions
            .iter()
            .map(move |&index| PartitionId { topic_id, index })
    });
    all.collect()
}

/// Takes the request's step in its session, and notes its acknowledgements. There is no round where nothing is asked for.
fn begin(
    node: &Arc<Node>,
    context: &RequestContext,
    request: &Request,
    limits: ShareLimits,
) -> Result<(Noted, Option<ShareRound>, Answer), Refusal> {
    let guide = Guide::of(node, context);
    let member = member(
        node,
        &guide.rights,
        request.group_id.as_ref(),
        request.member_id.as_ref(),
    )?;
    let ask = ask(request, &member)?;
    let (named, mut said) = read_partitions(request);
    said.keep_to_rights(&guide);
    let settings = node.share_partitions().settings(&member.group);
    let mut answer = Answer {
        guide,
        lock_ms: settings.rules.lock_ms,
        named: BTreeSet::new(),
        acknowledged: Vec::new(),
    };
    let all = node.share_partitions();
    let turn = match Step::from_epoch(request.share_session_epoch) {
        Step::Open if !said.is_empty() => {
            return Err(invalid(
                "the first request of a share session cannot contain acknowledgements",
            ));
        }
        Step::Open => node.share_partitions().open(&member, &context.connection)?,
        Step::Resume(epoch) => all.resume(&member, epoch)?,
        Step::Close => return Ok((said.note_last(node, &member, &settings.rules)?, None, answer)),
    };
    let partitions = all
        .change(&node.metadata.image(), &member, &named, &forgotten(request))
        .inspect_err(|_| {
            // The client begins anew after this refusal.
            all.close(&member, &settings.rules);
        })?;
    let noted = said.note(node, &member, &settings.rules);
    if ask.max_records <= 0 || limits.max_bytes == 0 {
        return Ok((noted, None, answer));
    }
    answer.named = named;
    let round = ShareRound::new(
        node.share_partitions(),
        (&member.group, settings),
        (ask, limits),
        turn,
        &partitions,
        readable(&answer.guide),
    );
    Ok((noted, Some(round), answer))
}

/// What an answer is made of, beside records.
struct Answer {
    guide: Guide,
    lock_ms: i64,
    /// They are told of though they have nothing; the others of the session are not.
    named: BTreeSet<PartitionId>,
    acknowledged: Outcomes,
}

impl Answer {
    /// Has the round look here, or a request handler do so where that may take a disk's time.
    fn go_on(self, round: Option<ShareRound>) -> Reply<Response> {
        let Some(round) = round else {
            return Reply::Now(self.with(Vec::new()));
        };
        match round.reads() {
            Reads::Warm => self.pass(round),
            Reads::Cold => Reply::Blocking(Box::new(move || self.pass(round))),
        }
    }

    fn pass(self, mut round: ShareRound) -> Reply<Response> {
        if let Some(found) = round.pass() {
            return Reply::Now(self.with(found));
        }
        let called = async move {
            round.called().await;
            self.go_on(Some(round))
        };
        Reply::of_future(called, Keeps::Request)
    }

    fn with(self, found: Vec<(PartitionId, Result<Delivery, Refusal>)>) -> Response {
        let blank = |id: PartitionId| PartitionData {
            partition_index: id.index,
            ..PartitionData::default()
        };
        let mut partitions: BTreeMap<_, _> = self.named.iter().map(|id| (*id, blank(*id))).collect();
        let mut directions = Directions::new(&self.guide);
        let mut tell = |id, why, data: &mut PartitionData| {
            let (code, message, leader) = directions.tell(id, why);
            if let Some((leader_id, leader_epoch)) = leader {
                data.current_leader = LeaderIdAndEpoch {
                    leader_id,
                    leader_epoch,
                };
            }
            (code, message)
        };
        for (id, outcome) in self.acknowledged {
            let data = partitions.entry(id).or_insert_with(|| blank(id));
            if let Err(why) = outcome {
                (data.acknowledge_error_code, data.acknowledge_error_message) = tell(id, why, data);
            }
        }
        for (id, found) in found {
            let data = partitions.entry(id).or_insert_with(|| blank(id));
            match found {
                Ok(delivery) => deliver(delivery, data),
                Err(why) => (data.error_code, data.error_message) = tell(id, why, data),
            }
        }
        let topics = by_topic(partitions).into_iter();
        Response {
            acquisition_lock_timeout_ms: i32::try_from(self.lock_ms).unwrap_or(i32::MAX),
            responses: topics
                .map(|(topic_id, partitions)| ShareFetchableTopicResponse { topic_id, partitions })
                .collect(),
            node_endpoints: directions.places(),
            ..Response::default()
        }
    }
}

fn deliver(delivery: Delivery, data: &mut PartitionData) {
    let acquired = delivery.acquired.iter().map(|range| AcquiredRecords {
        first_offset: range.offsets.start,
        last_offset: range.offsets.end - 1,
        delivery_count: range.deliveries,
    });
    data.acquired_records = acquired.collect();
    data.records = delivery.records;
}
