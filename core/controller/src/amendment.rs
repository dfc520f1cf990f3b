//! A process that registers once more, under the epoch that it has: a log directory is back, or is about to be
//! (`docs/design/operations.md`).
//!
//! What lies in its other directories is not touched. A replica that comes back with less than it had is named first, while
//! its directory is still away: what the epoch of a broker does for all its replicas, a new leader epoch does for this one.

use metadata::image::{Broker, NO_LEADER_CHANGE, Partition, Topic};
use metadata::{Delta, MetadataRecord};
use model::Uuid;
use wire::internal::metadata_log::PartitionChangeRecord;

use crate::Context;
use crate::leadership::{Change, NO_DOUBT, Presence};
use crate::registration::KeptLogs;

impl Context<'_> {
    /// The records that make a registration what it is `now`.
    pub(crate) fn amend(&self, was: &Broker, now: &Broker, kept: &KeptLogs) -> Vec<MetadataRecord> {
        let mut records = self.doubts(was, kept);
        if was == now {
            return records;
        }
        records.push(now.to_record().into());
        if was.log_dirs == now.log_dirs {
            return records;
        }
        let mut image = self.image.clone();
        if (records.iter()).any(|record| image.apply(record, &mut Delta::default()).is_err()) {
            // The same keeps them out of the log.
            return records;
        }
        let left_out = was.log_dirs.iter().filter(|dir| !now.log_dirs.contains(dir));
        let left_out: Vec<Uuid> = left_out.copied().collect();
        let presence = Presence {
            came: now.is_active().then_some(now.id),
            failed_dirs: &left_out,
            ..Presence::default()
        };
        let after = Context {
            image: &image,
            ..*self
        };
        records.extend(after.partition_changes(presence, NO_DOUBT));
        records
    }

    /// What becomes of the partitions whose replica may lack records, and lies in a directory that is away.
    fn doubts(&self, broker: &Broker, kept: &KeptLogs) -> Vec<MetadataRecord> {
        let mut records = Vec::new();
        for (topic_id, indexes) in &kept.doubtful {
            let Some(topic) = self.image.topics.by_id(*topic_id) else {
                continue;
            };
            for index in indexes {
                let away = topic.partition(*index).filter(|it| !broker.has_directory_of(it));
                let change = away.and_then(|it| self.doubt(broker, (&**topic, *index, &**it)));
                records.extend(change.map(MetadataRecord::from));
            }
        }
        records
    }

    /// The replica is not eligible any more (M15), and whoever leads forgets how far it had come (M5).
    fn doubt(
        &self,
        broker: &Broker,
        (topic, index, partition): (&Topic, i32, &Partition),
    ) -> Option<PartitionChangeRecord> {
        let mut change = Change::new(self, Presence::default(), (topic, index, partition));
        change.doubtful = Some(broker.id);
        change.target.isr.retain(|member| *member != broker.id);
        let decided = change.decide();
        let Some(leader) = partition.leader else {
            return decided;
        };
        let mut record = decided.unwrap_or_else(|| PartitionChangeRecord {
            partition_id: index,
            topic_id: topic.id,
            ..PartitionChangeRecord::default()
        });
        if record.leader == NO_LEADER_CHANGE {
            record.leader = leader.0;
        }
        Some(record)
    }
}
