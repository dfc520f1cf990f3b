//! The way of an ending's markers to their leaders. Each leader is asked, and asked again, by itself: one that does not
//! answer holds up its own partitions, and those only until the metadata names another.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_network::peers::Lane;
use coordinator::TransactionPartition;
use model::BrokerId;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// After an attempt that left partitions without a marker; then twice that, up to the longest.
pub(super) const FIRST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

pub(super) type Partitions = BTreeSet<TransactionPartition>;

/// Where the markers of a partition go; nowhere while nobody leads it.
pub(super) type Route = Option<(BrokerId, Lane)>;

/// The cluster, as one ending sees it.
pub(super) trait Leaders: Send + Sync + 'static {
    /// Whether this broker still has the ending to carry out.
    fn is_wanted(&self) -> bool;

    /// `None` for a partition that is gone: it needs no marker.
    fn route(&self, partition: &TransactionPartition) -> Option<Route>;

    /// Ends when one of the partitions has another route.
    fn rerouted(&self, partitions: &Partitions, before: Route) -> impl Future<Output = ()> + Send;

    /// Asks once. Yields the partitions that still lack their marker.
    fn write(&self, to: (BrokerId, Lane), partitions: &Partitions)
    -> impl Future<Output = Partitions> + Send;
}

/// The pause after this one.
pub(super) fn longer(pause: Duration) -> Duration {
    LONGEST_PAUSE.min(pause * 2)
}

/// Has markers written for as long as they are wanted. Whether every partition has one, or is gone.
pub(super) async fn mark<L: Leaders>(leaders: &Arc<L>, partitions: Partitions) -> bool {
    let mut attempts = JoinSet::new();
    let mut is_whole = true;
    begin(leaders, &mut attempts, partitions, FIRST_PAUSE);
    while let Some(attempt) = attempts.join_next().await {
        match attempt {
            Ok((left, _)) if left.is_empty() => {}
            Ok((left, pause)) if leaders.is_wanted() => begin(leaders, &mut attempts, left, longer(pause)),
            Ok(_) | Err(_) => is_whole = false,
        }
    }
    is_whole
}

fn begin<L: Leaders>(
    leaders: &Arc<L>,
    attempts: &mut JoinSet<(Partitions, Duration)>,
    partitions: Partitions,
    pause: Duration,
) {
    let mut by_route = BTreeMap::<Route, Partitions>::new();
    for partition in partitions {
        if let Some(route) = leaders.route(&partition) {
            by_route.entry(route).or_default().insert(partition);
        }
    }
    for (route, partitions) in by_route {
        let leaders = leaders.clone();
        attempts.spawn(async move { (attempt(&*leaders, route, partitions, pause).await, pause) });
    }
}

/// Asks, and pauses if that leaves partitions without a marker; yields those. A change of leader ends both.
async fn attempt(
    leaders: &impl Leaders,
    route: Route,
    partitions: Partitions,
    pause: Duration,
) -> Partitions {
    let answer = match route {
        Some(to) => tokio::select! {
            biased;
            left = leaders.write(to, &partitions) => Some(left),
            () = leaders.rerouted(&partitions, route) => None,
        },
        None => None,
    };
    let left = answer.unwrap_or(partitions);
    if !left.is_empty() {
        tokio::select! {
            () = leaders.rerouted(&left, route) => {}
            () = sleep(pause) => {}
        }
    }
    left
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use parking_lot::Mutex;
    use tokio::sync::watch;
    use tokio::time::timeout;

    use super::*;

    const FROZEN: BrokerId = BrokerId(1);
    const SOUND: BrokerId = BrokerId(2);

    /// Two partitions and two brokers. One never answers, the other refuses the first request.
    struct Cluster {
        leaders: watch::Sender<[BrokerId; 2]>,
        has_refused: Mutex<bool>,
        marked: watch::Sender<Vec<i32>>,
    }

    impl Leaders for Cluster {
        fn is_wanted(&self) -> bool {
            true
        }

        fn route(&self, (topic, index): &TransactionPartition) -> Option<Route> {
            let leader = *self.leaders.borrow().get(*index as usize)?;
            Some(Some((leader, Lane::markers(topic, 0))))
        }

        async fn rerouted(&self, partitions: &Partitions, before: Route) {
            let mut changes = self.leaders.subscribe();
            while partitions.iter().all(|it| self.route(it) == Some(before)) {
                changes.changed().await.unwrap();
            }
        }

        async fn write(&self, (leader, _): (BrokerId, Lane), partitions: &Partitions) -> Partitions {
            if leader == FROZEN {
                return pending().await;
            }
            if !std::mem::replace(&mut *self.has_refused.lock(), true) {
                return partitions.clone();
            }
            let indexes = partitions.iter().map(|(_, index)| *index);
            self.marked.send_modify(|marked| marked.extend(indexes));
            Partitions::new()
        }
    }

    #[tokio::test]
    async fn a_frozen_leader_holds_up_its_own_partitions_alone_and_only_while_it_leads() {
        let cluster = Arc::new(Cluster {
            leaders: watch::Sender::new([FROZEN, SOUND]),
            has_refused: Mutex::new(false),
            marked: watch::Sender::default(),
        });
        let fails_over = async {
            let mut marked = cluster.marked.subscribe();
            drop(marked.wait_for(|marked| *marked == [1]).await.unwrap());
            cluster.leaders.send_replace([SOUND; 2]);
        };
        // The third is gone.
        let partitions = (0..3).map(|index| ("t".into(), index)).collect();
        let both = async { tokio::join!(mark(&cluster, partitions), fails_over) };
        assert_eq!(timeout(testkit::PATIENCE, both).await, Ok((true, ())));
        assert_eq!(*cluster.marked.borrow(), [1, 0]);
    }
}
