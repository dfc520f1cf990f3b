//! The tokens in which GSS-API carries Kerberos (RFC 4121).

use subtle::ConstantTimeEq;

use super::cipher::Key;
use super::der;
use super::messages::usage;

const FRAME: u8 = 0x60;
/// 1.2.840.113554.1.2.2
const KERBEROS: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
pub(super) const REQUEST: [u8; 2] = [1, 0];
pub(super) const REPLY: [u8; 2] = [2, 0];

/// What stands in the place of an authenticator's checksum, and holds the client's wishes.
pub(super) const WISHES: i64 = 0x8003;
pub(super) const WISH_MUTUAL: u32 = 2;
/// That replayed and reordered tokens be noticed.
pub(super) const WISH_ORDER: u32 = 4 | 8;
pub(super) const WISH_INTEGRITY: u32 = 32;

/// RFC 4752's offer and choice of no security layer, and so of no buffer.
pub(super) const NO_LAYER: [u8; 4] = [1, 0, 0, 0];

const HEADER: usize = 16;
const SEALED: u8 = 2;

pub(super) fn frame(id: [u8; 2], message: &[u8]) -> Vec<u8> {
    der::element(FRAME, &[KERBEROS, &id, message].concat())
}

pub(super) fn unframe(id: [u8; 2], token: &[u8]) -> Option<&[u8]> {
    der::content(FRAME, token)?
        .strip_prefix(KERBEROS)?
        .strip_prefix(&id)
}

/// Without channel bindings, which this mechanism of SASL does not have.
pub(super) fn wishes(flags: u32) -> (i64, Vec<u8>) {
    (
        WISHES,
        [&16_u32.to_le_bytes()[..], &[0; 16], &flags.to_le_bytes()].concat(),
    )
}

pub(super) fn read_wishes((kind, bytes): &(i64, Vec<u8>)) -> Option<u32> {
    let flags = bytes
        .strip_prefix(&16_u32.to_le_bytes())?
        .get(16..)?
        .first_chunk()?;
    (*kind == WISHES).then(|| u32::from_le_bytes(*flags))
}

#[derive(Clone, Copy)]
pub(super) enum Sender {
    Initiator,
    Acceptor,
}

/// The key that both sides have come to.
pub(super) struct Context {
    pub(super) key: Key,
    pub(super) is_acceptors_key: bool,
}

impl Context {
    fn flags_and_usage(&self, sender: Sender) -> (u8, u32) {
        let whose = if self.is_acceptors_key { 4 } else { 0 };
        match sender {
            Sender::Initiator => (whose, usage::INITIATOR_WRAP),
            Sender::Acceptor => (whose | 1, usage::ACCEPTOR_WRAP),
        }
    }

    /// With a checksum, not encrypted.
    pub(super) fn wrap(&self, sender: Sender, sequence: u32, payload: &[u8]) -> Vec<u8> {
        let (flags, usage) = self.flags_and_usage(sender);
        let mut header = [[5, 4, flags, 0xff, 0, 0, 0, 0], u64::from(sequence).to_be_bytes()].concat();
        let checksum = self.key.checksum(usage, &[payload, &header].concat());
        header[5] = checksum.len() as u8;
        [&header, payload, &checksum].concat()
    }

    /// The sequence number and the payload.
    pub(super) fn unwrap(&self, sender: Sender, token: &[u8]) -> Option<(u32, Vec<u8>)> {
        let (flags, usage) = self.flags_and_usage(sender);
        let (header, body) = token.split_first_chunk::<HEADER>()?;
        let (mut header, mut body) = (*header, body.to_vec());
        if [header[0], header[1], header[2] & 5, header[3]] != [5, 4, flags, 0xff] {
            return None;
        }
        let count = |at: usize| usize::from(u16::from_be_bytes([header[at], header[at + 1]]));
        let (extra, rotation) = (count(4), count(6).checked_rem(body.len())?);
        body.rotate_left(rotation);
        header[6..8].fill(0);
        let payload = if header[2] & SEALED == 0 {
            let (payload, checksum) = body.split_at(body.len().checked_sub(extra)?);
            header[4..6].fill(0);
            let expected = self.key.checksum(usage, &[payload, &header].concat());
            bool::from(expected.ct_eq(checksum)).then(|| payload.to_vec())?
        } else {
            let plain = self.key.decrypt(usage, &body)?;
            let filled = plain.strip_suffix(&header)?;
            filled[..filled.len().checked_sub(extra)?].to_vec()
        };
        Some((u32::from_be_bytes(*header.last_chunk()?), payload))
    }
}
