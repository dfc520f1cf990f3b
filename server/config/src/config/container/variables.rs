//! The variables themselves: escapes, older names, and values in files.

use std::path::Path;

use super::CLUSTER_IDS;
use crate::config::environment::{ALLOW_PLAINTEXT, Environment, key_of};
use crate::config::given::{Given, Origin};

const FILE_BYTES_MAX: usize = 1 << 20;

/// Variables that only Bitnami's image has. Each may also be given in a file, as `NAME_FILE`.
const OF_BITNAMI: [&str; 19] = [
    "KAFKA_CERTIFICATE_PASSWORD",
    "KAFKA_CFG_SASL_ENABLED_MECHANISMS",
    "KAFKA_CLIENT_LISTENER_NAME",
    "KAFKA_CLIENT_PASSWORDS",
    "KAFKA_CLIENT_USERS",
    "KAFKA_CONTROLLER_PASSWORD",
    "KAFKA_CONTROLLER_USER",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_INITIAL_CONTROLLERS",
    "KAFKA_INTER_BROKER_PASSWORD",
    "KAFKA_INTER_BROKER_USER",
    "KAFKA_MOUNTED_CONF_DIR",
    "KAFKA_SKIP_KRAFT_STORAGE_INIT",
    "KAFKA_TLS_CLIENT_AUTH",
    "KAFKA_TLS_TRUSTSTORE_FILE",
    "KAFKA_TLS_TYPE",
    "KAFKA_ZOOKEEPER_PASSWORD",
    "KAFKA_ZOOKEEPER_PROTOCOL",
    "KAFKA_ZOOKEEPER_USER",
];

/// Bitnami's older names, and the current ones.
const ALIASES: [(&str, &str); 6] = [
    ("KAFKA_BROKER_PASSWORD", "KAFKA_CLIENT_PASSWORDS"),
    ("KAFKA_BROKER_USER", "KAFKA_CLIENT_USERS"),
    ("KAFKA_LOGS_DIRS", "KAFKA_CFG_LOG_DIRS"),
    ("KAFKA_MAX_MESSAGE_BYTES", "KAFKA_CFG_MESSAGE_MAX_BYTES"),
    ("KAFKA_SEGMENT_BYTES", "KAFKA_CFG_LOG_SEGMENT_BYTES"),
    (
        "KAFKA_ZOOKEEPER_CONNECT_TIMEOUT_MS",
        "KAFKA_CFG_ZOOKEEPER_CONNECTION_TIMEOUT_MS",
    ),
];

/// The images write settings into a properties file, so their backslashes are escapes.
pub(super) fn unescaped((name, value): (String, String)) -> (String, String) {
    let is_setting = |key: String| {
        key.starts_with("listener.name.")
            || text::providers::is_declaration(&key)
            || model::config::broker_key(&key).is_some()
    };
    if !value.contains('\\') || !key_of(&name).is_some_and(is_setting) {
        return (name, value);
    }
    let parsed: Vec<_> = model::properties_of_text(&format!("key={value}")).collect();
    match parsed.as_slice() {
        [Ok(only)] => (name, only.value.clone()),
        _ => (name, value),
    }
}

impl Given {
    /// As [`Given::add_variables`], with the further names that the images have.
    pub fn add_container_variables(&mut self, variables: impl IntoIterator<Item = (String, String)>) {
        let mut all = Environment::of(variables);
        for name in OF_BITNAMI.iter().chain(&CLUSTER_IDS) {
            let variable = format!("{name}_FILE");
            if let Some(value) = all
                .take(&variable)
                .and_then(|path| self.read_secret(&variable, Path::new(&path)))
            {
                all.0.insert((*name).to_owned(), value);
            }
        }
        if all.take("KAFKA_OPTS_FILE").is_some() {
            self.refuse(
                "KAFKA_OPTS_FILE",
                "its options would be ignored; put them in KAFKA_OPTS",
            );
        }
        self.container.is_bitnami = all.0.keys().any(|name| {
            name.starts_with("KAFKA_CFG_") || name == ALLOW_PLAINTEXT || OF_BITNAMI.contains(&name.as_str())
        });
        for (old, new) in ALIASES {
            if self.container.is_bitnami
                && all.get(new).is_none()
                && let Some(value) = all.take(old)
            {
                all.0.insert(new.to_owned(), value);
            }
        }
        let ids = Vec::from_iter(
            CLUSTER_IDS
                .into_iter()
                .filter_map(|name| Some((name, all.get(name)?.trim()))),
        );
        if let Some(pair) = ids.windows(2).find(|pair| pair[0].1 != pair[1].1) {
            self.refuse(
                pair[1].0,
                format!(
                    "{} specifies a different cluster id; remove one of them",
                    pair[0].0
                ),
            );
        }
        self.add_variables(all.0);
        self.container.initial_controllers = self.take("KAFKA_INITIAL_CONTROLLERS");
        let skips = self.take("KAFKA_SKIP_KRAFT_STORAGE_INIT").unwrap_or_default();
        self.container.skips_format = matches!(&*skips.to_lowercase(), "yes" | "true" | "1");
        // The first follows from the settings, and the others configure the image's tools.
        for name in [
            "KAFKA_ENABLE_KRAFT",
            "KAFKA_CLIENT_LISTENER_NAME",
            "KAFKA_CLIENT_SASL_MECHANISM",
        ] {
            self.take(name);
        }
        for name in [
            "KAFKA_NODE_ID",
            "KAFKA_BROKER_ID",
            "KAFKA_CONTROLLER_QUORUM_VOTERS",
        ] {
            let command = format!("{name}_COMMAND");
            if self.take(&command).is_some() {
                self.refuse(
                    &command,
                    format!("commands are not supported; set {name} instead"),
                );
            }
        }
    }

    /// The value of a variable that is hereby honoured, unless it is empty.
    pub(super) fn take(&mut self, variable: &str) -> Option<String> {
        let origin = Origin::Variable(variable.to_owned());
        if let Some(key) = key_of(variable).filter(|key| self.origin(key) == Some(&origin)) {
            self.remove(&key);
        }
        self.environment.take(variable)
    }

    /// The text of a file, without its last line break. The error omits the name, which may be a misplaced password.
    pub(super) fn read_secret(&mut self, variable: &str, path: &Path) -> Option<String> {
        let read = match path.is_file() {
            true => text::read(path, FILE_BYTES_MAX).map_err(|error| error.cause.to_string()),
            false => Err("no such file".to_owned()),
        };
        let dir = path
            .ancestors()
            .skip(1)
            .find(|dir| dir.is_dir() || dir.ends_with("kafka/secrets"));
        let dir = dir.unwrap_or(Path::new(".")).display();
        read.map(|text| text.trim_end_matches('\n').to_owned())
            .map_err(|cause| self.refuse(variable, format!("cannot read its file under {dir}: {cause}")))
            .ok()
    }
}
