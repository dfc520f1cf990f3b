//! An instance meets what is out of date: an assignment, its local state, an offset.

use std::sync::{Arc, Barrier};

use client::{
    CommittedOffset, ConfigChange, ConfigDetail, ConfigResource, NewPartitions, Offsets, RecordsToDelete,
};

use super::*;

const STATIC: (&str, &str) = ("group.instance.id", "one");

/// Copies each of these topics to `out`, in a subtopology of its own.
fn copying(topics: &[&str]) -> Topology {
    let mut topology = Topology::new();
    for topic in topics {
        let source = topology.add_source::<String, String>(topic, Source::topic(*topic));
        topology.add_sink(&format!("{topic}-out"), &[source], Sink::topic("out"));
    }
    topology
}

impl Stage {
    fn committed(&self) -> Offsets {
        let found = self.runtime.block_on(self.client.committed_offsets("app"));
        found.unwrap()
    }

    /// Removes the first record of partition 0, as compaction does with a deleted key and later with its tombstone.
    fn drop_first_record(&self, topic: &str, delete_retention_ms: &str) {
        let settings = [
            ("cleanup.policy", "compact,delete"),
            ("delete.retention.ms", delete_retention_ms),
        ];
        let settings = settings.map(|(key, value)| (key.to_owned(), ConfigChange::Set(value.to_owned())));
        let resource = ConfigResource::Topic(topic.to_owned());
        let altered = self
            .client
            .alter_configs(&resource, &settings, CreateMode::Create);
        self.runtime.block_on(altered).unwrap();
        eventually("the broker has the settings", || {
            let resources = std::slice::from_ref(&resource);
            let described = self.client.describe_configs(resources, ConfigDetail::Values);
            let entries = self.runtime.block_on(described).unwrap().remove(0).1.unwrap();
            let retention = entries.iter().find(|it| it.name == "delete.retention.ms");
            retention.unwrap().value.as_deref() == Some(delete_retention_ms)
        });
        let first = [(TopicPartition::new(topic, 0), RecordsToDelete::Before(1))].into();
        eventually("the record is deleted", || {
            let deleted = self.runtime.block_on(self.client.delete_records(&first));
            deleted.unwrap().values().all(Result::is_ok)
        });
    }
}

#[test]
fn a_static_member_that_restarts_gets_the_tasks_of_its_new_topology_and_partitions() {
    let stage = Stage::new(&[]);
    stage.create("more", 1);
    let run = |topics: &[&str], tasks| {
        let streams = stage.start("a", &copying(topics), &[STATIC]);
        eventually("it has all tasks", || runs(&streams, tasks));
        streams.close().unwrap();
    };
    run(&["in", "more"], 5);
    run(&["in"], 4);
    let more = [NewPartitions {
        topic: "in".to_owned(),
        count: 6,
        assignments: Vec::new(),
    }];
    let grown = stage.client.create_partitions_of(&more, CreateMode::Create);
    stage.runtime.block_on(grown).unwrap();
    eventually("the topic has grown", || {
        let metadata = stage.runtime.block_on(stage.client.refresh_all()).unwrap();
        metadata.topic("in").unwrap().partitions.len() == 6
    });
    run(&["in"], 6);
    run(&["in", "more"], 7);
}

#[test]
fn a_static_member_that_restarts_at_another_address_is_found_there() {
    let stage = Stage::new(&[]);
    for server in ["a:1", "a:2"] {
        let streams = stage.start("a", &copying(&["in"]), &[STATIC, ("application.server", server)]);
        eventually("it runs", || runs(&streams, 4));
        assert_eq!(streams.servers(), [server]);
        streams.close().unwrap();
    }
}

#[test]
fn a_task_of_a_subtopology_that_an_instance_lacks_is_an_error_and_no_panic() {
    let stage = Stage::new(&[]);
    stage.create("more", 8);
    let leader = stage.start("a", &copying(&["in", "more"]), &[]);
    eventually("it runs", || runs(&leader, 12));
    let other = stage.start("b", &copying(&["in"]), &[]);
    eventually("it ends", || other.state() == State::Failed);
    let error = other.close().unwrap_err().to_string();
    assert!(error.contains("subtopology 1"), "{error}");
}

