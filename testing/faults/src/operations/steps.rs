//! What an operator does, by the commands of `docs/operations`, and the moments at which a node is killed meanwhile.
//!
//! Each step looks for itself whether it has come about: in the metadata, or on the disks. A node that was killed is only
//! started again; a move is not asked for a second time.

use std::fs;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use clap::ValueEnum;
use harness::coordination::is_zookeeper;
use harness::layout::Partition;
use harness::program::note;
use harness::random::Random;
use harness::time::retry;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::cluster::{Cluster, FOURTH, POLL_INTERVAL, SESSION_MS, TIMEOUT, VOTERS, WITH_DISK};
use super::load::Load;

/// Between two looks for a moment that is soon over.
const GLANCE: Duration = Duration::from_millis(2);
/// So many partitions of each topic change their directory.
const SHIFTED: i32 = 100;

/// In the order in which they are taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum Step {
    /// A fourth node joins.
    Join,
    /// One replica of every partition moves to it.
    Move,
    /// It is drained, stopped and removed.
    Drain,
    /// A voter loses all its disks, and takes its own place. On ZooKeeper nobody votes: it is only started again.
    Controller,
    /// One of a node's three disks dies, and returns.
    Disk,
    /// The replicas of a node move between its directories.
    Directories,
    /// One node after the other is restarted.
    Restart,
}

impl Step {
    pub(super) fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

/// Who is killed in a step.
#[derive(Clone, Copy, Debug)]
pub(super) enum Role {
    Gives,
    Takes,
    Controller,
}

/// A cluster under load, and who works on it.
pub(super) struct Operator {
    // Before the cluster, so that it ends first.
    pub(super) load: Load,
    pub(super) cluster: Cluster,
    pub(super) random: Random,
    /// Who is to be killed in the present step.
    target: Option<Role>,
    /// What was killed in it, in words.
    killed: Option<String>,
    /// Which of joining, moving and draining is possible.
    next: Step,
}

impl Operator {
    pub(super) fn new(cluster: Cluster, load: Load, random: Random) -> Operator {
        Operator {
            load,
            cluster,
            random,
            target: None,
            killed: None,
            next: Step::Join,
        }
    }

    /// Takes the steps, undisturbed, without which this one cannot be taken.
    pub(super) fn prepare(&mut self, step: Step) -> Result<()> {
        while step <= Step::Drain && self.next != step {
            let next = self.next;
            self.take(next, None)
                .with_context(|| format!("`{}` before it", next.name()))?;
        }
        Ok(())
    }

    /// Takes a step until the cluster is whole again. Says who was killed: nobody, if the step was over too soon.
    pub(super) fn take(&mut self, step: Step, target: Option<Role>) -> Result<Option<String>> {
        (self.target, self.killed) = (target, None);
        note(&self.cluster.nodes.home, &format!("== {}", step.name()))?;
        match step {
            Step::Join => self.join(),
            Step::Move => self.move_to_fourth(),
            Step::Drain => self.drain(),
            Step::Controller => self.replace_controller(),
            Step::Disk => self.lose_disk(),
            Step::Directories => self.change_directories(),
            Step::Restart => self.restart(),
        }?;
        self.cluster.wait_until_in_sync()?;
        // Else one node would soon lead everything.
        retry(TIMEOUT, POLL_INTERVAL, || self.cluster.must("partition elect"))?;
        self.load.wait_for_writes()?;
        Ok(self.killed.take())
    }

    /// The node that is to be killed, if any is.
    fn victim(&self, gives: i32, takes: i32) -> Result<Option<i32>> {
        Ok(match self.target {
            None => None,
            Some(Role::Gives) => Some(gives),
            Some(Role::Takes) => Some(takes),
            Some(Role::Controller) => Some(self.cluster.controller()?),
        })
    }

    /// Kills a node, and launches it again: before its session is over, or after.
    fn strike(&mut self, id: i32, moment: &str) -> Result<()> {
        ensure!(
            self.cluster.nodes.node(id)?.is_running(),
            "node {id} has ended by itself"
        );
        self.cluster.nodes.node(id)?.kill()?;
        let away = match self.random.below(2) {
            0 => self.random.ms(0, 500),
            _ => self.random.ms(SESSION_MS, SESSION_MS + 1000),
        };
        let role = self.target.take().context("nobody was to be killed")?;
        let what = format!("node {id} ({role:?}) was killed for {away:?} {moment}");
        note(&self.cluster.nodes.home, &what)?;
        self.killed = Some(what);
        sleep(away);
        self.cluster.nodes.node(id)?.launch()
    }

