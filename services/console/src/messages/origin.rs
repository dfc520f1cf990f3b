//! What the headers of a dead letter tell of where it came from, in the words of those who write such letters.

use client::HeaderRef;

use super::masks::{Masking, Masks};
use super::record::{HEADERS, Record};
use super::types::Origin;

/// How the headers begin that name topic, partition and offset, and how all begin that their writer adds.
const WRITERS: [(&str, &str); 4] = [
    (SHARE_GROUPS, SHARE_GROUPS),
    ("__connect.errors.", "__connect.errors."),
    ("__streams.errors.", "__streams.errors."),
    (SPRING, "kafka_dlt-"),
];
const SHARE_GROUPS: &str = "__dlq.errors.";
const SPRING: &str = "kafka_dlt-original-";

/// Where a record came from. A masked header tells nothing.
pub(super) fn of(record: &Record) -> Option<Origin> {
    WRITERS.iter().find_map(|(prefix, _)| by(record, prefix))
}

/// The record that a share group gave up, if the letter has nothing of it.
pub(super) fn referred_to(record: &Record) -> Option<Origin> {
    by(record, SHARE_GROUPS).filter(|_| record.key.is_none() && record.value.is_none())
}

fn by(record: &Record, prefix: &str) -> Option<Origin> {
    let header = |name: &str| {
        let mut named = record
            .headers
            .iter()
            .filter(|it| it.name.strip_prefix(prefix) == Some(name));
        // Spring adds them again at each topic of retries; the first are those of the topic that is meant.
        let found = if prefix == SPRING {
            named.next()
        } else {
            named.next_back()
        };
        found?.value.as_ref()?.bytes.as_deref()
    };
    let number = |name: &str| match header(name)? {
        bytes if prefix != SPRING => str::from_utf8(bytes).ok()?.parse().ok(),
        &[a, b, c, d] => Some(i64::from(i32::from_be_bytes([a, b, c, d]))),
        bytes => Some(i64::from_be_bytes(bytes.try_into().ok()?)),
    };
    let topic = str::from_utf8(header("topic")?).ok().filter(|it| is_topic(it))?;
    Some(Origin {
        topic: topic.to_owned(),
        partition: number("partition")
            .and_then(|it| it.try_into().ok())
            .filter(|it| *it >= 0),
        offset: number("offset").filter(|it| *it >= 0),
    })
}

pub(super) fn is_topic(name: &str) -> bool {
    (1..250).contains(&name.len())
        && name
            .bytes()
            .all(|it| it.is_ascii_alphanumeric() || b"._-".contains(&it))
}

/// Whether a header was added when its record died.
pub(super) fn tells_of_error(name: &[u8]) -> bool {
    WRITERS
        .iter()
        .any(|(_, prefix)| name.starts_with(prefix.as_bytes()))
}

/// The masks of a record: those of its topic, and of every topic that it says it came from.
pub(super) fn masking<'a, 'h>(
    masks: &'a Masks,
    topic: &'h str,
    headers: impl Iterator<Item = HeaderRef<'h>>,
) -> Masking<'a> {
    let mut topics = vec![topic];
    if !masks.is_empty() {
        let naming = headers.filter(|it| it.key.ends_with(b"topic") && tells_of_error(it.key));
        let names = naming.filter_map(|it| str::from_utf8(it.value?).ok());
        topics.extend(names.filter(|it| is_topic(it)).take(HEADERS));
    }
    masks.of(&topics)
}
