//! Moving replicas, a few at a time, until none is left to move; whatever ends that, the throttles go.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::bail;
use client::{ClientError, FactorChange, Reassignment};
use gracchus_terminal::bar::size;
use gracchus_terminal::failure::Exit;
use model::{ErrorCode, TopicPartition, counted};

use super::checks::named;
use super::marks::{self, CORDON, RATE};
use super::placing::{self, Goal};
use super::state::{Kind, State};
use super::{PASSING, Run};

const PAUSE: Duration = Duration::from_millis(150);
const TELL_EVERY: Duration = Duration::from_secs(10);
/// For so long a broker may not know yet that a move has ended.
const LAG: Duration = Duration::from_secs(10);

type Copies = BTreeMap<String, BTreeSet<(i32, i32)>>;

/// Replicas on their way.
struct Moving<'a> {
    run: &'a Run,
    state: State,
    /// What was asked for, and when that was last known to be under way.
    asked: BTreeMap<TopicPartition, (Vec<i32>, Instant)>,
    /// The topics that may be throttled, with the copies that are.
    throttled: Copies,
    /// The brokers that may have a rate.
    rated: BTreeSet<i32>,
    /// Why the controller refused last.
    refusal: Option<String>,
}

/// Moves replicas until the goal is reached; without one, only sees to what a run that was killed has left.
pub(super) async fn go(run: &Run, state: State, goal: Option<Goal>) -> anyhow::Result<()> {
    let topics = marks::throttled_topics(&state);
    let rated = state.nodes.values().filter(|node| RATE.is_on(node));
    let mut moving = Moving {
        run,
        asked: BTreeMap::new(),
        // No such copy is ever wanted, so each of these lists is written anew.
        throttled: topics
            .map(|it| (it.clone(), BTreeSet::from([(-1, -1)])))
            .collect(),
        rated: rated.map(|node| node.id).collect(),
        refusal: None,
        state,
    };
    let mut outcome = Ok(());
    if let Some(goal) = goal {
        outcome = tokio::select! {
            outcome = moving.until(goal) => outcome,
            code = run.stopped() => Err(Exit(code).into()),
        };
    }
    let is_cut_short = outcome.is_err() || goal.is_none();
    match moving.end(is_cut_short).await {
        Err(error) if outcome.is_err() => {
            eprintln!("cannot remove the throttles (any --step removes them): {error}")
        }
        ended => ended?,
    }
    outcome
}

