//! Where the replicas of new partitions go when nobody says.
//!
//! Brokers and partitions are sorted, partitions counted on through the whole cluster: partition i is led by broker i modulo
//! n, and replica j lies on broker i + j. Where brokers name their racks, the same happens with racks first: the leaders
//! of consecutive partitions are in consecutive racks, the replicas of a partition in as many racks as it can have, and
//! within a rack its brokers take turns. Brokers that do not serve come last and never lead.

use std::collections::BTreeMap;

use metadata::image::{Broker, Cluster};
use model::BrokerId;

use crate::error::TopicError;

/// The brokers of one rack, sorted.
#[derive(Debug, Default)]
struct Rack {
    active: Vec<BrokerId>,
    inactive: Vec<BrokerId>,
}

impl Rack {
    /// The next broker in turn that does not hold the partition yet, one that serves if there is any.
    fn next(&self, turn: usize, taken: &[BrokerId]) -> Option<BrokerId> {
        [&self.active, &self.inactive].into_iter().find_map(|brokers| {
            let start = turn.checked_rem(brokers.len())?;
            let (before, from_start) = brokers.split_at(start);
            let in_turn = from_start.iter().chain(before);
            in_turn.copied().find(|broker| !taken.contains(broker))
        })
    }
}

/// Whether new replicas have a place there: it may be about to stop, or have closed all its directories to them.
fn takes_replicas(broker: &Broker) -> bool {
    let stops = !broker.fenced && broker.in_controlled_shutdown;
    !stops && broker.has_open_dir()
}

/// Chooses the replicas of `count` partitions with `replication_factor` replicas each, where the cluster has `present`
/// partitions already.
pub(crate) fn place(
    cluster: &Cluster,
    present: usize,
    count: usize,
    replication_factor: usize,
) -> Result<Vec<Vec<BrokerId>>, TopicError> {
    let mut by_rack = BTreeMap::<_, Rack>::new();
    for broker in cluster.brokers().filter(|broker| takes_replicas(broker)) {
        let rack = by_rack.entry(&broker.rack).or_default();
        if broker.is_active() {
            rack.active.push(broker.id);
        } else {
            rack.inactive.push(broker.id);
        }
    }
    // Racks in which nobody can lead come last.
    let (mut racks, without_leader): (Vec<Rack>, Vec<Rack>) =
        by_rack.into_values().partition(|rack| !rack.active.is_empty());
    let leading = racks.len();
    racks.extend(without_leader);
    if leading == 0 {
        return Err(TopicError::all_inactive(replication_factor));
    }
    let brokers: usize = racks
        .iter()
        .map(|rack| rack.active.len() + rack.inactive.len())
        .sum();
    if replication_factor > brokers {
        return Err(TopicError::ReplicationFactor(format!(
            "Unable to replicate the partition {replication_factor} time(s): The target replication factor of \
             {replication_factor} cannot be reached because only {brokers} broker(s) are registered."
        )));
    }
    let partitions = (present..).take(count);
    Ok(partitions
        .map(|index| replicas(&racks, (index % leading, index / leading), replication_factor))
        .collect())
}

/// The replicas of a partition whose leader is in the rack `first`, which has led `round` partitions before.
fn replicas(racks: &[Rack], (first, round): (usize, usize), replication_factor: usize) -> Vec<BrokerId> {
    let mut chosen = Vec::new();
    let around = racks.iter().cycle().skip(first);
    // A rack more on, a broker more on: the leaders of a rack do not share all their followers. A rack that is used up is
    // passed over; there are enough brokers in all.
    for (step, rack) in around.enumerate() {
        if chosen.len() >= replication_factor {
            break;
        }
        chosen.extend(rack.next(round + step, &chosen));
    }
    chosen
}

#[cfg(test)]
mod tests {
    use metadata::image::Image;
    use metadata::{Delta, MetadataRecord};
    use wire::internal::metadata_log::RegisterBrokerRecord;

    use super::*;

