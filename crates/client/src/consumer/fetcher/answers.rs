//! What becomes of an answer: records go to the buffer, anything else changes where, when or from which offset a partition
//! is asked for next.
//!
//! Every request names the epoch of the record before its offset, so a leader whose log has another history says where the
//! two part (KIP-320, by the field of KIP-595): noticing truncation takes no request of its own.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::acl::{Operation, Resource};
use model::{ErrorCode, TopicPartition, Uuid};
use tokio::time::Instant;
use wire::messages::fetch::{EpochEndOffset, FetchResponse, PartitionData};

use super::Fetcher;
use crate::config::{IsolationLevel, OffsetReset};
use crate::consumer::fetched::Fetched;
use crate::consumer::positions::{Place, Position, Positions};
use crate::consumer::session::Wanted;
use crate::error::{BrokerError, ClientError};

/// What a request said of a partition.
#[derive(Clone, Copy, Debug)]
pub(super) struct Asked {
    pub(super) wanted: Wanted,
    /// That of the position it was made for.
    pub(super) serial: u64,
    /// Whether it went to the leader, whose word alone moves a position back.
    pub(super) is_of_leader: bool,
    /// Whether the leader's epoch is older than the position's.
    pub(super) is_leader_stale: bool,
}

/// What a broker answered, or why not.
pub(super) struct Answer {
    pub(super) broker: i32,
    pub(super) asked: BTreeMap<TopicPartition, Asked>,
    pub(super) took: Duration,
    pub(super) response: Result<FetchResponse, ClientError>,
}

impl Fetcher {
    pub(super) fn take(&mut self, answer: Answer, positions: &mut Positions) -> Result<(), ClientError> {
        let node = self.nodes.entry(answer.broker).or_default();
        node.is_busy = false;
        let response = answer.response.and_then(|response| {
            let checked = BrokerError::check(response.error_code, None);
            checked
                .map(|()| response)
                .map_err(|error| ClientError::broker("fetching", error))
        });
        let code = response.as_ref().err().and_then(ClientError::code);
        match &response {
            Ok(response) => node.session.succeeded(response.session_id),
            Err(_) if code == Some(ErrorCode::FetchSessionIdNotFound) => node.session.unknown(),
            Err(_) => node.session.failed(),
        }
        let is_of_session = matches!(
            code,
            Some(ErrorCode::FetchSessionIdNotFound | ErrorCode::InvalidFetchSessionEpoch)
        );
        for (partition, asked) in &answer.asked {
            let Some(position) = positions.current(partition, asked.serial) else {
                continue;
            };
            position.ahead.is_asked = false;
            if response.is_err() {
                self.back_off(position);
                if !is_of_session {
                    self.stale.insert(partition.topic.clone());
                }
            }
        }
        self.metrics.fetched(answer.took);
        self.instruments.fetched(answer.took, response.as_ref().err());
        let taken = match response {
            Ok(response) => self.take_response(response, &answer.asked, positions),
            Err(error) if error.is_retriable() => {
                tracing::debug!(broker = answer.broker, %error, "retrying fetch");
                Ok(())
            }
            Err(error) => Err(error),
        };
        self.instruments.report(&self.metrics, positions);
        taken
    }

    /// After a failure: a pause, and then the leader that the metadata names.
    fn back_off(&self, position: &mut Position) {
        (position.route.hint, position.route.nearby) = (None, None);
        position.route.not_before = Some(Instant::now() + self.client.config().retry_backoff);
    }

    /// One partition that fails does not cost the others their records; the first failure is the outcome.
    fn take_response(
        &mut self,
        response: FetchResponse,
        asked: &BTreeMap<TopicPartition, Asked>,
        positions: &mut Positions,
    ) -> Result<(), ClientError> {
        let names: BTreeMap<Uuid, &Arc<str>> = asked
            .iter()
            .map(|(partition, it)| (it.wanted.topic_id, &partition.topic))
            .collect();
        let mut outcome = Ok(());
        for topic in response.responses {
            let name = match names.get(&topic.topic_id) {
                Some(name) if !topic.topic_id.is_zero() => Arc::clone(name),
                _ => Arc::from(&*topic.topic),
            };
            for data in topic.partitions {
                let partition = TopicPartition::new(name.clone(), data.partition_index);
                if let Some(asked) = asked.get(&partition) {
                    outcome = outcome.and(self.take_partition(&partition, asked, data, positions));
                }
            }
        }
        outcome
    }

