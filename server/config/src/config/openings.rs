//! Where a node that starts is open: to who can reach it, to who can listen, to who can read its files.
//!
//! These are remarks and never mistakes: a node on a laptop is open on purpose. None of them holds a value that was given.

use std::fmt;
use std::net::IpAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use model::config::{broker_key, named_broker_key};
use security::SecurityProtocol;

use super::given::{Given, Origin};
use super::listeners::{Listener, ListenerUse};
use super::node::NodeConfig;
use crate::config::ANONYMOUS;

/// Rights of all users, in the mode of a file and of a folder.
const READ: u32 = 0o004;
const ENTER: u32 = 0o001;

/// One way in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Opening {
    /// What is open, in a few words.
    pub what: String,
    /// Whether only who is on this machine can use it.
    pub is_local: bool,
    /// What comes of it, and what closes it.
    advice: &'static str,
}

impl fmt::Display for Opening {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let to = if self.is_local { " (loopback only)" } else { "" };
        write!(f, "unsecured{to}: {}: {}", self.what, self.advice)
    }
}

impl Given {
    /// Where the node that these settings come to is open. The modes of the files that hold secrets are looked at.
    pub fn openings(&self, config: &NodeConfig) -> Vec<Opening> {
        let mut openings = Vec::new();
        for listener in &config.listeners {
            let found = self.of_listener(listener).into_iter();
            openings.extend(found.map(|(lack, advice)| {
                let whose = match listener.used_by {
                    ListenerUse::Broker => "listener",
                    ListenerUse::Controller => "controller listener",
                };
                Opening {
                    what: format!("{whose} {} {lack}", listener.endpoint),
                    is_local: is_loopback(&listener.endpoint.host),
                    advice,
                }
            }));
        }
        // Without an authorizer it tells nothing that a listener would not.
        if let Some(http) = &config.network.http_listener
            && config.authorizer.is_some()
        {
            openings.push(Opening {
                what: "http.listener has no authentication".to_owned(),
                is_local: is_loopback(&http.host),
                advice: "/metrics exposes every topic and group name; restrict access to your monitoring system",
            });
        }
        openings.extend(of_web(config));
        let is_local = config.listeners.iter().all(|it| is_loopback(&it.endpoint.host));
        openings.extend(self.of_node(config).into_iter().map(|(what, advice)| Opening {
            what: what.to_owned(),
            is_local,
            advice,
        }));
        openings.extend(
            self.files_of_secrets(config)
                .into_iter()
                .filter(|path| is_for_all(path, READ))
                .map(|path| Opening {
                    what: format!("{} contains secrets and is world-readable", path.display()),
                    is_local: true,
                    advice: "run `chmod o-r` on it",
                }),
        );
        openings.extend(of_metadata(config));
        openings
    }

    /// What holds for a listener: its own setting, else the node's, else the default.
    fn of_named(&self, listener: &str, key: &str) -> &str {
        let own = self.get(&format!("listener.name.{}.{key}", listener.to_lowercase()));
        let default = broker_key(key).and_then(|key| key.default);
        own.or(self.get(key)).or(default).unwrap_or_default()
    }

    fn of_listener(&self, listener: &Listener) -> Vec<(&'static str, &'static str)> {
        let name = &listener.endpoint.name;
        let by_strangers = match listener.used_by {
            ListenerUse::Broker => {
                "any client can connect as User:ANONYMOUS; use SASL_SSL, as `gracchus storage format \
                 --secure` does for a new node"
            }
            ListenerUse::Controller => {
                "any client can impersonate a node and read or modify all metadata; use SSL with \
                 ssl.client.auth=required"
            }
        };
        match listener.protocol {
            SecurityProtocol::Plaintext => vec![("has neither encryption nor authentication", by_strangers)],
            SecurityProtocol::Ssl if self.of_named(name, "ssl.client.auth") != "required" => {
                vec![("does not require client certificates", by_strangers)]
            }
            SecurityProtocol::SaslPlaintext => {
                let mut found = vec![(
                    "has no encryption",
                    "traffic can be read and connections hijacked on the network; use SASL_SSL",
                )];
                let mut mechanisms = self.of_named(name, "sasl.enabled.mechanisms").split(',');
                if mechanisms.any(|mechanism| matches!(mechanism.trim(), "PLAIN" | "OAUTHBEARER")) {
                    let advice = "PLAIN and OAUTHBEARER do not encrypt credentials; use SASL_SSL";
                    found.push(("accepts passwords or tokens in plaintext", advice));
                }
                found
            }
            SecurityProtocol::Ssl | SecurityProtocol::SaslSsl => Vec::new(),
        }
    }

