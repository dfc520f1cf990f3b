//! Delegation tokens (KIP-48): what signs them, and how long they hold.

use controller::TokenLifetimes;
use security::Secret;

use super::reader::Reader;

/// Delegation tokens.
#[derive(Clone, Debug)]
pub struct TokensConfig {
    /// What signs them; without it there are none.
    pub secret_key: Option<Secret>,
    /// How long they hold.
    pub lifetimes: TokenLifetimes,
    /// How often those that have expired are removed.
    pub expiry_check_interval_ms: i64,
}

impl TokensConfig {
    pub(super) fn read(reader: &Reader<'_>) -> TokensConfig {
        TokensConfig {
            secret_key: reader.text("delegation.token.secret.key").map(Secret::new),
            lifetimes: TokenLifetimes {
                max_ms: reader.number("delegation.token.max.lifetime.ms"),
                renewal_ms: reader.number("delegation.token.expiry.time.ms"),
            },
            expiry_check_interval_ms: reader.number("delegation.token.expiry.check.interval.ms"),
        }
    }
}
