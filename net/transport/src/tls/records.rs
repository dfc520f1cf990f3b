//! Records after the handshake (RFC 8446 5.2, RFC 5288, RFC 7905), sealed and opened where they lie, by keys that rustls
//! has agreed on and renews. rustls would allocate and copy for each of them.

use std::cell::RefCell;
use std::sync::atomic::{AtomicBool, AtomicU8};
use std::{fmt, io};

use parking_lot::Mutex;
use ring::aead::{self, Aad, LessSafeKey, Nonce, UnboundKey};
use rustls::client::ClientConnectionData;
use rustls::kernel::KernelConnection;
use rustls::server::ServerConnectionData;
use rustls::{AlertDescription, ConnectionTrafficSecrets, ProtocolVersion};

pub(super) const ALERT: u8 = 21;
pub(super) const HANDSHAKE: u8 = 22;
pub(super) const DATA: u8 = 23;
/// The message of the handshake by which a side changes its keys.
pub(super) const KEY_UPDATE: u8 = 24;

/// The level of an alert that does not end TLS 1.2.
pub(super) const WARNING: u8 = 1;

const HEADER: usize = 5;
const TAG: usize = 16;
/// The most that a record carries.
pub(super) const CONTENT_MAX: usize = 16 * 1024;
/// The most that it takes.
pub(crate) const RECORD_MAX: usize = HEADER + CONTENT_MAX + 256;
/// Sixteen records go with one system call, and stay in the processor's cache between it and their cipher.
pub(super) const BATCH_BYTES: usize = 16 * RECORD_MAX;

thread_local! {
    /// Where all connections of a thread seal and open: none keeps more than what the socket has left with it.
    pub(super) static BATCH: RefCell<Box<[u8]>> = RefCell::new(vec![0; BATCH_BYTES].into());
}

/// Where the next keys come from.
pub(super) enum Schedule {
    Client(KernelConnection<ClientConnectionData>),
    Server(KernelConnection<ServerConnectionData>),
}

/// What the two directions of a connection have in common.
pub(super) struct Shared {
    schedule: Mutex<Schedule>,
    /// The peer wants this side to change its keys before it sends more.
    pub(super) owes_keys: AtomicBool,
    /// The peer has asked to renegotiate TLS 1.2, and waits for the refusal.
    pub(super) owes_refusal: AtomicBool,
    /// The peer has said that it does not take this side's certificate, or wants one.
    pub(super) is_refused: AtomicBool,
    /// What the peer is told at the end: at first 0, close_notify.
    pub(super) last_alert: AtomicU8,
}

impl Shared {
    pub(super) fn new(schedule: Schedule) -> Shared {
        Shared {
            schedule: Mutex::new(schedule),
            owes_keys: AtomicBool::default(),
            owes_refusal: AtomicBool::default(),
            is_refused: AtomicBool::default(),
            last_alert: AtomicU8::default(),
        }
    }

    pub(super) fn is_client(&self) -> bool {
        matches!(*self.schedule.lock(), Schedule::Client(_))
    }

    pub(super) fn next_to_send(&self) -> io::Result<Keys> {
        let secrets = match &mut *self.schedule.lock() {
            Schedule::Client(it) => it.update_tx_secret(),
            Schedule::Server(it) => it.update_tx_secret(),
        };
        Keys::new(ProtocolVersion::TLSv1_3, secrets.map_err(io::Error::other)?)
    }

    pub(super) fn next_to_receive(&self) -> io::Result<Keys> {
        let secrets = match &mut *self.schedule.lock() {
            Schedule::Client(it) => it.update_rx_secret(),
            Schedule::Server(it) => it.update_rx_secret(),
        };
        Keys::new(ProtocolVersion::TLSv1_3, secrets.map_err(io::Error::other)?)
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").finish_non_exhaustive()
    }
}

/// The bytes that the record at the front takes, once its header is there.
pub(super) fn record_length(bytes: &[u8]) -> Option<usize> {
    let &[.., high, low] = bytes.first_chunk::<HEADER>()?;
    Some(HEADER + usize::from(u16::from_be_bytes([high, low])))
}

/// The keys of one direction.
pub(super) struct Keys {
    key: LessSafeKey,
    iv: [u8; aead::NONCE_LEN],
    /// Of the next record. It only rises: no nonce is used twice.
    sequence: u64,
    pub(super) is_tls13: bool,
    /// How much of its nonce a record carries: AES in TLS 1.2 does.
    told_nonce: usize,
}

