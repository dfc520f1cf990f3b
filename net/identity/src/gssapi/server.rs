//! The side that is shown a ticket (RFC 4120, section 3.2.3). It needs its keytab, and never speaks to a KDC.

use std::fmt;
use std::sync::{Arc, LazyLock};

use parking_lot::Mutex;
use security::{Authenticated, Refusal, ServerExchange, ServerStep};

use super::cipher::Key;
use super::der::{self, Fields};
use super::files::{self, Entry};
use super::messages::{
    Authenticator, MUTUAL_REQUIRED, Principal, VERSION, flag, open, random_number, read_key, seal, tag,
    typed, unseal, usage,
};
use super::realms::Realms;
use super::replay::Seen;
use super::rules::Rules;
use super::token::{self, Context, NO_LAYER, Sender};
use super::{service_name, transit};
use crate::fresh::{Fresh, Keeper, Pace};
use crate::settings::{JAAS, SettingError, Settings, list, text, wrong};

const RULES: &str = "sasl.kerberos.principal.to.local.rules";
const TOLD: &str =
    "Authentication failed during authentication due to invalid credentials with SASL mechanism GSSAPI";
const MALFORMED: &str = "the message is malformed or uses a non-AES key";

/// Active Directory's largest tickets have 48,000.
const MESSAGE_BYTES_MAX: usize = 65_536;
/// How many versions of a key a ticket is tried with.
const TRIES_MAX: usize = 8;

/// Flags of a ticket.
const INVALID: u32 = flag(7);
const PATH_CHECKED: u32 = flag(12);
const ANONYMOUS: u32 = flag(16);

/// One for the process: what was heard on one listener must not open another.
static SEEN: LazyLock<Mutex<Seen>> = LazyLock::new(|| Mutex::new(Seen::new(100_000)));

/// A listener's GSSAPI. It owns a thread, which reads the keytab again every two seconds.
pub struct Server {
    keys: Keeper<Vec<Entry>>,
    policy: Arc<Policy>,
}

struct Policy {
    rules: Rules,
    skew_seconds: i64,
    realms: Realms,
}

impl Server {
    /// Reads `keyTab` and `principal` of the JAAS entry, the rules and `krb5.conf`. Without a principal, or with `*`,
    /// it is every principal of the keytab that begins with the name of the service.
    pub fn read(settings: Settings<'_>, jaas_option: Settings<'_>) -> Result<Server, SettingError> {
        let in_jaas = |problem: String| wrong(JAAS, problem);
        let keytab = text(jaas_option, "keyTab").or_else(|| std::env::var("KRB5_KTNAME").ok());
        let advice =
            "GSSAPI requires keyTab=\"..\" and principal=\"..\"; or remove it from sasl.enabled.mechanisms";
        let path = files::path_of(&keytab.ok_or_else(|| wrong(JAAS, advice))?).map_err(in_jaas)?;
        let (realms, service) = (Realms::read(settings)?, service_name(settings, jaas_option)?);
        let default_realm = realms.default_of("default_realm");
        let principal = text(jaas_option, "principal").filter(|it| it != "*");
        let principal = principal
            .map(|it| Principal::parse(&it, default_realm))
            .transpose()
            .map_err(in_jaas)?;
        let wanted = principal
            .as_ref()
            .map_or(format!("{service}/*"), Principal::to_string);
        let missing = format!("{} has no AES key for {wanted}", path.display());
        let load = move || {
            let mut entries = files::keytab(&path)?;
            let is_service = |name: &String| name.eq_ignore_ascii_case(&service);
            match &principal {
                Some(principal) => files::retain_principal(&mut entries, principal),
                None => entries.retain(|it| it.principal.parts.first().is_some_and(is_service)),
            }
            Ok(entries)
        };
        let first = load().map_err(in_jaas)?;
        let own_realm = &first.first().ok_or_else(|| in_jaas(missing))?.principal.realm;
        let rules = settings(RULES).map(|_| list(settings, RULES));
        let rules = rules.unwrap_or_else(|| vec!["DEFAULT".to_owned()]);
        let rules = Rules::read(&rules, default_realm.unwrap_or(own_realm))
            .map_err(|problem| wrong(RULES, problem))?;
        Ok(Server {
            keys: Keeper::start("keytab", first, Pace::FILE, load).map_err(in_jaas)?,
            policy: Arc::new(Policy {
                rules,
                skew_seconds: realms.skew_seconds(),
                realms,
            }),
        })
    }

