//! A word count or a windowed join, written as a user would: ours in `cargo xtask bench streams`.
//!
//! `bench WORK BOOTSTRAP STATE_DIR THREADS GUARANTEE COMMIT_MS` starts an application for each line `APPLICATION STEM`
//! of its input, and closes it at the next line; `bench/README.md` explains both.

use std::error::Error;
use std::sync::{Arc, Once};
use std::time::Duration;

use gracchus_streams::{JoinWindows, State, Streams, StreamsBuilder, StreamsConfig, Topology};

/// Keys and values are owned and short-lived, which suits it better than the system's.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// So often it looks whether the application has failed.
const LOOK_EVERY: Duration = Duration::from_millis(200);

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [work, bootstrap, state_dir, threads, guarantee, commit_ms] = arguments.as_slice() else {
        return Err("bench WORK BOOTSTRAP STATE_DIR THREADS GUARANTEE COMMIT_MS".into());
    };
    let next_line = || std::io::stdin().lines().next();
    while let Some(line) = next_line() {
        let line = line?;
        let (application, stem) = line.split_once(' ').ok_or("expected a line APPLICATION STEM")?;
        let config = StreamsConfig::new(application, bootstrap)
            .with("state.dir", state_dir)?
            .with("num.stream.threads", threads)?
            .with("processing.guarantee", guarantee)?
            .with("commit.interval.ms", commit_ms)?;
        let streams = Streams::start(&topology(work, application, stem)?, config)?;
        let told_to_end = std::thread::spawn(next_line);
        while !told_to_end.is_finished() && streams.state() != State::Failed {
            std::thread::sleep(LOOK_EVERY);
        }
        streams.close()?;
        println!(r#"{{"ended": true}}"#);
    }
    Ok(())
}

fn topology(work: &str, application: &str, stem: &str) -> Result<Topology, Box<dyn Error>> {
    let (builder, begun) = (StreamsBuilder::new(), Arc::new(Once::new()));
    let source = |ending: &str| {
        let begun = begun.clone();
        let stream = builder.stream::<String, String>(format!("{stem}-{ending}"));
        stream.peek(move |_, _| begun.call_once(|| println!(r#"{{"begun": true}}"#)))
    };
    let results = format!("{application}-results");
    match work {
        "word-count" => source("lines")
            .flat_map_values(|line| line.split(' ').map(str::to_owned).collect::<Vec<_>>())
            .group_by(|_, word| word.clone())
            .count("counts")
            .to_stream()
            .to(results),
        "join" => {
            let windows = JoinWindows::of(Duration::from_secs(10)).with_grace(Duration::from_secs(60));
            let join = |left: &String, right: &String| [left.as_str(), right].concat();
            source("left")
                .join(&source("right"), "pairs", windows, join)
                .to(results);
        }
        _ => return Err("WORK must be word-count or join".into()),
    }
    Ok(builder.build())
}
