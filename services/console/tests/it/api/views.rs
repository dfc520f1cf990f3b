//! What is shown.

use client::{Consumer, ConsumerConfig, GroupProtocol, ShareConsumer, ShareConsumerConfig};

use super::*;

#[tokio::test]
async fn a_topic_is_shown_with_its_figures_readers_and_rate() {
    let (_nodes, served, client) = open(1);
    create(
        &served,
        "t",
        json!({ "partitions": 2, "settings": { "retention.ms": "-1" } }),
    )
    .await;
    write(&client, "t", 5).await;
    change(
        &served,
        reset("a/../b", "t:0", json!({ "kind": "offset", "offset": 2 })),
    )
    .await;
    seen(
        &served,
        "/api/topics",
        "",
        json!({ "topics": ["t"], "internal": ["__consumer_offsets"] }),
    )
    .await;
    let names = json!({ "names": ["t", "gone"] });
    let rows = until(&served, "/api/topics/figures", names, |it| {
        it[0]["rate"].is_number()
    })
    .await;
    assert!(
        rows[0]["records"] == 5 && rows[0]["bytes"].as_i64() > Some(0) && rows[1].is_null(),
        "{rows}"
    );
    let rates = seen(&served, "/api/topic/history?name=t", "/values/1", Value::Null).await;
    assert!(rates["values"][0].as_f64() > Some(0.0), "{rates}");
    let page = seen(&served, "/api/topic?name=t", "/left_out", json!([])).await;
    assert!(
        page["replicas"][1]["lag"] == 0 && page["producers"][0]["partition"] == 0,
        "{page}"
    );
    seen(&served, "/api/topic/readers?name=t", "/groups/0/lag", json!(3)).await;
    seen(&served, "/api/group?name=a%2F..%2Fb", "/lag", json!(3)).await;
    seen(
        &served,
        "/api/group/history?name=a%2F..%2Fb",
        "/values/0",
        json!(3.0),
    )
    .await;
    seen(&served, "/api/overview", "/health/well", json!(true)).await;
    refused(
        &served,
        "/api/topics/figures",
        json!({ "names": vec!["t"; 201] }),
        "200 names",
    )
    .await;
    assert_eq!(
        served
            .json("GET", "/api/topic?name=gone", Value::Null)
            .await
            .status,
        404
    );
}

#[tokio::test]
async fn each_setting_says_where_it_comes_from_and_what_it_does() {
    let (_nodes, served, _) = open(1);
    create(&served, "t", json!({ "settings": { "retention.ms": "-1" } })).await;
    for (query, name, from) in [
        ("kind=topic&name=t", "retention.ms", "topic"),
        ("kind=cluster", "log.retention.ms", "built in"),
        (
            "kind=broker&name=1",
            "num.io.threads",
            client::ConfigSource::File.words(),
        ),
        ("kind=group&name=g", "consumer.session.timeout.ms", "built in"),
    ] {
        let all = until(
            &served,
            &format!("/api/settings?{query}"),
            Value::Null,
            Value::is_array,
        )
        .await;
        let it = all
            .as_array()
            .unwrap()
            .iter()
            .find(|it| it["name"] == name)
            .unwrap();
        assert!(
            it["from"] == from && it["own"] == (from == "topic") && it["does"].is_string(),
            "{it}"
        );
    }
}

