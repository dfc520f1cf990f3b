//! Where metrics are pushed to.

use std::time::Duration;

use super::cluster::Address;
use super::listeners::host_and_port;
use super::reader::Reader;

const KEY: &str = "otlp.metrics.endpoint";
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
            reader.wrong(KEY, &text, "it must be http://host:port, with a path or without");
            return None;
        };
        Some(CollectorConfig {
            address,
            path,
            interval: Duration::from_millis(reader.number("otlp.metrics.interval.ms")),
        })
    }
}

fn divide(text: &str) -> Option<(Address, String)> {
    let rest = text.strip_prefix("http://")?;
    let (address, path) = match rest.find('/') {
        Some(at) => rest.split_at(at),
        None => (rest, ""),
    };
    let (host, port) = host_and_port(address)?;
    let path = if path.is_empty() || path == "/" {
        PATH
    } else {
        path
    };
    let is_a_path = path.bytes().all(|byte| byte.is_ascii_graphic());
    (is_a_path && !host.is_empty()).then(|| (Address { host, port }, path.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_has_a_host_a_port_and_perhaps_a_path() {
        let divided = |text| divide(text).map(|(address, path)| (address.to_string(), path));
        let found = |address: &str, path: &str| Some((address.to_owned(), path.to_owned()));
        assert_eq!(divided("http://otel:4318"), found("otel:4318", "/v1/metrics"));
        assert_eq!(divided("http://otel:4318/"), found("otel:4318", "/v1/metrics"));
        assert_eq!(divided("http://[::1]:9/a/b"), found("[::1]:9", "/a/b"));
        for wrong in [
            "otel:4318",
            "https://otel:4318",
            "http://otel",
            "http://:1",
            "http://a:1/x y",
        ] {
            assert_eq!(divided(wrong), None, "{wrong}");
        }
    }
}
