//! The partitions the node hosts: opened, led, appended to, synced, read, deleted.

use bytes::Bytes;
use metadata::{Delta, TopicFate};
use model::{CONSUMER_OFFSETS, Offset, TopicPartition, Uuid};
use replication::{
    Accepted, Acks, AppendRefused, Fetch, FetchRefused, Fetched, Isolation, Leadership, Source, Woken,
};
use storage::{FirstBatch, Origin};

use super::{Effect, ID, Node};
use crate::halt::{Halt, halt};
use crate::logs::Logs;

/// What became of a produce.
#[derive(Debug)]
pub(crate) enum Produced {
    /// Committed, with its first record at this offset.
    Done(Offset),
    /// Appended at this offset; the outcome comes as an effect.
    Waits(Offset),
    /// Refused.
    Refused(AppendRefused),
}

impl Node {
    /// Hosts what the metadata says, before anybody is told of it.
    pub(super) fn act_on(&mut self, delta: &Delta, now_ms: i64) -> Result<(), Halt> {
        for (id, change) in &delta.topics {
            if change.fate == TopicFate::Deleted {
                self.logs.drop_topic(*id)?;
                self.wake();
                self.shards_forget_topic(&change.name, *id, now_ms)?;
                continue;
            }
            for index in &change.partitions {
                self.host(*id, *index, now_ms)?;
            }
        }
        Ok(())
    }

    fn host(&mut self, id: Uuid, index: i32, now_ms: i64) -> Result<(), Halt> {
        let image = self.quorum.image();
        let Some((topic, partition)) = image
            .topics
            .by_id(id)
            .and_then(|topic| Some((topic, topic.partition(index)?)))
        else {
            return Ok(());
        };
        let tp = TopicPartition::new(topic.name.clone(), index);
        let leadership = Leadership::alone(ID, partition.leader_epoch, partition.partition_epoch);
        let leads = partition.leader == Some(ID);
        if self.logs.make(&tp, id, image, now_ms)? && &*tp.topic == CONSUMER_OFFSETS {
            self.add_shard(index, now_ms)?;
        }
        if let Some(hosted) = self.logs.partitions.get_mut(&tp).filter(|_| leads) {
            hosted.replica.lead(&leadership, &mut self.logs.woken);
        }
        self.wake();
        Ok(())
    }

    /// Appends a client's batch with acks=all.
    pub(crate) fn produce(
        &mut self,
        tp: &TopicPartition,
        batch: &Bytes,
        token: u64,
        now_ms: i64,
    ) -> Result<Produced, Halt> {
        let accepted = match self.append(tp, batch, Origin::Client, now_ms)? {
            Ok(accepted) => accepted,
            Err(refused) => return Ok(Produced::Refused(refused)),
        };
        let first = accepted.appended.first_offset;
        if accepted.committed {
            return Ok(Produced::Done(first));
        }
        if let Some(hosted) = self.logs.partitions.get_mut(tp) {
            hosted.replica.park_produce(accepted.required, token);
        }
        Ok(Produced::Waits(first))
    }

    pub(super) fn append(
        &mut self,
        tp: &TopicPartition,
        batch: &Bytes,
        origin: Origin,
        now_ms: i64,
    ) -> Result<Result<Accepted, AppendRefused>, Halt> {
        let Logs {
            partitions, woken, ..
        } = &mut self.logs;
        let hosted = partitions
            .get_mut(tp)
            .ok_or_else(|| Halt(format!("{tp} is not here")))?;
        let appended = hosted.replica.append(batch, origin, Acks::All, now_ms, woken);
        self.wake();
        match appended {
            Err(AppendRefused::Log(storage::AppendError::Disk(error))) => Err(halt(error)),
            Err(AppendRefused::Log(storage::AppendError::Offline)) => Err(halt("a log is offline")),
            other => Ok(other),
        }
    }

    /// The group commit that is under way ends.
    pub(crate) fn end_sync(&mut self, now_ms: i64) -> Result<(), Halt> {
        let durable = self.logs.end_sync()?;
        self.wake();
        for tp in durable.iter().filter(|tp| &*tp.topic == CONSUMER_OFFSETS) {
            if let Some(hosted) = self.logs.partitions.get(tp) {
                let high_watermark = hosted.replica.high_watermark();
                self.shard_committed(tp.partition, high_watermark, now_ms)?;
            }
        }
        Ok(())
    }

    /// Reads as a consumer.
    pub(crate) fn fetch(&self, tp: &TopicPartition, offset: Offset) -> Option<Result<Fetched, FetchRefused>> {
        let fetch = Fetch {
            offset,
            max_bytes: 4_096,
            first_batch: FirstBatch::Whole,
            isolation: Isolation::ReadUncommitted,
            source: Source::Leader,
            current_leader_epoch: None,
            last_fetched_epoch: None,
        };
        Some(self.logs.partitions.get(tp)?.replica.fetch(&fetch))
    }

    /// The partitions of a topic.
    pub(crate) fn partition_count(&self, topic: &str) -> i32 {
        let topic = self.quorum.image().topics.by_name(topic);
        topic.map_or(0, |topic| {
            i32::try_from(topic.partition_count()).unwrap_or(i32::MAX)
        })
    }

    pub(super) fn wake(&mut self) {
        for woken in std::mem::take(&mut self.logs.woken) {
            if let Woken::Produce { token, outcome } = woken {
                self.effects.push(Effect::Produced { token, outcome });
            }
        }
    }

    pub(super) fn shared_log_end(&self, tp: &TopicPartition) -> Offset {
        self.logs
            .partitions
            .get(tp)
            .map_or(Offset::ZERO, |hosted| hosted.replica.log().log_end_offset())
    }
}
