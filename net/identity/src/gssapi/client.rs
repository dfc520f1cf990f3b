//! The side that shows a ticket, and always has the server prove itself too.

use std::collections::HashMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use security::{ClientExchange, Refusal};

use super::cipher::Key;
use super::der::Fields;
use super::messages::{
    Authenticator, MUTUAL_REQUIRED, Principal, Ticket, open, read_key, tag, unseal, usage,
};
use super::realms::Realms;
use super::token::{self, Context, NO_LAYER, Sender};
use super::{files, hosts, kdc, service_name};
use crate::LoginError;
use crate::held::Held;
use crate::settings::{JAAS, SettingError, Settings, text, window, wrong};
use crate::system::now_ms;

/// Beyond so many, the tickets of all hosts are forgotten.
const HOSTS_MAX: usize = 4096;

type Slot = Option<Arc<Held<Ticket>>>;

/// A client's GSSAPI. All its connections to a host share one ticket.
pub struct Client {
    source: Source,
    service: String,
    realms: Realms,
    window: f64,
    granting: Mutex<Slot>,
    /// Each has a lock of its own: who has a ticket does not wait for the KDC with one who has none.
    by_host: Mutex<HashMap<String, Arc<Mutex<Slot>>>>,
}

/// Either is read anew whenever a ticket is needed.
enum Source {
    Keytab(PathBuf, Principal),
    /// With whose it has to be, if that was said.
    Cache(PathBuf, Option<Principal>),
}

impl Client {
    /// Reads the options of Java's `Krb5LoginModule` or the keys of librdkafka, and `krb5.conf`. Nobody is asked yet.
    pub fn read(settings: Settings<'_>, jaas_option: Settings<'_>) -> Result<Client, SettingError> {
        let realms = Realms::read(settings)?;
        Ok(Client {
            source: Source::read(settings, jaas_option, &realms).map_err(|problem| wrong(JAAS, problem))?,
            service: service_name(settings, jaas_option)?,
            realms,
            window: window(settings, "sasl.kerberos.ticket.renew.window.factor")?,
            granting: Mutex::default(),
            by_host: Mutex::default(),
        })
    }

    /// One authentication to the broker of this name, without its port. Waits for the KDC when a new ticket is due.
    pub fn exchange(&self, host: &str) -> Result<Box<dyn ClientExchange>, LoginError> {
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        let slot = {
            let mut by_host = self.by_host.lock();
            if by_host.len() >= HOSTS_MAX {
                by_host.clear();
            }
            Arc::clone(by_host.entry(host.clone()).or_default())
        };
        let ticket = Held::current(&mut slot.lock(), self.window, || {
            self.ticket_for(&host).map(with_end)
        })?;
        Ok(Box::new(Exchange {
            ticket,
            state: State::New,
        }))
    }

    fn ticket_for(&self, host: &str) -> Result<Ticket, LoginError> {
        let names = hosts::candidates(host, &self.realms, hosts::resolve);
        let servers = |client: &Principal| -> Vec<Principal> {
            let realm = |name: &str| self.realms.of_host(name).unwrap_or(&client.realm);
            names
                .iter()
                .map(|name| Principal::service(&self.service, name, realm(name)))
                .collect()
        };
        match &self.source {
            Source::Keytab(path, client) => {
                let obtain =
                    || kdc::first_ticket(&self.realms, client, &keys_of(path, client)?).map(with_end);
                let granting = Held::current(&mut self.granting.lock(), self.window, obtain)?;
                self.first_granted(&granting.value, &servers(client))
                    .inspect_err(|_| granting.doubt())
            }
            Source::Cache(path, owner) => {
                let advice =
                    |problem| LoginError::Refused(format!("{problem}; run kinit, or set keyTab in {JAAS}"));
                let mut tickets = files::cache(path).map_err(advice)?;
                tickets.retain(|it| {
                    it.ends_ms > now_ms() && owner.as_ref().is_none_or(|owner| it.client.matches(owner))
                });
                let is_granting = |it: &&Ticket| {
                    it.server == Principal::service("krbtgt", &it.client.realm, &it.client.realm)
                };
                match tickets.iter().rfind(is_granting) {
                    Some(granting) => self.first_granted(granting, &servers(&granting.client)),
                    None => tickets
                        .into_iter()
                        .rfind(|it| servers(&it.client).iter().any(|server| it.server.matches(server)))
                        .ok_or_else(|| {
                            advice(format!("{} has no valid ticket for this client", path.display()))
                        }),
                }
            }
        }
    }

    /// A ticket for the first of a broker's possible principals that the KDC does not refuse.
    fn first_granted(&self, granting: &Ticket, servers: &[Principal]) -> Result<Ticket, LoginError> {
        let mut refusals = Vec::new();
        for server in servers {
            match self.by_granting(granting, server) {
                Err(LoginError::Refused(why)) => refusals.push(why),
                outcome => return outcome,
            }
        }
        refusals.dedup();
        Err(LoginError::Refused(refusals.join("; ")))
    }

    /// Another realm has to trust the client's directly.
    fn by_granting(&self, granting: &Ticket, server: &Principal) -> Result<Ticket, LoginError> {
        let home = &granting.client.realm;
        if server.realm == *home {
            return kdc::next_ticket(&self.realms, granting, server);
        }
        let abroad = kdc::next_ticket(
            &self.realms,
            granting,
            &Principal::service("krbtgt", &server.realm, home),
        )?;
        kdc::next_ticket(&self.realms, &abroad, server)
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client")
            .field("service", &self.service)
            .finish_non_exhaustive()
    }
}