    fn take_partition(
        &mut self,
        partition: &TopicPartition,
        asked: &Asked,
        data: PartitionData,
        positions: &mut Positions,
    ) -> Result<(), ClientError> {
        let end = match self.config.isolation_level {
            IsolationLevel::ReadUncommitted => data.high_watermark,
            IsolationLevel::ReadCommitted => data.last_stable_offset,
        };
        // A session tells the end only when it changes, so it counts even where the records do not.
        if data.error_code == 0 && end >= 0 {
            positions.change(partition, |it| it.end = Some(end));
        }
        // What was asked for before a seek, or before the partition went away, is of no use; nor is a second answer.
        let position = positions.current(partition, asked.serial);
        let Some(position) =
            position.filter(|it| it.next_fetch().is_some_and(|next| next.0 == asked.wanted.offset))
        else {
            return Ok(());
        };
        let error = BrokerError::from_code(data.error_code, None);
        let is_out_of_range = data.error_code == ErrorCode::OffsetOutOfRange.code();
        let diverges = error.is_none() && data.diverging_epoch.end_offset >= 0;
        if !asked.is_of_leader && (is_out_of_range || diverges) {
            // A follower may only be behind.
            self.back_off(position);
            return Ok(());
        }
        match error {
            None if diverges => return self.diverged(partition, &data.diverging_epoch, positions),
            None => self.take_records(partition, asked, data, position),
            // What was fetched ahead may fail before its time.
            Some(_) if is_out_of_range && position.ahead.answers > 0 => self.back_off(position),
            Some(error) if is_out_of_range && !position.route.doubts_leader() => {
                tracing::info!(%partition, offset = asked.wanted.offset, "fetch offset out of range; applying auto.offset.reset");
                positions.move_to(partition, Place::End(self.config.auto_offset_reset));
                if self.config.auto_offset_reset == OffsetReset::None {
                    let offset = asked.wanted.offset;
                    let what = format!(
                        "offset {offset} is out of range for {partition}, and auto.offset.reset is `none`"
                    );
                    return Err(ClientError::broker(what, error));
                }
            }
            Some(error) => {
                self.back_off(position);
                if matches!(
                    error.code,
                    ErrorCode::CorruptMessage | ErrorCode::TopicAuthorizationFailed
                ) {
                    let error = error.needing(Operation::Read, Resource::topic(&partition.topic));
                    return Err(ClientError::broker(format!("fetching {partition}"), error));
                }
                let leader = data.current_leader;
                if leader.leader_id >= 0 && leader.leader_epoch > asked.wanted.leader_epoch {
                    position.route.hint = Some((leader.leader_id, leader.leader_epoch));
                    position.route.not_before = None;
                }
                tracing::debug!(%partition, %error, "retrying fetch");
                self.unreadable(partition, &ClientError::broker("fetching", error));
            }
        }
        Ok(())
    }

    fn take_records(
        &mut self,
        partition: &TopicPartition,
        asked: &Asked,
        data: PartitionData,
        position: &mut Position,
    ) {
        self.failing.succeeded(partition);
        position.route.topic_id = asked.wanted.topic_id;
        if data.preferred_read_replica >= 0 {
            let until = Instant::now() + self.client.config().metadata_max_age.max(Duration::from_secs(1));
            position.route.nearby = Some((data.preferred_read_replica, until));
        }
        let bytes = match data.records.map(|records| records.to_bytes()) {
            Some(Ok(bytes)) if !bytes.is_empty() => bytes,
            _ => return,
        };
        self.metrics.bytes += bytes.len() as u64;
        // A name of its own: records count references to it, and would else share that count with other threads.
        let own = TopicPartition::new(&*partition.topic, partition.partition);
        let mut fetched = Fetched::new(own, asked.serial, asked.wanted.offset, &bytes, &self.config);
        if self.config.isolation_level == IsolationLevel::ReadCommitted {
            fetched = fetched.without(data.aborted_transactions.unwrap_or_default());
        }
        position.ahead.answers += 1;
        if fetched.end() > asked.wanted.offset {
            position.ahead.next = Some((fetched.end(), fetched.end_epoch()));
        }
        self.buffered.push_back(fetched);
    }

    /// The leader's log has other records than those that were fetched, from the end of an epoch on.
    fn diverged(
        &mut self,
        partition: &TopicPartition,
        shared: &EpochEndOffset,
        positions: &mut Positions,
    ) -> Result<(), ClientError> {
        let Some(Place::At { offset, leader_epoch }) = positions.get(partition).map(|it| it.place) else {
            return Ok(());
        };
        if shared.end_offset < offset {
            let error = ClientError::LogTruncated {
                partition: partition.clone(),
                position: offset,
                diverges_at: shared.end_offset,
            };
            if self.config.auto_offset_reset == OffsetReset::None {
                positions.start_over(partition);
                positions.change(partition, |it| self.back_off(it));
                return Err(error);
            }
            tracing::warn!(%partition, offset, to = shared.end_offset, "log truncation detected; resetting the position to the first divergent offset");
        }
        // The buffer goes in any case: nobody shall get records that are known to be lost.
        let place = Place::At {
            offset: offset.min(shared.end_offset),
            leader_epoch: leader_epoch.min(shared.epoch),
        };
        positions.move_to(partition, place);
        Ok(())
    }
}