    fn of_node(&self, config: &NodeConfig) -> Vec<(&'static str, &'static str)> {
        let mut found = Vec::new();
        if self.get("authorizer.class.name").is_none_or(str::is_empty) {
            let advice = "every client is allowed all operations; set \
                 authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer and \
                 super.users";
            found.push(("no authorizer is configured", advice));
        } else {
            let for_everyone = self.get("allow.everyone.if.no.acl.found");
            if for_everyone.is_some_and(|text| text.eq_ignore_ascii_case("true")) {
                let advice = "every principal has full access to resources without ACLs, including the cluster; \
                     set it to false";
                found.push(("allow.everyone.if.no.acl.found is true", advice));
            }
            let mut super_users = self.get("super.users").unwrap_or_default().split(';');
            if super_users.any(|user| user.trim() == ANONYMOUS) {
                let advice = "unauthenticated clients are allowed all operations; enable authentication \
                     between nodes and list their principals instead";
                found.push(("super.users includes User:ANONYMOUS", advice));
            }
        }
        let mut to_nodes = config
            .controller_listeners
            .iter()
            .take(1)
            .chain([&config.inter_broker_listener]);
        if to_nodes.any(|name| {
            self.of_named(name, "ssl.endpoint.identification.algorithm")
                .is_empty()
        }) {
            let advice = "any certificate from a trusted CA can impersonate a node; set \
                 ssl.endpoint.identification.algorithm=https";
            found.push(("host name verification between nodes is disabled", advice));
        }
        found
    }

    /// The files that have a password among their settings, and those with keys.
    fn files_of_secrets(&self, config: &NodeConfig) -> Vec<PathBuf> {
        let mechanisms = config.sasl.listeners.values().flatten();
        let entries = mechanisms.flat_map(|mechanism| &mechanism.entries);
        let keytabs = entries.filter_map(|entry| entry.option("keyTab"));
        let mut files: Vec<PathBuf> = keytabs.map(PathBuf::from).collect();
        files.extend(transport::jaas_path());
        for (name, value) in self.properties() {
            let Some(key) = named_broker_key(&name).filter(|_| !value.trim().is_empty()) else {
                continue;
            };
            let is_secret = match key.name {
                "ssl.keystore.location" | "sasl.oauthbearer.assertion.private.key.file" => {
                    files.extend(self.get(&name).map(PathBuf::from));
                    false
                }
                // Apache Kafka hides them, but every peer is shown them.
                "ssl.keystore.certificate.chain" | "ssl.truststore.certificates" => false,
                "sasl.jaas.config" => value.contains('='),
                _ => key.is_sensitive(),
            };
            if let Some(Origin::File(path, _)) = self.origin(&name).filter(|_| is_secret) {
                files.push(path.clone());
            }
        }
        files.sort();
        files.dedup();
        files
    }
}

pub(super) fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost")
        || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// A group is somebody's choice, as that of a service is.
fn is_for_all(path: &Path, right: u32) -> bool {
    std::fs::metadata(path).is_ok_and(|file| file.permissions().mode() & right != 0)
}

fn of_web(config: &NodeConfig) -> Vec<Opening> {
    let has_sign_in = config.web_callers().is_ok_and(|it| it.protocol.has_sasl());
    let openings = config.web.served().filter_map(|(key, served)| {
        let (lack, advice) = match (has_sign_in, served.has_tls) {
            (false, _) => (
                "has no authentication",
                "any client can connect as User:ANONYMOUS; add a SASL listener to require sign-in",
            ),
            (true, false) => ("accepts passwords or tokens in plaintext", "use https"),
            (true, true) => return None,
        };
        Some(Opening {
            what: format!("{key} {served} {lack}"),
            is_local: is_loopback(&served.host),
            advice,
        })
    });
    openings.collect()
}

/// The metadata log has the passwords that were set while nodes ran as they are, and the keys of SCRAM.
fn of_metadata(config: &NodeConfig) -> Option<Opening> {
    let mut listeners = config.listeners.iter();
    let is_secured = listeners.any(|listener| listener.protocol != SecurityProtocol::Plaintext);
    let folder = &config.metadata_log_dir;
    (is_secured && is_for_all(folder, ENTER)).then(|| Opening {
        what: format!(
            "{} contains the cluster's secrets and is accessible to all users",
            folder.display()
        ),
        is_local: true,
        advice: "run `chmod o-rx` on it",
    })
}

#[cfg(test)]
mod tests {
    use std::fs::Permissions;

    use super::*;
    use SecurityProtocol::{Plaintext, SaslPlaintext, SaslSsl, Ssl};

    const AUTHORIZER: (&str, &str) = ("authorizer.class.name", "any");

