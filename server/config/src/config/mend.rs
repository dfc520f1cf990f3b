//! A properties file made into one that a node starts from. No line is lost: what does not hold any more stays as a comment.
//!
//! What somebody relies on for safety is never taken out: an authorizer, TLS. That is told, and for a person to decide.

use std::collections::{BTreeMap, BTreeSet};

use model::config::{ConfigError, broker_key};
use model::{parse_properties, property_line};

use super::given::{Given, Origin, Properties};
use super::pitfalls::{without_comment, without_quotes};
use super::review::retired;

/// How the keys begin whose defaults may let in more, or tell of less, than somebody meant.
const OF_SECURITY: [&str; 9] = [
    "audit.",
    "console.",
    "delegation.token.",
    "max.connection",
    "sasl.",
    "security.",
    "ssl.",
    "web.",
    "zookeeper.",
];

/// What keys are to say from now on; `None` takes one out.
pub type Changes = BTreeMap<String, Option<String>>;

/// A mended file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mended {
    /// Its content.
    pub content: Vec<u8>,
    /// What was changed, as `key=value`, or `key` for what was taken out.
    pub changes: Vec<String>,
    /// What is still wrong: nothing in the file can mend it, or a person must decide.
    pub left: Vec<ConfigError>,
}

impl Given {
    /// The content of the file that these settings came from, so that a node starts from it as far as that can be had.
    pub fn mend(&self, content: &[u8]) -> Mended {
        let mut fixes: BTreeMap<String, Option<String>> = BTreeMap::new();
        let is_in_reach =
            |key: &str| !matches!(self.origin(key), Some(Origin::Variable(_) | Origin::Flag(_)));
        for key in self.properties().keys().filter(|key| retired(key).is_some()) {
            fixes.insert(key.clone(), None);
        }
        for (key, value) in self.legacy_listeners() {
            fixes.insert(key.to_owned(), Some(value));
        }
        for lonely in self.review().lonely {
            fixes.insert(lonely.name.to_owned(), Some("1".to_owned()));
        }
        fixes.retain(|key, _| is_in_reach(key));
        // Carried over from `host.name` and `port`, it may still lack the controller's listener.
        let mut settled: BTreeSet<String> = fixes.keys().filter(|key| *key != "listeners").cloned().collect();
        let misspelt = self.misspelt_address();
        settled.extend(misspelt.iter().map(|_| "listeners".to_owned()));
        // What is mended can bring up something else, and each key is mended once at most.
        let left = loop {
            let properties = with(self.properties(), &fixes);
            let Err(mistakes) = self.node_with(properties.clone()) else {
                break Vec::new();
            };
            let found = mistakes.iter().filter_map(|mistake| {
                let key = mistake
                    .key()
                    .filter(|key| is_in_reach(key) && !settled.contains(*key) && !self.references.has(key))?;
                Some((key.to_owned(), fix(mistake, &properties)?))
            });
            let found: BTreeMap<_, _> = found.collect();
            if found.is_empty() {
                break misspelt.into_iter().chain(mistakes.iter().cloned()).collect();
            }
            settled.extend(found.keys().cloned());
            fixes.extend(found);
        };
        Mended {
            content: rewrite(content, &fixes, "gracchus config check --fix"),
            changes: fixes
                .iter()
                .map(|(key, value)| match value {
                    Some(value) => format!("{key}={value}"),
                    None => key.clone(),
                })
                .collect(),
            left,
        }
    }

    /// An unknown key that may have been meant to restrict the address. The default listener would take every address instead.
    fn misspelt_address(&self) -> Option<ConfigError> {
        let is_address = |name: &str| {
            ["listen", "listn", "host", "bind"]
                .iter()
                .any(|it| name.to_lowercase().starts_with(it))
        };
        let mut unknown = self.review().unknown.into_iter();
        let key = unknown.find(|it| {
            self.non_empty("listeners").is_none() && retired(&it.name).is_none() && is_address(&it.name)
        })?;
        Some(super::listeners::invalid(
            &key.name,
            "***",
            "unknown key; the address to listen on belongs in `listeners`",
        ))
    }
}

fn with(mut properties: Properties, fixes: &BTreeMap<String, Option<String>>) -> Properties {
    for (key, value) in fixes {
        match value {
            Some(value) => properties.insert(key.clone(), value.clone()),
            None => properties.remove(key),
        };
    }
    properties
}

