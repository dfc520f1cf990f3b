//! The requests of transactions, each tried until it is answered for good: whoever awaits one sets the limit.
//!
//! They have connections of their own, so that they wait neither behind records nor behind a group that rebalances.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use model::acl::{Operation, Resource};
use model::{ErrorCode, ProducerEpoch, ProducerId, TopicPartition, Uuid};
use parking_lot::Mutex;
use wire::Request;
use wire::messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use wire::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, AddPartitionsToTxnTopic};
use wire::messages::end_txn::EndTxnRequest;
use wire::messages::init_producer_id::InitProducerIdRequest;
use wire::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
    TxnOffsetCommitResponse,
};

use super::accumulator::{Protocol, Standing};
use super::batch::Identity;
use crate::backoff::Backoff;
use crate::client::{Client, Coordinated, Use};
use crate::error::{BrokerError, ClientError};
use crate::group_offsets::{GroupMetadata, Offsets, TopicIds};
use crate::patience::Patience;

/// The last version of AddPartitionsToTxn for clients; later ones are between brokers.
const ADD_PARTITIONS_MAX: i16 = 3;
/// The version of TxnOffsetCommit that names topics by id.
const OFFSETS_BY_ID: i16 = 6;
/// The last version of InitProducerId before two-phase commits.
const INIT_MAX: i16 = 5;

impl Protocol {
    /// The highest version of EndTxn and TxnOffsetCommit: by it a broker knows which protocol is spoken.
    fn version_max(self) -> i16 {
        match self {
            Protocol::V1 => 4,
            Protocol::V2 => 5,
        }
    }
}

/// The pause after so many tries while the markers of the transaction before are written, which takes a few
/// milliseconds: 2, 4, 8, 16, then 20.
pub(super) fn pause_for_markers(tries: u32) -> Duration {
    Duration::from_millis((1 << tries.clamp(1, 5)).min(20))
}

/// How a transaction ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Commit,
    Abort,
}

/// The coordinator of one transactional id, wherever it is.
#[derive(Debug)]
pub(crate) struct Coordinator {
    client: Client,
    id: String,
    timeout: Duration,
    address: Mutex<Option<String>>,
    /// Requests since the last InitProducerId that got no response, and may still reach a broker.
    unanswered: AtomicUsize,
    /// Held by the call that takes a transaction a step further.
    pub(super) turn: tokio::sync::Mutex<()>,
}

impl Coordinator {
    pub(super) fn new(client: Client, id: String, timeout: Duration) -> Coordinator {
        Coordinator {
            client,
            id,
            timeout,
            address: Mutex::default(),
            unanswered: AtomicUsize::new(0),
            turn: tokio::sync::Mutex::default(),
        }
    }

    /// Fences whoever had the id, and finds out which protocol the cluster speaks.
    pub(super) async fn initialize(&self) -> Result<Standing, ClientError> {
        let features = self.retry("describing features", || self.client.describe_features(None));
        let protocol = match features.await?.finalized.get("transaction.version") {
            Some(2..) => Protocol::V2,
            _ => Protocol::V1,
        };
        let identity = self.next_epoch(None).await?;
        Ok(Standing { identity, protocol })
    }

    /// Whether a delayed request could end or join the next transaction, because that has the same epoch (KAFKA-17754).
    pub(super) fn has_unfenced_requests(&self, protocol: Protocol) -> bool {
        protocol == Protocol::V1 && self.unanswered.load(Ordering::Relaxed) > 0
    }

    /// The epoch behind `present`, or behind whichever is the latest.
    pub(super) async fn next_epoch(&self, present: Option<Identity>) -> Result<Identity, ClientError> {
        const WHAT: &str = "initializing the transactional producer id and epoch";
        let request = InitProducerIdRequest {
            transactional_id: Some(self.id.as_str().into()),
            transaction_timeout_ms: i32::try_from(self.timeout.as_millis()).unwrap_or(i32::MAX),
            producer_id: present.map_or(-1, |it| it.id.0),
            producer_epoch: present.map_or(-1, |it| it.epoch.0),
            ..InitProducerIdRequest::default()
        };
        let attempt = || {
            self.call(WHAT, &request, INIT_MAX, |it| {
                BrokerError::check(it.error_code, None)
            })
        };
        let response = self.retry(WHAT, attempt).await?;
        self.unanswered.store(0, Ordering::Relaxed);
        Ok(Identity {
            id: ProducerId(response.producer_id),
            epoch: ProducerEpoch(response.producer_epoch),
        })
    }

