//! The names of the `ssl.*` and `sasl.*` keys, Java's and librdkafka's: which exist, and which set the same thing.
//!
//! A misspelt key must be refused, because its default may trust more than was meant.

use model::config::broker_key;
use security::jaas::Entry;
use security::settings::{SettingError, wrong};

pub(crate) const TRUSTED: [&str; 4] = [
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.ca.pem",
    "ssl.ca.location",
];
pub(crate) const PRIVATE_KEY: [&str; 4] = ["ssl.keystore.key", KEYSTORE, "ssl.key.pem", "ssl.key.location"];
pub(crate) const CHAIN: [&str; 3] = [
    "ssl.keystore.certificate.chain",
    "ssl.certificate.pem",
    "ssl.certificate.location",
];
pub(crate) const KEYSTORE: &str = "ssl.keystore.location";
const JAAS: &str = "sasl.jaas.config";

/// The keys of each group are alternatives.
const GROUPS: [&[&str]; 7] = [
    &TRUSTED,
    &PRIVATE_KEY,
    &CHAIN,
    &["sasl.mechanism", "sasl.mechanisms"],
    &[JAAS, "sasl.username"],
    &[
        "sasl.oauthbearer.client.credentials.client.id",
        "sasl.oauthbearer.client.id",
    ],
    &[
        "sasl.oauthbearer.client.credentials.client.secret",
        "sasl.oauthbearer.client.secret",
    ],
];

/// Further keys that only clients have. Those that are not read choose a login that fails without them.
const OF_CLIENTS: [&str; 13] = [
    "sasl.kerberos.keytab",
    "sasl.kerberos.principal",
    "sasl.oauthbearer.assertion.jwt.template.file",
    "sasl.oauthbearer.assertion.private.key.pem",
    "sasl.oauthbearer.config",
    "sasl.oauthbearer.extensions",
    "sasl.oauthbearer.grant.type",
    "sasl.oauthbearer.header.urlencode",
    "sasl.oauthbearer.metadata.authentication.type",
    "sasl.oauthbearer.method",
    "sasl.oauthbearer.token",
    "sasl.password",
    "ssl.ca.certificate.stores",
];

/// Keys that choose algorithms or their implementation. They are accepted, and deserve a warning.
pub const WITHOUT_EFFECT: [&str; 6] = [
    "ssl.curves.list",
    "ssl.engine.id",
    "ssl.engine.location",
    "ssl.provider",
    "ssl.providers",
    "ssl.sigalgs.list",
];

/// Whether a broker, a Java client or librdkafka has a key of this name.
pub fn is_known(key: &str) -> bool {
    let mut lists = GROUPS.into_iter().chain([&OF_CLIENTS[..], &WITHOUT_EFFECT]);
    lists.any(|keys| keys.contains(&key)) || broker_key(key).is_some()
}

/// Whether a key names a store, or holds its content.
pub fn is_store(key: &str) -> bool {
    TRUSTED
        .iter()
        .chain(&PRIVATE_KEY)
        .chain(&CHAIN)
        .any(|it| *it == key)
}

/// Whether `key`, set in a more specific place, makes `other` void.
pub fn replaces(key: &str, other: &str) -> bool {
    let has_both = |group: &&[&str]| group.contains(&key) && group.contains(&other);
    key != other && GROUPS.iter().any(has_both)
        || key == KEYSTORE && CHAIN.contains(&other)
        || key == JAAS && other == "sasl.password"
}

/// Checks the name of a client's `ssl.*` or `sasl.*` key.
///
/// # Errors
/// It is unknown, or names a class whose checks would not be made.
pub fn check(key: &str, value: &str) -> Result<(), SettingError> {
    const DEFAULT_ENGINE: &str = "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory";
    if key == "ssl.engine.factory.class" && !matches!(value.trim(), "" | DEFAULT_ENGINE) {
        return Err(wrong(key, security::classes::FOREIGN));
    }
    match is_known(key) {
        true => Ok(()),
        false => Err(wrong(
            key,
            "unknown security configuration key; correct its name or remove it",
        )),
    }
}

/// Checks the `ssl.*` options of a JAAS entry, which secure the connection to an OAuth provider.
///
/// # Errors
/// As for [`check`].
pub fn check_jaas(entry: &Entry) -> Result<(), SettingError> {
    let mut options = entry.options().filter(|(name, _)| name.starts_with("ssl."));
    let checked = options.try_for_each(|(name, value)| check(name, value));
    checked.map_err(|error| wrong(JAAS, format!("option {error}")))
}

/// The error for two keys that set the same thing to different values.
pub(crate) fn conflict(key: &str, other: &str) -> SettingError {
    wrong(
        key,
        format!("it conflicts with {other}, which is also set; remove one of them"),
    )
}