/// What a key should say instead, `Some(None)` for nothing; `None` where a person must decide.
fn fix(mistake: &ConfigError, properties: &Properties) -> Option<Option<String>> {
    let key = broker_key(mistake.key()?)?;
    let written = properties.get(key.name).map_or("", |it| it.trim());
    let meant = without_quotes(without_comment(written));
    let value = match key.name {
        _ if meant != written && !key.is_sensitive() && key.parse(meant).is_ok() => meant.to_owned(),
        // The default may delete records that were meant to stay.
        name if name.contains("retention.") || name == "log.cleanup.policy" => return None,
        "process.roles" => "broker,controller".to_owned(),
        "node.id" => "1".to_owned(),
        "controller.listener.names" => "CONTROLLER".to_owned(),
        "listeners" => return with_both_uses(properties).map(Some),
        "log.dir" | "log.dirs" | "metadata.log.dir" | "listener.security.protocol.map" => return None,
        "authorizer.class.name" | "super.users" | "client.quota.callback.class" => return None,
        "principal.builder.class" | "connections.max.reauth.ms" => return None,
        name if OF_SECURITY.iter().any(|family| name.starts_with(family)) => return None,
        name if name.ends_with(".policy.class.name") => return None,
        // Where the others are nobody here knows.
        "controller.quorum.voters" | "controller.quorum.bootstrap.servers" => return None,
        // The default holds.
        _ => return Some(None),
    };
    Some(Some(value))
}

/// The listeners of a broker and controller, with those that the controller and clients lack; `None` where that is not
/// what is wrong.
fn with_both_uses(properties: &Properties) -> Option<String> {
    let roles = properties.get("process.roles").map(String::as_str);
    if matches!(roles.map(str::trim), Some("broker" | "controller")) {
        return None;
    }
    let list = |key: &str| -> Vec<String> {
        let text = properties.get(key).map(String::as_str);
        let text = text.or_else(|| broker_key(key)?.default).unwrap_or_default();
        let items = text.split(',').map(|item| item.trim().to_owned());
        items.filter(|item| !item.is_empty()).collect()
    };
    let mut listeners = list("listeners");
    let controllers = list("controller.listener.names");
    let name_of = |listener: &String| listener.split("://").next().unwrap_or_default().to_uppercase();
    let port_of = |listener: &String| listener.rsplit(':').next().and_then(|port| port.parse().ok());
    let free_port = |listeners: &[String], from: u16| {
        (from..=u16::MAX).find(|port| listeners.iter().all(|listener| port_of(listener) != Some(*port)))
    };
    let before = listeners.len();
    let is_controller = |listener: &String| {
        let name = name_of(listener);
        controllers
            .iter()
            .any(|controller| controller.eq_ignore_ascii_case(&name))
    };
    if listeners.iter().all(is_controller) {
        let port = free_port(&listeners, 9092)?;
        listeners.insert(0, format!("PLAINTEXT://localhost:{port}"));
    }
    for controller in &controllers {
        if !listeners
            .iter()
            .any(|listener| name_of(listener).eq_ignore_ascii_case(controller))
        {
            let port = free_port(&listeners, 9093)?;
            listeners.push(format!("{controller}://localhost:{port}"));
        }
    }
    (listeners.len() > before).then(|| listeners.join(","))
}

/// The content of a file, changed by a command; what does not hold any more stays as a comment. It was read before, so it
/// can be.
pub fn rewrite(content: &[u8], fixes: &Changes, command: &str) -> Vec<u8> {
    let mut missing: BTreeMap<&str, &str> = fixes
        .iter()
        .filter_map(|(key, value)| Some((key.as_str(), value.as_deref()?)))
        .collect();
    let mut mended = Vec::with_capacity(content.len());
    let mut copied = 0;
    for property in parse_properties(content).unwrap_or_default() {
        if !fixes.contains_key(&property.key) {
            continue;
        }
        mended.extend_from_slice(content.get(copied..property.bytes.start).unwrap_or_default());
        copied = property.bytes.end;
        let lines = content.get(property.bytes).unwrap_or_default();
        for line in lines.chunk_by(|byte, next| *byte != b'\n' && (*byte != b'\r' || *next == b'\n')) {
            mended.extend_from_slice(b"# ");
            mended.extend_from_slice(line);
        }
        if let Some(value) = missing.remove(property.key.as_str()) {
            end_line(&mut mended);
            mended.extend_from_slice(property_line(&property.key, value).as_bytes());
        }
    }
    mended.extend_from_slice(content.get(copied..).unwrap_or_default());
    if !missing.is_empty() {
        end_line(&mut mended);
        mended.extend_from_slice(format!("\n# Added by `{command}`:\n").as_bytes());
        for (key, value) in missing {
            mended.extend_from_slice(property_line(key, value).as_bytes());
        }
    }
    mended
}

