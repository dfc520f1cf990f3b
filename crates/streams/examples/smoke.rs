//! `smoke BOOTSTRAP classic|streams STATE_DIR`: what the driver of Kafka Streams' smoke test expects of an application.
//!
//! From the numbers in `data` come their echo; by key the least, the greatest, their sum and their count in windows of
//! days; final results of such windows and of hopping ones; joins of those tables; and a table of counts by count.
//! `cargo xtask smoke` verifies it with that driver.

use std::time::Duration;

use gracchus_streams::{
    Materialized, Result, Storable, Stream, Streams, StreamsBuilder, StreamsConfig, StreamsError, Suppressed,
    Table, TimeWindows, Topology, Windowed,
};

const DAY: Duration = Duration::from_secs(86_400);
/// The key of the records that the driver sends last, from the future, to close all windows.
const FLUSH: &str = "flush";

fn main() -> Result {
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_ansi(false)
        .init();
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [bootstrap, protocol, state_dir] = &arguments[..] else {
        return Err(StreamsError::application(
            "usage: smoke BOOTSTRAP classic|streams STATE_DIR",
        ));
    };
    let mut config = StreamsConfig::new("SmokeTest", bootstrap)
        .state_dir(state_dir)
        .threads(2)
        .standby_replicas(1)
        .with("processing.guarantee", "exactly_once_v2")?
        .with("group.protocol", protocol)?;
    if protocol == "classic" {
        config.set("session.timeout.ms", "10000")?;
    }
    Streams::run(&topology(), config)
}

fn topology() -> Topology {
    let builder = StreamsBuilder::new();
    let data = builder.stream::<String, i32>("data");
    without_flush(&data).to("echo");
    let by_key = data.filter(|_, number| *number != i32::MAX).group_by_key();

    let days = TimeWindows::tumbling(DAY).with_grace(Duration::from_secs(60));
    let least = by_key.windowed_by(days).reduce("least", i32::min);
    write_raw_and_final(&least, "min");
    write_without_windows(&least, "min");
    let seconds = TimeWindows::hopping(Duration::from_secs(2), Duration::from_secs(1));
    let seconds = by_key.windowed_by(seconds.with_grace(Duration::from_secs(30)));
    write_raw_and_final(&seconds.reduce("recent-sums", |sum, number| sum + number), "sws");

    let two_days = by_key.windowed_by(TimeWindows::tumbling(2 * DAY));
    write_without_windows(&two_days.reduce("greatest", i32::max), "max");
    let sums = two_days.aggregate("sums", || 0, |_, number, sum| sum + i64::from(number));
    write_without_windows(&sums, "sum");
    write_without_windows(&two_days.count("counts"), "cnt");

    let [min, max] = ["min", "max"].map(|topic| builder.table::<String, i32>(topic, topic));
    let [sum, count] = ["sum", "cnt"].map(|topic| builder.table::<String, i64>(topic, topic));
    max.join(&min, "spans", |max, min| max - min)
        .to_stream()
        .to("dif");
    let means = sum.join(&count, "means", |sum, count| sum as f64 / count as f64);
    means.to_stream().to("avg");
    count
        .group_by(|_, count| (count.to_string(), 1_i64))
        .count(Materialized::new("keys-by-count").in_memory())
        .to_stream()
        .to("tagg");
    builder.build()
}

fn without_flush<V: Storable>(stream: &Stream<String, V>) -> Stream<String, V> {
    stream.filter(|key, _| key != FLUSH)
}

fn write_without_windows<V: Storable>(table: &Table<Windowed<String>, V>, topic: &str) {
    without_flush(&table.to_stream().select_key(|key, _| key.key.clone())).to(topic);
}

/// Every update goes to `NAME-raw`, and the last of each window to `NAME-suppressed`, under keys as Java prints them.
fn write_raw_and_final(table: &Table<Windowed<String>, i32>, name: &str) {
    let last = table.suppress(format!("{name}-final"), Suppressed::until_window_closes());
    for (table, topic) in [
        (table, format!("{name}-raw")),
        (&last, format!("{name}-suppressed")),
    ] {
        table
            .to_stream()
            .filter(|key, _| key.key != FLUSH)
            .select_key(|Windowed { key, window }, _| format!("[{key}@{}/{}]", window.start, window.end))
            .to(topic);
    }
}
