//! A segment that is suspected or damaged: it is checked, told of once, and tried again until it is repaired or gone.

use std::io;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use broker_runtime::metrics::Metrics;
use model::{Offset, TopicPartition};
use storage::{Check, Findings, RepairError, SealedSegment, Shortage};

use super::mend::NotMended;
use super::{HostedPartition, Scrubber, is_disk_error};

/// The pause between two attempts doubles from the one to the other.
const BACKOFF_MIN: Duration = Duration::from_millis(250);
const BACKOFF_MAX: Duration = Duration::from_secs(5 * 60);

/// See the module.
pub(super) struct Case {
    pub(super) due: Instant,
    backoff: Duration,
    findings: Option<Findings>,
    /// Where it counts as damaged, since that was first confirmed.
    counted: Option<Arc<Metrics>>,
    /// Why it is not repaired, as the log has said last.
    told: String,
}

impl Case {
    pub(super) fn new() -> Case {
        Case {
            due: Instant::now(),
            backoff: BACKOFF_MIN,
            findings: None,
            counted: None,
            told: String::new(),
        }
    }

    pub(super) fn is_confirmed(&self) -> bool {
        self.counted.is_some()
    }

    /// A check has found damage: a repair is due.
    pub(super) fn confirm(&mut self, findings: Findings, metrics: &Arc<Metrics>) {
        if self.counted.replace(metrics.clone()).is_none() {
            tell(&findings);
            Metrics::add(&metrics.scrubbing.damaged, 1);
            Metrics::add(&metrics.scrubbing.found, 1);
        }
        self.findings = Some(findings);
        self.due = Instant::now();
    }
}

