//! What ends an instance, and what it says then.

use super::*;

pub(super) fn failure(streams: &Streams) -> String {
    eventually("it fails", || streams.state() == State::Failed);
    streams.close().expect_err("a failure").to_string()
}

#[test]
fn topics_that_are_missing_or_do_not_fit_are_named() {
    let stage = Stage::new(&[]);
    let mut topology = Topology::new();
    topology.add_source::<String, String>("in", Source::topics(["in", "nowhere"]));
    let streams = stage.start("a", &topology, &[]);
    let error = streams.wait_until_running(PATIENCE).unwrap_err().to_string();
    assert!(error.contains("missing source topics: `nowhere`;"), "{error}");
    stage.create("app-again-repartition", 3);
    for protocol in [CLASSIC, STREAMS] {
        let error = failure(&stage.start("a", &counting(Way::Repartitioned), &[protocol]));
        assert!(error.contains("app-again-repartition"), "{error}");
    }
}

#[test]
fn a_changelog_that_would_lose_state_is_refused() {
    let stage = Stage::new(&[]);
    stage.create("app-counts-changelog", PARTITIONS);
    let error = failure(&stage.start("a", &counting(Way::Direct), &[]));
    assert!(error.contains("has cleanup.policy=delete"), "{error}");
}

#[test]
fn a_panic_ends_the_instance_and_the_next_goes_on_from_its_commit() {
    let mut stage = Stage::new(&[]);
    stage.feed(100);
    let panicking = counting_with(Way::Direct, |value| assert_ne!(value, "70", "not that one"));
    let streams = stage.start("a", &panicking, &[EXACTLY_ONCE, ("num.stream.threads", "2")]);
    assert!(failure(&streams).contains("not that one"));
    let _next = stage.start("a", &counting(Way::Direct), &[EXACTLY_ONCE]);
    stage.assert_exact();
}

#[test]
fn no_offset_is_committed_past_a_record_that_the_broker_refuses() {
    for guarantee in [AT_LEAST_ONCE, EXACTLY_ONCE] {
        let stage = Stage::new(&[("message.max.bytes", "5000")]);
        stage.send([record("in", "k", "x")]);
        let mut topology = Topology::new();
        let source = topology.add_source::<String, String>("in", Source::topic("in"));
        let grown = topology.add_processor("grow", &[source], &[], |_| {
            Ok(from_fn(|record: Record<String, String>, context| {
                context.forward(record.map(|key, value| (key, value.repeat(10_000))))
            }))
        });
        topology.add_sink("out", &[grown], Sink::topic("out"));
        let error = failure(&stage.start("a", &topology, &[guarantee]));
        assert!(error.contains("MESSAGE_TOO_LARGE"), "{error}");
        let committed = stage
            .runtime
            .block_on(stage.client.committed_offsets("app"))
            .unwrap();
        assert!(committed.values().all(|it| it.offset == 0), "{committed:?}");
    }
}

#[test]
fn an_instance_without_brokers_has_its_folder_alone_and_can_be_closed() {
    let (folder, topology) = (TempDir::new().unwrap(), counting(Way::Direct));
    let start = || {
        Streams::start(
            &topology,
            StreamsConfig::new("app", "127.0.0.1:1").state_dir(folder.path()),
        )
    };
    let runtime = Builder::new_current_thread().build().unwrap();
    runtime.block_on(async {
        let streams = start().unwrap();
        assert!(
            start()
                .unwrap_err()
                .to_string()
                .contains("locked by another instance")
        );
        assert_eq!(streams.state(), State::Starting);
        streams.close_async().await.unwrap();
        assert!(streams.running().await.is_err());
        start().unwrap();
    });
}

#[test]
fn a_topic_that_is_written_and_missing_is_named() {
    let stage = Stage::new(&[("auto.create.topics.enable", "false")]);
    stage.send([record("in", "k", "x")]);
    for sink in [
        Sink::topic("nowhere"),
        Sink::chosen_by(|_, _| "nowhere".to_owned()),
    ] {
        let mut topology = Topology::new();
        let source = topology.add_source::<String, String>("in", Source::topic("in"));
        topology.add_sink("out", &[source], sink);
        let error = failure(&stage.start("a", &topology, &[("max.block.ms", "300")]));
        assert!(error.contains("sink topic `nowhere` does not exist"), "{error}");
    }
}

#[test]
fn a_broker_that_makes_topics_makes_that_of_a_sink_with_a_partitioner() {
    let stage = Stage::new(&[("auto.create.topics.enable", "true")]);
    stage.send([record("in", "k", "x")]);
    let mut topology = Topology::new();
    let source = topology.add_source::<String, String>("in", Source::topic("in"));
    let sink = Sink::topic("new").with_partitioner(|_, _, _, _| Some(0));
    topology.add_sink("new", &[source], sink);
    topology.add_sink("out", &[source], Sink::topic("out"));
    let streams = stage.start("a", &topology, &[]);
    eventually("it runs", || runs(&streams, 4));
    stage.read(|all| all.len() == 1);
}

#[test]
fn a_key_that_no_global_store_takes_is_named_or_left_out() {
    let stage = Stage::new(&[]);
    stage.send([record("out", &"k".repeat(70_000), "x"), record("out", "k", "y")]);
    let mut topology = Topology::new();
    topology.add_global_store("all", "out", KeyValue::<String, String>::new());
    let error = failure(&stage.start("a", &topology, &[]));
    assert!(error.contains("offset 0 of out-0"), "{error}");
    let streams = stage.start(
        "a",
        &topology,
        &[("deserialization.exception.handler", "continue")],
    );
    streams.wait_until_running(PATIENCE).unwrap();
    let mut all = streams.store::<KeyValue<String, String>>("all").unwrap();
    assert_eq!(all.get(&"k".to_owned()).unwrap().as_deref(), Some("y"));
}
