//! What the entry scripts of the apache/kafka, confluentinc/cp-kafka and bitnami/kafka images make of their variables.
//!
//! A variable that is translated here is taken out of the environment. A security variable that is left in it stops the start.

mod listeners;
mod sasl;
mod tls;
mod variables;

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use model::config::{ConfigError, broker_key};
use security::Secret;
use security::credential::ScramMechanism;
use storage::MetaProperties;

use super::access::STANDARD_AUTHORIZER;
use super::given::{Given, Origin, Properties, ReadError};
use super::listeners::invalid;
use super::zookeeper;

/// A directory that stands for `/` in the paths that the images fix.
pub(super) const ROOT: &str = "GRACCHUS_CONTAINER_ROOT";
/// Set by our image. Without it a node that is not configured takes itself to be on a developer's machine.
pub(super) const IN_IMAGE: &str = "GRACCHUS_IN_IMAGE";
pub(super) const CLUSTER_IDS: [&str; 3] = ["CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"];

/// The keys that Kafka's sample file sets to 1.
const OF_INTERNAL_TOPICS: [&str; 5] = [
    "offsets.topic.replication.factor",
    "share.coordinator.state.topic.min.isr",
    "share.coordinator.state.topic.replication.factor",
    "transaction.state.log.min.isr",
    "transaction.state.log.replication.factor",
];

/// What the variables say beside settings.
#[derive(Clone, Default)]
pub(crate) struct Container {
    is_bitnami: bool,
    pub(crate) skips_format: bool,
    pub(crate) initial_controllers: Option<String>,
    pub(crate) scram_users: Vec<(ScramMechanism, String, Secret)>,
    pub(super) errors: Vec<ConfigError>,
    pub(super) warnings: Vec<String>,
}

impl Given {
    /// The settings of a node without a file of its own: a mounted `server.properties`, then the variables, then the overrides,
    /// and the images' defaults for the rest. [`Given::review`] reports what is wrong with them.
    ///
    /// # Errors
    /// When the mounted file cannot be read.
    pub fn in_container(
        variables: impl IntoIterator<Item = (String, String)>,
        overrides: &[(String, String)],
    ) -> Result<Given, ReadError> {
        let variables: Vec<_> = variables.into_iter().map(variables::unescaped).collect();
        let mut given = Given::default();
        given.add_container_variables(variables.clone());
        if let Some(file) = given.mounted_file() {
            given = Given::in_file(&file)?;
            let in_file = given.properties();
            given.add_container_variables(variables);
            given.warn_of_overridden(&in_file);
        }
        given.add_overrides(overrides.iter().cloned());
        given.default_listeners();
        given.default_log_dirs();
        given.default_identity();
        given.default_controller_listener();
        given.apply_container_security();
        Ok(given)
    }

    /// Translates the images' variables for TLS, SASL and ACLs. The listeners must be settled by now.
    pub fn apply_container_security(&mut self) {
        const AUTHORIZER: &str = "authorizer.class.name";
        self.restore_listener_names();
        self.apply_tls();
        self.apply_sasl();
        self.secure_implied_controller();
        if self
            .client_listeners()
            .iter()
            .all(|it| self.protocol(it).has_sasl() || self.protocol(it).has_tls())
        {
            self.take(super::environment::ALLOW_PLAINTEXT);
        }
        if let Some(
            old @ ("kafka.security.authorizer.AclAuthorizer" | "kafka.security.auth.SimpleAclAuthorizer"),
        ) = self.get(AUTHORIZER)
        {
            self.warn(format!(
                "{old} is replaced by {STANDARD_AUTHORIZER}, which keeps ACLs in the metadata log"
            ));
            self.set(AUTHORIZER, STANDARD_AUTHORIZER, Origin::Chosen);
        }
        self.resolve_references();
    }

    /// The cluster id that the environment names.
    pub fn cluster_id(&self) -> Option<&str> {
        CLUSTER_IDS
            .iter()
            .find_map(|name| self.environment.get(name))
            .map(str::trim)
    }

    /// A `server.properties` that is mounted where one of the images looks for it.
    pub fn mounted_file(&self) -> Option<PathBuf> {
        let apache = Some(self.rooted("/mnt/shared/config/server.properties")).filter(|it| is_present(it));
        apache.or_else(|| self.bitnami_file("server.properties"))
    }

    /// Bitnami's image uses a mounted file as it is, without its own defaults.
    fn has_bitnami_defaults(&self) -> bool {
        self.container.is_bitnami && self.mounted_file().is_none()
    }

    fn warn_of_overridden(&mut self, in_file: &Properties) {
        for (key, value) in self.properties() {
            if in_file.get(&key).is_some_and(|it| it.trim() != value.trim()) {
                self.warn(format!(
                    "an environment variable overrides {key} in the mounted server.properties"
                ));
            }
        }
    }

    fn bitnami_file(&self, name: &str) -> Option<PathBuf> {
        let mounted = self.environment.get("KAFKA_MOUNTED_CONF_DIR").map(PathBuf::from);
        let dirs = [
            mounted.unwrap_or_else(|| self.rooted("/bitnami/kafka/config")),
            self.rooted("/opt/bitnami/kafka/config"),
        ];
        dirs.into_iter()
            .map(|dir| dir.join(name))
            .find(|it| is_present(it))
    }

    fn rooted(&self, path: &str) -> PathBuf {
        Path::new(self.environment.get(ROOT).unwrap_or("/")).join(path.trim_start_matches('/'))
    }

