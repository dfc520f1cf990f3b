//! Each request is done in the name of who sent it.

use client::ClientConfig;
use web::SignIn;

use super::*;

const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

fn secured() -> Scene {
    let users = format!(r#"{MODULE} username="root" password="p" user_root="p" user_ann="p" user_bob="p";"#);
    let settings = [
        (
            "listener.security.protocol.map",
            "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        ),
        ("inter.broker.listener.name", "PLAINTEXT"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("listener.name.plaintext.plain.sasl.jaas.config", &users),
        (
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        ),
        ("super.users", "User:root;User:ANONYMOUS"),
    ];
    let nodes = TestCluster::start_with(1, &settings).unwrap();
    let callers = ClientConfig::default()
        .with("bootstrap.servers", &nodes.bootstrap_servers())
        .unwrap();
    let sign_in = SignIn::Sasl {
        callers: callers.clone(),
        mechanisms: vec!["PLAIN".to_owned()],
    };
    let http = serve(Cluster::new(callers, sign_in).unwrap(), watchful());
    Scene { http, nodes }
}

fn rule(user: &str, operation: &str) -> Value {
    json!({
        "resource_type": "TOPIC", "resource_name": "t", "pattern_type": "LITERAL", "principal": format!("User:{user}"),
        "host": "*", "operation": operation, "permission": "ALLOW",
    })
}

#[tokio::test]
async fn the_rules_that_are_made_here_hold_here() {
    let Scene { http, .. } = &secured();
    let [root, ann, bob] = &["root", "ann", "bob"].map(|it| http.as_user(it, "p"));
    let acls = format!("{V3}/acls");
    create_topic(root, "t", 1).await;
    assert_eq!(http.json("GET", "/topics", Value::Null).await.status, 401);
    assert_eq!(get(ann, "/topics").await, json!([]));
    assert_eq!(
        get(ann, &format!("{V3}/topics/-/configs")).await["data"],
        json!([])
    );
    assert_eq!(refused(ann, "POST", &acls, rule("ann", "ALL")).await, 40301);
    for path in ["/topics/t", "/topics/no", "/topics/t/events"] {
        assert_eq!(refused(ann, "GET", path, Value::Null).await, 40301, "{path}");
    }
    let made = root.json("POST", &acls, rule("ann", "WRITE")).await;
    done(
        root,
        "POST",
        &format!("{acls}:batch"),
        json!({"data": [rule("bob", "READ"), rule("eve", "ALL")]}),
    )
    .await;
    eventually(async || get(bob, "/topics").await == json!(["t"])).await;
    let own = made.header("location").strip_prefix(&http.url()).unwrap();
    assert_eq!(column(&get(root, own).await["data"], "principal"), ["User:ann"]);
    produce(ann, "t", 0..1, 1).await;
    let denied = produce_as(bob, "json", "t", json!({"records": [{}]})).await;
    assert_eq!(
        (denied.status.as_u16(), &denied.json()["offsets"][0]["error_code"]),
        (403, &json!(40301))
    );
    assert_eq!(refused(ann, "GET", "/topics/t/events", Value::Null).await, 40301);
    assert_eq!(bob.events("/topics/t/events").await.status, 200);
    assert_eq!(refused(root, "DELETE", &acls, Value::Null).await, 400);
    assert_eq!(
        column(&done(root, "DELETE", own, Value::Null).await["data"], "operation"),
        ["WRITE"]
    );
    eventually(async || column(&get(root, &acls).await["data"], "host").len() == 2).await;
}

#[tokio::test]
async fn an_instance_is_its_makers_and_a_stream_ends_with_its_session() {
    let Scene { http, .. } = &secured();
    let [root, ann] = &["root", "ann"].map(|it| http.as_user(it, "p"));
    create_topic(root, "t", 1).await;
    let path = instance(root, "g", json!({"name": "i"})).await;
    assert_eq!(refused(ann, "DELETE", &path, Value::Null).await, 40403);
    assert_eq!(instance(ann, "g", json!({"name": "i"})).await, path);
    done(
        ann,
        "POST",
        &format!("{path}/subscription"),
        json!({"topics": ["t"]}),
    )
    .await;
    assert_eq!(
        refused(ann, "GET", &format!("{path}/records"), Value::Null).await,
        40301
    );
    assert_eq!(
        get(root, &format!("{path}/subscription")).await,
        json!({"topics": []})
    );
    let session = http
        .json("POST", "/api/session", json!({"user": "root", "password": "p"}))
        .await;
    let cookie = [("cookie", session.header("set-cookie").split(';').next().unwrap())];
    let mut events = http.events_with("/topics/t/events", &cookie).await;
    assert_eq!(events.next().await.unwrap().id.unwrap(), "0:0");
    http.send("DELETE", "/api/session", &cookie, "").await;
    assert_eq!(events.next().await.unwrap().json()["error_code"], 40101);
    assert_eq!(events.next().await, None);
}
