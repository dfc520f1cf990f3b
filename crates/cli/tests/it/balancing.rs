//! `gracchus broker` and `gracchus cluster balance`, on three nodes.

use std::io::{BufRead as _, BufReader};

use serde_json::Value;
use testkit::Poll;

use crate::cluster::Cluster;
use crate::gracchus::{Done, begin, free_port, run_connected};

const POLL: Poll = Poll::new(120, 200);

/// Runs a command until it ends as wanted: the broker that it asks may lag, or be too slow for one look.
fn until_it(on: &impl Fn(&str) -> Done, line: &str, is_wanted: impl Fn(&Done) -> bool) {
    POLL.retry(|| {
        let done = on(line);
        is_wanted(&done).then_some(()).ok_or(format!("{line}: {done:?}"))
    });
}

/// One column of `broker list`; empty while the cluster cannot tell.
fn column(on: &impl Fn(&str) -> Done, name: &str) -> Vec<Value> {
    let listed: Value = serde_json::from_str(&on("broker list -o json").out).unwrap_or_default();
    let brokers = listed["brokers"].as_array().into_iter().flatten();
    brokers.map(|broker| broker[name].clone()).collect()
}

#[test]
fn a_broker_is_drained_or_says_why_not_gets_its_share_back_and_is_removed_when_dead() {
    let port = free_port().to_string();
    let cluster = Cluster::start(tempfile::tempdir().unwrap(), &["3", "--port", &port]);
    let with = |line: &str, input: &str| {
        let words: Vec<&str> = line.split(' ').chain(["-b", cluster.servers.as_str()]).collect();
        run_connected(&words, input)
    };
    let on = |line: &str| with(line, "");
    POLL.until("three brokers", || column(&on, "state") == ["up"; 3]);
    on("topic create two --partitions 6 --replication-factor 2").ok();
    on("topic create three --partitions 1 --replication-factor 3").ok();
    with("produce two", "kept\n").ok();
    POLL.until("all replicas", || column(&on, "replicas") == [5; 3]);

    until_it(&on, "broker drain 3 --plan", |done| {
        done.code == 0 && done.out.matches("broker 3 is draining").count() == 4
    });
    let why =
        "blocked on broker 3: three-0: replication factor 3 exceeds the number of remaining brokers (2)";
    let is_stuck = |done: &Done| done.code == 3 && done.out.contains(why);
    until_it(&on, "broker drain 3", is_stuck);
    until_it(&on, "broker remove 3", |done| {
        done.code == 1 && done.err.contains("still hosts replicas of three-0;")
    });
    POLL.until("the balancer says why", || {
        on("broker list").out.contains("three-0 on broker 3")
    });

    on("topic delete three").ok();
    on("topic create new --partitions 3 --replication-factor 1").ok();
    until_it(&on, "broker drain 3", |done| {
        done.code == 0 && done.out.starts_with("broker 3 is empty")
    });
    POLL.until("broker 3 is drained", || {
        column(&on, "state") == ["up", "up", "up,drained"]
    });

    // One that is stopped still does what it is asked for.
    on("cluster balance --stop").ok();
    on("broker drain 3 --cancel").ok();
    POLL.until("a plan", || {
        on("cluster balance --plan")
            .out
            .contains("replicas, broker 3 has 0")
    });
    until_it(&on, "cluster balance", |done| {
        done.code == 0 && done.out == "the cluster is balanced\n"
    });
    POLL.until("even replicas", || column(&on, "replicas") == [5; 3]);
    on("cluster balance --resume").ok();

    // The balancer itself dies, and the next takes its replicas elsewhere.
    on("topic delete new").ok();
    until_it(&on, "cluster health", |done| done.code == 0);
    cluster.tell(&["kill", "1"]);
    POLL.until("broker 1 is down", || {
        column(&on, "state") == ["down", "up", "up"]
    });
    until_it(&on, "broker drain 1", |done| {
        done.code == 0 && done.out.starts_with("broker 1 is empty")
    });
    POLL.until("it is removed", || {
        on("broker remove 1").out == "broker 1 removed\n"
    });
    POLL.until("two brokers", || column(&on, "replicas") == [6, 6]);
    until_it(&on, "consume two --from-beginning --until-end", |done| {
        done.code == 0 && done.out == "kept\n"
    });
}

#[test]
fn a_broker_that_is_emptied_by_hand_stays_empty_until_the_balancer_is_resumed() {
    let port = free_port().to_string();
    let cluster = Cluster::start(tempfile::tempdir().unwrap(), &["3", "--port", &port]);
    let on = |line: &str| {
        let words: Vec<&str> = line.split(' ').chain(["-b", cluster.servers.as_str()]).collect();
        run_connected(&words, "")
    };
    POLL.until("three brokers", || column(&on, "state") == ["up"; 3]);
    on("topic create t --partitions 6 --replication-factor 2").ok();
    // The balancer has to have seen the first assignment. It measures as soon as it is enabled.
    let says = |words: &str| on("broker list").out.contains(words);
    on("cluster balance --stop").ok();
    POLL.until("it stops", || says("is stopped"));
    let eager = "balancer.enable=true balancer.delay.ms=0 balancer.tolerance.replicas=1";
    on(&format!("config set --all-brokers {eager}")).ok();
    POLL.until("it has measured", || says("has nothing to do"));
    on("partition move t --to 1,2").ok();
    POLL.until("it gives way", || says("is stopped"));
    POLL.until("an empty broker", || column(&on, "replicas") == [6, 6, 0]);
    on("cluster balance --resume").ok();
    POLL.until("it begins by itself", || column(&on, "replicas") == [4; 3]);
}

