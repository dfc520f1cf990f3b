//! The environment of a node: which variables are settings, and which carry security settings that it would ignore.
//!
//! The images of Apache Kafka, Confluent and Bitnami turn some variables into users, stores and JVM options with their
//! own scripts. A node that started without them could be open where its operator believes that it is closed.

use std::collections::BTreeMap;

use model::config::{ConfigError, broker_key};
use transport::jvm;

use super::container::{CLUSTER_IDS, IN_IMAGE, ROOT};
use super::listeners::invalid;
use super::node::NodeConfig;
use super::review::nearest_key;
use super::security_keys::{absent_listener, unread};

pub(super) const ALLOW_PLAINTEXT: &str = "ALLOW_PLAINTEXT_LISTENER";

/// Variables of the images that start with `KAFKA_` and are neither settings nor JVM options.
const NOT_CONFIGURATION: [&str; 7] = [
    "KAFKA_CLUSTER_ID",
    "KAFKA_KRAFT_CLUSTER_ID",
    "KAFKA_MOUNTED_CONF_DIR",
    "KAFKA_VERSION",
    "KAFKA_LOG4J_ROOT_LOGLEVEL",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
];

/// How the variables begin that only the scripts of the images read, and what to set instead.
const OF_IMAGES: [(&[&str], &str); 4] = [
    (
        &[
            "KAFKA_CLIENT_USER",
            "KAFKA_CLIENT_PASSWORD",
            "KAFKA_BROKER_USER",
            "KAFKA_BROKER_PASSWORD",
            "KAFKA_INTER_BROKER_USER",
            "KAFKA_INTER_BROKER_PASSWORD",
            "KAFKA_CONTROLLER_USER",
            "KAFKA_CONTROLLER_PASSWORD",
        ],
        "listener.name.LISTENER.MECHANISM.sasl.jaas.config, or `gracchus storage format --add-scram`",
    ),
    (
        &["KAFKA_TLS_", "KAFKA_CERTIFICATE_PASSWORD"],
        "ssl.keystore.*, ssl.truststore.* and ssl.client.auth",
    ),
    (
        &[
            "KAFKA_SSL_KEY_CREDENTIALS",
            "KAFKA_SSL_KEYSTORE_CREDENTIALS",
            "KAFKA_SSL_KEYSTORE_FILENAME",
            "KAFKA_SSL_TRUSTSTORE_CREDENTIALS",
            "KAFKA_SSL_TRUSTSTORE_FILENAME",
        ],
        "the variables that end in _LOCATION and _PASSWORD",
    ),
    (
        &[
            "KAFKA_ZOOKEEPER_PROTOCOL",
            "KAFKA_ZOOKEEPER_USER",
            "KAFKA_ZOOKEEPER_PASSWORD",
            "KAFKA_ZOOKEEPER_TLS_",
        ],
        "zookeeper.sasl.jaas.config (TLS to ZooKeeper is not supported)",
    ),
];

/// The keys outside `ssl.*` and `sasl.*` whose defaults leave a node open.
const OF_ACCESS: [&str; 5] = [
    "authorizer.class.name",
    "listener.security.protocol.map",
    "listeners",
    "principal.builder.class",
    "security.inter.broker.protocol",
];

/// The key that a variable sets: `KAFKA_` or `KAFKA_CFG_` and the key in capitals, with `_` for a dot, `__` for an
/// underscore and `___` for a dash.
pub(super) fn key_of(variable: &str) -> Option<String> {
    if NOT_CONFIGURATION.contains(&variable) || jvm::OPTION_VARIABLES.contains(&variable) {
        return None;
    }
    let name = variable.strip_prefix("KAFKA_")?;
    let name = name.strip_prefix("CFG_").unwrap_or(name).to_ascii_lowercase();
    let name = name.replace("___", "-").replace("__", "\u{0}");
    Some(name.replace('_', ".").replace('\u{0}', "_"))
}

/// The variables that concern a node.
#[derive(Clone, Default)]
pub(super) struct Environment(pub(super) BTreeMap<String, String>);

impl Environment {
    pub(super) fn of(variables: impl IntoIterator<Item = (String, String)>) -> Environment {
        let concerns = |name: &str| {
            name.starts_with("KAFKA_")
                || [ALLOW_PLAINTEXT, ROOT, IN_IMAGE, CLUSTER_IDS[0]].contains(&name)
                || jvm::OPTION_VARIABLES.contains(&name)
        };
        Environment(variables.into_iter().filter(|(name, _)| concerns(name)).collect())
    }