    fn voter_beside(&mut self, id: i32) -> i32 {
        let others: Vec<i32> = VOTERS.into_iter().filter(|other| *other != id).collect();
        self.random.of(&others)
    }

    fn join(&mut self) -> Result<()> {
        let victim = self.victim(1, FOURTH)?;
        self.cluster.launch_fourth()?;
        if let Some(victim) = victim {
            // It writes down what it was told; then it formats, follows the log, and registers.
            let file = self.cluster.nodes.node(FOURTH)?.properties();
            retry(TIMEOUT, GLANCE, || {
                let has_asked = fs::read_to_string(&file)?.contains("controller.quorum.");
                ensure!(
                    has_asked || is_zookeeper(),
                    "node {FOURTH} has not learnt of the controllers"
                );
                Ok(())
            })?;
            sleep(self.random.ms(0, 100));
            if !self.cluster.nodes.node(FOURTH)?.serves()? {
                self.strike(victim, "while the new node started")?;
            }
        }
        self.cluster.nodes.wait_until_serving()?;
        self.next = Step::Move;
        self.wait_for_brokers(4)
    }

    fn wait_for_brokers(&self, wanted: usize) -> Result<()> {
        retry(TIMEOUT, POLL_INTERVAL, || {
            let list = self.cluster.ask("broker list")?;
            let states: Vec<&Value> = items(&list["brokers"]).map(|it| &it["state"]).collect();
            let are_up = states.len() == wanted && states.iter().all(|state| **state == "up");
            ensure!(are_up, "{wanted} brokers should be up: {list}");
            Ok(())
        })
    }

    /// The clients' partitions and those of their coordinators move too, and a third of all change their leader.
    fn move_to_fourth(&mut self) -> Result<()> {
        let mut all = self.cluster.partitions()?;
        for (number, partition) in all.iter_mut().enumerate() {
            *partition
                .replicas
                .get_mut(number % 3)
                .context("too few replicas")? = FOURTH;
        }
        let entry =
            |it: &Partition| json!({ "topic": it.topic, "partition": it.index, "replicas": it.replicas });
        self.move_by_plan(all.iter().map(entry).collect())?;
        self.strike_while_moving(None)?;
        self.cluster.must("partition moves --wait")?;
        self.next = Step::Drain;
        retry(TIMEOUT, POLL_INTERVAL, || {
            let now = self.cluster.partitions()?;
            let has_arrived = |it: &&Partition| it.replicas.len() == 3 && it.replicas.contains(&FOURTH);
            let arrived = now.iter().filter(has_arrived).count();
            ensure!(
                arrived == all.len(),
                "{arrived} of {} partitions have moved",
                all.len()
            );
            Ok(())
        })
    }

    fn move_by_plan(&self, partitions: Vec<Value>) -> Result<()> {
        let plan = json!({ "version": 1, "partitions": Value::Array(partitions) });
        fs::write(self.cluster.nodes.home.join("plan.json"), plan.to_string())?;
        self.cluster.must("partition move --plan plan.json --no-wait")?;
        Ok(())
    }

    /// Kills while a new replica is not in sync yet. Who gives is its leader, unless another is named.
    fn strike_while_moving(&mut self, gives: Option<i32>) -> Result<()> {
        if self.target.is_none() {
            return Ok(());
        }
        let moving = |cluster: &Cluster| -> Result<(String, i32, i32)> {
            let all = cluster.partitions()?;
            let mut moving = all.iter().filter(|it| it.replicas.len() > 3 && it.leader >= 0);
            let found = moving.find_map(|it| {
                let takes = it.replicas.iter().find(|id| !it.in_sync.contains(id))?;
                Some((it.name(), it.leader, *takes))
            });
            found.context("nothing moves")
        };
        // The balancer may rest for ten seconds before it begins.
        if retry(Duration::from_secs(20), 10 * GLANCE, || moving(&self.cluster)).is_err() {
            return Ok(());
        }
        sleep(self.random.ms(0, 700));
        if let Ok((name, leader, takes)) = moving(&self.cluster)
            && let Some(victim) = self.victim(gives.unwrap_or(leader), takes)?
            && moving(&self.cluster).is_ok()
        {
            self.strike(victim, &format!("while {name} moved"))?;
        }
        self.cluster.nodes.wait_until_serving()
    }

