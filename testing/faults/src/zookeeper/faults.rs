//! What can happen only to a cluster on ZooKeeper, and what has to hold while it lasts. Each fault is over when it returns,
//! but for nodes that are still to be started.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use clap::ValueEnum;
use harness::cluster::IDS;
use harness::ensemble::SERVERS;
use harness::history::none_of;
use harness::layout::{self, call};
use harness::load::wait_for_writes;
use harness::time::{now_ms, retry};
use rustix::process::Signal;

use super::cluster::{POLL_INTERVAL, ROOT, TIMEOUT, next_id, refuses};
use super::topics::{self, ballast};
use super::{Stage, znodes};

/// So many changes make fifty snapshots, and leave at most so many znodes.
const CHANGES: usize = 150;
const ZNODES_MAX: usize = 40;

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Fault {
    /// The controller stands still until its session has expired.
    ControllerPaused,
    /// Another node does.
    BrokerPaused,
    /// The controller reaches everybody but ZooKeeper, until its session has expired.
    ControllerCut,
    /// Another node does.
    BrokerCut,
    /// The controller stands still with a decision under way, and wakes when another has decided otherwise.
    StaleController,
    /// Somebody deletes `/controller`.
    ControllerDeleted,
    /// ZooKeeper's leader is killed.
    LeaderKilled,
    /// It stands still until another leads.
    LeaderPaused,
    /// Two servers are away for longer than a session.
    MajorityLost,
    /// All nodes are killed at once.
    AllKilled,
    /// A node without a metadata log is the only one that runs.
    EmptiedLog,
    /// One decision has more bytes than a request to ZooKeeper may.
    LargeDecision,
    /// The log is written over many times.
    Snapshots,
    /// The ensemble comes back with nothing in it.
    EmptiedEnsemble,
    /// A second node starts with the id of one that runs.
    SameId,
}

/// How a session comes to expire.
#[derive(Clone, Copy)]
enum Silence {
    Paused,
    Cut,
}

impl Fault {
    pub(super) fn name(self) -> String {
        self.to_possible_value()
            .map(|it| it.get_name().to_owned())
            .unwrap_or_default()
    }

    pub(super) fn strike(self, stage: &mut Stage) -> Result<()> {
        let (controller, epoch) = stage.cluster.controller()?;
        let broker = stage
            .random
            .of(&[next_id(controller), next_id(next_id(controller))]);
        match self {
            Fault::ControllerPaused => stage.expire(controller, Silence::Paused),
            Fault::BrokerPaused => stage.expire(broker, Silence::Paused),
            Fault::ControllerCut => stage.expire(controller, Silence::Cut),
            Fault::BrokerCut => stage.expire(broker, Silence::Cut),
            Fault::StaleController => stage.overtake(controller, epoch),
            Fault::ControllerDeleted => {
                let answer = stage.cluster.ask_one("delete ~/controller")?;
                ensure!(answer.is_empty(), "/controller is not deleted: {answer}");
                stage.cluster.controller_after(epoch, broker).map(drop)
            }
            Fault::LeaderKilled => {
                let leader = stage.cluster.ensemble.leader()?;
                stage.cluster.ensemble.kill(leader)?;
                stage.goes_on()?;
                stage.cluster.ensemble.restart(leader)
            }
            Fault::LeaderPaused => {
                let leader = stage.cluster.ensemble.leader()?;
                stage.cluster.ensemble.signal(leader, Signal::STOP)?;
                stage.cluster.ensemble.leader()?;
                stage.goes_on()?;
                stage.cluster.ensemble.signal(leader, Signal::CONT)
            }
            Fault::MajorityLost => stage.lose_majority(),
            Fault::AllKilled => {
                stage.cluster.kill_all()?;
                sleep(
                    stage
                        .random
                        .ms(0, 2 * u64::try_from(stage.cluster.session.as_millis())?),
                );
                Ok(())
            }
            Fault::EmptiedLog => stage.lead_from_zookeeper_alone(&[]),
            Fault::LargeDecision => stage.decide_much(controller),
            Fault::Snapshots => stage.write_over(controller),
            Fault::EmptiedEnsemble => stage.empty_ensemble(),
            Fault::SameId => {
                let twin = stage.random.of(&[controller, broker]);
                stage.start_twin(twin)
            }
        }
    }
}

impl Stage {
    /// A name that no topic has.
    fn name(&mut self, what: &str) -> String {
        format!("{what}-{}", self.random.below(1_000_000_000))
    }