#[test]
fn local_state_is_restored_again_where_its_topic_may_have_dropped_a_tombstone() {
    const CHANGELOG: &str = "app-counts-changelog";
    let stage = Stage::new(&[]);
    stage.create("names", 1);
    let mut topology = counting(Way::Direct);
    topology.add_global_store("names", "names", KeyValue::<String, String>::new());
    let first = |topic, key| ProducerRecord {
        partition: Some(0),
        ..record(topic, key, "8 bytes.")
    };
    stage.send([first("names", "k"), first("in", "k")]);
    let has_key = || {
        let streams = stage.start("a", &topology, &[]);
        stage.read(|all| !all.is_empty());
        eventually("it has committed", || {
            runs(&streams, 4) && stage.committed().len() == 4
        });
        let key = "k".to_owned();
        let count = streams.store::<Counts>("counts").unwrap().get(&key).unwrap();
        let mut names = streams.store::<KeyValue<String, String>>("names").unwrap();
        let name = names.get(&key).unwrap();
        drop(names);
        streams.close().unwrap();
        [count.is_some(), name.is_some()]
    };
    has_key();
    let topics = [CHANGELOG, "names"];
    let retain_tombstones = |ms| topics.iter().for_each(|it| stage.drop_first_record(it, ms));
    retain_tombstones("86400000");
    stage.send(topics.map(|topic| first(topic, "second")));
    assert_eq!(has_key(), [true; 2], "the state is recent");
    retain_tombstones("0");
    assert_eq!(has_key(), [true; 2], "the state lacks no record");
    stage.send(topics.map(|topic| first(topic, "third")));
    assert_eq!(has_key(), [false; 2]);
}

#[test]
fn a_task_resumes_and_commits_with_the_leader_epoch() {
    let mut stage = Stage::new(&[]);
    stage.create("one", 1);
    let numbered = |number: i32| record("one", "k", &number.to_string());
    stage.send((0..5).map(numbered));
    stage.cluster.stop_broker(1).unwrap();
    stage.cluster.start_broker(1).unwrap();
    let partition = TopicPartition::new("one", 0);
    stage.runtime.block_on(async {
        let config = ProducerConfig::default().transactional_id("x");
        let producer = Producer::new(stage.client.clone(), config);
        producer.init_transactions().await.unwrap();
        producer.begin_transaction().unwrap();
        for number in 5..10 {
            drop(producer.send(numbered(number)).await.unwrap());
        }
        producer.commit_transaction().await.unwrap();
        // As if three more records of the first epoch had been processed, and then truncated.
        let committed = CommittedOffset {
            offset: 8,
            leader_epoch: 0,
            metadata: String::new(),
        };
        let offsets = [(partition.clone(), committed)].into();
        stage.client.alter_offsets("app", &offsets).await.unwrap();
    });
    let _streams = stage.start("a", &copying(&["one"]), &[]);
    assert_eq!(stage.read(|all| !all.is_empty())[0].1, "5");
    eventually("it commits behind the marker", || {
        stage.committed()[&partition].offset == 11
    });
    assert!(stage.committed()[&partition].leader_epoch > 0);
}

#[test]
fn offsets_of_a_deleted_topic_are_not_committed_for_its_successor() {
    for guarantee in [EXACTLY_ONCE, AT_LEAST_ONCE] {
        let mut stage = Stage::new(&[]);
        let barrier = Arc::new(Barrier::new(2));
        let inside = barrier.clone();
        let topology = counting_with(Way::Direct, move |_| {
            inside.wait();
            inside.wait();
        });
        let streams = stage.start("a", &topology, &[guarantee]);
        stage.feed(1);
        barrier.wait();
        let names = ["in".to_owned()];
        stage
            .runtime
            .block_on(stage.client.delete_topics(&names))
            .unwrap();
        stage.create("in", PARTITIONS);
        // Closing commits, and leaves no time to commit anything else.
        let begin_closing = async { tokio::time::timeout(Duration::ZERO, streams.close_async()).await };
        assert!(stage.runtime.block_on(begin_closing).is_err());
        barrier.wait();
        streams.close().unwrap();
        let committed = stage.committed();
        assert!(committed.values().all(|it| it.offset == 0), "{committed:?}");
    }
}
