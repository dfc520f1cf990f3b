//! One round of the balancer: look, plan, begin what is planned, and say how things stand.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use balancer::{
    Action, Aim, Bounds, Broker, Dir, DiskWatch, Facts, Pace, Plan, Purpose, Settings, Step, Wait,
};
use broker_api::dispatch::Node;
use metadata::Image;
use metadata::image::Cluster;
use model::config::{BALANCER_ENABLE, BALANCER_REQUESTED, BALANCER_SLOW_BROKERS};
use model::{BrokerId, TopicPartition};

use super::by_hand::ByHand;
use super::{acting, looking};

/// How often a cluster is measured for which there is nothing to do, unless `balancer.delay.ms` is shorter.
const MEASURE_EVERY: Duration = Duration::from_secs(60);
/// How often brokers are asked what their syncs take.
const SYNCS_EVERY: Duration = Duration::from_secs(9);
/// For how long sizes are gone by: with many replicas they cost more than a plan.
const SIZES_LAST: Duration = Duration::from_secs(5);
/// For how long a move waits for a target that is down: a restart shall not cost what has been copied.
const TARGET_TIMEOUT: Duration = Duration::from_secs(45);
/// For how long a partition is passed over whose step was refused.
const REFUSAL_LASTS: Duration = Duration::from_secs(15);
/// Between two lines of the log about what is in the way.
const TROUBLE_EVERY: Duration = Duration::from_secs(10);
/// Leaders that change in one round: clients are not all sent elsewhere at once.
const LEADERS_MAX: usize = 50;

/// When the next round is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// Something is under way, or waits: when any partition changes.
    Working,
    /// When brokers or settings change, or after a while.
    Resting,
    /// There is one broker: only when brokers or settings change.
    Alone,
    /// A request failed: after a pause.
    Failed,
}

/// What the balancer remembers from round to round.
pub(super) struct Rounds {
    node: Arc<Node>,
    begun: Instant,
    /// The moves that it has begun: to which broker, and what for.
    own: BTreeMap<TopicPartition, (BrokerId, Purpose)>,
    /// Since when moves have been without their target.
    orphaned: BTreeMap<TopicPartition, Instant>,
    /// When steps were refused, and why.
    refused: BTreeMap<TopicPartition, (Instant, String)>,
    dirs: BTreeMap<BrokerId, Arc<Vec<Dir>>>,
    dirs_asked: Option<Instant>,
    /// Whether a move has ended since.
    moved_since_asked: bool,
    /// Whether the last round has left something unfinished.
    is_working: bool,
    watch: DiskWatch,
    syncs_asked: Instant,
    /// Those of the slow brokers that no longer are.
    recovered: BTreeSet<BrokerId>,
    measured: Instant,
    /// It was stopped since it last measured. It measures at once when it is enabled, to notice manual reassignments from then on.
    was_stopped: bool,
    /// Since when the cluster has been calm and uneven, with these brokers, and how it is uneven.
    uneven: Option<(Instant, Arc<Cluster>, String)>,
    /// What others have placed since the cluster last was even enough.
    by_hand: ByHand,
    /// A broker of Apache Kafka's: in a cluster that has one, nothing is done unasked.
    of_kafka: Option<BrokerId>,
    /// Whether it has begun by itself to even that out.
    evens: bool,
    /// The steps towards evenness since it last was reached.
    steps_made: usize,
    /// What was last logged to be in the way, and when.
    trouble: Option<(Instant, String)>,
}

impl Rounds {
    pub(super) fn new(node: Arc<Node>) -> Rounds {
        let now = Instant::now();
        Rounds {
            node,
            begun: now,
            own: BTreeMap::new(),
            orphaned: BTreeMap::new(),
            refused: BTreeMap::new(),
            dirs: BTreeMap::new(),
            dirs_asked: None,
            moved_since_asked: false,
            is_working: false,
            watch: DiskWatch::default(),
            syncs_asked: now,
            recovered: BTreeSet::new(),
            measured: now,
            was_stopped: false,
            uneven: None,
            by_hand: ByHand::default(),
            of_kafka: None,
            evens: false,
            steps_made: 0,
            trouble: None,
        }
    }

