//! Compaction of the logs with committed offsets, some steps at a time: whatever happens falls in between.

use model::{CONSUMER_OFFSETS, TopicPartition};
use storage::{CleanError, CleanProgress, CleanerLimits, Cleaning, CleanupPolicy, LogConfig};

use super::Logs;
use crate::halt::{Halt, halt};

/// What a log is like that is compacted as often as there is anything new.
pub(super) fn compacted(config: &LogConfig) -> LogConfig {
    LogConfig {
        // Few of the segments would be full before the node ends.
        segment_ms: 500,
        cleanup: CleanupPolicy {
            delete: false,
            compact: true,
        },
        min_cleanable_dirty_ratio: 0.0,
        delete_retention_ms: 1_000,
        ..config.clone()
    }
}

impl Logs {
    /// Goes on with the cleaning that is under way, or begins one.
    pub(crate) fn compact(&mut self, now_ms: i64) -> Result<(), Halt> {
        if self.cleaning.is_none() {
            self.begin_cleaning(now_ms)?;
        }
        let Some((tp, mut cleaning)) = self.cleaning.take() else {
            return Ok(());
        };
        for _ in 0..self.entropy.between(1, 30) {
            match cleaning.step() {
                Ok(CleanProgress::Moved(_)) => {}
                Ok(CleanProgress::Exchanged) => {
                    if let Some(hosted) = self.partitions.get_mut(&tp) {
                        hosted.replica.take_cleaned();
                    }
                }
                Ok(CleanProgress::Done(_)) => {
                    let note = |upto| self.dir.note_compacted(&tp, upto);
                    return cleaning.conclude(note).map_err(halt);
                }
                Err(CleanError::Overtaken) => return cleaning.give_up().map_err(halt),
                Err(error) => return Err(halt(error)),
            }
        }
        self.cleaning = Some((tp, cleaning));
        Ok(())
    }

    fn begin_cleaning(&mut self, now_ms: i64) -> Result<(), Halt> {
        let limits = CleanerLimits {
            map_bytes: if self.entropy.one_in(2) { 200 } else { 1 << 16 },
            load_factor: 0.9,
            read_bytes: 0,
        };
        let offsets = self
            .partitions
            .iter()
            .filter(|(tp, _)| &*tp.topic == CONSUMER_OFFSETS);
        for (tp, hosted) in offsets {
            let Some(log) = hosted.replica.to_clean() else {
                continue;
            };
            let dirt = log.look(self.dir.compacted_upto(tp), now_ms).map_err(halt)?;
            if !log.is_worth_cleaning(&dirt) || log.needs_sync(&dirt) {
                continue;
            }
            let secret = [self.entropy.bits(), self.entropy.bits()];
            let cleaning = Cleaning::begin(log, dirt, limits, secret, now_ms);
            let tp: TopicPartition = tp.clone();
            self.cleaning = cleaning.map(|cleaning| (tp, cleaning));
            break;
        }
        Ok(())
    }
}