    /// Existing data comes first, then a mounted volume: the variables alone do not always tell which image was meant.
    fn default_log_dirs(&mut self) {
        if self.non_empty("log.dirs").or(self.non_empty("log.dir")).is_some() {
            return;
        }
        let mut volumes = ["/var/lib/kafka/data", "/bitnami/kafka/data"].map(|dir| self.rooted(dir));
        if self.container.is_bitnami {
            volumes.reverse();
        }
        // Outside a container, these belong to a developer's own Kafka. The last is the volume of our image.
        let others = ["/tmp/kraft-combined-logs", "/tmp/kafka-logs", "/data"].map(|dir| self.rooted(dir));
        let others = if self.is_set_up_as_container() {
            &others[..]
        } else {
            &[]
        };
        let candidates = || volumes.iter().chain(others);
        let formatted = Vec::from_iter(candidates().filter(|dir| dir.join("meta.properties").exists()));
        if let [first, second, ..] = formatted.as_slice() {
            let (first, second) = (first.display(), second.display());
            self.container.errors.push(ConfigError::Missing {
                key: "log.dirs",
                expected: format!("both {first} and {second} are formatted; choose with KAFKA_LOG_DIRS"),
            });
        }
        // Our image always has an anonymous volume, but Apache Kafka's default directories only if they are mounted.
        let is_mounted_in_image = |dir: &&PathBuf| self.is_in_image() && dir.is_dir();
        // The start must fail on such a directory. Outside the image the others may belong to another service.
        let may_hold_data =
            |dir: &&PathBuf| (self.is_in_image() || volumes.contains(dir)) && is_unreadable(dir);
        let chosen = (formatted.first().copied())
            .or_else(|| candidates().find(may_hold_data))
            .or_else(|| others.iter().take(2).find(is_mounted_in_image))
            .or_else(|| volumes.iter().find(|dir| dir.parent().is_some_and(Path::exists)))
            .or_else(|| others.iter().find(|dir| is_new_volume(dir)))
            .unwrap_or(&volumes[0]);
        self.set_default("log.dirs", chosen.display().to_string());
    }

    fn is_in_image(&self) -> bool {
        self.environment.get(IN_IMAGE) == Some("1")
    }

    fn is_set_up_as_container(&self) -> bool {
        let mut settings = self.environment.settings();
        self.is_in_image()
            || self.cluster_id().is_some()
            || self.container.is_bitnami
            || self.mounted_file().is_some()
            || settings.any(|(_, key, _)| broker_key(&key).is_some())
    }

    fn default_identity(&mut self) {
        let has_zookeeper = self.has_zookeeper();
        let is_single =
            !has_zookeeper && self.non_empty("process.roles").is_none() && self.quorum().count() <= 1;
        if is_single || self.has_bitnami_defaults() {
            OF_INTERNAL_TOPICS
                .iter()
                .for_each(|key| self.set_default(key, "1"));
        }
        // Bitnami's image gave a node both roles by default until Kafka 3.4.
        if is_single || self.container.is_bitnami && !has_zookeeper {
            self.set_default("process.roles", "broker,controller");
        }
        if self
            .non_empty("node.id")
            .or(self.non_empty("broker.id"))
            .is_some_and(|id| id != "-1")
        {
            return;
        }
        if let Some(id) = self.stored_node_id() {
            self.set_default("node.id", id);
        } else if has_zookeeper {
            self.set_default("node.id", "1001");
            self.warn(
                "KAFKA_BROKER_ID is not set; using broker id 1001; each additional broker needs a unique id"
                    .to_owned(),
            );
        } else if self.quorum().next().is_none() {
            self.set_default("node.id", "1");
        }
    }

    fn stored_node_id(&self) -> Option<String> {
        let dir = self.items("log.dirs").chain(self.items("log.dir")).next()?;
        let content = super::read_file(&Path::new(dir).join("meta.properties")).ok()?;
        Some(MetaProperties::parse(&content).ok()?.node_id.to_string())
    }

    fn has_zookeeper(&self) -> bool {
        zookeeper::coordinates(&self.properties())
    }

    fn quorum(&self) -> impl Iterator<Item = &str> {
        self.items("controller.quorum.voters")
            .chain(self.items("controller.quorum.bootstrap.servers"))
    }

    fn set_default(&mut self, key: &str, value: impl Into<String>) {
        if self.non_empty(key).is_none() {
            self.set(key, value, Origin::Chosen);
        }
    }

    /// Sets the key that a variable stands for, with a variable's precedence.
    fn translate(&mut self, variable: &str, key: &str, value: String) {
        match self.origin(key) {
            Some(Origin::Flag(_)) => {}
            Some(Origin::Variable(other)) if self.non_empty(key).is_some_and(|it| it != value.trim()) => {
                self.refuse(
                    variable,
                    format!("{other} sets {key} to a different value; remove one of them"),
                );
            }
            _ => self.set(key, value, Origin::Variable(variable.to_owned())),
        }
    }

    fn refuse(&mut self, variable: &str, why: impl Into<String>) {
        self.container.errors.push(invalid(variable, "***", why));
    }

    fn warn(&mut self, warning: String) {
        self.container.warnings.push(warning);
    }
}

fn is_new_volume(dir: &Path) -> bool {
    dir.read_dir()
        .is_ok_and(|entries| entries.flatten().all(|it| it.file_name() == "lost+found"))
}

fn is_unreadable(dir: &Path) -> bool {
    let found = dir.join("meta.properties").try_exists();
    found.is_err_and(|error| error.kind() != ErrorKind::NotADirectory)
}

/// A dangling link counts, and so does a file in a directory that may not be entered: reading it must fail, or its settings
/// would be ignored.
fn is_present(path: &Path) -> bool {
    let exists = path.try_exists();
    path.is_symlink() || exists.unwrap_or_else(|_| path.parent().is_some_and(Path::is_dir))
}
