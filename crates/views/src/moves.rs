//! Where partitions lie, and the moves that run: how far each is, and what holds it up. Changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{
    Client, ClientError, ConfigDetail, ConfigResource, LogDirDescription, PartitionDescription, Reassignment,
    ReplicaOnDisk,
};
use futures_util::future::join_all;
use model::{TopicPartition, byte_size};
use tokio::time::timeout;

use crate::asking::{MOMENT, ids};
use crate::partitions::{described, topics_of};
use crate::{DirMove, Move, Throttle, settings};

/// A directory for each of some replicas.
pub type Dirs = BTreeMap<(i32, TopicPartition), String>;

/// The settings of a broker that limit its moves from and to others.
pub const BETWEEN_BROKERS: [&str; 3] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "reassignment.max.bytes.per.second",
];

/// Those that limit the moves among its log directories.
pub const BETWEEN_DIRS: [&str; 1] = ["replica.alter.log.dirs.io.max.bytes.per.second"];

/// For how long a broker is waited for that is to tell of its disks.
const DISKS: Duration = Duration::from_secs(10);

/// The partitions that move to other brokers.
pub type Reassignments = BTreeMap<TopicPartition, Reassignment>;

/// The partitions that move, as a side note: none for who may not know, or where the cluster cannot tell at present.
pub async fn reassignments_if_told(client: &Client) -> Reassignments {
    let told = timeout(MOMENT, client.list_partition_reassignments(None)).await;
    told.ok().and_then(Result::ok).unwrap_or_default()
}

/// How many copies a partition has of its own: those that a move adds do not count yet. The move may have ended
/// between the two questions.
pub fn copies(partition: &PartitionDescription, moving: Option<&Reassignment>) -> usize {
    match moving {
        Some(moving) if moving.replicas.len() == partition.replicas.len() => moving.origin().len(),
        _ => partition.replicas.len(),
    }
}

/// The brokers that serve.
pub async fn serving(client: &Client) -> Result<BTreeSet<i32>, ClientError> {
    let nodes = client.describe_cluster().await?.nodes;
    Ok(nodes
        .iter()
        .filter(|it| !it.is_fenced)
        .map(|it| it.broker.id)
        .collect())
}

/// The log directories of those brokers that answered.
#[derive(Debug, Default)]
pub struct Disks(pub BTreeMap<i32, Vec<LogDirDescription>>);

/// A log, and the directory that it lies in.
pub type Lying<'a> = (&'a LogDirDescription, &'a ReplicaOnDisk);

impl Disks {
    /// Asks brokers for some partitions, or for all. One that cannot be reached is left out.
    pub async fn of(
        client: &Client,
        brokers: &BTreeSet<i32>,
        partitions: Option<&[TopicPartition]>,
    ) -> Result<Disks, ClientError> {
        let mut disks = Disks::default();
        for broker in brokers.iter().copied() {
            let asking = async {
                match partitions {
                    Some(partitions) => client.describe_log_dirs_of(broker, partitions).await,
                    None => client.describe_log_dirs(broker).await,
                }
            };
            match timeout(DISKS, asking).await {
                Ok(Ok(dirs)) => {
                    disks.0.insert(broker, dirs);
                }
                Ok(Err(error)) if !error.is_retriable() => return Err(error),
                Ok(Err(_)) | Err(_) => {}
            }
        }
        Ok(disks)
    }

    /// The replica that a broker serves.
    pub fn current(&self, broker: i32, partition: &TopicPartition) -> Option<Lying<'_>> {
        self.logs(broker, partition)
            .into_iter()
            .find(|(_, log)| !log.is_future)
    }

    /// The copy of it that is being made in another directory.
    pub fn future(&self, broker: i32, partition: &TopicPartition) -> Option<Lying<'_>> {
        self.logs(broker, partition)
            .into_iter()
            .find(|(_, log)| log.is_future)
    }

    /// All replicas of which such a copy is being made, with the directories that they are still in.
    pub fn leaving(&self) -> Dirs {
        let mut leaving = Dirs::new();
        for (broker, dirs) in &self.0 {
            for log in dirs
                .iter()
                .flat_map(|dir| &dir.replicas)
                .filter(|log| log.is_future)
            {
                if let Some((dir, _)) = self.current(*broker, &log.partition) {
                    leaving.insert((*broker, log.partition.clone()), dir.path.clone());
                }
            }
        }
        leaving
    }

    fn logs(&self, broker: i32, partition: &TopicPartition) -> Vec<Lying<'_>> {
        let mut logs = Vec::new();
        for dir in self.0.get(&broker).into_iter().flatten() {
            if let Ok(place) = dir.replicas.binary_search_by(|log| log.partition.cmp(partition)) {
                logs.push((dir, &dir.replicas[place]));
            }
        }
        logs
    }
}

