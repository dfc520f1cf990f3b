//! One blocking request to the first of several registry URLs that responds. No error repeats a URL, which may hold a
//! password.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
pub(crate) use http_client::Response as Answer;
use http_client::{Client, Headers, Options, Url};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::config::RegistryConfig;
use crate::error::RegistryError;

const RESPONSE_MIB_MAX: u32 = 8;
const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";

pub(crate) struct Request<'a> {
    pub(crate) method: &'static str,
    /// With its query, escaped.
    pub(crate) path: &'a str,
    pub(crate) body: &'a str,
}

struct Endpoint {
    address: String,
    /// What every path begins with.
    prefix: String,
    client: Client,
}

pub(crate) struct Http {
    endpoints: Vec<Endpoint>,
    /// The one that answered last.
    preferred: AtomicUsize,
}

fn wrong(problem: impl Into<String>) -> RegistryError {
    RegistryError::Config(problem.into())
}

impl Http {
    pub(crate) fn new(config: &RegistryConfig) -> Result<Http, RegistryError> {
        if !["", "URL", "USER_INFO"].contains(&config.basic_auth_credentials_source.as_str()) {
            return Err(wrong("basic.auth.credentials.source must be URL or USER_INFO"));
        }
        if !["", "STATIC_TOKEN"].contains(&config.bearer_auth_credentials_source.as_str()) {
            return Err(wrong("bearer.auth.credentials.source must be STATIC_TOKEN"));
        }
        let urls = config.url.split(',').map(|url| Endpoint::new(url.trim(), config));
        Ok(Http {
            endpoints: urls.collect::<Result<_, _>>()?,
            preferred: AtomicUsize::new(0),
        })
    }

    /// The first answer that is not a failure of the server itself.
    pub(crate) fn ask(
        &self,
        request: &Request<'_>,
        config: &RegistryConfig,
        deadline: Instant,
    ) -> Result<Answer, RegistryError> {
        let (count, first) = (self.endpoints.len(), self.preferred.load(Ordering::Relaxed));
        let mut retries = config.max_retries;
        loop {
            let mut failures = Vec::new();
            for tried in 0..count {
                let index = (first + tried) % count;
                let endpoint = &self.endpoints[index];
                // One that is silent must leave time for the others.
                let share = left_until(deadline).div_f64((count - tried) as f64);
                let failure = match endpoint.ask(request, share) {
                    Ok(Answer {
                        status: status @ (408 | 429 | 500..),
                        body,
                    }) => {
                        let json: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
                        format!(
                            "status {status} {}",
                            excerpt(json["message"].as_str().map_or(&body, str::as_bytes))
                        )
                    }
                    Ok(answer) => {
                        self.preferred.store(index, Ordering::Relaxed);
                        return Ok(answer);
                    }
                    Err(error) => error.to_string(),
                };
                tracing::debug!(
                    address = endpoint.address,
                    failure,
                    "schema registry request failed"
                );
                failures.push(format!("{}: {failure}", endpoint.address));
            }
            if retries == 0 || left_until(deadline) <= config.retries_wait {
                return Err(RegistryError::Unavailable(failures.join("; ")));
            }
            retries -= 1;
            std::thread::sleep(config.retries_wait);
        }
    }
}

impl Endpoint {
    fn new(url: &str, config: &RegistryConfig) -> Result<Endpoint, RegistryError> {
        let malformed = || {
            wrong(
                "schema.registry.url must be http[s]://host[:port][/path], several separated by commas, or mock://NAME",
            )
        };
        let (scheme, rest) = url.split_once("://").ok_or_else(malformed)?;
        if !rest
            .bytes()
            .all(|byte| byte.is_ascii_graphic() && !b"?#".contains(&byte))
        {
            return Err(malformed());
        }
        let (authority, prefix) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        // A password with a bare `/` would be taken for host and path, be sent there, and be shown in errors.
        if prefix.contains('@') {
            return Err(wrong(
                "in schema.registry.url, write `/` in a password as %2F and `@` in a path as %40",
            ));
        }
        let (user, authority) = authority.rsplit_once('@').unwrap_or(("", authority));
        // The user is split off first, because a password may have characters that no URL parser accepts.
        let url = Url::parse(&format!("{scheme}://{authority}{prefix}")).ok_or_else(malformed)?;
        let mut options = Options::default();
        options.accept = "application/vnd.schemaregistry.v1+json, application/json";
        options.headers = headers(&unescape(user), config)?;
        options.connect_timeout = config.connect_timeout;
        options.read_timeout = config.read_timeout;
        options.body_mib_max = RESPONSE_MIB_MAX;
        let ssl = config.ssl.clone();
        let tls = move || {
            let checked = ssl
                .iter()
                .try_for_each(|(key, value)| transport::keys::check(key, value));
            checked.map_err(|error| error.to_string())?;
            transport::provider_tls(&|key| ssl.get(key).cloned())
        };
        Ok(Endpoint {
            address: url.address(),
            prefix: prefix.trim_end_matches('/').to_owned(),
            client: Client::new(url, options, tls)
                .map_err(|error| wrong(format!("schema registry client: {error}")))?,
        })
    }

    fn ask(&self, request: &Request<'_>, timeout: Duration) -> Result<Answer, http_client::Error> {
        self.client.send(&http_client::Request {
            method: request.method,
            target: &format!("{}{}", self.prefix, request.path),
            body: (request.method != "GET").then_some((MEDIA_TYPE, request.body.as_bytes())),
            timeout,
        })
    }
}

fn headers(user_of_url: &str, config: &RegistryConfig) -> Result<Headers, RegistryError> {
    let user = if user_of_url.is_empty() {
        &config.basic_auth_user_info
    } else {
        user_of_url
    };
    let authorization = match (user, config.bearer_auth_token.as_str()) {
        ("", "") => String::new(),
        (user, "") => format!("Basic {}", STANDARD.encode(user)),
        ("", token) => format!("Bearer {token}"),
        _ => {
            return Err(wrong(
                "set either basic authentication credentials or bearer.auth.token, not both",
            ));
        }
    };
    let all = [
        ("Authorization", &authorization),
        ("target-sr-cluster", &config.bearer_auth_logical_cluster),
        ("Confluent-Identity-Pool-Id", &config.bearer_auth_identity_pool_id),
    ];
    Headers::new(all.into_iter().filter(|(_, value)| !value.is_empty()))
        .ok_or_else(|| wrong("bearer.auth.* values must be a single line"))
}

fn left_until(deadline: Instant) -> Duration {
    deadline.saturating_duration_since(Instant::now())
}

/// The beginning of what a server said, fit for one line of an error.
pub(crate) fn excerpt(said: &[u8]) -> String {
    String::from_utf8_lossy(&said[..said.len().min(1000)]).replace(char::is_control, " ")
}

/// A text as one segment of a path.
pub(crate) fn escape(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(crate) fn unescape(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_trust_store_key_is_refused() {
        let mut config = RegistryConfig::default();
        config
            .set("schema.registry.ssl.truststore.locaton", "ca.pem")
            .unwrap();
        let refused = Endpoint::new("https://localhost:1", &config).err().unwrap();
        assert!(
            refused.to_string().contains("ssl.truststore.locaton"),
            "{refused}"
        );
    }
}
