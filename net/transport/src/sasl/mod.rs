//! Who this side says that it is: the mechanism of SASL and its credentials, read once from the settings of a client.
//!
//! The place where a client's mechanism is chosen. How its messages travel is the matter of `request`.

mod jaas_file;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use identity::{LoginError, gssapi, oauthbearer};
use security::credential::ScramMechanism;
use security::jaas::{self, Entry, Sections};
use security::plain::{PLAIN, PlainClient};
use security::scram::{Nonce, ScramClient, ScramLogin};
use security::settings::wrong;
use security::{ClientExchange, Secret, classes};

pub use self::jaas_file::{jaas_file, jaas_path};
use crate::keys;
use crate::security::{SettingError, Settings};
use crate::tls::Connector;

const MECHANISM: &str = "sasl.mechanism";
const MECHANISMS: &str = "sasl.mechanisms";
const JAAS: &str = "sasl.jaas.config";
/// Where a file has the entry for those who have no `sasl.jaas.config`.
const SECTION: &str = "KafkaClient";

/// What connections log in with.
#[derive(Debug)]
pub struct Login {
    mechanism: Mechanism,
}

#[derive(Debug)]
enum Mechanism {
    Plain { name: String, password: Secret },
    Scram(ScramLogin),
    OauthBearer(Box<oauthbearer::Client>),
    Gssapi(Box<gssapi::Client>),
}

impl Login {
    /// Reads `sasl.mechanism` and `sasl.jaas.config`, or librdkafka's `sasl.mechanisms`, `sasl.username` and `sasl.password`,
    /// or the section `KafkaClient` of the [`jaas_file()`].
    pub fn read(settings: Settings<'_>) -> Result<Login, SettingError> {
        Login::read_with(settings, jaas_file)
    }

    fn read_with(
        settings: Settings<'_>,
        file: impl FnOnce() -> Result<Sections, SettingError>,
    ) -> Result<Login, SettingError> {
        refuse_foreign_classes(settings)?;
        if let (Some(one), Some(other)) = (given(settings, MECHANISM), given(settings, MECHANISMS))
            && !one.trim().eq_ignore_ascii_case(other.trim())
        {
            return Err(keys::conflict(MECHANISM, MECHANISMS));
        }
        let name = given(settings, MECHANISM).or_else(|| given(settings, MECHANISMS));
        let name = name.map_or_else(|| "GSSAPI".to_owned(), |name| name.trim().to_uppercase());
        let entry = entry(settings, &name, file)?;
        entry.iter().try_for_each(keys::check_jaas)?;
        let option = |option: &str| entry.as_ref()?.option(option).map(str::to_owned);
        let mechanism = match (&*name, ScramMechanism::from_name(&name)) {
            (PLAIN, _) => {
                let (name, password) = name_and_password(settings, &option, jaas::PLAIN_MODULE)?;
                Mechanism::Plain { name, password }
            }
            (_, Some(mechanism)) => {
                let (name, password) = name_and_password(settings, &option, jaas::SCRAM_MODULE)?;
                Mechanism::Scram(ScramLogin {
                    mechanism,
                    name,
                    password,
                    by_token: option("tokenauth").is_some_and(|it| it.eq_ignore_ascii_case("true")),
                })
            }
            ("OAUTHBEARER", _) => {
                let tls = |key: &str| option(key).or_else(|| provider_ca(settings, key));
                let client = oauthbearer::Client::read(settings, &option, &|| provider_tls(&tls));
                let options = entry.iter().flat_map(Entry::options);
                Mechanism::OauthBearer(Box::new(client?.with_extensions(options)?))
            }
            ("GSSAPI", _) => {
                let client = gssapi::Client::read(settings, &option);
                Mechanism::Gssapi(Box::new(client?))
            }
            _ => return Err(unknown_mechanism(&name)),
        };
        Ok(Login { mechanism })
    }

    /// The name of its mechanism.
    pub fn mechanism(&self) -> &'static str {
        match &self.mechanism {
            Mechanism::Plain { .. } => PLAIN,
            Mechanism::Scram(login) => login.mechanism.name(),
            Mechanism::OauthBearer(_) => "OAUTHBEARER",
            Mechanism::Gssapi(_) => "GSSAPI",
        }
    }

    /// Begins a login at a host. This and the steps of the exchange may wait, or take long.
    pub(crate) fn start(&self, host: &str) -> Result<Box<dyn ClientExchange>, LoginError> {
        Ok(match &self.mechanism {
            Mechanism::Plain { name, password } => Box::new(PlainClient::new(name, password)),
            Mechanism::Scram(login) => {
                let mut random = [0; 24];
                getrandom::fill(&mut random).map_err(|error| {
                    LoginError::Unreachable(format!(
                        "cannot get random bytes from the operating system: {error}"
                    ))
                })?;
                Box::new(ScramClient::new(login.clone(), Nonce::new(random)))
            }
            Mechanism::OauthBearer(client) => client.exchange(host)?,
            Mechanism::Gssapi(client) => client.exchange(host)?,
        })
    }
}

