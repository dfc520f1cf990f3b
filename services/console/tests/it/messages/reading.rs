//! Pages, places in a long table, searches, tails, formats and exports.

use client::{Codec, IsolationLevel};
use console::messages::{Bound, Reading, Source};

use super::*;

const EPOCH: i64 = 1_700_000_000_000;

/// Record `n` is `{"n":n}`. Partition 2 has only old ones, and runs of three have the same time.
async fn numbered(count: i64) -> Scene {
    let scene = Scene::start(&[("t", 4)], &[]).await;
    let records = (0..count).map(|n| ProducerRecord {
        timestamp: Some(EPOCH + n / 3 * 10),
        key: Some(format!("k{}", n % 100).into()),
        ..record(
            "t",
            if n < 300 { 2 } else { i32::from(n % 3 > 0) },
            json!({"n": n}).to_string(),
        )
    });
    scene.write(records).await;
    scene
}

fn numbers(answer: &Value) -> Vec<i64> {
    values(answer)
        .iter()
        .map(|it| serde_json::from_str::<Value>(it).unwrap()["n"].as_i64().unwrap())
        .collect()
}

#[tokio::test]
async fn pages_and_places_of_a_table_have_every_record_once_in_the_order_of_time() {
    let scene = numbered(1500).await;
    for order in ["oldest", "newest"] {
        let mut wanted: Vec<i64> = (0..1500).collect();
        if order == "newest" {
            wanted.reverse();
        }
        let mut page = scene
            .ask(&format!("t?order={order}&limit=430"), Value::Null)
            .await;
        let mut seen = numbers(&page);
        assert_eq!(seen.len(), 430);
        while !page["cursor"].is_null() {
            page = scene
                .ask(
                    "t",
                    json!({"order": order, "limit": 430, "cursor": page["cursor"]}),
                )
                .await;
            seen.extend(numbers(&page));
        }
        assert_eq!(seen, wanted, "{order}");
        let extent = scene.ask("t/extent", Value::Null).await;
        assert_eq!(extent["total"], 1500);
        for skip in [0, 1, 250, 301, 1001, 1450, 1500] {
            let asked = json!({"order": order, "cursor": extent["cursor"], "skip": skip, "limit": 100});
            assert_eq!(
                numbers(&scene.ask("t/rows", asked).await),
                wanted[skip..(skip + 100).min(1500)],
                "{order} {skip}"
            );
        }
    }
}

#[tokio::test]
async fn a_page_begins_where_it_is_asked_to_and_nonsense_is_refused() {
    let scene = numbered(1500).await;
    let time = EPOCH + 2000;
    for (query, wanted) in [
        (format!("time={time}&limit=4"), vec![602, 601, 600, 599]),
        (
            format!("time={time}&until={time}&order=oldest"),
            vec![600, 601, 602],
        ),
        ("partitions=2-3&offset=1".to_owned(), vec![1, 0]),
        ("partitions=2&key=k7&order=oldest".to_owned(), vec![7, 107, 207]),
        ("text=N%22:149&limit=2&order=oldest".to_owned(), vec![149, 1490]),
    ] {
        assert_eq!(
            numbers(&scene.ask(&format!("t?{query}"), Value::Null).await),
            wanted,
            "{query}"
        );
    }
    assert!(
        scene
            .refused("t", json!({"partitions": "0-2000000000"}))
            .await
            .contains("partition 4 does not exist")
    );
    assert!(
        scene
            .refused("t", json!({"cursor": "0:5-1"}))
            .await
            .contains("invalid cursor")
    );
    assert!(
        scene
            .refused("t", json!({"cel": "offset >"}))
            .await
            .starts_with("line 1, column 9")
    );
    scene.refused("absent", json!({})).await;
    let beyond = scene
        .ask("t", json!({"cursor": "2:298-9000000000000", "order": "oldest"}))
        .await;
    assert_eq!(numbers(&beyond), [298, 299]);
}

#[tokio::test]
async fn a_search_tells_how_far_it_is_and_a_reader_needs_no_http() {
    let scene = numbered(5000).await;
    let mut events = scene
        .served
        .events("/api/messages/t/search?cel=value.n%251000==1")
        .await;
    let (mut found, mut lefts, mut last) = (Vec::new(), Vec::new(), Value::Null);
    while let Some(event) = events.next().await {
        last = event.json();
        found.extend(numbers(&last));
        lefts.push(last["left"].as_i64().unwrap());
    }
    assert_eq!(found, [4001, 3001, 2001, 1001, 1]);
    assert!(lefts.len() > 2 && lefts.is_sorted_by(|a, b| a >= b), "{lefts:?}");
    assert_eq!(
        (&last["scanned"], &last["matched"], &last["left"]),
        (&json!(5000), &json!(5), &json!(0))
    );

    let hostile = "[1,2,3,4,5,6,7,8,9]".to_owned() + &".map(a, [a, a, a, a])".repeat(20) + ".size() > 0";
    let page = scene
        .ask("t", json!({"cel": hostile, "partitions": "2", "offset": 9}))
        .await;
    assert_eq!((&page["failed"], &page["matched"]), (&json!(10), &json!(0)));

    let user = scene.cluster.sign_in(web::Credentials::None).await.unwrap();
    let source = Source::new(Registry::new(scene.cluster.clone()), &[]);
    let reading = Reading {
        isolation: IsolationLevel::ReadCommitted,
        ..Reading::default()
    };
    let bounds = (Bound::Offset(10), Bound::Time(EPOCH + 50));
    let mut reader = source.read(&user, "t", &[2], bounds, reading).await.unwrap();
    let mut offsets = Vec::new();
    while let Some(records) = reader.next().await.unwrap() {
        offsets.extend(records.iter().map(|it| it.offset));
    }
    assert_eq!(offsets, [10, 11, 12, 13, 14]);
}

