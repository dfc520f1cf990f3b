//! Several registries on one cluster.

use std::collections::BTreeSet;
use std::time::Duration;

use client::{Client, Producer, ProducerConfig, ProducerRecord};
use futures_util::future::join_all;
use serde_json::{Value, json};
use test_cluster::TestCluster;

use crate::bench::{Node, eventually, node, record};

/// All nodes at once: a version that fits any other, and one that fits none of the other nodes'.
async fn race(nodes: &[Node], round: usize, ids: &mut BTreeSet<i64>) {
    let racers = nodes.iter().enumerate().map(async |(place, it)| {
        let fitting = it.register("shared", record(&format!("f{round}_{place}?"))).await;
        // What one has acknowledged, the next knows.
        let next = &nodes[(place + 1) % nodes.len()];
        assert_eq!(
            next.ask(&format!("GET /schemas/ids/{fitting}/subjects")).await,
            json!(["shared"])
        );
        [
            fitting,
            it.register(&format!("only{round}"), record(&format!("r{round}_{place}")))
                .await,
        ]
    });
    let told = join_all(racers).await.concat();
    assert_eq!(
        told.iter().filter(|it| *it == "E40901").count(),
        nodes.len() - 1,
        "{told:?}"
    );
    for id in told.iter().filter(|it| *it != "E40901") {
        assert!(id.as_i64().is_some_and(|id| ids.insert(id)), "{id} after {ids:?}");
    }
}

#[tokio::test]
async fn three_that_race_give_no_id_and_no_version_twice_though_brokers_stop() {
    let mut brokers = TestCluster::start_with(3, &[]).unwrap();
    let nodes = [node(&brokers), node(&brokers), node(&brokers)];
    let mut ids = BTreeSet::new();
    // The topic is made, and with three replicas, while a broker is away.
    brokers.stop_broker(3).unwrap();
    race(&nodes, 0, &mut ids).await;
    brokers.start_broker(3).unwrap();
    let client = Client::of(&brokers.bootstrap_servers()).unwrap();
    let is_whole = async || {
        let described = client
            .describe_topics(&["_schemas".to_owned()], 10)
            .await
            .unwrap();
        described[0]
            .1
            .as_ref()
            .is_ok_and(|it| it.partitions[0].isr.len() == 3)
    };
    // One of them leads the topic, and one coordinates the transactions.
    for broker in 1..=3 {
        eventually("all have the topic", &is_whole).await;
        let stopping = tokio::task::spawn_blocking(move || brokers.stop_broker(broker).map(|()| brokers));
        race(&nodes, 2 * broker as usize - 1, &mut ids).await;
        brokers = stopping.await.unwrap().unwrap();
        race(&nodes, 2 * broker as usize, &mut ids).await;
        brokers.start_broker(broker).unwrap();
    }
    assert_eq!(ids, (1..=28).collect());
    let all = node(&brokers).ask("GET /schemas").await;
    for it in &nodes {
        assert_eq!(
            it.ask("GET /subjects/shared/versions").await,
            (1..=21).collect::<Value>()
        );
        assert_eq!(it.ask("GET /schemas").await, all);
    }
}

#[tokio::test]
async fn a_fenced_leader_refuses_and_agrees_by_what_its_successor_wrote() {
    let brokers = TestCluster::start().unwrap();
    let (former, successor) = (node(&brokers), node(&brokers));
    former.register("s", record("x")).await;
    successor.ask("DELETE /subjects/s").await;
    assert_eq!(successor.register("s", record("y")).await, 2);
    assert_eq!(former.register("s", record("x")).await, "E40901");
    successor.ask("DELETE /subjects/s").await;
    assert_eq!(former.register("s", record("z")).await, 3);
    assert!(successor.registry.subject_has("s", 3).await.unwrap());
    assert!(!successor.registry.subject_has("t", 3).await.unwrap());
}

#[tokio::test]
async fn a_leader_that_dies_in_a_transaction_leaves_nothing_and_holds_nobody_up() {
    let brokers = TestCluster::start().unwrap();
    let it = node(&brokers);
    it.register("s", record("x")).await;
    let config = ProducerConfig::default().transactional_id("gracchus-schema-registry");
    let client = Client::of(&brokers.bootstrap_servers()).unwrap();
    let dying = Producer::new(client, config.transaction_timeout(Duration::from_secs(600)));
    dying.init_transactions().await.unwrap();
    dying.begin_transaction().unwrap();
    let locking = ProducerRecord {
        key: Some(r#"{"keytype":"MODE","magic":0}"#.into()),
        ..ProducerRecord::new("_schemas", r#"{"mode":"READONLY"}"#)
    };
    dying.send(locking).await.unwrap().await.unwrap();
    assert_eq!(it.ask("GET /mode").await, json!({"mode": "READWRITE"}));
    assert_eq!(it.register("t", record("y")).await, 2);
    assert!(dying.commit_transaction().await.is_err());
}
