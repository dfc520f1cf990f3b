//! What the members of a classic group say to each other. Each message begins with its version; later versions only
//! append, so a reader leaves what it does not know.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes};

use super::{Share, Tasks};
use crate::processor::TaskId;

/// The kind of the group. Not `consumer`: tools would read the bytes as a consumer's.
pub(crate) const PROTOCOL_TYPE: &str = "gracchus-streams";
pub(crate) const PROTOCOL_NAME: &str = "tasks";
const VERSION: i16 = 2;

/// What a thread says when it joins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Subscription {
    pub(crate) process: String,
    /// `application.server`, or empty.
    pub(crate) server: String,
    pub(crate) has: Share,
    /// Those of them whose state is as good as complete.
    pub(crate) ready: Tasks,
    /// Of each task whose state its process has, the sum of the places in the changelogs.
    pub(crate) offsets: BTreeMap<TaskId, i64>,
    /// Version 2: it has rejected an outdated verdict. A follower's join causes a rebalance only if it says something new.
    pub(crate) has_rejected: Option<bool>,
}

/// An instance that answers queries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Host {
    pub(crate) server: String,
    pub(crate) active: Tasks,
    pub(crate) standby: Tasks,
}

/// What the leader answers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Verdict {
    /// Why the application cannot run, or empty.
    pub(crate) failure: String,
    pub(crate) share: Share,
    pub(crate) is_complete: bool,
    pub(crate) hosts: Vec<Host>,
    /// Version 2: the [`fingerprint`](super::partitions::fingerprint) of what was assigned. A failure has none.
    pub(crate) fingerprint: Option<u64>,
}

/// What has bytes in a message.
pub(crate) trait Field: Sized {
    fn put(&self, out: &mut Vec<u8>);
    fn get(bytes: &mut &[u8]) -> Option<Self>;
}

pub(crate) fn encode(message: &impl Field) -> Bytes {
    let mut out = VERSION.to_be_bytes().to_vec();
    message.put(&mut out);
    out.into()
}

pub(crate) fn decode<T: Field>(mut bytes: &[u8]) -> Option<T> {
    bytes.try_get_i16().ok().filter(|version| *version >= 1)?;
    T::get(&mut bytes)
}

fn put_count(count: usize, out: &mut Vec<u8>) {
    out.put_u32(u32::try_from(count).unwrap_or(u32::MAX));
}

fn get_count(bytes: &mut &[u8]) -> Option<usize> {
    usize::try_from(bytes.try_get_u32().ok()?).ok()
}

impl Field for bool {
    fn put(&self, out: &mut Vec<u8>) {
        out.put_u8(u8::from(*self));
    }

    fn get(bytes: &mut &[u8]) -> Option<bool> {
        Some(bytes.try_get_u8().ok()? != 0)
    }
}

impl Field for u64 {
    fn put(&self, out: &mut Vec<u8>) {
        out.put_u64(*self);
    }

    fn get(bytes: &mut &[u8]) -> Option<u64> {
        bytes.try_get_u64().ok()
    }
}

/// A last field, which a message of an earlier version lacks.
impl<T: Field> Field for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        if let Some(value) = self {
            value.put(out);
        }
    }

    fn get(bytes: &mut &[u8]) -> Option<Option<T>> {
        match bytes.is_empty() {
            true => Some(None),
            false => T::get(bytes).map(Some),
        }
    }
}

impl Field for String {
    fn put(&self, out: &mut Vec<u8>) {
        put_count(self.len(), out);
        out.put_slice(self.as_bytes());
    }

    fn get(bytes: &mut &[u8]) -> Option<String> {
        let count = get_count(bytes)?;
        String::from_utf8(bytes.split_off(..count)?.to_vec()).ok()
    }
}

impl Field for TaskId {
    fn put(&self, out: &mut Vec<u8>) {
        put_count(self.subtopology, out);
        out.put_i32(self.partition);
    }

    fn get(bytes: &mut &[u8]) -> Option<TaskId> {
        Some(TaskId {
            subtopology: get_count(bytes)?,
            partition: bytes.try_get_i32().ok()?,
        })
    }
}

impl Field for BTreeMap<TaskId, i64> {
    fn put(&self, out: &mut Vec<u8>) {
        put_count(self.len(), out);
        for (task, offset) in self {
            task.put(out);
            out.put_i64(*offset);
        }
    }

    fn get(bytes: &mut &[u8]) -> Option<Self> {
        let entries = 0..get_count(bytes)?;
        entries
            .map(|_| Some((TaskId::get(bytes)?, bytes.try_get_i64().ok()?)))
            .collect()
    }
}

macro_rules! fields {
    ($(each of $list:ty;)*) => {
        $(impl Field for $list {
            fn put(&self, out: &mut Vec<u8>) {
                put_count(self.len(), out);
                self.iter().for_each(|item| item.put(out));
            }

            fn get(bytes: &mut &[u8]) -> Option<Self> {
                (0..get_count(bytes)?).map(|_| Field::get(bytes)).collect()
            }
        })*
    };
    ($($name:ident { $($field:ident),* })*) => {
        $(impl Field for $name {
            fn put(&self, out: &mut Vec<u8>) {
                $(self.$field.put(out);)*
            }

            fn get(bytes: &mut &[u8]) -> Option<Self> {
                Some($name { $($field: Field::get(bytes)?),* })
            }
        })*
    };
}

fields! {
    each of Tasks;
    each of Vec<Host>;
}

fields! {
    Share { active, standby, warmup }
    Host { server, active, standby }
    Subscription { process, server, has, ready, offsets, has_rejected }
    Verdict { failure, share, is_complete, hosts, fingerprint }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_version_is_read_and_a_part_is_not() {
        let task = TaskId {
            subtopology: 1,
            partition: 2,
        };
        let said = Subscription {
            process: "p".to_owned(),
            ready: [task].into(),
            offsets: [(task, 7)].into(),
            ..Subscription::default()
        };
        let mut bytes = encode(&said).to_vec();
        assert!((0..bytes.len()).all(|end| decode::<Subscription>(&bytes[..end]).is_none()));
        bytes[1] = 1;
        assert_eq!(decode(&bytes), Some(said.clone()), "version 1");
        bytes[1] = 3;
        bytes.extend([1, 9]);
        let has_rejected = Some(true);
        assert_eq!(decode(&bytes), Some(Subscription { has_rejected, ..said }));
    }
}
