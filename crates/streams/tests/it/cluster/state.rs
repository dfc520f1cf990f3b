//! State is restored, queried and removed; inputs are merged by time.

use client::RecordsToDelete;
use gracchus_streams::{Order, Scope, StreamsError};

use super::*;

const CHANGELOG: &str = "app-counts-changelog";

fn run_once(stage: &mut Stage, instance: &str) {
    let streams = stage.start(instance, &counting(Way::Direct), &[]);
    stage.feed(100);
    stage.assert_exact();
    streams.close().expect("a clean end");
}

#[test]
fn state_comes_from_the_disk_as_far_as_it_is_there_and_else_from_the_changelog() {
    let mut stage = Stage::new(&[]);
    // Without state, without it again, and with state that is behind.
    for instance in ["a", "b", "a"] {
        run_once(&mut stage, instance);
    }
    let all = (0..PARTITIONS).map(|index| (TopicPartition::new(CHANGELOG, index), RecordsToDelete::All));
    let policy = [(
        "cleanup.policy".to_owned(),
        client::ConfigChange::Set("compact,delete".to_owned()),
    )];
    let topic = client::ConfigResource::Topic(CHANGELOG.to_owned());
    stage
        .runtime
        .block_on(stage.client.alter_configs(&topic, &policy, CreateMode::Create))
        .unwrap();
    let all = all.collect();
    eventually("the changelog is empty", || {
        let deleted = stage.runtime.block_on(stage.client.delete_records(&all)).unwrap();
        deleted.values().all(Result::is_ok)
    });
    let count = |instance| {
        let streams = stage.start(instance, &counting(Way::Direct), &[]);
        streams.wait_until_running(PATIENCE).unwrap();
        let count = streams
            .store::<Counts>("counts")
            .unwrap()
            .get(&"k0".to_owned())
            .unwrap();
        streams.close().unwrap();
        count
    };
    assert_eq!(count("b"), None, "its checkpoint is out of range");
    assert_eq!(count("a"), Some(15));
    stage
        .runtime
        .block_on(stage.client.delete_topics(&[CHANGELOG.to_owned()]))
        .unwrap();
    eventually("it is gone", || {
        !stage
            .runtime
            .block_on(stage.client.list_topics())
            .unwrap()
            .contains(&CHANGELOG.to_owned())
    });
    assert_eq!(count("a"), None, "its checkpoint is of another topic");
}

#[test]
fn a_key_is_found_at_the_instance_that_is_named_for_it() {
    for protocol in [CLASSIC, STREAMS] {
        let mut stage = Stage::new(&[]);
        let both = ["a", "b"].map(|name| stage.start(name, &counting(Way::Direct), &[protocol]));
        let keys = || (0..KEYS).map(|number| format!("k{number}"));
        let knows_all =
            |it: &Streams| keys().all(|key| it.locate("counts", &key).is_ok_and(|at| at.active.is_some()));
        eventually("both know of both", || {
            both.iter()
                .all(|it| runs(it, 2) && it.servers().len() == 2 && knows_all(it))
        });
        stage.feed(3 * KEYS);
        stage.assert_exact();
        let mut of_first = Vec::new();
        for key in keys() {
            let location = both[1].locate("counts", &key).unwrap();
            let owner = usize::from(location.active.as_deref() == Some("b:1"));
            let read = |it: &Streams| it.store_of_key::<Counts>("counts", &key).unwrap().get(&key);
            assert_eq!(read(&both[owner]).unwrap(), Some(3));
            assert!(matches!(
                read(&both[1 - owner]),
                Err(StreamsError::Unavailable(_))
            ));
            let other = Scope::partition(location.partition ^ 1);
            assert_ne!(
                both[owner]
                    .store_in::<Counts>("counts", other)
                    .unwrap()
                    .get(&key)
                    .ok(),
                Some(Some(3))
            );
            of_first.extend((owner == 0).then_some(key));
        }
        let mut view = both[0].store::<Counts>("counts").unwrap();
        of_first.sort_by(|one, other| other.cmp(one));
        let found: Vec<String> = view
            .range(.., Order::Descending)
            .unwrap()
            .map(|it| it.unwrap().0)
            .collect();
        assert_eq!(found, of_first);
        assert!(
            view.put(&found[0], &0, 0)
                .unwrap_err()
                .to_string()
                .contains("read-only")
        );
        both[0].close().unwrap();
        assert!(matches!(view.get(&found[0]), Err(StreamsError::Unavailable(_))));
    }
}

#[test]
fn with_exactly_once_a_query_sees_nothing_before_its_commit() {
    let mut stage = Stage::new(&[]);
    let settings = [
        EXACTLY_ONCE,
        ("transaction.timeout.ms", "900000"),
        ("commit.interval.ms", "800000"),
    ];
    let streams = stage.start("a", &counting(Way::Direct), &settings);
    stage.feed(KEYS);
    eventually("all is processed", || {
        stage.offsets("out", 1, OffsetSpec::Latest) >= KEYS as i64
    });
    assert_eq!(
        streams
            .store::<Counts>("counts")
            .unwrap()
            .get(&"k0".to_owned())
            .unwrap(),
        None
    );
    streams.close().unwrap();
    stage.assert_exact();
}

