//! What the handlers share: reading what is wanted, and answering piece by piece.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{FromRequest, Query, Request};
use axum::http::Method;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use client::{Bytes, IsolationLevel};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::mpsc;
use web::{Refusal, User};

use super::filter::Filter;
use super::origin::is_topic;
use super::reader::{Reader, Reading, Source};
use super::spans::{Bound, from_cursor, spans};
use super::types::{Order, Span, Wanted};

/// The most partitions or places that are named.
const NAMED: usize = 100_000;
/// The most fields that a row has.
const COLUMNS: usize = 8;

/// The query of a GET or the JSON of a POST, with a mistake in it refused like any other.
pub(crate) struct Asked<T>(pub(crate) T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for Asked<T> {
    type Rejection = Refusal;

    async fn from_request(request: Request, state: &S) -> Result<Asked<T>, Refusal> {
        if request.method() != Method::POST {
            let query = Query::try_from_uri(request.uri()).map(|Query(it)| Asked(it));
            return query.map_err(|error| Refusal::bad_request(error.body_text()));
        }
        web::json::check_content_type(request.headers())?;
        let body = Bytes::from_request(request, state).await;
        let body = body.map_err(|error| Refusal::new(error.status(), error.body_text()))?;
        web::json::parse("the request", &web::json::decode(&body)?).map(Asked)
    }
}

pub(crate) fn check_topic(name: &str) -> Result<(), Refusal> {
    let wrong =
        || Refusal::bad_request("invalid topic name: use up to 249 letters, digits, `.`, `_` and `-`");
    is_topic(name).then_some(()).ok_or_else(wrong)
}

impl Wanted {
    /// A reader that is aimed at nothing yet, and the spans that are wanted.
    pub(super) async fn open(
        &self,
        source: &Source,
        user: &User,
        topic: &str,
    ) -> Result<(Reader, Vec<Span>), Refusal> {
        let reader = self
            .reader(source, user, topic, Duration::from_millis(10))
            .await?;
        let log = reader.scan.log();
        let mut spans = match &self.cursor {
            Some(cursor) => from_cursor(cursor)
                .ok_or_else(|| Refusal::bad_request("invalid cursor; restart the search"))?,
            None => {
                spans(
                    log.client,
                    topic,
                    &self.partitions()?,
                    self.bounds(),
                    log.isolation,
                )
                .await?
            }
        };
        if let Some(only) = &reader.scan.only {
            for span in &mut spans {
                let mut within = only
                    .range((span.partition, span.from)..(span.partition, span.to))
                    .map(|it| it.1);
                let first = within.next();
                span.to = within.next_back().or(first).map_or(span.from, |last| last + 1);
                span.from = first.unwrap_or(span.from);
            }
        }
        spans.retain(|it| it.size() > 0);
        Ok((reader, spans))
    }

    fn columns(&self) -> Result<Arc<[String]>, Refusal> {
        let paths = self.columns.split(',').map(str::trim).filter(|it| !it.is_empty());
        let paths: Vec<&str> = paths.take(COLUMNS + 1).collect();
        let is_path = |it: &&str| {
            it.len() <= 500 && matches!(it.split_once('.'), Some(("key" | "value" | "headers", _)))
        };
        if paths.len() > COLUMNS || !paths.iter().all(is_path) {
            return Err(Refusal::bad_request(format!(
                "invalid columns: expected up to {COLUMNS}, \
                 such as `value.customer.name, key.id, headers.trace-id`"
            )));
        }
        Ok(paths.into_iter().map(str::to_owned).collect())
    }

    pub(super) async fn reader(
        &self,
        source: &Source,
        user: &User,
        topic: &str,
        wait: Duration,
    ) -> Result<Reader, Refusal> {
        check_topic(topic)?;
        let reading = Reading {
            key_format: self.key_format,
            value_format: self.value_format,
            isolation: if self.committed {
                IsolationLevel::ReadCommitted
            } else {
                IsolationLevel::ReadUncommitted
            },
            filter: Arc::new(Filter::new(&self.key, &self.text, &self.cel).await?),
        };
        let mut reader = source.reader(user, user.new_client(), topic, reading, wait)?;
        reader.columns = self.columns()?;
        reader.scan.only = self.places()?;
        Ok(reader)
    }

    fn bounds(&self) -> (Bound, Bound) {
        // Going back, the record at the beginning belongs to what is wanted; going on, the one at the end.
        let behind = i64::from(self.order == Order::Newest);
        let begin = match (self.offset, self.time) {
            (Some(offset), _) => Bound::Offset(offset.saturating_add(behind)),
            (None, Some(time)) => Bound::Time(time.saturating_add(behind)),
            (None, None) => Bound::Open,
        };
        let end = self
            .until
            .map_or(Bound::Open, |time| Bound::Time(time.saturating_add(1 - behind)));
        if self.order == Order::Newest {
            (end, begin)
        } else {
            (begin, end)
        }
    }

    pub(super) fn partitions(&self) -> Result<Vec<i32>, Refusal> {
        let mut partitions = Vec::new();
        for piece in self.partitions.split([',', ' ']).filter(|it| !it.is_empty()) {
            let (first, last) = piece.split_once('-').unwrap_or((piece, piece));
            match (first.parse::<i32>(), last.parse::<i32>()) {
                (Ok(first), Ok(last)) if first <= last && partitions.len() < NAMED => {
                    partitions.extend((first..=last).take(NAMED));
                }
                _ => {
                    return Err(Refusal::bad_request(
                        "invalid partitions: expected a list like 0,2,5-9",
                    ));
                }
            }
        }
        Ok(partitions)
    }

    fn places(&self) -> Result<Option<BTreeSet<(i32, i64)>>, Refusal> {
        let Some(places) = &self.places else {
            return Ok(None);
        };
        let places = places.split_terminator(',').enumerate().map(|(index, place)| {
            let (partition, offset) = place.split_once(':').filter(|_| index < NAMED)?;
            Some((partition.parse().ok()?, offset.parse().ok()?))
        });
        let wrong = || {
            Refusal::bad_request(format!(
                "invalid `places`: expected up to {NAMED} partition:offset pairs, such as 0:17,2:5"
            ))
        };
        places.collect::<Option<_>>().map(Some).ok_or_else(wrong)
    }
}

/// The sending end of server-sent events. One event waits in it at most, so a slow reader holds up the sender alone.
#[derive(Clone)]
pub(crate) struct Events(mpsc::Sender<Bytes>);

impl Events {
    pub(crate) fn open() -> (Events, Response) {
        let (sender, mut receiver) = mpsc::channel(1);
        let pieces = futures_util::stream::poll_fn(move |context| {
            receiver
                .poll_recv(context)
                .map(|piece| piece.map(Ok::<Bytes, Infallible>))
        });
        let headers = [
            (CONTENT_TYPE.as_str(), "text/event-stream"),
            ("x-accel-buffering", "no"),
        ];
        (
            Events(sender),
            (headers, Body::from_stream(pieces)).into_response(),
        )
    }

    pub(crate) async fn send(&self, name: &str, data: &impl Serialize) {
        // Whoever works for a reader that has left is told by `is_left`, or ended by `feed`.
        let _ = self.0.send(event(name, data)).await;
    }

    /// Sends unless the reader is behind.
    pub(crate) fn offer(&self, name: &str, data: &impl Serialize) {
        let _ = self.0.try_send(event(name, data));
    }

    pub(super) fn is_left(&self) -> bool {
        self.0.is_closed()
    }

    /// Works until the work ends or the reader leaves. A refusal is the last event, `refused`.
    pub(crate) fn feed(self, work: impl Future<Output = Result<(), Refusal>> + Send + 'static) {
        tokio::spawn(async move {
            let outcome = tokio::select! {
                () = self.0.closed() => Ok(()),
                outcome = work => outcome,
            };
            if let Err(Refusal { status, message }) = outcome {
                let data = serde_json::json!({"error_code": status.as_u16(), "message": message});
                self.send("refused", &data).await;
            }
        });
    }
}

fn event(name: &str, data: &impl Serialize) -> Bytes {
    let data = serde_json::to_string(data).unwrap_or_default();
    format!("event: {name}\ndata: {data}\n\n").into()
}

pub(crate) async fn check_still_valid(user: &User) -> Result<(), Refusal> {
    let is_valid = user.is_still_valid().await;
    is_valid
        .then_some(())
        .ok_or_else(|| Refusal::unauthorized("the session has ended; sign in again"))
}
