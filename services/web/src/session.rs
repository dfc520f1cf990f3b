//! A browser signs in once and then shows a cookie, which no script can read. Sessions are in this process's memory alone.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::DefaultBodyLimit;
use axum::http::header::{COOKIE, FORWARDED, ORIGIN, SET_COOKIE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use serde_json::{Value, json};

use crate::cluster::{Digest, random};
use crate::guard::Arrival;
use crate::login::Login;
use crate::{Cluster, Credentials, Refusal, User};

const LIFE: Duration = Duration::from_secs(12 * 3600);
const OF_ONE_MAX: usize = 16;
const SESSIONS_MAX: usize = 1024;
/// Browsers accept a cookie with this prefix only over `https`, and only from the host that it is for.
const HOST_ONLY: &str = "__Host-";

pub(crate) struct Session {
    pub(crate) login: Arc<Login>,
    begun: Instant,
}

impl Session {
    fn lasts(&self) -> bool {
        self.begun.elapsed() < LIFE && !self.login.is_refused()
    }
}

#[derive(Default)]
pub(crate) struct Sessions(HashMap<Digest, Arc<Session>>);

impl Sessions {
    fn begin(&mut self, digest: Digest, login: Arc<Login>) {
        let own = || {
            self.0
                .iter()
                .filter(|(_, it)| it.login.state_key == login.state_key)
        };
        let ending = if own().count() >= OF_ONE_MAX {
            own().min_by_key(|(_, it)| it.begun)
        } else if self.0.len() >= SESSIONS_MAX {
            self.0.iter().min_by_key(|(_, it)| it.login.used())
        } else {
            None
        };
        if let Some((&ending, _)) = ending {
            self.0.remove(&ending);
        }
        let begun = Instant::now();
        self.0.insert(digest, Arc::new(Session { login, begun }));
    }

    pub(crate) fn expire(&mut self) {
        self.0.retain(|_, session| session.lasts());
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Whether the browser says, or a proxy says for it, that it uses `https`. A false claim only restricts the sender's own
/// cookie, so no list of trusted proxies is needed.
fn is_proxied_https(headers: &HeaderMap) -> bool {
    let first = |name: &str| {
        let text = headers
            .get(name)
            .and_then(|it| it.to_str().ok())
            .unwrap_or_default();
        text.split(',')
            .next()
            .unwrap_or_default()
            .trim()
            .to_ascii_lowercase()
    };
    let is_https = |pair: &str| matches!(pair.trim(), "proto=https" | "proto=\"https\"");
    first(ORIGIN.as_str()).starts_with("https://")
        || first("x-forwarded-proto") == "https"
        || first(FORWARDED.as_str()).split(';').any(is_https)
}

impl Arrival {
    fn is_https(&self, headers: &HeaderMap) -> bool {
        self.has_tls || is_proxied_https(headers)
    }

    /// Browsers keep cookies by host, and several nodes may share one.
    fn cookie_name(&self) -> String {
        format!("gracchus-{}", self.port)
    }

    fn cookie(&self, headers: &HeaderMap, value: &str, life: Duration) -> String {
        let (name, life) = (self.cookie_name(), life.as_secs());
        let (prefix, secure) = if self.is_https(headers) {
            (HOST_ONLY, "; Secure")
        } else {
            ("", "")
        };
        format!("{prefix}{name}={value}; Path=/; Max-Age={life}; HttpOnly; SameSite=Strict{secure}")
    }

    fn cookie_shown(&self, headers: &HeaderMap) -> Option<Digest> {
        // The header also has the cookies of other applications, in any encoding.
        let pairs: Vec<_> = headers
            .get_all(COOKIE)
            .iter()
            .flat_map(|line| line.as_bytes().split(|byte| *byte == b';'))
            .filter_map(|pair| str::from_utf8(pair).ok()?.trim_ascii().split_once('='))
            .collect();
        let own = self.cookie_name();
        let with = |prefix: &str| {
            pairs
                .iter()
                .find(|(name, _)| name.strip_prefix(prefix) == Some(own.as_str()))
        };
        // A GET has no `Origin`, so behind a proxy that adds no header only the cookie's name tells of `https`.
        let (_, value) = with(HOST_ONLY).or_else(|| with("").filter(|_| !self.is_https(headers)))?;
        self.cluster.digest(value).ok()
    }

    pub(crate) fn session(&self, headers: &HeaderMap) -> Option<Arc<Session>> {
        let digest = self.cookie_shown(headers)?;
        let known = self.cluster.inner.known.lock();
        known.sessions.0.get(&digest).filter(|it| it.lasts()).cloned()
    }

    fn end_session(&self, headers: &HeaderMap) {
        if let Some(digest) = self.cookie_shown(headers) {
            self.cluster.inner.known.lock().sessions.0.remove(&digest);
        }
    }
}

/// `/api/session`: `GET` says who is signed in, `POST` signs in with `{user, password}` or `{token}`, `DELETE` signs out.
/// Each answers `{user, mechanisms, needs_sign_in}`; the last says whether this cluster has a sign-in at all, and
/// `user` is null where it has none. A server adds it to the console by itself.
pub fn session_router() -> Router {
    let methods = get(show).post(sign_in).delete(sign_out);
    Router::new().route("/api/session", methods.layer(DefaultBodyLimit::max(64 << 10)))
}

fn shown(cluster: &Cluster, user: Option<&str>) -> Json<Value> {
    let needs_sign_in = cluster.needs_sign_in();
    let user = user.filter(|_| needs_sign_in);
    Json(json!({"user": user, "mechanisms": cluster.mechanisms(), "needs_sign_in": needs_sign_in}))
}

async fn show(parts: Parts) -> Result<Json<Value>, Refusal> {
    let user = match User::of(&parts).await {
        Err(refusal) if refusal.status != StatusCode::UNAUTHORIZED => return Err(refusal),
        user => user.ok(),
    };
    Ok(shown(
        &Arrival::of(&parts)?.cluster,
        user.as_ref().map(User::name),
    ))
}

async fn sign_in(parts: Parts, body: Bytes) -> Result<Response, Refusal> {
    let arrival = Arrival::of(&parts)?;
    let cluster = &arrival.cluster;
    if !cluster.needs_sign_in() {
        return Ok(shown(cluster, None).into_response());
    }
    let body: Value = serde_json::from_str(&crate::json::decode(&body)?).unwrap_or_default();
    let text = |name: &str| body[name].as_str().map(str::to_owned);
    let credentials = match (text("user"), text("password"), text("token")) {
        (Some(user), Some(password), None) => Credentials::Password { user, password },
        (None, None, Some(token)) => Credentials::Token(token.trim().to_owned()),
        _ => {
            return Err(Refusal::bad_request(
                "send JSON with `user` and `password`, or with `token`",
            ));
        }
    };
    let login = cluster.log_in(&credentials, Some(arrival.client(&parts))).await?;
    let secret = URL_SAFE_NO_PAD.encode(random()?);
    let (digest, answer) = (cluster.digest(&secret)?, shown(cluster, Some(&login.name)));
    arrival.end_session(&parts.headers);
    cluster.inner.known.lock().sessions.begin(digest, login);
    Ok((
        [(SET_COOKIE, arrival.cookie(&parts.headers, &secret, LIFE))],
        answer,
    )
        .into_response())
}

async fn sign_out(parts: Parts) -> Result<Response, Refusal> {
    let arrival = Arrival::of(&parts)?;
    arrival.end_session(&parts.headers);
    let cookie = arrival.cookie(&parts.headers, "", Duration::ZERO);
    Ok(([(SET_COOKIE, cookie)], shown(&arrival.cluster, None)).into_response())
}
