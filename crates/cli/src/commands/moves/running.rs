//! The moves that run: how far each is, what holds it up, and waiting for them with a bar. Changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use client::{Client, ClientError, PartitionDescription, Reassignment};
use model::{TopicPartition, counted};

use super::places::{Disks, described, serving, topics_of};
use super::throttles::{self, BETWEEN_BROKERS, BETWEEN_DIRS};
use crate::args::Format;
use crate::bar::{Bar, Unit, size};
use crate::commands::topic::ids;

/// The pause between two looks: short at first, for most moves are small.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const PAUSE: Duration = Duration::from_secs(1);
/// What holds a move up is told once it has lasted so long: a new replica takes a moment to be made.
const LASTING: Duration = Duration::from_secs(3);
/// Moves that have not come nearer to their end for so long stand still.
const STILL: Duration = Duration::from_secs(30);

const SLOW: &str = "the copies gain nothing on their leaders: they are throttled below what is written; see \
    reassignment.min.bytes.per.second and the *.throttled.* settings in `gracchus config describe`, and the logs of the \
    brokers that copy";

/// A replica on its way to another directory of its broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DirMove {
    pub(super) broker: i32,
    pub(super) from: String,
    pub(super) to: String,
}

/// What is under way of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Move {
    pub(super) brokers: Option<Reassignment>,
    pub(super) dirs: Vec<DirMove>,
    pub(super) copied: u64,
    /// Of all new copies together.
    pub(super) bytes: u64,
    /// Why it cannot end as things are.
    pub(super) obstacle: Option<String>,
}

pub(super) type Moves = BTreeMap<TopicPartition, Move>;

/// The moves of some partitions, or of all.
pub(super) async fn look(client: &Client, among: Option<&[TopicPartition]>) -> Result<Moves, ClientError> {
    let reassignments = client.list_partition_reassignments(among).await?;
    let serving = serving(client).await?;
    let disks = Disks::of(client, &serving, among).await?;
    let moving: Vec<TopicPartition> = reassignments.keys().cloned().collect();
    let states = described(client, topics_of(&moving)).await?;
    let mut moves = Moves::new();
    for (partition, reassignment) in reassignments {
        let mut it = Move::default();
        if let Some(state) = states.get(&partition) {
            let sight = Sight {
                partition: &partition,
                state,
                serving: &serving,
                disks: &disks,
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
            it.obstacle = Some(format!("{} of broker {broker} has too little room", dir.path));
        }
        let to = dir.path.clone();
        it.dirs.push(DirMove { broker, from, to });
    }
    Ok(moves)
}

/// A line for each throttle that is set on a broker that has a part in these moves.
pub(super) async fn hints(client: &Client, moves: &Moves) -> Vec<String> {
    let (mut copying, mut shifting) = (BTreeSet::<i32>::new(), BTreeSet::<i32>::new());
    for it in moves.values() {
        copying.extend(it.brokers.iter().flat_map(|moving| &moving.replicas));
        shifting.extend(it.dirs.iter().map(|dir| dir.broker));
    }
    let serving = serving(client).await.unwrap_or_default();
    let mut lines = Vec::new();
    for (brokers, keys) in [(copying, &BETWEEN_BROKERS[..]), (shifting, &BETWEEN_DIRS[..])] {
        let brokers: Vec<i32> = brokers.intersection(&serving).copied().collect();
        lines.extend(throttles::hints(client, &brokers, keys, "the moves").await);
    }
    lines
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
                "no broker leads it, so there is nothing to copy from; start one of {}",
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
                "too few would be in sync afterwards; it waits for the copy on broker {} to catch up",
                ids(&all)
            ));
        }
        new.into_iter().find_map(|broker| self.trouble_of(broker))
    }

    /// Why a broker does not get its new copy.
    fn trouble_of(&self, broker: i32) -> Option<String> {
        if !self.serving.contains(&broker) {
            return Some(format!(
                "broker {broker} is not there; start it, or move the partition elsewhere"
            ));
        }
        let Some(dirs) = self.disks.0.get(&broker) else {
            return Some(format!("broker {broker} does not answer"));
        };
        let Some((dir, _)) = self.disks.current(broker, self.partition) else {
            return Some(match dirs.iter().find(|dir| dir.error.is_some()) {
                Some(dir) => format!(
                    "broker {broker} has made no copy, and its {} has failed",
                    dir.path
                ),
                None => format!("broker {broker} has not made its copy yet; its log says why if that lasts"),
            });
        };
        let free = bytes(dir.usable_bytes?);
        (free < self.whole().saturating_sub(self.size_on(broker)))
            .then(|| format!("{} of broker {broker} has only {} free", dir.path, size(free)))
    }
}

