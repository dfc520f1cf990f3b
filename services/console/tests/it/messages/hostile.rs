//! Records and requests that are made to take memory, or to be run by somebody else.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use super::*;

#[tokio::test]
async fn json_of_countless_fields_is_not_parsed() {
    let scene = Scene::start(&[("t", 1)], &[]).await;
    let objects = format!("[{}0]", r#"{"":0},"#.repeat(100_000));
    let json = [("content-type", "application/json")];
    for path in [
        "/api/plan",
        "/api/apply",
        "/api/topics/figures",
        "/api/registry/subjects/s",
    ] {
        let answer = scene.served.send("POST", path, &json, objects.clone()).await;
        assert_eq!(answer.status, 413, "{path}");
    }
    let typed = json!({"records": [{"value": {"encoding": "json", "text": objects}}]});
    assert!(
        scene
            .refused("t/produce/plan", typed)
            .await
            .contains("too many fields")
    );
    scene.write([record("t", 0, objects)]).await;
    assert_eq!(scene.ask("t", Value::Null).await["rows"][0]["format"], "text");
}

#[tokio::test]
async fn readers_and_answers_that_are_not_read_hold_only_so_much() {
    let scene = Scene::start(&[], &[]).await;
    scene.create("t", 1, &[("max.message.bytes", "33000000")]).await;
    let config = ProducerConfig {
        max_request_size: 32 << 20,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(scene.client.clone(), config);
    let sent = producer.send(record("t", 0, vec![b'a'; 25 << 20])).await;
    sent.unwrap().await.unwrap();
    let begin = |path: &str| {
        let mut socket = TcpStream::connect(scene.served.authority()).unwrap();
        write!(
            socket,
            "GET /api/messages/{path} HTTP/1.1\r\nHost: localhost\r\n\r\n"
        )
        .unwrap();
        let mut head = [0; 12];
        socket.read_exact(&mut head).unwrap();
        (String::from_utf8_lossy(&head[9..]).into_owned(), socket)
    };
    let unread = [(); 5].map(|()| begin("t/at/0/0/value"));
    let statuses = Vec::from_iter(unread.iter().map(|(status, _)| status));
    assert_eq!(statuses, ["200", "200", "200", "200", "429"]);
    assert_eq!((&*begin("t/export").0, &*begin("t/extent").0), ("429", "200"));
    drop(unread);
    assert!((0..100).any(|_| begin("t/at/0/0/value").0 == "200"));
}

#[tokio::test]
async fn a_letter_cannot_have_a_record_of_another_topic_copied_to_its_writer() {
    let scene = Scene::start(&[("secret", 1), ("dead", 1), ("open", 1)], &[]).await;
    let names: [(&str, &[u8]); 3] = [
        ("__dlq.errors.topic", b"secret"),
        ("__dlq.errors.partition", b"0"),
        ("__dlq.errors.offset", b"0"),
    ];
    let letter = ProducerRecord {
        value: None,
        ..with_headers(record("dead", 0, ""), &names)
    };
    scene.write([record("secret", 0, "secret"), letter]).await;
    let plan = scene.ask("dead/copy/plan", json!({"target": "open"})).await;
    assert_eq!(
        (&plan["targets"], &plan["skipped"][0]["records"]),
        (&json!([]), &json!(1))
    );
}

#[tokio::test]
async fn a_plan_tells_no_length_of_what_is_masked() {
    let scene = Scene::start(&[("pay", 1)], &["pay:value.card"]).await;
    let cards = [r#"{"card":1}"#, r#"{"card":12345}"#];
    scene.write(cards.map(|it| record("pay", 0, it))).await;
    for offset in 0..2 {
        let original = json!({"topic": "pay", "partition": 0, "offset": offset});
        let again = json!({"records": [{"value": {"encoding": "same"}}], "original": original});
        let copying = json!({"target": "pay", "wanted": {"places": format!("0:{offset}")}});
        for (path, body) in [("pay/produce/plan", again), ("pay/copy/plan", copying)] {
            assert_eq!(scene.ask(path, body).await["bytes"], r#"{"card":"******"}"#.len());
        }
    }
}

#[tokio::test]
async fn no_command_line_steers_a_terminal() {
    let scene = Scene::start(&[("t", 1)], &[]).await;
    scene.write([record("t", 0, "")]).await;
    let records = json!([{"value": {"encoding": "text", "text": "\u{7f}\u{9b}201~\u{3}"}}]);
    for original in [Value::Null, json!({"topic": "t", "partition": 0, "offset": 0})] {
        let plan = scene
            .ask(
                "t/produce/plan",
                json!({"records": records, "original": original}),
            )
            .await;
        let command = plan["command"].as_str().unwrap();
        assert!(command.contains(r"\u007f\u009b201~\u0003"), "{command:?}");
    }
}
