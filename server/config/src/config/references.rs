//! A node's references to `config.providers`: resolved once, at the start, and shown as written afterwards.

use model::config::{ConfigError, Kind, Valid, named_broker_key};
use text::providers::{Providers, is_declaration};

use super::given::Properties;
use super::listeners::invalid;

/// Keys that describe the cluster's layout. Tools and joining nodes need their values.
const OF_LAYOUT: [&str; 13] = [
    "advertised.listeners",
    "authorizer.class.name",
    "broker.rack",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
    "listeners",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "super.users",
];

/// The settings that have references, as they were written.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct References(Properties);

impl References {
    /// Resolves the settings that a node reads. One that fails keeps its text, and yields an error.
    pub(super) fn resolve(properties: &mut Properties) -> (References, Vec<ConfigError>) {
        let mut declared = properties.clone();
        declared.retain(|name, _| is_declaration(name));
        let mut providers = Providers::new(&declared);
        let (mut written, mut errors) = (Properties::new(), Vec::new());
        for (name, text) in properties {
            // A plug-in's setting may refer to a provider that only Java has.
            let is_read = || named_broker_key(name).is_some() || name.starts_with("listener.name.");
            if providers.is_used_by(text) && !is_declaration(name) && is_read() {
                written.insert(name.clone(), text.clone());
                match providers.resolve(text) {
                    Ok(resolved) => *text = resolved,
                    Err(error) => errors.push(invalid(name, "***", error.to_string())),
                }
            }
        }
        (References(written), errors)
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Those that no dynamic setting replaces.
    pub(super) fn without(&self, dynamic: &Properties) -> References {
        let mut written = self.0.clone();
        written.retain(|name, _| !dynamic.contains_key(name));
        References(written)
    }

    /// The error with the reference in place of the value, which may be a secret under the wrong key.
    pub(super) fn redact(&self, error: ConfigError) -> ConfigError {
        let ConfigError::Invalid { key, value, expected } = &error else {
            return error;
        };
        // An error about a listener's setting may lack the prefix.
        let is_about = |name: &str| named_broker_key(name).is_some_and(|it| it.name == key);
        let of_listener = || self.0.iter().find(|(name, _)| is_about(name));
        match self.0.get_key_value(key).or_else(of_listener) {
            Some((name, written)) if value != "***" => invalid(name, written, expected),
            _ => error,
        }
    }

    /// The settings as DescribeConfigs shows them: free text, which may hold a secret, keeps its reference.
    pub(super) fn described(&self, resolved: &Properties) -> Properties {
        let mut hidden = self.0.clone();
        hidden.retain(|name, _| {
            named_broker_key(name).is_some_and(|key| {
                matches!(key.kind, Kind::String | Kind::List | Kind::Class)
                    && !matches!(
                        key.valid,
                        Valid::OneOf(_) | Valid::OneOfAnyCase(_) | Valid::ListOf(_)
                    )
                    && !OF_LAYOUT.contains(&key.name)
            })
        });
        resolved.clone().into_iter().chain(hidden).collect()
    }
}

/// Dynamic settings are never resolved (CVE-2024-31141), so a reference in a secret would itself become the password.
pub(super) fn in_dynamic_secrets(at_start: &Properties, dynamic: &Properties) -> Vec<ConfigError> {
    const WHY: &str =
        "config.providers do not apply to dynamic configuration; put the reference in the configuration file";
    let providers = [at_start, dynamic].map(Providers::new);
    dynamic
        .iter()
        .filter(|(_, text)| providers.iter().any(|it| it.is_used_by(text)))
        .filter(|(name, _)| named_broker_key(name).is_some_and(|key| key.is_sensitive()))
        .map(|(name, text)| invalid(name, text, WHY))
        .collect()
}
