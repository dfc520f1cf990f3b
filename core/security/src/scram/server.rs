//! The server's side of SCRAM.
//!
//! Whoever is not known is answered like one who is, and fails where a wrong password does.

use std::num::NonZeroU32;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::message::{ClientFinal, ClientFirst};
use super::{Nonce, masked};
use crate::credential::{Credential, ITERATIONS_MIN, ScramMechanism, token_hmac};
use crate::secret::are_same;
use crate::{Authenticated, Refusal, Secret, ServerExchange, ServerStep};

/// The letters of the salts that Apache Kafka's tools make.
const SALT_LETTERS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";
/// A first message is kept several times over until the next one comes.
const FIRST_BYTES_MAX: usize = 4096;
const TOKEN_ITERATIONS: NonZeroU32 = NonZeroU32::new(ITERATIONS_MIN).expect("it is thousands");

/// Whom a server knows.
pub trait Accounts: Send {
    /// The credential of a user.
    fn user(&self, mechanism: ScramMechanism, name: &str) -> Option<Credential>;

    /// A delegation token with its [`token_credential`] for a salt, which is the same each time. Asked only once a proof
    /// has come.
    fn token(&self, mechanism: ScramMechanism, id: &str, salt: &[u8]) -> Option<Token>;

    /// How salts are made up.
    fn disguise(&self) -> Disguise;
}

/// A delegation token that somebody logs in with.
#[derive(Clone, Debug)]
pub struct Token {
    /// The name of the user who acts by it.
    pub owner: String,
    /// When it ends, in milliseconds since 1970.
    pub expires_ms: i64,
    /// What checks the proof.
    pub credential: Credential,
}

/// The credential of a delegation token: milliseconds of work, to be remembered. `key` is `delegation.token.secret.key`.
pub fn token_credential(mechanism: ScramMechanism, key: &Secret, id: &str, salt: &[u8]) -> Credential {
    let password = Secret::new(STANDARD.encode(token_hmac(key, id)));
    let salted = mechanism.salted_password(&password, salt, TOKEN_ITERATIONS);
    Credential::of_salted(mechanism, &salted, salt, TOKEN_ITERATIONS.get())
}

/// What the salts of tokens and of users who do not exist are made of.
pub struct Disguise {
    /// What strangers cannot know, and is the same at each attempt and on each node. Nothing that comes of a password: the
    /// salts would let anybody try guesses at it.
    pub seed: Vec<u8>,
    /// A real credential, whose kind of salt and iterations are imitated.
    pub model: Option<Credential>,
}

impl Disguise {
    /// 64 bytes, which tell nothing of those for another kind of name.
    fn bytes(&self, kind: &str, mechanism: ScramMechanism, name: &str) -> Vec<u8> {
        let of = format!("{kind},{},{name}", mechanism.name());
        ScramMechanism::Sha512.hmac(&self.seed, of.as_bytes())
    }

    /// A credential that no proof fits.
    fn credential(&self, mechanism: ScramMechanism, name: &str) -> Credential {
        let mut salt = self.bytes("user", mechanism, name);
        let like = self
            .model
            .as_ref()
            .map_or(&SALT_LETTERS[..25], |model| &model.salt);
        let mut length = like.len();
        if like.iter().all(|byte| SALT_LETTERS.contains(byte)) {
            if matches!(length, 25 | 26) {
                // Apache Kafka writes 130 random bits in these letters: two in five salts have one more, a 1 in front.
                length = if salt[63] < 104 { 26 } else { 25 };
                salt[0] = if length == 26 { 1 } else { salt[0] % 35 + 1 };
            }
            for byte in &mut salt {
                *byte = SALT_LETTERS[usize::from(*byte) % SALT_LETTERS.len()];
            }
        }
        salt.truncate(length);
        let key = vec![0; mechanism.hash(&[]).len()];
        Credential {
            salt,
            stored_key: key.clone(),
            server_key: key,
            iterations: self
                .model
                .as_ref()
                .map_or(ITERATIONS_MIN, |model| model.iterations),
        }
    }
}

/// One login.
pub struct ScramServer<A> {
    mechanism: ScramMechanism,
    accounts: A,
    state: State,
}

enum State {
    New(Nonce),
    Challenged(Box<Challenge>),
    Over,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Claim {
    User,
    Token,
    Stranger,
}

/// What the final message is held to.
struct Challenge {
    name: String,
    claim: Claim,
    credential: Credential,
    header: String,
    client_nonce: String,
    nonce: String,
    /// The first two messages, as they are signed.
    transcript: String,
}

impl<A: Accounts> ScramServer<A> {
    /// Of one login.
    pub fn new(mechanism: ScramMechanism, accounts: A, nonce: Nonce) -> ScramServer<A> {
        ScramServer {
            mechanism,
            accounts,
            state: State::New(nonce),
        }
    }

    fn refusal(&self, reason: impl Into<String>) -> Refusal {
        Refusal {
            told: format!(
                "Authentication failed during authentication due to invalid credentials with SASL mechanism {}",
                self.mechanism.name()
            ),
            reason: reason.into(),
            user: None,
        }
    }

