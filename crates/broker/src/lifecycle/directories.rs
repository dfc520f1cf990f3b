//! What the controller is told of log directories beyond what a heartbeat says: that one is back, and which replicas have
//! less than they had (`docs/design/operations.md`).
//!
//! Both go in a registration of the same process, which keeps its epoch with our controllers and with Apache Kafka's. What is
//! sent follows from how the metadata differs from the directories, so a request that is lost or late is made up for.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broker_api::dispatch::Node;
use broker_cluster::metadata::registration;
use broker_runtime::log_limit::LogLimit;
use metadata::Image;
use model::{BrokerEpoch, Uuid};
use tokio::time::Instant;
use wire::messages::broker_registration::BrokerRegistrationRequest;

use super::QUESTION;

/// After so long a controller that did nothing about doubts is told of the same ones again: it may be another by then.
const DOUBTS_AGAIN: Duration = Duration::from_secs(60);
static FAILURES: LogLimit = LogLimit::new();

/// See the module.
pub(super) struct Amendments {
    /// What this process has registered with.
    registration: BrokerRegistrationRequest,
    /// The doubts that a controller has heard last, and when.
    doubted: Option<(Vec<(Uuid, i32)>, Instant)>,
    /// Directories that are back, and may hold partitions that nobody leads.
    returned: BTreeSet<Uuid>,
}

impl Amendments {
    pub(super) fn new(registration: BrokerRegistrationRequest) -> Amendments {
        Amendments {
            registration,
            doubted: None,
            returned: BTreeSet::new(),
        }
    }

    /// Tells what the metadata does not show yet.
    pub(super) async fn tell(&mut self, node: &Arc<Node>, epoch: BrokerEpoch) {
        let image = node.metadata.image();
        // Without its registration this would be a new one.
        let broker = image.cluster.broker(node.config.node_id);
        let Some(broker) = broker.filter(|it| it.epoch == epoch && !it.log_dirs.is_empty()) else {
            return;
        };
        let working = node.replicas().working_dirs();
        let (known, back): (Vec<Uuid>, Vec<Uuid>) = working
            .iter()
            .copied()
            .partition(|id| broker.log_dirs.contains(id));
        // The heartbeat comes first: Apache Kafka moves no leader for a directory that a registration merely leaves out.
        if !known.is_empty() && known.len() < broker.log_dirs.len() {
            return;
        }
        let doubts = node.replicas().open_doubts(&image);
        let is_told =
            |(told, at): &(Vec<(Uuid, i32)>, Instant)| *told == doubts && at.elapsed() < DOUBTS_AGAIN;
        if doubts.is_empty() {
            self.doubted = None;
        }
        let has_doubts = !doubts.is_empty() && !self.doubted.as_ref().is_some_and(is_told);
        if has_doubts || !back.is_empty() {
            self.returned.extend(back);
            let request = registration::amended(&self.registration, epoch, working, &doubts);
            match node.cluster.ask_controller(QUESTION, |_| request).await {
                Ok(response) if response.error_code == 0 => self.doubted = Some((doubts, Instant::now())),
                Ok(response) => tell_failure(&format!("error {}", response.error_code)),
                Err(error) => tell_failure(&error.to_string()),
            }
        } else if !self.returned.is_empty() && ask_for_leaders(node, epoch, &image, &self.returned).await {
            self.returned.clear();
        }
    }
}

fn tell_failure(failure: &str) {
    if let Some(left_out) = FAILURES.permit() {
        tracing::warn!(
            left_out,
            "cannot report a log directory change to the controller: {failure}; retrying"
        );
    }
}

/// Apache Kafka's controller elects nobody for a directory that is back, but does when it is told where a replica lies. Whether
/// that is done.
async fn ask_for_leaders(node: &Arc<Node>, epoch: BrokerEpoch, image: &Image, dirs: &BTreeSet<Uuid>) -> bool {
    let id = node.config.node_id;
    let mut places = Vec::new();
    for (topic, index, partition) in image.topics.partitions() {
        let dir = partition.directory_of(id).filter(|dir| dirs.contains(dir));
        if let Some(dir) = dir.filter(|_| partition.leader.is_none()) {
            places.push(((topic.id, index), dir));
        }
    }
    tell_places(node, epoch, &places).await.is_ok()
}

/// Tells in which directories replicas lie, if there are any; why the controller does not know it then.
pub(super) async fn tell_places(
    node: &Arc<Node>,
    epoch: BrokerEpoch,
    places: &[((Uuid, i32), Uuid)],
) -> Result<(), String> {
    if places.is_empty() {
        return Ok(());
    }
    let request = registration::places(node.config.node_id, epoch, places);
    let answer = node.cluster.ask_controller(QUESTION, |_| request).await;
    match answer.map_err(|error| error.to_string())?.error_code {
        0 => Ok(()),
        code => Err(format!("error {code}")),
    }
}
