//! What the services over HTTP need of a node's stores and logins: a certificate to show, and the settings of clients.

use std::sync::Arc;

use model::config::{ConfigError, broker_key, named_broker_key};
use parking_lot::Mutex;
use transport::tls::rustls::ServerConfig;
use transport::tls::{Acceptor, Connector};

use super::stores::{BETWEEN_BROKERS, mechanism_of, own_setting};
use super::{Secured, Seen, told};
use crate::config::{NodeConfig, Properties};

/// The TLS of `https`, read anew when its settings or files have changed.
pub struct Https(Mutex<(Seen, Arc<ServerConfig>)>);

impl Https {
    pub fn read(config: &NodeConfig) -> Result<Https, String> {
        Ok(Https(Mutex::new((
            Seen::now(config),
            read(config).map_err(|all| told(&all))?,
        ))))
    }

    pub fn current(&self, config: Option<&NodeConfig>) -> Arc<ServerConfig> {
        let mut held = self.0.lock();
        if let Some((config, now)) = config.map(|it| (it, Seen::now(it)))
            && held.0 != now
        {
            held.0 = now;
            match read(config) {
                Ok(renewed) => held.1 = renewed,
                Err(all) => tracing::error!(
                    "cannot reload the HTTPS certificate; keeping the previous one: {}",
                    told(&all)
                ),
            }
        }
        held.1.clone()
    }
}

pub(super) fn read(config: &NodeConfig) -> Result<Arc<ServerConfig>, Vec<ConfigError>> {
    let (secured, name) = (&config.secured, config.web_certificate_of());
    // Browsers are not asked for certificates: none could be passed on.
    let read = Acceptor::read(&|key| match key {
        "ssl.client.auth" => None,
        _ => broker_key(key).and_then(|_| secured.of(name, key)),
    });
    let mistakes = |errors: Vec<_>| errors.iter().map(|it| secured.mistake(name, it)).collect();
    read.map(|acceptor| acceptor.server_config()).map_err(mistakes)
}

/// The `ssl.*` and `sasl.*` settings with which this node reaches other brokers.
pub fn of_this_node(config: &NodeConfig) -> Properties {
    let name = &config.inter_broker_listener;
    let mechanism = mechanism_of(config, name, BETWEEN_BROKERS);
    let given = config
        .secured
        .given
        .keys()
        .filter_map(|it| Some(named_broker_key(it)?.name));
    let keys = given.chain(["sasl.mechanism", "sasl.jaas.config"]);
    keys.filter(|key| key.starts_with("ssl.") || key.starts_with("sasl."))
        .filter_map(|key| Some((key.to_owned(), own_setting(config, name, &mechanism, key)?)))
        .collect()
}

impl Secured {
    /// With what a client of a listener believes it. No key and no login of this node is among them.
    pub fn of_strangers(&self, config: &NodeConfig, listener: &str) -> Properties {
        const HOSTS: &str = "ssl.endpoint.identification.algorithm";
        const TRUST: [&str; 6] = [
            HOSTS,
            "ssl.crl.location",
            "ssl.truststore.location",
            "ssl.truststore.type",
            "ssl.truststore.password",
            "ssl.truststore.certificates",
        ];
        let Some(tls) = self.of(listener) else {
            return Properties::new();
        };
        let of = |name: &str, keys: &[&str]| -> Properties {
            let given = |key: &&str| Some(((*key).to_owned(), config.secured.of(name, key)?));
            keys.iter().filter_map(given).collect()
        };
        // A listener's truststore is for its clients' certificates, and need not know who has signed its own.
        let own = of(listener, &TRUST);
        let choices = [
            own.clone(),
            of(&config.inter_broker_listener, &TRUST),
            of(listener, &[HOSTS]),
        ];
        let believes = |settings: &Properties| {
            let connector = Connector::read(&|key| settings.get(key).cloned());
            connector.is_ok_and(|connector| tls.acceptor.gets_along_with(&connector).is_ok())
        };
        choices.into_iter().find(believes).unwrap_or_else(|| {
            tracing::warn!(
                "HTTP clients will be unable to reach the cluster: this node does not trust the \
                 certificate of its own listener {listener}; add the issuing CA to that listener's \
                 ssl.truststore.location"
            );
            own
        })
    }
}
