//! What is done record by record, and when records are repartitioned.

use std::sync::mpsc;

use gracchus_streams::{KeyValue, Record, Sink, Source, StreamsBuilder, TestDriver, from_fn};

use super::{driver, received, repartition_topics, send, send_each, table, texts, uncached};

#[test]
fn records_are_filtered_and_mapped_and_keep_their_time() {
    let (seen, shown) = mpsc::channel();
    let mut driver = driver(|builder| {
        let all = builder.stream::<String, String>("in");
        let letters = |text: String| text.chars().map(String::from).collect::<Vec<_>>();
        all.filter(|key, _| key == "a").to("filter");
        all.filter_not(|key, _| key == "a").to("filter_not");
        all.map(|key, value| (value, key)).to("map");
        all.map_values(|value| value.to_uppercase()).to("map_values");
        all.map_values_with_key(|key, value| value + key).to("with_key");
        all.flat_map(|key, value| [(key.clone(), value.clone()), (value, key)])
            .to("flat_map");
        all.flat_map_values(letters).to("flat_map_values");
        all.filter_map(|key, value| (!value.is_empty()).then_some((value, key)))
            .to("filter_map");
        all.select_key(|key, _| key.repeat(2)).to("select_key");
        all.to(Sink::chosen_by(|key, _| format!("of-{key}")));
        let taken = seen.clone();
        all.peek(move |key, _| seen.send(key.clone()).unwrap())
            .for_each(move |_, value| taken.send(value).unwrap());
    });
    send(&mut driver, "in", "a:xyz@1 b:@2");
    for (topic, expected) in [
        ("filter", "a:xyz@1"),
        ("filter_not", "b:@2"),
        ("map", "xyz:a@1 :b@2"),
        ("map_values", "a:XYZ@1 b:@2"),
        ("with_key", "a:xyza@1 b:b@2"),
        ("flat_map", "a:xyz@1 xyz:a@1 b:@2 :b@2"),
        ("flat_map_values", "a:x@1 a:y@1 a:z@1"),
        ("filter_map", "xyz:a@1"),
        ("select_key", "aa:xyz@1 bb:@2"),
        ("of-b", "b:@2"),
    ] {
        assert_eq!(texts(&mut driver, topic), expected, "{topic}");
    }
    assert_eq!(shown.try_iter().collect::<Vec<_>>(), ["a", "xyz", "b", ""]);
}

#[test]
fn a_record_goes_to_the_first_branch_that_takes_it_and_branches_merge() {
    let mut driver = driver(|builder| {
        let mut branches = builder.stream::<String, String>("in").split();
        let first = branches.branch(|_, value| value.contains('x'));
        branches.branch(|_, value| value.contains('y')).to("second");
        first.merge(&branches.default_branch()).to("others");
    });
    send(&mut driver, "in", "a:xy@1 b:y@2 c:z@3 d:x@4");
    assert_eq!(texts(&mut driver, "second"), "b:y@2");
    assert_eq!(texts(&mut driver, "others"), "a:xy@1 c:z@3 d:x@4");
}

#[test]
fn a_processor_has_its_stores_and_a_source_its_timestamps() {
    let mut driver = driver(|builder| {
        let seen = builder.add_store("seen", KeyValue::<String, String>::new());
        let source = Source::topic("in").with_timestamps(|_, _, time| time * 10);
        let news = builder
            .stream::<String, String>(source)
            .process_values(&[seen.id()], move |setup| {
                let mut seen = setup.store(&seen)?;
                Ok(from_fn(move |record: Record<String, String>, context| {
                    if seen.get(&record.key)?.as_ref() == Some(&record.value) {
                        return Ok(());
                    }
                    seen.put(&record.key, &record.value, record.timestamp)?;
                    context.forward(record)
                }))
            });
        news.to("out");
    });
    send(&mut driver, "in", "a:x@1 a:x@2 a:y@3");
    assert_eq!(texts(&mut driver, "out"), "a:x@10 a:y@30");
}