impl Source {
    fn read(settings: Settings<'_>, jaas_option: Settings<'_>, realms: &Realms) -> Result<Source, String> {
        let principal = text(jaas_option, "principal").or_else(|| text(settings, "sasl.kerberos.principal"));
        let principal = principal
            .map(|it| Principal::parse(&it, realms.default_of("default_realm")))
            .transpose()?;
        let is_off = text(jaas_option, "useKeyTab").is_some_and(|it| it.eq_ignore_ascii_case("false"));
        let keytab = text(jaas_option, "keyTab").filter(|_| !is_off);
        if let Some(keytab) = keytab.or_else(|| text(settings, "sasl.kerberos.keytab")) {
            let principal = principal.ok_or("the keyTab option requires a principal option")?;
            let path = files::path_of(&keytab)?;
            keys_of(&path, &principal).map_err(|error| error.to_string())?;
            return Ok(Source::Keytab(path, principal));
        }
        let name = text(jaas_option, "ticketCache").or_else(|| std::env::var("KRB5CCNAME").ok());
        let name = name.or_else(|| {
            let user = rustix::process::getuid().as_raw().to_string();
            let pattern = realms
                .default_of("default_ccache_name")
                .unwrap_or("/tmp/krb5cc_%{uid}");
            Some(pattern.replace("%{uid}", &user))
        });
        Ok(Source::Cache(
            files::path_of(&name.ok_or("a keyTab or ticketCache option is required")?)?,
            principal,
        ))
    }
}

fn with_end(ticket: Ticket) -> (Ticket, i64) {
    let ends_ms = ticket.ends_ms;
    (ticket, ends_ms)
}

fn keys_of(keytab: &Path, client: &Principal) -> Result<Vec<Key>, LoginError> {
    let mut entries = files::keytab(keytab).map_err(LoginError::Refused)?;
    files::retain_principal(&mut entries, client);
    let keys: Vec<Key> = entries.into_iter().map(|it| it.key).collect();
    if keys.is_empty() {
        return Err(LoginError::Refused(format!(
            "{} has no AES key for {client}",
            keytab.display()
        )));
    }
    Ok(keys)
}

struct Exchange {
    ticket: Arc<Held<Ticket>>,
    state: State,
}

enum State {
    New,
    Asked(Authenticator),
    Proved {
        context: Context,
        ours: u32,
        theirs: u32,
    },
    Chosen,
}

impl Exchange {
    fn proof_in(&self, answer: &[u8], asked: Authenticator) -> Option<State> {
        let reply = open(tag::AP_REPLY, token::unframe(token::REPLY, answer)?)?;
        let plain = unseal(&self.ticket.value.key, usage::AP_REPLY, &reply.fields(2)?)?;
        let part = Fields::of_message(tag::AP_REPLY_PART, &plain)?;
        let subkey = part.optional(2, read_key)?;
        let theirs = part.optional(3, Fields::integer)?.unwrap_or(0) as u32;
        let context = Context {
            is_acceptors_key: subkey.is_some(),
            key: subkey.or(asked.subkey)?,
        };
        let is_to_us = (part.time(0)?, part.integer(1)?) == (asked.seconds, asked.micros);
        is_to_us.then_some(State::Proved {
            context,
            ours: asked.sequence,
            theirs,
        })
    }
}

impl ClientExchange for Exchange {
    fn begin(&mut self) -> Vec<u8> {
        let ticket = &self.ticket.value;
        let wishes = token::wishes(token::WISH_MUTUAL | token::WISH_ORDER | token::WISH_INTEGRITY);
        let mut authenticator = Authenticator::new(&ticket.client, wishes);
        authenticator.subkey = Some(Key::random(ticket.key.kind));
        let request = authenticator.request(ticket, MUTUAL_REQUIRED, usage::AUTHENTICATOR);
        self.state = State::Asked(authenticator);
        token::frame(token::REQUEST, &request)
    }

    fn step(&mut self, answer: &[u8]) -> Result<Option<Vec<u8>>, Refusal> {
        let next = match std::mem::replace(&mut self.state, State::New) {
            State::New => None,
            State::Asked(asked) => self.proof_in(answer, asked).map(|state| (state, Vec::new())),
            State::Proved {
                context,
                ours,
                theirs,
            } => match context.unwrap(Sender::Acceptor, answer) {
                Some((sequence, offer))
                    if sequence == theirs && offer.len() == 4 && offer[0] & NO_LAYER[0] != 0 =>
                {
                    Some((State::Chosen, context.wrap(Sender::Initiator, ours, &NO_LAYER)))
                }
                _ => None,
            },
            State::Chosen => return Ok(None),
        };
        let (state, message) = next.ok_or_else(|| {
            let server = &self.ticket.value.server;
            Refusal::openly(format!(
                "the server failed to authenticate as {server}, or requires a SASL security layer"
            ))
        })?;
        self.state = state;
        Ok(Some(message))
    }
}

impl Drop for Exchange {
    /// A server that has changed its key says no more than that it refuses.
    fn drop(&mut self) {
        if matches!(self.state, State::Asked(_)) {
            self.ticket.doubt();
        }
    }
}
