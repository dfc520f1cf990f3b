//! The images' variables for key stores and trust stores.

use std::path::{Path, PathBuf};

use crate::config::given::{Given, Origin};
use crate::config::listeners::SecurityProtocol;
use crate::config::secured::prefixed;

const KEYSTORE: &str = "ssl.keystore.location";
const TRUSTSTORE: &str = "ssl.truststore.location";
const CLIENT_AUTH: &str = "ssl.client.auth";
const TYPE: &str = "KAFKA_TLS_TYPE";

const STORES: [(&str, &str); 2] = [
    ("KAFKA_SSL_KEYSTORE_FILENAME", KEYSTORE),
    ("KAFKA_SSL_TRUSTSTORE_FILENAME", TRUSTSTORE),
];
const PASSWORDS: [(&str, &str); 3] = [
    ("KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"),
    ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"),
    ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"),
];

impl Given {
    pub(super) fn apply_tls(&mut self) {
        if !self.uses(SecurityProtocol::has_tls) {
            return;
        }
        for (variable, key) in STORES {
            if let Some(path) = self.secret_path(variable) {
                self.translate(variable, key, path.display().to_string());
            }
        }
        for (variable, key) in PASSWORDS {
            if let Some(password) = self
                .secret_path(variable)
                .and_then(|path| self.read_secret(variable, &path))
            {
                self.translate(variable, key, password);
            }
        }
        if self.container.is_bitnami {
            self.apply_bitnami_stores();
            self.apply_bitnami_client_auth();
        }
    }

    fn secret_path(&mut self, variable: &str) -> Option<PathBuf> {
        let name = self.take(variable)?;
        let (name, dir) = (name.trim(), self.rooted("/etc/kafka/secrets"));
        // The scripts put the directory before an absolute path too.
        let inside = dir.join(name.trim_start_matches('/'));
        Some(if inside.exists() { inside } else { dir.join(name) })
    }

    fn apply_bitnami_stores(&mut self) {
        let extension = self
            .take(TYPE)
            .map_or("jks".to_owned(), |it| it.trim().to_lowercase());
        if !matches!(&*extension, "jks" | "pem") {
            return self.refuse(TYPE, "it must be JKS or PEM");
        }
        if let Some(password) = self.take("KAFKA_CERTIFICATE_PASSWORD") {
            PASSWORDS
                .iter()
                .for_each(|(_, key)| self.set_default(key, &password));
        }
        let file = |name: &str| self.bitnami_file(&format!("certs/kafka.{name}"));
        let [keystore, truststore] = ["keystore", "truststore"].map(|it| file(&format!("{it}.{extension}")));
        let private_key = file("keystore.key").filter(|_| extension == "pem");
        if let Some(path) = self.take("KAFKA_TLS_TRUSTSTORE_FILE") {
            self.translate("KAFKA_TLS_TRUSTSTORE_FILE", TRUSTSTORE, path);
        } else if let Some(path) =
            truststore.filter(|_| self.non_empty("ssl.truststore.certificates").is_none())
        {
            self.set_default(TRUSTSTORE, path.display().to_string());
        }
        match (keystore, private_key) {
            _ if self
                .non_empty(KEYSTORE)
                .or(self.non_empty("ssl.keystore.key"))
                .is_some() => {}
            (Some(chain), Some(key)) => {
                self.inline("ssl.keystore.certificate.chain", &chain);
                self.inline("ssl.keystore.key", &key);
            }
            (Some(store), None) => self.set_default(KEYSTORE, store.display().to_string()),
            (None, _) => self.warn(format!(
                "{TYPE}: kafka.keystore.{extension} is not mounted in /bitnami/kafka/config/certs"
            )),
        }
    }

    fn inline(&mut self, key: &str, path: &Path) {
        if let Some(pem) = self.read_secret(TYPE, path) {
            self.set_default(key, pem);
        }
    }

    fn apply_bitnami_client_auth(&mut self) {
        let listeners = self
            .all_listeners()
            .into_iter()
            .filter(|it| self.protocol(it).has_tls());
        let mut keys: Vec<_> = listeners
            .map(|it| (format!("KAFKA_TLS_{it}_CLIENT_AUTH"), prefixed(&it, CLIENT_AUTH)))
            .collect();
        keys.push(("KAFKA_TLS_CLIENT_AUTH".to_owned(), CLIENT_AUTH.to_owned()));
        for (variable, key) in keys {
            if let Some(value) = self.take(&variable) {
                self.translate(&variable, &key, value);
            }
        }
        // Unlike Kafka, that image demands client certificates by default, but for the listeners of a mounted file.
        if !matches!(self.origin("listeners"), Some(Origin::File(..))) {
            self.set_default(CLIENT_AUTH, "required");
        }
    }
}
