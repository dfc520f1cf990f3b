//! The rows of `docs/performance.md`, and that page.

use std::fmt::Write as _;

use super::report::short;
use super::results::Results;
use super::subject::Subject;

use Subject::{
    GracchusDurable as Durable, GracchusPagecache as PageCache, Kafka, PreviousDurable as Previous,
};

pub(super) const BROKERS: [Subject; 4] = [Durable, PageCache, Previous, Kafka];

const TEXT: &str = include_str!("compare.md");

/// A produce workload: its row on one node, its row on three, and its name on the page. Default producers come first.
const PRODUCERS: [(&str, &str, &str); 8] = [
    (
        "java-defaults",
        "three-java-defaults",
        "Java's producer with its defaults, 200 B",
    ),
    (
        "produce-idempotent",
        "three-idempotent",
        "librdkafka with idempotence, 1 KiB",
    ),
    (
        "produce-one-record",
        "three-one-record",
        "The same with one record of 200 B per request",
    ),
    ("produce-200-all", "three-200-all", "Pipelined, 200 B"),
    ("produce-1k-all", "three-1k-all", "Pipelined, 1 KiB"),
    (
        "produce-seed-16k",
        "three-seed-16k",
        "Pipelined, 200 B, one partition, 16 KiB batches",
    ),
    (
        "produce-keyed-100",
        "three-keyed-100",
        "Pipelined, 200 B by key, 100 partitions, 16 KiB batches",
    ),
    (
        "produce-6g",
        "three-6g",
        "Pipelined, 1 KiB, 256 KiB batches, 6 GB written",
    ),
];
const CONSUMERS: [(&str, &str); 4] = [
    ("produce-1k-all", "A backlog that was just produced"),
    ("tail-1", "One consumer at the tail"),
    ("tail-10", "Ten consumers at the tail, together"),
    ("consume-cold", "A backlog on disk"),
];
const LATENCY: &str = "latency-1000";
const FAILOVER: &str = "failover";
const DISK: &str = "disk";
const PEAK: &str = "peak resident MB";

/// A line of a table: its name, the row and the figure.
type Line<'a> = (&'a str, &'a str, &'a str);

/// Whether the page has a row.
pub(super) fn has_row(name: &str) -> bool {
    PRODUCERS
        .iter()
        .any(|(one, three, _)| [*one, *three].contains(&name))
        || CONSUMERS.iter().any(|(row, _)| *row == name)
        || [LATENCY, FAILOVER, DISK].contains(&name)
}

/// Whether the build given by `--previous` can take a row. Others may need what it lacks.
pub(super) fn suits_previous(name: &str) -> bool {
    has_row(name) && ![FAILOVER, DISK].contains(&name)
}

/// Whether the page has a cell. With all of them the run would exceed half an hour.
pub(super) fn has_cell(row: &str, broker: Subject) -> bool {
    let is_consumed = CONSUMERS.iter().any(|(name, _)| *name == row);
    let is_produced = PRODUCERS
        .iter()
        .any(|(one, three, _)| [*one, *three].contains(&row));
    match broker {
        Kafka => has_row(row) && row != "produce-6g",
        PageCache => is_produced,
        Previous => is_consumed || row == "produce-keyed-100",
        Subject::PreviousPagecache => is_produced && !row.ends_with("-6g"),
        _ => has_row(row),
    }
}

/// The page. `previous` is what `--previous` named.
pub(super) fn page(results: &Results, previous: Option<&str>) -> String {
    let one = |figure| PRODUCERS.map(|(row, _, name)| (name, row, figure)).to_vec();
    let three = |figure| PRODUCERS.map(|(_, row, name)| (name, row, figure)).to_vec();
    let consume = |figure| CONSUMERS.map(|(row, name)| (name, row, figure)).to_vec();
    let latencies = [
        ("Acknowledgement p50", LATENCY, "ack p50 ms"),
        ("Acknowledgement p99", LATENCY, "ack p99 ms"),
        ("End to end p50", LATENCY, "end to end p50 ms"),
        ("End to end p99", LATENCY, "end to end p99 ms"),
    ];
    let pauses = [
        ("Median", FAILOVER, "pause s"),
        (
            "Median when the node was the active controller",
            FAILOVER,
            "pause s, active controller",
        ),
        ("Longest of a repetition", FAILOVER, "longest pause s"),
    ];
    let tables = [
        ("{one}", "MB/s", one("MB/s")),
        (
            "{one cpu}",
            "Broker CPU s per million records",
            one("broker CPU s per million"),
        ),
        ("{three}", "MB/s", three("MB/s")),
        (
            "{three cpu}",
            "Broker CPU s per million records",
            three("broker CPU s per million"),
        ),
        ("{consume}", "MB/s", consume("consume MB/s")),
        (
            "{consume cpu}",
            "Broker CPU s per GB read",
            consume("consume broker CPU s per GB"),
        ),
        ("{latency}", "Milliseconds", latencies.to_vec()),
        ("{failover}", "Seconds", pauses.to_vec()),
    ];
    let text = template(previous)
        .replace("{setup}", &setup(results))
        .replace("{memory}", &memory(results))
        .replace("{disk}", &disk(results));
    tables.iter().fold(text, |text, (place, unit, lines)| {
        text.replace(place, &table(results, unit, lines))
    })
}

fn template(previous: Option<&str>) -> String {
    const NAME: &str = "{previous}";
    if let Some(name) = previous {
        return TEXT.replace(NAME, name);
    }
    let text = TEXT.replace(&format!(" --previous {NAME}"), "");
    let lines = text.split_inclusive('\n');
    lines.filter(|line| !line.contains(NAME)).collect()
}

