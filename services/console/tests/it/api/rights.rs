//! Everybody sees and does what the cluster's ACLs allow, and no more.

use client::ClientConfig;
use web::SignIn;

use super::*;

const JAAS: &str = r#"org.apache.kafka.common.security.plain.PlainLoginModule required username="root" password="p" user_root="p" user_ann="p";"#;

fn secured() -> (TestCluster, Served, Client) {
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
        ("super.users", "User:root;User:ANONYMOUS"),
    ];
    let nodes = TestCluster::start_with(1, &settings).unwrap();
    let mut own = ClientConfig::default().bootstrap_servers(nodes.bootstrap_servers());
    for (key, value) in [
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "PLAIN"),
        ("sasl.jaas.config", JAAS),
    ] {
        own.set(key, value).unwrap();
    }
    let sign_in = SignIn::Sasl {
        callers: own.clone(),
        mechanisms: vec!["PLAIN".to_owned()],
    };
    (
        nodes,
        serve(Cluster::new(own.clone(), sign_in).unwrap()),
        Client::new(own).unwrap(),
    )
}

/// The front end's routes, each with a request for things called `name`.
fn routes(name: &str) -> Vec<(&'static str, String, Value)> {
    let table = include_str!("../../../../../console/src/api/routes.ts");
    let routes = table
        .lines()
        .filter_map(|line| line.trim().strip_prefix('"')?.split_once('"'));
    let routes = routes.map(|(path, types)| match types {
        _ if types.contains("V.Names") => ("POST", path.to_owned(), json!({ "names": [name] })),
        _ if types.contains("V.Change") => (
            "POST",
            path.to_owned(),
            json!({ "kind": "add_partitions", "topic": name, "partitions": 2 }),
        ),
        _ => ("GET", format!("{path}?id=1&kind=topic&name={name}"), Value::Null),
    });
    routes
        .chain([("GET", "/api/registry/subjects".to_owned(), Value::Null)])
        .collect()
}

#[tokio::test]
async fn nobody_without_rights_sees_a_name_or_changes_anything() {
    let (_nodes, nobody, client) = secured();
    let (root, ann) = (nobody.as_user("root", "p"), nobody.as_user("ann", "p"));
    create(&root, "hidden", json!({})).await;
    let producer = Producer::new(client, ProducerConfig::default().transactional_id("hidden"));
    producer.init_transactions().await.unwrap();
    producer.begin_transaction().unwrap();
    write_by(&producer, "hidden", 1).await;
    let moved = change(&root, reset("hidden", "hidden", json!({ "kind": "earliest" }))).await;
    change(&root, json!({ "kind": "alter_quota", "entity": { "user": "hidden" }, "values": { "request_percentage": 5 } })).await;
    change(&root, json!({ "kind": "register_schema", "subject": "hidden-value", "schema_type": "AVRO", "schema": "\"int\"" })).await;
    assert!(routes("").len() > 19);
    for ((method, path, body), (_, guess, guessed)) in routes("hidden").into_iter().zip(routes("absent")) {
        assert_eq!(
            nobody.json(method, &path, body.clone()).await.status,
            401,
            "{path}"
        );
        let (there, absent) = (
            ann.json(method, &path, body.clone()).await,
            ann.json(method, &guess, guessed).await,
        );
        assert!(!absent.text().contains("hidden"), "{path}: {}", absent.text());
        assert_eq!(there.text().replace("hidden", "absent"), absent.text(), "{path}");
        let all = root.json(method, &path, body).await;
        assert_eq!(all.status, 200, "{path}: {}", all.text());
    }
    seen(&ann, "/api/node", "/error_code", json!(403)).await;
    seen(&root, "/api/node", "/node", json!(1)).await;
    let cluster = seen(&ann, "/api/cluster", "/cluster/brokers/0/id", json!(1)).await;
    assert_eq!(cluster["left_out"].as_array().unwrap().len(), 4, "{cluster}");
    seen(&ann, "/api/overview", "/health/well", json!(true)).await;
    assert_eq!(
        ann.json("POST", "/api/apply", moved["change"].clone())
            .await
            .status,
        403
    );

    let acls = json!([{ "principal": "User:ann", "permission": "allow", "operation": "describe", "resource": "topic", "name": "hid", "pattern": "prefixed", "host": "*" }]);
    let allowing = change(&root, json!({ "kind": "create_acls", "acls": acls })).await;
    assert_eq!(
        ann.json("POST", "/api/apply", allowing["change"].clone())
            .await
            .status,
        403
    );
    seen(&root, "/api/acls", "", acls.clone()).await;
    let page = seen(
        &ann,
        "/api/topic?name=hidden",
        "/topic/partitions/0/end",
        json!(1),
    )
    .await;
    assert!(
        page["operations"] == json!(["describe"]) && page["left_out"].as_array().unwrap().len() == 3,
        "{page}"
    );
    seen(&ann, "/api/topic/readers?name=hidden", "/groups", json!([])).await;
    let deleting = json!({ "kind": "delete_topics", "topics": ["hidden"] });
    assert_eq!(ann.json("POST", "/api/plan", deleting).await.status, 403);
    until(&ann, "/api/topic/history?name=hidden", Value::Null, |it| {
        it["values"][0].is_number()
    })
    .await;
    change(&root, json!({ "kind": "delete_acls", "acls": acls })).await;
    seen(&ann, "/api/topics", "/topics", json!([])).await;
    seen(&ann, "/api/topic/history?name=hidden", "/values", json!([])).await;
}
