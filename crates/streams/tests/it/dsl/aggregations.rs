//! Aggregations of streams and of tables, and their caches.

use gracchus_streams::{Record, RecordHeader, StreamsBuilder};

use super::{driver, received, repartition_topics, send, send_each, table, texts, uncached};

#[test]
fn words_are_counted_once_for_each_commit_and_counts_outlive_a_restart() {
    let mut driver = driver(|builder| {
        builder
            .stream::<(), String>("lines")
            .flat_map_values(|line| line.split_whitespace().map(str::to_lowercase).collect::<Vec<_>>())
            .group_by(|_, word| word.clone())
            .count("counts")
            .to_stream()
            .to("word-counts");
    });
    driver.send("lines", (), "To be or not to be", 1).unwrap();
    assert_eq!(
        received::<i64>(&mut driver, "word-counts"),
        "to:2@1 be:2@1 or:1@1 not:1@1"
    );
    assert_eq!(
        driver
            .receive::<String, String>("test-counts-repartition")
            .unwrap()
            .len(),
        6
    );
    assert_eq!(
        received::<i64>(&mut driver, "test-counts-changelog"),
        "be:2@1 not:1@1 or:1@1 to:2@1"
    );
    driver.restart().unwrap();
    driver.send("lines", (), "be", 2).unwrap();
    assert_eq!(received::<i64>(&mut driver, "word-counts"), "be:3@2");
}

#[test]
fn an_aggregate_has_the_newest_timestamp_of_its_records_and_is_deleted_by_null() {
    let mut driver = driver(|builder| {
        let grouped = builder.stream::<String, String>("in").group_by_key();
        grouped
            .reduce(uncached("reduced"), |all, value| all + &value)
            .to_stream()
            .to("reduced");
        let until_z =
            |_: &String, value: String, all: Option<String>| (value != "z").then_some(all? + &value);
        let aggregated = grouped.aggregate(uncached("aggregated"), || Some("0".to_owned()), until_z);
        aggregated.map_values(Option::unwrap).to_stream().to("aggregated");
    });
    send(&mut driver, "in", "a:x@10 b:y@5 a:y@7 a:z@12 a:x@3");
    assert_eq!(
        texts(&mut driver, "reduced"),
        "a:x@10 b:y@5 a:xy@10 a:xyz@12 a:xyzx@12"
    );
    assert_eq!(
        texts(&mut driver, "aggregated"),
        "a:0x@10 b:0y@5 a:0xy@10 a:null@12 a:0x@3"
    );
}

#[test]
fn a_cached_update_has_the_headers_of_its_last_record() {
    let mut driver = driver(|builder| {
        builder
            .stream::<String, String>("in")
            .group_by_key()
            .count("counts")
            .to_stream()
            .to("out");
    });
    let record = |key, header: Option<&'static str>| {
        let header = header.map(|key| RecordHeader {
            key: key.into(),
            value: None,
        });
        Record {
            headers: header.into_iter().collect(),
            ..Record::new(key, "x", 1)
        }
    };
    let records = [
        ("a", Some("first")),
        ("b", Some("first")),
        ("a", Some("last")),
        ("b", None),
    ];
    driver
        .send_all("in", records.map(|(key, header)| record(key, header)))
        .unwrap();
    let out = driver.receive_records::<String, i64>("out").unwrap();
    let headers: Vec<_> = out.into_iter().map(|record| record.headers).collect();
    assert_eq!(
        headers,
        [record("a", Some("last")).headers, record("b", None).headers]
    );
}

#[test]
fn several_streams_go_into_one_aggregate() {
    let mut driver = driver(|builder| {
        let words = builder.stream::<String, String>("words").group_by_key();
        let moved = builder
            .stream::<String, String>("moved")
            .group_by(|_, value| value.clone());
        let both = words.cogroup(|_, word, all: String| all + &word);
        let both = both.cogroup(&moved, |_, _, all| all + "!");
        both.aggregate("both", || "0".to_owned()).to_stream().to("out");
        assert_eq!(repartition_topics(builder), ["both-1"]);
    });
    send(&mut driver, "words", "a:x@3 a:y@1");
    send(&mut driver, "moved", "q:a@2 q:b@2");
    send(&mut driver, "words", "b:z@4");
    assert_eq!(texts(&mut driver, "out"), "a:0xy@3 a:0xy!@3 b:0!@2 b:0!z@4");
}

/// Groups values such as `r1` by their first letter.
fn by_letter(builder: &StreamsBuilder) {
    let grouped = table(builder, "in").group_by(|_, value| (value[..1].to_owned(), value[1..].to_owned()));
    let grouped = grouped.named("letters");
    let (add, subtract) = (
        |all, new| format!("{all}+{new}"),
        |all, old| format!("{all}-{old}"),
    );
    grouped.count(uncached("counts")).to_stream().to("counts");
    grouped
        .reduce(uncached("reduced"), add, subtract)
        .to_stream()
        .to("reduced");
    let (add, subtract) = (
        move |_: &_, new, all| add(all, new),
        move |_: &_, old, all| subtract(all, old),
    );
    grouped
        .aggregate(uncached("all"), || "0".to_owned(), add, subtract)
        .to_stream()
        .to("all");
}

#[test]
fn an_update_of_a_table_is_subtracted_and_added_in_one_step_where_its_key_stays() {
    let mut driver = driver(by_letter);
    send_each(&mut driver, "in", "a:r1@10 b:r2@5 a:r3@20 b:g4@15 a:null@30");
    assert_eq!(
        received::<i64>(&mut driver, "counts"),
        "r:1@10 r:2@10 r:2@20 r:1@20 g:1@15 r:0@30"
    );
    assert_eq!(
        texts(&mut driver, "reduced"),
        "r:1@10 r:1+2@10 r:1+2-1+3@20 r:1+2-1+3-2@20 g:4@15 r:1+2-1+3-2-3@30"
    );
    assert!(texts(&mut driver, "all").ends_with("g:0+4@15 r:0+1+2-1+3-2-3@30"));
}

#[test]
fn a_cache_forwards_the_old_value_from_before_its_first_update() {
    let mut driver = driver(by_letter);
    send(&mut driver, "in", "a:r1@1");
    send(&mut driver, "in", "a:g2@2 a:null@3 b:g9@3 a:r3@4 b:null@4");
    assert_eq!(texts(&mut driver, "all"), "r:0+1@1 r:0+1-1+3@4");
}

#[test]
fn changes_are_repartitioned_in_the_bytes_of_java() {
    let mut driver = driver(by_letter);
    let long = "7".repeat(64);
    send_each(&mut driver, "in", &format!("a:r1@1 a:r22@2 a:r{long}@3 a:g@4"));
    let written = driver
        .receive::<String, Vec<u8>>("test-letters-repartition")
        .unwrap();
    let values: Vec<Vec<u8>> = written.into_iter().map(|(_, value)| value).collect();
    let both = [b"\x80\x01", long.as_bytes(), b"22\x02"].concat();
    let old = [long.as_bytes(), b"\x00"].concat();
    assert_eq!(values, [&b"1\x01"[..], b"\x04221\x02", &both, &old, b"\x01"]);
    assert!(texts(&mut driver, "all").contains(&format!("r:0+1-1+22-22+{long}@3")));
    for wrong in [&b""[..], b"x\x09", b"\x7ex\x02", b"\x01x\x02", b"\xff\x02"] {
        let error = driver
            .send("test-letters-repartition", "r", wrong, 5)
            .unwrap_err();
        assert!(
            error.to_string().ends_with("invalid table change record"),
            "{error}"
        );
        driver.restart().unwrap();
    }
}