    /// The others go on without it, in Metadata and in ZooKeeper.
    fn expire(&mut self, id: i32, silence: Silence) -> Result<()> {
        match silence {
            Silence::Paused => self.cluster.nodes.node(id)?.signal(Signal::STOP)?,
            Silence::Cut => self.cluster.relays[&id].cut(),
        }
        let other = next_id(id);
        retry(TIMEOUT, POLL_INTERVAL, || {
            let seen = layout::metadata(&self.cluster.nodes.address(other), None)?;
            ensure!(!seen.brokers.contains_key(&id), "node {id} is still listed");
            let led = seen.partitions.iter().find(|it| it.leader == id);
            led.map_or(Ok(()), |it| bail!("node {id} still leads {}", it.name()))
        })?;
        self.goes_on().with_context(|| format!("without node {id}"))?;
        let ids = znodes::children(&self.cluster.ask_one("ls ~/brokers/ids")?)?;
        ensure!(!ids.contains(&id.to_string()), "/brokers/ids still has {id}");
        let (controller, _) = self.cluster.controller_after(-1, other)?;
        ensure!(controller != id, "node {id} is controller without a session");
        self.cluster.relays[&id].heal();
        self.cluster.nodes.node(id)?.signal(Signal::CONT)
    }

    /// Two requests make the same topic differently. One the old controller has decided and sent on its way; one it finds when
    /// it wakes. Neither may be acknowledged.
    fn overtake(&mut self, old: i32, epoch: i64) -> Result<()> {
        let (name, other) = (self.name("contested"), next_id(old));
        let address = self.cluster.nodes.address(old);
        self.cluster.relays[&old].cut();
        let decided = topics::ask_for(&address, &name, 1, TIMEOUT)?;
        sleep(self.random.ms(50, 300));
        self.cluster.nodes.node(old)?.signal(Signal::STOP)?;
        let found = topics::ask_for(&address, &name, 3, TIMEOUT)?;
        sleep(self.cluster.session);
        let (new, _) = self.cluster.controller_after(epoch, other)?;
        ensure!(new != old, "a node that stands still is elected");
        let made = topics::create(&self.cluster.nodes.address(new), &name, 2, TIMEOUT);
        self.maker.remember(made.context("the new controller")?);
        self.cluster.relays[&old].heal();
        self.cluster.nodes.node(old)?.signal(Signal::CONT)?;
        for mut line in [decided, found] {
            let made = topics::created(&line.receive().context("the old controller does not answer")?);
            ensure!(made.is_err(), "the old controller has made {name} too");
        }
        self.cluster.addresses().iter().try_for_each(|address| {
            let count = retry(TIMEOUT, POLL_INTERVAL, || {
                layout::partitions(address, Some(&name))
            })?
            .len();
            ensure!(
                count == 2,
                "{address} has {name} with {count} partitions, as the old controller decided"
            );
            Ok(())
        })
    }

    /// No node acknowledges a topic, or shows it.
    fn nothing_is_decided(&mut self) -> Result<()> {
        let name = self.name("undecided");
        let ask = |address: &String| topics::ask_for(address, &name, 1, Duration::from_secs(3)).ok();
        let lines: Vec<_> = self.cluster.addresses().iter().filter_map(ask).collect();
        for mut line in lines {
            let made = line.receive().and_then(|answer| topics::created(&answer));
            ensure!(made.is_err(), "{name} is acknowledged");
        }
        for address in &self.cluster.addresses() {
            let is_shown = layout::metadata(address, None).is_ok_and(|it| it.topics.contains_key(&name));
            ensure!(!is_shown, "{address} shows {name}");
        }
        Ok(())
    }

    fn lose_majority(&mut self) -> Result<()> {
        let left = self.random.below(SERVERS);
        let lost = || (0..SERVERS).filter(move |server| *server != left);
        lost().try_for_each(|server| self.cluster.ensemble.kill(server))?;
        // Longer than a broker's own session too, which is nine seconds.
        sleep(2 * self.cluster.session + Duration::from_secs(4));
        self.nothing_is_decided().context("without a majority")?;
        let since = now_ms();
        none_of(wait_for_writes(&mut self.load)?.as_slice()).context("without a majority")?;
        retry(TIMEOUT, POLL_INTERVAL, || {
            self.load.hear()?;
            let told = &self.load.told;
            let (written, read) = (
                told.pauses_since(since).len(),
                told.read_pauses_since(since).len(),
            );
            ensure!(
                read == written,
                "without a majority {read} of {written} partitions are read"
            );
            Ok(())
        })?;
        lost().try_for_each(|server| self.cluster.ensemble.launch(server))?;
        self.cluster.ensemble.wait_until_serving()
    }