    /// The value of a variable, unless it is empty.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0
            .get(name)
            .map(String::as_str)
            .filter(|it| !it.trim().is_empty())
    }

    /// The same, and removes it.
    pub(super) fn take(&mut self, name: &str) -> Option<String> {
        self.0.remove(name).filter(|it| !it.trim().is_empty())
    }

    /// The variable, the key and the value of each setting.
    pub(super) fn settings(&self) -> impl Iterator<Item = (&str, String, &str)> {
        let all = self.0.iter();
        all.filter_map(|(variable, value)| Some((variable.as_str(), key_of(variable)?, value.as_str())))
    }

    /// Why a node must not start in this environment, each mistake under the name of its variable. `config` is the node,
    /// where its settings describe one.
    pub(super) fn mistakes(&self, config: Option<&NodeConfig>) -> Vec<ConfigError> {
        let mut found = Vec::new();
        for (variable, key, value) in self.settings() {
            let why = self.contradicted(variable, value).or_else(|| {
                let asks_for_nothing = matches!(&*value.trim().to_lowercase(), "" | "false" | "plaintext");
                ignored(variable, &key, config).filter(|_| !asks_for_nothing && !is_service_link(variable))
            });
            found.extend(why.map(|why| (variable, why)));
        }
        let allows_plaintext =
            |value: &String| matches!(&*value.trim().to_lowercase(), "" | "yes" | "true" | "1");
        if !self.0.get(ALLOW_PLAINTEXT).is_none_or(allows_plaintext) {
            let why = "this value requires TLS or SASL on every client listener, and is enforced only on a \
                 node without a configuration file";
            found.push((ALLOW_PLAINTEXT, why.to_owned()));
        }
        found.extend(config.into_iter().flat_map(|config| self.of_jvm(config)));
        found
            .into_iter()
            .map(|(variable, why)| invalid(variable, "***", why))
            .collect()
    }

    fn contradicted(&self, variable: &str, value: &str) -> Option<String> {
        let synonym = format!("KAFKA_{}", variable.strip_prefix("KAFKA_CFG_")?);
        let differs = self.0.get(&synonym)?.trim() != value.trim();
        differs.then(|| format!("{synonym} sets the same key to a different value; remove one of them"))
    }

    fn of_jvm(&self, config: &NodeConfig) -> Vec<(&'static str, String)> {
        let environment = |name: &str| self.0.get(name).cloned();
        let (mut found, secured) = (Vec::new(), &config.secured);
        let mut verifying = config.verifying_clients().chain(config.reached_by_tls());
        if let Some(variable) = jvm::checks_revocation(&environment)
            && let Some(listener) = verifying.find(|it| !secured.has(it, "ssl.crl.location"))
        {
            let why = format!(
                "-Dcom.sun.net.ssl.checkRevocation=true requires revocation checks, but listener \
                 {listener} has no CRL; set ssl.crl.location (CRL distribution points and OCSP are not \
                 supported)"
            );
            found.push((variable, why));
        }
        if let Some(variable) = jvm::names_trust_store(&environment)
            && let Some(listener) = config.reached_by_tls().find(|it| !secured.has_truststore(it))
        {
            let why = format!(
                "-Djavax.net.ssl.trustStore is not supported, so connections to listener {listener} \
                 would use the system truststore; set ssl.truststore.location"
            );
            found.push((variable, why));
        }
        found
    }
}

/// Kubernetes sets such variables for each service, and one may be called `kafka-tls`.
fn is_service_link(variable: &str) -> bool {
    variable.ends_with("_SERVICE_HOST") || variable.split('_').any(|word| word == "PORT")
}

/// Why a variable is refused, if it carries a security setting that has no effect.
fn ignored(variable: &str, key: &str, config: Option<&NodeConfig>) -> Option<String> {
    if broker_key(key).is_some() {
        return None;
    }
    let is_among = |beginnings: &[&str]| beginnings.iter().any(|it| variable.starts_with(it));
    if let Some((_, instead)) = OF_IMAGES.iter().find(|(beginnings, _)| is_among(beginnings)) {
        return Some(format!(
            "this security variable would have no effect: it applies only to a node without a \
             configuration file, and only if its protocol is in use; check the listeners, or remove it \
             and use {instead}"
        ));
    }
    if let Some(meant) = nearest_key(key.strip_suffix(".file").unwrap_or(key), OF_ACCESS.into_iter()) {
        let meant = meant.to_uppercase().replace('.', "_");
        return Some(format!(
            "this security variable is not supported; set the value in KAFKA_{meant}"
        ));
    }
    let listeners = config.map_or(&[][..], |config| config.listeners.as_slice());
    let why = unread(key, listeners).or_else(|| {
        Some(format!(
            "listener {} does not exist",
            absent_listener(key, config?)?
        ))
    })?;
    Some(format!(
        "it sets {key} (`__` stands for an underscore, `___` for a dash): {why}"
    ))
}
