//! What a start says of what it finds: to people, and of records that are missing to the controller too.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use model::{Offset, TopicPartition, Uuid};
use storage::{JournalKey, PartitionFolder, RecoveryReport};

use super::DirLoad;

impl DirLoad<'_> {
    pub(super) fn tell_of_refused(&self) {
        let refused = self.refused.swap(0, Ordering::Relaxed);
        if refused > 0 {
            let (dir, all) = (self.dir.log_dir().path().display(), self.descriptors.all);
            self.tell(format!(
                "{refused} partitions in {dir} are offline (no data is lost): the open file limit of {all} \
                 was reached; raise it (ulimit -n) and restart"
            ));
        }
    }

    pub(super) fn tell(&self, what: String) {
        self.repairs.lock().tell(what);
    }

    /// Tells of a partition that lacks records, people and the controller.
    pub(super) fn tell_lacking(&self, topic_id: Uuid, partition: i32, what: String) {
        let mut repairs = self.repairs.lock();
        repairs.lacking.push((topic_id, partition));
        repairs.tell(what);
    }

    /// Tells of partitions whose clients were told of records, and whose folder is not there any more (rule 106).
    pub(super) fn tell_of_lost(&self, found: &BTreeSet<TopicPartition>) {
        for (partition, committed) in &self.checkpoints.high_watermarks {
            let is_lost = *committed > Offset::ZERO && !found.contains(partition);
            if is_lost && let Some(JournalKey { topic_id, .. }) = self.expected(partition) {
                let dir = self.dir.log_dir().path().display();
                let what = format!(
                    "{partition}: committed records are lost: its directory is missing from {dir}, and its \
                     high watermark was {committed}"
                );
                self.tell_lacking(topic_id, partition.partition, what);
            }
        }
    }

    pub(super) fn tell_of_damaged_journal(&self) {
        let dir = self.dir.log_dir().path().display();
        for damage in self.journal.damage() {
            let so = match self.journal.is_in_part() {
                true => "acknowledged records may be lost",
                false => "no records were lost",
            };
            self.tell(format!("log directory {dir}: {damage}; {so}"));
        }
    }

    /// Tells of partitions that the journal has records of and that have no folder, or had one that is not theirs.
    pub(super) fn tell_of_lost_in_journal(&self, found: &BTreeSet<TopicPartition>) {
        let dir = self.dir.log_dir().path().display();
        for JournalKey {
            topic_id,
            topic_partition,
        } in self.journal.keys()
        {
            if !found.contains(topic_partition)
                && self
                    .expected(topic_partition)
                    .is_some_and(|it| it.topic_id == *topic_id)
            {
                let what = format!(
                    "{topic_partition}: records are lost: the journal has records for it, but its directory \
                     is missing from {dir}"
                );
                self.tell_lacking(*topic_id, topic_partition.partition, what);
                self.is_journal_left.store(true, Ordering::Relaxed);
            }
        }
    }

    /// What opening a log had to repair, and what is missing.
    pub(super) fn tell_of_repairs(&self, folder: &PartitionFolder, report: &RecoveryReport) {
        let partition = &folder.topic_partition;
        self.repairs.lock().count(report);
        if report.replayed_bytes > 0 {
            tracing::info!(
                "{partition}: replayed {} bytes from the journal",
                report.replayed_bytes
            );
        }
        if let [first, others @ ..] = &report.missing[..] {
            let more = match others.len() {
                0 => String::new(),
                more => format!(" (and {more} more)"),
            };
            self.tell(format!("{partition}: records are missing: {first}{more}"));
        }
        if let Some(fault) = &report.journal_fault {
            self.tell(format!(
                "{partition}: cannot replay all of its records from the journal: {fault}"
            ));
            self.is_journal_left.store(true, Ordering::Relaxed);
        }
        if let Some(fault) = &report.first_fault {
            match (report.truncated_bytes, report.kept_aside) {
                (0, _) => tracing::warn!("{partition}: {fault}"),
                (bytes, 0) => tracing::warn!("{partition}: {fault}; log recovery truncated {bytes} bytes"),
                (bytes, _) => self.tell(format!(
                    "{partition}: {fault}; log recovery truncated {bytes} bytes that may include committed \
                     records, and saved them in {} as *.damaged files; inspect them with `gracchus log \
                     dump`, produce again any records that no replica has, then delete the files",
                    folder.path.display()
                )),
            }
        }
    }
}
