//! The records of topics: read, decoded, masked, filtered, written and copied, always in the name of who asks.
//!
//! [`Source`] and [`Reader`] need no HTTP. Whatever leaves them has passed the masks; bytes that have not stay in here.

mod browse;
mod copy;
mod draft;
mod export;
mod filter;
mod http;
mod masks;
mod origin;
mod produce;
mod reader;
mod record;
mod scan;
mod spans;
mod tail;
mod types;
mod writer;

use std::time::Instant;

use axum::Router;
use axum::routing::{get, post};
use registry::Registry;
use tokio::sync::Semaphore;
use web::Refusal;

pub use self::filter::Filter;
pub(crate) use self::http::{Asked, Events, check_still_valid, check_topic};
pub use self::masks::{Masks, STARS};
pub use self::reader::{Reader, Reading, Source};
pub(crate) use self::record::hex;
pub use self::record::{Decoder, Header, Part, Record};
pub use self::spans::{Bound, spans};
pub use self::types::{Format, Span};
pub(crate) use self::writer::curl_login;
use crate::bounds::{Queues, count_answer};

/// All that is under `/api/messages/`. `masks` are written as in `console.masks`.
pub fn router(registry: Registry, masks: &[String]) -> Router {
    Router::new()
        .route("/api/messages/{topic}", get(browse::page).post(browse::page))
        .route(
            "/api/messages/{topic}/search",
            get(browse::search).post(browse::search),
        )
        .route("/api/messages/{topic}/tail", get(tail::tail).post(tail::tail))
        .route(
            "/api/messages/{topic}/extent",
            get(browse::extent).post(browse::extent),
        )
        .route("/api/messages/{topic}/rows", get(browse::rows).post(browse::rows))
        .route("/api/messages/{topic}/export", get(export::export))
        .route(
            "/api/messages/{topic}/at/{partition}/{offset}",
            get(export::detail),
        )
        .route(
            "/api/messages/{topic}/at/{partition}/{offset}/{part}",
            get(export::download),
        )
        .route("/api/messages/{topic}/subjects", get(produce::subjects))
        .route("/api/messages/{topic}/produce/plan", post(produce::plan))
        .route("/api/messages/{topic}/copy/plan", post(copy::plan))
        .route_layer(axum::middleware::from_fn(count_answer))
        .route("/api/messages/{topic}/produce", post(produce::apply))
        .route("/api/messages/{topic}/copy", post(copy::apply))
        .layer(axum::extract::DefaultBodyLimit::max(4 << 20))
        .with_state(Source::new(registry, masks))
}

/// Runs [`web::aside`], one at a time, and rests as long as it took: all filters together get half a core at most.
/// Users take turns, however many filters each has.
async fn paced<T: Send + 'static>(
    user: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Refusal> {
    static TURN: Semaphore = Semaphore::const_new(1);
    static QUEUES: Queues = Queues::of(1);
    let turn = (QUEUES.turn(user).await, TURN.acquire().await);
    let runtime = tokio::runtime::Handle::current();
    // The turn goes with the work: a caller that gives up does not pass it on early.
    web::aside(move || {
        let began = Instant::now();
        let outcome = work();
        let took = began.elapsed();
        runtime.spawn(async move {
            tokio::time::sleep(took).await;
            drop(turn);
        });
        outcome
    })
    .await
}