    /// Does what is due.
    pub(super) async fn next(&mut self, image: &Image) -> Next {
        let mut settings = self.node.running.config().balancer.clone();
        let of_kafka = image.cluster.brokers().find(|broker| !broker.tells_durable_end());
        self.of_kafka = of_kafka.map(|broker| broker.id);
        settings.is_enabled &= self.of_kafka.is_none();
        if !settings.is_enabled {
            // Who resumes it wants the cluster even, whatever was placed until then.
            self.by_hand = ByHand::default();
        }
        let outcome = self.round(image, &settings).await;
        let next = outcome.unwrap_or_else(|why| {
            self.say_trouble(format!("failed and will retry: {why}"));
            Next::Failed
        });
        self.is_working = matches!(next, Next::Working | Next::Failed);
        next
    }

    async fn round(&mut self, image: &Image, settings: &Settings) -> Result<Next, String> {
        let is_alone = image.cluster.brokers().count() < 2;
        if !is_alone && self.syncs_asked.elapsed() >= SYNCS_EVERY {
            self.watch_disks(image, settings).await?;
        }
        self.evens &= settings.is_enabled;
        let every = MEASURE_EVERY
            .min(Duration::from_millis(settings.delay_ms))
            .max(SIZES_LAST);
        self.was_stopped |= !settings.is_enabled;
        let is_resumed = self.was_stopped && settings.is_enabled;
        let measures = !is_alone && (is_resumed || self.measured.elapsed() >= every);
        let has_duty = self.is_working
            || looking::is_requested(image)
            || !looking::slow_brokers(image).is_empty()
            || !image.draining_brokers().is_empty();
        if has_duty || measures {
            if self.dirs_asked.is_none_or(|asked| asked.elapsed() >= SIZES_LAST) {
                self.dirs = looking::dirs(&self.node).await;
                (self.dirs_asked, self.moved_since_asked) = (Some(Instant::now()), false);
            }
            return self.work(settings, measures).await;
        }
        self.dirs.clear();
        self.dirs_asked = None;
        self.node.metrics.balancing.under_way(0, 0);
        self.say_idle(settings);
        Ok(if is_alone { Next::Alone } else { Next::Resting })
    }