fn end_line(content: &mut Vec<u8>) {
    if content.last().is_some_and(|last| *last != b'\n') {
        content.push(b'\n');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mend(text: &str) -> (String, Mended) {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        let given = Given::in_file(file.path()).unwrap();
        let mended = given.mend(text.as_bytes());
        std::fs::write(file.path(), &mended.content).unwrap();
        let again = Given::in_file(file.path()).unwrap();
        if mended.left.is_empty() {
            // What is said to be mended is, and has nothing left to mend.
            assert!(again.review().config.is_ok(), "{mended:?}");
            assert_eq!(again.mend(&mended.content).content, mended.content);
        }
        (String::from_utf8(mended.content.clone()).unwrap(), mended)
    }

    #[test]
    fn a_file_of_an_earlier_time_becomes_one_that_starts() {
        let text = "# Mine\nbroker.id=3\nlisteners=PLAINTEXT://:9093\nadvertised.host.name=a.\\\n  org\n\
                    log.dirs=/data\nnum.io.threads=many";
        let expected = "# Mine\nbroker.id=3\n# listeners=PLAINTEXT://:9093\n\
                        listeners=PLAINTEXT://:9093,CONTROLLER://localhost:9094\n\
                        # advertised.host.name=a.\\\n#   org\nlog.dirs=/data\n# num.io.threads=many\n\n\
                        # Added by `gracchus config check --fix`:\nadvertised.listeners=PLAINTEXT://a.org:9093\n\
                        controller.listener.names=CONTROLLER\n\
                        offsets.topic.replication.factor=1\nprocess.roles=broker,controller\n";
        let (mended, report) = mend(text);
        assert_eq!(mended, expected);
        assert_eq!(report.left, []);
    }

    #[test]
    fn any_start_is_enough() {
        for text in [
            "",
            "process.roles=broker,controller\nnode.id=2\nlisteners=PLAINTEXT://localhost:9092\n\
             controller.listener.names=C\n",
            "process.roles=controller\nnode.id=1\nlisteners=CONTROLLER://:9093\n\
             advertised.listeners=CONTROLLER://localhost:9093\ncontroller.listener.names=CONTROLLER\n",
            "node.id=1\r\ncontroller.quorum.voters=1@a:1,2@b:1\r\nbroker.id=9\r\n",
            "process.roles=broker\nnode.id=3\ncontroller.quorum.voters=1@a:1,2@b:1",
            "node.id=x\nadvertised.listeners=PLAINTEXT://0.0.0.0:9092\ninter.broker.listener.name=INSIDE\n",
        ] {
            let (mended, report) = mend(text);
            assert_eq!(report.left, [], "{text:?} became {mended:?}");
        }
    }

    #[test]
    fn no_setting_of_logins_is_left_to_its_default() {
        for line in [
            "principal.builder.class=org.example.Strict",
            "sasl.server.callback.handler.class=org.example.Strict",
            "connections.max.reauth.ms=1h",
            "delegation.token.max.lifetime.ms=1h",
        ] {
            assert_eq!(mend(line).1.left.len(), 1, "{line}");
        }
    }

    #[test]
    fn where_the_controllers_are_is_for_a_person_to_say() {
        for line in [
            "process.roles=broker",
            "node.id=1\ncontroller.quorum.voters=2@a:1",
        ] {
            let (_, report) = mend(line);
            let keys: Vec<_> = report.left.iter().filter_map(ConfigError::key).collect();
            assert!(
                matches!(keys.as_slice(), [key] if key.starts_with("controller.quorum.")),
                "{report:?}"
            );
        }
    }

    #[test]
    fn what_keeps_somebody_out_is_never_taken_out() {
        for (line, left) in [
            ("authorizer.class.name=org.example.Strict", 1),
            // Its key, and whether the controller is to be open.
            ("listeners=SSL://:9092", 2),
            ("create.topic.policy.class.name=org.example.Strict", 1),
        ] {
            let (mended, report) = mend(line);
            assert!(
                mended.contains(&format!("\n{line}")) || mended.starts_with(line),
                "{mended:?}"
            );
            assert_eq!(report.left.len(), left, "{report:?}");
        }
    }
}
