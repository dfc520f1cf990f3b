//! Produce (key 0): appends a batch to each partition named.
//!
//! Versions: 3 is the first with batches of magic 2; 5 tells the log start; 7 may carry zstd (KIP-110); 8 names the
//! records at fault (KIP-467); 10 names the leader to who asked the wrong broker (KIP-951); 13 names topics by id (KIP-516). Versions 0 to 2 are shown by ApiVersions, because older
//! librdkafka concludes from their absence that nothing may be compressed, but not served (KIP-896).
//!
//! 12 has partitions join a transaction by being written to (KIP-890); before, its coordinator is asked whether they did.
//!
//! Where we differ from Apache Kafka: an append waits for nobody, and requests of one connection are pipelined; acks=all
//! means on stable storage unless the topic says otherwise; and from version 9 on a partition may have `mirrored_after`.

mod answer;
mod copies;
mod enlisting;
mod schemas;
mod sequences;

use std::sync::Arc;

use broker_config::TopicConfig;
use broker_coordinators::markers::abort_superseded;
use broker_replicas::{
    Admitted, Hosted, HostedPartition, HostedTopic, ProduceToken, Sequence, Topics, Verification, Waits,
};
use bytes::Bytes;
use coordinator::ProducerIdentity;
use model::acl::{Operation, ResourceType};
use model::{ErrorCode, Uuid, is_internal};
use replication::{Accepted, Acks, AppendRefused};
use storage::{AppendError, JudgedBatches};
use wire::Str;
use wire::messages::produce::{
    PartitionProduceData, PartitionProduceResponse, ProduceRequest as Request, ProduceResponse as Response,
    TopicProduceData, TopicProduceResponse,
};
use wire::records::{Attributes, BatchHeader, Codec};

use super::guide::{Guide, Named};
use crate::dispatch::{
    Access, ApiSpec, Charge, Handler, Keeps, Node, Place, Reply, RequestContext, now_ms, steady_ms,
};
use crate::handlers::Refusal;
use answer::{appended, failed, has_error, refuse_all, with_ends, with_leaders};
use copies::{IS_A_COPY, NO_COPY};
use enlisting::{Answers, JOINING_VERSION, Questions, UNVERIFIED, may_transact, transaction_of};
use schemas::Checks;
use sequences::{note_held, note_not_hosted, note_refused, refuse};

/// The first version that may carry zstd.
const ZSTD_VERSION: i16 = 7;
/// The first version that names topics by id.
const TOPIC_ID_VERSION: i16 = 13;

/// The longest that an answer waits, whatever the request says, which may be 24 days: Apache Kafka has no such limit.
const TIMEOUT_MAX_MS: i64 = 3_600_000;

/// How far the batches of one request are unpacked on a network thread: a few milliseconds of work. The usual ones stay
/// far below; what takes more is a request handler's.
const INLINE_UNPACKED_MAX: usize = 2 << 20;

/// See the module.
pub struct Produce;

impl Handler for Produce {
    type Request = Request;

    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::InlineWhileFast)
        .pipelined()
        .advertised_from(0);
    const ACCESS: Access = Access::Each(&[
        (Operation::Write, ResourceType::Topic),
        (Operation::Write, ResourceType::TransactionalId),
    ]);

    fn charge(_: &Request) -> Charge {
        Charge::Produced
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let guide = Guide::of(node, context);
        if !guide.rights.are_unbounded() && !may_transact(&guide.rights, &request) {
            return match Acks::from_number(request.acks) {
                Some(Acks::None) => Reply::Close("a Produce request with acks=0 failed"),
                _ => Reply::Now(refuse_all(&request, |_| {
                    ErrorCode::TransactionalIdAuthorizationFailed
                })),
            };
        }
        if Answers::are_waived(node, guide.version) {
            return append(guide, request, Answers::Waived);
        }
        if let Some(questions) = Questions::of(&guide, &request) {
            let node = node.clone();
            let answer = async move {
                let answers = questions.ask(&node).await;
                append(guide, request, answers)
            };
            return Reply::of_future(answer, Keeps::Turn);
        }
        append(guide, request, Answers::NONE)
    }
}

