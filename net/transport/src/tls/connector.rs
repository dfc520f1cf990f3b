//! The side of TLS that opens a connection.

use std::fmt;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::client::{Resumption, UnbufferedClientConnection};
use rustls::pki_types::ServerName;
use rustls::sign::SingleCertAndKey;
use security::jvm;
use security::settings::{text, wrong};
use tokio::net::TcpStream;

use super::handshake::{HandshakeError, Session, shake_hands};
use super::revocation::Crls;
use super::roots;
use super::settings::{Identity, identity, offer, trusted};
use super::stores::Peer;
use super::trust::{HostCheck, OfServers, Trust, Trusted};
use crate::keys::TRUSTED;
use crate::security::{SettingError, Settings};

/// Whom a client trusts, and who it is.
pub struct Connector {
    config: Arc<ClientConfig>,
    pub(super) servers: Arc<OfServers>,
    pub(super) identity: Option<Identity>,
}

impl Connector {
    /// Reads the `ssl.*` keys of a client, and the files that they name. Without a truststore the system's authorities count.
    pub fn read(settings: Settings<'_>) -> Result<Connector, SettingError> {
        const HOSTS: &str = "ssl.endpoint.identification.algorithm";
        let (provider, versions) = offer(settings)?;
        let (trusted, identity) = (trusted(settings, Peer::Server)?, identity(settings)?);
        let hosts = match settings(HOSTS).map(|it| it.trim().to_lowercase()).as_deref() {
            Some("" | "none") => HostCheck::None,
            None | Some("https") if trusted.is_some() => HostCheck::OrCommonName,
            None | Some("https") => HostCheck::Strict,
            Some(_) => {
                return Err(wrong(
                    HOSTS,
                    "it must be https, or empty to disable host name verification",
                ));
            }
        };
        let trusted = trusted.map_or_else(|| roots::of_system(&|name| std::env::var(name).ok()), Ok)?;
        let servers = Arc::new(OfServers {
            trust: Trust::new(trusted, Crls::read(settings)?),
            hosts,
        });
        let builder = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&versions)
            .map_err(|error| wrong("ssl.enabled.protocols", error.to_string()))?
            .dangerous()
            .with_custom_certificate_verifier(servers.clone());
        let mut config = match &identity {
            Some(own) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own.key.clone()))),
            None => builder.with_no_client_auth(),
        };
        config.resumption = Resumption::disabled();
        config.enable_secret_extraction = true;
        Ok(Connector {
            config: Arc::new(config),
            servers,
            identity,
        })
    }

    /// The same for HTTPS, where Java falls back on the JVM's trust store.
    pub(crate) fn for_https(
        settings: Settings<'_>,
        environment: Settings<'_>,
    ) -> Result<Connector, SettingError> {
        const LOCATION: &str = "ssl.truststore.location";
        if TRUSTED.iter().any(|key| text(settings, key).is_some()) {
            return Connector::read(settings);
        }
        let read = Connector::read(&|key| match key {
            LOCATION => jvm::property(environment, "javax.net.ssl.trustStore"),
            "ssl.truststore.password" => jvm::property(environment, "javax.net.ssl.trustStorePassword"),
            _ => settings(key),
        });
        read.map_err(|error| match &*error.key {
            LOCATION => wrong("-Djavax.net.ssl.trustStore", error.problem),
            _ => error,
        })
    }

    /// Which server certificates it accepts.
    pub fn trusted(&self) -> Trusted {
        self.servers.trust.summary()
    }

    /// The same for other protocols than Kafka's: `rustls::StreamOwned` makes a blocking stream of it.
    pub fn client_config(&self) -> Arc<ClientConfig> {
        self.config.clone()
    }

    /// Shakes hands with `host`, a name or an address. The caller bounds the time.
    pub async fn connect(&self, socket: &mut TcpStream, host: &str) -> Result<Session, HandshakeError> {
        let bare = host
            .trim_start_matches('[')
            .split([']', '%'])
            .next()
            .unwrap_or_default();
        let name = ServerName::try_from(bare.to_owned())
            .map_err(|_| HandshakeError::Refused(format!("{host:?} is not a valid TLS server name")))?;
        shake_hands(
            UnbufferedClientConnection::new(self.config.clone(), name)?,
            socket,
        )
        .await
    }
}

impl fmt::Debug for Connector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connector").finish_non_exhaustive()
    }
}
