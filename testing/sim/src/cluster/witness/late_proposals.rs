//! AlterPartition requests that have timed out and are still in the network. A replica that one of them can add to the ISR
//! needs every committed record, like one that is in it.

use controller::ProposedPartition;
use metadata::Image;
use metadata::image::Partition;
use model::{BrokerEpoch, BrokerId};
use node::PartitionKey;

type Sender = (BrokerId, BrokerEpoch);

/// Each proposal with the time of its arrival.
#[derive(Debug, Default)]
pub(crate) struct LateProposals(Vec<(i64, Sender, ProposedPartition)>);

impl LateProposals {
    pub(crate) fn add(&mut self, arrival_ms: i64, sender: Sender, proposals: &[ProposedPartition]) {
        self.0
            .extend(proposals.iter().map(|it| (arrival_ms, sender, it.clone())));
    }

    pub(crate) fn expire(&mut self, now_ms: i64) {
        self.0.retain(|(arrival_ms, ..)| now_ms < *arrival_ms);
    }

    /// Whether the controller would accept one that names this replica, once its broker is unfenced.
    pub(super) fn may_add(&self, id: BrokerId, key: PartitionKey, state: &Partition, image: &Image) -> bool {
        let epoch_of = |id| image.cluster.broker(id).map(|broker| broker.epoch);
        // A broker that shuts down is never eligible again.
        let may_return = || {
            image
                .cluster
                .broker(id)
                .is_some_and(|it| !it.in_controlled_shutdown)
        };
        self.0.iter().any(|(_, (leader, epoch), proposal)| {
            (proposal.topic_id, proposal.partition) == key
                && (proposal.leader_epoch, proposal.partition_epoch)
                    == (state.leader_epoch, state.partition_epoch)
                && epoch_of(*leader) == Some(*epoch)
                && proposal.isr.contains(&(id, epoch_of(id)))
                && may_return()
        })
    }
}
