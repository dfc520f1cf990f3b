//! What every request passes and every answer gets: no page of another site acts with a browser's reach or its cookie.

use std::net::IpAddr;
use std::sync::Arc;

use axum::http::header::{CACHE_CONTROL, HOST, ORIGIN, WWW_AUTHENTICATE};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode};
use axum::response::Response;

use crate::proxies::client_address;
use crate::seats::Place;
use crate::server::party;
use crate::{Cluster, Mechanism, Refusal};

const ALWAYS: [(&str, &str); 6] = [
    (
        "content-security-policy",
        "default-src 'self'; img-src 'self' data:; object-src 'none'; base-uri 'none'; form-action 'self'; \
         frame-ancestors 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("x-frame-options", "DENY"),
    ("referrer-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
];

/// How a request came; among its extensions.
#[derive(Clone)]
pub(crate) struct Arrival {
    pub(crate) cluster: Cluster,
    /// The names that are this server's, in lower case.
    pub(crate) hosts: Arc<[String]>,
    pub(crate) peer: IpAddr,
    pub(crate) place: Arc<Place>,
    pub(crate) port: u16,
    pub(crate) has_tls: bool,
}

/// Whether a request came over TLS, for links in its answer.
pub fn has_tls(request: &Parts) -> bool {
    Arrival::of(request).is_ok_and(|it| it.has_tls)
}

impl Arrival {
    pub(crate) fn of(parts: &Parts) -> Result<&Arrival, Refusal> {
        let missing = || Refusal::internal("internal error: missing connection information");
        parts.extensions.get().ok_or_else(missing)
    }

    /// The address under which the failed sign-ins of a request are counted.
    pub(crate) fn client(&self, request: &Parts) -> IpAddr {
        party(client_address(
            &self.cluster.trusted_proxies,
            self.peer,
            &request.headers,
        ))
    }

    pub(crate) fn check(&self, request: &Parts) -> Result<(), Refusal> {
        let header = |name: &str| request.headers.get(name).map(|it| it.to_str().unwrap_or("?"));
        let host = header(HOST.as_str());
        // Who signs in has a secret which a page that borrowed this address has not.
        if !self.cluster.needs_sign_in() && host.is_some_and(|host| !self.is_own(host)) {
            return Err(Refusal::forbidden(
                "the Host header is not allowed; add the host name to web.hosts",
            ));
        }
        let is_here = |address: &str| {
            let authority = address.split('/').nth(2).zip(host);
            authority.is_some_and(|(authority, host)| authority.eq_ignore_ascii_case(host))
        };
        let path = request.uri.path();
        let is_page = matches!(path, "/" | "/ui") || path.starts_with("/ui/");
        // Some tools have the one or the other, and no page can leave out either.
        let is_browser = header("accept-language").is_some()
            && header("user-agent").is_some_and(|it| it.starts_with("Mozilla/"));
        let is_from_here = match (header("sec-fetch-site"), header(ORIGIN.as_str())) {
            (Some(site), _) => matches!(site, "same-origin" | "none"),
            (None, Some(origin)) => is_here(origin),
            // Over `http` a browser tells of a GET only to what it takes for loopback, which `[::ffff:127.0.0.1]` is
            // not. A page that cannot read an answer still sees how long a filter takes. What may have been typed into
            // the address bar passes, where there are no filters.
            (None, None) if is_browser && !is_page => match header("referer") {
                Some(referrer) => is_here(referrer),
                None => header("upgrade-insecure-requests").is_some() && !path.starts_with("/api/"),
            },
            (None, None) => true,
        };
        let is_link = request.method == Method::GET
            && header("sec-fetch-mode") == Some("navigate")
            && header("sec-fetch-dest") == Some("document")
            && is_page;
        match is_from_here || is_link {
            true => Ok(()),
            false => Err(Refusal::forbidden("cross-site requests are not allowed")),
        }
    }

    /// Nobody else's page has an address or `localhost` for its name and reaches this server by it.
    fn is_own(&self, host: &str) -> bool {
        let name = match host.strip_prefix('[') {
            Some(rest) => rest.split(']').next(),
            None => host.split(':').next(),
        };
        let name = name
            .unwrap_or_default()
            .trim_end_matches('.')
            .to_ascii_lowercase();
        name == "localhost"
            || name.parse::<IpAddr>().is_ok()
            || self.hosts.iter().any(|own| *own == name || own == "*")
    }

    /// `is_for_pages`: a browser would put its own dialog over the console's.
    pub(crate) fn finish(&self, response: &mut Response, is_for_pages: bool) {
        let asks = response.status() == StatusCode::UNAUTHORIZED && !is_for_pages;
        let headers = response.headers_mut();
        for (name, value) in ALWAYS {
            headers.insert(name, HeaderValue::from_static(value));
        }
        headers
            .entry(CACHE_CONTROL)
            .or_insert(HeaderValue::from_static("no-store"));
        headers.remove(WWW_AUTHENTICATE);
        for mechanism in self.cluster.mechanisms().into_iter().filter(|_| asks) {
            let challenge = match mechanism {
                Mechanism::Password => "Basic realm=\"gracchus\", charset=\"UTF-8\"",
                Mechanism::Token => "Bearer realm=\"gracchus\"",
            };
            headers.append(WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
        }
    }
}
