//! Topics: what there is, and what shall be.

pub mod alter_replica_log_dirs;
pub mod create_partitions;
pub mod create_topics;
pub mod delete_topics;
pub mod describe_log_dirs;
pub mod describe_topic_partitions;
pub mod metadata;
pub(crate) mod quota;

use std::collections::BTreeMap;

use ::metadata::Image;
use ::metadata::image::{Broker, Partition};
use model::{BrokerId, ErrorCode};
use wire::Str;

/// What is said of a topic that a request names twice, whoever asks.
const DUPLICATE: &str = "Duplicate topic name.";

/// Takes the topics out of a request that its sender has no right to. Yields their names, each once, with the error.
fn take_refused<T>(
    topics: &mut Vec<T>,
    name: fn(&T) -> &Str,
    may: impl Fn(&str) -> bool,
) -> BTreeMap<Str, ErrorCode> {
    let mut refused = BTreeMap::new();
    topics.retain(|topic| {
        let name = name(topic);
        if may(name) {
            return true;
        }
        refused
            .entry(name.clone())
            .and_modify(|error| *error = ErrorCode::InvalidRequest)
            .or_insert(ErrorCode::TopicAuthorizationFailed);
        false
    });
    refused
}

fn ids(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|broker| broker.0).collect()
}

/// The cluster as clients of one listener see it.
struct View<'a> {
    image: &'a Image,
    listener: &'a str,
}

impl View<'_> {
    /// A broker that serves on this listener.
    fn broker(&self, id: BrokerId) -> Option<&Broker> {
        let broker = self.image.cluster.broker(id)?;
        (!broker.fenced && broker.endpoint(self.listener).is_some()).then_some(broker)
    }

    /// The leader to tell of, and what is wrong where there is none to tell of.
    fn leader(&self, partition: &Partition, without_listener: ErrorCode) -> (BrokerId, ErrorCode) {
        match partition.leader {
            Some(leader) if self.broker(leader).is_some() => (leader, ErrorCode::None),
            Some(leader)
                if self
                    .image
                    .cluster
                    .broker(leader)
                    .is_some_and(|broker| !broker.fenced) =>
            {
                (BrokerId::NONE, without_listener)
            }
            _ => (BrokerId::NONE, ErrorCode::LeaderNotAvailable),
        }
    }

    /// The replicas that cannot serve: their broker or their directory is not there.
    fn offline_replicas(&self, partition: &Partition) -> Vec<i32> {
        let is_online = |id: BrokerId| self.broker(id).is_some_and(|it| it.has_directory_of(partition));
        partition
            .replicas
            .iter()
            .filter(|id| !is_online(**id))
            .map(|id| id.0)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use ::metadata::{Delta, MetadataRecord};
    use model::Uuid;
    use wire::internal::metadata_log::{BrokerEndpoint, PartitionRecord, RegisterBrokerRecord, TopicRecord};

    use super::*;

    #[test]
    fn a_replica_is_offline_only_if_its_broker_has_registered_other_directories() {
        let (topic_id, own, other) = (Uuid([1; 16]), Uuid([7; 16]), Uuid([8; 16]));
        for (log_dirs, offline) in [(vec![], vec![]), (vec![own], vec![]), (vec![other], vec![1])] {
            let broker = RegisterBrokerRecord {
                broker_id: 1,
                end_points: vec![BrokerEndpoint {
                    name: "PLAINTEXT".into(),
                    ..BrokerEndpoint::default()
                }],
                fenced: false,
                log_dirs,
                ..RegisterBrokerRecord::default()
            };
            let name = "t".into();
            let partition = PartitionRecord {
                partition_id: 0,
                topic_id,
                replicas: vec![1],
                isr: vec![1],
                leader: 1,
                directories: vec![own],
                ..PartitionRecord::default()
            };
            let records: [MetadataRecord; 3] = [
                broker.into(),
                TopicRecord { name, topic_id }.into(),
                partition.into(),
            ];
            let mut image = Image::default();
            for record in &records {
                image.apply(record, &mut Delta::default()).unwrap();
            }
            let view = View {
                image: &image,
                listener: "PLAINTEXT",
            };
            let (.., partition) = image.topics.partitions().next().unwrap();
            assert_eq!(view.offline_replicas(partition), offline);
        }
    }
}
