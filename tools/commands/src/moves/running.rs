//! Waiting for moves with a bar, and saying what holds them up. Changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use client::{Client, ClientError};
use gracchus_terminal::bar::{Bar, Unit};
use gracchus_terminal::output::Format;
use model::{TopicPartition, counted};
use views::moves::{BETWEEN_BROKERS, BETWEEN_DIRS, Moves, look, serving};

use super::throttles;

/// The pause between two looks: short at first, for most moves are small.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const PAUSE: Duration = Duration::from_secs(1);
/// What holds a move up is told once it has lasted so long: a new replica takes a moment to be made.
const LASTING: Duration = Duration::from_secs(3);
/// Moves that have not come nearer to their end for so long stand still.
const STILL: Duration = Duration::from_secs(30);

const SLOW: &str = "the new replicas are not catching up: the throttle is below the produce rate; check \
     reassignment.min.bytes.per.second and the *.throttled.* keys in `gracchus config describe`, and the \
     logs of the target brokers";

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
        lines.extend(throttles::hints(client, &brokers, keys, "the reassignments").await);
    }
    lines
}

/// Waits until none of some partitions moves, or none at all; the bytes that were seen to be copied. A cluster that is
/// away for a while is waited for.
pub(super) async fn wait(
    client: &Client,
    among: Option<&[TopicPartition]>,
    format: Format,
) -> Result<u64, ClientError> {
    let mut bar = Bar::new(format, "reassigning", Unit::Bytes);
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
                bar.note(&format!("{} remaining", counted(moves.len(), "partition")));
                bar.set(watch.total().saturating_sub(left(&moves)), watch.total());
            }
            Err(error) if error.is_retriable() => bar.say(&format!("{error}; retrying")),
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
                    1 => format!("{} is blocked: {obstacle}", waiting[0]),
                    count => format!("{} and {} more are blocked: {obstacle}", waiting[0], count - 1),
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