impl Keys {
    pub(super) fn new(
        version: ProtocolVersion,
        (sequence, secrets): (u64, ConnectionTrafficSecrets),
    ) -> io::Result<Keys> {
        let unknown = || io::Error::other("TLS negotiated an unsupported cipher");
        let (algorithm, key, iv, told_nonce) = match &secrets {
            ConnectionTrafficSecrets::Aes128Gcm { key, iv } => (&aead::AES_128_GCM, key, iv, 8),
            ConnectionTrafficSecrets::Aes256Gcm { key, iv } => (&aead::AES_256_GCM, key, iv, 8),
            ConnectionTrafficSecrets::Chacha20Poly1305 { key, iv } => (&aead::CHACHA20_POLY1305, key, iv, 0),
            _ => return Err(unknown()),
        };
        let is_tls13 = version == ProtocolVersion::TLSv1_3;
        Ok(Keys {
            key: LessSafeKey::new(UnboundKey::new(algorithm, key.as_ref()).map_err(|_| unknown())?),
            iv: iv.as_ref().try_into().map_err(|_| unknown())?,
            sequence,
            is_tls13,
            told_nonce: if is_tls13 { 0 } else { told_nonce },
        })
    }

    /// Whether the cipher limits how much one key may seal. ChaCha20 does not.
    pub(super) fn has_usage_limit(&self) -> bool {
        *self.key.algorithm() != aead::CHACHA20_POLY1305
    }

    /// Where in a record its content begins.
    pub(super) fn content_start(&self) -> usize {
        HEADER + self.told_nonce
    }

    /// The nonce of the next record, and what TLS 1.2 authenticates beside its content.
    fn advance(&mut self, kind: u8, length: usize) -> Option<([u8; aead::NONCE_LEN], [u8; 13])> {
        let sequence = self.sequence.to_be_bytes();
        self.sequence = self.sequence.checked_add(1)?;
        let (mut nonce, mut beside) = (self.iv, [0; 13]);
        nonce[4..].iter_mut().zip(sequence).for_each(|(a, b)| *a ^= b);
        beside[..8].copy_from_slice(&sequence);
        beside[8..].copy_from_slice(&header(kind, length)?);
        Some((nonce, beside))
    }

    /// Makes a record of the `length` bytes at [`Keys::content_start`] of `room`; yields what it takes.
    pub(super) fn seal(&mut self, kind: u8, room: &mut [u8], length: usize) -> Option<usize> {
        let (start, hidden) = (self.content_start(), length + usize::from(self.is_tls13));
        let (front, rest) = room.get_mut(..start + hidden + TAG)?.split_at_mut(start);
        let (content, tag) = rest.split_at_mut(hidden);
        let header = header(
            if self.is_tls13 { DATA } else { kind },
            self.told_nonce + hidden + TAG,
        )?;
        let (nonce, beside) = self.advance(kind, length)?;
        front[..HEADER].copy_from_slice(&header);
        front[HEADER..].copy_from_slice(&nonce[aead::NONCE_LEN - self.told_nonce..]);
        // In TLS 1.3 the kind is hidden behind the content.
        content[length..].fill(kind);
        let beside: &[u8] = if self.is_tls13 { &header } else { &beside };
        let made = self.key.seal_in_place_separate_tag(
            Nonce::assume_unique_for_key(nonce),
            Aad::from(beside),
            content,
        );
        tag.copy_from_slice(made.ok()?.as_ref());
        Some(start + hidden + TAG)
    }

    /// The kind and the content of a whole record, or the alert that it causes (RFC 8446 5.2 and 5.4).
    pub(super) fn open<'r>(&mut self, record: &'r mut [u8]) -> Result<(u8, &'r [u8]), AlertDescription> {
        let (mut kind, mut content) = self.decrypt(record).ok_or(AlertDescription::BadRecordMac)?;
        if self.is_tls13 {
            let end = content
                .iter()
                .rposition(|byte| *byte != 0)
                .filter(|_| kind == DATA);
            let end = end.ok_or(AlertDescription::UnexpectedMessage)?;
            (kind, content) = (content[end], &content[..end]);
        }
        match content.len() {
            ..=CONTENT_MAX => Ok((kind, content)),
            _ => Err(AlertDescription::RecordOverflow),
        }
    }

    /// The outer kind and the plaintext; `None` unless the peer has sealed just this record as its next.
    fn decrypt<'r>(&mut self, record: &'r mut [u8]) -> Option<(u8, &'r [u8])> {
        let (front, hidden) = record.split_at_mut_checked(self.content_start())?;
        let (header, told) = front.split_first_chunk::<HEADER>()?;
        let &[kind, 3, 3, ..] = header else { return None };
        let (mut nonce, beside) = self.advance(kind, hidden.len().checked_sub(TAG)?)?;
        nonce[aead::NONCE_LEN - told.len()..].copy_from_slice(told);
        let beside: &[u8] = if self.is_tls13 { header } else { &beside };
        let plain = &*self
            .key
            .open_in_place(Nonce::assume_unique_for_key(nonce), Aad::from(beside), hidden)
            .ok()?;
        Some((kind, plain))
    }
}

fn header(kind: u8, length: usize) -> Option<[u8; HEADER]> {
    let [high, low] = u16::try_from(length).ok()?.to_be_bytes();
    Some([kind, 3, 3, high, low])
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Keys").finish_non_exhaustive()
    }
}
