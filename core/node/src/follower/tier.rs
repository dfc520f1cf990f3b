//! What a fetch response tells a follower about tiered storage. In Kafka the follower asks the bucket instead.

use model::{LeaderEpoch, Offset};
use replication::TierMarks;
use storage::{EpochStart, RemoteState};
use wire::internal::tiered::TierEpoch;
use wire::messages::fetch::{PartitionData, PartitionTier};

/// Adds how far the bucket covers the log to a response.
pub fn write_marks(data: &mut PartitionData, marks: Option<TierMarks>) {
    data.tier.extend(marks.map(|marks| PartitionTier {
        generation: marks.generation,
        end_offset: marks.end.0,
        ..PartitionTier::default()
    }));
}

/// Adds the state that goes with OFFSET_MOVED_TO_TIERED_STORAGE.
pub fn write_remote_state(data: &mut PartitionData, generation: i64, state: &RemoteState) {
    let epoch = |it: &EpochStart| TierEpoch {
        leader_epoch: it.leader_epoch.0,
        start_offset: it.start_offset.0,
    };
    data.log_start_offset = state.log_start_offset.0;
    data.tier.push(PartitionTier {
        generation,
        end_offset: state.offset.0,
        epochs: state.epochs.iter().map(epoch).collect(),
        producers: state.producers.clone(),
    });
}

pub(super) fn marks(tier: &PartitionTier) -> TierMarks {
    TierMarks {
        generation: tier.generation,
        end: Offset(tier.end_offset),
    }
}

pub(super) fn remote_state(tier: &PartitionTier, log_start_offset: Offset) -> RemoteState {
    let epoch = |it: &TierEpoch| EpochStart {
        leader_epoch: LeaderEpoch(it.leader_epoch),
        start_offset: Offset(it.start_offset),
    };
    RemoteState {
        log_start_offset: log_start_offset.max(Offset::ZERO),
        offset: Offset(tier.end_offset.max(0)),
        epochs: tier.epochs.iter().map(epoch).collect(),
        producers: tier.producers.clone(),
    }
}
