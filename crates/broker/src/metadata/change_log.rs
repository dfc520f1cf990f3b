//! Logs fencing, leader changes and ISR changes, so that a failover can be reconstructed from any node's log.

use metadata::{Delta, Image};
use model::{BrokerId, counted};

/// Further partitions of one change are only counted: logging must not slow a large failover.
const PARTITION_LINES_MAX: usize = 50;

/// Logs how `now` differs from `before`.
pub(super) fn log_changes(before: &Image, now: &Image, delta: &Delta) {
    for id in &delta.brokers {
        log_broker(before, now, *id);
    }
    log_partitions(before, now, delta);
}

fn log_broker(before: &Image, now: &Image, id: BrokerId) {
    let was_active = before.cluster.broker(id).is_some_and(|it| !it.fenced);
    match now.cluster.broker(id) {
        None => tracing::info!("broker {id} unregistered"),
        Some(broker) if broker.fenced != was_active => {}
        Some(broker) if !broker.fenced => tracing::info!("broker {id} unfenced"),
        Some(broker) if broker.in_controlled_shutdown => {
            tracing::info!("broker {id} fenced after a controlled shutdown")
        }
        Some(_) => tracing::warn!(
            "broker {id} fenced: no heartbeat within broker.session.timeout.ms, or at its own request"
        ),
    }
}

fn log_partitions(before: &Image, now: &Image, delta: &Delta) {
    let ids = |brokers: &[BrokerId]| Vec::from_iter(brokers.iter().map(|it| it.0));
    let (mut changed, mut leaders, mut offline, mut under_replicated) = (0, 0, 0, 0);
    for (id, change) in &delta.topics {
        let Some((old, new)) = before.topics.by_id(*id).zip(now.topics.by_id(*id)) else {
            continue;
        };
        for index in &change.partitions {
            let states = old.partition(*index).zip(new.partition(*index));
            let Some((old, new)) =
                states.filter(|(old, new)| (old.leader, &old.isr) != (new.leader, &new.isr))
            else {
                continue;
            };
            changed += 1;
            leaders += usize::from(old.leader != new.leader);
            offline += usize::from(new.leader.is_none());
            under_replicated += usize::from(new.isr.len() + new.adding_replicas.len() < new.replicas.len());
            if changed <= PARTITION_LINES_MAX {
                let [from, to] = [old, new].map(|it| it.leader.unwrap_or(BrokerId::NONE));
                tracing::info!(
                    "{}-{index}: leader {from} -> {to}, epoch {}, ISR {:?} -> {:?}",
                    change.name,
                    new.leader_epoch.0,
                    ids(&old.isr),
                    ids(&new.isr)
                );
            }
        }
    }
    if changed > 1 {
        tracing::info!(
            "{changed} partitions changed leader or ISR: {}, {under_replicated} under-replicated, {offline} offline",
            counted(leaders, "leader change")
        );
    }
}
