//! Requests to one origin, and their redirects. `ureq` would redirect a POST too, and take custom headers to other hosts.

use std::io::Read;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use rustls::ClientConfig;
use ureq::http::header::{CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, LOCATION, TRANSFER_ENCODING};
use ureq::http::{self, HeaderMap, HeaderName, HeaderValue};
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{ConnectProxyConnector, Connector, SocksConnector, TcpConnector};
use ureq::{Agent, Body, Proxy, ProxyProtocol};

use crate::error::describe;
use crate::tls::TlsConnector;
use crate::{Error, Proxies, Url};

const REDIRECTS_MAX: usize = 10;

type TlsResult = Result<Arc<ClientConfig>, String>;

/// Request headers, all of which are treated as credentials: `Debug` hides them, and no other origin gets them.
#[derive(Clone, Debug, Default)]
pub struct Headers(HeaderMap);

impl Headers {
    /// `None` if a name or a value is invalid, or is one that the client sets itself.
    pub fn new(pairs: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>) -> Option<Headers> {
        let reserved = [CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, TRANSFER_ENCODING];
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            let name = HeaderName::try_from(name.as_ref())
                .ok()
                .filter(|it| !reserved.contains(it))?;
            let mut value = HeaderValue::from_str(value.as_ref()).ok()?;
            value.set_sensitive(true);
            headers.try_append(name, value).ok()?;
        }
        Some(Headers(headers))
    }
}

/// What all requests of a [`Client`] have in common.
#[non_exhaustive]
pub struct Options {
    /// The `Accept` header.
    pub accept: &'static str,
    /// Further headers.
    pub headers: Headers,
    /// The limit for resolving a name, and the one for connecting.
    pub connect_timeout: Duration,
    /// The limit for receiving the head of a response, and the one for its body.
    pub read_timeout: Duration,
    /// The limit for a response body.
    pub body_mib_max: u32,
    /// By default, those of this process.
    pub proxies: Proxies,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            accept: "*/*",
            headers: Headers::default(),
            connect_timeout: Duration::from_secs(10),
            read_timeout: Duration::from_secs(10),
            body_mib_max: 1,
            proxies: Proxies::from_env(),
        }
    }
}

/// One request.
pub struct Request<'a> {
    /// In capitals.
    pub method: &'a str,
    /// The path and the query, percent-encoded.
    pub target: &'a str,
    /// The content type and the content.
    pub body: Option<(&'a str, &'a [u8])>,
    /// The limit for the whole request, including its redirects.
    pub timeout: Duration,
}

/// The final response, with any status.
pub struct Response {
    /// The HTTP status code.
    pub status: u16,
    /// The whole body.
    pub body: Vec<u8>,
}

/// Sends requests to one origin.
pub struct Client {
    url: Url,
    options: Options,
    tls: LazyLock<TlsResult, Box<dyn FnOnce() -> TlsResult + Send>>,
}

impl Client {
    /// Opens no connection. Calls `tls` at once for an `https` URL, and otherwise when a redirect or a proxy needs it.
    pub fn new(
        url: Url,
        options: Options,
        tls: impl FnOnce() -> TlsResult + Send + 'static,
    ) -> Result<Client, Error> {
        let client = Client {
            url,
            options,
            tls: LazyLock::new(Box::new(tls)),
        };
        client.route(&client.url)?;
        Ok(client)
    }

    /// The URL that it was created with.
    pub fn url(&self) -> &Url {
        &self.url
    }

    /// Blocks until the whole response has arrived.
    pub fn send(&self, request: &Request<'_>) -> Result<Response, Error> {
        let (started, mut redirects, mut has_left_origin) = (Instant::now(), 0, false);
        let invalid = || Error::Config("the request path is invalid or longer than 64 KiB".to_owned());
        let mut url = self.url.with_target(request.target).ok_or_else(invalid)?;
        loop {
            let (proxy, config) = self.route(&url)?;
            let failed = |mut cause: String| {
                if has_left_origin {
                    cause = format!("{cause} (redirected to {})", url.origin());
                }
                Error::Transfer(match &proxy {
                    Some(proxy) => format!("{cause} (through the proxy {}:{})", proxy.host(), proxy.port()),
                    None => cause,
                })
            };
            let headers = (!has_left_origin).then_some(&self.options.headers);
            let tls = TlsConnector {
                config,
                authenticate_to: (!has_left_origin).then(|| url.uri().clone()),
            };
            let agent = self.agent(
                proxy.clone(),
                tls,
                request.timeout.saturating_sub(started.elapsed()),
            );
            let response = run(&agent, &url, request, headers)
                .map_err(describe)
                .map_err(failed)?;
            let status = response.status().as_u16();
            let (301..=303 | 307 | 308, Some(location)) = (status, response.headers().get(LOCATION)) else {
                let body = self.read_body(response.into_body()).map_err(failed)?;
                return Ok(Response { status, body });
            };
            url = redirect(&url, location.as_bytes(), request.method, redirects)
                .map_err(|reason| Error::Redirect { status, reason })?;
            has_left_origin |= url.origin() != self.url.origin();
            redirects += 1;
        }
    }

