//! The place where a listener's mechanisms are chosen.

use std::sync::{Arc, OnceLock};

use broker_config::MechanismConfig;
use identity::{gssapi, oauthbearer};
use security::ServerExchange;
use security::credential::ScramMechanism;
use security::plain::{PLAIN, PlainServer, PlainUsers};
use security::scram::{Nonce, ScramServer};

use super::accounts::ScramAccounts;

/// A mechanism that is ready for logins.
pub(super) enum Mechanism {
    Plain(Arc<PlainUsers>),
    Scram(ScramMechanism),
    OauthBearer(Box<oauthbearer::Server>),
    Gssapi(Box<gssapi::Server>),
}

impl Mechanism {
    /// May wait, for a file or for the network. The error holds no secret.
    fn open(config: &MechanismConfig) -> Result<Mechanism, String> {
        let settings = |key: &str| config.settings.get(key).map(|text| text.expose().to_owned());
        let option = |name: &str| config.entries.first()?.option(name).map(str::to_owned);
        match config.name.as_str() {
            "OAUTHBEARER" => {
                oauthbearer::Server::read(&settings, &option, &|| transport::provider_tls(&option))
                    .map(|server| Mechanism::OauthBearer(Box::new(server)))
                    .map_err(|error| error.to_string())
            }
            "GSSAPI" => gssapi::Server::read(&settings, &option)
                .map(|server| Mechanism::Gssapi(Box::new(server)))
                .map_err(|error| error.to_string()),
            PLAIN => Ok(Mechanism::Plain(Arc::new(PlainUsers::of(&config.entries)))),
            name => ScramMechanism::from_name(name)
                .map(Mechanism::Scram)
                .ok_or_else(|| "unsupported mechanism; remove it from sasl.enabled.mechanisms".to_owned()),
        }
    }

    /// The server's side of one login. Does not wait.
    pub(super) fn exchange(&self, accounts: &ScramAccounts) -> Result<Box<dyn ServerExchange>, String> {
        Ok(match self {
            Mechanism::Plain(users) => Box::new(PlainServer::new(users.clone())),
            Mechanism::OauthBearer(server) => server.exchange(),
            Mechanism::Gssapi(server) => server.exchange(),
            Mechanism::Scram(mechanism) => {
                let mut random = [0; 24];
                getrandom::fill(&mut random)
                    .map_err(|error| format!("cannot get random bytes from the operating system: {error}"))?;
                Box::new(ScramServer::new(*mechanism, accounts.clone(), Nonce::new(random)))
            }
        })
    }
}

/// A mechanism of a listener. One that came while the node runs is opened by its first login: who acts on new settings must
/// not wait.
pub(super) struct Offered {
    pub(super) config: MechanismConfig,
    opened: OnceLock<Mechanism>,
}

impl Offered {
    pub(super) fn new(config: MechanismConfig) -> Offered {
        Offered {
            config,
            opened: OnceLock::new(),
        }
    }

    /// The mechanism, if it is ready.
    pub(super) fn opened(&self) -> Option<&Mechanism> {
        self.opened.get()
    }

    /// The mechanism, which may have to be waited for.
    pub(super) fn open(&self) -> Result<&Mechanism, String> {
        if let Some(mechanism) = self.opened() {
            return Ok(mechanism);
        }
        let mechanism = Mechanism::open(&self.config)?;
        Ok(self.opened.get_or_init(|| mechanism))
    }
}