    async fn work(&mut self, settings: &Settings, measures: bool) -> Result<Next, String> {
        // Asking the brokers has taken time.
        let image = self.node.metadata.image();
        let mut facts = self.facts(&image);
        let is_requested = looking::is_requested(&image);
        if !settings.is_enabled && !is_requested {
            // Nobody has asked for these to be drained: they count as down, and may register again.
            let unregistered = looking::unregistered(&image).into_iter();
            facts.brokers.extend(unregistered.map(|id| Broker {
                id,
                ..Broker::default()
            }));
        }
        let aim = match (is_requested || self.evens, settings.is_enabled) {
            (true, _) => Aim::Evenness,
            (false, true) => Aim::Upkeep,
            (false, false) => Aim::Drain,
        };
        self.refused.retain(|_, (at, _)| at.elapsed() < REFUSAL_LASTS);
        let bounds = Bounds {
            moves: settings.concurrent_moves + self.refused.len(),
            leaders: LEADERS_MAX + self.refused.len(),
        };
        let plan = balancer::plan(&facts, settings, aim, bounds);
        let is_move = |step: &Step| matches!(step.action, Action::Move { .. });
        if self.moved_since_asked && self.own.is_empty() && !plan.steps.iter().any(is_move) {
            // What comes after the moves goes by where they have arrived.
            self.dirs_asked = None;
            return Ok(Next::Working);
        }
        if measures {
            self.measure(&image, &facts, &plan, settings);
            self.give_way().await?;
        }
        // After these a cluster needs its time of calm again.
        self.evens &= !matches!(plan.wait, Some(Wait::Down(_) | Wait::Reassignments(..)));
        let steps = self.due(&plan, settings);
        self.begin(&image, &steps).await?;
        let dirs = self.dirs.values().flat_map(|dirs| dirs.iter());
        let shifting: usize = dirs.map(|dir| dir.arriving.len()).sum();
        let is_shift = |step: &Step| matches!(step.action, Action::Shift { .. });
        let shifts = aim == Aim::Evenness && (shifting > 0 || steps.iter().any(is_shift));
        if shifts && self.own.is_empty() {
            self.dirs_asked = None;
        }
        let is_busy = !plan.steps.is_empty() || !self.own.is_empty() || shifts;
        if plan.wait.is_none() && plan.steps.iter().all(|step| step.purpose != Purpose::Pace) {
            self.forget_recovered(&image).await?;
        }
        let waits = plan.wait.as_ref().filter(|_| aim == Aim::Evenness);
        if aim == Aim::Evenness && !is_busy && waits.is_none() {
            self.finish(&image).await?;
        }
        self.say(&plan, waits, is_busy, settings);
        // Moves of a balancer before this one may have to be followed by more.
        let follows =
            !image.draining_brokers().is_empty() && facts.partitions.iter().any(|it| it.is_moving());
        Ok(match is_busy || follows || self.evens || waits.is_some() {
            true => Next::Working,
            false => Next::Resting,
        })
    }

    /// Also forgets the moves that have ended, or that somebody has replaced.
    fn facts(&mut self, image: &Image) -> Facts {
        let (draining, slow) = (image.draining_brokers(), looking::slow_brokers(image));
        let brokers = image.cluster.brokers().map(|broker| Broker {
            id: broker.id,
            rack: broker.rack.clone(),
            is_up: broker.is_active(),
            is_draining: draining.contains(&broker.id),
            pace: match (slow.contains(&broker.id), self.recovered.contains(&broker.id)) {
                (false, _) => Pace::Usual,
                (true, false) => Pace::Slow,
                (true, true) => Pace::Recovered,
            },
            dirs: self.dirs.get(&broker.id).cloned().unwrap_or_default(),
        });
        let brokers: Vec<Broker> = brokers.collect();
        let mut partitions = looking::partitions(image);
        let begun = std::mem::take(&mut self.own);
        for partition in partitions.iter_mut().filter(|it| it.is_moving()) {
            if let Some((to, purpose)) = begun.get(&partition.name).copied()
                && partition.adding == [to]
            {
                partition.moved_for = Some(purpose);
                self.own.insert(partition.name.clone(), (to, purpose));
            }
        }
        self.moved_since_asked |= self.own.len() < begun.len();
        Facts { brokers, partitions }
    }

    /// Notes for how long the cluster has been uneven, and begins when that is long enough.
    fn measure(&mut self, image: &Image, facts: &Facts, plan: &Plan, settings: &Settings) {
        self.measured = Instant::now();
        self.was_stopped = !settings.is_enabled;
        let before = self.uneven.take();
        let is_calm = plan.wait.is_none() && plan.steps.is_empty() && self.own.is_empty();
        if settings.is_enabled {
            self.by_hand.look(&image.topics);
        }
        if !settings.is_enabled || self.evens || !is_calm {
            return;
        }
        let by_hand = self.by_hand.found.take();
        let Some(how) = balancer::unevenness(facts, settings) else {
            return;
        };
        // What cannot be helped, as with racks of different sizes, is not announced again and again.
        let bounds = Bounds { moves: 1, leaders: 1 };
        if balancer::plan(facts, settings, Aim::Evenness, bounds)
            .steps
            .is_empty()
        {
            return;
        }
        let lasting = before.filter(|(_, brokers, _)| Arc::ptr_eq(brokers, &image.cluster));
        let since = lasting.map_or(self.measured, |(since, ..)| since);
        self.by_hand.found = by_hand;
        if self.by_hand.found.is_none() && since.elapsed() >= Duration::from_millis(settings.delay_ms) {
            tracing::info!("the balancer started: {how}; stop it with `gracchus cluster balance --stop`");
            self.evens = true;
        } else {
            self.uneven = Some((since, image.cluster.clone(), how));
        }
    }

