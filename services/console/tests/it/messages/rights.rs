//! Nothing is read or written but in the name of who asks.

use client::ClientConfig;
use model::acl::{Operation, PatternType, Permission, ResourceType, Rule};
use web::SignIn;

use super::*;

const JAAS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"node\" \
                    password=\"x\" user_node=\"x\" user_ann=\"x\";";

/// Ann reads `dead`, sees `closed`, and writes `open`.
async fn secured() -> Scene {
    let settings = [
        (
            "listener.security.protocol.map",
            "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        ),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("listener.name.plaintext.plain.sasl.jaas.config", JAAS),
        (
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        ),
        ("super.users", "User:node;User:ANONYMOUS"),
    ];
    let nodes = TestCluster::start_with(1, &settings).unwrap();
    let mut own = ClientConfig::default().bootstrap_servers(nodes.bootstrap_servers());
    own.set("security.protocol", "SASL_PLAINTEXT").unwrap();
    own.set("sasl.mechanism", "PLAIN").unwrap();
    own.set("sasl.jaas.config", JAAS).unwrap();
    let (callers, mechanisms) = (own.clone(), vec!["PLAIN".to_owned()]);
    let cluster = Cluster::new(own, SignIn::Sasl { callers, mechanisms }).unwrap();
    let rules = [
        (Operation::Read, "dead"),
        (Operation::Describe, "closed"),
        (Operation::Write, "open"),
    ];
    let rules = rules.map(|(operation, topic)| Rule {
        resource_type: ResourceType::Topic,
        resource_name: topic.into(),
        pattern_type: PatternType::Literal,
        principal: "User:ann".into(),
        host: "*".into(),
        operation,
        permission: Permission::Allow,
    });
    // The topics come after the rules, so a node that has them has those too.
    cluster.own().create_acls(&rules).await.unwrap();
    Scene::on(
        nodes,
        cluster,
        &[("dead", 1), ("closed", 1), ("open", 1), ("hidden", 1)],
        &[],
    )
    .await
}

#[tokio::test]
async fn no_way_reads_or_writes_what_the_user_may_not() {
    let mut scene = secured().await;
    let origin: [(&str, &[u8]); 3] = [
        ("__dlq.errors.topic", b"closed"),
        ("__dlq.errors.partition", b"0"),
        ("__dlq.errors.offset", b"0"),
    ];
    let letter = ProducerRecord {
        value: None,
        ..with_headers(record("dead", 0, ""), &origin)
    };
    scene
        .write([
            record("closed", 0, "secret"),
            record("hidden", 0, "secret"),
            letter,
        ])
        .await;
    assert_eq!(
        scene
            .served
            .json("GET", "/api/messages/dead", Value::Null)
            .await
            .status,
        401
    );
    scene.served = scene.served.as_user("ann", "x");
    assert_eq!(scene.ask("dead", Value::Null).await["matched"], 1);
    for topic in ["closed", "hidden", "absent"] {
        for way in [
            "",
            "/rows",
            "/export",
            "/at/0/0",
            "/at/0/0/value",
            "/search",
            "/tail?cursor=0:0-0",
        ] {
            let text = scene.text(&format!("{topic}{way}")).await;
            assert!(
                text.contains("\"error_code\":403") && !text.contains("secret"),
                "{topic}{way}: {text}"
            );
        }
    }
    let same = json!({"records": [{"value": {"encoding": "same"}}], "original": {"topic": "closed", "partition": 0, "offset": 0}});
    scene.refused("open/produce", same).await;
    assert!(
        scene
            .refused("dead/produce", json!({"records": [{}]}))
            .await
            .contains("requires Write")
    );
    for copying in [json!({}), json!({"target": "open"})] {
        let plan = scene.ask("dead/copy/plan", copying).await;
        assert_eq!(
            (&plan["targets"], &plan["skipped"][0]["records"]),
            (&json!([]), &json!(1))
        );
    }
    assert_eq!(
        scene.ask("open/produce", json!({"records": [{}]})).await["last"]["offset"],
        0
    );
}
