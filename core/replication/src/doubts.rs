//! When a replica that has lost records with its log directory may be served again (`docs/design/operations.md`).

use metadata::image::Partition;
use model::{BrokerId, LeaderEpoch};

/// Whether somebody may count on what a replica had, which was in use until an epoch: it is in sync or eligible (M15), or
/// its leader may remember it (M5).
pub fn is_counted_on(partition: &Partition, node: BrokerId, used_until: Option<LeaderEpoch>) -> bool {
    if partition.replicas.len() < 2 || !partition.replicas.contains(&node) {
        return false;
    }
    let is_remembered = match partition.leader {
        // The epoch may have risen before the controller heard of the failure.
        Some(_) if partition.isr.contains(&node) => true,
        Some(_) => used_until.is_some_and(|epoch| partition.leader_epoch <= epoch),
        // Without eligible replicas the in-sync set says who may lead again; its last member never leaves it.
        None => partition.isr.len() > 1 && partition.isr.contains(&node),
    };
    is_remembered || partition.eligible_leader_replicas.contains(&node)
}

#[cfg(test)]
mod tests {
    use metadata::image::LeaderRecovery;

    use super::*;

    const NODE: BrokerId = BrokerId(1);

    /// Replicas 1 to 3, in leader epoch 5.
    fn partition(leader: Option<i32>, isr: &[i32], eligible: &[i32]) -> Partition {
        let ids = |ids: &[i32]| -> Vec<BrokerId> { ids.iter().copied().map(BrokerId).collect() };
        Partition {
            replicas: ids(&[1, 2, 3]),
            directories: Vec::new(),
            isr: ids(isr),
            removing_replicas: Vec::new(),
            adding_replicas: Vec::new(),
            eligible_leader_replicas: ids(eligible),
            last_known_elr: Vec::new(),
            leader: leader.map(BrokerId),
            leader_recovery: LeaderRecovery::Recovered,
            leader_epoch: LeaderEpoch(5),
            partition_epoch: 9,
        }
    }

    #[test]
    fn a_replica_is_counted_on_while_it_is_eligible_or_its_leader_may_remember_it() {
        let counted =
            |it: &Partition| [None, Some(4), Some(5)].map(|at| is_counted_on(it, NODE, at.map(LeaderEpoch)));
        assert_eq!(counted(&partition(Some(2), &[2, 3], &[])), [false, false, true]);
        assert_eq!(counted(&partition(Some(2), &[1, 2], &[])), [true; 3]);
        assert_eq!(counted(&partition(Some(2), &[2], &[1])), [true; 3]);
        assert_eq!(counted(&partition(None, &[], &[1, 2])), [true; 3]);
        assert_eq!(counted(&partition(None, &[1, 2], &[])), [true; 3]);
        assert_eq!(counted(&partition(None, &[], &[2])), [false; 3]);
    }
}