    fn route(&self, url: &Url) -> Result<(Option<Proxy>, Option<Arc<ClientConfig>>), Error> {
        let proxy = self.options.proxies.select(url)?;
        let needs_tls = url.is_https()
            || proxy
                .as_ref()
                .is_some_and(|it| it.protocol() == ProxyProtocol::Https);
        let tls = needs_tls.then(|| self.tls.clone()).transpose();
        Ok((proxy, tls.map_err(Error::Config)?))
    }

    fn agent(&self, proxy: Option<Proxy>, tls: TlsConnector, timeout: Duration) -> Agent {
        let (connect, read) = (
            Some(self.options.connect_timeout),
            Some(self.options.read_timeout),
        );
        let config = Agent::config_builder()
            .proxy(proxy)
            .max_redirects(0)
            .http_status_as_error(false)
            .user_agent("gracchus")
            .accept(self.options.accept)
            .timeout_global(Some(timeout))
            .timeout_resolve(connect)
            .timeout_connect(connect)
            .timeout_send_request(read)
            .timeout_recv_response(read)
            .timeout_recv_body(read);
        let proxies = ().chain(SocksConnector::default()).chain(ConnectProxyConnector::default());
        let connector = proxies.chain(TcpConnector::default()).chain(tls);
        Agent::with_parts(config.build(), connector, DefaultResolver::default())
    }

    fn read_body(&self, body: Body) -> Result<Vec<u8>, String> {
        let (mib_max, mut bytes) = (self.options.body_mib_max, Vec::new());
        let mut reader = body.into_reader().take((u64::from(mib_max) << 20) + 1);
        reader
            .read_to_end(&mut bytes)
            .map_err(|error| describe(error.into()))?;
        match reader.limit() {
            0 => Err(format!("the response is larger than the limit of {mib_max} MiB")),
            _ => Ok(bytes),
        }
    }
}

fn run(
    agent: &Agent,
    url: &Url,
    request: &Request<'_>,
    headers: Option<&Headers>,
) -> Result<http::Response<Body>, ureq::Error> {
    let mut head = http::Request::builder()
        .method(request.method)
        .uri(url.uri())
        .header(CONNECTION, "close");
    for (name, value) in headers.into_iter().flat_map(|it| &it.0) {
        head = head.header(name, value);
    }
    match request.body {
        Some((content_type, body)) => agent.run(head.header(CONTENT_TYPE, content_type).body(body)?),
        None => agent.run(head.body(())?),
    }
}

/// The URL to request next, or why the redirect is not followed.
fn redirect(from: &Url, location: &[u8], method: &str, followed: usize) -> Result<Url, String> {
    let to = from
        .join(location)
        .ok_or("its Location is not an http or https URL without credentials")?;
    let origin = to.origin();
    if method != "GET" {
        Err(format!(
            "only GET requests follow redirects, not {method}; configure the final URL at {origin}"
        ))
    } else if followed >= REDIRECTS_MAX {
        Err(format!("the limit is {REDIRECTS_MAX} redirects"))
    } else if from.is_https() && !to.is_https() {
        Err(format!("it redirects from https to {origin}"))
    } else if !to.is_https() && from.is_loopback() != to.is_loopback() {
        // Callers allow plain HTTP on loopback because it stays on the machine.
        Err(format!(
            "it redirects between loopback and the network without TLS, to {origin}"
        ))
    } else {
        Ok(to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_location_is_resolved_and_checked() {
        for (from, location, expected) in [
            ("https://a.test/x/y?q", "../z w?r#f", "https://a.test:443/z%20w?r"),
            ("https://a.test/x", "//b.test", "https://b.test:443/"),
            ("http://localhost", "https://a.test", "https://a.test:443/"),
            (
                "http://localhost",
                "http://a.test",
                "it redirects between loopback",
            ),
            (
                "http://a.test",
                "http://localhost",
                "it redirects between loopback",
            ),
            ("https://a.test", "file:///keys", "its Location"),
            ("https://a.test", "https://u:p@a.test", "its Location"),
        ] {
            let next = redirect(&Url::parse(from).unwrap(), location.as_bytes(), "GET", 0);
            let found = next.map_or_else(|reason| reason, |it| it.origin() + &it.target());
            assert!(found.starts_with(expected), "{location}: {found}");
        }
    }
}
