//! The cluster that the services are clients of, and who has signed in to it.

use std::collections::HashMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use client::{Client, ClientConfig, ClientError, SecurityProtocol};
use parking_lot::Mutex;
use ring::hmac;

use crate::guesses::{Guesser, Guesses};
use crate::login::{BY_PASSWORD, BY_TOKEN, Login};
use crate::permit::Permits;
use crate::session::Sessions;
use crate::{Refusal, Service, TrustedProxy, User};

/// Each has connections to brokers.
const LOGINS_MAX: usize = 256;
const UNUSED_MAX: Duration = Duration::from_secs(600);
/// A client reads its certificates when it is made.
const STORES_LAST: Duration = Duration::from_secs(600);

/// In whose name requests are made.
#[derive(Clone, Debug)]
pub enum SignIn {
    /// Nobody signs in: everybody is who the service is.
    Nobody,
    /// Nobody signs in: everybody is a client of these settings, which have no credentials.
    Anonymous(ClientConfig),
    /// Everybody shows what the cluster's listener takes.
    Sasl {
        /// Where that listener is and whom to trust for it. A login among these settings is never used.
        callers: ClientConfig,
        /// The listener's mechanisms, such as `SCRAM-SHA-512`.
        mechanisms: Vec<String>,
    },
}

/// What somebody shows.
#[derive(Clone)]
pub enum Credentials {
    /// Nothing.
    None,
    /// For SCRAM or PLAIN.
    Password {
        /// The name.
        user: String,
        /// The password.
        password: String,
    },
    /// A JWT, for OAUTHBEARER.
    Token(String),
}

/// A kind of credentials.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Mechanism {
    /// A name and a password.
    Password,
    /// A bearer token.
    Token,
}

/// The cluster behind the services. Cheap to clone.
#[derive(Clone)]
pub struct Cluster {
    pub(crate) inner: Arc<Inner>,
    /// How long the cluster's word about credentials is believed.
    pub(crate) proof_lasts: Duration,
    /// `None` where it is not known which claim the cluster takes the principal from.
    name_claim: Option<Arc<str>>,
    pub(crate) trusted_proxies: Arc<[TrustedProxy]>,
}

pub(crate) struct Inner {
    /// And when it was made.
    own: Mutex<(Client, Instant)>,
    callers: Callers,
    key: OnceLock<hmac::Key>,
    pub(crate) known: Mutex<Known>,
    pub(crate) permits: Permits,
}

enum Callers {
    Shared(Arc<Login>),
    Sasl(Box<ClientConfig>, Vec<String>),
}

/// A keyed hash of a secret: the time of a look-up by it tells nothing.
pub(crate) type Digest = [u8; 32];

#[derive(Default)]
pub(crate) struct Known {
    logins: HashMap<Digest, Arc<Login>>,
    pub(crate) sessions: Sessions,
    guesses: Guesses,
    is_swept: bool,
}

impl Cluster {
    /// Reads the files that the settings name, and connects to nobody yet.
    pub fn new(own: ClientConfig, sign_in: SignIn) -> Result<Cluster, ClientError> {
        let shared = |config| Client::new(config).map(|it| Callers::Shared(Arc::new(Login::shared(it))));
        let callers = match sign_in {
            SignIn::Nobody => shared(own.clone())?,
            SignIn::Anonymous(config) => shared(config)?,
            SignIn::Sasl {
                mut callers,
                mechanisms,
            } => {
                // Without SASL any password would be right.
                callers.security_protocol = match callers.security_protocol.has_tls() {
                    true => SecurityProtocol::SaslSsl,
                    false => SecurityProtocol::SaslPlaintext,
                };
                callers.client_id = "gracchus-sign-in".to_owned();
                Callers::Sasl(Box::new(callers), mechanisms)
            }
        };
        Ok(Cluster {
            inner: Arc::new(Inner {
                own: Mutex::new((Client::new(own)?, Instant::now())),
                callers,
                key: OnceLock::new(),
                known: Mutex::default(),
                permits: Permits::default(),
            }),
            proof_lasts: Duration::from_secs(120),
            name_claim: None,
            trusted_proxies: Arc::default(),
        })
    }

    /// For tests: a cluster without security.
    ///
    /// # Panics
    /// Where `bootstrap` is no list of addresses.
    pub fn open(bootstrap: &str) -> Cluster {
        let config = ClientConfig::default().bootstrap_servers(bootstrap);
        Cluster::new(config, SignIn::Nobody).expect("a test names its brokers")
    }

    /// The claim of a token that the cluster takes the principal from. Without it users are shown by `sub`, and told
    /// apart by all their claims.
    #[must_use]
    pub fn with_name_claim(mut self, claim: &str) -> Cluster {
        self.name_claim = Some(claim.into());
        self
    }

    /// Failed sign-ins through these proxies are counted by the client that `Forwarded` or `X-Forwarded-For` names.
    #[must_use]
    pub fn with_trusted_proxies(mut self, proxies: &[TrustedProxy]) -> Cluster {
        self.trusted_proxies = proxies.into();
        self
    }

    /// Credentials are proven again after this time, and not after two minutes.
    #[must_use]
    pub fn with_proofs_lasting(mut self, lasts: Duration) -> Cluster {
        self.proof_lasts = lasts;
        self
    }