#[tokio::test]
async fn gaps_of_transactions_end_no_page_early_and_hold_up_none() {
    let scene = Scene::start(&[("t", 1)], &[]).await;
    let config = ProducerConfig {
        transactional_id: Some("x".to_owned()),
        ..ProducerConfig::default()
    };
    let producer = Producer::new(scene.client.clone(), config);
    producer.init_transactions().await.unwrap();
    for (value, count) in [("kept", 1), ("aborted", 900), ("open", 1)] {
        producer.begin_transaction().unwrap();
        for _ in 0..count {
            drop(producer.send(record("t", 0, value)).await.unwrap());
        }
        producer.flush().await;
        match value {
            "kept" => producer.commit_transaction().await.unwrap(),
            "aborted" => producer.abort_transaction().await.unwrap(),
            _ => {}
        }
    }
    assert_eq!(
        values(&scene.ask("t", json!({"committed": true})).await),
        ["kept"]
    );
    assert_eq!(
        values(&scene.ask("t", json!({"limit": 2})).await),
        ["open", "aborted"]
    );
    assert!(scene.text("t/at/0/1").await.contains("no record at offset 1"));
}

#[tokio::test]
async fn formats_are_recognised_or_forced_and_nothing_loses_a_digit() {
    let scene = Scene::start(&[("t", 2)], &[]).await;
    let exact = r#"{"z": 18446744073709551615, "a": 0.10000000000000000000001}"#;
    let large = "ä".repeat(100_000);
    let written: [&[u8]; 6] = [
        exact.as_bytes(),
        b"=cmd",
        b"\x08\x96\x01",
        b"\xff\xff\xff\xfe",
        large.as_bytes(),
        &[b'['; 9000],
    ];
    scene.write(written.map(|it| record("t", 0, it))).await;
    let page = scene.ask("t", json!({"order": "oldest"})).await;
    let formats: Vec<&Value> = page["rows"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| &it["format"])
        .collect();
    assert_eq!(formats, ["json", "text", "raw_protobuf", "hex", "text", "text"]);
    assert_eq!(
        (values(&page)[0].as_str(), values(&page)[4].chars().count()),
        (exact, 241)
    );
    assert_eq!(scene.ask("t/at/0/4", Value::Null).await["value"]["text"], large);
    assert_eq!(scene.text("t/at/0/4/value").await, large);
    assert_eq!(
        scene.ask("t/at/0/3?value_format=integer", Value::Null).await["value"]["text"],
        "-2"
    );
    assert!(scene.ask("t/at/0/1?value_format=json", Value::Null).await["value"]["problem"].is_string());
    let lines = scene.text("t/export?places=0:0,0:3").await;
    let lines: Vec<Value> = lines
        .lines()
        .map(|it| serde_json::from_str::<Value>(it).unwrap()["value"].take())
        .collect();
    assert_eq!(lines, [json!(exact), json!({"base64": "/////g=="})]);
    assert!(
        scene
            .text("t/export?places=0:1&csv=true")
            .await
            .ends_with("Z,,\"'=cmd\",\"[]\"\r\n")
    );

    let config = ProducerConfig {
        compression: Codec::Zstd,
        max_request_size: 64 << 20,
        buffer_memory: 128 << 20,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(scene.client.clone(), config);
    producer
        .send(record("t", 1, vec![0; 40 << 20]))
        .await
        .unwrap()
        .await
        .unwrap();
    assert!(
        scene
            .refused("t", json!({}))
            .await
            .contains("cannot read t-1 at offset 0")
    );
}

#[tokio::test]
async fn a_tail_gives_or_counts_as_missed_every_record() {
    let scene = Scene::start(&[("t", 2)], &[]).await;
    scene.write([record("t", 0, "before")]).await;
    let mut events = scene.served.events("/api/messages/t/tail").await;
    events.next().await.unwrap();
    scene.write([record("t", 1, "after")]).await;
    let mut found = events.next().await.unwrap().json();
    while values(&found).is_empty() {
        found = events.next().await.unwrap().json();
    }
    assert_eq!(values(&found), ["after"]);
    drop(events);
    // From the beginning: more than the events until its first look can hold, however quick they are.
    scene.write((2..80_000).map(|n| record("t", n % 2, "x"))).await;
    let mut events = scene.served.events("/api/messages/t/tail?cursor=0:0-0").await;
    let (mut shown, mut missed) = (0, 0);
    while shown + missed < 80_000 {
        let found = events.next().await.unwrap().json();
        shown += values(&found).len() as i64;
        missed = found["missed"].as_i64().unwrap();
    }
    assert!(shown + missed == 80_000 && missed > 0, "{shown} and {missed}");
}
