//! How a client proves who it is and checks whom it talks to: Kafka's `ssl.*` and `sasl.*` settings.
//!
//! What each means is `transport::Security`'s matter. Any of them may hold a password or a key, so none is ever shown.

use std::collections::BTreeMap;

use security::{Secret, SecurityProtocol};
use transport::{Security, jvm, keys};

use crate::setting::{FromText, SettingError};

/// A client's `ssl.*` and `sasl.*` configuration, as given. `Debug` shows only the keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SecuritySettings(BTreeMap<String, Secret>);

impl SecuritySettings {
    pub(crate) fn knows(key: &str) -> bool {
        // The last two are system properties in Java, and keys like any other here.
        let families = ["ssl.", "sasl.", "java.security.", "org.apache.kafka.sasl."];
        families.iter().any(|family| key.starts_with(family))
            || matches!(key, "https.ca.location" | "https.ca.pem")
    }

    pub(crate) fn set(&mut self, key: &str, value: &str) {
        self.0.insert(key.to_owned(), Secret::new(value.trim()));
    }

    /// Reads those that a protocol needs, and the files that they name.
    pub(crate) fn read(&self, protocol: SecurityProtocol) -> Result<Security, SettingError> {
        let value = |key: &str| self.0.get(key).map(|value| value.expose().to_owned());
        self.check_keys(protocol)?;
        if protocol.has_tls()
            && value("ssl.crl.location").is_none_or(|path| path.is_empty())
            && let Some(variable) = jvm::checks_revocation(&|name| std::env::var(name).ok())
        {
            tracing::warn!(
                "certificate revocation is not checked, although {variable} enables it; set ssl.crl.location"
            );
        }
        Ok(Security::read(protocol, &value)?)
    }

    /// An unknown key is an error where the protocol uses its family, and a warning elsewhere.
    fn check_keys(&self, protocol: SecurityProtocol) -> Result<(), SettingError> {
        for (key, value) in &self.0 {
            let is_used = match key.split('.').next() {
                Some("ssl") => protocol.has_tls(),
                Some("sasl") => protocol.has_sasl(),
                _ => continue,
            };
            match keys::check(key, value.expose()) {
                Err(error) if is_used => return Err(error.into()),
                Err(error) => tracing::warn!("{error}"),
                Ok(())
                    if is_used
                        && keys::WITHOUT_EFFECT.contains(&key.as_str())
                        && !value.expose().is_empty() =>
                {
                    tracing::warn!("{key} has no effect in this client");
                }
                Ok(()) => {}
            }
        }
        Ok(())
    }
}

impl FromText for SecurityProtocol {
    const EXPECTED: &'static str = "`PLAINTEXT`, `SSL`, `SASL_PLAINTEXT` or `SASL_SSL`";

    fn from_text(text: &str) -> Option<Self> {
        SecurityProtocol::from_name(text)
    }
}

#[cfg(test)]
mod tests {
    use crate::{Client, ClientConfig, ClientError, apply_settings};

    fn config(settings: &[(&str, &str)]) -> ClientConfig {
        let mut config = ClientConfig::default();
        config.set("bootstrap.servers", "localhost:1").unwrap();
        let unknown = apply_settings(&mut [&mut config], settings.iter().copied()).unwrap();
        assert!(unknown.is_empty(), "{unknown:?}");
        config
    }

    #[test]
    fn a_password_is_shown_neither_by_the_settings_nor_by_the_client() {
        let jaas = "org.apache.kafka.common.security.plain.PlainLoginModule required \
                    username=\"u\" password=\"sesame\";";
        let config = config(&[
            ("security.protocol", "sasl_plaintext"),
            ("sasl.mechanism", "PLAIN"),
            ("sasl.jaas.config", jaas),
        ]);
        let shown = format!("{config:?} {:?}", Client::new(config.clone()).unwrap());
        assert!(
            shown.contains("sasl.jaas.config") && !shown.contains("sesame"),
            "{shown}"
        );
    }

    #[test]
    fn a_store_that_is_not_there_is_told_before_any_connection() {
        let config = config(&[
            ("security.protocol", "SSL"),
            ("ssl.truststore.location", "/nowhere/ca.pem"),
        ]);
        let error = Client::new(config).unwrap_err();
        assert!(matches!(error, ClientError::Setting(_)), "{error}");
        assert!(error.to_string().contains("ssl.truststore"), "{error}");
    }
}
