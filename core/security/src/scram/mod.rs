//! SCRAM (RFC 5802, RFC 7677) as Apache Kafka speaks it: no channel binding, names and passwords as UTF-8 without SASLprep,
//! and the extension `tokenauth` for delegation tokens (KIP-48).

mod client;
mod message;
mod server;
#[cfg(test)]
mod tests;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

pub use self::client::{CLIENT_ITERATIONS_MAX, ScramClient, ScramLogin};
pub use self::server::{Accounts, Disguise, ScramServer, Token, token_credential};
use crate::credential::ScramMechanism;

/// What one side adds to an exchange so that it is like no other.
#[derive(Clone, Debug)]
pub struct Nonce(String);

impl Nonce {
    /// Of bytes that nobody can foresee.
    pub fn new(random: [u8; 24]) -> Nonce {
        Nonce(STANDARD.encode(random))
    }
}

/// Makes a proof of the client's key, and the key of a proof.
fn masked(mechanism: ScramMechanism, stored_key: &[u8], transcript: &str, bytes: &[u8]) -> Vec<u8> {
    let signature = mechanism.hmac(stored_key, transcript.as_bytes());
    signature
        .iter()
        .zip(bytes)
        .map(|(mask, byte)| mask ^ byte)
        .collect()
}
