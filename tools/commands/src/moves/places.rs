//! The log directories of a plan, and the requests that change them.

use std::collections::BTreeMap;

use client::{Client, ClientError};
use model::{ErrorCode, TopicPartition};
use views::moves::{Dirs, Disks};

use super::plan::Plan;

/// What the brokers for which a plan names directories have of its partitions.
pub async fn disks_of(client: &Client, plan: &Plan) -> Result<Disks, ClientError> {
    let brokers = plan.dirs.keys().map(|(broker, _)| *broker).collect();
    Disks::of(client, &brokers, Some(&plan.partitions())).await
}

/// Asks brokers to move replicas to directories; takes out of `pending`, and returns, those that have begun to. What
/// stays is of brokers that do not have the replica yet.
pub async fn send_to_dirs(client: &Client, pending: &mut Dirs) -> Result<Dirs, ClientError> {
    let mut by_broker: BTreeMap<i32, BTreeMap<TopicPartition, String>> = BTreeMap::new();
    for ((broker, partition), path) in pending.iter() {
        by_broker
            .entry(*broker)
            .or_default()
            .insert(partition.clone(), path.clone());
    }
    let mut begun = Dirs::new();
    for (broker, paths) in by_broker {
        for (partition, outcome) in client.alter_replica_log_dirs(broker, &paths).await? {
            match outcome {
                Ok(()) => begun.extend(pending.remove_entry(&(broker, partition))),
                Err(error) if error.code == ErrorCode::ReplicaNotAvailable => {}
                Err(error) => {
                    let what = format!("Failed to alter dir for {partition}-{broker}").into();
                    return Err(ClientError::Broker { what, error });
                }
            }
        }
    }
    Ok(begun)
}
