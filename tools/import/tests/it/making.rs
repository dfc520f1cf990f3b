//! From the report to a node, without old brokers.

use client::{
    Client, ClientConfig, CreateMode, NewTopic, Producer, ProducerConfig, ProducerRecord, TopicPartition,
};
use import::{Import, Kind, Outcome, Report, Summary};
use model::acl::{Filter, Operation};
use test_cluster::TestCluster;

use crate::report_with;

const AUTHORIZER: (&str, &str) = (
    "authorizer.class.name",
    "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
);

fn started(settings: &[(&str, &str)]) -> (TestCluster, Client) {
    let cluster = TestCluster::start_with(1, settings).expect("a node");
    let config = ClientConfig {
        bootstrap_servers: vec![cluster.bootstrap_servers()],
        ..ClientConfig::default()
    };
    (cluster, Client::new(config).expect("a client"))
}

async fn imported(report: &Report, target: &Client) -> Summary {
    let import = Import {
        report,
        source: None,
        target: target.clone(),
    };
    import.run(&mut |_| ()).await.expect("an import")
}

fn troubles(summary: &Summary) -> Vec<(Kind, &str, &str)> {
    let each = summary.done.iter();
    each.filter_map(|it| Some((it.kind, &*it.name, it.outcome.trouble()?)))
        .collect()
}

#[tokio::test]
async fn all_is_made_once_and_what_differs_stays() {
    let (_cluster, target) = started(&[AUTHORIZER, ("super.users", "User:ANONYMOUS")]);
    let report = report_with(&[]);
    let first = imported(&report, &target).await;
    assert_eq!(troubles(&first), []);
    assert_eq!(first.done.len(), 4 + 2 + 4 + 1 + 12 + 16);
    assert!(first.done.iter().all(|it| it.outcome == Outcome::Made));
    let offsets = target.committed_offsets("ancient").await.unwrap();
    assert_eq!(offsets[&TopicPartition::new("topic-1", 0)].offset, 11);

    let changed = report_with(&[
        ("/config/topics/topic-1", r#"{"config":{"retention.ms":"5"}}"#),
        (
            "/config/ips/10.1.2.3",
            r#"{"config":{"connection_creation_rate":"1"}}"#,
        ),
        ("/consumers/ancient/offsets/topic-1/0", "12"),
    ]);
    let second = imported(&changed, &target).await;
    let quota = "connection_creation_rate of ip 10.1.2.3";
    let expected = [
        (Kind::Topic, "topic-1", "the target has retention.ms=-1, not 5"),
        (Kind::Quota, quota, "the target has 90, not 1"),
    ];
    assert_eq!(troubles(&second), expected);
    let made = second.done.iter().filter(|it| it.outcome == Outcome::Made);
    assert!(made.map(|it| it.kind).eq([Kind::ConsumerOffset]));
    let rules = target.describe_acls(&Filter::default()).await.unwrap();
    assert!(rules.iter().eq(report.acls.iter().map(|it| &it.0)));
}

#[tokio::test]
async fn who_is_no_super_user_is_not_locked_out() {
    let (_cluster, target) = started(&[AUTHORIZER, ("allow.everyone.if.no.acl.found", "true")]);
    let summary = imported(&report_with(&[]), &target).await;
    let barred = troubles(&summary);
    assert_eq!(barred.len(), 16, "{barred:?}");
    assert!(
        barred
            .iter()
            .all(|it| it.0 == Kind::Acl && it.2.contains("super.users"))
    );
    assert!(
        target
            .cluster_operations()
            .await
            .unwrap()
            .contains(&Operation::Alter)
    );
    // Without those on the cluster they are added, after the topics that they close to the import.
    let report = report_with(&[
        ("/kafka-acl/Cluster/kafka-cluster", r#"{"acls":[]}"#),
        ("/brokers/topics/later", r#"{"partitions":{"0":[1]}}"#),
    ]);
    assert_eq!(troubles(&imported(&report, &target).await), []);
}

#[tokio::test]
async fn a_target_without_rules_or_with_another_topic_is_named() {
    let (_cluster, target) = started(&[]);
    let other = NewTopic {
        name: "moving".to_owned(),
        partitions: Some(3),
        ..NewTopic::default()
    };
    target.create_topics(&[other], CreateMode::Create).await.unwrap();
    let summary = imported(&report_with(&[]), &target).await;
    let found = troubles(&summary);
    assert_eq!(
        (found[0].0, found[0].1),
        (Kind::BrokerSetting, "log.retention.ms")
    );
    assert_eq!(
        found[1],
        (Kind::Topic, "moving", "the target has 3 partitions, not 1")
    );
    assert!(found[2].2.contains("authorizer.class.name") && !summary.is_whole());
}

#[tokio::test]
async fn no_records_come_without_their_rules_and_no_offsets_without_their_records() {
    let [(_old, source), (_new, target)] = [started(&[]), started(&[])];
    for client in [&source, &target] {
        let producer = Producer::new(client.clone(), ProducerConfig::default());
        producer
            .send(ProducerRecord::new("topic-1", "v"))
            .await
            .map(drop)
            .unwrap();
        producer.try_flush().await.unwrap();
    }
    let mut report = report_with(&[("/migration", "")]);
    assert_eq!(report.faults, []);
    report.cluster_id = None;
    let run = async |report: &Report| {
        let (source, target) = (Some(source.clone()), target.clone());
        Import {
            report,
            source,
            target,
        }
        .run(&mut |_| ())
        .await
    };
    let refusal = run(&report).await.unwrap_err().to_string();
    assert!(refusal.contains("protected by their ACLs"), "{refusal}");
    report.acls.clear();
    let summary = run(&report).await.unwrap();
    assert!(troubles(&summary).iter().any(|it| it.0 == Kind::ConsumerOffset));
    assert!(target.committed_offsets("ancient").await.unwrap().is_empty());
}