#[test]
fn a_dead_broker_with_an_only_replica_is_emptied_by_what_its_drain_advises() {
    let port = free_port().to_string();
    let cluster = Cluster::start(tempfile::tempdir().unwrap(), &["3", "--port", &port]);
    let on = |line: &str| {
        let words: Vec<&str> = line.split(' ').chain(["-b", cluster.servers.as_str()]).collect();
        run_connected(&words, "kept\n")
    };
    POLL.until("three brokers", || column(&on, "state") == ["up"; 3]);
    let is_done = |done: &Done| done.code == 0;
    on("topic create solo --partitions 2 --replication-factor 1").ok();
    until_it(&on, "partition move solo:0 --to 3", is_done);
    until_it(&on, "partition move solo:1 --to 2", is_done);
    on("produce solo --partition 1").ok();
    cluster.tell(&["kill", "3"]);
    POLL.until("broker 3 is down", || {
        column(&on, "state") == ["up", "up", "down"]
    });
    until_it(&on, "broker drain 3", |done| {
        done.code == 3 && done.out.contains("partition move TOPIC:N --to BROKER --no-wait")
    });
    until_it(&on, "partition move solo:0 --to 1 --no-wait", is_done);
    until_it(&on, "partition elect solo:0 --unclean", is_done);
    until_it(&on, "broker drain 3", is_done);
    until_it(&on, "consume solo --from-beginning --until-end", |done| {
        done.code == 0 && done.out == "kept\n"
    });
}

#[test]
fn a_drain_that_crawls_names_the_throttle_that_was_forgotten() {
    let port = free_port().to_string();
    let cluster = Cluster::start(tempfile::tempdir().unwrap(), &["3", "--port", &port]);
    let on = |line: &str| {
        let words: Vec<&str> = line.split(' ').chain(["-b", cluster.servers.as_str()]).collect();
        run_connected(&words, "kept\n")
    };
    POLL.until("three brokers", || column(&on, "state") == ["up"; 3]);
    on("topic create big --partitions 1 --replication-factor 1").ok();
    until_it(&on, "partition move big --to 3", |done| done.code == 0);
    // Under 1 MiB, so that the drain starts however full the host's disk is. The throttle passes one batch per window.
    on("perf produce big --records 500 --size 1000 -X batch.size=10000").ok();
    on("config set --topic big leader.replication.throttled.replicas=*").ok();
    on("config set --broker 3 leader.replication.throttled.rate=1").ok();
    until_it(&on, "config describe --broker 3", |done| {
        done.out.contains("leader.replication.throttled.rate")
    });
    let mut drain = begin(&["broker", "drain", "3", "-b", &cluster.servers]);
    let said = BufReader::new(drain.stderr.take().unwrap()).lines();
    let mut others = Vec::new();
    let mut lines = said
        .take(20)
        .map(Result::unwrap)
        .inspect(|it| others.push(it.clone()));
    let is_named = lines.any(|line| line.contains("leader.replication.throttled.rate=1 on broker 3;"));
    on("config set --broker 3 leader.replication.throttled.rate=2").ok();
    let is_updated = lines.any(|line| line.contains("leader.replication.throttled.rate=2 on broker 3;"));
    let _ = drain.kill();
    let output = drain.wait_with_output().unwrap();
    assert!(is_named && is_updated, "{others:#?} {output:?}");
}

#[test]
fn a_broker_that_is_listed_as_slow_keeps_its_replicas_and_leads_none() {
    let port = free_port().to_string();
    let cluster = Cluster::start(tempfile::tempdir().unwrap(), &["3", "--port", &port]);
    let on = |line: &str| {
        let words: Vec<&str> = line.split(' ').chain(["-b", cluster.servers.as_str()]).collect();
        run_connected(&words, "")
    };
    POLL.until("three brokers", || column(&on, "state") == ["up"; 3]);
    on("topic create t --partitions 6 --replication-factor 3").ok();
    POLL.until("all replicas", || column(&on, "replicas") == [6; 3]);
    // As the balancer before this one would have left it.
    on("config set --all-brokers balancer.slow.brokers=2").ok();
    POLL.until("others lead", || {
        column(&on, "leaders").get(1).is_some_and(|led| *led == 0)
    });
    POLL.until("it is shown", || {
        column(&on, "state").get(1).is_some_and(|it| *it == "up,slow")
    });
    POLL.until("nothing has moved", || column(&on, "replicas") == [6; 3]);
}