/// Waits until none of some partitions moves, or none at all; the bytes that were seen to be copied. A cluster that is
/// away for a while is waited for.
pub(super) async fn wait(
    client: &Client,
    among: Option<&[TopicPartition]>,
    format: Format,
) -> Result<u64, ClientError> {
    let mut bar = Bar::new(format, "moving", Unit::Bytes);
    let mut watch = Watch::new(Instant::now());
    let mut pause = FIRST_PAUSE;
    let mut hints_at = Some(Instant::now() + LASTING);
    loop {
        match look(client, among).await {
            Ok(moves) if moves.is_empty() => return Ok(watch.total()),
            Ok(moves) => {
                let mut lines = watch.news(&moves, Instant::now());
                if hints_at.take_if(|at| *at <= Instant::now()).is_some() {
                    lines.extend(hints(client, &moves).await);
                }
                for line in lines {
                    bar.say(&line);
                }
                bar.note(&format!("{} to go", counted(moves.len(), "partition")));
                bar.set(watch.total().saturating_sub(left(&moves)), watch.total());
            }
            Err(error) if error.is_retriable() => bar.say(&format!("{error}; trying again")),
            Err(error) => return Err(error),
        }
        tokio::time::sleep(pause).await;
        pause = PAUSE.min(pause * 2);
    }
}

fn left(moves: &Moves) -> u64 {
    moves.values().map(|it| it.bytes.saturating_sub(it.copied)).sum()
}

/// What was seen of moves so far.
struct Watch {
    /// Also of those that have ended.
    bytes: BTreeMap<TopicPartition, u64>,
    /// Each obstacle with the time since which it is there; `None` once it is told.
    obstacles: BTreeMap<String, Option<Instant>>,
    /// The fewest bytes and partitions that were left, and since when; `None` once that is told.
    best: ((u64, usize), Option<Instant>),
}

impl Watch {
    fn new(now: Instant) -> Watch {
        Watch {
            bytes: BTreeMap::new(),
            obstacles: BTreeMap::new(),
            best: ((u64::MAX, 0), Some(now)),
        }
    }

    fn total(&self) -> u64 {
        self.bytes.values().sum()
    }

    /// What is to be told after a look: each obstacle once, however many partitions it holds up.
    fn news(&mut self, moves: &Moves, now: Instant) -> Vec<String> {
        let mut held: BTreeMap<&str, Vec<&TopicPartition>> = BTreeMap::new();
        for (partition, it) in moves {
            self.bytes.insert(partition.clone(), it.bytes);
            if let Some(obstacle) = &it.obstacle {
                held.entry(obstacle.as_str()).or_default().push(partition);
            }
        }
        self.obstacles
            .retain(|obstacle, _| held.contains_key(obstacle.as_str()));
        let mut lines = Vec::new();
        for (obstacle, waiting) in &held {
            let since = self.obstacles.entry((*obstacle).to_owned()).or_insert(Some(now));
            if since.take_if(|since| now - *since >= LASTING).is_some() {
                lines.push(match waiting.len() {
                    1 => format!("{} waits: {obstacle}", waiting[0]),
                    count => format!("{} and {} more wait: {obstacle}", waiting[0], count - 1),
                });
            }
        }
        let rest = (left(moves), moves.len());
        if rest < self.best.0 || !held.is_empty() {
            self.best = (rest, Some(now));
        } else if self.best.1.take_if(|since| now - *since >= STILL).is_some() {
            lines.push(SLOW.to_owned());
        }
        lines
    }
}

#[cfg(test)]
mod tests;
