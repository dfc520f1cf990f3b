//! `counter BOOTSTRAP NAME classic|streams STATE_DIR`: the processor API with exactly once.
//!
//! Each number of `NAME-in` gets a key, goes through a repartition topic, and comes to `NAME-out` as `NUMBER KEY COUNT`:
//! `COUNT` is its ordinal for that key. `cargo xtask exactly-once` kills it, also beside its twin on Kafka
//! Streams.

use gracchus_streams::{
    KeyValue, Materialized, Record, Result, Streams, StreamsBuilder, StreamsConfig, StreamsError, from_fn,
};

const KEYS: u64 = 23;

fn main() -> Result {
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_ansi(false)
        .init();
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [bootstrap, name, protocol, state_dir] = &arguments[..] else {
        return Err(StreamsError::application(
            "usage: counter BOOTSTRAP NAME classic|streams STATE_DIR",
        ));
    };
    let builder = StreamsBuilder::new();
    // Compacted within a run, with aborted records in it.
    let counts = Materialized::new("counts")
        .with_changelog_config("segment.ms", "20000")
        .with_changelog_config("min.cleanable.dirty.ratio", "0.01");
    let counts = builder.add_store(counts, KeyValue::<String, i64>::new());
    builder
        .stream::<(), String>(format!("{name}-in"))
        .select_key(|(), number| format!("k{}", number.parse::<u64>().unwrap_or(0) % KEYS))
        .repartition("by-key")
        .process_values(&[counts.id()], move |setup| {
            let mut counts = setup.store(&counts)?;
            Ok(from_fn(move |record: Record<String, String>, context| {
                let count = counts.get(&record.key)?.unwrap_or(0) + 1;
                counts.put(&record.key, &count, record.timestamp)?;
                let value = format!("{} {} {count}", record.value, record.key);
                println!("{value}");
                context.forward(Record { value, ..record })
            }))
        })
        .to(format!("{name}-out"));
    let mut config = StreamsConfig::new(name, bootstrap)
        .state_dir(state_dir)
        .replication_factor(3)
        .with("processing.guarantee", "exactly_once_v2")?
        .with("group.protocol", protocol)?
        // Long enough for a kill to find a transaction open.
        .with("commit.interval.ms", "1000")?;
    if protocol == "classic" {
        config.set("session.timeout.ms", "10000")?;
    }
    Streams::run(&builder.build(), config)
}