    /// The protocols are put in afterwards: a node that has them would read its stores.
    fn node(listeners: &str, protocols: [SecurityProtocol; 2]) -> NodeConfig {
        let mut config = NodeConfig::from_properties(testkit::settings(&[
            ("listeners", listeners),
            ("log.dirs", "/nowhere"),
        ]))
        .unwrap();
        for (listener, protocol) in config.listeners.iter_mut().zip(protocols) {
            listener.protocol = protocol;
        }
        config
    }

    fn open(protocols: [SecurityProtocol; 2], settings: &[(&str, &str)]) -> Vec<String> {
        let mut given = Given::default();
        for (key, value) in settings {
            given.set(key, *value, Origin::Chosen);
        }
        let openings = given.openings(&node("PLAINTEXT://a:1,CONTROLLER://a:2", protocols));
        openings.into_iter().map(|opening| opening.what).collect()
    }

    #[test]
    fn each_way_in_is_named_and_a_closed_node_has_none() {
        let closed = [
            AUTHORIZER,
            ("listener.name.controller.ssl.client.auth", "required"),
        ];
        assert!(open([SaslSsl, Ssl], &closed).is_empty());
        assert_eq!(
            open(
                [SaslPlaintext, Ssl],
                &[("sasl.enabled.mechanisms", "SCRAM-SHA-256, PLAIN")]
            ),
            [
                "listener PLAINTEXT://a:1 has no encryption",
                "listener PLAINTEXT://a:1 accepts passwords or tokens in plaintext",
                "controller listener CONTROLLER://a:2 does not require client certificates",
                "no authorizer is configured",
            ]
        );
        let lax = [
            AUTHORIZER,
            ("allow.everyone.if.no.acl.found", "TRUE"),
            ("super.users", "User:a; User:ANONYMOUS"),
            ("ssl.endpoint.identification.algorithm", ""),
        ];
        assert_eq!(
            open([SaslSsl, SaslSsl], &lax),
            [
                "allow.everyone.if.no.acl.found is true",
                "super.users includes User:ANONYMOUS",
                "host name verification between nodes is disabled",
            ]
        );
    }

    #[test]
    fn the_page_of_metrics_is_a_way_around_the_rules() {
        let settings = testkit::settings(&[
            ("http.listener", "0.0.0.0:9404"),
            ("authorizer.class.name", crate::config::STANDARD_AUTHORIZER),
        ]);
        let openings = Given::default().openings(&NodeConfig::from_properties(settings).unwrap());
        assert!(
            openings
                .iter()
                .any(|it| it.what.starts_with("http.listener") && !it.is_local)
        );
    }

    #[test]
    fn what_only_this_machine_reaches_is_milder() {
        let local = |listeners: &str| -> Vec<bool> {
            let openings = Given::default().openings(&node(listeners, [Plaintext; 2]));
            openings.iter().map(|opening| opening.is_local).collect()
        };
        assert_eq!(local("PLAINTEXT://localhost:1,CONTROLLER://[::1]:2"), [true; 3]);
        assert_eq!(
            local("PLAINTEXT://:1,CONTROLLER://127.0.0.1:2"),
            [false, true, false]
        );
    }

    #[test]
    fn the_metadata_of_a_secured_node_is_named_where_all_may_enter_it() {
        let folder = tempfile::tempdir().unwrap();
        for (protocol, mode, is_named) in [
            (SaslSsl, 0o755, true),
            (SaslSsl, 0o750, false),
            (Plaintext, 0o755, false),
        ] {
            std::fs::set_permissions(folder.path(), Permissions::from_mode(mode)).unwrap();
            let mut config = node("PLAINTEXT://a:1,CONTROLLER://a:2", [protocol; 2]);
            config.metadata_log_dir = folder.path().to_owned();
            assert_eq!(of_metadata(&config).is_some(), is_named, "{mode:o}");
        }
    }

    #[test]
    fn a_file_with_a_secret_that_all_may_read_is_named_and_the_secret_is_not() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let told = |line: &str, mode: u32| {
            std::fs::write(file.path(), line).unwrap();
            std::fs::set_permissions(file.path(), Permissions::from_mode(mode)).unwrap();
            let given = Given::in_file(file.path()).unwrap();
            let openings = given.openings(&node("PLAINTEXT://a:1,CONTROLLER://a:2", [SaslSsl; 2]));
            let all = format!("{openings:?} {given:?}");
            assert!(!all.contains("hunter2"), "{all}");
            all.contains("contains secrets")
        };
        let login = "listener.name.x.plain.sasl.jaas.config=Module required";
        assert!(told(&format!("{login} user_a=\"hunter2\";"), 0o644));
        assert!(!told(&format!("{login} user_a=\"hunter2\";"), 0o640));
        assert!(!told(&format!("{login};"), 0o644));
        assert!(told(
            &format!("ssl.keystore.location={}", file.path().display()),
            0o604
        ));
    }
}