#[test]
fn more_state_than_the_cache_takes_brings_on_a_commit() {
    let mut stage = Stage::new(&[]);
    let settings = [
        ("statestore.cache.max.bytes", "500"),
        ("commit.interval.ms", "800000"),
    ];
    let streams = stage.start("a", &counting(Way::Direct), &settings);
    streams.wait_until_running(PATIENCE).unwrap();
    stage.feed(KEYS);
    eventually("it commits", || {
        stage.offsets(CHANGELOG, PARTITIONS, OffsetSpec::Latest) > 0
    });
}

#[test]
fn a_global_store_is_whole_before_the_first_record_and_follows_its_topic() {
    let stage = Stage::new(&[]);
    stage.create("names", 3);
    stage.send((0..5000).map(|number| record("names", &number.to_string(), &format!("n{number}"))));
    stage.send([record("in", "4999", "")]);
    let mut topology = Topology::new();
    let names = topology.add_global_store("names", "names", KeyValue::<String, String>::new());
    let source = topology.add_source::<String, String>("in", Source::topic("in"));
    let named = topology.add_processor("name", &[source], &[], move |setup| {
        let mut names = setup.store(&names)?;
        Ok(from_fn(move |record: Record<String, String>, context| {
            let name = names.get(&record.key)?;
            context.forward(record.map(|key, _| (key, name)))
        }))
    });
    topology.add_sink("out", &[named], Sink::topic("out"));
    let streams = stage.start("a", &topology, &[]);
    assert_eq!(stage.read(|all| !all.is_empty())[0].1, "n4999");
    stage.send([record("names", "7", "seven")]);
    let mut view = streams.store::<KeyValue<String, String>>("names").unwrap();
    eventually("it follows", || {
        view.get(&"7".to_owned()).unwrap().as_deref() == Some("seven")
    });
}

#[test]
fn inputs_are_merged_by_time_however_they_are_fetched() {
    let stage = Stage::new(&[]);
    for (topic, first) in [("odd", 1), ("even", 0)] {
        stage.create(topic, 1);
        stage.send((first..8000).step_by(2).map(|time| ProducerRecord {
            timestamp: Some(time),
            ..record(topic, "k", &time.to_string())
        }));
    }
    let mut topology = Topology::new();
    let source = topology.add_source::<String, String>("in", Source::topics(["odd", "even"]));
    topology.add_sink("out", &[source], Sink::topic("out"));
    let _streams = stage.start("a", &topology, &[("max.partition.fetch.bytes", "1000")]);
    let times = stage.read(|all| all.len() >= 8000).into_iter();
    assert!(times.map(|(_, time)| time.parse::<i64>().unwrap()).eq(0..8000));
}

#[test]
fn processed_records_of_a_repartition_topic_are_deleted_markers_and_all() {
    let mut stage = Stage::new(&[]);
    let settings = [EXACTLY_ONCE, ("repartition.purge.interval.ms", "50")];
    let _streams = stage.start("a", &counting(Way::Repartitioned), &settings);
    stage.feed(100);
    stage.assert_exact();
    let end = |end| stage.offsets("app-again-repartition", PARTITIONS, end);
    eventually("it is empty", || {
        end(OffsetSpec::Earliest) == end(OffsetSpec::Latest)
    });
    assert!(end(OffsetSpec::Earliest) > 100);
}

#[test]
fn a_view_of_windows_follows_its_store_and_shows_none_that_has_expired() {
    type Minutes = gracchus_streams::ByWindow<String, i64>;
    for guarantee in [AT_LEAST_ONCE, EXACTLY_ONCE] {
        let (stage, mut topology) = (Stage::new(&[]), Topology::new());
        let source = topology.add_source::<String, String>("in", Source::topic("in"));
        let store = topology.add_store(
            "w",
            Minutes::new(Duration::from_secs(60), Duration::from_secs(150)),
        );
        topology.add_processor("put", &[source], &[store.id()], move |setup| {
            let mut windows = setup.store(&store)?;
            Ok(from_fn::<_, _, (), ()>(
                move |record: Record<String, String>, _| {
                    let start = record.value.parse().map_err(StreamsError::application)?;
                    windows.put(&record.key, start, &start, record.timestamp)
                },
            ))
        });
        let streams = stage.start("a", &topology, &[guarantee]);
        let (mut view, key) = (streams.store::<Minutes>("w").unwrap(), "k".to_owned());
        streams.wait_until_running(PATIENCE).unwrap();
        stage.send(["0", "60000", "120000", "180000"].map(|start| record("in", "k", start)));
        eventually("the last is there", || view.get(&key, 180_000).unwrap().is_some());
        assert_eq!(view.get(&key, 0).unwrap(), None);
        assert_eq!(
            view.fetch(&key, .., Order::Descending)
                .unwrap()
                .map(Result::unwrap)
                .count(),
            3
        );
    }
}
