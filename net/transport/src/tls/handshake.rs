//! The handshake of either side, all of it rustls's, and what it leaves: keys, and who the peer is.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use rustls::client::{ClientConnectionData, UnbufferedClientConnection};
use rustls::server::{ServerConnectionData, UnbufferedServerConnection};
use rustls::unbuffered::{ConnectionState, EncodeError, UnbufferedStatus};
use rustls::{CommonState, ExtractedSecrets, ProtocolVersion};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::certificate::Certificate;
use super::incoming::Incoming;
use super::outgoing::Outgoing;
use super::records::{ALERT, HANDSHAKE, Keys, Schedule, Shared, record_length};

/// What a peer may send until the handshake is over.
const BYTES_MAX: usize = 64 * 1024;
const READ_BYTES: usize = 4096;
/// How long a peer is given to read why it is refused: a socket that is closed with bytes unread takes that along.
const LINGER: Duration = Duration::from_secs(1);

/// Why there is no session.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    /// The first bytes are of another protocol.
    #[error("the peer is not using TLS; check that security.protocol matches the listener")]
    NotTls,
    /// The peer left.
    #[error("the peer closed the connection during the TLS handshake; check that the listener uses TLS")]
    Closed,
    /// One side does not take the other: trying again changes nothing.
    #[error("TLS handshake failed: {0}")]
    Refused(String),
    /// The network failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl From<rustls::Error> for HandshakeError {
    fn from(error: rustls::Error) -> HandshakeError {
        HandshakeError::Refused(error.to_string())
    }
}

/// What a handshake has agreed on. [`crate::FramedConnection::secured`] goes on with it, on any thread.
#[derive(Debug)]
pub struct Session {
    pub(crate) incoming: Box<Incoming>,
    pub(crate) outgoing: Box<Outgoing>,
    pub(crate) verdict: Verdict,
    peer: Option<Box<Certificate>>,
}

/// What the server makes of a client's certificate. In TLS 1.3 a client hears that only after its handshake.
#[derive(Clone, Debug)]
pub(crate) struct Verdict(Arc<Shared>);

impl Verdict {
    pub(crate) fn is_refusal(&self) -> bool {
        self.0.is_refused.load(std::sync::atomic::Ordering::Relaxed)
    }
}

impl Session {
    /// The certificate by which the peer has proved who it is.
    pub fn peer(&self) -> Option<&Certificate> {
        self.peer.as_deref()
    }
}

/// What rustls has twice, without a trait.
pub(super) trait Side {
    type Data;
    fn process<'c, 'i>(&'c mut self, received: &'i mut [u8]) -> UnbufferedStatus<'c, 'i, Self::Data>;
    fn state(&self) -> &CommonState;
    fn finish(self) -> Result<(ExtractedSecrets, Schedule), rustls::Error>;
}

macro_rules! side {
    ($connection:ty, $data:ty, $schedule:path) => {
        impl Side for $connection {
            type Data = $data;

            fn process<'c, 'i>(&'c mut self, received: &'i mut [u8]) -> UnbufferedStatus<'c, 'i, $data> {
                self.process_tls_records(received)
            }

            fn state(&self) -> &CommonState {
                self
            }

            fn finish(self) -> Result<(ExtractedSecrets, Schedule), rustls::Error> {
                let (secrets, schedule) = self.dangerous_into_kernel_connection()?;
                Ok((secrets, $schedule(schedule)))
            }
        }
    };
}

side!(UnbufferedClientConnection, ClientConnectionData, Schedule::Client);
side!(UnbufferedServerConnection, ServerConnectionData, Schedule::Server);

#[derive(Default)]
struct Buffers {
    received: Vec<u8>,
    /// How much of that rustls is shown: one record more at a time, so that it takes none from behind the handshake.
    shown: usize,
    sending: Vec<u8>,
}