#[cfg(test)]
pub(super) fn produce(guide: Guide, request: Request) -> Reply<Response> {
    append(guide, request, Answers::NONE)
}

/// Runs `meanwhile` while a coordinator confirms every partition that it is asked about.
#[cfg(test)]
pub(super) fn produce_verified(guide: Guide, request: Request, meanwhile: impl FnOnce()) -> Reply<Response> {
    let questions = Questions::of(&guide, &request);
    meanwhile();
    let answers = questions.map(|it| it.answered(std::iter::repeat(ErrorCode::None)));
    append(guide, request, answers.unwrap_or(Answers::NONE))
}

fn append(guide: Guide, request: Request, enlisted: Answers) -> Reply<Response> {
    let Some(acks) = Acks::from_number(request.acks) else {
        return Reply::Now(refuse_allowed(&request, &guide, ErrorCode::InvalidRequiredAcks));
    };
    if let Some(held) = guide.replicas.held_writes() {
        return after_handover(held, guide, acks, request);
    }
    let topics = guide.replicas.topics();
    let mut append = Append {
        guide,
        transactional_id: request.transactional_id,
        enlisted,
        acks,
        timeout_ms: i64::from(request.timeout_ms).clamp(0, TIMEOUT_MAX_MS),
        now_ms: now_ms(),
        waits: None,
        slots: 0,
        unpacked_max: INLINE_UNPACKED_MAX,
        left_from: None,
        checks: None,
    };
    let data = request.topic_data;
    let response = Response {
        responses: data.iter().map(|topic| append.topic(&topics, topic)).collect(),
        ..Response::default()
    };
    match append.left_from {
        None => append.reply(response),
        Some(_) => finish(append, data, response),
    }
}

/// Has a request handler append what was left, once the schema registry has answered what it is to be asked.
#[cold]
fn finish(mut append: Append, data: Vec<TopicProduceData>, mut response: Response) -> Reply<Response> {
    if let Some(mut checks) = append.checks.take_if(|checks| checks.has_questions()) {
        let answered = async move {
            checks.ask(&append.guide.replicas.schema_ids).await;
            append.checks = Some(checks);
            finish(append, data, response)
        };
        return Reply::of_future(answered, Keeps::Turn);
    }
    let Some(left_from) = append.left_from.take() else {
        return append.reply(response);
    };
    Reply::Blocking(Box::new(move || {
        let replicas = append.guide.replicas.clone();
        append.go_on(&replicas.topics(), &data, left_from, &mut response);
        finish(append, data, response)
    }))
}

/// Refuses with `code` what is not refused for want of rights.
fn refuse_allowed(request: &Request, guide: &Guide, code: ErrorCode) -> Response {
    refuse_all(request, |topic| {
        let named = named(guide.version, &topic.name, topic.topic_id);
        guide.allows(Operation::Write, named).err().unwrap_or(code)
    })
}

/// Others are about to lead: once they do, the client is told who.
fn after_handover(
    held: impl Future<Output = ()> + Send + 'static,
    guide: Guide,
    acks: Acks,
    request: Request,
) -> Reply<Response> {
    note_held(&guide, &request);
    let refused = async move {
        held.await;
        match acks {
            Acks::None => Reply::Close("a Produce request with acks=0 arrived during a leadership transfer"),
            _ => Reply::Now(with_leaders(
                refuse_allowed(&request, &guide, ErrorCode::NotLeaderOrFollower),
                &guide,
            )),
        }
    };
    Reply::of_future(refused, Keeps::Request)
}

/// One request while it is appended.
struct Append {
    guide: Guide,
    transactional_id: Option<Str>,
    enlisted: Answers,
    acks: Acks,
    timeout_ms: i64,
    now_ms: i64,
    /// Made when the first partition has to wait.
    waits: Option<Waits>,
    /// Partitions so far.
    slots: usize,
    /// How far batches may still be unpacked on this thread.
    unpacked_max: usize,
    /// The first partition that is left to a request handler, and with it all behind it: appends happen in their order.
    left_from: Option<usize>,
    /// Made for the first topic that checks schemas.
    checks: Option<Box<Checks>>,
}

