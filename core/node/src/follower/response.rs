//! What one partition's part of a fetch response does to its log: append or truncate. Kafka:
//! `ReplicaFetcherThread.processPartitionData` and `AbstractFetcherThread.truncateOnFetchResponse`.

use bytes::Bytes;
use model::{ErrorCode, LeaderEpoch, Offset};
use planted::Plant;
use replication::{CutRefused, FollowRefused, FollowerPosition, Following, LeadersMarks};
use storage::EpochEnd;
use wire::messages::fetch::{FetchResponse, PartitionData};

use super::tier;
use crate::PartitionKey;
use crate::truncation::Truncation;

/// A log that follows a leader. `asked` is the leader and the offset of the fetch: if either has changed, nothing is done.
pub trait FollowerLog {
    /// Calls [`replication::Replica::append_fetched`].
    fn append(
        &mut self,
        asked: (Following, Offset),
        records: &Bytes,
        marks: LeadersMarks,
    ) -> Result<(), FollowRefused>;
    /// Calls [`replication::Replica::diverges_at`]; `None` if the replica is gone.
    fn diverges_at(&self, leaders: EpochEnd) -> Option<Offset>;
    /// Calls [`truncate`](crate::truncation::truncate) until it is done.
    fn truncate(&mut self, asked: (Following, Offset), truncation: Truncation) -> Result<(), CutRefused>;
    /// Whether its directory is too full for more of its records.
    fn lacks_room(&self) -> bool;
    /// Reports a problem with a fetch from this leader.
    fn report(&mut self, leader: Following, problem: Problem);
}

/// Something for the broker's log.
#[derive(Debug)]
pub enum Problem {
    /// The leader responded with an error; `None` for an unknown code.
    Error(Option<ErrorCode>),
    /// The log is replicated again from its start, for this reason.
    Restarts(FollowRefused),
    /// The records could not be appended.
    NotAppended(FollowRefused),
}

/// What a response did to a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Applied {
    /// The next fetch has a new position to report.
    Changed,
    /// The same, and the log start offset has to be checkpointed first.
    StartAdvanced,
    /// Nothing.
    Unchanged,
    /// The log ends outside the leader's.
    OutOfRange,
    /// It failed, and the partition is fetched again after a backoff.
    Delayed,
}

/// The parts of a response that have neither an error nor a diverging epoch.
pub fn matching_parts(response: &FetchResponse) -> impl Iterator<Item = (PartitionKey, &PartitionData)> {
    let topics = response.responses.iter();
    let all = topics.flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(|it| ((topic.topic_id, it.partition_index), it))
    });
    all.filter(|(_, it)| it.error_code == 0 && it.diverging_epoch.epoch < 0)
}

/// Applies the response to a fetch from the position `sent`, `age_ms` ago.
pub fn apply(
    log: &mut dyn FollowerLog,
    sent: &FollowerPosition,
    data: PartitionData,
    age_ms: i64,
) -> Applied {
    match ErrorCode::from_code(data.error_code) {
        Some(ErrorCode::None) if data.diverging_epoch.epoch >= 0 => {
            let leaders = EpochEnd {
                leader_epoch: LeaderEpoch(data.diverging_epoch.epoch),
                end_offset: Offset(data.diverging_epoch.end_offset),
            };
            let offset = match Plant::CompareOnce.is_planted() {
                true => Some(leaders.end_offset.min(sent.log_end_offset)),
                false => log.diverges_at(leaders),
            };
            offset.map_or(Applied::Delayed, |offset| {
                truncate(log, sent, Truncation::To(offset))
            })
        }
        Some(ErrorCode::None) => append(log, sent, data, age_ms),
        Some(ErrorCode::OffsetMovedToTieredStorage) if let Some(moved) = data.tier.first() => {
            let state = tier::remote_state(moved, Offset(data.log_start_offset));
            truncate(log, sent, Truncation::Resume(moved.generation, &state))
        }
        Some(ErrorCode::OffsetOutOfRange) => Applied::OutOfRange,
        code => {
            log.report(sent.following, Problem::Error(code));
            Applied::Delayed
        }
    }
}

pub(super) fn truncate(
    log: &mut dyn FollowerLog,
    sent: &FollowerPosition,
    truncation: Truncation,
) -> Applied {
    match log.truncate(sent.asked(), truncation) {
        Ok(()) | Err(CutRefused::Overtaken) => Applied::Changed,
        Err(_) => Applied::Delayed,
    }
}

