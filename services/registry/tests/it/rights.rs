//! Who sees and changes what.

use client::ClientConfig;
use model::acl::{Operation, PatternType, Permission, ResourceType, Rule};
use serde_json::{Value, json};
use test_cluster::TestCluster;
use web::{Cluster, Credentials, SignIn};

use crate::bench::{Node, create, eventually, record, referrer, with};

const JAAS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"node\" \
                    password=\"x\" user_node=\"x\" user_ann=\"x\" user_bob=\"x\";";

/// Ann writes `orders`, and makes and writes what begins with `new`; Bob reads `_schemas`.
async fn secured() -> (TestCluster, Cluster) {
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
    let brokers = TestCluster::start_with(1, &settings).expect("it starts");
    let mut own = ClientConfig::default().bootstrap_servers(brokers.bootstrap_servers());
    for (key, value) in [
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "PLAIN"),
        ("sasl.jaas.config", JAAS),
    ] {
        own.set(key, value).expect("it is a setting");
    }
    let (callers, mechanisms) = (own.clone(), vec!["PLAIN".to_owned()]);
    let cluster = Cluster::new(own, SignIn::Sasl { callers, mechanisms }).expect("the settings fit");
    let rules = [
        ("ann", Operation::Write, "orders"),
        ("ann", Operation::Write, "new"),
        ("ann", Operation::Create, "new"),
        ("bob", Operation::Read, "_schemas"),
    ];
    let rules = rules.map(|(name, operation, topic)| Rule {
        resource_type: ResourceType::Topic,
        resource_name: topic.into(),
        pattern_type: PatternType::Prefixed,
        principal: format!("User:{name}").into(),
        host: "*".into(),
        operation,
        permission: Permission::Allow,
    });
    cluster.own().create_acls(&rules).await.expect("a super user may");
    create(&cluster.own(), "orders", "delete").await;
    (brokers, cluster)
}

fn user(it: &Node, name: &str) -> Node {
    Node {
        served: it.served.as_user(name, "x"),
        ..it.clone()
    }
}

/// What Ann is told about subjects that are not hers.
async fn probes(ann: &Node) -> Vec<String> {
    let mut answers = Vec::new();
    for (method, path, body) in [
        ("GET", "/subjects?deleted=true", Value::Null),
        ("GET", "/schemas", Value::Null),
        ("GET", "/contexts", Value::Null),
        ("GET", "/schemas/ids/2", Value::Null),
        ("GET", "/schemas/ids/1/versions", Value::Null),
        ("GET", "/subjects/pay-value/versions", Value::Null),
        ("GET", "/subjects/pay-value/versions/1", Value::Null),
        ("GET", "/subjects/pay-value/metadata", Value::Null),
        ("GET", "/subjects/orders-key/versions/1/referencedby", Value::Null),
        ("GET", "/subjects/alias/versions", Value::Null),
        ("GET", "/config/pay-value?defaultToGlobal=true", Value::Null),
        ("DELETE", "/subjects/pay-value", Value::Null),
        ("POST", "/subjects/pay-value", record("secret")),
        ("POST", "/subjects/pay-value/versions", record("secret")),
        (
            "POST",
            "/subjects/orders-value/versions",
            referrer("pay-value", 1),
        ),
        (
            "POST",
            "/compatibility/subjects/pay-value/versions?verbose=true",
            record("other"),
        ),
    ] {
        answers.push(ann.served.json(method, path, body).await.text());
    }
    answers
}

#[tokio::test]
async fn rights_are_those_on_the_topic_and_what_is_unseen_is_missing() {
    let (_brokers, cluster) = secured().await;
    let nobody = Node::on(cluster.clone());
    let [root, ann, bob] = ["node", "ann", "bob"].map(|name| user(&nobody, name));
    assert_eq!(nobody.ask("GET /subjects").await, "E401");
    eventually("the rules hold", async || {
        ann.register("orders-key", record("k")).await == 1
    })
    .await;
    let before = probes(&ann).await;
    assert_eq!(root.register("pay-value", record("secret")).await, 2);
    root.register(":.hidden:pay-value", record("secret")).await;
    root.register("same", record("k")).await;
    root.register("needy", referrer("orders-key", 1)).await;
    root.send("PUT /config/alias", json!({"alias": "orders-key"}))
        .await;
    root.send("PUT /config/pay-value", json!({"compatibility": "FULL"}))
        .await;
    assert_eq!(probes(&ann).await, before);

    let credentials = Credentials::Password {
        user: "ann".into(),
        password: "x".into(),
    };
    let signed_in = cluster.sign_in(credentials).await.unwrap();
    assert_eq!(ann.registry.codec(&signed_in, 2).await.unwrap_err().status, 404);
    // What her subject needs she sees, and no more of that subject.
    root.register("orders-value", referrer("pay-value", 1)).await;
    root.register("pay-value", record("secret more?")).await;
    assert!(ann.registry.codec(&signed_in, 2).await.is_ok());
    assert_eq!(
        ann.registry
            .ask(&signed_in, "GET", "/subjects/pay-value/versions/1", None)
            .await
            .1["id"],
        2
    );
    ann.answers(&[
        ("GET /subjects/pay-value/versions/2", json!("E40401")),
        ("GET /subjects", json!(["orders-key", "orders-value"])),
        ("GET /config", json!("E40301")),
        ("DELETE /subjects/orders-value", json!("E40301")),
        ("DELETE /config/orders-value", json!("E40301")),
    ])
    .await;
    assert_eq!(ann.register("new-value", record("k")).await, 1);
    assert_eq!(ann.ask("GET /subjects/new-value/versions").await, json!([1]));
    root.send("PUT /mode/new-key", json!({"mode": "IMPORT"})).await;
    assert_eq!(
        ann.register("new-key", with(record("n"), "id", json!(i32::MAX)))
            .await,
        "E40301"
    );
    assert_eq!(bob.ask("GET /subjects").await, root.ask("GET /subjects").await);
    assert_eq!(bob.register("same", record("k")).await, "E40301");
}