    fn challenge(&mut self, message: &[u8], own: &Nonce) -> Result<ServerStep, Refusal> {
        if message.len() > FIRST_BYTES_MAX {
            return Err(self.refusal("the SCRAM client-first message is too long"));
        }
        let first =
            ClientFirst::read(message).ok_or_else(|| self.refusal("malformed SCRAM client-first message"))?;
        if first.acts_as.is_some_and(|other| other != first.name) {
            return Err(Refusal::of_impersonation());
        }
        // Both are looked for whoever it is, so that the time tells nothing either.
        let disguise = self.accounts.disguise();
        let made_up = disguise.credential(self.mechanism, &first.name);
        let known = self.accounts.user(self.mechanism, &first.name);
        let (claim, credential) = match known.filter(|known| known.iterations >= ITERATIONS_MIN) {
            _ if first.by_token => {
                let mut of_token = made_up;
                of_token.salt = disguise.bytes("token", self.mechanism, &first.name);
                of_token.iterations = TOKEN_ITERATIONS.get();
                (Claim::Token, of_token)
            }
            Some(known) => (Claim::User, known),
            None => (Claim::Stranger, made_up),
        };
        let nonce = format!("{}{}", first.nonce, own.0);
        let salt = STANDARD.encode(&credential.salt);
        let answer = format!("r={nonce},s={salt},i={}", credential.iterations);
        self.state = State::Challenged(Box::new(Challenge {
            name: first.name,
            claim,
            credential,
            header: first.header.to_owned(),
            client_nonce: first.nonce.to_owned(),
            nonce,
            transcript: format!("{},{answer}", first.bare),
        }));
        Ok(ServerStep::Challenge(answer.into_bytes()))
    }

    fn verify(&self, message: &[u8], challenge: Challenge, now_ms: i64) -> Result<ServerStep, Refusal> {
        let last =
            ClientFinal::read(message).ok_or_else(|| self.refusal("malformed SCRAM client-final message"))?;
        // librdkafka before 2.6.1 puts its own nonce in front once more. All of ours is there, and is signed.
        let is_doubled = last.nonce.strip_prefix(&challenge.client_nonce) == Some(&challenge.nonce);
        if last.nonce != challenge.nonce && !is_doubled {
            return Err(self.refusal("nonce mismatch in the SCRAM client-final message"));
        }
        // franz-go before 1.22.3 leaves out whom it acts as, which can only be the user himself.
        let is_shortened = last.header == b"n,," && challenge.header.starts_with("n,");
        if last.header != challenge.header.as_bytes() && !is_shortened {
            return Err(
                self.refusal("the GS2 header in the SCRAM client-final message differs from the first")
            );
        }
        let (mechanism, name) = (self.mechanism, challenge.name);
        let token = match challenge.claim {
            Claim::Token => {
                let token = self.accounts.token(mechanism, &name, &challenge.credential.salt);
                Some(token.ok_or_else(|| self.refusal("unknown delegation token"))?)
            }
            Claim::User | Claim::Stranger => None,
        };
        let credential = token
            .as_ref()
            .map_or(&challenge.credential, |token| &token.credential);
        let transcript = format!("{},{}", challenge.transcript, last.signed);
        let client_key = masked(mechanism, &credential.stored_key, &transcript, &last.proof);
        let fits = are_same(&mechanism.hash(&client_key), &credential.stored_key);
        let fits = fits && last.proof.len() == client_key.len();
        let signature = mechanism.hmac(&credential.server_key, transcript.as_bytes());
        let expires_ms = token.as_ref().map(|token| token.expires_ms);
        match challenge.claim {
            // An unknown name may be a password in the wrong field.
            Claim::Stranger => return Err(self.refusal("unknown user, or no credentials for this mechanism")),
            Claim::User if !fits => {
                let reason = format!("invalid password for user {name:?}");
                return Err(self.refusal(reason).with_user(&name));
            }
            // A renewal may take its time between the two messages.
            Claim::User if self.accounts.user(mechanism, &name).as_ref() != Some(credential) => {
                let reason = format!("the credentials of user {name:?} changed during authentication");
                return Err(self.refusal(reason).with_user(&name));
            }
            Claim::Token if !fits => {
                return Err(self.refusal(format!("invalid HMAC for delegation token {name:?}")));
            }
            _ if expires_ms.is_some_and(|end| end <= now_ms) => {
                return Err(self.refusal(format!("delegation token {name:?} has expired")));
            }
            Claim::User | Claim::Token => {}
        }
        let who = Authenticated {
            by_token: token.is_some(),
            name: token.map_or(name, |token| token.owner),
            expires_ms,
        };
        Ok(ServerStep::Done(
            format!("v={}", STANDARD.encode(signature)).into_bytes(),
            who,
        ))
    }
}

impl<A: Accounts> ServerExchange for ScramServer<A> {
    fn step(&mut self, message: &[u8], now_ms: i64) -> Result<ServerStep, Refusal> {
        match std::mem::replace(&mut self.state, State::Over) {
            State::New(nonce) => self.challenge(message, &nonce),
            State::Challenged(challenge) => self.verify(message, *challenge, now_ms),
            State::Over => Err(self.refusal("unexpected message after the end of the SCRAM exchange")),
        }
    }

    fn is_costly(&self) -> bool {
        matches!(&self.state, State::Challenged(challenge) if challenge.claim == Claim::Token)
    }
}