/// What is under way of one partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Moving {
    pub brokers: Option<Reassignment>,
    pub dirs: Vec<DirMove>,
    pub copied: u64,
    /// Of all new copies together.
    pub bytes: u64,
    /// Why it cannot end as things are.
    pub obstacle: Option<String>,
}

/// What is under way, by partition.
pub type Moves = BTreeMap<TopicPartition, Moving>;

/// The moves of some partitions, or of all.
pub async fn look(client: &Client, among: Option<&[TopicPartition]>) -> Result<Moves, ClientError> {
    let reassignments = client.list_partition_reassignments(among).await?;
    let serving = serving(client).await?;
    let disks = Disks::of(client, &serving, among).await?;
    seen(client, reassignments, &serving, &disks).await
}

/// The same from what brokers have told already.
pub(crate) async fn seen(
    client: &Client,
    reassignments: Reassignments,
    serving: &BTreeSet<i32>,
    disks: &Disks,
) -> Result<Moves, ClientError> {
    let moving: Vec<TopicPartition> = reassignments.keys().cloned().collect();
    let states = described(client, topics_of(&moving)).await?;
    let mut moves = Moves::new();
    for (partition, reassignment) in reassignments {
        let mut it = Moving::default();
        if let Some(state) = states.get(&partition) {
            let sight = Sight {
                partition: &partition,
                state,
                serving,
                disks,
            };
            (it.copied, it.bytes) = sight.progress(&reassignment);
            it.obstacle = sight.obstacle(&reassignment);
        }
        it.brokers = Some(reassignment);
        moves.insert(partition, it);
    }
    for ((broker, partition), from) in disks.leaving() {
        let (Some((_, log)), Some((dir, copy))) = (
            disks.current(broker, &partition),
            disks.future(broker, &partition),
        ) else {
            continue;
        };
        let it = moves.entry(partition).or_default();
        it.bytes += bytes(log.bytes);
        it.copied += bytes(copy.bytes.min(log.bytes));
        if dir.usable_bytes.is_some_and(|free| free < log.bytes - copy.bytes) {
            it.obstacle = Some(format!(
                "not enough disk space in {} on broker {broker}",
                dir.path
            ));
        }
        let to = dir.path.clone();
        it.dirs.push(DirMove { broker, from, to });
    }
    Ok(moves)
}

fn bytes(told: i64) -> u64 {
    u64::try_from(told).unwrap_or(0)
}

/// What is known of a partition that moves to other brokers.
struct Sight<'a> {
    partition: &'a TopicPartition,
    state: &'a PartitionDescription,
    serving: &'a BTreeSet<i32>,
    disks: &'a Disks,
}

impl Sight<'_> {
    fn size_on(&self, broker: i32) -> u64 {
        let lying = self.disks.current(broker, self.partition);
        lying.map_or(0, |(_, log)| bytes(log.bytes))
    }

    fn whole(&self) -> u64 {
        let sizes = self.state.isr.iter().map(|broker| self.size_on(*broker));
        sizes.max().unwrap_or(0)
    }

    /// The bytes that are copied, and those that have to be.
    fn progress(&self, moving: &Reassignment) -> (u64, u64) {
        let whole = self.whole();
        let copied = moving.adding.iter().map(|id| match self.state.isr.contains(id) {
            true => whole,
            false => self.size_on(*id).min(whole),
        });
        (copied.sum(), whole * moving.adding.len() as u64)
    }

    fn obstacle(&self, moving: &Reassignment) -> Option<String> {
        if self.state.leader.is_none() {
            return Some(format!(
                "the partition has no leader to replicate from; start a broker that hosts it (ids {})",
                ids(&moving.origin())
            ));
        }
        let behind = |brokers: Vec<i32>| -> Vec<i32> {
            brokers
                .into_iter()
                .filter(|id| !self.state.isr.contains(id))
                .collect()
        };
        let (new, all) = (behind(moving.adding.clone()), behind(moving.target()));
        if new.is_empty() && !all.is_empty() {
            return Some(format!(
                "the new ISR would be too small; waiting for the replica on broker {} to catch up",
                ids(&all)
            ));
        }
        new.into_iter().find_map(|broker| self.trouble_of(broker))
    }

    /// Why a broker does not get its new copy.
    fn trouble_of(&self, broker: i32) -> Option<String> {
        if !self.serving.contains(&broker) {
            return Some(format!(
                "broker {broker} is offline; start it, or reassign the partition to another broker"
            ));
        }
        let Some(dirs) = self.disks.0.get(&broker) else {
            return Some(format!("broker {broker} is not responding"));
        };
        let Some((dir, _)) = self.disks.current(broker, self.partition) else {
            return Some(match dirs.iter().find(|dir| dir.error.is_some()) {
                Some(dir) => format!(
                    "broker {broker} has not created the replica, and its log directory {} has failed",
                    dir.path
                ),
                None => format!("broker {broker} has not created the replica yet; check its log"),
            });
        };
        let free = bytes(dir.usable_bytes?);
        (free < self.whole().saturating_sub(self.size_on(broker))).then(|| {
            format!(
                "{} on broker {broker} has only {} free",
                dir.path,
                byte_size(free)
            )
        })
    }
}

