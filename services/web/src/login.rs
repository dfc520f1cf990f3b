//! One set of credentials, the proof that the cluster takes them, and the clients that act with them.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use client::{Client, ClientConfig, ClientError};
use parking_lot::Mutex;
use ring::digest::{SHA256, digest};
use security::jaas::{self, quoted};
use serde_json::Value;
use tokio::sync::Semaphore;

use crate::{Credentials, Refusal, Service};

/// Best first.
pub(crate) const BY_PASSWORD: [&str; 3] = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"];
pub(crate) const BY_TOKEN: &str = "OAUTHBEARER";
const PASSWORD_MAX: usize = 1024;
const TOKEN_MAX: usize = 32 << 10;
const PATIENCE: Duration = Duration::from_secs(15);

/// Text claims that change when a token is renewed, and that no cluster takes a principal from: those of JWT and OpenID
/// Connect, then those of Keycloak, Cognito and Entra.
const OF_ONE_TOKEN: [&str; 11] = [
    "jti",
    "sid",
    "nonce",
    "at_hash",
    "c_hash",
    "session_state",
    "origin_jti",
    "event_id",
    "uti",
    "aio",
    "rh",
];

/// SCRAM costs both sides CPU.
static PROOFS: Semaphore = Semaphore::const_new(4);

pub(crate) struct Login {
    pub(crate) name: String,
    /// Never the same for two principals of the cluster, as the name may be.
    pub(crate) state_key: String,
    /// The ways to log in with the credentials, one for each mechanism; none where nothing is to be proven.
    ways: Vec<ClientConfig>,
    /// When a token ends.
    ends: Option<SystemTime>,
    /// The first client that was let in. It never connects again: others are made after its settings.
    admitted: OnceLock<Client>,
    clients: [OnceLock<Client>; Service::COUNT],
    /// Held during a proof, so that requests which come together share one.
    proving: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

#[derive(Clone, Copy)]
struct State {
    proven: Option<Instant>,
    is_refused: bool,
    used: Instant,
}

pub(crate) fn not_taken() -> Refusal {
    Refusal::unauthorized("authentication failed: invalid credentials")
}

impl Login {
    fn new(name: String, ways: Vec<ClientConfig>, ends: Option<SystemTime>) -> Login {
        Login {
            state_key: name.clone(),
            name,
            ways,
            ends,
            admitted: OnceLock::new(),
            clients: Default::default(),
            proving: tokio::sync::Mutex::default(),
            state: Mutex::new(State {
                proven: None,
                is_refused: false,
                used: Instant::now(),
            }),
        }
    }

    /// Everybody's, where nobody signs in.
    pub(crate) fn shared(client: Client) -> Login {
        let login = Login::new("ANONYMOUS".to_owned(), Vec::new(), None);
        login.admitted.get_or_init(|| client);
        login
    }

    /// Not proven yet.
    pub(crate) fn of(
        credentials: &Credentials,
        callers: &ClientConfig,
        mechanisms: &[String],
        name_claim: Option<&str>,
    ) -> Result<Login, Refusal> {
        let is_served = |name: &&str| mechanisms.iter().any(|it| it.eq_ignore_ascii_case(name));
        let way = |mechanism: &str, options: &str, token: &str| {
            let module = jaas::module_of(mechanism).unwrap_or_default();
            let mut config = callers.clone();
            // Whatever the service itself logs in with is written over.
            for (key, value) in [
                ("sasl.mechanism", mechanism),
                ("sasl.jaas.config", &format!("{module} required {options};")),
                ("sasl.mechanisms", ""),
                ("sasl.username", ""),
                ("sasl.password", ""),
                ("sasl.oauthbearer.token.endpoint.url", ""),
                ("sasl.oauthbearer.token", token),
            ] {
                config.set(key, value).map_err(|_| not_taken())?;
            }
            Ok::<_, Refusal>(config)
        };
        let fits = |text: &str| (1..=PASSWORD_MAX).contains(&text.len()) && !text.contains('\0');
        let login = match credentials {
            Credentials::None => return Err(Refusal::unauthorized("authentication required")),
            Credentials::Password { user, password } if fits(user) && fits(password) => {
                let options = format!("username={} password={}", quoted(user), quoted(password));
                let ways = BY_PASSWORD.into_iter().filter(is_served);
                let ways = ways.map(|mechanism| way(mechanism, &options, ""));
                Login::new(user.clone(), ways.collect::<Result<_, _>>()?, None)
            }
            Credentials::Token(token) if token.len() <= TOKEN_MAX && is_served(&BY_TOKEN) => {
                // Believed only when the cluster has checked the signature.
                let claims = claims(token).ok_or_else(not_taken)?;
                let name = claims[name_claim.unwrap_or("sub")]
                    .as_str()
                    .ok_or_else(not_taken)?;
                let ends = claims["exp"].as_u64().map(Duration::from_secs);
                let ends = ends.and_then(|since| UNIX_EPOCH.checked_add(since));
                let mut login = Login::new(name.to_owned(), vec![way(BY_TOKEN, "", token)?], ends);
                if name_claim.is_none() {
                    login.state_key = key_of_claims(&claims);
                }
                login
            }
            _ => return Err(not_taken()),
        };
        match login.ways.is_empty() {
            true => Err(Refusal::unauthorized(
                "password authentication is disabled; use a token",
            )),
            false => Ok(login),
        }
    }

