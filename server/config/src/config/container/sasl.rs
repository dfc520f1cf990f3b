//! The images' JAAS files, and Bitnami's users. Its well-known default password is never set.

use std::path::PathBuf;

use security::Secret;
use security::credential::ScramMechanism;
use security::jaas::{self, Sections, quoted};
use security::jvm;

use crate::config::given::Given;
use crate::config::listeners::SecurityProtocol;
use crate::config::secured::prefixed;

const MECHANISMS: &str = "sasl.enabled.mechanisms";
const ZOOKEEPER_JAAS: &str = "zookeeper.sasl.jaas.config";
const USERS: &str = "KAFKA_CLIENT_USERS";
const PASSWORDS: &str = "KAFKA_CLIENT_PASSWORDS";

/// A name and a password.
type User = (String, String);

impl Given {
    pub(super) fn apply_sasl(&mut self) {
        let has_users = self.container.is_bitnami && self.uses(SecurityProtocol::has_sasl);
        if has_users {
            self.set_default(MECHANISMS, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512");
            if let Some(mechanism) = self
                .non_empty("sasl.mechanism.controller.protocol")
                .map(str::to_owned)
            {
                for listener in self.controller_listeners() {
                    self.set_default(&prefixed(&listener, MECHANISMS), &mechanism);
                }
            }
        }
        self.apply_jaas_file();
        if has_users {
            self.apply_users();
        }
        if self
            .environment
            .get("KAFKA_ZOOKEEPER_PROTOCOL")
            .is_none_or(|it| it == "SASL")
            && let Some(user) = self.take_user("KAFKA_ZOOKEEPER", "user")
        {
            self.take("KAFKA_ZOOKEEPER_PROTOCOL");
            self.translate(
                "KAFKA_ZOOKEEPER_USER",
                ZOOKEEPER_JAAS,
                entry(jaas::PLAIN_MODULE, Some(&user), &[]),
            );
        }
    }

    /// Reads a JAAS file that is mounted, or named elsewhere than in `KAFKA_OPTS`, whose file every node reads.
    fn apply_jaas_file(&mut self) {
        let environment = |name: &str| self.environment.get(name).map(str::to_owned);
        let named = jvm::property_with_variable(&environment, "java.security.auth.login.config").map(
            |(variable, path)| {
                (
                    variable,
                    PathBuf::from(path.trim_start_matches('=').trim_start_matches("file:")),
                )
            },
        );
        let Some((source, path)) =
            named.or_else(|| Some(("kafka_jaas.conf", self.bitnami_file("kafka_jaas.conf")?)))
        else {
            return;
        };
        if !self.uses(SecurityProtocol::has_sasl) && !self.has_zookeeper() {
            return self.warn(format!(
                "the JAAS file of {source} has no effect: no listener uses SASL"
            ));
        }
        match self.read_secret(source, &path).map(|text| Sections::parse(&text)) {
            Some(Err(error)) => self.refuse(source, format!("{}: {error}", path.display())),
            Some(Ok(file)) if transport::jaas_path().as_ref() != Some(&path) || self.container.is_bitnami => {
                for listener in self.all_listeners() {
                    self.copy_jaas(&file, &listener, &listener);
                }
                if let Some([client, ..]) = file.section("Client") {
                    self.set_default(ZOOKEEPER_JAAS, client.to_text().expose());
                }
            }
            _ => {}
        }
    }

    /// Gives the listener `to` the entries that a file has for the listener `from`.
    pub(super) fn copy_jaas(&mut self, file: &Sections, from: &str, to: &str) {
        let own = file.section(&format!("{}.KafkaServer", from.to_lowercase()));
        let section = own.or_else(|| file.section("KafkaServer")).unwrap_or_default();
        for mechanism in self.mechanisms(to) {
            if let Some(entry) = section
                .iter()
                .find(|it| Some(&*it.module) == jaas::module_of(&mechanism))
            {
                self.set_default(&jaas_key(to, &mechanism), entry.to_text().expose());
            }
        }
    }

    fn apply_users(&mut self) {
        let clients = self.take_clients();
        let listeners = self.client_listeners();
        if !clients.is_empty()
            && !listeners.is_empty()
            && !listeners.iter().any(|it| self.protocol(it).has_sasl())
        {
            self.refuse(
                PASSWORDS,
                "no client listener uses SASL, so clients would need no password",
            );
        }
        let broker = self.take_user("KAFKA_INTER_BROKER", "user");
        let controller = self.take_user("KAFKA_CONTROLLER", "controller_user");
        if controller.is_some() && self.has_implied_controller() {
            let why = "it would not protect the controller; name its listener in controller.listener.names, and map it to a SASL protocol";
            self.refuse("KAFKA_CONTROLLER_PASSWORD", why);
        }
        for listener in self.client_listeners() {
            let own = broker
                .as_ref()
                .filter(|_| listener == self.inter_broker_listener());
            self.admit(&listener, own, &clients);
        }
        for listener in self.controller_listeners() {
            self.admit(&listener, controller.as_ref(), &[]);
        }
        let enabled = self
            .client_listeners()
            .into_iter()
            .flat_map(|it| self.mechanisms(&it));
        let mut enabled: Vec<String> = enabled.chain(self.items(MECHANISMS).map(str::to_owned)).collect();
        enabled.sort();
        enabled.dedup();
        enabled
            .iter()
            .for_each(|mechanism| self.add_scram(mechanism, &clients));
        for (user, role, listener) in [
            (broker, "inter.broker", self.inter_broker_listener()),
            (
                controller,
                "controller",
                self.controller_listeners().into_iter().next().unwrap_or_default(),
            ),
        ] {
            let mechanism = self
                .get(&format!("sasl.mechanism.{role}.protocol"))
                .unwrap_or_default()
                .to_owned();
            self.add_scram(&mechanism, user.as_slice());
            if user.is_some()
                && self.all_listeners().contains(&listener)
                && !self.protocol(&listener).has_sasl()
            {
                self.warn(format!(
                    "listener {listener} does not use SASL, so the {role} password does not protect it"
                ));
            }
        }
    }

    /// Sets a listener's JAAS entries: `own` is who this node logs in as.
    fn admit(&mut self, listener: &str, own: Option<&User>, clients: &[User]) {
        let users: Vec<User> = clients.iter().chain(own).cloned().collect();
        for mechanism in self.mechanisms(listener) {
            let key = jaas_key(listener, &mechanism);
            match (
                jaas::module_of(&mechanism),
                self.non_empty(&key),
                users.is_empty(),
            ) {
                (Some(jaas::PLAIN_MODULE), Some(_), false) => {
                    self.warn(format!(
                        "listener {listener} reads its PLAIN users from its JAAS \
                         configuration, not from variables such as {USERS}"
                    ));
                }
                (Some(jaas::PLAIN_MODULE), None, true) => {
                    let is_controller = self.controller_listeners().iter().any(|it| it == listener);
                    let variable = if is_controller {
                        "KAFKA_CONTROLLER_PASSWORD"
                    } else {
                        PASSWORDS
                    };
                    self.warn(format!(
                        "listener {listener} has no PLAIN users: {variable} is not set, and has no default"
                    ));
                }
                (Some(module @ jaas::PLAIN_MODULE), ..) => self.set_default(&key, entry(module, own, &users)),
                (Some(module @ jaas::SCRAM_MODULE), ..) if own.is_some() => {
                    self.set_default(&key, entry(module, own, &[]))
                }
                _ => {}
            }
        }
    }

    fn add_scram(&mut self, mechanism: &str, users: &[User]) {
        let Some(mechanism) = ScramMechanism::from_name(mechanism) else {
            return;
        };
        // These are no settings, so nothing else resolves their references.
        let settings = self.properties();
        let mut providers = text::providers::Providers::new(&settings);
        for (name, password) in users {
            match (providers.resolve(name), providers.resolve(password)) {
                (Ok(name), Ok(password)) => {
                    self.container
                        .scram_users
                        .push((mechanism, name, Secret::new(password)))
                }
                (Err(error), _) | (_, Err(error)) => self.refuse("config.providers", error.to_string()),
            }
        }
    }

    fn mechanisms(&self, listener: &str) -> Vec<String> {
        let own = prefixed(listener, MECHANISMS);
        let all = self.items(if self.get(&own).is_some() {
            &own
        } else {
            MECHANISMS
        });
        all.filter(|_| self.protocol(listener).has_sasl())
            .map(str::to_owned)
            .collect()
    }

    fn take_clients(&mut self) -> Vec<User> {
        let [mut names, passwords] = [USERS, PASSWORDS].map(|variable| {
            let list = self.take(variable).unwrap_or_default().replace([',', ';'], " ");
            list.split_whitespace().map(str::to_owned).collect::<Vec<_>>()
        });
        if names.is_empty() && !passwords.is_empty() {
            names.push("user".to_owned());
        }
        if names.len() != passwords.len() {
            self.refuse(
                PASSWORDS,
                format!("it must have one password for each user in {USERS}"),
            );
        }
        names.into_iter().zip(passwords).collect()
    }

    fn take_user(&mut self, prefix: &str, default_name: &str) -> Option<User> {
        let variable = format!("{prefix}_USER");
        let (name, password) = (self.take(&variable), self.take(&format!("{prefix}_PASSWORD")));
        if name.is_some() && password.is_none() {
            self.refuse(&variable, format!("{prefix}_PASSWORD must be set too"));
        }
        Some((name.unwrap_or_else(|| default_name.to_owned()), password?))
    }
}

fn jaas_key(listener: &str, mechanism: &str) -> String {
    prefixed(
        listener,
        &format!("{}.sasl.jaas.config", mechanism.to_lowercase()),
    )
}

fn entry(module: &str, own: Option<&User>, users: &[User]) -> String {
    let own = own.map(|(name, password)| format!(" username={} password={}", quoted(name), quoted(password)));
    let users = users
        .iter()
        .map(|(name, password)| format!(" {}={}", quoted(&format!("user_{name}")), quoted(password)));
    format!(
        "{module} required{};",
        own.into_iter().chain(users).collect::<String>()
    )
}
