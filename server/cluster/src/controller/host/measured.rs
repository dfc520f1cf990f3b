//! Measures what each call into the quorum does to the metadata log. The quorum itself has no clock for that.

use std::time::Instant;

use broker_runtime::metrics::Metrics;
use quorum::raft::{Body, Input};
use quorum_controller::{Broken, Happening, QuorumController};

use crate::controller::quorum_ms;

/// Runs `call`, and records what the leader has appended and committed in it.
pub(super) fn call<T>(
    node: &mut QuorumController,
    metrics: &Metrics,
    call: impl FnOnce(&mut QuorumController) -> T,
) -> T {
    let (start, began) = (node.log_end(), Instant::now());
    let result = call(node);
    let (end, mut log) = (node.log_end(), metrics.raft.log.lock());
    if node.raft().is_leader() {
        if end > start {
            log.appended(end.0.abs_diff(start.0), end, began);
        }
        log.committed(node.raft().high_watermark(), Instant::now());
    } else {
        log.forget_uncommitted();
    }
    result
}

/// Takes a step, and also records what a follower has fetched in it.
pub(super) fn step(
    node: &mut QuorumController,
    metrics: &Metrics,
    input: Input,
) -> Result<Vec<Happening>, Broken> {
    // A snapshot moves the log end offset too, without any fetched record.
    let has_records = matches!(&input, Input::Response(_, it) if matches!(it.body, Body::Records { .. }));
    let start = node.log_end();
    let stepped = call(node, metrics, |node| node.step(quorum_ms(), input));
    if has_records && node.log_end() > start && !node.raft().is_leader() {
        let records = node.log_end().0.abs_diff(start.0);
        metrics.raft.log.lock().fetched(records, Instant::now());
    }
    stepped
}