    /// Has the cluster take the credentials, unless it has within `lasts`.
    pub(crate) async fn prove(&self, lasts: Duration) -> Result<(), Refusal> {
        self.state.lock().used = Instant::now();
        if self.ways.is_empty() {
            return Ok(());
        }
        if self.ends.is_some_and(|ends| ends <= SystemTime::now()) {
            self.state.lock().is_refused = true;
            return Err(Refusal::unauthorized("the token has expired; get a new one"));
        }
        let _alone = self.proving.lock().await;
        let state = *self.state.lock();
        if state.is_refused {
            return Err(not_taken());
        }
        if state.proven.is_some_and(|at| at.elapsed() < lasts) {
            return Ok(());
        }
        let _turn = PROOFS.acquire().await;
        let ways = match self.admitted.get() {
            Some(client) => std::slice::from_ref(client.config()),
            None => &self.ways,
        };
        for way in ways {
            match Box::pin(log_in(way)).await {
                Ok(unused) => {
                    self.admitted.get_or_init(|| unused);
                    self.state.lock().proven = Some(Instant::now());
                    return Ok(());
                }
                Err(ClientError::Authentication { .. }) => {}
                Err(error) => {
                    // Addresses and files are not for who has not signed in.
                    tracing::warn!("cannot verify the credentials of an HTTP request: {error}");
                    return Err(Refusal::unavailable("the cluster is unavailable; retry later"));
                }
            }
        }
        self.state.lock().is_refused = true;
        Err(not_taken())
    }

    pub(crate) fn is_refused(&self) -> bool {
        self.state.lock().is_refused
    }

    /// When it was last used; `None` before its first proof, and after one that failed.
    pub(crate) fn used(&self) -> Option<Instant> {
        let state = self.state.lock();
        state.proven.filter(|_| !state.is_refused).map(|_| state.used)
    }

    /// The client that the requests to a service share.
    pub(crate) fn client(&self, service: Service) -> &Client {
        self.clients[service as usize].get_or_init(|| self.new_client(service))
    }

    pub(crate) fn new_client(&self, service: Service) -> Client {
        let admitted = self.admitted.get().expect("a user is made of a proven login");
        let mut config = admitted.config().clone();
        config.client_id = service.client_id().to_owned();
        Client::new(config).unwrap_or_else(|error| {
            tracing::warn!("cannot create a client for an HTTP user; reusing the existing one: {error}");
            admitted.clone()
        })
    }
}

/// A client without connections, of settings that the cluster has just let in.
async fn log_in(config: &ClientConfig) -> Result<Client, ClientError> {
    Client::new(config.clone())?.connect(PATIENCE).await?;
    Client::new(config.clone())
}

/// A hash of every claim that may be the principal. It begins with a NUL, which no user name has.
fn key_of_claims(claims: &Value) -> String {
    let all = claims.as_object().into_iter().flatten();
    let lasting: BTreeMap<_, _> = all
        .filter(|(name, _)| !OF_ONE_TOKEN.contains(&name.as_str()))
        .filter_map(|(name, value)| Some((name, value.as_str()?)))
        .collect();
    let hash = digest(&SHA256, format!("{lasting:?}").as_bytes());
    format!("\0{}", URL_SAFE_NO_PAD.encode(hash))
}

fn claims(token: &str) -> Option<Value> {
    let is_of_token = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    let middle = token
        .split('.')
        .nth(1)
        .filter(|_| token.bytes().all(is_of_token))?;
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(middle).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_password_adds_an_option() {
        for text in [
            "x\" tokenauth=\"true",
            "x\\",
            "\\\" a=\"b",
            "a\nb\r",
            " ';/* ",
            "\\101é",
        ] {
            let entry = jaas::Entry::parse(&format!("M required password={};", quoted(text))).unwrap();
            assert_eq!(entry.options().collect::<Vec<_>>(), [("password", text)]);
        }
    }
}
