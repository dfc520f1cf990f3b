//! The DSL without windows, under the test driver.

mod aggregations;
mod joins;
mod model;
mod streams;

use std::fmt::Display;

use gracchus_streams::{Decode, Materialized, Record, StreamsBuilder, Table, TestDriver};

fn driver(build: impl FnOnce(&StreamsBuilder)) -> TestDriver {
    let builder = StreamsBuilder::new();
    build(&builder);
    TestDriver::new(&builder.build()).unwrap()
}

fn table(builder: &StreamsBuilder, topic: &str) -> Table<String, String> {
    builder.table(topic, format!("{topic}-store"))
}

fn uncached(name: &str) -> Materialized {
    Materialized::new(name).without_caching()
}

/// Sends records such as `a:x@1 b:null@2`, with one commit behind them all.
fn send(driver: &mut TestDriver, topic: &str, records: &str) {
    let records = records.split_whitespace().map(|record| {
        let (record, timestamp) = record.split_once('@').unwrap();
        let (key, value) = record.split_once(':').unwrap();
        let [key, value] = [key, value].map(|text| (text != "null").then_some(text));
        Record::new(key, value, timestamp.parse().unwrap())
    });
    driver.send_all(topic, records).unwrap();
}

/// The same with a commit behind each.
fn send_each(driver: &mut TestDriver, topic: &str, records: &str) {
    for record in records.split_whitespace() {
        send(driver, topic, record);
    }
}

/// What was written to a topic, in the same form.
fn received<V: Decode + Display>(driver: &mut TestDriver, topic: &str) -> String {
    let records = driver
        .receive_records::<Option<String>, Option<V>>(topic)
        .unwrap();
    let shown = |it: Record<_, _>| format!("{}:{}@{}", or_null(it.key), or_null(it.value), it.timestamp);
    records.into_iter().map(shown).collect::<Vec<_>>().join(" ")
}

fn texts(driver: &mut TestDriver, topic: &str) -> String {
    received::<String>(driver, topic)
}

fn or_null(value: Option<impl Display>) -> String {
    value.map_or("null".to_owned(), |value| value.to_string())
}

/// The repartition topics of a topology.
fn repartition_topics(builder: &StreamsBuilder) -> Vec<String> {
    let text = builder.build().describe().unwrap();
    let name = |line: &str| {
        Some(
            line.split_once("(topic: ")?
                .1
                .strip_suffix("-repartition)")?
                .to_owned(),
        )
    };
    let mut names: Vec<String> = text.lines().filter_map(name).collect();
    names.sort();
    names
}
