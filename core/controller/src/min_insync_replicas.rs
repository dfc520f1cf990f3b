//! What a new `min.insync.replicas` takes along. Who may lead depends on how many had to be in sync for a write to count,
//! so both change in one batch (KIP-966).
//!
//! - Lower: where enough are in sync by now, writes count without those who left, and they are not eligible any more.
//! - Higher: a leader that has not heard goes on committing with fewer. Were one to leave the in-sync set meanwhile by its
//!   proposal, it would stay eligible without the newest records. So the epoch of each partition rises: a proposal made
//!   under the old minimum is refused.

use metadata::image::{ConfigKind, Image};
use metadata::{ApplyError, Delta, MetadataRecord};
use model::BrokerId;
use wire::internal::metadata_log::{ConfigRecord, PartitionChangeRecord};

use crate::Context;
use crate::leadership::{Change, Presence};

/// The key.
pub(crate) const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

/// Why `min.insync.replicas` cannot be changed so.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MinInsyncError {
    /// Two opinions about it lose records.
    #[error("min.insync.replicas cannot be set for a single broker: set it for the cluster or a topic")]
    OfOneBroker,
    /// A node's configuration would decide in its place.
    #[error(
        "the cluster-wide min.insync.replicas cannot be removed while ELR is enabled; set another value instead"
    )]
    Removed,
    /// The settings contradict what is there.
    #[error(transparent)]
    Apply(#[from] ApplyError),
}

impl Context<'_> {
    /// The records that have to be in one batch with these settings, behind them; none where they leave
    /// `min.insync.replicas` alone.
    ///
    /// # Errors
    /// When the settings must not be made.
    pub fn follow_min_insync_replicas(
        &self,
        settings: &[ConfigRecord],
    ) -> Result<Vec<MetadataRecord>, MinInsyncError> {
        let concerned: Vec<&ConfigRecord> = settings
            .iter()
            .filter(|setting| &*setting.name == MIN_INSYNC_REPLICAS)
            .collect();
        for setting in &concerned {
            self.check_min_insync_replicas(setting)?;
        }
        if concerned.is_empty() || !self.image.features.elr_enabled() {
            return Ok(Vec::new());
        }
        let mut image = self.image.clone();
        for setting in concerned {
            image.apply(&setting.clone().into(), &mut Delta::default())?;
        }
        Ok(self.follow_minimum(&image))
    }

    /// Whether the setting may be made at all, if it is this one.
    pub(crate) fn check_min_insync_replicas(&self, setting: &ConfigRecord) -> Result<(), MinInsyncError> {
        let is_of_brokers = ConfigKind(setting.resource_type) == ConfigKind::BROKER;
        if !is_of_brokers || &*setting.name != MIN_INSYNC_REPLICAS {
            return Ok(());
        }
        match &setting.value {
            Some(_) if !setting.resource_name.is_empty() => Err(MinInsyncError::OfOneBroker),
            None if setting.resource_name.is_empty() && self.image.features.elr_enabled() => {
                Err(MinInsyncError::Removed)
            }
            _ => Ok(()),
        }
    }

    fn follow_minimum(&self, image: &Image) -> Vec<MetadataRecord> {
        let after = Context { image, ..*self };
        let partitions = image.topics.partitions();
        let changes = partitions.filter_map(|(topic, index, partition)| {
            if partition.is_moving() {
                // It may have waited for more to be in sync than have to be now.
                let change = Change::new(&after, Presence::default(), (&**topic, index, &**partition));
                if let Some(ended) = change.decide().filter(|record| record.replicas.is_some()) {
                    return Some(ended);
                }
            }
            let minimum = after.min_insync_replicas(&topic.name, partition);
            let rises = minimum > self.min_insync_replicas(&topic.name, partition);
            let in_sync = partition.isr.len();
            let clears = !partition.eligible_leader_replicas.is_empty() && in_sync > 0 && in_sync >= minimum;
            let is_led = partition.leader.is_some();
            let isr = || partition.isr.iter().map(|BrokerId(id)| *id).collect();
            (clears || (rises && is_led)).then(|| PartitionChangeRecord {
                partition_id: index,
                topic_id: topic.id,
                // The same again, where nothing else changes: the epoch rises with any record.
                isr: (!clears).then(isr),
                eligible_leader_replicas: clears.then(Vec::new),
                ..PartitionChangeRecord::default()
            })
        });
        changes.map(MetadataRecord::from).collect()
    }
}
