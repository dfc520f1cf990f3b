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

/// What a peer has for a hole.
#[derive(Clone, Copy)]
enum Offer {
    Same,
    Compacted,
    /// The same gap, in a tiered log.
    Gap,
}

/// The first peer that has the same batches, or else one that has them compacted. A gap is accepted only if all peers have it:
/// after its upload, a replica that still has the records would delete them.
fn best<Peer>(offers: impl Iterator<Item = (Peer, Result<Offer, String>)>) -> Result<Peer, String> {
    let (mut compacted, mut gap, mut refusals) = (None, None, Vec::new());
    for (peer, offer) in offers {
        match offer {
            Ok(Offer::Same) => return Ok(peer),
            Ok(Offer::Compacted) => compacted = compacted.or(Some(peer)),
            Ok(Offer::Gap) => gap = Some(peer),
            Err(why) => refusals.push(why),
        }
    }
    compacted
        .or(gap.filter(|_| refusals.is_empty()))
        .ok_or_else(|| refusals.join("; "))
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

    fn choose<'h>(
        &self,
        partition: &HostedPartition,
        holders: &'h [Holder],
        filling: &Filling,
    ) -> Result<&'h Holder, NotMended> {
        let running = holders.iter().take_while(|_| !self.dir.scrubber.is_stopped());
        let chosen = best(running.map(|holder| {
            let offer = self.try_out(partition, holder, filling.clone());
            (
                holder,
                offer.map_err(|why| format!("broker {}: {why}", holder.id)),
            )
        }));
        match self.dir.scrubber.is_stopped() {
            true => Err(RepairError::Overtaken.into()),
            false => chosen.map_err(NotMended::NoCopy),
        }
    }

    fn try_out(
        &self,
        partition: &HostedPartition,
        holder: &Holder,
        mut filling: Filling,
    ) -> Result<Offer, String> {
        while let Some(offset) = filling.wants() {
            let records = self.copies.fetch(holder, partition, offset)?;
            filling.take(&records).map_err(|unfit| unfit.to_string())?;
        }
        match filling.verdict().map_err(|unfit| unfit.to_string())? {
            Likeness::Same => Ok(Offer::Same),
            Likeness::Compacted if !holder.is_in_sync => Err("not in the ISR".to_owned()),
            Likeness::Compacted if filling.confirms_gap() => Ok(Offer::Gap),
            Likeness::Compacted => Ok(Offer::Compacted),
        }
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

#[cfg(test)]
mod tests {
    use super::Offer::{Compacted, Gap, Same};

    #[test]
    fn a_gap_is_accepted_only_if_every_peer_has_it() {
        let down = || "unavailable".to_owned();
        for (offers, chosen) in [
            ([Ok(Gap), Ok(Gap)], Ok(1)),
            ([Ok(Gap), Err(down())], Err(down())),
            ([Ok(Gap), Ok(Compacted)], Ok(1)),
            ([Ok(Compacted), Ok(Gap)], Ok(0)),
            ([Ok(Compacted), Err(down())], Ok(0)),
            ([Ok(Compacted), Ok(Same)], Ok(1)),
        ] {
            assert_eq!(super::best(offers.into_iter().enumerate()), chosen);
        }
    }
}
