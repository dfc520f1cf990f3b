//! One attempt to repair a segment. Nothing is written before a peer is found for each of its holes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broker_runtime::clock::now_ms;
use storage::{Filling, Findings, Likeness, LogToClean, Repair, RepairError, RepairProgress, Shortage};

use super::copies::Holder;
use super::{HostedPartition, Scrubber};

/// How long an exchange that is decided waits for what it lacks.
const PAUSE: Duration = Duration::from_millis(100);

/// Why a segment stays as it is, for now.
#[derive(Debug, thiserror::Error)]
pub(super) enum NotMended {
    #[error("no other broker has a replica")]
    Alone,
    #[error("{0}")]
    NoCopy(String),
    #[error(transparent)]
    Repair(#[from] RepairError),
}

impl NotMended {
    /// What the operator can do.
    pub(super) fn remedy(&self, findings: &Findings) -> String {
        match self {
            NotMended::Alone => format!(
                "the file is unchanged; stop the node and restore it from a backup, or reset stuck consumers \
                 to offset {}, the start of the next segment",
                findings.sealed.offsets().end
            ),
            NotMended::Repair(RepairError::Disk(_)) => {
                "will retry; the repair needs disk space for a copy of the segment".to_owned()
            }
            NotMended::NoCopy(_) | NotMended::Repair(_) => {
                "will retry; if this persists and another broker has a healthy in-sync replica, stop this \
                 broker, delete the partition directory and restart to replicate it again"
                    .to_owned()
            }
        }
    }
}

impl Scrubber {
    /// Says how it was repaired.
    pub(super) fn mend(
        &self,
        partition: &Arc<HostedPartition>,
        findings: &mut Findings,
    ) -> Result<String, NotMended> {
        let holders = self.copies.holders(partition).ok_or(RepairError::Overtaken)?;
        if holders.is_empty() && !findings.holes.is_empty() {
            return Err(NotMended::Alone);
        }
        // The cleaner uses the same names.
        let mended = partition.uncleaned(|| self.mend_alone(partition, findings, &holders));
        mended.ok_or(RepairError::Overtaken)?
    }

    fn mend_alone(
        &self,
        partition: &Arc<HostedPartition>,
        findings: &mut Findings,
        holders: &[Holder],
    ) -> Result<String, NotMended> {
        if partition.with(|replica, _| replica.log().flushed_offset()) < Some(findings.sealed.offsets().end) {
            self.dir.sync_files(std::slice::from_ref(partition));
        }
        let log = partition.with(|replica, _| replica.log().to_repair(&findings.sealed));
        let log = log.flatten().ok_or(RepairError::Overtaken)?;
        if findings.holes.is_empty() {
            findings.rebuild_indexes(&log)?;
            return Ok("rebuilt its indexes".to_owned());
        }
        if !self.dir.has_room_for(findings.sealed.size()) {
            return Err(RepairError::Disk(std::io::ErrorKind::StorageFull.into()).into());
        }
        let fillings = findings.fillings(&log, partition.compacted_upto(), now_ms());
        let sources = fillings
            .iter()
            .map(|filling| self.choose(partition, holders, filling));
        let sources = sources.collect::<Result<Vec<_>, _>>()?;
        let repair = Repair::begin(&log, findings, fillings).map_err(NotMended::from);
        let done = repair.and_then(|repair| self.drive(partition, repair, &sources));
        if done.is_err() {
            self.tidy(partition, &log);
        }
        partition.with(|replica, _| replica.take_cleaned());
        let ids: BTreeSet<_> = sources
            .iter()
            .map(|holder| format!("broker {}", holder.id))
            .collect();
        done.map(|()| {
            format!(
                "fetched the corrupt records again from {}",
                Vec::from_iter(ids).join(" and ")
            )
        })
    }

    /// The first that has the very batches of a hole; else one in sync that has them compacted.
    fn choose<'h>(
        &self,
        partition: &HostedPartition,
        holders: &'h [Holder],
        filling: &Filling,
    ) -> Result<&'h Holder, NotMended> {
        let (mut compacted, mut refusals) = (None, Vec::new());
        for holder in holders {
            match self.try_out(partition, holder, filling.clone()) {
                _ if self.dir.scrubber.is_stopped() => return Err(RepairError::Overtaken.into()),
                Ok(Likeness::Same) => return Ok(holder),
                Ok(Likeness::Compacted) if holder.is_in_sync => compacted = compacted.or(Some(holder)),
                Ok(Likeness::Compacted) => refusals.push(format!("broker {}: not in the ISR", holder.id)),
                Err(why) => refusals.push(format!("broker {}: {why}", holder.id)),
            }
        }
        compacted
            .filter(|_| refusals.is_empty() || !filling.needs_all_peers())
            .ok_or_else(|| NotMended::NoCopy(refusals.join("; ")))
    }

    fn try_out(
        &self,
        partition: &HostedPartition,
        holder: &Holder,
        mut filling: Filling,
    ) -> Result<Likeness, String> {
        while let Some(offset) = filling.wants() {
            let records = self.copies.fetch(holder, partition, offset)?;
            filling.take(&records).map_err(|unfit| unfit.to_string())?;
        }
        filling.verdict().map_err(|unfit| unfit.to_string())
    }

    fn drive(
        &self,
        partition: &HostedPartition,
        mut repair: Repair,
        sources: &[&Holder],
    ) -> Result<(), NotMended> {
        while !self.dir.scrubber.is_stopped() {
            match repair.step()? {
                RepairProgress::Moved => {}
                RepairProgress::Wants { hole, offset } => {
                    let holder = sources.get(hole).ok_or(RepairError::Outdated)?;
                    let refused = |why| NotMended::NoCopy(format!("broker {}: {why}", holder.id));
                    repair.take(&self.copies.fetch(holder, partition, offset).map_err(refused)?)?;
                }
                RepairProgress::Exchanged => return Ok(()),
            }
        }
        Err(RepairError::Overtaken.into())
    }

    /// Retention and compaction wait for an exchange that is half done.
    fn tidy(&self, partition: &HostedPartition, log: &LogToClean) {
        while let Err(error) = log.tidy() {
            if Shortage::behind(&error).is_none() || self.dir.scrubber.is_stopped() {
                return self.dir.write_failed(partition.topic_partition(), &error);
            }
            self.dir.scrubber.pause(PAUSE);
        }
    }
}
