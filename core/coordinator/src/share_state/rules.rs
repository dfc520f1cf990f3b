//! What a request makes of the state of one share partition, and what a record does.

use std::sync::Arc;

use super::batches::combine;
use super::{
    EpochStart, NOT_BEGUN, ShareConfig, ShareState, ShareStateError, Snapshot, StateBatch, StateChange,
    StateEntry, StateRequest, Update,
};

/// An epoch that is not to be looked at.
const ANY_EPOCH: i32 = -1;

/// Of a request that does not say where its group's log ended: one of Apache Kafka.
const NO_END: i64 = -1;

/// What the records of a share partition come to.
#[derive(Clone, Debug)]
pub(super) struct Kept {
    /// The last snapshot, with the state as the updates since have made it.
    pub(super) sum: Snapshot,
    /// How many those are.
    updates: u32,
}

impl Kept {
    /// What there is after a record. An update of nothing is what pruning has left of a state that was deleted or written
    /// whole later on.
    pub(super) fn after(before: Option<&Kept>, entry: &StateEntry) -> Option<Kept> {
        match entry {
            StateEntry::Tombstone => None,
            StateEntry::Snapshot(snapshot) => Some(Kept {
                sum: snapshot.clone(),
                updates: 0,
            }),
            StateEntry::Update(update) => before.map(|before| Kept {
                sum: Snapshot {
                    state: before.updated(update),
                    in_use: true,
                    ..before.sum
                },
                updates: before.updates.saturating_add(1),
            }),
        }
    }

    fn updated(&self, update: &Update) -> Arc<ShareState> {
        let state = &self.sum.state;
        let start_offset = match update.start_offset {
            NOT_BEGUN => state.start_offset,
            offset => offset,
        };
        Arc::new(ShareState {
            state_epoch: state.state_epoch,
            leader_epoch: state.leader_epoch.max(update.leader_epoch),
            start_offset,
            delivery_complete_count: update.delivery_complete_count,
            batches: combine(state.batches.iter().chain(&update.batches), start_offset),
            group_log_end: state.group_log_end,
        })
    }

    /// The same state in a record of its own.
    pub(super) fn rewritten(&self, wall_ms: i64) -> StateEntry {
        StateEntry::Snapshot(Snapshot {
            epoch: self.sum.epoch.wrapping_add(1),
            written_ms: wall_ms,
            ..self.sum.clone()
        })
    }

    /// Whether a request was made before the one that began this state.
    fn has_overtaken(&self, group_log_end: i64) -> bool {
        (0..self.sum.group_log_end).contains(&group_log_end)
    }

    fn judge_leader(&self, leader_epoch: i32) -> Result<(), ShareStateError> {
        match leader_epoch != ANY_EPOCH && leader_epoch < self.sum.state.leader_epoch {
            true => Err(ShareStateError::FencedLeader),
            false => Ok(()),
        }
    }

    fn read(&self, leader_epoch: i32) -> Result<Option<Update>, ShareStateError> {
        self.judge_leader(leader_epoch)?;
        let state = &self.sum.state;
        Ok((leader_epoch > state.leader_epoch).then(|| Update {
            snapshot_epoch: self.sum.epoch,
            leader_epoch,
            start_offset: state.start_offset,
            delivery_complete_count: state.delivery_complete_count,
            batches: Vec::new(),
        }))
    }

    /// Whether a leader has read or written it since it was initialized.
    fn is_in_use(&self) -> bool {
        self.sum.in_use || !self.sum.state.batches.is_empty()
    }

