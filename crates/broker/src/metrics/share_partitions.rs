//! What share groups have of the partitions that this broker leads.

use std::sync::atomic::Ordering;

use share::{Figures, Verdict};

use super::page::Page;
use crate::share_partitions::SharePartitions;

/// A name, its help, and its value.
type Gauge = (&'static str, &'static str, fn(&Figures) -> i64);

const OF_EACH: [Gauge; 3] = [
    (
        "kafka_server_sharepartitionmetrics_inflightmessagecount",
        "Offsets from a share group's start offset to the last that it was given.",
        |figures| figures.in_flight,
    ),
    (
        "gracchus_share_records_acquired",
        "Records that members of a share group hold.",
        |figures| figures.acquired,
    ),
    (
        "gracchus_share_dead_letters_waiting",
        "Records that a share group has given up and its dead-letter topic has not taken: they hold the group back.",
        |figures| figures.dead_letters,
    ),
];

pub(super) fn write(page: &mut Page, all: &SharePartitions) {
    write_totals(page, all);
    let shares = all.figures();
    for (name, help, value) in OF_EACH {
        let mut family = page.gauges(name, help);
        for (group, log, figures) in &shares {
            let partition = log.topic_partition();
            let index = partition.partition.to_string();
            let labels = [
                ("group", &**group),
                ("topic", &*partition.topic),
                ("partition", &*index),
            ];
            family.add(&labels, value(figures));
        }
    }
}

fn write_totals(page: &mut Page, all: &SharePartitions) {
    let (sessions, partitions) = all.session_count();
    let name = "kafka_server_sharesessioncache_sharesessionscount";
    page.gauge(name, "Share sessions.", sessions);
    let name = "kafka_server_sharesessioncache_sharepartitionscount";
    page.gauge(name, "Partitions in share sessions.", partitions);
    page.counter(
        "kafka_server_sharesessioncache_sharesessionevictions_total",
        "Share sessions that ended with their connection.",
        &all.counts.disconnected,
    );
    page.counter(
        "kafka_server_sharepartitionmetrics_acquisitionlocktimeout_total",
        "Records whose locks ran out.",
        &all.counts.expired,
    );
    page.counter(
        "gracchus_share_dead_letters_total",
        "Records that were written to dead-letter topics.",
        &all.counts.letters,
    );
    let mut acknowledged = page.counters(
        "kafka_server_sharegroupmetrics_recordacknowledgements_total",
        "Records that members of share groups have acknowledged.",
    );
    for verdict in [Verdict::Accept, Verdict::Release, Verdict::Reject, Verdict::Renew] {
        if let Some(count) = all.counts.acknowledged.get(verdict as usize) {
            acknowledged.add(
                &[("acktype", &format!("{verdict:?}"))],
                count.load(Ordering::Relaxed),
            );
        }
    }
}