    /// Stops the balancer where it would undo what somebody has done. Whoever balances next has to know: so it is a setting.
    async fn give_way(&mut self) -> Result<(), String> {
        let (Some((_, _, how)), Some(partition)) = (&self.uneven, &self.by_hand.found) else {
            return Ok(());
        };
        acting::set_for_cluster(&self.node, BALANCER_ENABLE, "false").await?;
        tracing::warn!(
            "the balancer stopped to preserve manual replica assignments (such as {partition}), although \
             {how}; resume it with `gracchus cluster balance --resume`"
        );
        (self.uneven, self.by_hand.found) = (None, None);
        Ok(())
    }

    /// The steps of a plan that are to begin now.
    fn due(&mut self, plan: &Plan, settings: &Settings) -> Vec<Step> {
        let before = std::mem::take(&mut self.orphaned);
        let mut free = settings.concurrent_moves.saturating_sub(self.own.len());
        let mut due = Vec::new();
        for step in &plan.steps {
            if step.purpose == Purpose::TargetDown {
                let since = before.get(&step.partition).copied().unwrap_or_else(Instant::now);
                self.orphaned.insert(step.partition.clone(), since);
                if since.elapsed() < TARGET_TIMEOUT {
                    continue;
                }
            }
            let copies = usize::from(matches!(step.action, Action::Move { .. } | Action::Shift { .. }));
            if copies <= free && !self.refused.contains_key(&step.partition) {
                free -= copies;
                due.push(step.clone());
            }
        }
        due
    }

    async fn begin(&mut self, image: &Image, steps: &[Step]) -> Result<(), String> {
        for step in steps {
            // Before it is asked for: it may begin though no answer comes.
            self.by_hand.note_own(&step.partition);
            if let Action::Move { to, .. } = &step.action {
                self.own.insert(step.partition.clone(), (*to, step.purpose));
            }
        }
        let mut refused = acting::begin(&self.node, image, steps).await?;
        let counts = &self.node.metrics.balancing;
        for step in steps {
            if let Some(why) = refused.remove(&step.partition) {
                let why = format!("{}: {}: {why}", step.partition, step.action);
                self.refused.insert(step.partition.clone(), (Instant::now(), why));
                continue;
            }
            tracing::info!("balancer: {step}");
            counts.steps.fetch_add(1, Ordering::Relaxed);
            counts.bytes.fetch_add(step.bytes, Ordering::Relaxed);
            self.steps_made += usize::from(step.purpose == Purpose::Evenness);
        }
        Ok(())
    }

    async fn finish(&mut self, image: &Image) -> Result<(), String> {
        if looking::is_requested(image) {
            acting::set_for_cluster(&self.node, BALANCER_REQUESTED, "").await?;
        }
        let steps = std::mem::take(&mut self.steps_made);
        tracing::info!("the balancer finished: no further improvement is possible; steps executed: {steps}");
        (self.evens, self.uneven) = (false, None);
        Ok(())
    }