    /// Adds the partitions that `unadded` names at the last try, and yields them.
    pub(super) async fn add_partitions(
        &self,
        unadded: impl Fn() -> Option<(Identity, Vec<TopicPartition>)>,
    ) -> Result<Vec<TopicPartition>, ClientError> {
        const WHAT: &str = "adding partitions to the transaction";
        self.retry(WHAT, || async {
            let Some((identity, partitions)) = unadded() else {
                return Ok(Vec::new());
            };
            let topics = by_topic(partitions.iter().map(|it| (it, it.partition)));
            let topics = topics.map(|(name, partitions)| AddPartitionsToTxnTopic { name, partitions });
            let request = AddPartitionsToTxnRequest {
                transactions: Vec::new(),
                v3_and_below_transactional_id: self.id.as_str().into(),
                v3_and_below_producer_id: identity.id.0,
                v3_and_below_producer_epoch: identity.epoch.0,
                v3_and_below_topics: topics.collect(),
            };
            self.call(WHAT, &request, ADD_PARTITIONS_MAX, |response| {
                let codes = response.results_by_topic_v3_and_below.iter().flat_map(|topic| {
                    let results = topic.results_by_partition.iter();
                    results.map(|result| (&*topic.name, result.partition_error_code))
                });
                worst(codes, Operation::Write)
            })
            .await?;
            Ok(partitions)
        })
        .await
    }

    /// Makes the partition that keeps a group's offsets part of the transaction.
    pub(super) async fn add_group(&self, identity: Identity, group: &str) -> Result<(), ClientError> {
        const WHAT: &str = "adding a group to the transaction";
        let request = AddOffsetsToTxnRequest {
            transactional_id: self.id.as_str().into(),
            producer_id: identity.id.0,
            producer_epoch: identity.epoch.0,
            group_id: group.into(),
        };
        let check = |code| {
            BrokerError::check(code, None).map_err(|it| it.needing(Operation::Read, Resource::group(group)))
        };
        let attempt = || async {
            // It is needed next anyway, and the first look for one makes the topic of offsets.
            self.client.coordinator(group).await?;
            self.call(WHAT, &request, i16::MAX, |it| check(it.error_code))
                .await
        };
        self.retry(WHAT, attempt).await.map(drop)
    }

    /// Hands offsets to the coordinator of their group, which lets them count when the transaction is committed.
    pub(super) async fn commit_offsets(
        &self,
        standing: Standing,
        member: &GroupMetadata,
        offsets: &Offsets,
        read_from: &TopicIds,
    ) -> Result<(), ClientError> {
        let group = member.group_id.as_str();
        let what = format!("sending the offsets of group `{group}` to the transaction");
        let mut ids = BTreeMap::new();
        if !read_from.is_empty() {
            let found = self.retry(&what, || self.client.ids_for_commit(offsets, read_from));
            let (current, outdated) = found.await?;
            if let Some(partition) = outdated.first() {
                let what = format!("sending the offset of {partition} to the transaction");
                return Err(ClientError::broker(what, ErrorCode::UnknownTopicId.into()));
            }
            ids = current;
        }
        let has_ids = !ids.is_empty() && !ids.values().any(|id| id.is_zero());
        let version_max = match standing.protocol {
            Protocol::V2 if has_ids => OFFSETS_BY_ID,
            protocol => protocol.version_max(),
        };
        let topics = by_topic(offsets.iter().map(|(partition, committed)| {
            let entry = TxnOffsetCommitRequestPartition {
                partition_index: partition.partition,
                committed_offset: committed.offset,
                committed_leader_epoch: committed.leader_epoch,
                committed_metadata: Some(committed.metadata.as_str().into()),
            };
            (partition, entry)
        }));
        let topics = topics.map(|(name, partitions)| TxnOffsetCommitRequestTopic {
            topic_id: ids.get(&*name).copied().unwrap_or_default(),
            name,
            partitions,
        });
        let request = TxnOffsetCommitRequest {
            transactional_id: self.id.as_str().into(),
            group_id: group.into(),
            producer_id: standing.identity.id.0,
            producer_epoch: standing.identity.epoch.0,
            generation_id_or_member_epoch: member.generation,
            member_id: member.member_id.as_str().into(),
            group_instance_id: member.group_instance_id.as_deref().map(Into::into),
            topics: topics.collect(),
        };
        self.retry(&what, || async {
            let address = self.client.coordinator(group).await?.address();
            let answered = self.call_at(&address, &request, version_max);
            let checked = answered.await.and_then(|response| {
                check_commit(&response, &ids).map_err(|it| {
                    ClientError::broker(&what, it.needing(Operation::Read, Resource::group(group)))
                })
            });
            match checked.inspect_err(|error| self.client.note_coordinator_error(group, error)) {
                // Retriable by its code, but the id of a deleted topic never comes back.
                Err(error) if error.code() == Some(ErrorCode::UnknownTopicId) => Ok(Err(error)),
                checked => checked.map(Ok),
            }
        })
        .await?
    }

