//! JSON request bodies. No field is ignored: an unknown one, or a value of the wrong shape, is an error with its path.

mod strict;

use std::borrow::Cow;

use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use serde::Deserialize;

use self::strict::Strict;
use crate::Refusal;

/// Errors quote the request.
const MESSAGE_CHARS_MAX: usize = 1000;

/// Refuses with 415 unless the `Content-Type` is JSON. A form of another site can send JSON, but cannot label it so.
pub fn check_content_type(headers: &HeaderMap) -> Result<(), Refusal> {
    let header = headers
        .get(CONTENT_TYPE)
        .and_then(|it| it.to_str().ok()?.split(';').next());
    match header
        .unwrap_or_default()
        .trim()
        .to_ascii_lowercase()
        .split_once('/')
    {
        Some(("application", subtype)) if subtype == "json" || subtype.ends_with("+json") => Ok(()),
        _ => Err(Refusal::new(
            StatusCode::UNSUPPORTED_MEDIA_TYPE,
            "send the header `Content-Type: application/json`",
        )),
    }
}

/// The text of a body. `curl --data-binary @FILE` sends it as an editor saved it: with a byte order mark, or in UTF-16.
pub fn decode(body: &[u8]) -> Result<Cow<'_, str>, Refusal> {
    text::decode(body).map_err(|error| Refusal::bad_request(format!("invalid request body: {error}")))
}

/// Parses a request, or the part of one that errors call `what`. Numbers and booleans may be quoted, and stand for their
/// text where a string is expected. Serde buffers flattened structs and tagged enums, so those are not checked here.
///
/// # Errors
/// 400 for invalid JSON, 422 for JSON of the wrong shape.
pub fn parse<'a, T: Deserialize<'a>>(what: &str, json: &'a str) -> Result<T, Refusal> {
    let mut reader = serde_json::Deserializer::from_str(json);
    let parsed = serde_path_to_error::deserialize(Strict::new(&mut reader));
    // The path ends in `.?` where a key is refused.
    let parsed = parsed.map_err(|error| {
        refusal(
            what,
            json,
            error.inner(),
            &error.to_string().replacen(".?: ", ": ", 1),
        )
    })?;
    reader
        .end()
        .map_err(|error| refusal(what, json, &error, &error.to_string()))?;
    Ok(parsed)
}

/// Names what people put into JSON that it does not allow. The text itself is not quoted, since it may be a password.
pub fn hint(json: &str, error: &serde_json::Error) -> Option<&'static str> {
    const HINTS: [(&str, &str); 6] = [
        ("/", "; JSON has no comments"),
        ("#", "; JSON has no comments"),
        ("```", "; remove the Markdown fence"),
        ("'", "; JSON strings require double quotes"),
        ("NaN", "; JSON has no NaN"),
        ("Infinity", "; JSON has no Infinity"),
    ];
    let line = json.lines().nth(error.line().checked_sub(1)?)?;
    let rest = line.get(error.column().checked_sub(1)?..)?;
    HINTS.iter().find(|it| rest.starts_with(it.0)).map(|it| it.1)
}

fn refusal(what: &str, json: &str, error: &serde_json::Error, reason: &str) -> Refusal {
    let hint = hint(json, error).unwrap_or_default();
    let status = match error.is_data() {
        true => StatusCode::UNPROCESSABLE_ENTITY,
        false => StatusCode::BAD_REQUEST,
    };
    Refusal::new(
        status,
        format!("cannot parse {what}: {reason:.MESSAGE_CHARS_MAX$}{hint}"),
    )
}
