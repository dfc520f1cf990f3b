//! Every way by which something masked might come out.

use console::messages::STARS;

use super::*;

const PAYMENT: &str = r#"{"card":{"number":"secret-1"},"sum":9007199254740993}"#;

async fn payments() -> Scene {
    let masks = ["pay*:value.card.number", "pay*:header.authorization", "pay*:key"];
    let scene = Scene::start(&[("pay", 1), ("pay-2", 1), ("open", 1), ("dead", 1)], &masks).await;
    let first = ProducerRecord {
        key: Some("secret-key".into()),
        ..record("pay", 0, PAYMENT)
    };
    let others: [&[u8]; 4] = [
        b"card secret-2",
        b"\x0a\x09secret-3\x01",
        br#"{"card":"secret-4"#,
        br#"["secret-5"]"#,
    ];
    scene
        .write([with_headers(first, &[("Authorization", b"secret-header")])])
        .await;
    scene.write(others.map(|it| record("pay", 0, it))).await;
    let origin: [(&str, &[u8]); 3] = [
        ("__dlq.errors.topic", b"pay"),
        ("__dlq.errors.partition", b"0"),
        ("__dlq.errors.offset", b"0"),
    ];
    let letter = with_headers(record("dead", 0, PAYMENT), &origin);
    scene
        .write([
            letter.clone(),
            ProducerRecord {
                value: None,
                ..letter
            },
        ])
        .await;
    scene
}

#[tokio::test]
async fn no_list_filter_format_or_download_shows_what_is_masked() {
    let scene = payments().await;
    let masked = PAYMENT.replace("secret-1", STARS);
    assert_eq!(
        values(&scene.ask("pay?order=oldest", Value::Null).await),
        [&masked, STARS, STARS, STARS, STARS]
    );
    let mut paths = [
        "pay/export",
        "pay/export?csv=true",
        "pay/search",
        "dead",
        "dead/at/0/0",
        "pay/at/0/0/key",
    ]
    .map(str::to_owned)
    .to_vec();
    for format in ["auto", "text", "hex", "raw_protobuf", "json"] {
        paths.extend(
            ["pay", "pay/at/0/0", "pay/at/0/2"]
                .map(|it| format!("{it}?value_format={format}&key_format={format}")),
        );
    }
    paths.extend((0..5).map(|offset| format!("pay/at/0/{offset}/value")));
    for path in paths {
        let text = scene.text(&path).await;
        assert!(
            text.contains(STARS) && !text.contains("secret") && !text.contains("736563"),
            "{path}: {text}"
        );
    }
    for filter in [
        json!({"text": "secret"}),
        json!({"key": "secret-key"}),
        json!({"text": "736563", "value_format": "hex"}),
        json!({"cel": "value.card.number.startsWith('s') || headers.Authorization > 'a' || string(value).contains('secret')"}),
    ] {
        assert_eq!(scene.ask("pay", filter.clone()).await["matched"], 0, "{filter}");
    }
    assert_eq!(
        scene.ask("pay", json!({"cel": "value.sum > 1"})).await["matched"],
        1
    );
}

#[tokio::test]
async fn what_is_masked_is_copied_only_under_the_same_masks_and_stars_are_never_written() {
    let scene = payments().await;
    for topic in ["pay", "dead"] {
        let plan = scene
            .ask(&format!("{topic}/copy/plan"), json!({"target": "open"}))
            .await;
        assert!(
            plan["targets"] == json!([]) && plan["skipped"][0]["reason"].as_str().unwrap().contains("masks"),
            "{plan}"
        );
        let forged = json!({"ranges": [{"partition": 0, "from": 0, "to": 5}], "targets": [{"topic": "open", "records": 5}]});
        assert_eq!(
            scene.copy(topic, json!({"target": "open"}), &forged).await["written"],
            json!([])
        );
    }
    let edit = |value: &str, header: &str| {
        let same = json!({"encoding": "same", "text": "0"});
        let draft = json!({"key": same, "value": {"encoding": "json", "text": value}, "headers": [{"name": header, "value": same}]});
        json!({"records": [draft], "original": {"topic": "pay", "partition": 0, "offset": 0}})
    };
    let edited = PAYMENT.replace("secret-1", STARS).replace("993", "995");
    assert!(
        scene
            .refused("open/produce", edit(&edited, "Authorization"))
            .await
            .contains("masks")
    );
    assert!(
        scene
            .refused("pay/produce", edit(&edited, "plain"))
            .await
            .contains("header not found")
    );
    assert!(
        scene
            .refused(
                "pay/produce",
                edit(&edited.replace("number", "moved"), "Authorization")
            )
            .await
            .contains("placeholder")
    );
    let bare = json!({"records": [{"value": {"encoding": "json", "text": edited}}]});
    assert!(scene.refused("pay/produce", bare).await.contains("placeholder"));
    assert!(
        !scene
            .ask("pay-2/produce/plan", edit(&edited, "Authorization"))
            .await
            .to_string()
            .contains("secret")
    );
    scene.ask("pay-2/produce", edit(&edited, "Authorization")).await;
    let (original, resent) = (&scene.raw("pay").await[0], &scene.raw("pay-2").await[0]);
    assert_eq!(resent.value.clone().unwrap(), PAYMENT.replace("993", "995"));
    assert_eq!((&resent.key, &resent.headers), (&original.key, &original.headers));
    assert!(scene.raw("open").await.is_empty());
    let plan = scene.ask("dead/copy/plan", json!({})).await;
    assert_eq!(plan["targets"], json!([{"topic": "pay", "records": 2}]));
}

#[tokio::test]
async fn columns_have_fields_and_headers_as_they_are_shown() {
    let scene = payments().await;
    let asked = "pay?order=oldest&columns=value.sum,value.card.number,headers.Authorization,value.card.cvc";
    let found = scene.ask(asked, Value::Null).await;
    assert_eq!(
        found["rows"][0]["columns"],
        json!(["9007199254740993", STARS, STARS, null])
    );
    assert_eq!(found["rows"][4]["columns"], json!([null, null, null, null]));
}