impl Drop for Case {
    fn drop(&mut self) {
        if let Some(metrics) = &self.counted {
            metrics.scrubbing.damaged.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

fn tell(findings: &Findings) {
    for index in &findings.wrong_indexes {
        tracing::warn!(
            "index {} does not match its segment; rebuilding it; no records are affected",
            index.display()
        );
    }
    if let (Some(first), Some(last)) = (findings.holes.first(), findings.holes.last()) {
        tracing::error!(
            places = findings.holes.len(),
            "segment {} is corrupt at byte {}: {}; offsets from {} up to {} (exclusive) are affected; check \
             the disk",
            findings.sealed.path().display(),
            first.positions.start,
            first.fault,
            first.offsets.start,
            last.offsets.end
        );
    }
}

impl Scrubber {
    /// Does what can be done now about a case.
    pub(super) fn attend(&mut self, key: (TopicPartition, Offset)) {
        let (Some(mut case), Some(partition)) = (self.cases.remove(&key), self.dir.member(&key.0)) else {
            return;
        };
        if self.attempt(&partition, key.1, &mut case).is_continue() {
            case.due = Instant::now() + case.backoff;
            case.backoff = (case.backoff * 2).min(BACKOFF_MAX);
            self.cases.insert(key, case);
        }
    }

    /// Breaks when the case is closed.
    fn attempt(&self, partition: &Arc<HostedPartition>, base: Offset, case: &mut Case) -> ControlFlow<()> {
        case.findings.take_if(|it| !partition.still_has(&it.sealed));
        if case.findings.is_none() {
            self.examine(partition, base, case)?;
        }
        let Some(findings) = &mut case.findings else {
            return ControlFlow::Continue(());
        };
        let path = findings.sealed.path();
        match self.mend(partition, findings) {
            Ok(how) => {
                // As loud as a warning: who has seen the damage waits for this.
                tracing::warn!("segment {} is repaired: {how}", path.display());
                partition.forget_damage(base);
                Metrics::add(&self.metrics.scrubbing.repaired, 1);
                return ControlFlow::Break(());
            }
            Err(NotMended::Repair(RepairError::Overtaken)) => {}
            Err(NotMended::Repair(RepairError::Outdated)) => case.findings = None,
            // Unreadable pages count as corruption, so this is a write or a sync. A sync must not be repeated: it could succeed.
            Err(NotMended::Repair(RepairError::Disk(error)))
                if is_disk_error(&error) && Shortage::behind(&error).is_none() =>
            {
                self.dir.write_failed(partition.topic_partition(), &error);
            }
            Err(error) => {
                let why = format!("{error}; {}", error.remedy(findings));
                if why != case.told {
                    tracing::error!("segment {} is not repaired: {why}", path.display());
                    case.told = why;
                }
                self.accept_gap_if_lost(partition, &findings.sealed);
            }
        }
        ControlFlow::Continue(())
    }

    /// Lets readers pass the gap after a segment once no replica can have its records.
    fn accept_gap_if_lost(&self, partition: &HostedPartition, sealed: &SealedSegment) {
        let Range { start, end } = sealed.offsets();
        let short = partition.with(|replica, _| replica.log().reader().short_segments());
        let is_short = short.is_some_and(|it| it.contains(&start));
        let Some(holders) = self.copies.holders(partition).filter(|_| is_short) else {
            return;
        };
        if sealed.size() == 0
            && partition
                .bounds()
                .is_some_and(|(log_start, _)| start <= log_start)
        {
            // What every other replica has deleted or lost cannot be repaired, but the rest can.
            let firsts = holders
                .iter()
                .map(|it| self.copies.first_served(it, partition, start..end));
            if let Some(first) = firsts.min().unwrap_or(Some(end)) {
                partition.with(|replica, _| replica.skip_missing_start(first));
            }
        }
        if !holders
            .iter()
            .any(|it| self.copies.may_have(it, partition, Offset(end.0 - 1)))
            && partition.accept_gap(start)
        {
            let name = partition.topic_partition();
            tracing::error!("{name}: no replica can fill the gap before offset {end}; consumers skip it");
        }
    }

    /// Checks the segment if that is possible by now. Breaks when it is sound, or gone.
    fn examine(&self, partition: &HostedPartition, base: Offset, case: &mut Case) -> ControlFlow<()> {
        if partition.with(|replica, _| replica.log().has_segment(base)) != Some(true) {
            // Retention may have taken away what stopped the cleaner.
            partition.forget_damage(base);
            return ControlFlow::Break(());
        }
        partition.seal_suspect(base);
        let Some(sealed) = partition.sealed_segment(base) else {
            return ControlFlow::Continue(());
        };
        match self.check_at_once(partition, &sealed) {
            _ if self.dir.scrubber.is_stopped() || !partition.still_has(&sealed) => {}
            Ok(Some(findings)) => case.confirm(findings, &self.metrics),
            Ok(None) => {
                partition.accept_gap(base);
                return ControlFlow::Break(());
            }
            Err(error) => self.not_checked(partition, &sealed, &error),
        }
        ControlFlow::Continue(())
    }

    /// Without pauses: somebody waits for these records.
    fn check_at_once(
        &self,
        partition: &HostedPartition,
        sealed: &SealedSegment,
    ) -> io::Result<Option<Findings>> {
        let mut check = Check::begin(sealed.clone())?;
        while let Some(read) = check.step()? {
            Metrics::add(&self.metrics.scrubbing.checked_bytes, read);
            if self.dir.scrubber.is_stopped() {
                return Err(io::ErrorKind::Interrupted.into());
            }
        }
        check.finish(partition.compacted_upto())
    }
}

impl HostedPartition {
    fn accept_gap(&self, segment: Offset) -> bool {
        self.with(|replica, _| replica.log().accept_gap(segment)) == Some(true)
    }

    pub(super) fn sealed_segment(&self, offset: Offset) -> Option<SealedSegment> {
        self.with(|replica, _| replica.log().sealed_segment(offset, replica.high_watermark()))?
    }

    pub(super) fn still_has(&self, sealed: &SealedSegment) -> bool {
        // A check may have missed files whose folder is getting another name.
        let _stays = self.home.stay();
        self.with(|replica, _| replica.log().still_has(sealed)) == Some(true)
    }

    /// A segment is damaged no longer: compaction may go on, and new damage there is news.
    pub(super) fn forget_damage(&self, segment: Offset) {
        self.damage_told.lock().retain(|(told, _)| *told != segment);
        self.clean_again();
    }
}
