//! Topics with `mirror.source` take copies that keep their offsets, and nothing else (`docs/design/replication.md`).

use std::sync::Arc;

use broker_replicas::HostedPartition;
use bytes::Bytes;
use model::{ErrorCode, Offset};
use replication::{Acks, AppendRefused};
use storage::{AppendError, JudgedBatches};
use wire::messages::produce::{PartitionProduceData, PartitionProduceResponse};

use super::Append;
use super::answer::{appended, failed, not_appended, refused};
use crate::dispatch::steady_ms;
use crate::handlers::Refusal;

/// What `mirrored_after` is for a producer.
pub(super) const NO_COPY: i64 = -1;

/// What a producer is told.
pub(super) const IS_A_COPY: Refusal = Refusal::fixed(
    ErrorCode::PolicyViolation,
    "the topic is a read-only mirror topic; to make it writable, run `gracchus mirror promote` or delete its \
     mirror.source configuration",
);

impl Append {
    /// Appends the copies for one partition.
    #[cold]
    pub(super) fn copies(
        &mut self,
        partition: &Arc<HostedPartition>,
        data: &PartitionProduceData,
        slot: usize,
    ) -> PartitionProduceResponse {
        let config = partition.config();
        let records = match self.check_copies(data) {
            Ok(records) => records,
            Err(refusal) => return refused(data.index, refusal),
        };
        if !config.is_copy {
            // Who does not lead may not have heard of the setting either.
            let why = "cannot append mirrored records: the topic has no mirror.source (it was promoted, or is not \
                 a mirror topic)";
            return match partition.led_in() {
                Some(_) => refused(data.index, Refusal::fixed(ErrorCode::PolicyViolation, why)),
                None => failed(data.index, ErrorCode::NotLeaderOrFollower),
            };
        }
        if self.unpacked_max != usize::MAX {
            // They come by the megabyte, and may have to wait for the disk: that is for a request handler.
            self.left_from = Some(slot);
            return PartitionProduceResponse::default();
        }
        partition.make_room();
        let after = Offset(data.mirrored_after);
        let judged = JudgedBatches::judge_copies(&records, &config.log, after, self.now_ms);
        let metadata = &self.guide.metadata;
        let is_in_doubt = metadata.may_be_deposed(steady_ms()) || metadata.is_overtaken();
        match self.append(partition, judged, slot) {
            Ok(accepted) => appended(data.index, &accepted),
            // The log that counts may be another one by now.
            Err(AppendRefused::Log(AppendError::EndsElsewhere { .. })) if is_in_doubt => {
                failed(data.index, ErrorCode::NotLeaderOrFollower)
            }
            Err(refusal @ AppendRefused::Log(AppendError::EndsElsewhere { log_end_offset, .. })) => {
                PartitionProduceResponse {
                    base_offset: log_end_offset.0,
                    ..not_appended(data.index, &refusal)
                }
            }
            Err(refusal) => not_appended(data.index, &refusal),
        }
    }

    fn check_copies(&self, data: &PartitionProduceData) -> Result<Bytes, Refusal> {
        if self.acks != Acks::All {
            return Err(Refusal::fixed(
                ErrorCode::InvalidRequiredAcks,
                "mirrored records require acks=all",
            ));
        }
        if data.mirrored_after < 0 || self.transactional_id.is_some() {
            let why = "mirrored records require a non-negative offset and cannot be transactional";
            return Err(Refusal::fixed(ErrorCode::InvalidRequest, why));
        }
        let records = data
            .records
            .as_ref()
            .map(|records| records.to_bytes())
            .transpose();
        Ok(records
            .map_err(|_| ErrorCode::UnknownServerError)?
            .unwrap_or_default())
    }
}
