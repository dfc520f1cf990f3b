//! `/api/sql`: whether there is an engine, and a query's result as server-sent events.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{DefaultBodyLimit, State};
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::get;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, timeout_at};
use web::{Refusal, User};

use super::{Engine, Event, Limits, Query};
use crate::messages::{Asked, Events, Source, check_still_valid};

struct Sql {
    engine: Engine,
    source: Source,
    time: Duration,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Wanted {
    sql: String,
}

/// `/api/sql`. A query is ended after `time`.
pub fn router(engine: Engine, source: Source, time: Duration) -> Router {
    Router::new()
        .route("/api/sql", get(offer).post(run))
        .layer(DefaultBodyLimit::max(512 << 10))
        .with_state(Arc::new(Sql { engine, source, time }))
}

async fn offer(State(sql): State<Arc<Sql>>, user: User) -> Json<Value> {
    let missing = sql.engine.find().err().map(|it| it.message);
    Json(json!({
        "installed": missing.is_none(),
        "bootstrap_option": views::bootstrap_option(user.client()),
        "advice": missing,
        "rows": Limits::default().rows,
        "seconds": sql.time.as_secs(),
    }))
}

async fn run(
    State(sql): State<Arc<Sql>>,
    user: User,
    Asked(wanted): Asked<Wanted>,
) -> Result<Response, Refusal> {
    let (time, end) = (sql.time, Instant::now() + sql.time);
    let late = move |_| {
        let message = format!(
            "query timed out after {} s; narrow it by timestamp, partition or offset, or use `gracchus sql`",
            time.as_secs()
        );
        Refusal::new(StatusCode::GATEWAY_TIMEOUT, message)
    };
    let starting = Query::start(
        &sql.engine,
        sql.source.clone(),
        user.clone(),
        &wanted.sql,
        Limits::default(),
    );
    let query = timeout_at(end, starting).await.map_err(late)??;
    let (events, response) = Events::open();
    let telling = Box::pin(tell(query, user, events.clone()));
    events.feed(async move { timeout_at(end, telling).await.map_err(late)? });
    Ok(response)
}

async fn tell(mut query: Query, user: User, events: Events) -> Result<(), Refusal> {
    let (progress, is_cut) = loop {
        let event = query.next().await?;
        check_still_valid(&user).await?;
        match event {
            Event::Columns(names) => events.send("columns", &names).await,
            Event::Rows(rows) => events.send("rows", &rows).await,
            Event::Progress(progress) => events.offer("progress", &progress),
            Event::Warning(warning) => events.send("warning", &warning).await,
            Event::Done(progress) => break (progress, false),
            Event::Cut(progress) => break (progress, true),
        }
    };
    // Who hears of the end may begin the next.
    drop(query);
    events
        .send("done", &json!({"read": progress.read, "cut": is_cut}))
        .await;
    Ok(())
}
