//! The listeners of a container: those that its variables leave out, and the names in their settings.

use model::config::{broker_key, named_broker_key};

use crate::config::given::{Given, Origin};
use crate::config::listeners::SecurityProtocol;
use crate::config::secured::prefixed;
use crate::config::zookeeper::CONTROLLER;

const MAP: &str = "listener.security.protocol.map";
const CONTROLLER_NAMES: &str = "controller.listener.names";

impl Given {
    /// The advertised listeners with `host` in place of theirs.
    pub fn advertised_listeners_on(&self, host: &str) -> Option<String> {
        let moved = self.items("advertised.listeners").map(|listener| {
            let (name, port) = (listener.split_once("://")?.0, listener.rsplit_once(':')?.1);
            // Such a port is then reported where it was written.
            let is_out_of_range = port.parse::<u64>().is_ok_and(|port| port > u16::MAX.into());
            (!is_out_of_range).then(|| format!("{name}://{host}:{port}"))
        });
        Some(moved.collect::<Option<Vec<_>>>()?.join(",")).filter(|it| !it.is_empty())
    }

    pub(super) fn default_listeners(&mut self) {
        let is_unconfigured =
            !self.container.is_bitnami && self.properties().keys().all(|key| broker_key(key).is_none());
        if is_unconfigured && self.cluster_id().is_none() && !self.is_in_image() {
            // Nothing suggests a container, so the network is not trusted.
            self.set_default("host.name", "localhost");
        }
        for (key, value) in self.legacy_listeners() {
            self.set_default(key, value);
            let prefix = key.trim_end_matches("listeners");
            ["host.name", "port"]
                .iter()
                .for_each(|old| self.remove(&format!("{prefix}{old}")));
        }
        let names = self.names_in("advertised.listeners");
        if names.is_empty()
            && self.non_empty("listeners").is_none()
            && !self.container.is_bitnami
            && !self.has_zookeeper()
            && self.quorum().next().is_none()
        {
            self.set_default("advertised.listeners", "PLAINTEXT://localhost:9092");
        }
        // Bitnami's image stays on 9092, whichever port of the host is mapped to it.
        let keeps_default = self.container.is_bitnami && names == ["PLAINTEXT"];
        let derived = self.advertised_listeners_on("0.0.0.0").filter(|_| !keeps_default);
        self.set_default("listeners", derived.as_deref().unwrap_or("PLAINTEXT://:9092"));
        let has_internal = self.client_listeners().iter().any(|it| it == "INTERNAL");
        if self.container.is_bitnami
            && has_internal
            && self.non_empty("security.inter.broker.protocol").is_none()
        {
            self.set_default("inter.broker.listener.name", "INTERNAL");
        }
    }

    /// A single node that names no controller listener gets one on loopback.
    pub(super) fn default_controller_listener(&mut self) {
        if self.has_zookeeper() || self.non_empty(CONTROLLER_NAMES).is_some() {
            return;
        }
        self.set_default(CONTROLLER_NAMES, CONTROLLER);
        if self.quorum().next().is_none() && !self.names_in("listeners").iter().any(|it| it == CONTROLLER) {
            let listeners = format!(
                "{},{CONTROLLER}://localhost:0",
                self.get("listeners").unwrap_or_default()
            );
            self.set(
                "listeners",
                listeners,
                self.origin("listeners").cloned().unwrap_or(Origin::Chosen),
            );
        }
    }

    pub(super) fn has_implied_controller(&self) -> bool {
        matches!(self.origin(CONTROLLER_NAMES), None | Some(Origin::Chosen))
            && self.mapped(CONTROLLER).is_none()
    }

    /// A controller listener that the variables do not name is secured like the inter-broker listener, which had its job
    /// under ZooKeeper.
    pub(super) fn secure_implied_controller(&mut self) {
        let model = self.inter_broker_listener();
        let protocol = self.protocol(&model);
        if !self.has_implied_controller() || protocol == SecurityProtocol::Plaintext {
            return;
        }
        let map = self
            .non_empty(MAP)
            .or_else(|| broker_key(MAP)?.default)
            .unwrap_or_default();
        let map = format!("{map},{CONTROLLER}:{}", protocol.name());
        self.set(MAP, map, self.origin(MAP).cloned().unwrap_or(Origin::Chosen));
        for (name, value) in self.properties() {
            if let Some(key) = name
                .strip_prefix(&prefixed(&model, ""))
                .filter(|key| key.contains("ssl.") || key.contains("sasl."))
            {
                self.set_default(&prefixed(CONTROLLER, key), value);
            } else if name == "sasl.mechanism.inter.broker.protocol" {
                self.set_default("sasl.mechanism.controller.protocol", value);
            }
        }
        self.copy_jaas(&transport::jaas_file().unwrap_or_default(), &model, CONTROLLER);
    }

    /// In `KAFKA_LISTENER_NAME_SASL_SSL_...` an underscore of the listener's name has become a dot.
    pub(super) fn restore_listener_names(&mut self) {
        for listener in self.all_listeners().iter().filter(|it| it.contains('_')) {
            let dotted = prefixed(&listener.replace('_', "."), "");
            for (name, value) in self.properties() {
                if let Some(key) = name.strip_prefix(&dotted).map(|key| prefixed(listener, key))
                    && named_broker_key(&key).is_some()
                    && let Some(Origin::Variable(variable)) = self.origin(&name).cloned()
                {
                    self.take(&variable);
                    self.translate(&variable, &key, value);
                }
            }
        }
    }

    pub(super) fn client_listeners(&self) -> Vec<String> {
        let (mut names, controllers) = (self.names_in("listeners"), self.controller_listeners());
        names.retain(|name| !controllers.contains(name));
        names
    }

    pub(super) fn controller_listeners(&self) -> Vec<String> {
        self.names_in(CONTROLLER_NAMES)
    }

    /// Those that the node binds or connects to.
    pub(super) fn all_listeners(&self) -> Vec<String> {
        [self.client_listeners(), self.controller_listeners()].concat()
    }

    pub(super) fn inter_broker_listener(&self) -> String {
        match (
            self.non_empty("inter.broker.listener.name"),
            self.client_listeners().as_slice(),
        ) {
            (Some(name), _) => name.to_uppercase(),
            (None, [only]) => only.clone(),
            (None, _) => self
                .non_empty("security.inter.broker.protocol")
                .unwrap_or("PLAINTEXT")
                .to_uppercase(),
        }
    }

    pub(super) fn protocol(&self, listener: &str) -> SecurityProtocol {
        SecurityProtocol::from_name(self.mapped(listener).unwrap_or(listener)).unwrap_or_default()
    }

    /// Whether variables for a protocol have a use. A controller-only node may share those of its brokers.
    pub(super) fn uses(&self, is_wanted: fn(SecurityProtocol) -> bool) -> bool {
        self.client_listeners().is_empty()
            || self.all_listeners().iter().any(|it| is_wanted(self.protocol(it)))
    }

    fn mapped(&self, listener: &str) -> Option<&str> {
        let pairs = self.items(MAP).filter_map(|item| item.split_once(':'));
        Some(
            pairs
                .filter(|(name, _)| name.trim().eq_ignore_ascii_case(listener))
                .last()?
                .1
                .trim(),
        )
    }

    fn names_in(&self, key: &str) -> Vec<String> {
        self.items(key)
            .filter_map(|it| it.split("://").next())
            .map(str::to_uppercase)
            .collect()
    }
}