    /// All are killed; one starts without its metadata log, and has to know all topics, and these with their ballast.
    fn lead_from_zookeeper_alone(&mut self, ballasts: &[(String, String)]) -> Result<()> {
        self.cluster.kill_all()?;
        let alone = self.random.of(&IDS);
        fs::remove_dir_all(self.cluster.nodes.dir(alone).join("data/__cluster_metadata-0"))?;
        self.cluster
            .nodes
            .resume(alone)
            .context("alone, without its log")?;
        let (controller, _) = self.cluster.controller_after(-1, alone)?;
        ensure!(controller == alone, "a dead node is controller");
        let address = &self.cluster.nodes.address(alone);
        self.maker.are_all_at(address).context("from ZooKeeper alone")?;
        let mut each = ballasts.iter();
        each.try_for_each(|(topic, ballast)| topics::has_ballast(address, topic, ballast))
    }

    /// One request with 2.4 MB of settings.
    fn decide_much(&mut self, controller: i32) -> Result<()> {
        let name = self.name("large");
        let large: Vec<_> = (0..80)
            .map(|it| (format!("{name}-{it}"), ballast(it, 30_000)))
            .collect();
        topics::created(&call(
            &self.cluster.nodes.address(controller),
            topics::creation(&large, 1, TIMEOUT),
        )?)?;
        self.lead_from_zookeeper_alone(&large)?;
        self.cluster.nodes.resume_all()?;
        self.cluster.wait_until_in_sync()?;
        let names: Vec<&str> = large.iter().map(|(name, _)| name.as_str()).collect();
        self.cluster
            .command(&format!("topic delete {}", names.join(" ")))
            .map(drop)
    }

    fn write_over(&mut self, controller: i32) -> Result<()> {
        let (name, address) = (self.name("changing"), self.cluster.nodes.address(controller));
        self.maker.remember(topics::create(&address, &name, 1, TIMEOUT)?);
        for change in 1..=CHANGES {
            retry(TIMEOUT, POLL_INTERVAL, || {
                topics::set_ballast(&address, &name, &ballast(change, 30_000))
            })?;
        }
        self.maker.pause();
        retry(TIMEOUT, Duration::from_secs(2), || {
            let count: usize = self.cluster.ask_one("getAllChildrenNumber ~/gracchus")?.parse()?;
            ensure!(
                count <= ZNODES_MAX,
                "{count} znodes are below /gracchus after {CHANGES} changes"
            );
            println!("  {count} znodes below /gracchus");
            Ok(())
        })?;
        self.maker.go_on();
        self.lead_from_zookeeper_alone(&[(name, ballast(CHANGES, 30_000))])
    }

    /// Nodes that run decide nothing, and may end; one that starts refuses. With what it held the ensemble serves again.
    fn empty_ensemble(&mut self) -> Result<()> {
        self.cluster.ensemble.start_empty_and_keep()?;
        sleep(2 * self.cluster.session);
        self.nothing_is_decided().context("on an empty ensemble")?;
        let node = self.cluster.nodes.node(self.random.of(&IDS))?;
        node.kill()?;
        refuses(node, &["zookeeper", "ensemble"]).context("on an empty ensemble")?;
        let left = self
            .cluster
            .ask(&["get ~/cluster/id", "get ~/controller", "ls ~/gracchus/log"])?;
        let is_empty = |it: &String| it.starts_with("Node does not exist") || it == "[]";
        ensure!(
            left.iter().all(is_empty),
            "a cluster was begun in the empty ensemble: {left:?}"
        );
        self.cluster.ensemble.start_with_what_was_kept()?;
        for id in IDS {
            let node = self.cluster.nodes.node(id)?;
            if node.has_refused()? {
                node.kill()?;
            }
        }
        Ok(())
    }

    fn start_twin(&mut self, id: i32) -> Result<()> {
        let look = format!("get -s ~/brokers/ids/{id}");
        let before = self.cluster.ask_one(&look)?;
        refuses(&mut self.cluster.stranger(id, ROOT, "")?, &["registered"])?;
        let after = self.cluster.ask_one(&look)?;
        ensure!(
            before == after,
            "the registration of node {id} was {before}, and is {after}"
        );
        Ok(())
    }
}