/// A topic as it is named, and as it is here.
type Found<'t> = (Named<'t>, Option<&'t HostedTopic>);

impl Append {
    /// What the appends come to, once all are done.
    fn reply(self, response: Response) -> Reply<Response> {
        let guide = self.guide;
        match (self.acks, self.waits) {
            (Acks::None, _) if has_error(&response) => Reply::Close("a Produce request with acks=0 failed"),
            (Acks::None, _) => Reply::None,
            (_, None) => Reply::Now(with_leaders(response, &guide)),
            (_, Some(waits)) => {
                let deadline_ms = steady_ms().saturating_add(self.timeout_ms);
                let ends = waits.pending().wait(guide.replicas.timers(), deadline_ms);
                // The records are with the log, and their bytes free for others while this waits for replicas.
                let keeps = Keeps::Bytes(self.slots * size_of::<PartitionProduceResponse>());
                Reply::after(ends, keeps, move |ends| {
                    drop(waits);
                    Reply::Now(with_leaders(with_ends(response, ends), &guide))
                })
            }
        }
    }

    /// Appends what was left, on a thread that has the time.
    fn go_on(
        &mut self,
        topics: &Topics,
        data: &[TopicProduceData],
        left_from: usize,
        response: &mut Response,
    ) {
        self.unpacked_max = usize::MAX;
        self.slots = 0;
        for (topic, answer) in data.iter().zip(&mut response.responses) {
            let found = self.writable(topics, topic);
            for (partition, answer) in topic.partition_data.iter().zip(&mut answer.partition_responses) {
                if self.slots < left_from {
                    self.slots += 1;
                } else {
                    *answer = self.partition(found, partition);
                }
            }
        }
    }

    fn writable<'t>(&self, topics: &'t Topics, topic: &'t TopicProduceData) -> Result<Found<'t>, ErrorCode> {
        let found = find(topics, self.guide.version, topic);
        // The source's producers may write here too, once their rules are copied. They must not choose offsets.
        if topic.partition_data.iter().any(|it| it.mirrored_after != NO_COPY) {
            self.guide.allows(Operation::AlterConfigs, found.0)?;
        }
        let allowed = self.guide.allows(Operation::Write, found.0);
        if allowed == Err(ErrorCode::UnknownTopicId) {
            for data in &topic.partition_data {
                note_not_hosted(&self.guide, found.0, data);
            }
        }
        allowed.map(|()| found)
    }

    fn topic(&mut self, topics: &Topics, topic: &TopicProduceData) -> TopicProduceResponse {
        let found = self.writable(topics, topic);
        let partitions = topic.partition_data.iter();
        TopicProduceResponse {
            topic_id: topic.topic_id,
            // A copy: a slice would keep the whole request in memory as long as its answer waits, and the next request
            // could not be received into the same buffer.
            name: Str::from(&*topic.name),
            partition_responses: partitions
                .map(|partition| self.partition(found, partition))
                .collect(),
        }
    }

