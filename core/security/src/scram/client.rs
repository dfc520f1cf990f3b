//! The client's side of SCRAM. It believes nothing before the server has proved that it knows the credential.

use std::num::NonZeroU32;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::message::{ServerFirst, escaped, server_signature};
use super::{Nonce, masked};
use crate::credential::{Credential, ITERATIONS_MIN, ScramMechanism};
use crate::secret::are_same;
use crate::{ClientExchange, Refusal, Secret};

/// The most rounds of hashing that a server gets of a client: about a second.
pub const CLIENT_ITERATIONS_MAX: u32 = 1_000_000;

/// No channel binding, and nobody else to act as.
const HEADER: &str = "n,,";

/// What a client logs in with.
#[derive(Clone, Debug)]
pub struct ScramLogin {
    /// The hash.
    pub mechanism: ScramMechanism,
    /// The user, or the id of a delegation token.
    pub name: String,
    /// The password, or the token's HMAC in Base64.
    pub password: Secret,
    /// Whether it is a token.
    pub by_token: bool,
}

/// One login. Its second message takes milliseconds.
pub struct ScramClient {
    login: ScramLogin,
    nonce: Nonce,
    state: State,
}

enum State {
    Begun,
    /// With the signature that the server has to show.
    Proved(Vec<u8>),
    Over,
}

impl ScramClient {
    /// Of one login.
    pub fn new(login: ScramLogin, nonce: Nonce) -> ScramClient {
        ScramClient {
            login,
            nonce,
            state: State::Begun,
        }
    }

    fn bare(&self) -> String {
        let extension = if self.login.by_token {
            ",tokenauth=true"
        } else {
            ""
        };
        format!("n={},r={}{extension}", escaped(&self.login.name), self.nonce.0)
    }

    fn prove(&mut self, answer: &[u8]) -> Result<String, Refusal> {
        let first = ServerFirst::read(answer)
            .ok_or_else(|| Refusal::openly("the server sent a malformed SCRAM message"))?;
        if first.nonce.strip_prefix(&self.nonce.0).is_none_or(str::is_empty) {
            return Err(Refusal::openly("the server's nonce does not match the client's"));
        }
        // Fewer would make the password cheap to guess from the proof.
        let allowed = ITERATIONS_MIN..=CLIENT_ITERATIONS_MAX;
        let Some(iterations) = NonZeroU32::new(first.iterations).filter(|it| allowed.contains(&it.get()))
        else {
            return Err(Refusal::openly(format!(
                "the server requires {} iterations; the supported range is {ITERATIONS_MIN} to \
                 {CLIENT_ITERATIONS_MAX}",
                first.iterations
            )));
        };
        let mechanism = self.login.mechanism;
        let salted = mechanism.salted_password(&self.login.password, &first.salt, iterations);
        let credential = Credential::of_salted(mechanism, &salted, &first.salt, first.iterations);
        let signed = format!("c={},r={}", STANDARD.encode(HEADER), first.nonce);
        let transcript = format!("{},{},{signed}", self.bare(), first.text);
        let client_key = mechanism.hmac(&salted, b"Client Key");
        let proof = masked(mechanism, &credential.stored_key, &transcript, &client_key);
        self.state = State::Proved(mechanism.hmac(&credential.server_key, transcript.as_bytes()));
        Ok(format!("{signed},p={}", STANDARD.encode(proof)))
    }
}

impl ClientExchange for ScramClient {
    fn begin(&mut self) -> Vec<u8> {
        format!("{HEADER}{}", self.bare()).into_bytes()
    }

    fn step(&mut self, answer: &[u8]) -> Result<Option<Vec<u8>>, Refusal> {
        match std::mem::replace(&mut self.state, State::Over) {
            State::Begun => Ok(Some(self.prove(answer)?.into_bytes())),
            State::Proved(due) if server_signature(answer).is_some_and(|shown| are_same(&shown, &due)) => {
                Ok(None)
            }
            State::Proved(_) | State::Over => {
                Err(Refusal::openly("the server did not send a valid SCRAM signature"))
            }
        }
    }
}