/// The TLS to a provider of tokens. As in Apache Kafka its `ssl.*` keys are options of the entry of JAAS: who is trusted for
/// brokers is another question. Without a trust store among them, `-Djavax.net.ssl.trustStore` counts.
pub fn provider_tls(jaas_option: Settings<'_>) -> Result<Arc<rustls::ClientConfig>, String> {
    let connector = Connector::for_https(jaas_option, &|name| std::env::var(name).ok())
        .map_err(|error| error.to_string())?;
    Ok(connector.client_config())
}

/// librdkafka names the provider's CAs outside the JAAS entry. Its `probe` means those of the system.
fn provider_ca(settings: Settings<'_>, key: &str) -> Option<String> {
    let source = key.strip_prefix("ssl.ca.")?;
    given(settings, &format!("https.ca.{source}")).filter(|value| value.trim() != "probe")
}

fn unknown_mechanism(name: &str) -> SettingError {
    let problem = format!(
        "unsupported mechanism {name}; expected PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER \
             or GSSAPI"
    );
    wrong(MECHANISM, problem)
}

fn given(settings: Settings<'_>, key: &str) -> Option<String> {
    settings(key).filter(|text| !text.trim().is_empty())
}

fn refuse_foreign_classes(settings: Settings<'_>) -> Result<(), SettingError> {
    let class_keys = [
        "sasl.client.callback.handler.class",
        "sasl.login.callback.handler.class",
        "sasl.login.class",
    ];
    let is_foreign = |key: &&str| settings(key).is_some_and(|class| classes::is_foreign(key, &class));
    class_keys
        .into_iter()
        .find(is_foreign)
        .map_or(Ok(()), |key| Err(wrong(key, classes::FOREIGN)))
}

/// The entry of JAAS that has the credentials for a mechanism, if there is one.
fn entry(
    settings: Settings<'_>,
    mechanism: &str,
    file: impl FnOnce() -> Result<Sections, SettingError>,
) -> Result<Option<Entry>, SettingError> {
    let module = jaas::module_of(mechanism).ok_or_else(|| unknown_mechanism(mechanism))?;
    if let Some(text) = given(settings, JAAS) {
        let entry = Entry::parse(&text).map_err(|error| wrong(JAAS, error.to_string()))?;
        return match entry.serves(module) {
            true => Ok(Some(entry)),
            false => Err(wrong(
                JAAS,
                format!("it must start with {module} because {MECHANISM} is {mechanism}"),
            )),
        };
    }
    if given(settings, "sasl.username").is_some() {
        return Ok(None);
    }
    let file = file()?;
    let entries = file.section(SECTION).unwrap_or_default();
    let exact = entries.iter().find(|entry| entry.module == module);
    Ok(exact
        .or_else(|| entries.iter().find(|entry| entry.serves(module)))
        .cloned())
}

fn name_and_password(
    settings: Settings<'_>,
    option: Settings<'_>,
    module: &str,
) -> Result<(String, Secret), SettingError> {
    for name in ["username", "password"] {
        let key = format!("sasl.{name}");
        if let (Some(one), Some(other)) = (option(name), given(settings, &key))
            && one != other
        {
            return Err(keys::conflict(JAAS, &key));
        }
    }
    let of = |name: &str| {
        let text = option(name).or_else(|| settings(&format!("sasl.{name}")));
        text.filter(|text| !text.is_empty() && !text.contains('\0'))
    };
    match (of("username"), of("password")) {
        (Some(name), Some(password)) => Ok((name, Secret::new(password))),
        _ => {
            let mut problem = format!(
                "it must be `{module} required username=\"NAME\" password=\"PASSWORD\";`, unless sasl.username and \
                 sasl.password are set"
            );
            if let Some(path) = jaas_path().filter(|_| {
                [JAAS, "sasl.username"]
                    .iter()
                    .all(|key| given(settings, key).is_none())
            }) {
                problem = format!(
                    "{problem}; the JAAS file {} has no such entry in section {SECTION}",
                    path.display()
                );
            }
            Err(wrong(JAAS, problem))
        }
    }
}
