//! One node of Apache Kafka and two of ours as one cluster, each broker and controller, under the load of `chaos`.
//!
//! With either kind as the active controller a node of either kind is killed. Before each death every node leads partitions,
//! follows the others in sync, and has taken a request for a topic; after it writes go on, and nothing is lost.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::cluster::Cluster;
use harness::history::none_of;
use harness::load::{Load, Producers, wait_for_writes};
use harness::peers::KAFKA_NODE;
use serde_json::Value;

use super::call;

const CREATE: &str = harness::peer!("/create.py");
/// Apache Kafka's node.
const THEIRS: i32 = 1;
/// Who wins an election is chance: the controller is killed until both kinds have had their turn.
const ROUNDS_MAX: usize = 30;
const PATIENCE: Duration = Duration::from_secs(90);
const SETTINGS: &str = "default.replication.factor=3\nmin.insync.replicas=2\nauto.create.topics.enable=false\n\
    offsets.topic.replication.factor=3\noffsets.topic.num.partitions=5\nleader.imbalance.check.interval.seconds=2\n\
    broker.heartbeat.interval.ms=700\nbroker.session.timeout.ms=5000";

fn kind(id: i32) -> &'static str {
    if id == THEIRS { "Apache Kafka's" } else { "ours" }
}

pub(super) fn run(binary: &Path, home: &Path) -> Result<()> {
    let programs = [Path::new(KAFKA_NODE), binary, binary];
    let mut cluster = Cluster::start_with(binary, home, THEIRS, programs, &[], &[SETTINGS])?;
    let bootstrap = cluster.bootstrap();
    let mut load = Load::start(&bootstrap, home, Producers::Idempotent)?;
    let (mut seen, mut topics, mut rounds) = (BTreeSet::new(), Vec::new(), 0);
    while seen.len() < 4 {
        rounds += 1;
        ensure!(
            rounds <= ROUNDS_MAX,
            "of controllers and victims only {seen:?} came about"
        );
        load.calm()?;
        for address in bootstrap.split(',') {
            let topic = format!("made-{}", topics.len());
            retry(|| call(CREATE, &[address, &topic]))?;
            topics.push(topic);
        }
        retry(|| all_take_part(&bootstrap, &topics))?;
        load.busy()?;
        std::thread::sleep(Duration::from_secs(1));
        let (controller, _) = retry(|| cluster.active_controller(&bootstrap))?;
        let other = if controller == THEIRS { 2 } else { THEIRS };
        let victim = if seen.contains(&(kind(controller), kind(other))) {
            controller
        } else {
            other
        };
        cluster.kill(victim)?;
        std::thread::sleep(Duration::from_secs(1));
        load.calm()?;
        none_of(wait_for_writes(&mut load)?.as_slice())?;
        cluster.resume(victim)?;
        load.hear()?;
        none_of(&load.told.judge(&load.held()?))?;
        println!(
            "the controller was {}, the node that was killed {}: kept",
            kind(controller),
            kind(victim)
        );
        seen.insert((kind(controller), kind(victim)));
    }
    retry(|| all_take_part(&bootstrap, &topics))?;
    load.finish()?;
    let held = load.held()?;
    none_of(&[load.told.judge(&held), load.told.judge_rest(&held)].concat())?;
    println!(
        "\tone node of Apache Kafka among ours: {rounds} kills, of either kind under a controller of either kind, \
         {} acknowledged, 0 broken promises",
        load.told.acknowledged()
    );
    Ok(())
}

fn retry<T>(attempt: impl Fn() -> Result<T>) -> Result<T> {
    harness::time::retry(PATIENCE, Duration::from_millis(300), attempt)
}

/// Each node knows these topics, and that all three are in sync everywhere and lead some of what is under load.
fn all_take_part(bootstrap: &str, made: &[String]) -> Result<()> {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    for address in bootstrap.split(',') {
        let said: Value = serde_json::from_str(&call("kcat", &["-b", address, "-L", "-J"])?)?;
        let (mut unknown, mut leaders) = (made.to_vec(), BTreeSet::new());
        for topic in list(&said["topics"]) {
            let name = topic["topic"].as_str().unwrap_or_default();
            unknown.retain(|made| made != name);
            for partition in list(&topic["partitions"]) {
                ensure!(
                    list(&partition["isrs"]).len() == 3,
                    "not in sync: {name} {partition}"
                );
                leaders.extend(partition["leader"].as_u64().filter(|_| name.starts_with("chaos")));
            }
        }
        ensure!(unknown.is_empty(), "{address} does not know {unknown:?}");
        ensure!(leaders.len() == 3, "only {leaders:?} lead");
    }
    Ok(())
}
