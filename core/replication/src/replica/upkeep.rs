//! What is done to the log of a replica, but for appends: by the replica alone, which keeps its watermark and whoever waits in
//! step.

use std::io;
use std::sync::Arc;

use model::Offset;
use storage::{
    AnnouncedCut, CutTicket, DeletedSegments, LogConfig, LogToClean, ReadError, StagedResumePoint,
};

use super::super::error::CutRefused;
use super::super::waits::Woken;
use super::watermark::AppendedBytes;
use super::{Replica, Role};

/// A cut below the watermark: records that were committed are gone from this replica (rule 74).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CutLoss {
    /// Up to here they were committed.
    pub committed: Offset,
    /// From here on they are gone.
    pub end: Offset,
}

impl CutLoss {
    fn of(committed: Offset, end: Offset) -> Option<CutLoss> {
        (end < committed).then_some(CutLoss { committed, end })
    }
}

impl<P, F: Clone> Replica<P, F> {
    /// Retention (rule 122): takes old segments out of the log; readers who watch are told of the new start. Returns
    /// the number of segments, whose files wait for [`Replica::take_deleted`]. Goes by the ages that
    /// [`storage::LogReader::learn_ages`] has read.
    pub fn delete_old_segments(&mut self, now_ms: i64, woken: &mut Vec<Woken<P, F>>) -> io::Result<usize> {
        self.resume_truncation(woken)?;
        let start_before = self.log.earliest_offset();
        let deleted = self.log.delete_old_segments(now_ms, self.high_watermark)?;
        if self.log.earliest_offset() != start_before {
            self.watches.notify(|_| Some(0), woken);
        }
        Ok(deleted)
    }

    /// Finishes a full truncation that lacked space or descriptors. A recovering leader takes no append that would retry it.
    pub fn resume_truncation(&mut self, woken: &mut Vec<Woken<P, F>>) -> io::Result<()> {
        if self.finish_full_truncation()? {
            self.recover();
            self.advance(woken);
        }
        Ok(())
    }

    /// See [`storage::Log::skip_missing_start`].
    pub fn skip_missing_start(&mut self, offset: Offset) {
        self.log.skip_missing_start(offset.min(self.high_watermark));
    }

    /// See [`storage::Log::take_deleted`].
    pub fn take_deleted(&mut self, now_ms: i64) -> Option<DeletedSegments> {
        self.log.take_deleted(now_ms)
    }

    /// What a cleaner needs of the log; see [`storage::Log::to_clean`].
    pub fn to_clean(&self) -> Option<LogToClean> {
        let mut log = self.log.to_clean(self.last_stable_offset())?;
        if let Some(offset) = self.lowest_in_full_sync() {
            log.keep_deletions_from(offset);
        }
        Some(log)
    }

    /// See [`storage::Log::take_cleaned`].
    pub fn take_cleaned(&mut self) {
        self.log.take_cleaned();
    }

    /// See [`storage::Log::take_resume_point`].
    pub fn take_resume_point(&mut self) {
        self.log.take_resume_point();
    }

    /// See [`storage::Log::staged_resume_point`].
    pub fn staged_resume_point(&mut self) -> Option<StagedResumePoint> {
        self.log.staged_resume_point()
    }

    /// See [`storage::Log::seal_suspect`].
    pub fn seal_suspect(&mut self, base_offset: Offset, now_ms: i64) -> io::Result<()> {
        self.log.seal_suspect(base_offset, now_ms)
    }

    /// Forgets producers that were idle too long.
    pub fn expire_producers(&mut self, now_ms: i64) {
        self.log.expire_producers(now_ms);
    }

    /// See [`Log::close_file`](storage::Log::close_file).
    pub fn close_file(&mut self) -> bool {
        self.log.close_file()
    }

    /// Another configuration of the log from now on.
    pub fn set_log_config(&mut self, config: Arc<LogConfig>) {
        self.log.set_config(config);
    }

