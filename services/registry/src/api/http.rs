//! The API over HTTP: content types and bodies.

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::http::request::Parts;
use axum::http::{HeaderName, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use serde_json::Value;
use web::User;

use super::{Answer, Request, answer};
use crate::fault::Fault;
use crate::{Registry, shown};

const BODY_MAX: usize = 4 << 20;
/// What a body may take as a tree.
const WEIGHT_MAX: usize = 8 << 20;
const MEDIA_TYPES: [&str; 3] = [
    "application/vnd.schemaregistry.v1+json",
    "application/vnd.schemaregistry+json",
    "application/json",
];

/// The HTTP API, but for `/`.
pub fn router(registry: Registry) -> Router {
    let mut router = Router::new().route("/v1/metadata/{*rest}", any(serve));
    for root in [
        "schemas",
        "subjects",
        "compatibility",
        "config",
        "mode",
        "contexts",
    ] {
        for rest in ["", "/", "/{*rest}"] {
            router = router.route(&format!("/{root}{rest}"), any(serve));
        }
    }
    router.with_state(registry)
}

async fn serve(State(registry): State<Registry>, user: User, head: Parts, body: Body) -> Response {
    let (status, mut shown) = crate::outcome(Box::pin(respond(&registry, &user, &head, body)).await);
    if !head.headers.contains_key("confluent-accept-unknown-properties") {
        shown::for_old_clients(&mut shown);
    }
    let accepted = MEDIA_TYPES
        .into_iter()
        .find(|it| header(&head, &ACCEPT).contains(it));
    let headers = [(CONTENT_TYPE, accepted.unwrap_or(MEDIA_TYPES[0]))];
    match shown {
        Value::Null => StatusCode::NO_CONTENT.into_response(),
        Value::String(text) => (status, headers, text).into_response(),
        shown => (status, headers, shown.to_string()).into_response(),
    }
}

async fn respond(registry: &Registry, user: &User, head: &Parts, body: Body) -> Answer {
    let (mut given, mut _room) = (Value::Null, None);
    if matches!(head.method.as_str(), "POST" | "PUT") {
        let media_type = header(head, &CONTENT_TYPE).split(';').next().unwrap_or_default();
        let media_type = media_type.trim().to_ascii_lowercase();
        if !MEDIA_TYPES.contains(&&*media_type) && !matches!(&*media_type, "" | "application/octet-stream") {
            return Err(Fault::new(415, "HTTP 415 Unsupported Media Type"));
        }
        let bytes = to_bytes(body, BODY_MAX).await.map_err(|_| Fault::too_large())?;
        // `curl --data-binary @FILE` sends a file's byte order mark and encoding along.
        let json =
            text::decode(&bytes).map_err(|error| Fault::new(400, format!("invalid JSON body: {error}")))?;
        let weight = schemas::dynamic::json_weight(json.as_bytes());
        if weight > WEIGHT_MAX {
            return Err(Fault::too_large());
        }
        // The schema in it is copied once.
        _room = Some(user.hold(2 * weight)?);
        if !json.is_empty() {
            let read = serde_json::from_str(&json);
            given = read.map_err(|error| Fault::new(400, format!("invalid JSON body: {error}")))?;
        }
    }
    let target = head.uri.path_and_query().map_or("", |it| it.as_str());
    answer(
        registry,
        user,
        &Request::new(head.method.as_str(), target, given)?,
    )
    .await
}

fn header<'a>(head: &'a Parts, name: &HeaderName) -> &'a str {
    head.headers
        .get(name)
        .and_then(|it| it.to_str().ok())
        .unwrap_or_default()
}