    fn partition(
        &mut self,
        topic: Result<Found<'_>, ErrorCode>,
        data: &PartitionProduceData,
    ) -> PartitionProduceResponse {
        let slot = self.slots;
        self.slots += 1;
        if self.left_from.is_some() {
            return PartitionProduceResponse::default();
        }
        let found = self.partition_of(topic, data);
        if data.mirrored_after != NO_COPY
            && let Ok(partition) = found
        {
            return self.copies(partition, data, slot);
        }
        let checked = found.and_then(|partition| Ok((partition, self.check(data)?)));
        match checked {
            Ok((partition, (records, header))) => {
                let transaction = header.as_ref().and_then(transaction_of);
                let sequence = header.as_ref().and_then(Sequence::of);
                self.note_producer(topic, data.index, partition, sequence);
                let config = partition.config();
                if config.is_copy {
                    return answer::refused(data.index, IS_A_COPY);
                }
                let Some(judged) = self.judge(partition, &config, &records) else {
                    self.left_from = Some(slot);
                    return PartitionProduceResponse::default();
                };
                if (config.checks_keys || config.checks_values)
                    && judged.is_ok()
                    && let Some(answer) = self.held_for_schemas(partition, &config, &records, sequence)
                {
                    return answer;
                }
                // Held while they are appended: no marker comes between.
                let admitted = match transaction.map(|producer| self.admit(partition, producer, slot)) {
                    Some(Err(code)) => {
                        note_refused(partition, sequence);
                        return failed(data.index, code);
                    }
                    Some(Ok(admitted)) => Some(admitted),
                    None => None,
                };
                let judged = match sequence.map(|batch| self.check_first(partition, batch, transaction)) {
                    Some(Err(error)) => judged.and(Err(error)),
                    Some(Ok(())) | None => judged,
                };
                if judged.is_ok() && sequence.is_some_and(|batch| partition.awaits_first_batch(batch)) {
                    let why = "this producer's first batch may have gone to the previous leader; retry";
                    return answer::refused(data.index, Refusal::fixed(ErrorCode::NotEnoughReplicas, why));
                }
                match self.append(partition, judged, slot) {
                    Ok(accepted) => {
                        if let Some((mut admitted, producer)) = admitted.zip(transaction) {
                            partition.written_by(&mut admitted, producer.id, self.guide.connection.peer.ip());
                        }
                        self.count_for_client(topic, records.len());
                        appended(data.index, &accepted)
                    }
                    Err(refused) => refuse(&self.guide, partition, data.index, sequence, &refused),
                }
            }
            Err(refusal) => answer::refused(data.index, refusal),
        }
    }