    /// Compares the disks of the brokers, and writes down who has become slow.
    async fn watch_disks(&mut self, image: &Image, settings: &Settings) -> Result<(), String> {
        let syncs = looking::syncs(&self.node).await;
        self.syncs_asked = Instant::now();
        let now_ms = u64::try_from(self.begun.elapsed().as_millis()).unwrap_or(u64::MAX);
        let mut slow = looking::slow_brokers(image);
        let verdicts = self.watch.look(now_ms, &syncs, &slow, settings);
        let recovered = verdicts.iter().filter(|verdict| !verdict.is_slow);
        self.recovered = recovered.map(|verdict| verdict.broker).collect();
        for verdict in verdicts.iter().filter(|verdict| verdict.is_slow) {
            slow.insert(verdict.broker);
            self.set_slow(&slow).await?;
            let (id, own_ms, peers_ms) = (verdict.broker, verdict.own_us / 1000, verdict.peers_us / 1000);
            let then = match settings.is_enabled {
                true => "moving its partition leadership to other brokers until it recovers",
                false => "it keeps its partition leadership because the balancer is stopped",
            };
            tracing::warn!(
                "slow disk on broker {id}: fsync takes {own_ms} ms ({peers_ms} ms on other brokers); \
                 {then}"
            );
        }
        Ok(())
    }

    /// Brokers stay on the list until they have their leaderships back, so that a kill in between forgets nobody.
    async fn forget_recovered(&mut self, image: &Image) -> Result<(), String> {
        if self.recovered.is_empty() {
            return Ok(());
        }
        self.set_slow(&(&looking::slow_brokers(image) - &self.recovered))
            .await?;
        for id in std::mem::take(&mut self.recovered) {
            tracing::info!("the disk of broker {id} is no longer slow");
        }
        Ok(())
    }

    async fn set_slow(&self, slow: &BTreeSet<BrokerId>) -> Result<(), String> {
        let ids: Vec<String> = slow.iter().map(BrokerId::to_string).collect();
        acting::set_for_cluster(&self.node, BALANCER_SLOW_BROKERS, &ids.join(",")).await
    }

    /// Says how things stand after a plan; what is in the way comes first.
    fn say(&mut self, plan: &Plan, waits: Option<&Wait>, is_busy: bool, settings: &Settings) {
        let (moves, blocked) = (self.own.len(), plan.blocked.len());
        self.node.metrics.balancing.under_way(moves, blocked);
        let refused = self.refused.values().next().map(|(_, why)| why.clone());
        if let Some(why) = refused {
            self.say_trouble(format!("will retry a rejected step: {why}"));
        } else if let Some(first) = plan.blocked.first() {
            self.say_trouble(format!(
                "cannot reassign {blocked} replica(s) that must leave their broker, such as {} on broker {}: \
                 {}",
                first.partition, first.broker, first.obstacle
            ));
        } else if let Some(wait) = waits {
            self.say_trouble(format!("is waiting: {wait}"));
        } else if is_busy {
            self.node
                .metrics
                .balancing
                .say(format!("is running: {moves} reassignment(s) in progress"));
        } else {
            self.trouble = None;
            self.say_idle(settings);
        }
    }

    fn say_idle(&self, settings: &Settings) {
        if let Some(id) = self.of_kafka {
            let words = format!("runs only on request because broker {id} runs Apache Kafka");
            self.node.metrics.balancing.say(words);
            return;
        }
        self.node.metrics.balancing.say(match &self.uneven {
            _ if !settings.is_enabled => {
                "is stopped; resume it with `gracchus cluster balance --resume`".to_owned()
            }
            Some((since, _, how)) => {
                let left = Duration::from_millis(settings.delay_ms).saturating_sub(since.elapsed());
                format!(
                    "starts in {} s if the cluster stays stable: {how}",
                    left.as_secs()
                )
            }
            None => "has nothing to do".to_owned(),
        });
    }

    fn say_trouble(&mut self, words: String) {
        let is_news = |(at, told): &(Instant, String)| *told != words && at.elapsed() >= TROUBLE_EVERY;
        if self.trouble.as_ref().is_none_or(is_news) {
            tracing::warn!("the balancer {words}");
            self.trouble = Some((Instant::now(), words.clone()));
        }
        self.node.metrics.balancing.say(words);
    }
}
