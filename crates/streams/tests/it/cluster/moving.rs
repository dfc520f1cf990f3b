//! Tasks move between instances under load, and nothing is lost or doubled.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Barrier};

use super::*;

fn come_and_go(protocol: (&str, &str), guarantee: (&str, &str)) {
    let (mut stage, topology) = (Stage::new(&[]), counting(Way::Repartitioned));
    let settings = [
        protocol,
        guarantee,
        ("num.stream.threads", "2"),
        ("acceptable.recovery.lag", "30"),
    ];
    let first = stage.start("a", &topology, &settings);
    stage.feed_until("one runs all", || runs(&first, 8));
    stage.assert_exact();
    let second = stage.start("b", &topology, &settings);
    stage.feed_until("each runs half", || runs(&first, 4) && runs(&second, 4));
    stage.feed(500);
    first.close().expect("a clean end");
    stage.feed_until("the other runs all", || runs(&second, 8));
    stage.assert_exact();
    second.close().expect("a clean end");
    assert_eq!(second.state(), State::Closed);
    let committed = stage
        .runtime
        .block_on(stage.client.committed_offsets("app"))
        .expect("offsets");
    let of_input = committed
        .iter()
        .filter(|(partition, _)| &*partition.topic == "in");
    assert_eq!(of_input.map(|(_, it)| it.offset).sum::<i64>(), stage.fed as i64);
}

#[test]
fn instances_come_and_go_in_a_classic_group_at_least_once() {
    come_and_go(CLASSIC, AT_LEAST_ONCE);
}

#[test]
fn instances_come_and_go_in_a_classic_group_exactly_once() {
    come_and_go(CLASSIC, EXACTLY_ONCE);
}

#[test]
fn instances_come_and_go_in_a_streams_group_at_least_once() {
    come_and_go(STREAMS, AT_LEAST_ONCE);
}

#[test]
fn instances_come_and_go_in_a_streams_group_exactly_once() {
    come_and_go(STREAMS, EXACTLY_ONCE);
}

fn standby_takes_over(protocol: (&str, &str)) {
    let mut stage = Stage::new(&[
        ("group.streams.num.standby.replicas", "1"),
        ("group.streams.session.timeout.ms", "2000"),
    ]);
    let settings = [
        protocol,
        EXACTLY_ONCE,
        ("num.standby.replicas", "1"),
        ("session.timeout.ms", "2000"),
        ("transaction.timeout.ms", "2000"),
    ];
    let [first, second] = ["a", "b"].map(|name| stage.start(name, &counting(Way::Direct), &settings));
    stage.feed_until("each copies the other", || {
        runs(&first, 2)
            && runs(&second, 2)
            && in_role(&second, Role::Standby) == in_role(&first, Role::Active)
    });
    let all = second.store_in::<Counts>("counts", gracchus_streams::Scope::default().with_standbys());
    let all = all.expect("a view");
    eventually("the copies are complete", || {
        let entries = all
            .range(.., gracchus_streams::Order::Ascending)
            .expect("a range");
        entries.flatten().map(|(_, count)| count.value).sum::<i64>() == stage.fed as i64
    });
    stage.feed(2000);
    drop(first);
    stage.feed_until("the other runs all", || runs(&second, 4));
    stage.assert_exact();
}

#[test]
fn a_standby_takes_over_from_a_crashed_instance_in_a_classic_group() {
    standby_takes_over(CLASSIC);
}

#[test]
fn a_standby_takes_over_from_a_crashed_instance_in_a_streams_group() {
    standby_takes_over(STREAMS);
}

