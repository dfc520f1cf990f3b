//! Chooses the next step of a task, from memory alone.

use std::ops::Range;

use model::Offset;
use replication::TierLeader;
use storage::TierMode;

use super::{Access, Step, Task};

impl Step {
    /// Whether it may take long. The others only read or write the manifest, and a client may be waiting for them.
    pub fn is_long(&self) -> bool {
        matches!(
            self,
            Step::Upload(_) | Step::Compact | Step::Sweep | Step::DeleteGarbage
        )
    }
}

impl Task {
    /// What is to be done now, if anything.
    pub fn next_step(&mut self, leader: &TierLeader, now_ms: i64) -> Option<Step> {
        self.follow_clock(now_ms);
        if now_ms < self.retry_ms {
            return None;
        }
        // The offsets of such a log are stale. Adopting the manifest retries its truncation.
        let is_stale = leader.log.has_unfinished_full_truncation();
        let matches = !is_stale && self.matches(leader.log.reader());
        match &self.access {
            Access::Unknown => Some(Step::Load),
            _ if self.tier.is_read_replica && !matches => Some(Step::Adopt),
            _ if self.tier.is_read_replica => (now_ms >= self.poll_ms).then_some(Step::Load),
            Access::Loaded(_) => Some(Step::Fence),
            Access::Fenced(_) if matches => self.next_change(leader, now_ms),
            Access::Fenced(_) if leader.awaits_manifest => Some(Step::Adopt),
            Access::Fenced(_) => (!is_stale).then_some(Step::Halt),
        }
    }

    /// Moves the timers back with the wall clock. Otherwise a backoff would last for as long as the clock had been ahead.
    pub(super) fn follow_clock(&mut self, now_ms: i64) {
        let last_ms = std::mem::replace(&mut self.clock_ms, now_ms);
        let back_ms = last_ms.saturating_sub(now_ms).max(0);
        for timer_ms in [
            &mut self.retry_ms,
            &mut self.upload_ms,
            &mut self.poll_ms,
            &mut self.garbage_ms,
            &mut self.compact_ms,
            &mut self.sweep_ms,
        ] {
            *timer_ms = timer_ms.saturating_sub(back_ms);
        }
    }

    fn next_change(&self, leader: &TierLeader, now_ms: i64) -> Option<Step> {
        let manifest = &self.view.manifest;
        if self.staged.is_some() {
            return Some(Step::Commit);
        }
        let once_synced = |end: Offset, step| match end <= leader.synced_end.max(manifest.end) {
            true => step,
            false => Step::Sync,
        };
        let start = self.wanted_start(leader, now_ms);
        if start > manifest.start {
            return Some(once_synced(start, Step::Trim(start)));
        }
        let upload = self.next_upload(leader, now_ms);
        let is_busy = upload.is_some() || self.is_compacting();
        let [may_delete, may_sweep] = self.has_failed.map(|has_failed| !(has_failed && is_busy));
        if may_delete && now_ms >= self.garbage_ms && manifest.garbage.iter().any(|it| it.due_ms <= now_ms) {
            return Some(Step::DeleteGarbage);
        }
        if may_sweep && now_ms >= self.sweep_ms {
            return Some(Step::Sweep);
        }
        match upload {
            Some(offsets) => Some(once_synced(offsets.end, Step::Upload(offsets))),
            None => {
                (now_ms >= self.compact_ms && self.wants_compaction(leader, now_ms)).then_some(Step::Compact)
            }
        }
    }

    /// Where DeleteRecords and retention start the log. Each byte counts once: remote, or local above the manifest's end.
    fn wanted_start(&self, leader: &TierLeader, now_ms: i64) -> Offset {
        let (manifest, config, log) = (&self.view.manifest, &leader.config, leader.log.reader());
        let mut start = manifest.start.max(leader.delete_upto);
        if manifest.segments.is_empty() {
            // Before tiering was enabled, each replica applied retention by itself.
            start = start.max(leader.replicated_start());
        }
        if !config.cleanup.delete {
            return start;
        }
        let mut bytes = manifest.bytes.saturating_add(log.size_from(manifest.end));
        for segment in manifest.segments.iter() {
            bytes -= segment.bytes;
            let is_expired = config
                .retention_ms
                .is_some_and(|ms| now_ms.saturating_sub(segment.date()) > ms);
            if !is_expired && config.retention_bytes.is_none_or(|limit| bytes < limit) {
                return start;
            }
            start = start.max(segment.end);
        }
        start.max(leader.retention_point)
    }

    /// The next sealed segment, from the manifest's end on: replicas roll at different offsets. All its transactions have ended.
    fn next_upload(&self, leader: &TierLeader, now_ms: i64) -> Option<Range<Offset>> {
        let tier = leader
            .config
            .tier
            .filter(|tier| tier.mode == TierMode::Copy && now_ms >= self.upload_ms)?;
        let next = leader
            .log
            .reader()
            .pending_segments(self.view.manifest.end)
            .next()?;
        let is_old = |date: i64| !(0..tier.copy_lag_ms).contains(&now_ms.saturating_sub(date));
        let is_due = next.max_timestamp.is_none_or(is_old) || next.newer_bytes >= tier.copy_lag_bytes;
        (is_due && next.offsets.end <= leader.stable_end).then_some(next.offsets)
    }
}