    /// The state without the offsets that a new leader lacks after an unclean election, if it has any: the records that take
    /// those offsets have not been delivered. A start offset that no leader has seen yet may be of a later epoch, and stays.
    fn truncated(&self, leader_epoch: i32, epoch_starts: &[EpochStart]) -> Option<ShareState> {
        let state = &self.sum.state;
        if leader_epoch <= state.leader_epoch || !self.is_in_use() {
            return None;
        }
        // Unless its epoch is exact, the state may cover any record that is older than the new leader.
        let covered = match self.sum.exact_leader_epoch == state.leader_epoch {
            true => state.leader_epoch,
            false => leader_epoch - 1,
        };
        let next = epoch_starts.iter().find(|it| it.leader_epoch > covered)?;
        let end = next.start_offset.max(0);
        if state.start_offset <= end && state.batches.last().is_none_or(|last| last.last_offset < end) {
            return None;
        }
        let below_end = state.batches.iter().filter(|it| it.first_offset < end);
        let batches = below_end.map(|it| StateBatch {
            last_offset: it.last_offset.min(end - 1),
            ..*it
        });
        Some(ShareState {
            leader_epoch,
            start_offset: state.start_offset.min(end),
            delivery_complete_count: -1,
            batches: batches.collect(),
            ..**state
        })
    }

    /// The record of the first read by a leader that reports its epoch starts: such a leader reads again after each bump.
    fn taken_over(&self, leader_epoch: i32, epoch_starts: &[EpochStart], wall_ms: i64) -> Option<StateEntry> {
        let Snapshot { state, .. } = &self.sum;
        let is_first = state.leader_epoch <= leader_epoch && self.sum.exact_leader_epoch < leader_epoch;
        if epoch_starts.is_empty() || !is_first {
            return None;
        }
        let whole = || ShareState {
            leader_epoch,
            ..ShareState::clone(state)
        };
        Some(StateEntry::Snapshot(Snapshot {
            epoch: self.sum.epoch.wrapping_add(1),
            written_ms: wall_ms,
            in_use: self.sum.in_use || leader_epoch > state.leader_epoch,
            exact_leader_epoch: leader_epoch,
            state: Arc::new(self.truncated(leader_epoch, epoch_starts).unwrap_or_else(whole)),
            ..self.sum
        }))
    }

    fn write(&self, change: &StateChange) -> Result<Update, ShareStateError> {
        let state = &self.sum.state;
        let is_sound = |it: &StateBatch| 0 <= it.first_offset && it.first_offset <= it.last_offset;
        if change.start_offset < NOT_BEGUN || !change.batches.iter().all(is_sound) {
            return Err(ShareStateError::Invalid(
                "offsets must not be negative, and a batch's last offset must not precede its first",
            ));
        }
        if change.batches.len() > ShareConfig::MAX_BATCHES {
            return Err(ShareStateError::Full);
        }
        self.judge_leader(change.leader_epoch)?;
        // A later epoch too: that is the state of an earlier group of this name.
        if change.state_epoch != ANY_EPOCH && change.state_epoch != state.state_epoch {
            return Err(ShareStateError::FencedState);
        }
        // A write that was given up on may come after the next one: it must not bring back what is done with.
        let is_late = change.start_offset != NOT_BEGUN && change.start_offset < state.start_offset;
        let start_offset = change.start_offset.max(state.start_offset);
        Ok(Update {
            snapshot_epoch: self.sum.epoch,
            leader_epoch: change.leader_epoch.max(state.leader_epoch),
            start_offset,
            delivery_complete_count: match is_late {
                true => state.delivery_complete_count,
                false => change.delivery_complete_count,
            },
            batches: combine(change.batches.iter(), start_offset),
        })
    }
}

/// The record that a request calls for, if any. With `is_fencing`, a request that the state has overtaken is rejected.
pub(super) fn decide(
    kept: Option<&Kept>,
    is_fencing: bool,
    request: &StateRequest,
    config: &ShareConfig,
    wall_ms: i64,
) -> Result<Option<StateEntry>, ShareStateError> {
    decide_as_of(NO_END, kept, is_fencing, request, config, wall_ms)
}

