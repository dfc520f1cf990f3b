//! From plain bytes through records to a socket: put into their records by whoever has them, sealed there, and sent many at
//! a time. Only what the socket does not take is kept.

use std::io;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::{Buf, Bytes};
use platform::Follows;
use rustls::AlertDescription;
use tokio::io::Interest;
use tokio::net::TcpStream;

use super::records::{
    ALERT, BATCH, CONTENT_MAX, DATA, HANDSHAKE, KEY_UPDATE, Keys, RECORD_MAX, Shared, WARNING,
};

/// What one key seals: 2^24 whole records, which keeps AES-GCM within the margin of RFC 8446 5.5.
const KEY_BYTES_MAX: u64 = 1 << 38;

/// The sending half of a session.
#[derive(Debug)]
pub(crate) struct Outgoing {
    keys: Keys,
    shared: Arc<Shared>,
    /// Sealed, and not with the kernel yet.
    unsent: Bytes,
    /// The memory of that.
    held: usize,
    /// What the present keys have sealed.
    pub(super) sealed: u64,
}

impl Outgoing {
    pub(super) fn new(keys: Keys, shared: Arc<Shared>) -> Outgoing {
        Outgoing {
            keys,
            shared,
            unsent: Bytes::new(),
            held: 0,
            sealed: 0,
        }
    }

    /// Bytes that are sealed and wait for the socket.
    pub(crate) fn unsent(&self) -> usize {
        self.unsent.len()
    }

    /// The memory it holds.
    pub(crate) fn held(&self) -> usize {
        self.held
    }

    /// One system call for what waits, or else for new records. `fill` puts bytes into a record and says how many; less than
    /// there is room for ends the batch. Yields what the kernel took.
    pub(crate) fn send(
        &mut self,
        socket: &TcpStream,
        fill: impl FnMut(&mut [u8]) -> io::Result<usize>,
    ) -> io::Result<usize> {
        if !self.unsent.is_empty() {
            let count = write(socket, &self.unsent)?;
            self.unsent.advance(count);
            if self.unsent.is_empty() {
                (self.unsent, self.held) = (Bytes::new(), 0);
            }
            return Ok(count);
        }
        BATCH.with_borrow_mut(|batch| {
            let end = self.seal_batch(batch, fill).inspect_err(|_| {
                // Records were sealed that the peer will never see: it could open no later one.
                self.unsent = Bytes::from_static(&[0]);
            })?;
            let written = write(socket, &batch[..end]);
            self.unsent = Bytes::copy_from_slice(&batch[*written.as_ref().unwrap_or(&0)..end]);
            self.held = self.unsent.len();
            written
        })
    }

    fn seal_batch(
        &mut self,
        batch: &mut [u8],
        mut fill: impl FnMut(&mut [u8]) -> io::Result<usize>,
    ) -> io::Result<usize> {
        let mut end = 0;
        let is_used_up = self.sealed >= KEY_BYTES_MAX && self.keys.has_usage_limit();
        if is_used_up || self.shared.owes_keys.swap(false, Ordering::Relaxed) {
            if !self.keys.is_tls13 {
                return Err(io::Error::other(
                    "the TLS 1.2 session reached its key usage limit; use TLS 1.3, which updates keys",
                ));
            }
            end = self.seal_small(HANDSHAKE, &[KEY_UPDATE, 0, 0, 1, 0], batch)?;
            self.change_keys()?;
        } else if !self.keys.is_tls13 && self.shared.owes_refusal.swap(false, Ordering::Relaxed) {
            end = self.seal_small(ALERT, &[WARNING, AlertDescription::NoRenegotiation.into()], batch)?;
        }
        while let Some(room) = batch.get_mut(end..end + RECORD_MAX) {
            let length = fill(&mut room[self.keys.content_start()..][..CONTENT_MAX])?;
            if length > 0 {
                end += self.keys.seal(DATA, room, length).ok_or_else(unsealed)?;
            }
            if length < CONTENT_MAX {
                break;
            }
        }
        self.sealed += end as u64;
        Ok(end)
    }

    pub(super) fn change_keys(&mut self) -> io::Result<()> {
        (self.keys, self.sealed) = (self.shared.next_to_send()?, 0);
        Ok(())
    }

    /// Answers a request to renegotiate without waiting for data to send: the peer may send nothing until then.
    pub(crate) fn decline_renegotiation(&mut self, socket: &TcpStream) {
        if self.shared.owes_refusal.load(Ordering::Relaxed) && self.unsent.is_empty() {
            // The next send takes what is left, or meets the same error.
            let _ = self.send(socket, |_| Ok(0));
        }
    }

    pub(super) fn seal_small(&mut self, kind: u8, content: &[u8], room: &mut [u8]) -> io::Result<usize> {
        room[self.keys.content_start()..][..content.len()].copy_from_slice(content);
        self.keys.seal(kind, room, content.len()).ok_or_else(unsealed)
    }

    /// Tells the peer that this is the end, and why, if the socket takes that at once.
    pub(crate) fn close(&mut self, socket: &TcpStream) {
        let (alert, mut room) = (self.shared.last_alert.load(Ordering::Relaxed), [0; 64]);
        let level = if alert == 0 { 1 } else { 2 };
        if self.unsent.is_empty()
            && let Ok(end) = self.seal_small(ALERT, &[level, alert], &mut room)
        {
            let _ = send(socket, &room[..end]);
        }
    }
}

fn unsealed() -> io::Error {
    io::Error::other("cannot encrypt a TLS record")
}

fn write(socket: &TcpStream, bytes: &[u8]) -> io::Result<usize> {
    socket.try_io(Interest::WRITABLE, || send(socket, bytes))
}

fn send(socket: &TcpStream, bytes: &[u8]) -> io::Result<usize> {
    platform::current().send(socket.as_fd(), &[io::IoSlice::new(bytes)], Follows::Nothing)
}