    /// Brokers numbered from 0 on, each in its rack; those after the first `active` ones are fenced.
    fn cluster_in(racks: &[&str], active: i32) -> Cluster {
        let mut image = Image::default();
        for (broker_id, rack) in (0..).zip(racks) {
            let record = RegisterBrokerRecord {
                broker_id,
                fenced: broker_id >= active,
                rack: (!rack.is_empty()).then(|| (*rack).into()),
                ..Default::default()
            };
            image
                .apply(&MetadataRecord::from(record), &mut Delta::default())
                .unwrap();
        }
        (*image.cluster).clone()
    }

    fn cluster(active: i32, fenced: i32) -> Cluster {
        cluster_in(&vec![""; (active + fenced) as usize], active)
    }

    fn placed(cluster: &Cluster, present: usize, count: usize, replication_factor: usize) -> Vec<Vec<i32>> {
        let partitions = place(cluster, present, count, replication_factor).unwrap();
        partitions
            .iter()
            .map(|replicas| replicas.iter().map(|broker| broker.0).collect())
            .collect()
    }

    #[test]
    fn partition_i_is_led_by_broker_i_and_replica_j_lies_on_broker_i_plus_j() {
        let three = cluster(3, 0);
        assert_eq!(placed(&three, 0, 4, 2), [[0, 1], [1, 2], [2, 0], [0, 1]]);
        assert_eq!(placed(&cluster(1, 0), 0, 3, 1), [[0], [0], [0]]);
        // Topics of one partition do not all lie on the first broker.
        assert_eq!(placed(&three, 4, 1, 3), [[1, 2, 0]]);
    }

    #[test]
    fn leaders_and_followers_are_spread_evenly_over_brokers_and_racks() {
        let layouts: [&[&str]; 5] = [
            &["", "", "", "", ""],
            &["a", "b", "c"],
            &["a", "a", "b", "b", "c", "c"],
            &["a", "b", "a", "b"],
            &["a", "a", "a", "b", "b", "b"],
        ];
        for racks in layouts {
            let brokers = racks.len();
            for replication_factor in 1..=brokers.min(3) {
                let count = brokers * 6;
                let mut leads = BTreeMap::<i32, usize>::new();
                let mut holds = BTreeMap::<i32, usize>::new();
                let distinct_racks = racks.iter().collect::<std::collections::BTreeSet<_>>().len();
                for replicas in placed(&cluster_in(racks, brokers as i32), 0, count, replication_factor) {
                    *leads.entry(replicas[0]).or_default() += 1;
                    let distinct: std::collections::BTreeSet<_> = replicas.iter().collect();
                    let used: std::collections::BTreeSet<_> =
                        replicas.iter().map(|broker| racks[*broker as usize]).collect();
                    assert_eq!(distinct.len(), replication_factor, "{replicas:?}");
                    assert_eq!(used.len(), replication_factor.min(distinct_racks), "{replicas:?}");
                    replicas
                        .iter()
                        .for_each(|broker| *holds.entry(*broker).or_default() += 1);
                }
                assert!(leads.values().all(|count| *count == 6), "{racks:?} {leads:?}");
                let most = holds.values().max().unwrap() - holds.values().min().unwrap();
                assert!(holds.len() == brokers && most <= 6, "{racks:?} {holds:?}");
            }
        }
    }

    #[test]
    fn a_fenced_broker_never_leads_and_is_taken_only_when_needed() {
        let two_of_three = placed(&cluster(2, 1), 0, 6, 2);
        assert!(two_of_three.iter().flatten().all(|broker| *broker < 2));
        let all = placed(&cluster(2, 1), 0, 6, 3);
        assert!(all.iter().all(|replicas| replicas[2] == 2), "{all:?}");
        let alone_in_its_rack = placed(&cluster_in(&["a", "a", "b"], 2), 0, 6, 2);
        assert!(alone_in_its_rack.iter().all(|replicas| replicas[0] < 2));
    }

    #[test]
    fn more_replicas_than_brokers_cannot_be_had() {
        let error = place(&cluster(2, 1), 0, 1, 4).unwrap_err();
        assert!(
            error.to_string().contains("only 3 broker(s) are registered"),
            "{error}"
        );
        let error = place(&cluster(0, 1), 0, 1, 1).unwrap_err();
        assert!(error.to_string().contains("fenced"), "{error}");
        assert_eq!(error.code(), model::ErrorCode::InvalidReplicationFactor);
    }
}
