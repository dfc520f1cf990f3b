//! Where metrics are pushed to.

use std::time::Duration;

use http_client::{Client, Headers, Options, Url};
use model::config::ConfigError;
use percent_encoding::percent_decode_str;
use transport::tls::Connector;

use super::NodeConfig;
use super::cluster::Address;
use super::listeners::invalid;
use super::reader::Reader;

const KEY: &str = "otlp.metrics.endpoint";
const HEADERS: &str = "otlp.metrics.headers";
/// Where a collector takes metrics when no path is given.
const PATH: &str = "/v1/metrics";

/// A collector that speaks OTLP over HTTP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CollectorConfig {
    /// Where it listens.
    pub address: Address,
    /// The path there.
    pub path: String,
    /// How often it is told.
    pub interval: Duration,
}

impl CollectorConfig {
    pub(super) fn read(reader: &Reader<'_>) -> Option<CollectorConfig> {
        let text = reader.text(KEY).filter(|text| !text.is_empty())?;
        let Some((address, path)) = divide(&text) else {
            let expected = format!("it must be http[s]://host[:port][/path], with credentials in {HEADERS}");
            reader.wrong(
                KEY,
                if text.contains(['@', '?']) { "***" } else { &text },
                expected,
            );
            return None;
        };
        if headers(reader.properties.get(HEADERS)).is_none() {
            let expected = "it must be name=value,name=value with percent-encoded values, and without Connection, \
                            Content-Length, Content-Type or Transfer-Encoding";
            reader.wrong(HEADERS, "***", expected);
        }
        Some(CollectorConfig {
            address,
            path,
            interval: Duration::from_millis(reader.number("otlp.metrics.interval.ms")),
        })
    }
}

impl NodeConfig {
    /// The client for the collector, if there is one. Reads the trust store, and opens no connection.
    pub fn collector_client(&self) -> Option<Result<Client, ConfigError>> {
        let url = Url::parse(self.properties.get(KEY)?.trim())?;
        let mut options = Options::default();
        options.headers = headers(self.properties.get(HEADERS))?;
        let (address, properties) = (url.address(), self.properties.clone());
        let tls = move || {
            let connector = Connector::read(&|key| match key {
                "ssl.truststore.location" | "ssl.truststore.password" => {
                    properties.get(&format!("otlp.metrics.{key}")).cloned()
                }
                _ => None,
            });
            connector
                .map(|it| it.client_config())
                .map_err(|error| match error.key.starts_with("ssl.") {
                    true => format!("otlp.metrics.{error}"),
                    false => error.to_string(),
                })
        };
        Some(Client::new(url, options, tls).map_err(|error| invalid(KEY, &address, error.to_string())))
    }
}

/// The syntax is that of `OTEL_EXPORTER_OTLP_HEADERS`.
fn headers(text: Option<&String>) -> Option<Headers> {
    let items = text
        .into_iter()
        .flat_map(|it| it.split(','))
        .filter(|it| !it.trim().is_empty());
    let pairs = items.map(|item| {
        let (name, value) = item.split_once('=')?;
        Some((name.trim(), percent_decode_str(value.trim()).decode_utf8().ok()?))
    });
    Headers::new(pairs.collect::<Option<Vec<_>>>()?)
}

fn divide(text: &str) -> Option<(Address, String)> {
    let url = Url::parse(text)?;
    let path = Some(url.target())
        .filter(|it| it != "/")
        .unwrap_or_else(|| PATH.to_owned());
    Some((
        Address {
            host: url.host().to_owned(),
            port: url.port(),
        },
        path,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_setting_is_named_without_its_secret() {
        for (key, value) in [
            (KEY, "https://u:sesame@localhost"),
            (HEADERS, "Authorization: sesame"),
            (HEADERS, "a=sesame%0D%0Ab: c"),
            (HEADERS, "Content-Length=1"),
            ("otlp.metrics.ssl.truststore.location", "/no/such/file"),
        ] {
            let error = match NodeConfig::from_properties(testkit::settings(&[
                (KEY, "https://localhost"),
                (key, value),
            ])) {
                Ok(config) => crate::secured::Secured::open(&config.into()).err().unwrap()[0].to_string(),
                Err(errors) => errors.to_string(),
            };
            assert!(error.contains(key) && !error.contains("sesame"), "{error}");
        }
    }

    #[test]
    fn an_endpoint_has_a_host_a_port_and_perhaps_a_path() {
        let divided = |text| divide(text).map(|(address, path)| (address.to_string(), path));
        let found = |address: &str, path: &str| Some((address.to_owned(), path.to_owned()));
        assert_eq!(divided("http://otel:4318"), found("otel:4318", "/v1/metrics"));
        assert_eq!(divided("http://otel:4318/"), found("otel:4318", "/v1/metrics"));
        assert_eq!(divided("http://[::1]:9/a/b"), found("[::1]:9", "/a/b"));
        assert_eq!(divided("https://otel"), found("otel:443", "/v1/metrics"));
        for wrong in ["otel:4318", "grpc://otel:4317", "http://:1", "http://a:1/x y"] {
            assert_eq!(divided(wrong), None, "{wrong}");
        }
    }
}
