//! How clients of the listeners with SASL may log in.
//!
//! A key counts as `listener.name.LISTENER.MECHANISM.KEY` before `listener.name.LISTENER.KEY`, and that before `KEY`. No
//! mistake repeats a text of JAAS.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use model::config::{ConfigKey, named_broker_key};
use security::jaas::{self, Entry, Sections};
use security::plain::PLAIN;
use security::{Secret, classes};
use transport::SettingError;

use super::given::Properties;
use super::listeners::Listener;
use super::reader::Reader;
use super::secured::is_looked_for;

const ENABLED: &str = "sasl.enabled.mechanisms";
const JAAS: &str = "sasl.jaas.config";
const MAX_REAUTH: &str = "connections.max.reauth.ms";
/// Stands in a mistake for a value that may hold passwords.
const HIDDEN: &str = "...";
/// The largest frame of a login unless somebody says otherwise: room for the largest ticket of Kerberos.
const FRAME_MAX: usize = 64 * 1024;

/// See the module.
#[derive(Clone, Debug)]
pub struct SaslConfig {
    /// The largest frame of a login.
    pub frame_max: usize,
    /// A connection that has not logged in is closed after this.
    pub login_timeout_ms: i64,
    /// A refusal is held back for this long.
    pub failure_delay_ms: i64,
    /// The logins of one address that may fail a second.
    pub failures_a_second: u32,
    /// What each listener with SASL offers, by its name in capitals.
    pub listeners: BTreeMap<String, Vec<MechanismConfig>>,
    /// The file of JAAS, as it was at the start. What is wrong with it matters only to who needs it.
    file: Arc<Result<Sections, SettingError>>,
}

/// One mechanism of one listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MechanismConfig {
    /// Its name in SASL.
    pub name: String,
    /// The entries of JAAS for it.
    pub entries: Vec<Entry>,
    /// The longest session; `None` for as long as the credential lasts.
    pub max_reauth_ms: Option<i64>,
    /// The `sasl.*` keys that are set for it and that it reads, without their prefixes.
    pub settings: BTreeMap<String, Secret>,
}

/// Whether the server of a mechanism reads a key. One whose settings change is opened anew, which may wait for its provider
/// and loses the keys that it has: no other key must bring that about.
fn is_read_by(mechanism: &str, key: &str) -> bool {
    let beginnings: &[&str] = match mechanism {
        "OAUTHBEARER" => &["sasl.oauthbearer.", "sasl.login.connect.", "sasl.login.read."],
        "GSSAPI" => &["sasl.kerberos.service.", "sasl.kerberos.principal."],
        _ => &[],
    };
    beginnings.iter().any(|it| key.starts_with(*it))
}

impl SaslConfig {
    pub(super) fn read(reader: &Reader<'_>, listeners: &[Listener]) -> SaslConfig {
        SaslConfig::read_with(reader, listeners, Arc::new(transport::jaas_file()))
    }

    /// The same of a node that runs.
    pub(super) fn read_again(&self, reader: &Reader<'_>, listeners: &[Listener]) -> SaslConfig {
        SaslConfig::read_with(reader, listeners, self.file.clone())
    }

    fn read_with(
        reader: &Reader<'_>,
        listeners: &[Listener],
        file: Arc<Result<Sections, SettingError>>,
    ) -> SaslConfig {
        refuse_foreign_classes(reader);
        let mut config = SaslConfig {
            frame_max: reader
                .size_if_given("sasl.server.max.receive.size")
                .unwrap_or(FRAME_MAX),
            login_timeout_ms: reader.time("sasl.server.login.timeout.ms"),
            failure_delay_ms: reader.time("connection.failed.authentication.delay.ms"),
            failures_a_second: reader.number("sasl.server.max.failure.rate.per.ip"),
            listeners: BTreeMap::new(),
            file,
        };
        for listener in listeners.iter().filter(|listener| listener.protocol.has_sasl()) {
            let name = &listener.endpoint.name;
            let mechanisms = config.mechanisms(reader, name);
            config.listeners.insert(name.clone(), mechanisms);
        }
        config
    }

    /// The `sasl.jaas.config` with which this node logs in to a listener of others, from its key or from the file.
    pub fn own_entry(&self, properties: &Properties, listener: &str, mechanism: &str) -> Option<Secret> {
        let entries = self.entries(properties, listener, mechanism).ok()?;
        entries.first().map(Entry::to_text)
    }

    fn mechanisms(&self, reader: &Reader<'_>, listener: &str) -> Vec<MechanismConfig> {
        let own_key = format!("{}{ENABLED}", prefix(listener));
        let (key, text) = match reader.properties.get(&own_key) {
            Some(text) => (own_key.as_str(), text.clone()),
            None => (ENABLED, reader.list(ENABLED).unwrap_or_default().join(",")),
        };
        let mut mechanisms: Vec<MechanismConfig> = Vec::new();
        let mut names = text
            .split(',')
            .map(str::trim)
            .filter(|name| !name.is_empty())
            .peekable();
        if names.peek().is_none() {
            let expected =
                format!("listener {listener} uses SASL and needs a mechanism, such as SCRAM-SHA-512");
            reader.wrong(key, &text, expected);
        }
        for name in names {
            if jaas::module_of(name).is_none() {
                let expected =
                    "the mechanism must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI";
                reader.wrong(key, name, expected);
            } else if mechanisms.iter().all(|other| other.name != name) {
                mechanisms.push(self.mechanism(reader, listener, name));
            }
        }
        mechanisms
    }

