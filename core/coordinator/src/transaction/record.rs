//! The records of `__transaction_state`, as Apache Kafka 4.4.0 writes them, with the last epoch of KAFKA-20357.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use model::{ProducerEpoch, ProducerId};
use wire::internal::transactions::{PartitionsSchema, TransactionLogKey, TransactionLogValue};
use wire::internal::{from_key_bytes, key_type, to_key_bytes, to_versioned_bytes};
use wire::{EncodeError, Keyed, Str};

use super::{Transaction, TransactionState};
use crate::catalog::TransactionVersion;
use crate::record::{DecodeRecordError, ProducerIdentity, RecordBytes, ValueVersions, versioned};

/// What becomes of a transactional id; `None` forgets it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionRecord {
    /// The transactional id.
    pub id: Arc<str>,
    /// Its state.
    pub transaction: Option<Transaction>,
}

impl TransactionRecord {
    /// The record as it is written into the log.
    pub fn encode(&self) -> Result<RecordBytes, EncodeError> {
        self.encode_at(ValueVersions::Tagged)
    }

    pub(crate) fn encode_at(&self, versions: ValueVersions) -> Result<RecordBytes, EncodeError> {
        let key = TransactionLogKey {
            transactional_id: Str::from(&*self.id),
        };
        let value = self.transaction.as_ref().map(|it| encode_value(it, versions));
        Ok((to_key_bytes(&key)?, value.transpose()?))
    }

    /// Reads a record of the log.
    pub fn decode(
        key: Option<&Bytes>,
        value: Option<&Bytes>,
    ) -> Result<TransactionRecord, DecodeRecordError> {
        let key = key.ok_or(DecodeRecordError::NoKey)?;
        let kind = key_type(key)?;
        if kind != TransactionLogKey::KEY {
            return Err(DecodeRecordError::Unknown { kind, version: -1 });
        }
        let TransactionLogKey { transactional_id } = from_key_bytes(key.clone())?;
        let value: Option<TransactionLogValue> = value.map(|value| versioned(kind, value)).transpose()?;
        Ok(TransactionRecord {
            id: Arc::from(&*transactional_id),
            transaction: value.and_then(transaction),
        })
    }
}

fn encode_value(transaction: &Transaction, versions: ValueVersions) -> Result<Bytes, EncodeError> {
    let mut topics = BTreeMap::<&Arc<str>, Vec<i32>>::new();
    for (topic, partition) in &transaction.partitions {
        topics.entry(topic).or_default().push(*partition);
    }
    let partitions = topics.into_iter().map(|(topic, partition_ids)| PartitionsSchema {
        topic: Str::from(&**topic),
        partition_ids,
    });
    // An id that was never used has no partitions, which is not the same as none.
    let is_unused = transaction.state == TransactionState::Empty;
    let value = TransactionLogValue {
        producer_id: transaction.producer.id.0,
        previous_producer_id: transaction.previous_id.0,
        next_producer_id: transaction.next_id.0,
        producer_epoch: transaction.producer.epoch.0,
        last_producer_epoch: transaction.last_epoch.0,
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_status: transaction.state as i8,
        transaction_partitions: (!is_unused).then(|| partitions.collect()),
        transaction_last_update_timestamp_ms: transaction.updated_ms,
        transaction_start_timestamp_ms: transaction.started_ms,
        client_transaction_version: transaction.version as i16,
        ..TransactionLogValue::default()
    };
    to_versioned_bytes(&value, i16::from(versions == ValueVersions::Tagged))
}

/// `None` for an id that is dead: a tombstone follows.
fn transaction(value: TransactionLogValue) -> Option<Transaction> {
    let state = TransactionState::ALL
        .into_iter()
        .find(|state| *state as i8 == value.transaction_status)?;
    let mut partitions = BTreeSet::new();
    for PartitionsSchema { topic, partition_ids } in value.transaction_partitions.unwrap_or_default() {
        let topic: Arc<str> = Arc::from(&*topic);
        partitions.extend(
            partition_ids
                .into_iter()
                .map(|partition| (topic.clone(), partition)),
        );
    }
    Some(Transaction {
        producer: ProducerIdentity {
            id: ProducerId(value.producer_id),
            epoch: ProducerEpoch(value.producer_epoch),
        },
        last_epoch: ProducerEpoch(value.last_producer_epoch),
        previous_id: ProducerId(value.previous_producer_id),
        next_id: ProducerId(value.next_producer_id),
        timeout_ms: value.transaction_timeout_ms,
        state,
        partitions,
        started_ms: value.transaction_start_timestamp_ms,
        updated_ms: value.transaction_last_update_timestamp_ms,
        version: match value.client_transaction_version {
            0 => TransactionVersion::V0,
            1 => TransactionVersion::V1,
            _ => TransactionVersion::V2,
        },
    })
}
