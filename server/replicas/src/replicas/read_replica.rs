//! Which replica a consumer should read from (KIP-392): one in its own rack, if there is one that has what it asks for.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_config::ReplicaSelector;
use metadata::Image;
use model::{BrokerId, Offset};
use replication::Source;

use super::Replicas;
use super::fetch::Asker;
use super::partition::HostedPartition;

/// Where brokers stand.
pub(super) type Racks = BTreeMap<BrokerId, Arc<str>>;

impl Replicas {
    pub(super) fn note_racks(&self, image: &Image) {
        let brokers = image.cluster.brokers();
        let racks = brokers.filter_map(|broker| Some((broker.id, broker.rack.clone()?)));
        self.racks.store(Arc::new(racks.collect()));
    }

    /// The follower that a consumer should ask from `offset` on instead of this broker; `None` for this one. As Apache Kafka's
    /// `RackAwareReplicaSelector` has it: the leader where it is in the rack itself, else who has the most.
    pub(super) fn read_replica(
        &self,
        partition: &Arc<HostedPartition>,
        asker: &Asker,
        offset: Offset,
    ) -> Option<BrokerId> {
        let Asker::Consumer {
            rack: Some(rack),
            source: Source::AnyReplica,
        } = asker
        else {
            return None;
        };
        if self.config.replication.selector != ReplicaSelector::RackAware {
            return None;
        }
        let racks = self.racks.load();
        let is_near = |id: &BrokerId| racks.get(id) == Some(rack);
        if is_near(&self.config.node_id) {
            return None;
        }
        let most = partition.with(|replica, _| {
            let near = replica.read_replicas(offset).filter(|it| is_near(&it.id));
            near.max_by_key(|it| it.end).map(|it| it.id)
        });
        most.flatten()
    }
}
