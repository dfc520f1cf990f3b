//! What the two sides of a foreign-key join say to each other, in Java's bytes.
//!
//! Both begin with a byte that has a version, and its highest bit set where no hash follows.

use client::{Decode, Encode, Encoded, SerdeContext, SerdeError};

use super::hash::Hash;
use crate::dsl::grouped_table::append;

const NO_HASH: u8 = 0x80;
/// Java has four instructions. The two lowest end a subscription; this one does so without an answer.
const CANCEL: u8 = 0;
/// Begins one, and wants an answer even where the foreign key has no value.
const SUBSCRIBE: u8 = 2;
/// The version of an answer whose value has no bytes and is not null. Java cannot say that, and loses such values.
const EMPTY_VALUE: u8 = 1;

/// A left entry wants to know the value of a foreign key, or no longer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Subscription {
    pub(super) is_cancelled: bool,
    /// That of its value.
    pub(super) hash: Option<Hash>,
    /// The bytes of its key.
    pub(super) key: Vec<u8>,
    /// Where it lies. Version 0 leaves that to the key.
    pub(super) partition: Option<i32>,
}

/// The value of a foreign key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Response<T> {
    /// That of the subscription.
    pub(super) hash: Option<Hash>,
    pub(super) value: Option<T>,
    /// Where it is to go; not among its bytes.
    pub(super) partition: Option<i32>,
}

/// A key of the store of subscriptions: those to one foreign key lie together.
pub(super) fn subscription_key(foreign_key: &[u8], key: &[u8]) -> Vec<u8> {
    [&(foreign_key.len() as u32).to_be_bytes(), foreign_key, key].concat()
}

impl Subscription {
    /// The key and the value of its answer.
    pub(super) fn answer<T>(self, value: Option<T>) -> (Vec<u8>, Response<T>) {
        let (hash, partition) = (self.hash, self.partition);
        (
            self.key,
            Response {
                hash,
                value,
                partition,
            },
        )
    }

    fn read(bytes: &[u8]) -> Option<Subscription> {
        let (&[first, instruction], rest) = bytes.split_first_chunk()?;
        let (hash, rest) = split_hash(first, rest)?;
        let (key, partition) = match first & !NO_HASH {
            0 => (rest, None),
            1 => rest
                .split_last_chunk()
                .map(|(key, last)| (key, Some(i32::from_be_bytes(*last))))?,
            _ => return None,
        };
        Some(Subscription {
            is_cancelled: instruction < SUBSCRIBE,
            hash,
            key: key.to_vec(),
            partition,
        })
    }
}

fn first_byte(version: u8, hash: Option<Hash>) -> u8 {
    hash.map_or(version | NO_HASH, |_| version)
}

fn split_hash(first: u8, bytes: &[u8]) -> Option<(Option<Hash>, &[u8])> {
    match first & NO_HASH {
        0 => bytes.split_first_chunk().map(|(hash, rest)| (Some(*hash), rest)),
        _ => Some((None, bytes)),
    }
}

impl Encode for Subscription {
    fn encode(&self, _: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        out.push(first_byte(self.partition.is_some().into(), self.hash));
        out.push(if self.is_cancelled { CANCEL } else { SUBSCRIBE });
        out.extend(self.hash.iter().flatten());
        out.extend_from_slice(&self.key);
        out.extend(self.partition.into_iter().flat_map(i32::to_be_bytes));
        Ok(Encoded::Present)
    }
}

impl Decode for Subscription {
    fn decode(_: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<Subscription, SerdeError> {
        let read = bytes.and_then(Subscription::read);
        read.ok_or_else(|| SerdeError::invalid("invalid foreign-key join subscription"))
    }
}

impl<T: Encode> Encode for Response<T> {
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        let start = out.len();
        out.push(first_byte(0, self.hash));
        out.extend(self.hash.iter().flatten());
        if append(&self.value, context, out)? == Some(0) {
            out[start] |= EMPTY_VALUE;
        }
        Ok(Encoded::Present)
    }
}

impl<T: Decode> Decode for Response<T> {
    fn decode(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<Response<T>, SerdeError> {
        let wrong = || SerdeError::invalid("invalid foreign-key join response");
        let (&first, rest) = bytes.and_then(<[u8]>::split_first).ok_or_else(wrong)?;
        let (hash, value) = split_hash(first, rest).ok_or_else(wrong)?;
        let is_present = !value.is_empty() || first & !NO_HASH == EMPTY_VALUE;
        Ok(Response {
            hash,
            value: Option::decode(context, is_present.then_some(value))?,
            partition: None,
        })
    }
}
