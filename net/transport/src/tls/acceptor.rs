//! The side of TLS that takes connections.

use std::fmt;
use std::sync::Arc;

use rustls::ServerConfig;
use rustls::pki_types::UnixTime;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoClientAuth, NoServerSessionStorage, UnbufferedServerConnection};
use rustls::sign::SingleCertAndKey;
use security::settings::{text, wrong};
use tokio::net::TcpStream;

use super::certificate::Certificate;
use super::connector::Connector;
use super::handshake::{HandshakeError, Session, shake_hands};
use super::revocation::Crls;
use super::settings::{Identity, identity, offer, trusted};
use super::stores::Peer;
use super::trust::{OfClients, Trust, Trusted};
use crate::security::{SettingError, Settings};

/// Who a listener is, and whom it lets in.
pub struct Acceptor {
    pub(super) config: Arc<ServerConfig>,
    /// `None` where clients are not asked for certificates.
    clients: Option<Arc<OfClients>>,
    identity: Identity,
}

impl Acceptor {
    /// Reads the `ssl.*` keys of a listener, and the files that they name.
    ///
    /// # Errors
    /// What is wrong with its suites, its keystore and its truststore: each of them.
    pub fn read(settings: Settings<'_>) -> Result<Acceptor, Vec<SettingError>> {
        let missing = || {
            wrong(
                "ssl.keystore.location",
                "a TLS listener requires a private key and certificate",
            )
        };
        let own = identity(settings).and_then(|own| own.ok_or_else(missing));
        let ((provider, versions), identity, clients) = match (offer(settings), own, clients(settings)) {
            (Ok(offer), Ok(own), Ok(clients)) => (offer, own, clients),
            (offer, own, clients) => {
                return Err([offer.err(), own.err(), clients.err()]
                    .into_iter()
                    .flatten()
                    .collect());
            }
        };
        let verifier: Arc<dyn ClientCertVerifier> = match &clients {
            Some(clients) => clients.clone(),
            None => Arc::new(NoClientAuth),
        };
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&versions)
            .map_err(|error| vec![wrong("ssl.enabled.protocols", error.to_string())])?
            .with_client_cert_verifier(verifier)
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(identity.key.clone())));
        config.ignore_client_order = true;
        // No session outlives its connection: who is no longer trusted does not come back by an old one.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        config.enable_secret_extraction = true;
        Ok(Acceptor {
            config: Arc::new(config),
            clients,
            identity,
        })
    }

    /// The certificate that it shows.
    pub fn certificate(&self) -> &Certificate {
        &self.identity.certificate
    }

    /// Which client certificates it accepts; `None` where it asks for none.
    pub fn trusted(&self) -> Option<Trusted> {
        self.clients.as_ref().map(|clients| clients.trust.summary())
    }

    /// The same for other protocols than Kafka's.
    pub fn server_config(&self) -> Arc<ServerConfig> {
        self.config.clone()
    }

    /// Whether it and a client would believe each other now, the name of the host aside.
    ///
    /// # Errors
    /// Why not.
    pub fn gets_along_with(&self, client: &Connector) -> Result<(), String> {
        let now = UnixTime::now();
        if let Some((own, others)) = self.identity.key.cert.split_first() {
            let believed = client.servers.trust.believe_server(own, others, now);
            believed.map_err(|error| format!("the server's certificate is not trusted ({error})"))?;
        }
        let Some(clients) = &self.clients else {
            return Ok(());
        };
        match client.identity.as_ref().and_then(|it| it.key.cert.split_first()) {
            Some((own, others)) => {
                let believed = clients.verify_client_cert(own, others, now);
                believed
                    .map(drop)
                    .map_err(|error| format!("the client's certificate is not trusted ({error})"))
            }
            None if clients.client_auth_mandatory() => Err("the client has no certificate".to_owned()),
            None => Ok(()),
        }
    }

    /// Shakes hands with a client. The caller bounds the time.
    pub async fn accept(&self, socket: &mut TcpStream) -> Result<Session, HandshakeError> {
        shake_hands(UnbufferedServerConnection::new(self.config.clone())?, socket).await
    }
}

fn clients(settings: Settings<'_>) -> Result<Option<Arc<OfClients>>, SettingError> {
    const KEY: &str = "ssl.client.auth";
    let client_auth = text(settings, KEY).map(|it| it.to_lowercase());
    // Without client authentication, the store serves only for connections to other nodes.
    let peer = if client_auth.as_ref().is_none_or(|it| it == "none") {
        Peer::Server
    } else {
        Peer::Client
    };
    let (trusted, crls) = (trusted(settings, peer)?, Crls::read(settings)?);
    let is_required = match client_auth.as_deref() {
        None | Some("none") => return Ok(None),
        Some("requested") => false,
        Some("required") => true,
        Some(_) => return Err(wrong(KEY, "it must be required, requested or none")),
    };
    // The system's authorities vouch for anybody who has a domain.
    let missing = || {
        wrong(
            "ssl.truststore.location",
            "ssl.client.auth requires a truststore to verify client certificates",
        )
    };
    let trust = Trust::new(trusted.ok_or_else(missing)?, crls);
    Ok(Some(Arc::new(OfClients::new(trust, is_required))))
}

impl fmt::Debug for Acceptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Acceptor")
            .field("subject", &self.certificate().subject)
            .finish_non_exhaustive()
    }
}
