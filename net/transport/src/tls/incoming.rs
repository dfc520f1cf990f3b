//! From a socket through records to plain bytes. Every whole record is opened and handed on at once: nothing that could be
//! used waits here for the socket to become ready again.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};

use rustls::AlertDescription;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::TcpStream;

use super::records::{
    ALERT, BATCH, BATCH_BYTES, DATA, HANDSHAKE, KEY_UPDATE, Keys, RECORD_MAX, Shared, WARNING, record_length,
};

/// Records in a row that bring no data: they would keep a thread busy past every quota.
const EMPTY_MAX: u32 = 32;
/// New keys cost what some kilobytes of data do, and are asked for with 27 bytes: a peer has them once for so many bytes of
/// data, and a few times ahead of that.
const BYTES_A_KEY: usize = 1024;
const CREDIT_MAX: usize = 32 * BYTES_A_KEY;
const HELLO_REQUEST: u8 = 0;
const CLIENT_HELLO: u8 = 1;
const NEW_SESSION_TICKET: u8 = 4;
const MESSAGE_BYTES_MAX: usize = 64 * 1024;

/// The receiving half of a session.
#[derive(Debug)]
pub(crate) struct Incoming {
    keys: Keys,
    shared: Arc<Shared>,
    /// A record that has begun; at first whatever came with the end of the handshake.
    begun: Vec<u8>,
    /// A message of the handshake that has begun.
    message: Vec<u8>,
    empty: u32,
    /// The bytes of data that have not paid for keys yet.
    credit: usize,
    is_closed: bool,
}

impl Incoming {
    pub(super) fn new(keys: Keys, shared: Arc<Shared>, begun: Vec<u8>) -> Incoming {
        Incoming {
            keys,
            shared,
            begun,
            message: Vec::new(),
            empty: 0,
            credit: CREDIT_MAX,
            is_closed: false,
        }
    }

    /// Bytes received that are no whole record yet.
    pub(crate) fn partial(&self) -> usize {
        self.begun.len()
    }

    /// The memory it holds.
    pub(crate) fn held(&self) -> usize {
        self.begun.capacity() + self.message.capacity()
    }

    /// Gives back what it does not use.
    pub(crate) fn release(&mut self) {
        self.begun.shrink_to_fit();
        self.message.shrink_to_fit();
    }

    /// Gives `take` about `wanted` plain bytes at most, or one record. Ready with their number; 0 at the end of the stream.
    pub(crate) fn poll_read(
        &mut self,
        socket: &mut (impl AsyncRead + AsRef<TcpStream> + Unpin),
        context: &mut Context<'_>,
        wanted: usize,
        mut take: impl FnMut(&[u8]),
    ) -> Poll<io::Result<usize>> {
        while !self.is_closed {
            let (begun, first) = (self.begun.len(), record_length(&self.begun));
            let must_read = first.is_none_or(|length| length > begun);
            if must_read {
                ready!(socket.as_ref().poll_read_ready(context))?;
            }
            let count = ready!(BATCH.with_borrow_mut(|batch| -> Poll<io::Result<usize>> {
                let mut filled = begun;
                if must_read {
                    // A little more than their records take: a read that is not filled tells that the socket is empty.
                    let limit = (wanted + wanted / 512 + 64)
                        .max(first.unwrap_or(begun + 1))
                        .min(BATCH_BYTES);
                    let mut room = ReadBuf::new(&mut batch[begun..limit]);
                    ready!(Pin::new(&mut *socket).poll_read(context, &mut room))?;
                    filled += room.filled().len();
                    self.is_closed = filled == begun;
                }
                batch[..begun].copy_from_slice(&self.begun);
                Poll::Ready(self.open_all(&mut batch[..filled], &mut take))
            }))?;
            if count > 0 {
                return Poll::Ready(Ok(count));
            }
        }
        Poll::Ready(Ok(0))
    }