fn append(log: &mut dyn FollowerLog, sent: &FollowerPosition, data: PartitionData, age_ms: i64) -> Applied {
    let Ok(records) = data
        .records
        .map_or(Ok(Bytes::new()), |records| records.to_bytes())
    else {
        return Applied::Delayed;
    };
    // A full directory still takes the offsets: they let retention make room.
    let lacks_room = !records.is_empty() && log.lacks_room();
    let records = if lacks_room { Bytes::new() } else { records };
    let marks = LeadersMarks {
        high_watermark: Offset(data.high_watermark),
        log_start_offset: Offset(data.log_start_offset),
        age_ms,
        tier: data.tier.first().map(tier::marks),
    };
    let (mut appended, mut start) = (log.append(sent.asked(), &records, marks), sent.log_start_offset);
    if let Err(FollowRefused::InsideOfBatch(base) | FollowRefused::Uncompared(base)) = appended
        && log.truncate(sent.asked(), Truncation::RestartAt(base)).is_ok()
    {
        // The restart has lowered the checkpoint, so the deleted records of that batch would return after a crash.
        start = start.min(base);
        appended = log.append((sent.following, base), &records, marks);
    }
    match appended {
        Ok(()) if marks.log_start_offset > start => Applied::StartAdvanced,
        Ok(()) if lacks_room => Applied::Delayed,
        Ok(()) if records.is_empty() => Applied::Unchanged,
        Ok(()) | Err(FollowRefused::Overtaken) => Applied::Changed,
        Err(FollowRefused::EmptyEpoch { .. }) => truncate(log, sent, Truncation::To(sent.log_end_offset)),
        Err(reason @ FollowRefused::CompactedPast(start)) => {
            log.report(sent.following, Problem::Restarts(reason));
            truncate(log, sent, Truncation::RestartAt(start))
        }
        Err(refused) => {
            log.report(sent.following, Problem::NotAppended(refused));
            Applied::Delayed
        }
    }
}

#[cfg(test)]
mod tests {
    use model::Uuid;
    use wire::messages::fetch::FetchableTopicResponse;

    use super::*;

    #[test]
    fn a_leader_has_not_counted_a_partition_with_an_error_or_a_diverging_epoch() {
        let partition = |partition_index, error: ErrorCode| PartitionData {
            partition_index,
            error_code: error.code(),
            ..PartitionData::default()
        };
        let mut diverged = partition(2, ErrorCode::None);
        diverged.diverging_epoch.epoch = 3;
        let topic = FetchableTopicResponse {
            topic_id: Uuid([9; 16]),
            partitions: vec![
                partition(0, ErrorCode::None),
                partition(1, ErrorCode::UnknownLeaderEpoch),
                diverged,
            ],
            ..FetchableTopicResponse::default()
        };
        let response = FetchResponse {
            responses: vec![topic],
            ..FetchResponse::default()
        };
        let counted: Vec<_> = matching_parts(&response).map(|(key, _)| key).collect();
        assert_eq!(counted, [(Uuid([9; 16]), 0)]);
    }

    /// An empty log at offset 15, inside the leader's batch that starts at 10.
    struct InsideOfBatch;

    impl FollowerLog for InsideOfBatch {
        fn append(
            &mut self,
            asked: (Following, Offset),
            _: &Bytes,
            _: LeadersMarks,
        ) -> Result<(), FollowRefused> {
            match asked.1 {
                Offset(10) => Ok(()),
                _ => Err(FollowRefused::InsideOfBatch(Offset(10))),
            }
        }

        fn diverges_at(&self, _: EpochEnd) -> Option<Offset> {
            None
        }

        fn truncate(&mut self, _: (Following, Offset), truncation: Truncation) -> Result<(), CutRefused> {
            assert_eq!(truncation, Truncation::RestartAt(Offset(10)));
            Ok(())
        }

        fn lacks_room(&self) -> bool {
            false
        }

        fn report(&mut self, _: Following, problem: Problem) {
            panic!("{problem:?}");
        }
    }

    #[test]
    fn the_log_start_offset_is_checkpointed_again_after_a_restart_has_lowered_it() {
        let start = Offset(15);
        let sent = FollowerPosition {
            following: Following {
                leader: model::BrokerId(1),
                leader_epoch: LeaderEpoch(0),
            },
            log_end_offset: start,
            last_epoch: None,
            counted_end: start,
            last_counted_epoch: None,
            log_start_offset: start,
            high_watermark: start,
        };
        let data = PartitionData {
            log_start_offset: start.0,
            ..PartitionData::default()
        };
        assert_eq!(apply(&mut InsideOfBatch, &sent, data, 0), Applied::StartAdvanced);
    }
}
