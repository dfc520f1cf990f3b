//! The active controller: the newest decided state, and how decisions get into the log.

use controller::{BrokerSessions, ChosenLevels, bootstrap_records, default_levels, format_records};
use metadata::{MetadataRecord, RecordVersions, Replay};
use quorum::{Bootstrap, Member};

use crate::error::Broken;

/// What the node has that decides.
#[derive(Debug)]
pub(crate) struct Active {
    /// Everything decided, committed or not.
    pub(crate) decided: Replay,
    pub(crate) sessions: BrokerSessions,
    /// When silent brokers were looked for last.
    pub(crate) looked_ms: i64,
    /// When leaderships were brought back last.
    pub(crate) balanced_ms: i64,
    /// When partitions that nobody leads are looked for next.
    pub(crate) unclean_due_ms: i64,
    /// When tokens that have expired are looked for next.
    pub(crate) tokens_due_ms: i64,
}

impl Active {
    /// Ends what an earlier leader left half done, and begins a cluster whose log is empty. Yields what people should know.
    pub(crate) fn begin(
        &mut self,
        member: &mut Member,
        min_insync_replicas: i32,
        now_ms: i64,
    ) -> Result<Option<String>, Broken> {
        if self.decided.in_transaction() {
            let abort = Replay::abort("controller failover");
            self.write(member, &[abort], now_ms)?;
        }
        if self.decided.image().features.metadata_version().is_some() {
            return Ok(None);
        }
        let (left_by_format, warning) = match member.bootstrap()? {
            Bootstrap::Records(records) => (records, None),
            Bootstrap::Missing => {
                let levels = default_levels(None, &ChosenLevels::new());
                let records = levels.map(|levels| format_records(&levels)).unwrap_or_default();
                let what = format!(
                    "the bootstrap checkpoint in {} is missing or incomplete; starting the cluster with the latest \
                     feature levels",
                    member.dir().display()
                );
                (records, Some(what))
            }
        };
        self.write(
            member,
            &bootstrap_records(&left_by_format, min_insync_replicas),
            now_ms,
        )?;
        Ok(warning)
    }

    /// Writes the records of one decision, all or none.
    pub(crate) fn write(
        &mut self,
        member: &mut Member,
        records: &[MetadataRecord],
        now_ms: i64,
    ) -> Result<(), Broken> {
        if records.is_empty() {
            return Ok(());
        }
        let versions = RecordVersions::of(&self.decided.image().features);
        let position = member.propose(records, versions, now_ms)?;
        let applied = self.decided.apply_batch(records, position);
        // Only committed changes are published. This delta would keep every topic and ACL that ever existed.
        self.decided.take_delta();
        applied.map_err(|error| Broken::Apply(position.offset, error))
    }
}
