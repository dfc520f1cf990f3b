//! OAUTHBEARER (RFC 7628; KIP-255, 342 and 768): a client shows a token that a provider has signed.
//!
//! There are no unsigned tokens here, whatever is configured.

mod client;
mod endpoint;
mod jwks;
mod jwt;
mod server;

pub use client::Client;
pub use endpoint::Https;
pub use server::Server;

use crate::settings::{SettingError, Settings, text, wrong};

/// Its name in SASL.
pub const NAME: &str = "OAUTHBEARER";

/// Another class than these of Apache Kafka would do something that is not done here.
fn check_class(settings: Settings<'_>, key: &str, known: &[&str]) -> Result<(), SettingError> {
    let Some(class) = text(settings, key) else {
        return Ok(());
    };
    match class.strip_prefix("org.apache.kafka.common.security.oauthbearer.") {
        Some(name) if known.contains(&name) => Ok(()),
        _ => Err(wrong(
            key,
            format!("`{class}` is not built in, and custom Java classes are not supported; remove the key"),
        )),
    }
}

/// RFC 6750's `b64token`.
fn is_token(text: &str) -> bool {
    let text = text.trim_end_matches('=');
    !text.is_empty()
        && text
            .bytes()
            .all(|it| it.is_ascii_alphanumeric() || b"-._~+/".contains(&it))
}

/// RFC 7628's `kvpair`.
fn pair(text: &str) -> Option<(&str, &str)> {
    text.split_once('=').filter(|(key, value)| {
        !key.is_empty()
            && key.bytes().all(|it| it.is_ascii_alphabetic())
            && value
                .bytes()
                .all(|it| it.is_ascii_graphic() || b" \t\r\n".contains(&it))
    })
}