    /// Says that everything from an offset on will go: the beginning of [`storage::LogDir::begin_cut`].
    pub fn announce_cut(&mut self, offset: Offset) -> Result<AnnouncedCut, CutRefused> {
        self.prepare_cut()?;
        Ok(self.log.announce_cut(offset)?)
    }

    /// The same before [`Replica::restart_at`] or [`Replica::resume_at`].
    pub fn announce_restart(&mut self, offset: Offset) -> Result<AnnouncedCut, CutRefused> {
        self.prepare_cut()?;
        Ok(self.log.announce_restart(offset)?)
    }

    fn prepare_cut(&mut self) -> Result<(), CutRefused> {
        self.check_cuttable()?;
        if self.finish_full_truncation()? {
            return Err(CutRefused::Overtaken);
        }
        Ok(())
    }

    /// See [`storage::Log::finish_full_truncation`]. If it returns true, the caller's offsets are stale.
    pub(super) fn finish_full_truncation(&mut self) -> io::Result<bool> {
        let has_moved = self.log.finish_full_truncation()?;
        if has_moved {
            self.clamp_high_watermark();
            self.restart_epoch();
        }
        Ok(has_moved)
    }

    /// A full truncation has removed the start of a leader's epoch.
    pub(super) fn restart_epoch(&mut self) {
        if let Role::Leader(leading) = &mut self.role {
            leading.epoch_start = self.log.log_end_offset();
            self.log.begin_epoch(leading.leader_epoch);
        }
    }

    /// Cuts the log where another leader's has gone another way, and the watermark with it (rule 73). Whoever reads is told.
    /// Yields what was committed and is gone: to be told loudly.
    pub fn truncate(
        &mut self,
        ticket: CutTicket<'_>,
        now_ms: i64,
        woken: &mut Vec<Woken<P, F>>,
    ) -> Result<Option<CutLoss>, CutRefused> {
        self.check_cuttable()?;
        if self.log.needs_new_ticket(&ticket)? {
            return Err(CutRefused::Overtaken);
        }
        let (offset, known) = (ticket.offset(), self.high_watermark);
        let cut = self.log.truncate(ticket, now_ms);
        self.was_cut(woken);
        cut?;
        self.check_cut(offset.max(self.log.log_start_offset()), woken);
        Ok(CutLoss::of(known, self.log.log_end_offset()))
    }

    /// Removes everything: the leader's log begins behind the end of this one (rule 70). It begins anew where the leader's
    /// does. The ticket comes from [`Replica::announce_restart`].
    pub fn restart_at(
        &mut self,
        ticket: CutTicket<'_>,
        offset: Offset,
        now_ms: i64,
        woken: &mut Vec<Woken<P, F>>,
    ) -> Result<(), CutRefused> {
        self.check_cuttable()?;
        let restarted = match offset == self.log.log_end_offset() && offset == self.high_watermark {
            // No committed record is skipped, so the producers may continue from what is known of them.
            true => self
                .log
                .end_without_transactions()
                .map_err(ReadError::Disk)
                .and_then(|state| self.log.resume_at(ticket, &state, now_ms)),
            false => self.log.restart_at(ticket, offset, now_ms),
        };
        self.was_cut(woken);
        Ok(restarted?)
    }

    pub(super) fn was_cut(&mut self, woken: &mut Vec<Woken<P, F>>) {
        self.clamp_high_watermark();
        self.watches.break_all(woken);
    }

    fn clamp_high_watermark(&mut self) {
        let (start, end) = (self.log.log_start_offset(), self.log.log_end_offset());
        self.high_watermark = self.high_watermark.min(end).max(start);
        self.bytes = AppendedBytes::default();
    }

    /// What a leader has appended is its to keep.
    pub(super) fn check_cuttable(&self) -> Result<(), CutRefused> {
        match self.role {
            Role::Leader(_) if self.restartable_epoch().is_some() => Ok(()),
            Role::Leader(_) => Err(CutRefused::Leads),
            Role::Idle | Role::Follower(_) => Ok(()),
            Role::Offline => Err(CutRefused::Offline),
        }
    }
}
