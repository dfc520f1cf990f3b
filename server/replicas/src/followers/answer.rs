//! What a leader's answer becomes: records in logs, cuts, watermarks; and who is asked again, and when.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_runtime::clock::steady_ms;
use broker_runtime::log_limit::LogLimit;
use bytes::Bytes;
use model::{ErrorCode, LeaderEpoch, Offset};
use replication::{CutRefused, FollowRefused, FollowerPosition, LeadersMarks};
use storage::EpochEnd;
use wire::messages::fetch::{FetchResponse, PartitionData};

use super::leader::Leader;
use super::thread::{FetcherThread, Link};
use super::{PartitionKey, request};
use crate::replicas::{Cut, HostedPartition, Truncations};

/// What ListOffsets is asked for.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;

/// A leader that denies a fetch denies every partition, at every retry.
static DENIALS: LogLimit = LogLimit::new();

/// What is to be done about a partition after its part of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// Its log is another one: the leader is to hear of it.
    Changed,
    /// The same, and where it begins has to be durable before: the leader tells a client that records are gone everywhere.
    BeginsLater,
    /// Nothing is new.
    Same,
    /// The leader does not have where its log ends.
    OutOfRange,
    /// Something is wrong: later.
    PutOff,
}

impl FetcherThread {
    /// Yields the partitions whose ends the leader does not have.
    pub(super) fn take_answer(&self, response: FetchResponse) -> Vec<PartitionKey> {
        let code = ErrorCode::from_code(response.error_code).unwrap_or(ErrorCode::UnknownServerError);
        if code != ErrorCode::None {
            // The session was evicted, or lost count: another one is opened.
            let leader = self.inbox.leader();
            tracing::debug!(
                "leader at {} rejected the fetch session: {}",
                leader.address,
                code.name()
            );
            self.fetcher.borrow_mut().lost_session();
            return Vec::new();
        }
        self.fetcher.borrow_mut().answered(response.session_id);
        let (mut out_of_range, mut begins_later) = (Vec::new(), false);
        let mut truncations = Truncations::default();
        for topic in response.responses {
            for data in topic.partitions {
                let key = (topic.topic_id, data.partition_index);
                match self.take_partition(key, data, &mut truncations) {
                    Next::OutOfRange => out_of_range.push(key),
                    next => begins_later |= next == Next::BeginsLater,
                }
            }
        }
        if begins_later {
            self.replicas.note_log_starts();
        }
        out_of_range
    }

    pub(super) async fn come_all_into_range(
        &self,
        keys: Vec<PartitionKey>,
        link: &mut Link,
        leader: &Leader,
    ) {
        let mut truncations = Truncations::default();
        for key in keys {
            let next = self.come_into_range(key, link, leader, &mut truncations).await;
            self.go_on(&key, next);
        }
    }

    /// A partition, and what its leader was told of it last.
    pub(super) fn asked(&self, key: &PartitionKey) -> Option<(Arc<HostedPartition>, FollowerPosition)> {
        let partition = self.partitions.borrow().get(key)?.clone();
        Some((partition, *self.fetcher.borrow().said(key)?))
    }

    fn take_partition(&self, key: PartitionKey, data: PartitionData, truncations: &mut Truncations) -> Next {
        let Some((partition, said)) = self.asked(&key) else {
            // It is fetched no longer, or was put off meanwhile.
            return Next::Same;
        };
        let next = judge(&partition, &said, data, truncations);
        if next != Next::OutOfRange {
            self.go_on(&key, next);
        }
        next
    }

    fn go_on(&self, key: &PartitionKey, next: Next) {
        let mut fetcher = self.fetcher.borrow_mut();
        match next {
            Next::Changed | Next::BeginsLater => {
                fetcher.succeeded(key);
                fetcher.changed(key);
            }
            Next::Same => fetcher.succeeded(key),
            Next::OutOfRange | Next::PutOff => {
                fetcher.put_off(key, steady_ms(), self.settings().fetch_backoff_ms);
            }
        }
    }

    /// Rule 70: the log ends behind the leader's, or before its start.
    async fn come_into_range(
        &self,
        key: PartitionKey,
        link: &mut Link,
        leader: &Leader,
        truncations: &mut Truncations,
    ) -> Next {
        let Some((partition, position)) = self.asked(&key) else {
            return Next::Same;
        };
        let epoch = position.following.leader_epoch;
        let ends = async {
            let start = self
                .leaders_offset(link, leader, (&partition, epoch), EARLIEST)
                .await?;
            let end = self
                .leaders_offset(link, leader, (&partition, epoch), LATEST)
                .await?;
            Some((start, end))
        };
        let Some((start, end)) = ends.await else {
            return Next::PutOff;
        };
        let cut = match position.log_end_offset {
            own if end < own => Cut::At(end),
            own if start > own => Cut::RestartAt(start),
            // It has moved meanwhile.
            _ => return Next::PutOff,
        };
        after_cut(partition.cut(position.asked(), cut, truncations))
    }

