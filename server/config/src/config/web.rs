//! The console, the schema registry and the REST proxy of a node: where they are served, and as whom their callers reach
//! the cluster. The binary serves them (`docs/design/services.md`); here is what must be refused before anything starts.

use std::fmt;

use model::acl::Host;
use transport::listen_url::parse_listen_url;

use super::listeners::{Listener, ListenerUse, SecurityProtocol};
use super::node::NodeConfig;
use super::openings::is_loopback;
use super::reader::Reader;

const THROUGH: &str = "web.listener.name";
const TRUSTED_PROXIES: &str = "web.trusted.proxies";

/// See the module.
#[derive(Clone, Debug, Default)]
pub struct WebConfig {
    /// `console.listener`.
    pub console: Option<WebListener>,
    /// `schema.registry.listener`.
    pub registry: Option<WebListener>,
    /// `rest.listener`.
    pub rest: Option<WebListener>,
    /// What the console never shows.
    pub masks: Vec<String>,
    /// Further names by which they are reached.
    pub hosts: Vec<String>,
    /// Whether they are served beyond loopback without TLS or a sign-in.
    pub is_insecure: bool,
    /// `web.trusted.proxies`: IP addresses and CIDR ranges.
    pub trusted_proxies: Vec<String>,
    /// `web.listener.name`, in capitals.
    through: Option<String>,
}

/// Where one of them is served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WebListener {
    /// Whether it is `https`.
    pub has_tls: bool,
    /// A name or an address, without brackets.
    pub host: String,
    /// 0 for any that is free.
    pub port: u16,
}

impl WebListener {
    fn parse(text: &str) -> Option<WebListener> {
        parse_listen_url(text).map(|(has_tls, host, port)| WebListener { has_tls, host, port })
    }
}

impl fmt::Display for WebListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (scheme, host) = (if self.has_tls { "https" } else { "http" }, &self.host);
        match host.contains(':') {
            true => write!(f, "{scheme}://[{host}]:{}", self.port),
            false => write!(f, "{scheme}://{host}:{}", self.port),
        }
    }
}

impl WebConfig {
    /// The keys that say where the three are served.
    pub const KEYS: [&str; 3] = ["console.listener", "schema.registry.listener", "rest.listener"];

    pub(super) fn read(reader: &Reader<'_>) -> WebConfig {
        let [console, registry, rest] = WebConfig::KEYS.map(|key| {
            let text = reader.text(key)?;
            WebListener::parse(&text).or_else(|| {
                reader.wrong(
                    key,
                    &text,
                    "expected a URL such as http://localhost:8080 or https://0.0.0.0:8443",
                );
                None
            })
        });
        let trusted_proxies = reader.list(TRUSTED_PROXIES).unwrap_or_default();
        for proxy in &trusted_proxies {
            if !matches!(Host::of(proxy), Host::Network(..)) {
                reader.wrong(
                    TRUSTED_PROXIES,
                    proxy,
                    "expected an IP address or a CIDR range such as 10.0.0.0/24",
                );
            }
        }
        WebConfig {
            console,
            registry,
            rest,
            masks: reader.list("console.masks").unwrap_or_default(),
            hosts: reader.list("web.hosts").unwrap_or_default(),
            is_insecure: reader.flag("web.insecure"),
            trusted_proxies,
            through: reader.text(THROUGH).map(|name| name.trim().to_uppercase()),
        }
    }

    /// Those that are served, each by its key.
    pub fn served(&self) -> impl Iterator<Item = (&'static str, &WebListener)> {
        let all = WebConfig::KEYS
            .into_iter()
            .zip([&self.console, &self.registry, &self.rest]);
        all.filter_map(|(key, listener)| Some((key, listener.as_ref()?)))
    }
}

