//! Records of transactions: a partition that has none of a transaction yet is enlisted before they are appended (rule 27).

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_replicas::{Attempt, Hosted, HostedPartition, Verification};
use coordinator::{ProducerIdentity, TransactionPartition};
use model::acl::{Operation, Resource};
use model::{ErrorCode, is_internal};
use wire::Str;
use wire::messages::produce::{PartitionProduceData, ProduceRequest};
use wire::records::BatchHeader;

use super::copies::NO_COPY;
use super::find;
use crate::dispatch::{Node, Rights};
use crate::handlers::data::guide::Guide;
use crate::handlers::transactions::{Enlisted, enlist};

/// The first version whose partitions join a transaction by being written to (KIP-890).
pub(super) const JOINING_VERSION: i16 = 12;
/// The first version that knows TRANSACTION_ABORTABLE.
const ABORTABLE_VERSION: i16 = 11;

/// For a replica that appeared late, or replaced the one that was verified. The transaction is intact, so the producer retries.
pub(super) const UNVERIFIED: ErrorCode = ErrorCode::NotLeaderOrFollower;

/// What a request's coordinator has said.
pub(super) enum Answers {
    /// Of partitions, by their places in the request.
    Given(BTreeMap<usize, Result<Attempt, ErrorCode>>),
    /// It is not to be asked.
    Waived,
}

impl Answers {
    /// Where there were no questions.
    pub(super) const NONE: Answers = Answers::Given(BTreeMap::new());

    /// Whether producers of this version are believed to have added their partitions.
    pub(super) fn are_waived(node: &Node, version: i16) -> bool {
        version < JOINING_VERSION && !node.running.verifies_transactions()
    }

    pub(super) fn of(&self, place: usize, partition: &HostedPartition) -> Result<Verification, ErrorCode> {
        let Answers::Given(answers) = self else {
            return Ok(Verification::Waived);
        };
        match answers.get(&place) {
            Some(Ok(attempt)) if attempt.is_for(partition) => Ok(Verification::Confirmed(attempt.guard)),
            Some(Ok(_)) => Err(UNVERIFIED),
            Some(Err(code)) => Err(*code),
            None => Ok(Verification::Unasked),
        }
    }
}

/// What the coordinator of a request's transaction is asked.
pub(super) struct Questions {
    id: Str,
    version: i16,
    producer: ProducerIdentity,
    partitions: Vec<TransactionPartition>,
    places: Vec<(usize, Attempt)>,
    /// The places that are refused without a question, even if they can be written to by the time of the append.
    refused: Vec<(usize, ErrorCode)>,
}

/// Whose transaction a batch belongs to, if any.
pub(super) fn transaction_of(header: &BatchHeader) -> Option<ProducerIdentity> {
    header.attributes.is_transactional().then_some(ProducerIdentity {
        id: header.producer_id,
        epoch: header.producer_epoch,
    })
}

/// Copies are in no transaction, though they may begin with a marker.
fn producer_of(data: &PartitionProduceData) -> Option<ProducerIdentity> {
    let records = data.records.as_ref().filter(|_| data.mirrored_after == NO_COPY);
    let records = records?.to_bytes().ok()?;
    transaction_of(&BatchHeader::parse(&records).ok()?)
}

/// Whether the transactions that a request writes to are its sender's. That there is one, its batches say: the request may
/// name none, or one for nothing (CVE-2018-17196).
pub(super) fn may_transact(rights: &Rights, request: &ProduceRequest) -> bool {
    let mut partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
    let id = request.transactional_id.as_deref();
    partitions.all(|data| producer_of(data).is_none())
        || id.is_some_and(|id| rights.on_transaction(Operation::Write, id).is_ok())
}

impl Questions {
    /// Nothing for nearly all requests: those without a transaction, and those that go on with one.
    pub(super) fn of(guide: &Guide, request: &ProduceRequest) -> Option<Questions> {
        let id = request.transactional_id.clone()?;
        let (topics, version) = (guide.replicas.topics(), guide.version);
        let mut asked: Option<Questions> = None;
        let mut place = 0;
        for topic in &request.topic_data {
            let (_, found) = find(&topics, version, topic);
            // The coordinator believes a broker: what may not be written to must not join.
            let found = found.filter(|found| {
                !is_internal(&found.name)
                    && guide.rights.could(Operation::Write, Resource::topic(&found.name))
            });
            for data in &topic.partition_data {
                let here = place;
                place += 1;
                let Some(producer) = producer_of(data) else {
                    continue;
                };
                let asked = asked.get_or_insert_with(|| Questions {
                    id: Str::from(&*id),
                    version,
                    producer,
                    partitions: Vec::new(),
                    places: Vec::new(),
                    refused: Vec::new(),
                });
                let Some(Hosted::Online(partition)) =
                    found.and_then(|found| found.partitions.get(&data.index))
                else {
                    asked.refused.push((here, UNVERIFIED));
                    continue;
                };
                // A request has one producer; what another one sent along is refused for want of an answer.
                if producer == asked.producer
                    && let Some(attempt) = partition.must_ask(producer)
                {
                    let name = found.map(|found| found.name.clone()).unwrap_or_default();
                    asked.partitions.push((name, data.index));
                    asked.places.push((here, attempt));
                } else if producer != asked.producer && partition.producer_epoch(producer.id).is_none() {
                    asked.refused.push((here, ErrorCode::InvalidTxnState));
                }
            }
        }
        asked.filter(|asked| !asked.places.is_empty() || !asked.refused.is_empty())
    }

    pub(super) async fn ask(self, node: &Arc<Node>) -> Answers {
        if self.places.is_empty() {
            return self.answered([]);
        }
        let enlisted = match self.version >= JOINING_VERSION {
            true => Enlisted::Now,
            false => Enlisted::Before,
        };
        let marked_in = self.places.iter().filter_map(|(_, it)| it.guard.marked_in).max();
        let codes = enlist(
            node,
            self.id.clone(),
            self.producer,
            &self.partitions,
            enlisted,
            marked_in,
        )
        .await;
        self.answered(codes)
    }

    /// Takes the coordinator's code for each partition that it was asked about.
    pub(super) fn answered(self, codes: impl IntoIterator<Item = ErrorCode>) -> Answers {
        let answers = self
            .places
            .into_iter()
            .zip(codes)
            .map(|((place, attempt), code)| {
                let answer = match code {
                    ErrorCode::None => Ok(attempt),
                    error => Err(told(error, self.version)),
                };
                (place, answer)
            });
        let refused = self.refused.into_iter().map(|(place, code)| (place, Err(code)));
        Answers::Given(answers.chain(refused).collect())
    }
}

/// The coordinator's error in words that a producer acts on as it should.
fn told(error: ErrorCode, version: i16) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < ABORTABLE_VERSION => ErrorCode::InvalidTxnState,
        ErrorCode::ConcurrentTransactions if version >= JOINING_VERSION => error,
        // Producers of every version send again after this one.
        ErrorCode::ConcurrentTransactions
        | ErrorCode::NetworkException
        | ErrorCode::OperationNotAttempted
        | ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::NotCoordinator => ErrorCode::NotEnoughReplicas,
        error => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A coordinator that does not know one topic of a request yet does not attempt the others.
    #[test]
    fn a_coordinator_with_stale_metadata_causes_only_retriable_errors() {
        for code in [
            ErrorCode::UnknownTopicOrPartition,
            ErrorCode::OperationNotAttempted,
        ] {
            for version in 3..=13 {
                assert!(
                    told(code, version).is_retriable(),
                    "{code:?} in version {version}"
                );
            }
        }
    }
}
