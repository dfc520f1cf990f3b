//! Why a listener hangs up on a client that came without TLS or without a login.
//!
//! Such a listener says nothing, and looks just like a node that is stopping. So it is asked, on a connection of its own;
//! only an answer that leaves no doubt keeps a client from trying again.

use std::time::Duration;

use model::ErrorCode;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;
use transport::{OpenOptions, RequestConnection};
use wire::messages::sasl_handshake::SaslHandshakeRequest;

use crate::error::ClientError;

/// How long a listener is given to say what it wants.
const PATIENCE: Duration = Duration::from_secs(2);
/// A record of TLS with an empty ClientHello: a listener with TLS answers it with an alert, any other not at all.
const EMPTY_HELLO: [u8; 9] = [0x16, 0x03, 0x01, 0, 4, 0x01, 0, 0, 0];
/// How an alert of TLS begins.
const ALERT: [u8; 2] = [0x15, 0x03];

/// The refusal of a listener that speaks TLS; `None` for any other, and where that cannot be told.
pub(crate) async fn tls(address: &str) -> Option<ClientError> {
    let asking = async {
        let mut socket = TcpStream::connect(address).await.ok()?;
        socket.write_all(&EMPTY_HELLO).await.ok()?;
        let mut first = [0; 2];
        socket.read_exact(&mut first).await.ok()?;
        Some(first)
    };
    let first = timeout(PATIENCE, asking).await.ok()??;
    (first == ALERT).then(|| ClientError::Authentication {
        address: address.into(),
        reason: "the listener requires TLS; set security.protocol to SSL or SASL_SSL, and \
             ssl.truststore.location"
            .into(),
    })
}

/// The refusal of a listener that wants a login: it names its mechanisms to whoever asks for one that it lacks.
pub(crate) async fn login(address: &str, options: &OpenOptions) -> Option<ClientError> {
    let asking = async {
        let connection = RequestConnection::open(address, options).await.ok()?;
        let request = SaslHandshakeRequest {
            mechanism: "NONE".into(),
        };
        connection.call(&request, PATIENCE).await.ok()
    };
    let answer = timeout(PATIENCE, asking).await.ok()??;
    if answer.error_code != ErrorCode::UnsupportedSaslMechanism.code() {
        return None;
    }
    let protocol = match options.security.tls {
        Some(_) => "SASL_SSL",
        None => "SASL_PLAINTEXT",
    };
    let mechanisms: Vec<String> = answer
        .mechanisms
        .iter()
        .map(|name| name.escape_debug().to_string())
        .collect();
    let reason = format!(
        "the listener requires SASL authentication; set security.protocol to {protocol}, sasl.mechanism to \
         {}, and sasl.jaas.config",
        mechanisms.join(" or ")
    );
    Some(ClientError::Authentication {
        address: address.into(),
        reason: reason.into(),
    })
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;
    use crate::{Client, ClientConfig};

    #[tokio::test]
    async fn a_listener_that_answers_with_an_alert_is_not_tried_again() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            while let Ok((mut socket, _)) = listener.accept().await {
                let _ = socket.write_all(&[0x15, 3, 3, 0, 2, 2, 50]).await;
                let _ = socket.shutdown().await;
                let _ = socket.read_to_end(&mut Vec::new()).await;
            }
        });
        let client = Client::new(ClientConfig {
            bootstrap_servers: vec![address],
            ..ClientConfig::default()
        });
        let error = client
            .unwrap()
            .connect(Duration::from_secs(60))
            .await
            .unwrap_err();
        assert!(
            !error.is_retriable() && error.to_string().contains("SASL_SSL"),
            "{error}"
        );
    }
}
