//! Where keys and tokens come from: a file, or an HTTP endpoint.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use http_client::{Client, Error, Headers, Options, Request, Response, Url};
use rustls::ClientConfig;

use crate::LoginError;
use crate::settings::{SettingError, Settings, millis, property, wrong};

/// Whom to trust for `https:`, or the problem in words. The problem is reported only where a URL needs TLS.
pub type Https<'a> = &'a dyn Fn() -> Result<Arc<ClientConfig>, String>;

const ALLOWED_URLS: &str = "org.apache.kafka.sasl.oauthbearer.allowed.urls";

pub(super) enum Endpoint {
    File(PathBuf),
    Web(Box<Web>),
}

pub(super) struct Web {
    client: Client,
    timeout: Duration,
}

impl Endpoint {
    /// No error repeats the URL: it may hold a password.
    pub(super) fn read(
        key: &str,
        url: &str,
        settings: Settings<'_>,
        https: Https<'_>,
        headers: impl FnOnce() -> Result<Headers, SettingError>,
    ) -> Result<Endpoint, SettingError> {
        let allowed = property(settings, ALLOWED_URLS);
        let is_listed = allowed.map(|all| all.split(',').any(|it| it.trim() == url));
        if is_listed == Some(false) {
            return Err(wrong(key, format!("the URL is not listed in {ALLOWED_URLS}")));
        }
        let malformed = || {
            wrong(
                key,
                "must be https://host[:port]/path or file:/path, without user and password",
            )
        };
        let (scheme, rest) = url.split_once(':').ok_or_else(malformed)?;
        if scheme.eq_ignore_ascii_case("file") {
            let path = rest.strip_prefix("//").unwrap_or(rest);
            return path
                .starts_with('/')
                .then(|| Endpoint::File(path.into()))
                .ok_or_else(malformed);
        }
        let url = Url::parse(url).ok_or_else(malformed)?;
        if !url.is_https() && !url.is_loopback() && is_listed.is_none() {
            let problem = format!(
                "plain http can be intercepted and modified; use https, or add -D{ALLOWED_URLS}=URL to \
                 KAFKA_OPTS"
            );
            return Err(wrong(key, problem));
        }
        let mut options = Options::default();
        options.accept = "application/json";
        options.headers = headers()?;
        options.connect_timeout = millis(settings, "sasl.login.connect.timeout.ms", 10_000)?;
        options.read_timeout = millis(settings, "sasl.login.read.timeout.ms", 10_000)?;
        let (timeout, tls) = (options.connect_timeout + options.read_timeout, https());
        let client = Client::new(url, options, || tls).map_err(|error| wrong(key, error.to_string()))?;
        Ok(Endpoint::Web(Box::new(Web { client, timeout })))
    }
}

impl Web {
    pub(super) fn address(&self) -> String {
        self.client.url().address()
    }

    pub(super) fn ask(&self, method: &str, form: Option<&str>) -> Result<Response, LoginError> {
        let request = Request {
            method,
            target: &self.client.url().target(),
            body: form.map(|it| ("application/x-www-form-urlencoded", it.as_bytes())),
            timeout: self.timeout,
        };
        self.client.send(&request).map_err(|error| match error {
            Error::Transfer(_) => {
                LoginError::Unreachable(format!("no response from {}: {error}", self.address()))
            }
            _ => LoginError::Refused(format!("request to {} failed: {error}", self.address())),
        })
    }
}
