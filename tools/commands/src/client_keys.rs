//! The settings of a client file. One file often serves several programs, so unknown keys are warnings. Values are never shown.

use std::collections::BTreeSet;

use broker::config::{Given, nearest_key};
use client::{ClientConfig, ConsumerConfig, ProducerConfig, SettingTarget as _, ShareConsumerConfig};
use model::config::broker_keys;

const WARNINGS_MAX: usize = 20;
/// No key is longer, and the search for a similar one takes time by the length.
const KEY_BYTES_MAX: usize = 100;

/// Keys of Kafka's Java clients that this client does not use.
const JAVA_KEYS: &str = "bootstrap.resolve.timeout.ms buffer.memory.allocation.strategy client.dns.lookup \
    compression.lz4.level config.providers enable.metrics.push exclude.internal.topics interceptor.classes \
    key.deserializer key.serializer metadata.cluster.check.enable metadata.max.idle.ms \
    metadata.recovery.rebootstrap.trigger.ms metadata.recovery.strategy partitioner.availability.timeout.ms \
    partitioner.class receive.buffer.bytes reconnect.backoff.max.ms reconnect.backoff.ms send.buffer.bytes \
    transaction.two.phase.commit.enable value.deserializer value.serializer";
/// Prefixes of keys for serializers, plug-ins and listeners.
const OTHER_PREFIXES: [&str; 5] = [
    "schema.registry.",
    "basic.auth.",
    "bearer.auth.",
    "config.providers.",
    "listener.name.",
];

/// A configuration value, unless its key or its form suggests a secret. It errs on the side of hiding.
pub fn redacted<'a>(key: &str, value: &'a str) -> &'a str {
    const WORDS: [&str; 10] = [
        "pass",
        "secret",
        "token",
        "jaas",
        "credential",
        "user.info",
        "headers",
        ".pem",
        "extensions",
        "digest",
    ];
    let key = key.to_ascii_lowercase();
    let is_secret =
        WORDS.iter().any(|it| key.contains(it)) || key.ends_with("key") || key.ends_with(".config");
    let has_secret = value.contains("://") && value.contains(['@', '?']) || value.contains("PRIVATE KEY");
    if (is_secret && !key.ends_with(".ms")) || has_secret {
        "[hidden]"
    } else {
        value
    }
}

/// The settings with their references to `config.providers` resolved.
pub fn resolved(given: &Given) -> Result<Vec<(String, String)>, text::providers::Error> {
    text::providers::resolve_all(&given.properties()).map(Vec::from_iter)
}

/// Warns about the keys that no client has. A node's keys pass, because some tools are given its file.
pub fn check<'a>(keys: impl IntoIterator<Item = &'a String>) {
    let mut known = [
        ClientConfig::KEYS,
        ProducerConfig::KEYS,
        ConsumerConfig::KEYS,
        ShareConsumerConfig::KEYS,
    ]
    .concat();
    known.extend(JAVA_KEYS.split(' ').chain(broker_keys().map(|key| key.name)));
    let client = ClientConfig::default();
    let is_in_family = |key: &str| client.knows(key) || OTHER_PREFIXES.iter().any(|it| key.starts_with(it));
    check_against(keys.into_iter().filter(|key| !is_in_family(key)), &known);
}

/// Warns about the keys that are not among `known`.
pub fn check_against<'a>(keys: impl Iterator<Item = &'a String>, known: &[&str]) {
    let known: BTreeSet<&str> = known.iter().copied().collect();
    let unknown: Vec<_> = keys.filter(|key| !known.contains(key.as_str())).collect();
    for key in unknown.iter().take(WARNINGS_MAX) {
        // A stray line of a password or a private key is parsed as a key too.
        let described = describe(key, &known).unwrap_or_else(|| {
            "a line that is not a property; a multi-line value needs `\\` at the end of each line".to_owned()
        });
        eprintln!("warning: ignoring {described}");
    }
    if unknown.len() > WARNINGS_MAX {
        eprintln!(
            "warning: ignoring {} more unknown keys",
            unknown.len() - WARNINGS_MAX
        );
    }
}

/// `None` for what does not look like a key.
fn describe(key: &str, known: &BTreeSet<&str>) -> Option<String> {
    if key.len() > KEY_BYTES_MAX {
        return None;
    }
    let normal = key.to_lowercase().replace(['_', '-'], ".");
    // `ack` is too short for `nearest_key` to find `acks`.
    let plural = known.get(format!("{normal}s").as_str()).copied();
    match plural.or_else(|| nearest_key(&normal, known.iter().copied())) {
        Some(meant) => Some(format!(
            "unknown key `{}`; did you mean {meant}?",
            key.escape_debug()
        )),
        None => {
            let is_dotted = key.contains('.')
                && key
                    .bytes()
                    .all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'_' | b'-'));
            is_dotted.then(|| format!("unknown key `{key}`"))
        }
    }
}
