//! Replicas that have lost records in a broker that keeps its epoch. Kafka has no counterpart: it needs a restart.
//!
//! Such a replica is not served until the metadata shows that nothing relies on its records: it is neither in the ISR nor eligible
//! (M15), and has not fetched in the current leader epoch (M5). Our controllers arrange both when they are told. Apache Kafka's do
//! not, and the replica then waits for a restart of its broker.

use std::collections::{BTreeMap, BTreeSet};

use metadata::Image;
use metadata::image::Partition;
use model::{BrokerId, LeaderEpoch};
use replication::is_counted_on;

use super::{DirSlot, Placement, assigned_dir, failed, is_lost, is_stale};
use crate::{PartitionKey, partition_in};

/// The doubts of one broker.
#[derive(Debug)]
pub struct Doubts {
    broker: BrokerId,
    /// The last leader epoch in which a replica of a failed directory was in use.
    used_until: BTreeMap<PartitionKey, LeaderEpoch>,
    open: BTreeSet<PartitionKey>,
    has_news: bool,
}

impl Doubts {
    /// Starts without any.
    pub fn new(broker: BrokerId) -> Doubts {
        Doubts {
            broker,
            used_until: BTreeMap::new(),
            open: BTreeSet::new(),
            has_news: false,
        }
    }

    /// These replicas were closed before this image.
    pub(super) fn note_last_use(&mut self, image: &Image, keys: &[PartitionKey]) {
        self.used_until
            .retain(|key, _| partition_in(image, *key).is_some());
        let epoch = |key: &PartitionKey| Some((*key, partition_in(image, *key)?.leader_epoch));
        self.used_until.extend(keys.iter().filter_map(epoch));
    }

    /// Whether a replica may be served with fewer records than it had. If not, it becomes an open doubt.
    pub fn may_serve(&mut self, key: PartitionKey, partition: &Partition) -> bool {
        let is_relied_on = is_counted_on(partition, self.broker, self.used_until.get(&key).copied());
        match is_relied_on {
            true => self.has_news |= self.open.insert(key),
            // It may be back in the ISR before the next heartbeat, and must not be reported then.
            false => drop(self.open.remove(&key)),
        }
        !is_relied_on
    }

    /// Decides where a missing replica is created. One whose directory is lost is rebuilt once nothing relies on its records.
    /// Without a leader it could be elected and discard the partition's records, so that needs `unclean.leader.election.enable`.
    pub fn place(
        &mut self,
        image: &Image,
        key: PartitionKey,
        slots: &[impl DirSlot],
        allows_unclean: impl FnOnce() -> bool,
    ) -> Placement {
        let (broker, Some(partition)) = (self.broker, partition_in(image, key)) else {
            return Placement::Wait;
        };
        let may_rebuild = || {
            partition
                .leader
                .map_or_else(allows_unclean, |leader| leader != broker)
        };
        match assigned_dir(partition, broker) {
            None => Placement::Any,
            Some(id) if !is_lost(slots, id) => Placement::In(id),
            Some(_) => match !is_stale(image, broker, &failed(slots))
                && may_rebuild()
                && self.may_serve(key, partition)
            {
                true => Placement::Rebuild,
                false => Placement::Wait,
            },
        }
    }

    /// Whether a doubt was opened since the last call, so that the lifecycle should wake up.
    pub fn take_news(&mut self) -> bool {
        std::mem::take(&mut self.has_news)
    }

    /// The replicas that wait for the controller. One that `is_served` was re-created by a reassignment, and does not.
    pub fn open(&mut self, image: &Image, is_served: impl Fn(PartitionKey) -> bool) -> Vec<PartitionKey> {
        self.open.retain(|key| {
            let until = self.used_until.get(key).copied();
            !is_served(*key)
                && partition_in(image, *key).is_some_and(|it| is_counted_on(it, self.broker, until))
        });
        self.open.iter().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use metadata::Delta;
    use model::Uuid;
    use wire::internal::metadata_log::{PartitionRecord, RegisterBrokerRecord, TopicRecord};

    use super::*;

    const KEY: PartitionKey = (Uuid([1; 16]), 0);

    const LOST: Uuid = Uuid([2; 16]);
    const SPARE: Uuid = Uuid([3; 16]);
    const NEW: Uuid = Uuid([4; 16]);

    /// The ids that it has held, and whether it is online.
    struct Slot(&'static [Uuid], bool);

    impl DirSlot for Slot {
        fn ids(&self) -> impl Iterator<Item = Uuid> {
            self.0.iter().copied()
        }
        fn is_online(&self) -> bool {
            self.1
        }
        fn is_given_up(&self) -> bool {
            false
        }
    }

    /// Broker 1 has its replica in `LOST`.
    fn image(isr: &[i32], log_dirs: &[Uuid]) -> Image {
        let broker = RegisterBrokerRecord {
            broker_id: 1,
            log_dirs: log_dirs.to_vec(),
            ..RegisterBrokerRecord::default()
        };
        let topic = TopicRecord {
            name: "t".into(),
            topic_id: KEY.0,
        };
        let partition = PartitionRecord {
            partition_id: 0,
            topic_id: KEY.0,
            replicas: vec![1, 2],
            directories: vec![LOST, Uuid([9; 16])],
            isr: isr.to_vec(),
            leader: 2,
            ..PartitionRecord::default()
        };
        let mut image = Image::default();
        for record in [broker.into(), topic.into(), partition.into()] {
            image.apply(&record, &mut Delta::default()).unwrap();
        }
        image
    }

    // Found by the simulator: a later amendment took the rebuilt replica's eligibility, and an empty log was elected.
    #[test]
    fn a_replica_that_is_rebuilt_between_two_heartbeats_is_not_reported_again() {
        let (in_sync, out_of_sync, mut doubts) =
            (image(&[1, 2], &[]), image(&[2], &[]), Doubts::new(BrokerId(1)));
        assert!(!doubts.may_serve(KEY, partition_in(&in_sync, KEY).unwrap()));
        assert_eq!(doubts.open(&in_sync, |_| false), [KEY]);
        assert!(doubts.may_serve(KEY, partition_in(&out_of_sync, KEY).unwrap()));
        assert_eq!(doubts.open(&in_sync, |_| false), []);

        assert!(!doubts.may_serve(KEY, partition_in(&in_sync, KEY).unwrap()));
        assert_eq!(doubts.open(&in_sync, |_| true), []);
    }

    // Found by the simulator: the replica was rebuilt in `SPARE` and had rejoined the ISR, but the image did not show that yet.
    #[test]
    fn no_replica_is_rebuilt_by_an_image_from_before_a_directory_failure() {
        let place = |registered: &[Uuid], is_spare_online| {
            let slots = [Slot(&[LOST, NEW], true), Slot(&[SPARE], is_spare_online)];
            Doubts::new(BrokerId(1)).place(&image(&[2], registered), KEY, &slots, || false)
        };
        assert_eq!(place(&[SPARE], true), Placement::Rebuild);
        assert_eq!(place(&[SPARE], false), Placement::Wait);
        assert_eq!(place(&[NEW], false), Placement::Rebuild);
    }
}