impl Moving<'_> {
    async fn until(&mut self, goal: Goal) -> anyhow::Result<()> {
        let (run, way) = (self.run, &self.run.way);
        for node in self.state.nodes.values_mut() {
            if node.kind == Some(way.to) && node.is_serving && CORDON.is_on(node) {
                CORDON.remove(&run.cluster.client, node.id).await?;
                node.disks.is_cordoned = false;
            }
        }
        let mut watch = Watch::new();
        loop {
            let began = Instant::now();
            match self.round(goal).await {
                Ok(0) => return Ok(()),
                Ok(due) => watch.see(self, due).await?,
                Err(error) if error.is_retriable() && watch.moved.elapsed() < run.wait.max(PASSING) => {
                    run.say(&format!("{error}; retrying"));
                }
                Err(error) => return Err(error.into()),
            }
            // A large cluster is not kept busy with telling where its partitions are.
            tokio::time::sleep(began.elapsed().clamp(PAUSE, TELL_EVERY)).await;
        }
    }

    /// Looks, and begins what there is room for; how many partitions are still due or on their way.
    async fn round(&mut self, goal: Goal) -> Result<usize, ClientError> {
        let (run, way) = (self.run, &self.run.way);
        run.cluster.look_again(&mut self.state).await?;
        self.cancel(way.to.other()).await?;
        let state = &self.state;
        self.asked.retain(|partition, (replicas, heard)| {
            let Some(placed) = state.partitions.get(partition) else {
                return false;
            };
            if placed.moving.is_some() {
                *heard = Instant::now();
            }
            (placed.moving.is_some() || placed.replicas != *replicas) && heard.elapsed() < LAG
        });
        let mut busy: BTreeSet<TopicPartition> = self.asked.keys().cloned().collect();
        let mut copies = Copies::new();
        let mut copy = |partition: &TopicPartition, to: i32| {
            copies
                .entry(partition.topic.to_string())
                .or_default()
                .insert((partition.partition, to));
        };
        for (partition, moving) in self.leading_to(way.to) {
            busy.insert(partition.clone());
            moving.adding.iter().for_each(|id| copy(partition, *id));
        }
        let next = placing::next(state, way, goal, &busy, run.at_once.saturating_sub(busy.len()));
        for (partition, replicas) in &next {
            let had = state.partitions.get(partition).map_or(&[][..], |it| &it.replicas);
            replicas
                .iter()
                .filter(|id| !had.contains(id))
                .for_each(|id| copy(partition, *id));
        }
        let due = state.partitions.iter();
        let due = due
            .filter(|(it, placed)| busy.contains(it) || placing::is_due(placed, state, way, goal))
            .count();
        if run.throttle > 0 {
            self.throttle(copies).await?;
        }
        self.begin(next).await?;
        Ok(due)
    }

    fn leading_to(&self, to: Kind) -> impl Iterator<Item = (&TopicPartition, &Reassignment)> {
        let all = self.state.partitions.iter();
        let moving = all.filter_map(|(partition, it)| Some((partition, it.moving.as_ref()?)));
        moving.filter(move |(_, moving)| placing::leads_to(moving, &self.state, to))
    }

    async fn begin(&mut self, next: BTreeMap<TopicPartition, Vec<i32>>) -> Result<(), ClientError> {
        if next.is_empty() {
            return Ok(());
        }
        let targets = next
            .iter()
            .map(|(partition, it)| (partition.clone(), Some(it.clone())))
            .collect();
        let now = Instant::now();
        self.asked
            .extend(next.into_iter().map(|(partition, it)| (partition, (it, now))));
        // A broker that lags shows both the old and the new replica of a move that has ended: no number of copies may be
        // planned by that.
        let client = &self.run.cluster.client;
        for (partition, outcome) in client
            .alter_partition_reassignments(&targets, FactorChange::Refuse)
            .await?
        {
            match outcome {
                Err(error) if error.is_denial() => {
                    let what = format!("reassigning {partition}").into();
                    return Err(ClientError::Broker { what, error });
                }
                // It stays among those that were asked for, and so has its next turn after the others.
                Err(error) => self.refusal = Some(format!("{partition}: {error}")),
                Ok(()) => {}
            }
        }
        Ok(())
    }

    /// Takes back the moves that lead to a kind of brokers. What the controller cannot take back safely goes on.
    async fn cancel(&self, to: Kind) -> Result<(), ClientError> {
        let targets: BTreeMap<_, _> = self.leading_to(to).map(|(it, _)| (it.clone(), None)).collect();
        if !targets.is_empty() {
            let client = &self.run.cluster.client;
            let outcomes = client
                .alter_partition_reassignments(&targets, FactorChange::Allow)
                .await?;
            let cancelled: Vec<_> = outcomes
                .iter()
                .filter(|(_, it)| it.is_ok())
                .map(|(it, _)| it)
                .collect();
            if !cancelled.is_empty() {
                self.run.say(&format!(
                    "cancelled the reassignment of {} to {to}",
                    named(cancelled)
                ));
            }
        }
        Ok(())
    }

    /// Has these copies throttled, and no others. Each is noted before it is set, and forgotten after it is removed.
    async fn throttle(&mut self, copies: Copies) -> Result<(), ClientError> {
        let client = &self.run.cluster.client;
        let topics: BTreeSet<String> = copies.keys().chain(self.throttled.keys()).cloned().collect();
        let none = BTreeSet::new();
        for topic in topics {
            let wanted = copies.get(&topic).unwrap_or(&none);
            let before = self.throttled.get(&topic).unwrap_or(&none);
            if wanted.is_empty() || wanted != before {
                self.throttled.insert(topic.clone(), BTreeSet::new());
                marks::throttle(client, &topic, wanted).await?;
                self.throttled.insert(topic.clone(), wanted.clone());
                self.throttled.retain(|name, it| *name != topic || !it.is_empty());
            }
        }
        for (_, id) in copies.values().flatten() {
            let Some(node) = self.state.nodes.get_mut(id).filter(|node| node.is_serving) else {
                continue;
            };
            let rate = self.run.throttle.to_string();
            if RATE.is_wanted(node, &rate) {
                self.rated.insert(*id);
                RATE.set(client, node, &rate).await?;
            }
        }
        Ok(())
    }

    /// Without their throttles, moves that are cut short would run as fast as they can, with nobody watching.
    async fn end(&mut self, is_cut_short: bool) -> Result<(), ClientError> {
        if self.throttled.is_empty() && self.rated.is_empty() {
            return Ok(());
        }
        let cluster = &self.run.cluster;
        cluster.look_again(&mut self.state).await?;
        if is_cut_short {
            self.cancel(self.run.way.to).await?;
            self.cancel(self.run.way.to.other()).await?;
        }
        self.throttle(Copies::new()).await?;
        // Without a list, the rate of a broker that is down holds nothing up; the next run removes it.
        for id in &self.rated {
            if self.state.nodes.get(id).is_some_and(|node| node.is_serving) {
                RATE.remove(&cluster.client, *id).await?;
            }
        }
        Ok(())
    }
}

