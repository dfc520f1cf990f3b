//! How the connections that this side opens are secured: read once from Apache Kafka's keys for clients.

use std::sync::Arc;

use security::SecurityProtocol;
pub use security::settings::{SettingError, Settings};

use crate::sasl::Login;
use crate::tls::Connector;

/// What is done to a connection before its first request; by default nothing.
#[derive(Clone, Debug, Default)]
pub struct Security {
    /// The handshake of TLS.
    pub tls: Option<Arc<Connector>>,
    /// Who this side says that it is.
    pub login: Option<Arc<Login>>,
}

impl Security {
    /// Reads the `ssl.*` and `sasl.*` keys that a protocol needs, and the files that they name.
    pub fn read(protocol: SecurityProtocol, settings: Settings<'_>) -> Result<Security, SettingError> {
        let tls = protocol.has_tls().then(|| Connector::read(settings));
        let login = protocol.has_sasl().then(|| Login::read(settings));
        Ok(Security {
            tls: tls.transpose()?.map(Arc::new),
            login: login.transpose()?.map(Arc::new),
        })
    }
}
