//! What share groups have of the partitions that this broker leads.

use std::sync::atomic::Ordering;

use broker_coordinators::share_partitions::SharePartitions;
use broker_runtime::metrics::page::Page;
use share::{Figures, Verdict};

/// A name, its help, and its value.
type Gauge = (&'static str, &'static str, fn(&Figures) -> i64);

const OF_EACH: [Gauge; 3] = [
    (
        "kafka_server_sharepartitionmetrics_inflightmessagecount",
        "In-flight records: the offsets from the share partition's start offset to the last one delivered.",
        |figures| figures.in_flight,
    ),
    (
        "gracchus_share_records_acquired",
        "Records currently acquired by members of the share group.",
        |figures| figures.acquired,
    ),
    (
        "gracchus_share_dead_letters_waiting",
        "Records waiting to be written to the dead-letter topic. They keep the share partition's start \
         offset from advancing.",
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
        "Share sessions evicted because their connection closed.",
        &all.counts.disconnected,
    );
    page.counter(
        "kafka_server_sharepartitionmetrics_acquisitionlocktimeout_total",
        "Records whose acquisition lock expired.",
        &all.counts.expired,
    );
    page.counter(
        "gracchus_share_dead_letters_total",
        "Records written to dead-letter topics.",
        &all.counts.letters,
    );
    let mut acknowledged = page.counters(
        "kafka_server_sharegroupmetrics_recordacknowledgements_total",
        "Records acknowledged by members of share groups.",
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