    /// One authentication. Its steps never wait.
    pub fn exchange(&self) -> Box<dyn ServerExchange> {
        Box::new(Exchange {
            keys: Arc::clone(&self.keys.fresh),
            policy: Arc::clone(&self.policy),
            state: State::New,
        })
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").finish_non_exhaustive()
    }
}

/// What the KDC has sealed into a ticket.
struct Vouched {
    flags: u32,
    key: Key,
    client: Principal,
    transited: String,
    begins: i64,
    ends: i64,
}

impl Vouched {
    fn read(plain: &[u8]) -> Option<Vouched> {
        let part = Fields::of_message(tag::TICKET_PART, plain)?;
        Some(Vouched {
            flags: part.flags(0)?,
            key: read_key(&part, 1)?,
            client: Principal::read(&part, 2)?,
            transited: String::from_utf8_lossy(part.fields(4)?.octets(1)?).into_owned(),
            begins: part.optional(6, Fields::time)?.or(part.time(5))?,
            ends: part.time(7)?,
        })
    }

    fn flaw(&self, authenticator: &Authenticator, now: i64, skew: i64) -> Option<&'static str> {
        let flaws = [
            (
                authenticator.client != self.client,
                "the authenticator does not match the ticket's client",
            ),
            (
                self.flags & (INVALID | ANONYMOUS) != 0,
                "the ticket is anonymous, or marked as invalid",
            ),
            (self.begins > now + skew, "the ticket is not valid yet"),
            (self.ends < now - skew, "the ticket has expired"),
            (
                (authenticator.seconds - now).abs() > skew,
                "clock skew between the client and this node is too great",
            ),
        ];
        flaws.into_iter().find(|it| it.0).map(|it| it.1)
    }
}

struct Exchange {
    keys: Arc<Fresh<Vec<Entry>>>,
    policy: Arc<Policy>,
    state: State,
}

enum State {
    New,
    /// The client is to say, by an empty message, that it has the proof.
    Proved(Accepted),
    Offered(Accepted),
    Over,
}

struct Accepted {
    name: String,
    context: Context,
    ours: u32,
    /// Only of a client that wants order kept: those of Go begin at 0 whatever they have announced.
    theirs: Option<u32>,
}

impl Accepted {
    fn offer(self) -> (State, ServerStep) {
        let offer = self.context.wrap(Sender::Acceptor, self.ours, &NO_LAYER);
        (State::Offered(self), ServerStep::Challenge(offer))
    }

    /// An authorization id may follow the choice. As in Apache Kafka it has no effect: nobody acts as another.
    fn finish(self, message: &[u8]) -> Result<(State, ServerStep), String> {
        let unwrapped = self.context.unwrap(Sender::Initiator, message);
        let unwrapped = unwrapped.filter(|(sequence, _)| self.theirs.is_none_or(|it| it == *sequence));
        let (_, choice) = unwrapped.ok_or("the client's final message does not belong to this exchange")?;
        if choice.len() < NO_LAYER.len() || choice[0] != NO_LAYER[0] {
            return Err(
                "the client requires a SASL security layer, which is not supported; use SASL_SSL".to_owned(),
            );
        }
        let who = Authenticated {
            name: self.name,
            by_token: false,
            expires_ms: None,
        };
        Ok((State::Over, ServerStep::Done(Vec::new(), who)))
    }
}

impl Exchange {
    fn open_ticket(&self, request: &Fields<'_>) -> Result<Vouched, String> {
        let ticket = request.raw(3).and_then(|it| Fields::of_message(tag::TICKET, it));
        let ticket = ticket
            .filter(|it| it.integer(0) == Some(VERSION))
            .ok_or(MALFORMED)?;
        let (server, sealed) = Principal::read(&ticket, 1)
            .zip(ticket.fields(3))
            .ok_or(MALFORMED)?;
        let (entries, kind) = (self.keys.get(), sealed.integer(0).ok_or(MALFORMED)?);
        let mut keys: Vec<&Entry> = entries
            .iter()
            .filter(|it| it.key.kind.number == kind && it.principal.matches(&server))
            .collect();
        keys.sort_by_key(|it| it.principal != server);
        let Some((plain, realm)) = keys
            .into_iter()
            .take(TRIES_MAX)
            .find_map(|it| Some((unseal(&it.key, usage::TICKET, &sealed)?, &it.principal.realm)))
        else {
            self.keys.hurry();
            return Err(format!(
                "this listener has no key to decrypt the ticket for {server} with encryption type {kind}"
            ));
        };
        let ticket = Vouched::read(&plain).ok_or(MALFORMED)?;
        let Vouched {
            client, transited, ..
        } = &ticket;
        if ticket.flags & PATH_CHECKED == 0
            && let Some(through) =
                transit::first_untrusted(transited, &client.realm, realm, &self.policy.realms)
        {
            return Err(format!(
                "{client}: the ticket transited realm {through:?}; if that path is trusted, add it to \
                 [capaths] in krb5.conf"
            ));
        }
        Ok(ticket)
    }

