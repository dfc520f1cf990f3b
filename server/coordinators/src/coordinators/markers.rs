//! Appends transaction markers to the partitions that this broker leads, for WriteTxnMarkers and for hanging transactions.
//! Kafka: `KafkaApis.handleWriteTxnMarkersRequest`.

use std::sync::Arc;

use broker_replicas::{Admitted, HostedPartition, Verification};
use broker_runtime::clock::now_ms;
use coordinator::{Answer, GroupError, ProducerIdentity, WriteError};
use model::{CONSUMER_OFFSETS, ErrorCode};
use replication::ProduceOutcome;
use storage::{OpenTransaction, Origin};
use tokio::sync::oneshot;
use wire::records::{BatchBuilder, ControlRecordType, EndTransactionMarker};

use super::groups::{Groups, group_error_code};
use super::kind::Waiter;

/// What becomes of a marker: known, or to be told.
pub type Fate = Result<oneshot::Receiver<ErrorCode>, ErrorCode>;

/// What has become of markers, by a deadline at the latest.
pub async fn codes(fates: Vec<Fate>, deadline: impl Future<Output = ()>) -> Vec<ErrorCode> {
    let mut deadline = std::pin::pin!(deadline);
    let mut is_late = false;
    let mut codes = Vec::new();
    for fate in fates {
        codes.push(match fate {
            Err(code) => code,
            Ok(mut told) if is_late => told.try_recv().unwrap_or(ErrorCode::RequestTimedOut),
            Ok(told) => tokio::select! {
                biased;
                code = told => code.unwrap_or(ErrorCode::NotLeaderOrFollower),
                () = &mut deadline => {
                    is_late = true;
                    ErrorCode::RequestTimedOut
                }
            },
        });
    }
    codes
}

/// Appends a marker that was admitted.
pub fn append(
    groups: &Groups,
    partition: &Arc<HostedPartition>,
    producer: ProducerIdentity,
    end: EndTransactionMarker,
) -> Fate {
    let place = partition.topic_partition();
    match &*place.topic {
        CONSUMER_OFFSETS => mark_offsets(groups, place.partition, producer, end),
        _ => mark(partition, producer, end),
    }
}

/// The marker that aborts a transaction in place of its coordinator. It fences neither that nor the producer.
pub(super) fn abort_of(open: &OpenTransaction) -> (ProducerIdentity, EndTransactionMarker) {
    let producer = ProducerIdentity {
        id: open.producer_id,
        epoch: open.producer_epoch,
    };
    let end = EndTransactionMarker {
        kind: ControlRecordType::Abort,
        coordinator_epoch: open.coordinator_epoch.max(0),
    };
    (producer, end)
}

/// Aborts a [superseded transaction](HostedPartition::superseded_transaction), which the next marker would otherwise decide
/// too (KAFKA-20716). `groups` is needed for `__consumer_offsets`.
pub fn abort_superseded(
    groups: Option<&Groups>,
    partition: &Arc<HostedPartition>,
    admitted: &mut Admitted<'_>,
    producer: ProducerIdentity,
    verification: Verification,
) -> Result<(), ErrorCode> {
    let Some(open) = partition.superseded_transaction(producer, verification) else {
        return Ok(());
    };
    let (producer, end) = abort_of(&open);
    let mut fate = match groups {
        Some(groups) => append(groups, partition, producer, end)?,
        None => mark(partition, producer, end)?,
    };
    // Only a refusal matters. The records follow the marker in the log, so they are not committed without it.
    if let Some(code) = fate.try_recv().ok().filter(|code| *code != ErrorCode::None) {
        return Err(code);
    }
    admitted.forget_origin(producer.id);
    tracing::warn!(
        "{}: aborted a transaction without a marker, because its producer began another: producer id {}, \
         epoch {}, first offset {}",
        partition.topic_partition(),
        producer.id.0,
        producer.epoch.0,
        open.first_offset.0,
    );
    Ok(())
}

fn mark(partition: &Arc<HostedPartition>, producer: ProducerIdentity, end: EndTransactionMarker) -> Fate {
    let now_ms = now_ms();
    let batch = BatchBuilder::end_transaction(end, producer.id, producer.epoch, now_ms)
        .and_then(BatchBuilder::build)
        .map_err(|_| ErrorCode::UnknownServerError)?;
    let (sender, receiver) = oneshot::channel();
    if partition.is_copy_without(producer.id) {
        // A marker would take the offset of a record that is still to be copied, and has nothing to end.
        let _ = sender.send(ErrorCode::None);
        return Ok(receiver);
    }
    let told = move |outcome| {
        let _ = sender.send(match outcome {
            ProduceOutcome::Replicated => ErrorCode::None,
            ProduceOutcome::NotLeader => ErrorCode::NotLeaderOrFollower,
            ProduceOutcome::Offline => ErrorCode::KafkaStorageError,
        });
    };
    partition
        .append_internal(&batch, Origin::Coordinator, now_ms, told)
        .map_err(|refused| refused.code())?;
    Ok(receiver)
}

/// The offsets of a transaction take effect in the order of all that their groups decide.
fn mark_offsets(
    groups: &Groups,
    partition: i32,
    producer: ProducerIdentity,
    end: EndTransactionMarker,
) -> Fate {
    let (sender, receiver) = oneshot::channel();
    let waiter = Waiter::new(move |answer| {
        let _ = sender.send(match answer {
            Answer::Marked(Ok(())) => ErrorCode::None,
            Answer::Marked(Err(GroupError::Write(WriteError::NotLeader) | GroupError::NotCoordinator)) => {
                ErrorCode::NotLeaderOrFollower
            }
            Answer::Marked(Err(error)) => group_error_code(error),
            _ => ErrorCode::UnknownServerError,
        });
    });
    let decided = groups.decide_in(partition, |shard, now| shard.mark(now, producer, end, waiter));
    match decided {
        Ok(()) => Ok(receiver),
        Err(_) => Err(ErrorCode::NotLeaderOrFollower),
    }
}

#[cfg(test)]
mod tests {
    use broker_replicas::fixture::Fixture;
    use broker_runtime::clock::steady_ms;

    use super::*;

    #[tokio::test]
    async fn at_the_deadline_only_the_partitions_that_stall_have_failed() {
        let fixture = Fixture::new();
        let (mut senders, fates): (Vec<_>, Vec<_>) = (0..3).map(|_| oneshot::channel()).unzip();
        senders.remove(1).send(ErrorCode::None).unwrap();
        let deadline = fixture.replicas().timers().reached(steady_ms());
        let codes = codes(fates.into_iter().map(Ok).collect(), deadline).await;
        let late = ErrorCode::RequestTimedOut;
        assert_eq!(codes, [late, ErrorCode::None, late]);
    }
}
