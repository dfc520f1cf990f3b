//! Translates between a share partition and the state that the share coordinator stores. Kafka: `PersisterStateBatch`.

use coordinator::{EpochStart, ShareState, StateChange};
use share::{Rules, SharePartition, StateBatch, StoredState, Write};

/// The leader epochs that a read reports. A state that is older than all of them is truncated at the oldest.
const EPOCHS_REPORTED: usize = 32;

/// What ReadShareGroupState says about the leader's log, so that the coordinator drops the state of records that it has lost.
pub fn epoch_starts(all: &[storage::EpochStart]) -> Vec<EpochStart> {
    let newest = all.iter().skip(all.len().saturating_sub(EPOCHS_REPORTED));
    let start = |it: &storage::EpochStart| EpochStart {
        leader_epoch: it.leader_epoch.0,
        start_offset: it.start_offset.0,
    };
    newest.map(start).collect()
}

/// The share partition of a stored state; `None` if its group has not begun yet.
pub(super) fn load(state: &ShareState, rules: &Rules) -> Option<SharePartition> {
    let batches = state.batches.iter().map(|batch| StateBatch {
        offsets: batch.first_offset..batch.last_offset.saturating_add(1),
        state: StoredState::from_code(batch.delivery_state),
        deliveries: batch.delivery_count,
    });
    (state.start_offset >= 0)
        .then(|| SharePartition::load(state.start_offset, &batches.collect::<Vec<_>>(), rules))
}

/// What WriteShareGroupState carries for a write.
pub(super) fn change(write: &Write, state_epoch: i32, leader_epoch: i32) -> StateChange {
    let batches = write.batches.iter().map(|batch| coordinator::StateBatch {
        first_offset: batch.offsets.start,
        last_offset: batch.offsets.end.saturating_sub(1),
        delivery_state: batch.state as i8,
        delivery_count: batch.deliveries,
    });
    StateChange {
        state_epoch,
        leader_epoch,
        start_offset: write.start_offset,
        delivery_complete_count: write.delivery_complete_count,
        batches: batches.collect(),
    }
}
