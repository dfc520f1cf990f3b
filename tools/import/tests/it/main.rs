//! The report of znodes that Apache Kafka 3.9.1 has written, and what an import makes of it on a real node.
//!
//! `kafka-3.9.1.tsv` is a part of the `znodes.tsv` that `cargo xtask import` leaves. ZooKeeper and the copy are that campaign's.

mod making;
mod reading;

use import::{Report, Znodes};

/// Of that cluster, with these znodes added or replaced.
fn report_with(others: &[(&str, &str)]) -> Report {
    let lines = include_str!("kafka-3.9.1.tsv").lines();
    let written = lines.map(|line| line.split_once('\t').unwrap_or((line, "")));
    let all = written.chain(others.iter().copied());
    Report::of(&Znodes {
        data: all.map(|(path, data)| (path.to_owned(), data.into())).collect(),
        unreadable: Vec::new(),
    })
}
