//! Partitions that move, and how fast.

use broker_api::dispatch::Node;
use broker_runtime::metrics::page::Page;

pub(super) fn write(page: &mut Page, node: &Node) {
    let (image, me) = (node.metadata.image(), Some(node.config.node_id));
    page.gauge(
        "kafka_server_replicamanager_reassigningpartitions",
        "Partitions led by this broker that are being reassigned.",
        image.topics.moving().filter(|(_, _, it)| it.leader == me).count(),
    );
    let throttles = node.replicas().throttles();
    let both = [&throttles.incoming, &throttles.outgoing].map(|it| ([("direction", it.name)], it.figures()));
    let mut copied = page.counters(
        "gracchus_reassignment_bytes_total",
        "Bytes that this broker fetched or sent for adding or throttled replicas.",
    );
    for (labels, figures) in &both {
        copied.add(labels, figures.copied_bytes);
    }
    let mut rates = page.gauges(
        "gracchus_reassignment_limit_bytes_per_second",
        "The current throttle for replicas added by reassignments; 0 if they are not throttled.",
    );
    for (labels, figures) in &both {
        rates.add(labels, figures.rate.unwrap_or(0));
    }
    let mut outrun = page.gauges(
        "gracchus_reassignment_outrun",
        "1 while reassigning partitions are written faster than reassignment.max.bytes.per.second.",
    );
    for (labels, figures) in &both {
        outrun.add(labels, u8::from(figures.is_outrun));
    }
}