    fn admit<'p>(
        &self,
        partition: &'p Arc<HostedPartition>,
        producer: ProducerIdentity,
        slot: usize,
    ) -> Result<Admitted<'p>, ErrorCode> {
        let verification = self.enlisted.of(slot, partition)?;
        let mut admitted = partition.admit(producer, verification).map_err(|code| {
            // The transaction was open when the request arrived, so on an earlier replica of that name.
            let is_replaced = matches!(verification, Verification::Unasked)
                && self.transactional_id.is_some()
                && partition.producer_epoch(producer.id).is_none();
            match code {
                ErrorCode::InvalidTxnState if is_replaced => UNVERIFIED,
                code => code,
            }
        })?;
        abort_superseded(None, partition, &mut admitted, producer, verification)?;
        Ok(admitted)
    }

    fn count_for_client(&self, topic: Result<Found<'_>, ErrorCode>, bytes: usize) {
        if let (Some(Some(client)), Ok((_, Some(topic)))) = (self.guide.connection.client.get(), topic) {
            client.produced(topic.id, bytes, self.now_ms);
        }
    }

    /// Limits the pipelining of a producer without idempotence; tells the partition what any other was refused earlier.
    fn note_producer(
        &self,
        topic: Result<Found<'_>, ErrorCode>,
        index: i32,
        partition: &HostedPartition,
        batch: Option<Sequence>,
    ) {
        match batch.zip(topic.ok()) {
            Some((batch, (named, _))) => {
                let early = &self.guide.replicas.early_batches;
                early.hand_over((named, index), batch.producer_id, partition);
            }
            None => self.guide.connection.note_batch_without_idempotence(),
        }
    }

    /// Where a producer that is new to the log has to begin, as far as that is known: with what it was refused, and with 0
    /// where each transaction has an epoch of its own.
    fn check_first(
        &self,
        partition: &HostedPartition,
        batch: Sequence,
        transaction: Option<ProducerIdentity>,
    ) -> Result<(), AppendError> {
        let skips_zero = transaction.is_some()
            && self.guide.version >= JOINING_VERSION
            && batch.first != 0
            && !partition.knows_sequence(batch.producer_id);
        match skips_zero.then_some(0).or_else(|| partition.overtakes(batch)) {
            Some(expected) => Err(AppendError::OutOfOrderSequence {
                producer_id: batch.producer_id,
                found: batch.first,
                expected,
            }),
            None => Ok(()),
        }
    }

    fn partition_of<'t>(
        &self,
        found: Result<Found<'t>, ErrorCode>,
        data: &PartitionProduceData,
    ) -> Result<&'t Arc<HostedPartition>, Refusal> {
        let ((named, topic), index) = (found?, data.index);
        let Some((topic, hosted)) = topic.and_then(|topic| Some((topic, topic.partitions.get(&index)?)))
        else {
            note_not_hosted(&self.guide, named, data);
            return Err(self.guide.missing(named, index).into());
        };
        if is_internal(&topic.name) {
            let why = "clients cannot produce to internal topics";
            return Err(Refusal::fixed(ErrorCode::InvalidTopicException, why));
        }
        match hosted {
            Hosted::Online(partition) => Ok(partition),
            Hosted::Offline => {
                note_not_hosted(&self.guide, named, data);
                Err(ErrorCode::KafkaStorageError.into())
            }
        }
    }

    /// What depends on the version; the rules of a batch are the log's.
    fn check(&self, data: &PartitionProduceData) -> Result<(Bytes, Option<BatchHeader>), Refusal> {
        let Some(records) = data.records.as_ref().filter(|records| !records.is_empty()) else {
            let why = "a Produce request must contain exactly one record batch per partition";
            return Err(Refusal::fixed(ErrorCode::InvalidRecord, why));
        };
        let records = records.to_bytes().map_err(|_| ErrorCode::UnknownServerError)?;
        let header = BatchHeader::parse(&records).ok();
        let attributes = header
            .as_ref()
            .map_or(Attributes::default(), |header| header.attributes);
        if attributes.codec() == Ok(Codec::Zstd) && self.guide.version < ZSTD_VERSION {
            let why = "zstd compression requires Produce version 7 or later";
            return Err(Refusal::fixed(ErrorCode::UnsupportedCompressionType, why));
        }
        if attributes.is_transactional() && self.transactional_id.is_none() {
            return Err(ErrorCode::TransactionalIdAuthorizationFailed.into());
        }
        Ok((records, header))
    }

    /// Judges a batch; `None` where that takes too long for this thread.
    fn judge(
        &mut self,
        partition: &HostedPartition,
        config: &TopicConfig,
        records: &Bytes,
    ) -> Option<Result<JudgedBatches, AppendError>> {
        if self.unpacked_max == usize::MAX {
            partition.make_room();
        } else if partition.is_held()
            || partition.needs_room()
            || partition.waits_for_deferred(self.acks, records.len())
        {
            // It changes directories, or the disk must take something else first: a request handler waits for that.
            return None;
        }
        let judged = JudgedBatches::judge_within(records, &config.log, self.now_ms, self.unpacked_max);
        // Of a batch that is refused nobody knows how far it was unpacked.
        let unpacked = match &judged {
            Ok(Some(judged)) => judged.unpacked_bytes(),
            Ok(None) | Err(_) => self.unpacked_max,
        };
        if self.unpacked_max != usize::MAX {
            self.unpacked_max -= unpacked.min(self.unpacked_max);
        }
        judged.transpose()
    }

    fn append(
        &mut self,
        partition: &Arc<HostedPartition>,
        judged: Result<JudgedBatches, AppendError>,
        slot: usize,
    ) -> Result<Accepted, AppendRefused> {
        let waits = &mut self.waits;
        partition.append_judged(judged, self.acks, || {
            let pending = waits.get_or_insert_with(Waits::default).pending();
            pending.add(slot, partition.clone());
            ProduceToken::Request {
                pending: pending.clone(),
                slot,
            }
        })
    }
}

fn find<'t>(topics: &'t Topics, version: i16, topic: &'t TopicProduceData) -> Found<'t> {
    let named = named(version, &topic.name, topic.topic_id);
    let found = match named {
        Named::Name(name) => topics.by_name(name),
        Named::Id(id) => topics.by_id(id),
    };
    (named, found.map(|found| &**found))
}

/// A topic as this version names it.
fn named(version: i16, name: &Str, id: Uuid) -> Named<'_> {
    match version {
        TOPIC_ID_VERSION.. => Named::Id(id),
        _ => Named::Name(name),
    }
}
