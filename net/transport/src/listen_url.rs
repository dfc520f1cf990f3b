//! The URL that an HTTP service listens on, as settings and flags give it.

use std::net::Ipv6Addr;

use http::Uri;

/// Splits `[http[s]://][HOST]:PORT` into whether it is `https`, the host without brackets, and the port. An empty host is
/// `0.0.0.0`. `None` for anything else, including a URL with a user, a path or a query.
pub fn parse_listen_url(text: &str) -> Option<(bool, String, u16)> {
    let text = text.trim().trim_end_matches('/').to_ascii_lowercase();
    let (scheme, rest) = text.split_once("://").unwrap_or(("http", &text));
    // Two forms of Kafka's `listeners` are not valid in a URL.
    let authority = match rest.rsplit_once(':')? {
        ("", port) => format!("0.0.0.0:{port}"),
        (host, port) if host.parse::<Ipv6Addr>().is_ok() => format!("[{host}]:{port}"),
        _ => rest.to_owned(),
    };
    let uri = Uri::builder()
        .scheme(scheme)
        .authority(authority)
        .path_and_query("/")
        .build()
        .ok()?;
    let host = uri.host()?.trim_matches(['[', ']']).to_owned();
    (matches!(scheme, "http" | "https") && !rest.contains('@')).then_some((
        scheme == "https",
        host,
        uri.port_u16()?,
    ))
}