    fn mechanism(&self, reader: &Reader<'_>, listener: &str, name: &str) -> MechanismConfig {
        let prefixes = [String::new(), prefix(listener), mechanism_prefix(listener, name)];
        let mut settings = BTreeMap::new();
        let mut max_reauth_ms = reader.integer(MAX_REAUTH);
        for prefix in &prefixes {
            for (given, text) in reader.properties {
                match given.strip_prefix(prefix.as_str()) {
                    Some(MAX_REAUTH) if !prefix.is_empty() => match text.trim().parse() {
                        Ok(ms) => max_reauth_ms = Some(ms),
                        Err(_) => reader.wrong(given, text, "it must be an integer"),
                    },
                    Some(key) if is_read_by(name, key) => {
                        settings.insert(key.to_owned(), Secret::new(text.as_str()));
                    }
                    _ => {}
                }
            }
        }
        let key = format!("{}{JAAS}", mechanism_prefix(listener, name));
        let entries = self
            .entries(reader.properties, listener, name)
            .unwrap_or_else(|expected| {
                reader.wrong(&key, HIDDEN, expected);
                Vec::new()
            });
        if let Err(error) = entries.iter().try_for_each(transport::keys::check_jaas) {
            reader.wrong(&key, HIDDEN, error.problem);
        }
        MechanismConfig {
            name: name.to_owned(),
            entries,
            max_reauth_ms: max_reauth_ms.filter(|ms| *ms > 0),
            settings,
        }
    }

    /// The entries of JAAS for a mechanism of a listener: that of its key, else those of the file. The error says what is
    /// expected of that key.
    fn entries(
        &self,
        properties: &Properties,
        listener: &str,
        mechanism: &str,
    ) -> Result<Vec<Entry>, String> {
        let module = jaas::module_of(mechanism).unwrap_or_default();
        // Who logs in by SCRAM stands in the metadata: its entry only has this node's own password.
        let fits = |entry: &Entry| match module {
            jaas::SCRAM_MODULE => entry.serves(module),
            _ => entry.module == module,
        };
        let key = format!("{}{JAAS}", mechanism_prefix(listener, mechanism));
        if let Some(text) = properties.get(&key).filter(|text| !text.trim().is_empty()) {
            return match Entry::parse(text) {
                Ok(entry) if fits(&entry) => Ok(vec![entry]),
                Ok(_) => Err(format!("it must start with {module}")),
                Err(error) => Err(error.to_string()),
            };
        }
        let file = self
            .file
            .as_ref()
            .as_ref()
            .map_err(|error| format!("it is not set; {error}"))?;
        let section = file.section(&format!("{}.KafkaServer", listener.to_lowercase()));
        let section = section
            .or_else(|| file.section("KafkaServer"))
            .unwrap_or_default();
        let mut entries: Vec<Entry> = section.iter().filter(|entry| fits(entry)).cloned().collect();
        entries.sort_by_key(|entry| entry.module != module);
        match (mechanism, entries.is_empty()) {
            (PLAIN, true) => Err(format!(
                "it must define the users: {module} required user_NAME=\"PASSWORD\";"
            )),
            ("GSSAPI", true) => Err(format!(
                "it must specify the keytab: {module} required useKeyTab=true keyTab=\"FILE\" \
                 principal=\"NAME\"; or remove GSSAPI, the default, from {ENABLED}"
            )),
            _ => Ok(entries),
        }
    }
}

fn prefix(listener: &str) -> String {
    format!("listener.name.{}.", listener.to_lowercase())
}

fn mechanism_prefix(listener: &str, mechanism: &str) -> String {
    format!("{}{}.", prefix(listener), mechanism.to_lowercase())
}

fn refuse_foreign_classes(reader: &Reader<'_>) {
    for (name, text) in reader.properties {
        if named_broker_key(name).is_some_and(|key| classes::is_foreign(key.name, text)) {
            reader.wrong(name, text, classes::FOREIGN);
        }
    }
}

/// The key behind a name, if it is one of SASL that is set for a listener and has an effect there.
pub(crate) fn sasl_setting(name: &str) -> Option<&'static ConfigKey> {
    let key =
        named_broker_key(name).filter(|key| key.is_honoured() && name != key.name && is_looked_for(name))?;
    let is_of_node = key.name.starts_with("sasl.server.") && !key.name.ends_with(".class");
    (key.name == MAX_REAUTH || key.name.starts_with("sasl.") && !is_of_node).then_some(key)
}
