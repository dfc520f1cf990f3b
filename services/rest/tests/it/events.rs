//! A topic as server-sent events.

use super::*;

/// The values of a stream that ends, and its last id.
async fn read(http: &Served, query: &str, last: &str) -> (Vec<i64>, String) {
    let path = format!("/topics/t/events?{query}");
    let mut events = http.events_with(&path, &[("last-event-id", last)]).await;
    assert_eq!(events.status, 200);
    let (mut values, mut last) = (Vec::new(), String::new());
    while let Some(event) = events.next().await {
        values.extend(event.json()["value"].as_i64());
        last = event.id.unwrap();
    }
    (values, last)
}

#[tokio::test]
async fn a_reader_that_comes_back_has_each_record_once() {
    let Scene { http, .. } = &scene();
    create_topic(http, "t", 3).await;
    produce(http, "t", 100..110, 3).await;
    let (none, mut last) = read(http, "limit=0", "").await;
    assert_eq!((none, last.as_str()), (vec![], "0:3,1:4,2:3"));
    produce(http, "t", 0..35, 3).await;
    let mut all = Vec::new();
    for _ in 0..5 {
        let (values, id) = read(http, "from=end&limit=7", &last).await;
        all.extend(values);
        last = id;
    }
    all.sort_unstable();
    assert_eq!(all, (0..35).collect::<Vec<_>>());
}

#[tokio::test]
async fn a_stream_begins_where_it_is_told_and_says_what_each_value_is() {
    let Scene { http, .. } = &scene();
    create_topic(http, "t", 2).await;
    let now = jiff::Timestamp::now().as_second();
    let time = |ago: i64| jiff::Timestamp::from_second(now - ago).unwrap().to_string();
    let entry = |it: i64| json!({"id": it.to_string(), "partition_id": 0, "timestamp": time(it), "value": {"type": "JSON", "data": it}});
    let entries = json!({"entries": [entry(30), entry(20), entry(10)]});
    done(http, "POST", &format!("{V3}/topics/t/records:batch"), entries).await;
    assert_eq!(
        read(http, &format!("from={}&limit=2", time(25)), "").await,
        (vec![20, 10], "0:3,1:0".into())
    );
    assert_eq!(
        read(http, "from=2&partition=0&limit=1", "").await,
        (vec![10], "0:3".into())
    );
    assert_eq!(read(http, "from=99&limit=0", "").await.1, "0:3,1:0");
    produce_as(
        http,
        "binary",
        "t/partitions/1",
        json!({"records": [{"key": "YQpi", "value": "/wA="}]}),
    )
    .await;
    for (format, key, key_format) in [("auto", "a\nb", "string"), ("json", "YQpi", "binary")] {
        let mut events = http
            .events(&format!(
                "/topics/t/events?from=beginning&partition=1&format={format}"
            ))
            .await;
        events.next().await;
        let record = events.next().await.unwrap().json();
        let shown = ["key", "key_format", "value", "value_format"].map(|it| record[it].clone());
        assert_eq!(shown, [key, key_format, "/wA=", "binary"]);
    }
    for (path, expected) in [
        ("t/events?from=x", 400),
        ("t/events?partition=2", 40402),
        ("no/events", 40401),
    ] {
        assert_eq!(
            refused(http, "GET", &format!("/topics/{path}"), Value::Null).await,
            expected
        );
    }
}

#[tokio::test]
async fn a_stream_shows_life_finds_new_partitions_and_ends_with_its_topic_or_its_caller() {
    let Scene { http, .. } = &scene_with(1, &[], watchful());
    create_topic(http, "t", 1).await;
    let mut events = http.events("/topics/t/events").await;
    assert_eq!(events.next().await.unwrap().id.unwrap(), "0:0");
    let mut others = Vec::new();
    for _ in 1..16 {
        others.push(begin(http, "GET /topics/t/events", "").await);
    }
    for other in &mut others {
        read_until(other, ": alive").await;
    }
    assert_eq!(refused(http, "GET", "/topics/t/events", Value::Null).await, 429);
    drop(others);
    eventually(async || http.events("/topics/t/events").await.status == 200).await;
    done(
        http,
        "PATCH",
        &format!("{V3}/topics/t"),
        json!({"partitions_count": 2}),
    )
    .await;
    produce(http, "t", 1..2, 2).await;
    assert_eq!(events.next().await.unwrap().id.unwrap(), "0:0,1:1");
    done(http, "DELETE", &format!("{V3}/topics/t"), Value::Null).await;
    assert_eq!(events.next().await.unwrap().name, "error");
    assert_eq!(events.next().await, None);
}
