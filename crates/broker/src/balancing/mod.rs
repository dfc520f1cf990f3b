//! The balancer's thread (`docs/design/operations.md`): on one broker of the cluster it asks `core/balancer` what is
//! to move, and has that done by the requests that an operator would send.
//!
//! All that has to last is in the metadata. What the thread remembers saves time, and any broker can begin without it.

mod acting;
mod by_hand;
mod looking;
mod round;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use broker_api::dispatch::Node;
use metadata::Image;
use tokio::runtime::Builder;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use round::{Next, Rounds};

/// Between two rounds at least: moves that end together are replaced together.
const BREATH: Duration = Duration::from_millis(100);
/// After a round in which a request failed.
const BACK_OFF: Duration = Duration::from_secs(2);
/// Between two rounds at most while something is under way: copies between directories do not show in the metadata.
const WHILE_WORKING: Duration = Duration::from_secs(1);
/// The same while nothing is.
const WHILE_RESTING: Duration = Duration::from_secs(10);

/// The thread.
pub(crate) struct Balancing {
    stop: oneshot::Sender<()>,
    thread: JoinHandle<()>,
}

impl Balancing {
    /// Starts it, for a broker that serves.
    pub(crate) fn start(node: &Arc<Node>) -> std::io::Result<Balancing> {
        let (stop, stopped) = oneshot::channel::<()>();
        let (node, runtime) = (node.clone(), Builder::new_current_thread().enable_time().build()?);
        let work = move || {
            runtime.block_on(async {
                tokio::select! {
                    _ = stopped => {}
                    () = run(&node) => {}
                }
            });
        };
        let thread = std::thread::Builder::new().name("balancer".to_owned());
        let thread = thread.spawn(move || {
            if catch_unwind(AssertUnwindSafe(work)).is_err() {
                tracing::error!(
                    "the balancer panicked; balancing and draining are disabled until this broker restarts; \
                     this is a bug, please report it"
                );
            }
        })?;
        Ok(Balancing { stop, thread })
    }

    /// Ends it, wherever it is. Moves that it has begun go on.
    pub(crate) fn stop(self) {
        drop(self.stop);
        // A panic has been told of.
        let _ = self.thread.join();
    }
}

/// Whether this broker balances: of those of ours that serve it has the lowest id.
pub(crate) fn is_chosen(node: &Node, image: &Image) -> bool {
    let brokers = image.cluster.brokers();
    let able = brokers.filter(|broker| broker.is_active() && broker.tells_durable_end());
    able.map(|broker| broker.id).min() == Some(node.config.node_id)
}

async fn run(node: &Arc<Node>) {
    loop {
        node.metadata.wait_for(|image| is_chosen(node, image)).await;
        let mut rounds = Rounds::new(node.clone());
        loop {
            let seen = node.metadata.image();
            if !is_chosen(node, &seen) {
                break;
            }
            let next = rounds.next(&seen).await;
            pause(node, seen, next).await;
        }
        node.metrics.balancing.rest();
    }
}

/// Waits until another round may find something to do.
async fn pause(node: &Node, seen: Arc<Image>, next: Next) {
    let is_working = next == Next::Working;
    let (cluster, configs) = (seen.cluster.clone(), seen.configs.clone());
    let topics = is_working.then(|| seen.topics.clone());
    drop(seen);
    let changed = node.metadata.wait_for(|now| {
        !Arc::ptr_eq(&now.cluster, &cluster)
            || !Arc::ptr_eq(&now.configs, &configs)
            || topics.as_ref().is_some_and(|it| !Arc::ptr_eq(&now.topics, it))
    });
    match next {
        Next::Failed => sleep(BACK_OFF).await,
        Next::Working => drop(timeout(WHILE_WORKING, changed).await),
        Next::Resting => drop(timeout(WHILE_RESTING, changed).await),
        Next::Alone => drop(changed.await),
    }
    sleep(BREATH).await;
}