#[test]
fn records_are_repartitioned_only_where_keys_may_have_changed_and_state_follows() {
    let builder = StreamsBuilder::new();
    let all = builder.stream::<String, String>("in");
    let same = || from_fn(|record: Record<String, String>, context| context.forward(record));
    let rekeyed = all.select_key(|_, value| value.clone()).filter(|_, _| true);
    rekeyed.to("out");
    all.map_values(|value| value).group_by_key().count("values");
    all.process_values(&[], move |_| Ok(same()))
        .group_by_key()
        .count("fixed");
    all.process(&[], move |_| Ok(same()))
        .group_by_key()
        .count("processed");
    all.merge(&rekeyed).to_table("merged");
    rekeyed
        .repartition_into("by-hand", 3)
        .group_by_key()
        .count("after");
    let shared = rekeyed.group_by_key().named("shared");
    shared.count("one");
    shared.count("other").to_stream().group_by_key().count("third");
    let other = table(&builder, "other");
    _ = all.join_table(&other, "unneeded", |value, _| value);
    rekeyed
        .join_table(&other, "joined", |value, _| value)
        .to_table("joined-table");
    assert_eq!(
        repartition_topics(&builder),
        ["by-hand", "joined", "merged", "processed", "shared"]
    );
}

#[test]
fn null_keys_pass_a_repartition_and_are_counted_where_state_follows() {
    let mut driver = driver(|builder| {
        let all = builder.stream::<Option<String>, String>("in");
        all.repartition("all").to("out");
        all.group_by_key().count("direct").to_stream().to("direct");
        all.group_by(|key, _| key.clone()).count("moved");
        table(builder, "table").to_stream().to("updates");
    });
    send(&mut driver, "in", "null:x@1 a:y@2");
    send(&mut driver, "table", "null:x@1");
    assert_eq!(texts(&mut driver, "out"), "null:x@1 a:y@2");
    assert_eq!(received::<i64>(&mut driver, "direct"), "a:1@2");
    assert_eq!(texts(&mut driver, "test-moved-repartition"), "a:y@2");
    assert_eq!(
        (texts(&mut driver, "updates"), driver.dropped_records()),
        (String::new(), 3)
    );
}

#[test]
fn a_table_is_filtered_and_mapped_with_tombstones_for_what_it_leaves_out() {
    let mut driver = driver(|builder| {
        let short = table(builder, "in").filter_not(|_, value| value.len() > 1);
        let loud = short.map_values(|value| value.to_uppercase());
        loud.to_stream().to("view");
        loud.materialize("loud").to_stream().to("stored");
    });
    send_each(&mut driver, "in", "a:x@1 b:long@2 a:long@3 b:y@4 b:null@5 c:z@0");
    assert_eq!(
        texts(&mut driver, "view"),
        "a:X@1 b:null@2 a:null@3 b:Y@4 b:null@5 c:Z@0"
    );
    assert_eq!(
        texts(&mut driver, "stored"),
        "a:X@1 a:null@3 b:Y@4 b:null@5 c:Z@0"
    );
    let mut store = driver.store::<KeyValue<String, String>>("loud").unwrap();
    assert_eq!(store.get(&"c".to_owned()).unwrap().unwrap(), "Z");
}

#[test]
fn a_stream_becomes_a_table_in_which_nulls_delete() {
    let mut driver = driver(|builder| {
        let all = builder.stream::<String, Option<String>>("in");
        all.to_table_with_tombstones(uncached("each").without_changelog())
            .to_stream()
            .to("each");
        all.to_table("last")
            .map_values(Option::unwrap)
            .to_stream()
            .to("last");
    });
    send(&mut driver, "in", "a:x@5 b:y@2 a:z@3 b:null@4");
    assert_eq!(texts(&mut driver, "each"), "a:x@5 b:y@2 a:z@3 b:null@4");
    assert_eq!(texts(&mut driver, "last"), "a:z@3 b:null@4");
    assert_eq!(texts(&mut driver, "test-last-changelog"), "a:z@3 b:null@4");
    assert_eq!(texts(&mut driver, "test-each-changelog"), "");
}

#[test]
fn streams_of_two_builders_are_refused() {
    let builders = [StreamsBuilder::new(), StreamsBuilder::new()];
    let [one, other] = builders.each_ref().map(|builder| builder.stream::<(), ()>("in"));
    one.merge(&other).to("out");
    let error = TestDriver::new(&builders[0].build()).err().unwrap();
    assert!(error.to_string().contains("different builders"), "{error}");
}