fn decide_as_of(
    group_log_end: i64,
    kept: Option<&Kept>,
    is_fencing: bool,
    request: &StateRequest,
    config: &ShareConfig,
    wall_ms: i64,
) -> Result<Option<StateEntry>, ShareStateError> {
    if is_fencing && kept.is_some_and(|kept| kept.has_overtaken(group_log_end)) {
        return Err(ShareStateError::FencedState);
    }
    let snapshot = |mut state: Arc<ShareState>, group_log_end, in_use| {
        Arc::make_mut(&mut state).group_log_end = group_log_end;
        StateEntry::Snapshot(Snapshot {
            epoch: kept.map_or(0, |kept| kept.sum.epoch.wrapping_add(1)),
            created_ms: wall_ms,
            written_ms: wall_ms,
            group_log_end,
            in_use,
            exact_leader_epoch: kept.map_or(ANY_EPOCH, |kept| kept.sum.exact_leader_epoch),
            state,
        })
    };
    let known = kept.ok_or(ShareStateError::NotInitialized);
    let update = match *request {
        StateRequest::AsOf(end, ref request) => {
            return decide_as_of(end, kept, is_fencing, request, config, wall_ms);
        }
        StateRequest::Summary => None,
        StateRequest::Delete => return Ok(kept.map(|_| StateEntry::Tombstone)),
        StateRequest::Initialize {
            state_epoch,
            start_offset,
        } => {
            // The errand that has begun this state, once more.
            let is_again =
                |it: &Kept| (it.sum.group_log_end, it.sum.state.state_epoch) == (group_log_end, state_epoch);
            if group_log_end != NO_END && kept.is_some_and(is_again) {
                return Ok(None);
            }
            // State that stays as it is belongs to the later request from now on.
            let claimed = kept.filter(|kept| kept.sum.group_log_end < group_log_end);
            return Ok(match initialize(kept, state_epoch, start_offset)? {
                Some(state) => Some(snapshot(Arc::new(state), group_log_end, false)),
                None => claimed.map(|kept| snapshot(kept.sum.state.clone(), group_log_end, kept.sum.in_use)),
            });
        }
        StateRequest::Read { leader_epoch } => known?.read(leader_epoch)?,
        StateRequest::TakeOver {
            leader_epoch,
            ref epoch_starts,
        } => match known?.taken_over(leader_epoch, epoch_starts, wall_ms) {
            Some(entry) => return Ok(Some(entry)),
            None => known?.read(leader_epoch)?,
        },
        StateRequest::Write(ref change) => Some(known?.write(change)?),
    };
    Ok(kept.zip(update).map(
        |(kept, update)| match kept.updates >= config.updates_per_snapshot {
            true => snapshot(kept.updated(&update), kept.sum.group_log_end, true),
            false => StateEntry::Update(update),
        },
    ))
}

fn initialize(
    kept: Option<&Kept>,
    state_epoch: i32,
    start_offset: i64,
) -> Result<Option<ShareState>, ShareStateError> {
    if start_offset < NOT_BEGUN {
        return Err(ShareStateError::Invalid("the start offset must be at least -1"));
    }
    let before = kept.map(|kept| &*kept.sum.state);
    if before.is_some_and(|it| state_epoch != ANY_EPOCH && state_epoch < it.state_epoch) {
        return Err(ShareStateError::FencedState);
    }
    // The same request once more, perhaps long after the first: the group may have read on from there. Apache Kafka alters
    // offsets in the epoch that its group has, so state that no leader has touched may still be begun anew in the same one.
    let is_in_use = kept.is_some_and(Kept::is_in_use);
    let is_repeated = |it: &ShareState| {
        start_offset == NOT_BEGUN || state_epoch != ANY_EPOCH && is_in_use && start_offset <= it.start_offset
    };
    if before.is_some_and(|it| state_epoch == it.state_epoch && is_repeated(it)) {
        return Ok(None);
    }
    Ok(Some(ShareState {
        state_epoch,
        leader_epoch: before.map_or(0, |it| it.leader_epoch),
        start_offset,
        delivery_complete_count: if start_offset == NOT_BEGUN { -1 } else { 0 },
        ..ShareState::default()
    }))
}
