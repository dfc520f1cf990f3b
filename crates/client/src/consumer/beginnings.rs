//! Where to begin in partitions that have no offset yet: where the group was, or else at an end or a time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use model::TopicPartition;

use super::commits::{Identity, PendingCommit};
use super::positions::{Place, Position};
use crate::admin::OffsetSpec;
use crate::client::Client;
use crate::config::{ConsumerConfig, OffsetReset};
use crate::error::{ClientError, without_leader};
use crate::metadata::Metadata;

/// What was found, and what was not.
#[derive(Debug, Default)]
pub(crate) struct Beginnings {
    /// By partition: the serial number of the position it was looked up for, and the place.
    pub(crate) places: BTreeMap<TopicPartition, (u64, Place)>,
    /// Why all of it failed, or what asking again would not change.
    pub(crate) failure: Option<ClientError>,
    /// Partitions that have no answer for now, and why.
    pub(crate) unreadable: BTreeMap<TopicPartition, ClientError>,
    /// As of the lookup: it has the ids of the topics.
    pub(crate) metadata: Arc<Metadata>,
}

/// Looks up the places of these positions. The group is asked once the consumer's `last_commit` has ended.
pub(crate) async fn find(
    client: Client,
    config: ConsumerConfig,
    identity: Option<Identity>,
    last_commit: PendingCommit,
    unknown: BTreeMap<TopicPartition, Position>,
) -> Result<Beginnings, ClientError> {
    let mut found = Beginnings::default();
    let of_group = unknown.iter().filter(|(_, it)| it.place == Place::Committed);
    let of_group: Vec<TopicPartition> = of_group.map(|(it, _)| it.clone()).collect();
    let committed = match identity {
        Some(identity) if !of_group.is_empty() => {
            // A failure is in the log, and means that some records are read again.
            let _ = last_commit.await;
            identity.fetch(&client, &of_group).await?
        }
        _ => BTreeMap::new(),
    };
    let (mut at_ends, mut at_times) = (BTreeMap::new(), BTreeMap::new());
    for (partition, position) in &unknown {
        let end = match (position.place, committed.get(partition)) {
            (Place::Committed, Some(committed)) => {
                let place = Place::At {
                    offset: committed.offset,
                    leader_epoch: committed.leader_epoch,
                };
                found.places.insert(partition.clone(), (position.serial, place));
                continue;
            }
            (Place::End(end), _) => end,
            (Place::Time(timestamp), _) => {
                at_times.insert(partition.clone(), OffsetSpec::Timestamp(timestamp));
                OffsetReset::Latest
            }
            _ => config.auto_offset_reset,
        };
        match end {
            OffsetReset::Earliest => at_ends.insert(partition.clone(), OffsetSpec::Earliest),
            OffsetReset::Latest => at_ends.insert(partition.clone(), OffsetSpec::Latest),
            OffsetReset::ByDuration(age) => {
                at_times.insert(partition.clone(), OffsetSpec::Timestamp(timestamp_before(age)));
                at_ends.insert(partition.clone(), OffsetSpec::Latest)
            }
            OffsetReset::None => {
                found.failure = Some(ClientError::refused(format!(
                    "no initial offset for {partition}, and auto.offset.reset is `none`"
                )));
                continue;
            }
        };
    }
    let mut ends = found.list(&client, &config, &at_ends).await;
    // The end is asked for first: a record that comes between the two questions is not passed over.
    at_times.retain(|partition, _| ends.contains_key(partition));
    let times = found.list(&client, &config, &at_times).await;
    ends.retain(|partition, _| !at_times.contains_key(partition) || times.contains_key(partition));
    for (partition, end) in ends {
        let place = Place::At {
            offset: times.get(&partition).copied().flatten().or(end).unwrap_or(0),
            leader_epoch: -1,
        };
        if let Some(position) = unknown.get(&partition) {
            found.places.insert(partition, (position.serial, place));
        }
    }
    found.metadata = client.metadata();
    Ok(found)
}

impl Beginnings {
    /// The offsets that can be had now; of the others it notes why not. One partition that has no leader does not hold up
    /// the others: who asked looks again for it.
    async fn list(
        &mut self,
        client: &Client,
        config: &ConsumerConfig,
        wanted: &BTreeMap<TopicPartition, OffsetSpec>,
    ) -> BTreeMap<TopicPartition, Option<i64>> {
        let mut offsets = BTreeMap::new();
        if wanted.is_empty() {
            return offsets;
        }
        let listed = client.list_offsets_once(wanted, config.isolation_level).await;
        for partition in wanted.keys().cloned() {
            // Also of a leader that is dead, or silent about it, the partition has to tell: else no other is looked for.
            let outcome = match listed.as_ref().map(|listed| listed.get(&partition)) {
                Ok(Some(outcome)) => outcome.clone().map_err(|error| {
                    ClientError::broker(format!("resetting the offset of {partition}"), error)
                }),
                Ok(None) => Err(without_leader()),
                Err(error) => Err(error.clone()),
            };
            match outcome {
                Ok(found) => {
                    offsets.insert(partition, found.offset);
                }
                Err(error) if error.is_retriable() => {
                    self.unreadable.insert(partition, error);
                }
                Err(error) => {
                    self.failure.get_or_insert(error);
                }
            }
        }
        offsets
    }
}

/// The timestamp of a record that is so old now.
fn timestamp_before(age: Duration) -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(now.saturating_sub(age).as_millis()).unwrap_or(i64::MAX)
}