    /// The service's own identity. Nothing that a caller chooses is done with it. Ask each time: a later one has the
    /// certificate that was renewed meanwhile.
    pub fn own(&self) -> Client {
        let mut own = self.inner.own.lock();
        if own.0.config().security_protocol.has_tls() && own.1.elapsed() > STORES_LAST {
            let renewed = Client::new(own.0.config().clone());
            *own = (renewed.unwrap_or_else(|_| own.0.clone()), Instant::now());
        }
        own.0.clone()
    }

    /// Whether a request has to say who sends it.
    pub fn needs_sign_in(&self) -> bool {
        matches!(self.inner.callers, Callers::Sasl(..))
    }

    /// What can be signed in with; nothing where nobody signs in.
    pub fn mechanisms(&self) -> Vec<Mechanism> {
        let Callers::Sasl(_, served) = &self.inner.callers else {
            return Vec::new();
        };
        let is_served = |name: &str| served.iter().any(|it| it.eq_ignore_ascii_case(name));
        let password = BY_PASSWORD
            .into_iter()
            .any(is_served)
            .then_some(Mechanism::Password);
        let token = is_served(BY_TOKEN).then_some(Mechanism::Token);
        password.into_iter().chain(token).collect()
    }

    /// Who has these credentials, by the cluster's word. Where nobody signs in, they are not looked at.
    pub async fn sign_in(&self, credentials: Credentials) -> Result<User, Refusal> {
        let login = self.log_in(&credentials, None).await?;
        Ok(User::new(self.clone(), login, Service::Console, None))
    }

    pub(crate) async fn log_in(
        &self,
        credentials: &Credentials,
        peer: Option<IpAddr>,
    ) -> Result<Arc<Login>, Refusal> {
        let (callers, mechanisms) = match &self.inner.callers {
            Callers::Shared(login) => return Ok(login.clone()),
            Callers::Sasl(callers, mechanisms) => (callers, mechanisms),
        };
        let (name, secret) = match credentials {
            Credentials::None => return Err(Refusal::unauthorized("authentication required")),
            Credentials::Password { user, password } => (Some(&**user), password),
            Credentials::Token(token) => (None, token),
        };
        let digest = self.digest(&format!("{name:?} {secret}"))?;
        // A signature is not guessed, and one stale token must not lock out the others.
        let mut guessers = [
            name.map(|name| Guesser::At(peer, name)),
            Some(Guesser::From(peer)),
        ];
        let (login, is_new) = {
            let (mut known, now) = (self.inner.known.lock(), Instant::now());
            // Before the look-up, which would tell a right guess at once.
            guessers[0].map_or(Ok(()), |who| known.guesses.check(who, now))?;
            match known.logins.get(&digest).filter(|it| !it.is_refused()) {
                Some(login) => (login.clone(), false),
                None => {
                    // A client that retries an old password is not guessing, and must not lock out its user.
                    if name.is_some() && known.logins.contains_key(&digest) {
                        let who = guessers[0].insert(Guesser::Repeating(peer, digest));
                        known.guesses.check(*who, now)?;
                    }
                    known.guesses.check(Guesser::From(peer), now)?;
                    for who in guessers.into_iter().flatten() {
                        known.guesses.count(who, now);
                    }
                    let login = Arc::new(Login::of(
                        credentials,
                        callers,
                        mechanisms,
                        self.name_claim.as_deref(),
                    )?);
                    self.remember(&mut known, digest, login.clone());
                    (login, true)
                }
            }
        };
        let proven = login.prove(self.proof_lasts).await;
        if is_new && proven.is_ok() {
            let mut known = self.inner.known.lock();
            for who in guessers.into_iter().flatten() {
                known.guesses.take_back(who);
            }
        }
        proven.map(|()| login)
    }

    fn remember(&self, known: &mut Known, digest: Digest, login: Arc<Login>) {
        // Those never proven go first: wrong guesses push nobody out.
        if known.logins.len() >= LOGINS_MAX
            && let Some((&oldest, _)) = known.logins.iter().min_by_key(|(_, it)| it.used())
        {
            known.logins.remove(&oldest);
        }
        known.logins.insert(digest, login);
        if !std::mem::replace(&mut known.is_swept, true) {
            tokio::spawn(sweep(Arc::downgrade(&self.inner)));
        }
    }

    pub(crate) fn digest(&self, secret: &str) -> Result<Digest, Refusal> {
        let key = match self.inner.key.get() {
            Some(key) => key,
            None => {
                let fresh = hmac::Key::new(hmac::HMAC_SHA256, &random()?);
                self.inner.key.get_or_init(|| fresh)
            }
        };
        let mut digest = Digest::default();
        digest.copy_from_slice(hmac::sign(key, secret.as_bytes()).as_ref());
        Ok(digest)
    }
}

pub(crate) fn random() -> Result<[u8; 32], Refusal> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes)
        .map_err(|_| Refusal::internal("the system random number generator failed"))?;
    Ok(bytes)
}

/// Forgets what is not used, and ends when nothing is left.
async fn sweep(cluster: Weak<Inner>) {
    loop {
        tokio::time::sleep(Duration::from_secs(60)).await;
        let Some(cluster) = cluster.upgrade() else { return };
        let mut known = cluster.known.lock();
        let is_used = |login: &Login| login.used().is_some_and(|at| at.elapsed() < UNUSED_MAX);
        known.logins.retain(|_, login| is_used(login));
        known.sessions.expire();
        if known.logins.is_empty() && known.sessions.is_empty() {
            known.is_swept = false;
            return;
        }
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").finish_non_exhaustive()
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}