    /// Ends the transaction; yields who the producer is from then on.
    pub(super) async fn end(&self, standing: Standing, end: End) -> Result<Identity, ClientError> {
        let what = match end {
            End::Commit => "committing the transaction",
            End::Abort => "aborting the transaction",
        };
        let request = EndTxnRequest {
            transactional_id: self.id.as_str().into(),
            producer_id: standing.identity.id.0,
            producer_epoch: standing.identity.epoch.0,
            committed: end == End::Commit,
        };
        let version = standing.protocol.version_max();
        let attempt = || {
            self.call(what, &request, version, |it| {
                BrokerError::check(it.error_code, None)
            })
        };
        let response = self.retry(what, attempt).await?;
        Ok(match response.producer_id {
            ..0 => standing.identity,
            id => Identity {
                id: ProducerId(id),
                epoch: ProducerEpoch(response.producer_epoch),
            },
        })
    }

    /// One try. When the coordinator has moved or is gone, the next one looks for it.
    async fn call<R: Request>(
        &self,
        what: &str,
        request: &R,
        version_max: i16,
        check: impl FnOnce(&R::Response) -> Result<(), BrokerError>,
    ) -> Result<R::Response, ClientError> {
        let known = self.address.lock().clone();
        let address = match known {
            Some(address) => address,
            None => {
                let found = self.client.find_coordinator(Coordinated::Transaction, &self.id);
                found.await?.address()
            }
        };
        let response = self.call_at(&address, request, version_max).await;
        *self.address.lock() = response.is_ok().then_some(address);
        let response = response?;
        let Err(error) = check(&response) else {
            return Ok(response);
        };
        let code = error.code;
        if matches!(
            code,
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable
        ) {
            *self.address.lock() = None;
        }
        let error = error.needing(Operation::Write, Resource::transactional_id(&self.id));
        let error = ClientError::broker(what, error);
        // Unlike a partition, the coordinator has the last word on the epoch.
        Err(match code {
            ErrorCode::InvalidProducerEpoch | ErrorCode::InvalidTxnState => error.fatal(),
            _ => error,
        })
    }

    async fn call_at<R: Request>(
        &self,
        address: &str,
        request: &R,
        version_max: i16,
    ) -> Result<R::Response, ClientError> {
        let connection = self.client.to_address(address, Use::Transactions).await?;
        let version = connection.version::<R>()?.min(version_max);
        let timeout = self.client.config().request_timeout;
        // Counted first, because this future may be dropped.
        self.unanswered.fetch_add(1, Ordering::Relaxed);
        let response = connection.call_at(request, version, timeout).await?;
        self.unanswered.fetch_sub(1, Ordering::Relaxed);
        Ok(response)
    }

    async fn retry<T, F>(&self, what: &str, attempt: impl Fn() -> F) -> Result<T, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        let mut backoff = Backoff::new(self.client.config());
        let mut patience = Patience::new(what.to_owned());
        let mut tries = 0_u32;
        loop {
            let error = match patience.watch(Box::pin(attempt())).await {
                Ok(done) => {
                    patience.succeeded();
                    return Ok(done);
                }
                Err(error) if error.is_retriable() => error,
                Err(error) => return Err(error),
            };
            tracing::debug!(what, %error, "retrying");
            patience.failed(&error);
            tries = tries.saturating_add(1);
            let pause = match error.code() {
                Some(ErrorCode::ConcurrentTransactions) => pause_for_markers(tries),
                _ => backoff.pause(),
            };
            tokio::time::sleep(pause).await;
        }
    }
}

fn by_topic<'a, T>(
    entries: impl Iterator<Item = (&'a TopicPartition, T)>,
) -> impl Iterator<Item = (wire::Str, Vec<T>)> {
    let mut topics: BTreeMap<&str, Vec<T>> = BTreeMap::new();
    for (partition, entry) in entries {
        topics.entry(&partition.topic).or_default().push(entry);
    }
    topics.into_iter().map(|(name, entries)| (name.into(), entries))
}

fn check_commit(
    response: &TxnOffsetCommitResponse,
    ids: &BTreeMap<Arc<str>, Uuid>,
) -> Result<(), BrokerError> {
    let codes = response.topics.iter().flat_map(|topic| {
        let by_id = ids.iter().find(|(_, id)| !id.is_zero() && **id == topic.topic_id);
        let name = by_id.map_or(&*topic.name, |(name, _)| &**name);
        topic
            .partitions
            .iter()
            .map(move |result| match result.error_code {
                // As in versions before 6, so that the member counts as fenced.
                code if code == ErrorCode::GroupIdNotFound.code() => {
                    (name, ErrorCode::IllegalGeneration.code())
                }
                code => (name, code),
            })
    });
    worst(codes, Operation::Read)
}

/// Of the errors of partitions the one that says most: what lasts before what passes, and last that one was not tried.
fn worst<'a>(codes: impl Iterator<Item = (&'a str, i16)>, needed: Operation) -> Result<(), BrokerError> {
    let errors = codes.filter_map(|(topic, code)| {
        Some(BrokerError::from_code(code, None)?.needing(needed, Resource::topic(topic)))
    });
    let rank = |it: &BrokerError| {
        (
            it.code == ErrorCode::OperationNotAttempted,
            it.code.is_retriable(),
        )
    };
    errors.min_by_key(rank).map_or(Ok(()), Err)
}
