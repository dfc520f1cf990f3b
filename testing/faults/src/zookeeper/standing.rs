//! What is looked at once, without load: the znodes as a cluster changes, strangers, and a path that is Apache Kafka's.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use harness::cluster::IDS;
use harness::ensemble::USER;
use harness::layout::{self, Metadata};
use harness::node::Node;
use harness::peers::KAFKA_NODE;
use harness::ports::free_port;
use harness::time::retry;

use super::cluster::{Access, Cluster, POLL_INTERVAL, ROOT, TIMEOUT, login, next_id, refuses};
use super::{topics, znodes};

type Check = fn(&mut Cluster) -> Result<()>;

/// Each has a cluster of its own.
pub(super) const CHECKS: [(&str, Access, Check); 3] = [
    ("znodes", Access::Open, follow_the_cluster),
    ("strangers", Access::Guarded, keep_strangers_out),
    ("kafkas-path", Access::Open, leave_kafka_alone),
];

/// Waits until a node shows a change, and then until the znodes do.
fn shown(cluster: &Cluster, asked: i32, what: &str, is_so: impl Fn(&Metadata) -> bool) -> Result<()> {
    let waited = retry(TIMEOUT, POLL_INTERVAL, || {
        let metadata = layout::metadata(&cluster.nodes.address(asked), None)?;
        ensure!(is_so(&metadata), "Metadata does not show it");
        Ok(())
    });
    let metadata = waited
        .and_then(|()| znodes::agree(cluster, asked))
        .context(what.to_owned())?;
    ensure!(is_so(&metadata), "{what}: Metadata shows it no more");
    Ok(())
}

fn follow_the_cluster(cluster: &mut Cluster) -> Result<()> {
    let has =
        |count| move |it: &Metadata| it.partitions.iter().filter(|it| it.topic == "seen").count() == count;
    shown(cluster, 1, "a new cluster", |it| it.brokers.len() == IDS.len())?;
    let top = cluster.ask_one("ls /")?;
    ensure!(top == "[clusters, zookeeper]", "beside {ROOT} there is {top}");
    cluster.command("topic create seen --partitions 6")?;
    shown(cluster, 2, "a new topic", has(6))?;
    let (dead, epoch) = cluster.controller()?;
    let other = next_id(dead);
    cluster.nodes.kill(dead)?;
    cluster.controller_after(epoch, other)?;
    shown(cluster, other, "a failover", |it| {
        let mut partitions = it.partitions.iter();
        it.brokers.len() == 2 && partitions.all(|it| it.leader >= 0 && !it.in_sync.contains(&dead))
    })?;
    cluster.nodes.resume_all()?;
    cluster.wait_until_in_sync()?;
    shown(cluster, dead, "a node's return", |it| {
        it.brokers.len() == IDS.len()
    })?;
    cluster.command("topic alter seen --partitions 9")?;
    shown(cluster, 2, "a topic's growth", has(9))?;
    cluster.command("topic delete seen")?;
    shown(cluster, 2, "a topic's deletion", has(0))?;
    // An orderly end leaves nothing that waits for a session.
    IDS.into_iter().try_for_each(|id| cluster.nodes.stop(id))?;
    let left = cluster.ask(&["ls ~/brokers/ids", "get ~/controller"])?;
    let is_gone = left[0] == "[]" && left[1].starts_with("Node does not exist");
    ensure!(is_gone, "after all have stopped there is {left:?}");
    Ok(())
}

fn keep_strangers_out(cluster: &mut Cluster) -> Result<()> {
    topics::create(&cluster.nodes.address(1), "seen", 1, TIMEOUT)?;
    shown(cluster, 1, "a new topic", |it| it.topics.contains_key("seen"))?;
    let all = cluster.ask_one("ls -R ~")?;
    ensure!(
        all.contains("/gracchus/log/"),
        "the nodes' user sees no log: {all}"
    );
    let mut forbidden = vec![format!("ls {ROOT}/gracchus/log")];
    for path in all.lines() {
        if path.contains("/gracchus/") {
            forbidden.push(format!("get {path}"));
        }
        forbidden.extend([format!("set {path} x"), format!("create {path}/x")]);
        forbidden.push(format!("setAcl {path} world:anyone:cdrwa"));
    }
    forbidden.extend(["controller", "brokers/ids/1"].map(|path| format!("delete {ROOT}/{path}")));
    let commands: Vec<&str> = forbidden.iter().map(String::as_str).collect();
    for (command, answer) in commands.iter().zip(cluster.ensemble.command_line(&commands)?) {
        ensure!(
            answer.starts_with("Insufficient permission"),
            "a stranger's `{command}` yields {answer:?}"
        );
    }
    let open = cluster
        .ensemble
        .command_line(&[&format!("ls {ROOT}/brokers/ids")])?;
    ensure!(
        open == ["[1, 2, 3]"],
        "a stranger who looks for brokers sees {open:?}"
    );
    let mut stranger = cluster.stranger(4, ROOT, &login("not-the-secret"))?;
    refuses(&mut stranger, &["zookeeper"]).context("with a wrong password")?;
    for node in cluster.nodes.iter().chain([&stranger]) {
        let log = fs::read_to_string(node.log())?;
        let tells = log.contains(USER.1) || log.contains("not-the-secret");
        ensure!(!tells, "{} has a password", node.log().display());
    }
    shown(cluster, 1, "after the strangers", |it| {
        it.brokers.len() == IDS.len()
    })
}

/// While its broker runs, and when that has stopped.
fn leave_kafka_alone(cluster: &mut Cluster) -> Result<()> {
    let home = cluster.nodes.home.join("kafka");
    let address = format!("127.0.0.1:{}", free_port()?);
    let file = format!(
        "broker.id=1\nlisteners=PLAINTEXT://{address}\nlog.dirs={}/data\nzookeeper.connect={}/theirs\n\
         log.cleaner.enable=false\n",
        home.display(),
        cluster.ensemble.connect()
    );
    let kafka = Node::with_properties(Path::new(KAFKA_NODE), &home, address.clone(), &file)?;
    let mut kafka = kafka.under(vec!["env".into(), "KAFKA_VERSION=3.9.1".into()]);
    kafka.launch()?;
    retry(5 * TIMEOUT, POLL_INTERVAL, || {
        layout::call(&address, harness::requests::create_topics(&["theirs".to_owned()]))?;
        let made = layout::partitions(&address, Some("theirs"))?;
        ensure!(
            made.iter().all(layout::Partition::is_whole),
            "Apache Kafka makes no topic"
        );
        Ok(())
    })?;
    for state in ["runs", "has stopped"] {
        let before = znodes::all_below(cluster, "/theirs")?;
        ensure!(before.len() > 10, "Apache Kafka has made only {before:?}");
        refuses(&mut cluster.stranger(2, "/theirs", "")?, &["kafka"])
            .context(format!("Apache Kafka {state}"))?;
        let after = znodes::all_below(cluster, "/theirs")?;
        let changed: Vec<_> = after.iter().filter(|it| !before.contains(it)).collect();
        ensure!(
            before == after,
            "Apache Kafka {state}, and a node that refuses has changed {changed:?}"
        );
        if kafka.is_running() {
            kafka.stop()?;
        }
    }
    Ok(())
}