    fn drain(&mut self) -> Result<()> {
        if self.target.is_some() {
            self.cluster.must(&format!("broker drain {FOURTH} --no-wait"))?;
            self.strike_while_moving(Some(FOURTH))?;
        }
        self.cluster.must(&format!("broker drain {FOURTH}"))?;
        self.cluster.retire_fourth()?;
        self.cluster.must(&format!("broker remove {FOURTH}"))?;
        self.next = Step::Join;
        self.wait_for_brokers(3)
    }

    fn stop_when_allowed(&mut self, id: i32) -> Result<()> {
        self.cluster
            .must(&format!("cluster can-restart {id} --wait 3m"))?;
        self.cluster.nodes.node(id)?.signal(Signal::TERM)
    }

    /// Undisturbed it is the active one.
    fn replace_controller(&mut self) -> Result<()> {
        let id = match self.target {
            Some(_) => self.random.of(&VOTERS),
            None => self.cluster.controller()?,
        };
        self.stop_when_allowed(id)?;
        self.cluster.wait_for_stop(id)?;
        self.cluster.wipe(id)?;
        if is_zookeeper() {
            return self.start_empty(id);
        }
        self.cluster
            .nodes
            .node(id)?
            .format_with(&["--no-initial-controllers"])?;
        self.cluster.nodes.node(id)?.launch()?;
        let directory = retry(TIMEOUT, POLL_INTERVAL, || {
            let quorum = self.cluster.ask("quorum describe")?;
            let new = items(&quorum["replicas"]).find(|it| it["node"] == id && it["role"] == "observer");
            let directory = new.map(|it| it["directory"].clone());
            directory.with_context(|| format!("node {id} does not follow the log: {quorum}"))
        })?;
        let (add, gives) = (
            format!("quorum add {id} --replace --wait 120"),
            self.voter_beside(id),
        );
        if let Some(victim) = self.victim(gives, id)? {
            let mut call = self.cluster.begin(&add)?;
            sleep(self.random.ms(0, 80));
            if call.is_running() {
                self.strike(victim, &format!("while voter {id} was replaced"))?;
            }
            // It may fail with the node that it had asked, and is run again.
            call.finish()?;
            self.cluster.nodes.wait_until_serving()?;
        }
        self.cluster.must(&add)?;
        let quorum = self.cluster.ask("quorum describe")?;
        let voters: Vec<&Value> = items(&quorum["replicas"])
            .filter(|it| it["role"] != "observer")
            .collect();
        let votes = voters
            .iter()
            .any(|it| it["node"] == id && it["directory"] == directory);
        ensure!(
            votes && voters.len() == 3,
            "node {id} should vote with {directory}: {quorum}"
        );
        Ok(())
    }

    /// What is left of replacing a controller where there are no voters.
    fn start_empty(&mut self, id: i32) -> Result<()> {
        let gives = self.voter_beside(id);
        let victim = self.victim(gives, id)?;
        self.cluster.nodes.node(id)?.launch()?;
        sleep(self.random.ms(0, 150));
        match victim {
            Some(victim) if !self.cluster.nodes.node(id)?.serves()? => {
                self.strike(victim, &format!("while node {id} started with empty disks"))
            }
            _ => Ok(()),
        }
    }

    /// The file system fails every call from one moment on, and has lost what was not synced when it is mounted again.
    fn lose_disk(&mut self) -> Result<()> {
        let gives = self.voter_beside(WITH_DISK);
        let victim = self.victim(gives, WITH_DISK)?;
        let is_early = self.random.below(2) == 0;
        note(&self.cluster.nodes.home, "the disk dies")?;
        self.cluster.disk.cut(None)?;
        let lacks = |cluster: &Cluster| -> Result<()> {
            let is_out =
                |it: &Partition| it.replicas.contains(&WITH_DISK) && !it.in_sync.contains(&WITH_DISK);
            ensure!(
                cluster.partitions()?.iter().any(is_out),
                "the dead disk's replicas count as in sync"
            );
            Ok(())
        };
        retry(TIMEOUT, POLL_INTERVAL, || lacks(&self.cluster))?;
        if let Some(victim) = victim.filter(|_| is_early) {
            self.strike(victim, "while the disk was dead")?;
        }
        self.cluster.nodes.wait_until_serving()?;
        self.load.wait_for_writes()?;
        retry(TIMEOUT, POLL_INTERVAL, || {
            let health = self.cluster.begin("cluster health")?.finish()?;
            let names_it = health.code == Some(3) && health.printed.contains("mnt/c");
            ensure!(names_it, "the dead disk is not named: {}", health.story);
            Ok(())
        })?;
        retry(TIMEOUT, POLL_INTERVAL, || self.cluster.disk.remount())
            .context("the dead disk is not let go")?;
        note(&self.cluster.nodes.home, "the disk is back")?;
        if let Some(victim) = victim.filter(|_| !is_early) {
            sleep(self.random.ms(0, 400));
            if lacks(&self.cluster).is_ok() {
                self.strike(victim, "while the disk returned")?;
            }
        }
        Ok(())
    }

