//! Warnings about settings that are read as Kafka reads them, but probably not as they were meant. None shows a secret.

use model::config::named_broker_key;

use super::given::{Given, Origin};
use super::listeners::SecurityProtocol;
use super::node::NodeConfig;

impl Given {
    /// Warnings about how values are written.
    pub(super) fn syntax_warnings(&self) -> Vec<String> {
        let warning = |name: &String| {
            named_broker_key(name)?;
            let (value, origin) = (self.get(name)?, self.origin(name)?);
            let is_in_file = matches!(origin, Origin::File(..));
            let has_reference = ["${file:", "${dir:", "${directory:", "${env:"]
                .iter()
                .any(|it| value.contains(it));
            let what = if is_in_file && without_comment(value) != value {
                "`#` does not start a comment here and is part of the value; put the comment on its own line"
            } else if without_quotes(value) != value {
                "the quotes are part of the value"
            } else if is_in_file && is_utf8_read_as_latin1(value) {
                "the value is UTF-8, but is read as ISO 8859-1, as in Kafka; write other characters as \\uXXXX"
            } else if has_reference && !self.references.has(name) {
                "the reference is not resolved because config.providers does not list its provider"
            } else if name.ends_with("listeners") && value.contains("${") && !self.references.has(name) {
                "`${...}` is not expanded, and is part of the value"
            } else {
                return None;
            };
            Some(format!("{origin}: {name}: {what}"))
        };
        let quoted_id = self.cluster_id().filter(|id| without_quotes(id) != *id);
        let of_id = quoted_id.map(|id| format!("cluster id {id}: the quotes are part of the value"));
        self.properties()
            .keys()
            .filter_map(warning)
            .chain(of_id)
            .collect()
    }

    /// Warnings about security variables that protect less than they seem to.
    pub(super) fn security_warnings(&self, node: &NodeConfig) -> Vec<String> {
        let protocols = || node.listeners.iter().map(|it| it.protocol);
        let unused = [
            (
                "sasl.enabled.mechanisms",
                !protocols().any(|it| it.has_sasl()),
                "no listener uses SASL",
            ),
            (
                "ssl.keystore.location",
                !protocols().any(|it| it.has_tls()),
                "no listener uses TLS",
            ),
            (
                "ssl.client.auth",
                self.get("ssl.client.auth") != Some("none")
                    && !protocols().any(|it| it == SecurityProtocol::Ssl),
                "it applies only to SSL listeners; for SASL_SSL, set listener.name.NAME.ssl.client.auth",
            ),
        ];
        let warnings = unused
            .into_iter()
            .filter_map(|(key, is_unused, why)| match self.origin(key)? {
                Origin::Variable(name) if is_unused => Some(format!("{name} has no effect: {why}")),
                _ => None,
            });
        warnings.collect()
    }
}

pub(super) fn without_comment(value: &str) -> &str {
    let start = [" #", "\t#"].iter().filter_map(|it| value.find(it)).min();
    start.map_or(value, |start| value[..start].trim_end())
}

pub(super) fn without_quotes(value: &str) -> &str {
    let inside = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
    inside('"').or_else(|| inside('\'')).unwrap_or(value)
}

fn is_utf8_read_as_latin1(value: &str) -> bool {
    let bytes: Result<Vec<u8>, _> = value.chars().map(u8::try_from).collect();
    !value.is_ascii() && bytes.is_ok_and(|bytes| str::from_utf8(&bytes).is_ok())
}
