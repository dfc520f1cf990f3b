//! Pushes metrics to a collector by OTLP over HTTP: this node's page in JSON, and those of clients in protobuf.

use std::sync::{Arc, Weak};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use broker_api::dispatch::Node;
use broker_api::telemetry::Outbox;
use broker_config::{Address, CollectorConfig};
use broker_runtime::log_limit::LogLimit;
use broker_runtime::metrics::Metrics;
use broker_runtime::metrics::page::{Format, Page, attribute};
use bytes::Bytes;
use http_client::{Client, Request};
use tokio::sync::oneshot;
use tokio::time::{MissedTickBehavior, interval};

use super::fill;

/// A collector that takes longer is gone.
const TIMEOUT: Duration = Duration::from_secs(10);

const JSON: &str = "application/json";
const PROTOBUF: &str = "application/x-protobuf";

/// Why a collector has not taken something.
#[derive(Debug, thiserror::Error)]
enum SendError {
    #[error("the sender thread failed: {0}")]
    Thread(#[from] std::io::Error),
    #[error(transparent)]
    Http(#[from] http_client::Error),
    #[error("HTTP status {0}")]
    Refused(u16),
}

struct Collector {
    address: Address,
    path: String,
    client: Client,
}

/// Pushes for as long as the node lives.
pub(crate) async fn push(config: CollectorConfig, node: Weak<Node>) {
    let client = match node.upgrade().and_then(|node| node.config.collector_client()) {
        Some(Ok(client)) => client,
        Some(Err(error)) => return tracing::error!("OTLP metrics export is disabled: {error}"),
        None => return,
    };
    let collector = Arc::new(Collector {
        address: config.address,
        path: config.path,
        client,
    });
    if let Some(outbox) = node.upgrade().and_then(|node| node.telemetry.outbox.clone()) {
        tokio::spawn(forward(collector.clone(), outbox));
    }
    let since = now();
    let mut turns = interval(config.interval);
    turns.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut is_heard = true;
    loop {
        turns.tick().await;
        let Some(node) = node.upgrade() else { return };
        let text = document(&node, since).await;
        drop(node);
        match send(&collector, JSON, text.into()).await {
            Ok(()) if is_heard => {}
            Ok(()) => tracing::info!("OTLP metrics export to {} recovered", collector.address),
            // Told once, not each minute.
            Err(error) if is_heard => {
                tracing::warn!("OTLP metrics export to {} failed: {error}", collector.address);
                is_heard = false;
                continue;
            }
            Err(_) => continue,
        }
        is_heard = true;
    }
}

/// Forwards what clients push, until the runtime ends.
async fn forward(collector: Arc<Collector>, outbox: Arc<Outbox>) {
    let failures = LogLimit::new();
    let count = |pushes: usize, sent: Result<(), SendError>| {
        let Err(error) = sent else {
            return Metrics::add(&outbox.forwarded, pushes as u64);
        };
        Metrics::add(&outbox.dropped, pushes as u64);
        if let Some(left_out) = failures.permit() {
            let address = &collector.address;
            tracing::warn!(
                left_out,
                "dropping client metrics: OTLP export to {address} failed: {error}"
            );
        }
    };
    loop {
        let pushes = outbox.take().await;
        // In protobuf, messages one behind the other are one message with the resources of all.
        match send(&collector, PROTOBUF, pushes.concat().into()).await {
            // One client's nonsense must not cost the others their metrics.
            Err(SendError::Refused(400 | 413)) if pushes.len() > 1 => {
                for push in pushes {
                    count(1, send(&collector, PROTOBUF, push).await);
                }
            }
            sent => count(pushes.len(), sent),
        }
    }
}

fn now() -> u128 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_nanos())
}

async fn document(node: &Arc<Node>, since: u128) -> String {
    let metrics = fill(node, Page::of(Format::Otlp { since, now: now() })).await;
    let mut resource = String::new();
    let instance = format!("{}/{}", node.cluster_id, node.config.node_id);
    for (key, value) in [
        ("service.name", "gracchus"),
        ("service.version", env!("CARGO_PKG_VERSION")),
        ("service.instance.id", &instance),
    ] {
        if !resource.is_empty() {
            resource.push(',');
        }
        // A text takes everything that is written to it.
        let _ = attribute(&mut resource, key, value);
    }
    format!(
        "{{\"resourceMetrics\":[{{\"resource\":{{\"attributes\":[{resource}]}},\
         \"scopeMetrics\":[{{\"scope\":{{\"name\":\"gracchus\"}},\"metrics\":[{metrics}]}}]}}]}}"
    )
}

async fn send(collector: &Arc<Collector>, content_type: &'static str, body: Bytes) -> Result<(), SendError> {
    let (collector, (done, response)) = (collector.clone(), oneshot::channel());
    // Not `spawn_blocking`: a node that shuts down would wait for a collector that hangs.
    std::thread::Builder::new()
        .name("otlp".to_owned())
        .spawn(move || {
            let request = Request {
                method: "POST",
                target: &collector.path,
                body: Some((content_type, &body)),
                timeout: TIMEOUT,
            };
            let _ = done.send(collector.client.send(&request));
        })?;
    match response.await.map_err(std::io::Error::other)??.status {
        200..300 => Ok(()),
        status => Err(SendError::Refused(status)),
    }
}
