//! Joins with tables. The inputs and results by key are those of the tables in Kafka's guide to joins.

use gracchus_streams::{StreamsBuilder, TestDriver};

use super::{driver, or_null, repartition_topics, send, send_each, table, texts, uncached};

fn pair(left: Option<String>, right: Option<String>) -> String {
    format!("{}-{}", or_null(left), or_null(right))
}

fn both(left: String, right: String) -> String {
    pair(Some(left), Some(right))
}

fn left(left: String, right: Option<String>) -> String {
    pair(Some(left), right)
}

/// Left and right by turns, at the times from 1.
fn send_the_guides_records(driver: &mut TestDriver) {
    let records = "<null >null <A >a <B >b <null >null <C >c >null <null >null >d <D";
    for (record, time) in records.split(' ').zip(1..) {
        let topic = if record.starts_with('<') { "left" } else { "right" };
        send(driver, topic, &format!("k:{}@{time}", &record[1..]));
    }
}

#[test]
fn a_stream_is_joined_with_what_a_table_has_at_that_moment() {
    let mut driver = driver(|builder| {
        let stream = builder
            .stream::<String, Option<String>>("left")
            .flat_map_values(|value| value);
        let right = table(builder, "right");
        stream.join_table(&right, "inner", both).to("inner");
        stream.left_join_table(&right, "outer", left).to("outer");
    });
    send_the_guides_records(&mut driver);
    assert_eq!(texts(&mut driver, "inner"), "k:B-a@5 k:D-d@15");
    assert_eq!(
        texts(&mut driver, "outer"),
        "k:A-null@3 k:B-a@5 k:C-null@9 k:D-d@15"
    );
}

#[test]
fn a_null_key_has_a_result_in_a_left_join_only() {
    let mut driver = driver(|builder| {
        let stream = builder.stream::<Option<String>, String>("left");
        let right = builder.table::<Option<String>, String>("right", "right");
        let right = right
            .filter(|_, value| value != "hidden")
            .map_values(|value| value + "!");
        stream.join_table(&right, "inner", both).to("inner");
        stream
            .select_key(|key, _| key.clone())
            .left_join_table(&right, "outer", left)
            .to("outer");
    });
    send(&mut driver, "right", "a:x@9 b:hidden@9");
    send(&mut driver, "left", "null:N@1 a:A@2 b:B@3");
    assert_eq!(texts(&mut driver, "inner"), "a:A-x!@2");
    assert_eq!(texts(&mut driver, "outer"), "null:N-null@1 a:A-x!@2 b:B-null@3");
    assert_eq!(driver.dropped_records(), 1);
}

#[test]
fn a_global_table_is_joined_by_any_key_without_a_repartition() {
    let mut driver = driver(|builder| {
        let stream = builder
            .stream::<String, String>("left")
            .select_key(|key, _| key.repeat(2));
        let right = builder.global_table::<String, String>("right", "right");
        let select = |_: &String, value: &String| (value != "-").then(|| value.to_lowercase());
        stream.join_global(&right, select, both).to("inner");
        stream
            .left_join_global(&right, |_, value| value.to_lowercase(), left)
            .to("outer");
        assert!(repartition_topics(builder).is_empty());
    });
    send(&mut driver, "right", "a:x@9 b:y@9 b:null@9");
    send(&mut driver, "left", "k:A@1 k:B@2 k:-@3");
    assert_eq!(texts(&mut driver, "inner"), "kk:A-x@1");
    assert_eq!(texts(&mut driver, "outer"), "kk:A-x@1 kk:B-null@2 kk:--null@3");
    assert_eq!(driver.dropped_records(), 1);
}

fn tables_by_key(builder: &StreamsBuilder) {
    let (one, other) = (table(builder, "left"), table(builder, "right"));
    one.join(&other, "inner", both).to_stream().to("inner");
    one.left_join(&other, uncached("half"), left)
        .to_stream()
        .to("half");
    one.outer_join(&other, "outer", pair).to_stream().to("outer");
}

