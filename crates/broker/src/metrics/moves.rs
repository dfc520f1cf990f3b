//! Partitions that move, and how fast.

use super::page::Page;
use crate::dispatch::Node;

pub(super) fn write(page: &mut Page, node: &Node) {
    let (image, me) = (node.metadata.image(), Some(node.config.node_id));
    page.gauge(
        "kafka_server_replicamanager_reassigningpartitions",
        "Partitions led here that a reassignment is under way for.",
        image.topics.moving().filter(|(_, _, it)| it.leader == me).count(),
    );
    let throttles = node.replicas().throttles();
    let both = [&throttles.incoming, &throttles.outgoing].map(|it| ([("direction", it.name)], it.figures()));
    let mut copied = page.counters(
        "gracchus_reassignment_bytes_total",
        "Bytes that this broker has fetched or sent for replicas that are added or throttled.",
    );
    for (labels, figures) in &both {
        copied.add(labels, figures.copied_bytes);
    }
    let mut rates = page.gauges(
        "gracchus_reassignment_limit_bytes_per_second",
        "What replicas that are added may copy now; 0 while nothing holds them back.",
    );
    for (labels, figures) in &both {
        rates.add(labels, figures.rate.unwrap_or(0));
    }
    let mut outrun = page.gauges(
        "gracchus_reassignment_outrun",
        "1 while partitions that move are written faster than reassignment.max.bytes.per.second.",
    );
    for (labels, figures) in &both {
        outrun.add(labels, u8::from(figures.is_outrun));
    }
}