    /// Each replica goes to the next directory of its node, which both gives and takes.
    fn change_directories(&mut self) -> Result<()> {
        let id = self.random.of(&VOTERS);
        let victim = self.victim(id, id)?;
        let dirs = self.cluster.log_dirs(id);
        let mut all = self.cluster.partitions()?;
        all.retain(|it| it.index < SHIFTED && it.replicas.contains(&id));
        let mut wanted: Vec<(Partition, PathBuf)> = Vec::new();
        for partition in all {
            let present = self.cluster.dirs_with(id, &partition);
            let mut from_there = dirs.iter().chain(&dirs).skip_while(|dir| !present.contains(dir));
            let next = from_there
                .nth(1)
                .with_context(|| format!("node {id} lacks {partition:?}"))?;
            wanted.push((partition, next.clone()));
        }
        let entry = |(it, dir): &(Partition, PathBuf)| {
            let place = |replica: &i32| match *replica == id {
                true => dir.display().to_string(),
                false => "any".to_owned(),
            };
            let places: Vec<String> = it.replicas.iter().map(place).collect();
            json!({ "topic": it.topic, "partition": it.index, "replicas": it.replicas, "log_dirs": places })
        };
        self.move_by_plan(wanted.iter().map(entry).collect())?;
        let arrived = |cluster: &Cluster| -> Result<()> {
            for (partition, dir) in &wanted {
                let present = cluster.dirs_with(id, partition);
                if present != std::slice::from_ref(dir) {
                    bail!(
                        "node {id} has {} in {present:?}, not in {}",
                        partition.name(),
                        dir.display()
                    );
                }
            }
            Ok(())
        };
        if let Some(victim) = victim {
            sleep(self.random.ms(0, 1000));
            if arrived(&self.cluster).is_err() {
                self.strike(
                    victim,
                    &format!("while replicas of node {id} changed directories"),
                )?;
            }
            self.cluster.nodes.wait_until_serving()?;
        }
        self.cluster.must("partition moves --wait")?;
        retry(TIMEOUT, POLL_INTERVAL, || arrived(&self.cluster))
    }

    /// Only `cluster can-restart` says when the next one may go. After a kill one more follows, which shows that it does.
    fn restart(&mut self) -> Result<()> {
        let mut ids = self.cluster.nodes.ids();
        if self.target.is_some() {
            let first = self.random.of(&VOTERS);
            ids = vec![first, self.voter_beside(first)];
        }
        for id in ids {
            let takes = self.voter_beside(id);
            let victim = self.victim(id, takes)?;
            let is_early = self.random.below(2) == 0;
            self.stop_when_allowed(id)?;
            if let Some(victim) = victim.filter(|_| is_early) {
                sleep(self.random.ms(0, 30));
                if self.cluster.nodes.node(id)?.is_running() {
                    self.strike(victim, &format!("while node {id} stopped"))?;
                    if victim == id {
                        self.cluster.nodes.wait_until_serving()?;
                        continue;
                    }
                }
            }
            self.cluster.wait_for_stop(id)?;
            self.cluster.nodes.node(id)?.launch()?;
            if let Some(victim) = victim.filter(|_| !is_early) {
                sleep(self.random.ms(0, 150));
                if !self.cluster.nodes.node(id)?.serves()? {
                    self.strike(victim, &format!("while node {id} started"))?;
                }
            }
            self.cluster.nodes.wait_until_serving()?;
        }
        Ok(())
    }
}

/// The items of a list in JSON.
pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
