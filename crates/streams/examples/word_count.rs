//! Counts the words of the topic `lines` into `word-counts`, until Ctrl-C. Both topics have to exist.

use gracchus_streams::{Result, Streams, StreamsBuilder, StreamsConfig};

fn main() -> Result {
    let builder = StreamsBuilder::new();
    builder
        .stream::<(), String>("lines")
        .flat_map_values(|line| line.split_whitespace().map(str::to_lowercase).collect::<Vec<_>>())
        .group_by(|_, word| word.clone())
        .count("counts")
        .to_stream()
        .to("word-counts");
    let config = StreamsConfig::new("word-count", "localhost:9092").with("commit.interval.ms", "1000")?;
    Streams::run(&builder.build(), config)
}