impl Buffers {
    /// Lets rustls take one step; whether it has another one without further bytes.
    fn step(&mut self, side: &mut impl Side) -> Result<bool, rustls::Error> {
        let UnbufferedStatus { discard, state } = side.process(&mut self.received[..self.shown]);
        let goes_on = state.and_then(|state| match state {
            ConnectionState::EncodeTlsData(mut data) => {
                if let Err(EncodeError::InsufficientSize(needed)) = data.encode(&mut []) {
                    let start = self.sending.len();
                    self.sending.resize(start + needed.required_size, 0);
                    data.encode(&mut self.sending[start..])
                        .map_err(|_| rustls::Error::EncryptError)?;
                }
                Ok(true)
            }
            ConnectionState::TransmitTlsData(data) => {
                data.done();
                Ok(true)
            }
            ConnectionState::BlockedHandshake | ConnectionState::WriteTraffic(_) => Ok(false),
            _ => Err(rustls::Error::HandshakeNotComplete),
        });
        self.received.drain(..discard);
        self.shown -= discard;
        goes_on
    }

    async fn refuse(&mut self, side: &mut impl Side, socket: &mut TcpStream) -> io::Result<u64> {
        while side.state().wants_write() && self.step(side).is_ok() {}
        socket.write_all(&self.sending).await?;
        socket.shutdown().await?;
        tokio::io::copy(&mut socket.take(BYTES_MAX as u64), &mut tokio::io::sink()).await
    }
}

pub(super) async fn shake_hands(
    mut side: impl Side,
    socket: &mut TcpStream,
) -> Result<Session, HandshakeError> {
    let (mut buffers, mut total) = (Buffers::default(), 0);
    loop {
        match buffers.step(&mut side) {
            Ok(true) => continue,
            Ok(false) => socket.write_all(&std::mem::take(&mut buffers.sending)).await?,
            Err(error) => {
                let _ = tokio::time::timeout(LINGER, buffers.refuse(&mut side, socket)).await;
                return Err(error.into());
            }
        }
        if !side.state().is_handshaking() {
            return session(side, buffers.received.split_off(buffers.shown));
        }
        buffers.shown += loop {
            let unseen = &buffers.received[buffers.shown..];
            match record_length(unseen) {
                Some(length) if length <= unseen.len() => break length,
                _ if total >= BYTES_MAX => {
                    return Err(HandshakeError::Refused(format!(
                        "the handshake exceeds the limit of {BYTES_MAX} bytes"
                    )));
                }
                _ => {}
            }
            socket.readable().await?;
            buffers.received.reserve(READ_BYTES);
            let mut limited = (&mut *socket).take(READ_BYTES as u64);
            total += match limited.read_buf(&mut buffers.received).await? {
                0 => return Err(HandshakeError::Closed),
                _ if total == 0 && !matches!(buffers.received.first(), Some(&(HANDSHAKE | ALERT))) => {
                    return Err(HandshakeError::NotTls);
                }
                count => count,
            };
        };
    }
}

fn session(side: impl Side, rest: Vec<u8>) -> Result<Session, HandshakeError> {
    let unreadable = rustls::Error::from(rustls::CertificateError::BadEncoding);
    let shown = side.state().peer_certificates().and_then(<[_]>::first);
    let peer = shown
        .map(|der| Certificate::parse(der).ok_or(unreadable))
        .transpose()?;
    let version = side
        .state()
        .protocol_version()
        .unwrap_or(ProtocolVersion::TLSv1_3);
    let (secrets, schedule) = side.finish()?;
    let shared = Arc::new(Shared::new(schedule));
    Ok(Session {
        verdict: Verdict(shared.clone()),
        incoming: Box::new(Incoming::new(
            Keys::new(version, secrets.rx)?,
            shared.clone(),
            rest,
        )),
        outgoing: Box::new(Outgoing::new(Keys::new(version, secrets.tx)?, shared)),
        peer: peer.map(Box::new),
    })
}