    fn open_all(&mut self, mut bytes: &mut [u8], take: &mut impl FnMut(&[u8])) -> io::Result<usize> {
        let mut count = 0;
        self.begun.clear();
        while let Some(length) = record_length(bytes).filter(|_| !self.is_closed) {
            if length > RECORD_MAX {
                return Err(self.fail(AlertDescription::RecordOverflow));
            } else if length > bytes.len() {
                break;
            }
            let record;
            (record, bytes) = std::mem::take(&mut bytes).split_at_mut(length);
            match self.keys.open(record) {
                Ok((DATA, content)) if !content.is_empty() && self.message.is_empty() => {
                    take(content);
                    (count, self.empty) = (count + content.len(), 0);
                    self.credit = (self.credit + content.len()).min(CREDIT_MAX);
                }
                Ok((kind, content)) => self.other(kind, content)?,
                Err(alert) => return Err(self.fail(alert)),
            }
        }
        if !self.is_closed {
            self.begun.extend_from_slice(bytes);
        }
        Ok(count)
    }

    /// A record without data. TLS 1.2 is never negotiated anew.
    fn other(&mut self, kind: u8, content: &[u8]) -> io::Result<()> {
        self.empty += 1;
        match (kind, content) {
            _ if self.empty > EMPTY_MAX => return Err(self.fail(AlertDescription::UnexpectedMessage)),
            (DATA, []) => {}
            (ALERT, &[level, description]) => match description.into() {
                AlertDescription::CloseNotify => self.is_closed = true,
                // Java says so before it closes.
                AlertDescription::UserCanceled => {}
                _ if level == WARNING && !self.keys.is_tls13 => {}
                other => {
                    // From handshake_failure to access_denied but illegal_parameter; decrypt_error; certificate_required.
                    let is_refused = matches!(description, 40..=46 | 48 | 49 | 51 | 116);
                    self.shared.is_refused.store(is_refused, Ordering::Relaxed);
                    return Err(io::Error::other(format!(
                        "received TLS alert {other:?} from the peer"
                    )));
                }
            },
            (HANDSHAKE, [_, ..]) if self.message.len() < MESSAGE_BYTES_MAX => {
                self.message.extend_from_slice(content);
                return self.read_messages();
            }
            _ => return Err(self.fail(AlertDescription::UnexpectedMessage)),
        }
        Ok(())
    }

    fn read_messages(&mut self) -> io::Result<()> {
        while let Some((&[kind, a, b, c], rest)) = self.message.split_first_chunk() {
            let length = u32::from_be_bytes([0, a, b, c]) as usize;
            match (kind, rest) {
                _ if !self.keys.is_tls13 => {
                    // A request to renegotiate is declined, and rate-limited like a key update.
                    let request = if self.shared.is_client() {
                        HELLO_REQUEST
                    } else {
                        CLIENT_HELLO
                    };
                    if kind != request || self.credit < BYTES_A_KEY {
                        return Err(self.fail(AlertDescription::UnexpectedMessage));
                    } else if rest.len() < length {
                        break;
                    }
                    self.credit -= BYTES_A_KEY;
                    self.shared.owes_refusal.store(true, Ordering::Relaxed);
                }
                (KEY_UPDATE, []) if length == 1 => break,
                // Nothing may follow it under the old keys.
                (KEY_UPDATE, &[asks @ (0 | 1)]) if length == 1 && self.credit >= BYTES_A_KEY => {
                    self.credit -= BYTES_A_KEY;
                    self.keys = self.shared.next_to_receive()?;
                    self.shared.owes_keys.fetch_or(asks == 1, Ordering::Relaxed);
                }
                // Sessions are not resumed.
                (NEW_SESSION_TICKET, _) if self.shared.is_client() => {
                    if rest.len() < length {
                        break;
                    }
                }
                _ => return Err(self.fail(AlertDescription::UnexpectedMessage)),
            }
            self.message.drain(..4 + length);
        }
        Ok(())
    }

    fn fail(&mut self, alert: AlertDescription) -> io::Error {
        self.is_closed = true;
        self.shared.last_alert.store(alert.into(), Ordering::Relaxed);
        io::Error::new(
            io::ErrorKind::InvalidData,
            format!("invalid TLS record: {alert:?}"),
        )
    }
}