/// Moves as they are shown.
pub fn views(moves: &Moves) -> Vec<Move> {
    let view = |(partition, it): (&TopicPartition, &Moving)| {
        let brokers = it.brokers.clone().unwrap_or_default();
        Move {
            topic: partition.topic.to_string(),
            partition: partition.partition,
            replicas: brokers.replicas,
            adding_replicas: brokers.adding,
            removing_replicas: brokers.removing,
            log_dirs: it.dirs.clone(),
            bytes_copied: it.copied,
            bytes: it.bytes,
            held_up_by: it.obstacle.clone(),
        }
    };
    moves.iter().map(view).collect()
}

/// Those of some settings that are set on brokers, by broker; an error for one that does not tell in a moment.
pub async fn throttles(
    client: &Client,
    brokers: &[i32],
    keys: &[&str],
) -> Vec<Result<Vec<Throttle>, ClientError>> {
    let of = |broker: i32| async move {
        let resource = ConfigResource::Broker(broker);
        let late = |_| ClientError::TimedOut {
            what: format!("request to broker {broker}").into(),
            after: MOMENT,
        };
        let entries = timeout(MOMENT, settings::entries(client, &resource, ConfigDetail::Values))
            .await
            .map_err(late)??;
        let set = entries
            .into_iter()
            .filter(|it| keys.contains(&it.name.as_str()) && !it.is_default());
        let throttles = set.map(|it| Throttle {
            broker,
            from: it.source.words().to_owned(),
            source_name: it.source.label().to_owned(),
            name: it.name,
            value: it.value.unwrap_or_default(),
        });
        Ok(throttles.collect())
    };
    join_all(Vec::from_iter(brokers.iter().copied().map(of))).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn partition(index: i32) -> TopicPartition {
        TopicPartition::new("t", index)
    }

    fn dir(held: Option<i64>, free: i64) -> Vec<LogDirDescription> {
        let log = |bytes| ReplicaOnDisk {
            partition: partition(0),
            bytes,
            offset_lag: 0,
            is_future: false,
        };
        vec![LogDirDescription {
            path: "/d".to_owned(),
            error: None,
            replicas: held.map(log).into_iter().collect(),
            total_bytes: None,
            usable_bytes: Some(free),
            is_cordoned: false,
        }]
    }

    /// Of a partition of 100 bytes on 1 and 2, whose copy on 1 goes to 3.
    fn sighted(isr: &[i32], serving: &[i32], third: Vec<LogDirDescription>) -> ((u64, u64), String) {
        let moving = Reassignment {
            replicas: vec![3, 2, 1],
            adding: vec![3],
            removing: vec![1],
        };
        let state = PartitionDescription {
            index: 0,
            leader: isr.first().copied(),
            replicas: moving.replicas.clone(),
            isr: isr.to_vec(),
            eligible_leaders: None,
            last_known_eligible_leaders: None,
            offline_replicas: None,
        };
        let sight = Sight {
            partition: &partition(0),
            state: &state,
            serving: &serving.iter().copied().collect(),
            disks: &Disks(BTreeMap::from([(1, dir(Some(100), 0)), (3, third)])),
        };
        (
            sight.progress(&moving),
            sight.obstacle(&moving).unwrap_or_default(),
        )
    }

    #[test]
    fn a_move_says_how_far_it_is_and_what_it_waits_for() {
        let all = [1, 2, 3];
        assert_eq!(
            sighted(&[1, 2], &all, dir(Some(40), 60)),
            ((40, 100), String::new())
        );
        for (found, words) in [
            (
                sighted(&[1, 2], &all, dir(Some(40), 59)),
                "/d on broker 3 has only 59 B free",
            ),
            (sighted(&[1, 2], &[1, 2], dir(None, 0)), "broker 3 is offline"),
            (
                sighted(&[1, 2], &all, dir(None, 0)),
                "not created the replica yet",
            ),
            (sighted(&[], &all, dir(None, 0)), "hosts it (ids 2,1)"),
            (
                sighted(&[1, 3], &all, dir(Some(100), 0)),
                "the replica on broker 2",
            ),
        ] {
            assert!(found.1.contains(words), "{words}: {found:?}");
        }
    }
}
