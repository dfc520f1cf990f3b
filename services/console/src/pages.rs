//! The console's pages, which `npm run build` in `console/` writes and the binary embeds.
//! No path of a request reaches the file system.

use std::hash::{DefaultHasher, Hasher};
use std::io::Read;
use std::sync::OnceLock;

use axum::Router;
use axum::http::header::{
    ACCEPT, ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_TYPE, ETAG, IF_NONE_MATCH, VARY,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use flate2::read::GzDecoder;

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// The pages under `/ui/`, and the way there from `/`. They hold nothing of the cluster, so anybody gets them.
pub fn router() -> Router {
    Router::new()
        .route("/", get(root))
        .route("/ui", get(async || Redirect::temporary("/ui/")))
        .route("/ui/", get(file))
        .route("/ui/{*page}", get(file))
}

/// Clients of a schema registry on the same port ask here whether it is up.
async fn root(headers: HeaderMap) -> Response {
    if listed(&headers, ACCEPT).any(|kind| kind.starts_with("text/html")) && !is_java(&headers) {
        return ([(VARY, "accept")], Redirect::temporary("/ui/")).into_response();
    }
    ([(VARY, "accept"), (CONTENT_TYPE, "application/json")], "{}").into_response()
}

/// Java's `HttpURLConnection` asks for HTML first unless it is told otherwise.
fn is_java(headers: &HeaderMap) -> bool {
    headers
        .get("user-agent")
        .is_some_and(|agent| agent.as_bytes().starts_with(b"Java"))
}

async fn file(uri: Uri, headers: HeaderMap) -> Response {
    // Unpacked once, and shared: anybody may ask, and need not read.
    static UNPACKED: [OnceLock<Option<Vec<u8>>>; 2] = [const { OnceLock::new() }; 2];
    let unpacked = &UNPACKED[usize::from(uri.path() == "/ui/app.js")];
    let (content_type, stored): (&str, &'static [u8]) = match uri.path() {
        "/ui/app.js" => (
            "text/javascript; charset=utf-8",
            include_bytes!("../pages/app.js.gz"),
        ),
        "/ui/app.css" => ("text/css; charset=utf-8", include_bytes!("../pages/app.css.gz")),
        "/ui/icon.svg" => ("image/svg+xml", include_bytes!("../pages/icon.svg")),
        _ => ("text/html; charset=utf-8", include_bytes!("../pages/index.html")),
    };
    let mut hasher = DefaultHasher::new();
    hasher.write(stored);
    let tag = format!("\"{:016x}\"", hasher.finish());
    // The names stay the same from one version to the next, so a browser has to ask each time.
    // The tag is weak because packed and unpacked share it.
    let caching = [
        (ETAG, format!("W/{tag}")),
        (CACHE_CONTROL, "no-cache".into()),
        (VARY, "accept-encoding".into()),
    ];
    if listed(&headers, IF_NONE_MATCH).any(|known| known.trim_start_matches("W/") == tag) {
        return (StatusCode::NOT_MODIFIED, caching).into_response();
    }
    (
        caching,
        [(CONTENT_TYPE, content_type)],
        body(stored, unpacked, &headers),
    )
        .into_response()
}

fn body(
    stored: &'static [u8],
    unpacked: &'static OnceLock<Option<Vec<u8>>>,
    headers: &HeaderMap,
) -> Response {
    if !stored.starts_with(&GZIP_MAGIC) {
        return stored.into_response();
    }
    if listed(headers, ACCEPT_ENCODING).any(is_gzip) {
        return ([(CONTENT_ENCODING, HeaderValue::from_static("gzip"))], stored).into_response();
    }
    let unpack = || {
        let mut plain = Vec::new();
        GzDecoder::new(stored).read_to_end(&mut plain).ok().map(|_| plain)
    };
    match unpacked.get_or_init(unpack) {
        Some(plain) => plain.as_slice().into_response(),
        None => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Whether an item of `Accept-Encoding` asks for gzip: a weight of zero refuses it.
fn is_gzip(item: &str) -> bool {
    let (coding, weight) = item.split_once(';').unwrap_or((item, ""));
    let weight = weight
        .trim()
        .strip_prefix("q=")
        .and_then(|weight| weight.parse::<f32>().ok());
    coding.trim().eq_ignore_ascii_case("gzip") && weight.is_none_or(|weight| weight > 0.0)
}

fn listed(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    headers
        .get_all(name)
        .into_iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|list| list.split(','))
        .map(str::trim)
}
