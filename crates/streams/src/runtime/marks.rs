//! How far something has come, as it is written down: a store in its topic, a task in the time of an input.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut};
use client::Uuid;

use crate::error::Result;
use crate::state::SharedStore;

/// Version 1 lacks [`Checkpoint::current_at`].
const CHECKPOINT_VERSION: u8 = 2;

/// How much of a topic is in a store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Checkpoint {
    pub(super) topic_id: Uuid,
    /// The next offset to read, by partition.
    pub(super) offsets: BTreeMap<i32, i64>,
    /// The wall clock, in milliseconds, before which the store has missed no tombstone; `None` where that is not known.
    pub(super) current_at: Option<i64>,
}

impl Checkpoint {
    /// That of a store; empty where it has none that can be read.
    pub(super) fn of(store: &SharedStore) -> Result<Checkpoint> {
        let bytes = store.read().checkpoint()?;
        Ok(Checkpoint::decode(&bytes).unwrap_or_default())
    }

    fn decode(mut bytes: &[u8]) -> Option<Checkpoint> {
        let version = bytes.try_get_u8().ok()?;
        let topic_id = Uuid(bytes.try_get_u128().ok()?.to_be_bytes());
        let current_at = match version {
            1 => None,
            CHECKPOINT_VERSION => Some(bytes.try_get_i64().ok()?).filter(|at| *at >= 0),
            _ => return None,
        };
        let mut offsets = BTreeMap::new();
        while !bytes.is_empty() {
            offsets.insert(bytes.try_get_i32().ok()?, bytes.try_get_i64().ok()?);
        }
        Some(Checkpoint {
            topic_id,
            offsets,
            current_at,
        })
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut out = vec![CHECKPOINT_VERSION];
        out.put_slice(&self.topic_id.0);
        out.put_i64(self.current_at.unwrap_or(-1));
        for (partition, offset) in &self.offsets {
            out.put_i32(*partition);
            out.put_i64(*offset);
        }
        out
    }
}

const BASE64: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
/// A version and a time are nine bytes, and so many digits without padding.
const TIME_DIGITS: usize = 12;

/// The metadata of a committed offset as Java has it: the version 2 and the partition's time, in Base64.
pub(super) fn time_to_metadata(time: i64) -> String {
    let bits = 2 << 64 | u128::from(time.cast_unsigned());
    let digit = |place: usize| char::from(BASE64[(bits >> (6 * place)) as usize % 64]);
    (0..TIME_DIGITS).rev().map(digit).collect()
}

/// `None` where somebody else wrote it. What Java's processors keep behind the time is left.
pub(super) fn time_of_metadata(metadata: &str) -> Option<i64> {
    let mut digits = metadata.as_bytes().get(..TIME_DIGITS)?.iter();
    let bits = digits.try_fold(0_u128, |bits, digit| {
        Some(bits << 6 | BASE64.iter().position(|it| it == digit)? as u128)
    })?;
    matches!(bits >> 64, 1 | 2).then_some(bits as i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_of_version_1_is_read_without_a_time() {
        let bytes = [&[1][..], &[7; 16], &[0, 0, 0, 3], &[0, 0, 0, 0, 0, 0, 0, 9]].concat();
        let mut expected = Checkpoint {
            topic_id: Uuid([7; 16]),
            offsets: [(3, 9)].into(),
            current_at: None,
        };
        assert_eq!(Checkpoint::decode(&bytes).as_ref(), Some(&expected));
        expected.current_at = Some(1000);
        assert_eq!(Checkpoint::decode(&expected.encode()), Some(expected));
    }

    #[test]
    fn the_time_of_a_partition_is_written_as_java_writes_it() {
        assert_eq!(time_to_metadata(1000), "AgAAAAAAAAPo");
        assert_eq!(time_to_metadata(-1), "Av//////////");
        assert_eq!(time_of_metadata("Av//////////"), Some(-1));
        assert_eq!(time_of_metadata("AQAAAAAAAAPoAAAA"), Some(1000));
        assert_eq!(time_of_metadata("set by an operator"), None);
    }
}
