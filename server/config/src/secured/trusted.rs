//! What a node's trust stores accept, as sentences for its operator.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_runtime::clock::now_ms;
use transport::tls::Trusted;

use super::{Secured, Way};
use crate::config::NodeConfig;

impl Secured {
    /// For each listener that asks clients for certificates.
    fn of_clients(&self) -> Vec<(String, Trusted)> {
        let all = self.all().into_iter();
        all.filter_map(|(name, tls)| Some((name, tls.acceptor.trusted()?)))
            .collect()
    }

    /// For each listener of other nodes that is reached with TLS.
    fn of_servers(&self, config: &NodeConfig) -> Vec<(String, Trusted)> {
        let of =
            |name: Option<&String>, way: &Way| Some((name?.clone(), way.security().ok()?.tls?.trusted()));
        let brokers = of(Some(&config.inter_broker_listener), &self.to_brokers);
        let controllers = of(config.controller_listeners.first(), &self.to_controllers);
        brokers.into_iter().chain(controllers).collect()
    }

    /// A sentence for each listener with a CRL whose `nextUpdate` has passed.
    pub(super) fn expired_crls(&self, config: &NodeConfig) -> BTreeSet<String> {
        let all = self.of_clients().into_iter().chain(self.of_servers(config));
        all.filter(|(_, trusted)| trusted.crl_next_update.is_some_and(|it| it < now_ms() / 1000))
            .map(|(name, _)| {
                format!(
                    "a CRL of listener {name} has expired, so later revocations are unknown; replace the \
                     file at ssl.crl.location (no restart needed)"
                )
            })
            .collect()
    }
}

impl NodeConfig {
    /// Who may issue the certificates that this node accepts, a sentence for each listener and direction. It reads the
    /// stores, and is empty where they cannot be used.
    pub fn certificate_issuers(&self) -> Vec<String> {
        let Ok(secured) = Secured::open(&Arc::new(self.clone())) else {
            return Vec::new();
        };
        let mut lines = Vec::new();
        for (name, trusted) in secured.of_clients() {
            let issuers = listed(&trusted);
            lines.push(format!(
                "listener {name} accepts client certificates issued by: {issuers}"
            ));
        }
        for (name, trusted) in secured.of_servers(self) {
            let issuers = match self.secured.has_truststore(&name) {
                true => listed(&trusted),
                false => "any CA in the system truststore".to_owned(),
            };
            lines.push(format!(
                "connections to listener {name} accept server certificates issued by: {issuers}"
            ));
        }
        lines
    }
}

fn listed(trusted: &Trusted) -> String {
    let issuers = match trusted.issuers.is_empty() {
        true => "no CA".to_owned(),
        false => trusted.issuers.join("; "),
    };
    match trusted.pinned.is_empty() {
        true => issuers,
        false => format!("{issuers}; pinned: {}", trusted.pinned.join("; ")),
    }
}