impl NodeConfig {
    /// The listener through which callers over HTTP reach the cluster: as who they prove to be where it has SASL, else as
    /// `User:ANONYMOUS`. Never as this node.
    ///
    /// # Errors
    /// Why there is none, and what to do.
    pub fn web_callers(&self) -> Result<&Listener, String> {
        let all = || {
            self.listeners
                .iter()
                .filter(|it| it.used_by == ListenerUse::Broker)
        };
        let wants_certificate = |listener: &Listener| {
            let wanted = self.secured.of(&listener.endpoint.name, "ssl.client.auth");
            listener.protocol == SecurityProtocol::Ssl
                && wanted.is_some_and(|it| it.trim().eq_ignore_ascii_case("required"))
        };
        let chosen = match &self.web.through {
            Some(name) => all()
                .find(|it| it.endpoint.name == *name)
                .ok_or_else(|| format!("{THROUGH} is {name}, which is not a client listener of this node"))?,
            // Where one wants a certificate, an open one beside it is hardly meant for everybody.
            None => all()
                .find(|it| it.protocol.has_sasl())
                .or_else(|| all().find(|it| wants_certificate(it)))
                .or_else(|| all().next())
                .ok_or("it requires the broker role; use `gracchus console` to run the console separately")?,
        };
        let name = &chosen.endpoint.name;
        let mechanisms = self.sasl.listeners.get(name);
        if wants_certificate(chosen) {
            Err(format!(
                "listener {name} authenticates clients by certificate, which the node cannot do on \
                 behalf of HTTP clients; add a SASL listener, or set {THROUGH} to another listener"
            ))
        } else if mechanisms.is_some_and(|all| all.iter().all(|it| it.name == "GSSAPI")) {
            Err(format!(
                "listener {name} accepts neither passwords nor tokens; enable SCRAM-SHA-512 or \
                 OAUTHBEARER on it, or set {THROUGH} to another listener"
            ))
        } else {
            Ok(chosen)
        }
    }

    /// The listener whose certificate `https` shows: that of the callers where it has TLS, else the first that has.
    /// Empty where none has: then it is that of the keys for all.
    pub(crate) fn web_certificate_of(&self) -> &str {
        let mut all = self.web_callers().into_iter().chain(&self.listeners);
        all.find(|it| it.protocol.has_tls())
            .map_or("", |it| &it.endpoint.name)
    }

    pub(super) fn check_web(&self, reader: &Reader<'_>) {
        for (key, served) in self.web.served() {
            let wrong = |why: &str| reader.wrong(key, &served.to_string(), why);
            let has_sign_in = match self.web_callers() {
                Ok(listener) => listener.protocol.has_sasl(),
                Err(why) => return wrong(&why),
            };
            if !(is_loopback(&served.host) || self.web.is_insecure || served.has_tls && has_sign_in) {
                wrong(
                    "a non-loopback address requires https and authentication (a SASL listener); listen \
                     on localhost, or set web.insecure=true if the network or a proxy provides both",
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAP: &str = "listener.security.protocol.map";

    /// The listener of the callers, of a node with `PLAINTEXT` and `B`.
    fn callers(b: &str, console: &str, more: &[(&str, &str)]) -> Result<String, String> {
        let map = format!("PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,B:{b}");
        let own = [
            (
                "listeners",
                "PLAINTEXT://localhost:1,B://localhost:2,CONTROLLER://localhost:3",
            ),
            (MAP, &map),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
            ("ssl.keystore.location", "/key.pem"),
            ("console.listener", console),
        ];
        let config = NodeConfig::from_properties(testkit::settings(&[&own, more].concat()));
        let config = config.map_err(|mistakes| mistakes.to_string())?;
        Ok(config.web_callers()?.endpoint.name.clone())
    }

    #[test]
    fn beyond_loopback_it_takes_https_and_a_sign_in() {
        assert_eq!(callers("SSL", "localhost:8080", &[]).unwrap(), "PLAINTEXT");
        assert_eq!(callers("SASL_SSL", "https://:8443", &[]).unwrap(), "B");
        for (b, console) in [("SASL_SSL", "http://0.0.0.0:8080"), ("SSL", "https://[::]:8443")] {
            assert!(callers(b, console, &[]).unwrap_err().contains("web.insecure"));
            assert!(callers(b, console, &[("web.insecure", "true")]).is_ok());
        }
        assert!(
            callers("SSL", "ftp://a:1", &[])
                .unwrap_err()
                .contains("expected a URL such as")
        );
    }

    #[test]
    fn callers_get_no_way_round_a_listener_that_wants_certificates_unless_it_is_named() {
        let (required, here) = (("ssl.client.auth", "required"), "localhost:8080");
        for more in [&[required][..], &[required, (THROUGH, "b")]] {
            assert!(
                callers("SSL", here, more)
                    .unwrap_err()
                    .contains("authenticates clients by certificate")
            );
        }
        assert!(callers("SSL", here, &[required, (THROUGH, "plaintext")]).is_ok());
        assert!(callers("SSL", here, &[(THROUGH, "controller")]).is_err());
    }
}
