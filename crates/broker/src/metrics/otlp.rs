//! Pushes metrics to a collector by OTLP over HTTP: this node's page in JSON, and those of clients in protobuf.

use std::sync::{Arc, Weak};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use http_body_util::Full;
use hyper::body::Bytes;
use hyper::client::conn::http1;
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::page::{Format, Page, attribute};
use super::{Metrics, fill};
use crate::config::CollectorConfig;
use crate::dispatch::Node;
use crate::network::LogLimit;
use crate::telemetry::Outbox;

/// A collector that takes longer is gone.
const PATIENCE: Duration = Duration::from_secs(10);

const JSON: &str = "application/json";
const PROTOBUF: &str = "application/x-protobuf";

/// Why a collector has not taken something.
#[derive(Debug, thiserror::Error)]
enum SendError {
    #[error(transparent)]
    Connect(#[from] std::io::Error),
    #[error(transparent)]
    Request(#[from] hyper::http::Error),
    #[error(transparent)]
    Http(#[from] hyper::Error),
    #[error("no answer within {PATIENCE:?}")]
    Silent,
    #[error("it answers {0}")]
    Refused(StatusCode),
}

/// Pushes for as long as the node lives.
pub(crate) async fn push(collector: CollectorConfig, node: Weak<Node>) {
    if let Some(outbox) = node.upgrade().and_then(|node| node.telemetry.outbox.clone()) {
        tokio::spawn(forward(collector.clone(), outbox));
    }
    let since = now();
    let mut turns = interval(collector.interval);
    turns.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut is_heard = true;
    loop {
        turns.tick().await;
        let Some(node) = node.upgrade() else { return };
        let text = document(&node, since).await;
        drop(node);
        match send(&collector, JSON, text.into()).await {
            Ok(()) if is_heard => {}
            Ok(()) => tracing::info!("the collector at {} takes metrics again", collector.address),
            // Told once, not each minute.
            Err(error) if is_heard => {
                tracing::warn!("the collector at {} takes no metrics: {error}", collector.address);
                is_heard = false;
                continue;
            }
            Err(_) => continue,
        }
        is_heard = true;
    }
}

/// Forwards what clients push, until the runtime ends.
async fn forward(collector: CollectorConfig, outbox: Arc<Outbox>) {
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
                "metrics of clients are dropped, the collector at {address} fails: {error}"
            );
        }
    };
    loop {
        let pushes = outbox.take().await;
        // In protobuf, messages one behind the other are one message with the resources of all.
        match send(&collector, PROTOBUF, pushes.concat().into()).await {
            // One client's nonsense must not cost the others their metrics.
            Err(SendError::Refused(StatusCode::BAD_REQUEST | StatusCode::PAYLOAD_TOO_LARGE))
                if pushes.len() > 1 =>
            {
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

async fn send(collector: &CollectorConfig, content_type: &str, body: Bytes) -> Result<(), SendError> {
    let posted = timeout(PATIENCE, post(collector, content_type, body)).await;
    match posted.map_err(|_| SendError::Silent)?? {
        status if status.is_success() => Ok(()),
        status => Err(SendError::Refused(status)),
    }
}

async fn post(collector: &CollectorConfig, content_type: &str, body: Bytes) -> Result<StatusCode, SendError> {
    let address = &collector.address;
    let stream = TcpStream::connect((&*address.host, address.port)).await?;
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let request = Request::builder()
        .method(Method::POST)
        .uri(&collector.path)
        .header(HOST, address.to_string())
        .header(CONTENT_TYPE, content_type)
        .body(Full::new(body))?;
    let mut answered = std::pin::pin!(sender.send_request(request));
    let answer = tokio::select! {
        answer = &mut answered => answer,
        // A collector may answer and hang up in one go.
        _ = connection => answered.await,
    };
    Ok(answer?.status())
}