fn zombie(protocol: (&str, &str)) {
    let mut stage = Stage::new(&[]);
    let (gate, is_stuck) = (Arc::new(Barrier::new(2)), Arc::new(AtomicBool::new(false)));
    let (inner, flag) = (gate.clone(), is_stuck.clone());
    let sticking = counting_with(Way::Direct, move |value| {
        if value == "150" && !flag.swap(true, Ordering::SeqCst) {
            inner.wait();
        }
    });
    let settings = [
        protocol,
        EXACTLY_ONCE,
        ("max.poll.interval.ms", "1000"),
        ("transaction.timeout.ms", "1500"),
    ];
    let first = stage.start("a", &sticking, &settings);
    stage.feed(200);
    eventually("it is stuck", || is_stuck.load(Ordering::SeqCst));
    let second = stage.start("b", &counting(Way::Direct), &[protocol, EXACTLY_ONCE]);
    let taken_over = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        stage.feed_until("the other runs all", || runs(&second, 4));
        stage.assert_exact();
    }));
    gate.wait();
    assert!(taken_over.is_ok());
    second.close().expect("a clean end");
    stage.feed(100);
    stage.assert_exact();
    first.close().expect("a clean end");
}

#[test]
fn nothing_counts_of_what_a_zombie_did_in_a_classic_group() {
    zombie(CLASSIC);
}

#[test]
fn nothing_counts_of_what_a_zombie_did_in_a_streams_group() {
    zombie(STREAMS);
}

#[test]
fn a_restart_ends_the_transaction_of_its_predecessor_at_once() {
    let (mut stage, topology) = (Stage::new(&[]), counting(Way::Direct));
    let settings = [
        EXACTLY_ONCE,
        ("session.timeout.ms", "1500"),
        ("transaction.timeout.ms", "900000"),
    ];
    let first = stage.start(
        "a",
        &topology,
        &[&settings[..], &[("commit.interval.ms", "800000")]].concat(),
    );
    stage.feed(100);
    eventually("a transaction is open", || {
        stage.offsets("out", 1, OffsetSpec::Latest) >= 100
    });
    drop(first);
    let _again = stage.start("a", &topology, &settings);
    stage.assert_exact();
}

#[test]
fn applications_outlast_a_restart_of_their_broker() {
    for settings in [[CLASSIC, EXACTLY_ONCE], [STREAMS, AT_LEAST_ONCE]] {
        let mut stage = Stage::new(&[]);
        let streams = stage.start("a", &counting(Way::Repartitioned), &settings);
        stage.feed_until("it runs", || runs(&streams, 8));
        stage.feed(2000);
        stage.cluster.stop_broker(1).unwrap();
        stage.cluster.start_broker(1).unwrap();
        stage.feed(200);
        match settings[1] {
            EXACTLY_ONCE => stage.assert_exact(),
            _ => stage.assert_complete(),
        }
        streams.close().unwrap();
    }
}

#[test]
fn new_partitions_of_a_source_get_tasks() {
    let stage = Stage::new(&[]);
    let mut topology = Topology::new();
    let source = topology.add_source::<String, String>("in", Source::topic("in"));
    topology.add_sink("out", &[source], Sink::topic("out"));
    let streams = stage.start("a", &topology, &[("metadata.max.age.ms", "100")]);
    eventually("it runs", || runs(&streams, 4));
    stage
        .runtime
        .block_on(stage.client.create_partitions("in", 6, &[]))
        .unwrap();
    eventually("it runs more", || runs(&streams, 6));
}

/// KAFKA-9561.
#[test]
fn a_task_that_runs_reads_a_new_partition_of_its_smaller_source() {
    for protocol in [CLASSIC, STREAMS] {
        let stage = Stage::new(&[]);
        stage.create("small", 1);
        let mut topology = Topology::new();
        let source = topology.add_source::<String, String>("in", Source::topics(["in", "small"]));
        topology.add_sink("out", &[source], Sink::topic("out"));
        let streams = stage.start("a", &topology, &[protocol, ("metadata.max.age.ms", "100")]);
        eventually("it runs", || runs(&streams, 4));
        let grown = stage.client.create_partitions("small", 2, &[]);
        stage.runtime.block_on(grown).unwrap();
        stage.send([ProducerRecord {
            partition: Some(1),
            ..record("small", "k", "v")
        }]);
        assert_eq!(stage.read(|all| !all.is_empty()), [("k".into(), "v".into())]);
    }
}