#[tokio::test]
async fn groups_are_shown_by_their_kind_and_moved_only_without_members() {
    let (_nodes, served, client) = open(1);
    create(&served, "t", json!({})).await;
    write(&client, "t", 4).await;
    for (kind, protocol) in [
        ("classic", GroupProtocol::Classic),
        ("consumer", GroupProtocol::Consumer),
    ] {
        let config = ConsumerConfig::default().group_id(kind).group_protocol(protocol);
        let mut consumer = Consumer::new(Client::new(client.config().clone()).unwrap(), config).unwrap();
        consumer.subscribe(&["t".into()]).unwrap();
        let path = format!("/api/group?name={kind}");
        let group = tokio::select! {
            group = seen(&served, &path, "/members/0/partitions", json!(["t-0"])) => group,
            () = async { while consumer.poll(Duration::from_millis(50)).await.is_ok() {} } => panic!("it polls no more"),
        };
        assert_eq!(group["type"], kind);
        until(&served, "/api/groups/figures", json!({ "names": [kind] }), |it| {
            it[0]["members"] == 1
        })
        .await;
        let moving = plan(&served, reset(kind, "t", json!({ "kind": "earliest" }))).await;
        assert!(
            moving["warnings"].to_string().contains("has 1 member"),
            "{moving}"
        );
        refused(
            &served,
            "/api/apply",
            moving["change"].clone(),
            "has active members",
        )
        .await;
        refused(
            &served,
            "/api/plan",
            json!({ "kind": "delete_groups", "groups": [kind] }),
            "has active members",
        )
        .await;
        consumer.close().await.unwrap();
    }
    let mut sharing = ShareConsumer::new(client, ShareConsumerConfig::default().group_id("share")).unwrap();
    sharing.subscribe(&["t".into()]);
    tokio::select! {
        _ = seen(&served, "/api/group?name=share", "/partitions/0/offset", json!(4)) => {}
        () = async { while sharing.poll(Duration::from_millis(50)).await.is_ok() {} } => panic!("it polls no more"),
    }
    sharing.close().await.unwrap();
    seen(&served, "/api/group?name=share", "/members", json!([])).await;
    change(&served, reset("share", "t", json!({ "kind": "shift", "by": -3 }))).await;
    assert_eq!(
        seen(&served, "/api/group?name=share", "/lag", json!(3)).await["type"],
        "share"
    );
    until(&served, "/api/topic/readers?name=t", Value::Null, |it| {
        it.to_string().contains(r#""group":"share""#)
    })
    .await;
}

#[tokio::test]
async fn a_move_is_shown_with_its_throttle_and_how_far_the_new_copy_is_and_can_be_cancelled() {
    let (_nodes, served, client) = open(2);
    create(&served, "t", json!({ "replication_factor": 1 })).await;
    let producer = Producer::new(client, ProducerConfig::default());
    for _ in 0..6 {
        producer
            .send(ProducerRecord::new("t", vec![7; 900_000]))
            .await
            .unwrap()
            .await
            .unwrap();
    }
    let page = seen(&served, "/api/topic?name=t", "/topic/partitions/0/end", json!(6)).await;
    let from = page["topic"]["partitions"][0]["leader"].as_i64().unwrap();
    let to = |replicas: Value| json!({ "kind": "move_replicas", "moves": [{ "topic": "t", "partition": 0, "replicas": replicas }] });
    refused(&served, "/api/plan", to(json!([1, 9])), "broker ids from 1,2").await;
    let mut slowly = to(json!([3 - from, from]));
    slowly["throttle"] = json!(1);
    change(&served, slowly).await;
    let cluster = seen(
        &served,
        "/api/cluster",
        "/moves/0/adding_replicas",
        json!([3 - from]),
    )
    .await;
    assert!(
        cluster["quorum"]["replicas"][0]["role"] == "leader" && cluster["log_dirs"][1]["broker"] == 2,
        "{cluster}"
    );
    seen(&served, "/api/cluster", "/throttles/1/value", json!("1")).await;
    let new = usize::from(from == 1);
    until(&served, "/api/topic?name=t", Value::Null, |it| {
        it["replicas"][new]["lag"].as_i64() > Some(0)
    })
    .await;
    change(&served, json!({ "kind": "cancel_moves" })).await;
    seen(
        &served,
        "/api/topic?name=t",
        "/topic/partitions/0/replicas",
        json!([from]),
    )
    .await;

    create(&served, "u", json!({ "replication_factor": 2 })).await;
    let page = seen(&served, "/api/topic?name=u", "/left_out", json!([])).await;
    let from = page["topic"]["partitions"][0]["leader"].as_i64().unwrap();
    let mut turned = to(json!([3 - from, from]));
    turned["moves"][0]["topic"] = json!("u");
    change(&served, turned).await;
    seen(&served, "/api/overview", "/health/not_preferred", json!(1)).await;
    change(&served, json!({ "kind": "elect_leaders" })).await;
    seen(
        &served,
        "/api/topic?name=u",
        "/topic/partitions/0/leader",
        json!(3 - from),
    )
    .await;
}

#[tokio::test]
async fn the_list_of_topics_tells_who_reads_each_and_when_it_was_written() {
    let (_nodes, served, client) = open(1);
    create(&served, "t", json!({ "partitions": 1 })).await;
    write(&client, "t", 5).await;
    change(
        &served,
        reset("g", "t:0", json!({ "kind": "offset", "offset": 2 })),
    )
    .await;
    create(&served, "unread", json!({})).await;
    let names = json!({ "names": ["t", "gone", "unread"] });
    let uses = until(&served, "/api/topics/uses", names, |it| it[1].is_object()).await;
    assert!(
        uses[0]["groups"][0]["lag"] == 3 && uses[0]["latest_ms"].is_number(),
        "{uses}"
    );
    assert_eq!(
        uses[1],
        json!({ "topic": "unread", "groups": [], "latest_ms": null })
    );
}