    async fn leaders_offset(
        &self,
        link: &mut Link,
        leader: &Leader,
        (partition, epoch): (&Arc<HostedPartition>, LeaderEpoch),
        which: i64,
    ) -> Option<Offset> {
        let request = request::list_offsets(self.follower(), partition, epoch, which);
        let response = self.call(link, leader, &request).await?.ok()?;
        let mut answers = response.topics.iter().flat_map(|topic| &topic.partitions);
        let found = answers
            .next()
            .filter(|found| found.error_code == 0 && found.offset >= 0);
        found.map(|found| Offset(found.offset))
    }
}

/// The partitions whose durable ends a leader has counted. One that does not lead yet, and refuses, may hear the fetch that was
/// sent before: nobody would tell it again.
pub(super) fn counted(answer: &FetchResponse) -> BTreeSet<PartitionKey> {
    sound_parts(answer).map(|(key, _)| key).collect()
}

/// The parts of an answer that go on from where the logs end.
pub(super) fn sound_parts(answer: &FetchResponse) -> impl Iterator<Item = (PartitionKey, &PartitionData)> {
    let topics = answer.responses.iter();
    let all = topics.flat_map(|topic| topic.partitions.iter().map(|it| (topic.topic_id, it)));
    all.filter(|(_, it)| it.error_code == 0 && it.diverging_epoch.epoch < 0)
        .map(|(topic_id, it)| ((topic_id, it.partition_index), it))
}

/// Brings one part of an answer to its log. `said` is what was asked.
pub(super) fn judge(
    partition: &Arc<HostedPartition>,
    said: &FollowerPosition,
    data: PartitionData,
    truncations: &mut Truncations,
) -> Next {
    match ErrorCode::from_code(data.error_code) {
        Some(ErrorCode::None) if data.diverging_epoch.epoch >= 0 => {
            let leaders = EpochEnd {
                leader_epoch: LeaderEpoch(data.diverging_epoch.epoch),
                end_offset: Offset(data.diverging_epoch.end_offset),
            };
            after_cut(partition.cut_diverging(said.asked(), leaders, truncations))
        }
        Some(ErrorCode::None) => append(partition, said, data, truncations),
        Some(ErrorCode::OffsetOutOfRange) => Next::OutOfRange,
        Some(code @ (ErrorCode::ClusterAuthorizationFailed | ErrorCode::TopicAuthorizationFailed)) => {
            if let Some(left_out) = DENIALS.permit() {
                tracing::warn!(
                    left_out,
                    "{}: leader {} denied the replica fetch ({}); check that all brokers have the same \
                     inter.broker.listener.name, and that this broker's principal is a super user",
                    partition.topic_partition(),
                    said.following.leader,
                    code.name()
                );
            }
            Next::PutOff
        }
        code => {
            let name = code.map_or("unknown error code", ErrorCode::name);
            tracing::debug!(
                "{}: fetch from the leader failed: {name}",
                partition.topic_partition()
            );
            Next::PutOff
        }
    }
}

fn after_cut(cut: Result<(), CutRefused>) -> Next {
    match cut {
        Ok(()) | Err(CutRefused::Overtaken) => Next::Changed,
        Err(_) => Next::PutOff,
    }
}

fn append(
    partition: &Arc<HostedPartition>,
    said: &FollowerPosition,
    data: PartitionData,
    truncations: &mut Truncations,
) -> Next {
    let records = match data.records.map(|records| records.to_bytes()).transpose() {
        Ok(records) => records.unwrap_or_else(Bytes::new),
        Err(_) => return Next::PutOff,
    };
    // The marks are taken all the same: they let retention make room.
    let lacks_room = !records.is_empty() && partition.lacks_room();
    let records = if lacks_room { Bytes::new() } else { records };
    let marks = LeadersMarks {
        high_watermark: Offset(data.high_watermark),
        log_start_offset: Offset(data.log_start_offset),
    };
    // Who has deleted records waits until the leader hears that they are gone here too.
    let is_told = marks.log_start_offset <= said.log_start_offset;
    let mut appended = partition.append_fetched(said.asked(), &records, marks);
    if let Err(FollowRefused::InsideOfBatch(base) | FollowRefused::Uncompared(base)) = appended
        && partition
            .cut(said.asked(), Cut::RestartAt(base), truncations)
            .is_ok()
    {
        appended = partition.append_fetched((said.following, base), &records, marks);
    }
    match appended {
        Ok(()) if !is_told => Next::BeginsLater,
        Ok(()) if lacks_room => Next::PutOff,
        Ok(()) if records.is_empty() => Next::Same,
        Ok(()) | Err(FollowRefused::Overtaken) => Next::Changed,
        Err(FollowRefused::EmptyEpoch { .. }) => {
            after_cut(partition.cut(said.asked(), Cut::At(said.log_end_offset), truncations))
        }
        Err(reason @ FollowRefused::CompactedPast(start)) => {
            tracing::warn!("{}: {reason}", partition.topic_partition());
            after_cut(partition.cut(said.asked(), Cut::RestartAt(start), truncations))
        }
        Err(refused) => {
            tracing::warn!(
                "{}: cannot append the records fetched from the leader: {refused}",
                partition.topic_partition()
            );
            Next::PutOff
        }
    }
}