/// Each broker's highest peak over all rows: a resumed run gives the last ones a fresh broker.
fn memory(results: &Results) -> String {
    let lines = [
        ("One node", "one", PEAK),
        ("The largest of three nodes", "three", PEAK),
    ];
    let mut highest = Results::default();
    for (row, cells) in results.rows.iter().filter(|(row, _)| has_row(row)) {
        let nodes = if row.starts_with("three-") { "three" } else { "one" };
        for (broker, cell) in cells {
            let known = highest.median(nodes, *broker, PEAK).unwrap_or(0.0);
            if let Some(peak) = cell.figures.get(PEAK).filter(|it| it.median > known) {
                let cell = highest
                    .rows
                    .entry(nodes.to_owned())
                    .or_default()
                    .entry(*broker)
                    .or_default();
                cell.figures.insert(PEAK.to_owned(), peak.clone());
            }
        }
    }
    table(&highest, "Peak resident MiB", &lines)
}

fn setup(results: &Results) -> String {
    let lines = results.machine.iter().filter(|(name, _)| *name != "Tansu");
    let lines = lines.map(|(name, value)| format!("\n| {name} | {value} |"));
    lines.fold("| | |\n| --- | --- |".to_owned(), |table, line| table + &line)
}

fn disk(results: &Results) -> String {
    let cell = results.rows.get(DISK).and_then(|cells| cells.get(&Durable));
    let figures = cell.into_iter().flat_map(|cell| cell.figures.keys());
    let lines = figures.map(|figure| format!("\n| {figure} | {} |", entry(results, (DISK, figure), Durable)));
    lines.fold("| | |\n| --- | ---: |".to_owned(), |table, line| table + &line)
}

/// A column for each broker that has a figure, then the default mode's ratio to each of the others.
fn table(results: &Results, unit: &str, lines: &[Line<'_>]) -> String {
    let has_figures = |broker: &Subject| {
        lines
            .iter()
            .any(|(_, row, figure)| results.median(row, *broker, figure).is_some())
    };
    let brokers: Vec<Subject> = BROKERS.into_iter().filter(has_figures).collect();
    let bases = || brokers.iter().copied().filter(|broker| *broker != Durable);
    let heads = brokers.iter().map(|it| column(*it).to_owned());
    let heads: Vec<String> = heads
        .chain(bases().map(|it| format!("Gracchus ÷ {}", column(it))))
        .collect();
    let mut table = format!(
        "| {unit} | {} |\n| --- |{}",
        heads.join(" | "),
        " ---: |".repeat(heads.len())
    );
    for (name, row, figure) in lines {
        let ratio = |base| {
            results
                .ratio(row, figure, Durable, base)
                .map_or(String::new(), |it| format!("{it:.2}"))
        };
        let cells = brokers
            .iter()
            .map(|broker| entry(results, (row, figure), *broker));
        let cells: Vec<String> = cells.chain(bases().map(ratio)).collect();
        // Writing to a string cannot fail.
        let _ = write!(table, "\n| {name} | {} |", cells.join(" | "));
    }
    table
}

fn column(broker: Subject) -> &'static str {
    match broker {
        PageCache => "Page cache",
        Previous => "Previous",
        Kafka => "Kafka",
        _ => "Gracchus",
    }
}

/// The median and the range.
fn entry(results: &Results, (row, figure): (&str, &str), broker: Subject) -> String {
    let spread = results
        .rows
        .get(row)
        .and_then(|cells| cells.get(&broker)?.figures.get(figure));
    spread.map_or(String::new(), |it| {
        format!("{} ({}–{})", short(it.median), short(it.min), short(it.max))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::ledger::Sample;
    use crate::bench::results::collect;
    use crate::bench::rows::ROWS;
    use crate::bench::session::named;

    #[test]
    fn every_row_of_the_page_exists() {
        let count = ROWS.iter().filter(|row| has_row(row.name)).count();
        // One row is both a producer and a consumer.
        assert_eq!(count, 2 * PRODUCERS.len() + CONSUMERS.len() - 1 + 3);
    }

    #[test]
    fn peak_memory_is_that_of_the_highest_row() {
        let peaks = [("produce-6g", 120.0), ("consume-cold", 40.0)];
        let samples = peaks.map(|(row, peak)| Sample::new(row, Durable, 1, Ok((named([(PEAK, peak)]), 0.0))));
        let page = page(&collect(&samples), None);
        assert!(page.contains("| One node | 120 (120–120) |"), "{page}");
    }

    #[test]
    fn a_run_without_an_earlier_build_does_not_mention_one() {
        let page = page(&Results::default(), None);
        assert!(page.contains("$ cargo xtask bench --compare\n"), "{page}");
        assert!(!page.to_lowercase().contains("previous"), "{page}");
    }

    #[test]
    fn a_table_has_medians_ranges_and_ratios_of_the_brokers_that_ran() {
        let samples = [
            (Durable, 1, 90.0),
            (Durable, 2, 300.0),
            (Durable, 3, 100.0),
            (Kafka, 1, 50.0),
        ];
        let samples = samples.map(|(broker, repetition, rate)| {
            Sample::new(
                "java-defaults",
                broker,
                repetition,
                Ok((named([("MB/s", rate)]), 0.0)),
            )
        });
        let page = page(&collect(&samples), Some("1a2b"));
        assert!(page.contains("--previous 1a2b\n"), "{page}");
        assert!(
            page.contains("| MB/s | Gracchus | Kafka | Gracchus ÷ Kafka |"),
            "{page}"
        );
        assert!(
            page.contains("200 B | 100 (90.0–300) | 50.0 (50.0–50.0) | 2.00 |"),
            "{page}"
        );
        assert!(!page.contains('{'), "{page}");
    }
}