/// Whether anything has moved lately.
struct Watch {
    told: Instant,
    moved: Instant,
    /// The replicas that were still to move, and the bytes that were copied of those on their way.
    seen: (usize, u64),
}

impl Watch {
    fn new() -> Watch {
        Watch {
            told: Instant::now(),
            moved: Instant::now(),
            seen: (0, 0),
        }
    }

    /// Says now and then how far the moves are; fails where they have stood still for too long.
    async fn see(&mut self, moving: &Moving<'_>, due: usize) -> anyhow::Result<()> {
        let (run, state) = (moving.run, &moving.state);
        if self.told.elapsed() < TELL_EVERY {
            return Ok(());
        }
        self.told = Instant::now();
        let moves = match views::moves::look(&run.cluster.client, None).await {
            Err(error)
                if error.is_retriable() || error.code() == Some(ErrorCode::UnknownTopicOrPartition) =>
            {
                return Ok(());
            }
            moves => moves?,
        };
        let old = state.of_kind(run.way.to.other());
        let seen = (
            old.map(|it| state.replicas_on(it.id)).sum(),
            moves.values().map(|it| it.copied).sum(),
        );
        let obstacle = moves
            .iter()
            .find_map(|(it, why)| Some(format!("{it}: {}", why.obstacle.as_ref()?)));
        if seen != self.seen {
            (self.seen, self.moved) = (seen, Instant::now());
        }
        let left: u64 = moves.values().map(|it| it.bytes.saturating_sub(it.copied)).sum();
        let (due, now) = (counted(due, "partition"), moves.len());
        let mut line = format!(
            "{due} remaining; {now} being reassigned, {} left to replicate",
            size(left)
        );
        line.extend(obstacle.as_ref().map(|it| format!("; {it}")));
        run.say(&line);
        if self.moved.elapsed() < run.wait.max(PASSING) {
            return Ok(());
        }
        let waited = self.moved.elapsed().as_secs();
        let reason = obstacle.or(moving.refusal.clone());
        let reason = reason.unwrap_or(format!("run `{}` to see what is blocking", run.way.command()));
        bail!("no reassignment progress for {waited} s: {reason}")
    }
}
