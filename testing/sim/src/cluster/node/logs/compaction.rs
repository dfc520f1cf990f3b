//! Drives [`storage::Cleaning`], a few steps at a time, so that failovers and crashes fall in between.

use storage::{CleanError, CleanProgress, CleanerLimits, Cleaning};

use super::{Logs, find};
use crate::records::log_time;
use crate::report::Moment;
use crate::violation::{Halt, halt};

impl Logs {
    /// Continues the cleaning in progress, or begins one.
    pub(in super::super) fn compact(&mut self, now_ms: i64) -> Result<(), Halt> {
        if self.cleaning.is_none() {
            self.begin_cleaning(log_time(now_ms))?;
        }
        let Some((key, mut cleaning)) = self.cleaning.take() else {
            return Ok(());
        };
        let Some(slot) = self.get(key).map(|hosted| hosted.slot) else {
            return Ok(());
        };
        let dir = self.log_dir(slot)?;
        let Some(replica) = find(&mut self.partitions, key).map(|hosted| &mut hosted.replica) else {
            return Ok(());
        };
        for _ in 0..self.entropy.between(1, 100) {
            match cleaning.step() {
                Ok(CleanProgress::Moved(_)) => {}
                Ok(CleanProgress::Exchanged) => replica.take_cleaned(),
                Ok(CleanProgress::Done(_)) => {
                    self.happened.push(Moment::Compacted);
                    let note = |upto| dir.note_compacted(replica.log().topic_partition(), upto);
                    return cleaning.conclude(note).map_err(halt);
                }
                Err(CleanError::Overtaken) => return cleaning.give_up().map_err(halt),
                Err(error) => return Err(halt(error)),
            }
        }
        self.cleaning = Some((key, cleaning));
        Ok(())
    }

    fn begin_cleaning(&mut self, wall_ms: i64) -> Result<(), Halt> {
        let limits = CleanerLimits {
            map_bytes: if self.entropy.one_in(4) { 200 } else { 1 << 16 },
            load_factor: 0.9,
            read_bytes: 0,
        };
        let secret = [self.entropy.bits(), self.entropy.bits()];
        let first = usize::try_from(self.entropy.below(self.partitions.len() as u64)).unwrap_or(0);
        let in_turn = self
            .partitions
            .iter()
            .cycle()
            .skip(first)
            .take(self.partitions.len());
        for (tp, hosted) in in_turn.filter(|(_, it)| it.replica.log().config().cleanup.compact) {
            let Some(log) = hosted.replica.to_clean() else {
                continue;
            };
            let dirt = log
                .look(self.log_dir(hosted.slot)?.compacted_upto(tp), wall_ms)
                .map_err(halt)?;
            if log.is_worth_cleaning(&dirt) && log.needs_sync(&dirt) {
                let slot = hosted.slot;
                self.flush_soon(slot);
                break;
            }
            if log.is_worth_cleaning(&dirt) {
                let cleaning = Cleaning::begin(log, dirt, limits, secret, wall_ms);
                self.cleaning = cleaning.map(|cleaning| (hosted.key, cleaning));
                break;
            }
        }
        Ok(())
    }
}