    fn accept(&self, message: &[u8], now: i64) -> Result<(State, ServerStep), String> {
        let request = token::unframe(token::REQUEST, message).and_then(|it| open(tag::AP_REQUEST, it));
        let request = request.ok_or("the first message is not a Kerberos 5 AP-REQ")?;
        let (options, sealed) = request.flags(2).zip(request.fields(4)).ok_or(MALFORMED)?;
        let ticket = self.open_ticket(&request)?;
        let (client, skew) = (&ticket.client, self.policy.skew_seconds);
        let of_client = |flaw: &str| format!("{client}: {flaw}");
        let plain = unseal(&ticket.key, usage::AUTHENTICATOR, &sealed);
        let plain = plain
            .ok_or_else(|| of_client("cannot decrypt the authenticator with the ticket's session key"))?;
        let authenticator = Authenticator::read(&plain).ok_or(MALFORMED)?;
        let wishes = token::read_wishes(&authenticator.checksum).ok_or(MALFORMED)?;
        if let Some(flaw) = ticket.flaw(&authenticator, now, skew) {
            return Err(of_client(flaw));
        }
        let name = self.policy.rules.name_of(client);
        let name =
            name.ok_or_else(|| of_client(&format!("no rule in {RULES} maps the principal to a short name")))?;
        let micros = authenticator.seconds * 1_000_000 + authenticator.micros;
        let encrypted = sealed.octets(2).ok_or(MALFORMED)?;
        if !SEEN
            .lock()
            .admit(client, micros, encrypted, (now - skew).saturating_mul(1_000_000))
        {
            return Err(of_client("the request is a replay"));
        }
        let key = authenticator.subkey.clone().unwrap_or_else(|| ticket.key.clone());
        let mut accepted = Accepted {
            name,
            context: Context {
                key,
                is_acceptors_key: false,
            },
            ours: authenticator.sequence,
            theirs: (wishes & token::WISH_ORDER != 0).then_some(authenticator.sequence),
        };
        if options & MUTUAL_REQUIRED == 0 && wishes & token::WISH_MUTUAL == 0 {
            return Ok(accepted.offer());
        }
        // With a key of ours the client's last message cannot come from an earlier exchange, even after a restart.
        accepted.context = Context {
            key: Key::random(accepted.context.key.kind),
            is_acceptors_key: true,
        };
        accepted.ours = random_number();
        let proof = proof(&ticket.key, &authenticator, &accepted);
        Ok((State::Proved(accepted), ServerStep::Challenge(proof)))
    }
}

/// `AP-REP`.
fn proof(key: &Key, authenticator: &Authenticator, accepted: &Accepted) -> Vec<u8> {
    let subkey = &accepted.context.key;
    let part = [
        (0, der::time(authenticator.seconds)),
        (1, der::integer(authenticator.micros)),
        (2, typed(subkey.kind.number, &subkey.bytes)),
        (3, der::integer(accepted.ours.into())),
    ];
    let sealed = seal(key, usage::AP_REPLY, &der::message(tag::AP_REPLY_PART, &part));
    let members = [
        (0, der::integer(VERSION)),
        (1, der::integer(tag::AP_REPLY.into())),
        (2, sealed),
    ];
    token::frame(token::REPLY, &der::message(tag::AP_REPLY, &members))
}

impl ServerExchange for Exchange {
    fn step(&mut self, message: &[u8], now_ms: i64) -> Result<ServerStep, Refusal> {
        let outcome = match std::mem::replace(&mut self.state, State::Over) {
            _ if message.len() > MESSAGE_BYTES_MAX => Err("the message is larger than 64 KiB".to_owned()),
            State::New => self.accept(message, now_ms / 1000),
            State::Proved(accepted) if message.is_empty() => Ok(accepted.offer()),
            State::Offered(accepted) => accepted.finish(message),
            State::Proved(_) | State::Over => Err("unexpected message in the GSSAPI exchange".to_owned()),
        };
        let (state, step) = outcome.map_err(|reason| Refusal {
            told: TOLD.to_owned(),
            reason,
            user: None,
        })?;
        self.state = state;
        Ok(step)
    }
}