#[test]
fn an_update_of_either_table_is_one_of_their_join() {
    let mut driver = driver(tables_by_key);
    send_the_guides_records(&mut driver);
    assert_eq!(
        texts(&mut driver, "inner"),
        "k:A-a@4 k:B-a@5 k:B-b@6 k:null@7 k:C-c@10 k:null@11 k:D-d@15"
    );
    assert_eq!(
        texts(&mut driver, "half"),
        "k:A-null@3 k:A-a@4 k:B-a@5 k:B-b@6 k:null@7 k:C-null@9 k:C-c@10 k:C-null@11 k:null@12 k:D-d@15"
    );
    assert_eq!(
        texts(&mut driver, "outer"),
        "k:A-null@3 k:A-a@4 k:B-a@5 k:B-b@6 k:null-b@7 k:null@8 k:C-null@9 k:C-c@10 k:C-null@11 k:null@12 \
         k:null-d@14 k:D-d@15"
    );
}

#[test]
fn a_join_of_tables_has_the_newer_of_their_timestamps() {
    let mut driver = driver(tables_by_key);
    send(&mut driver, "left", "k:A@10");
    send_each(&mut driver, "right", "k:a@5 k:b@20");
    send_each(&mut driver, "left", "k:B@15 k:null@16");
    assert_eq!(
        texts(&mut driver, "inner"),
        "k:A-a@10 k:A-b@20 k:B-b@20 k:null@20"
    );
}

/// A left value such as `x1` refers to the key `x`, and one that begins with `_` to none.
fn tables_by_foreign_key(builder: &StreamsBuilder) {
    let (one, other) = (
        builder.table::<String, String>("left", uncached("left")),
        table(builder, "right"),
    );
    let select = |_: &String, value: &String| Some(value[..1].to_owned()).filter(|key| key != "_");
    one.foreign_key_join(&other, uncached("inner"), select, both)
        .to_stream()
        .to("inner");
    one.foreign_key_left_join(&other, uncached("half"), select, left)
        .to_stream()
        .to("half");
}

#[test]
fn a_join_by_foreign_key_follows_both_tables() {
    let mut driver = driver(tables_by_foreign_key);
    for (topic, record, inner, half) in [
        ("left", "a:x1@1", "", "a:x1-null@1"),
        ("right", "x:X@4", "a:x1-X@4", "a:x1-X@4"),
        ("left", "b:x2@3", "b:x2-X@4", "b:x2-X@4"),
        ("right", "x:@5", "a:x1-@5 b:x2-@5", "a:x1-@5 b:x2-@5"),
        ("right", "xx:other@6", "", ""),
        ("left", "a:y1@7", "a:null@7", "a:y1-null@7"),
        ("right", "x:null@8", "b:null@8", "b:x2-null@8"),
        ("right", "y:Y@9", "a:y1-Y@9", "a:y1-Y@9"),
        ("left", "a:_1@10", "a:null@10", "a:_1-null@10"),
        ("left", "b:null@11", "", "b:null@11"),
        ("right", "x:X@12 y:Z@12", "", ""),
    ] {
        send(&mut driver, topic, record);
        assert_eq!(
            [texts(&mut driver, "inner"), texts(&mut driver, "half")],
            [inner, half],
            "{record}"
        );
        driver.restart().unwrap();
    }
}

#[test]
fn an_answer_to_a_value_that_was_replaced_meanwhile_is_dropped() {
    let mut driver = driver(tables_by_foreign_key);
    send(&mut driver, "right", "x:X@1 y:Y@1");
    send(&mut driver, "left", "a:x1@2 a:y1@3 b:x2@4 b:null@5");
    assert_eq!(texts(&mut driver, "inner"), "a:y1-Y@3");
    let mut raw = |topic| driver.receive::<Vec<u8>, Option<Vec<u8>>>(topic).unwrap();
    let asked = raw("test-inner-subscription-registration-repartition");
    let answers = raw("test-inner-subscription-response-repartition");
    let stored = raw("test-inner-subscription-store-changelog");
    assert_eq!((asked.len(), answers.len()), (5, 3));
    let subscription = asked[2].1.clone().unwrap();
    let hash = &subscription[2..18];
    assert_eq!(subscription, [b"\x01\x02", hash, b"a\0\0\0\0"].concat());
    assert_eq!(asked[4], (b"x".to_vec(), Some(b"\x81\x00b\0\0\0\0".to_vec())));
    assert_eq!(answers[1], (b"a".to_vec(), Some([b"\0", hash, b"Y"].concat())));
    let alive: Vec<_> = stored.into_iter().filter(|(_, value)| value.is_some()).collect();
    assert_eq!(alive, [(b"\0\0\0\x01ya".to_vec(), Some(subscription))]);
}
