//! GSSAPI (RFC 4752) with Kerberos 5 (RFC 4120, 4121): a client shows a ticket that a KDC has sealed for this service.
//!
//! No library of the system takes part. Keys are AES only (RFC 3962, 8009); there is no security layer, for that is TLS's.

mod cipher;
mod client;
mod der;
mod files;
mod hosts;
mod kdc;
mod messages;
mod realms;
mod replay;
mod rules;
mod server;
#[cfg(test)]
mod tests;
mod token;
mod transit;

pub use client::Client;
pub use server::Server;

use crate::settings::{SettingError, Settings, text, wrong};

/// Its name in SASL.
pub const NAME: &str = "GSSAPI";

/// The first part of the principals of brokers.
fn service_name(settings: Settings<'_>, jaas_option: Settings<'_>) -> Result<String, SettingError> {
    const KEY: &str = "sasl.kerberos.service.name";
    match (text(settings, KEY), text(jaas_option, "serviceName")) {
        (Some(one), Some(other)) if one != other => Err(wrong(
            KEY,
            format!("`{one}` conflicts with serviceName `{other}` in the JAAS entry; remove one of them"),
        )),
        (one, other) => Ok(one.or(other).unwrap_or_else(|| "kafka".to_owned())),
    }
}
