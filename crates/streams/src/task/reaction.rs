//! What becomes of a record, or of a result that was held back, that cannot be processed.

use std::sync::Arc;

use client::{ConsumerRecord, RecordHeader, RecordHeaders};

use super::Environment;
use crate::error::{Result, StreamsError};
use crate::record::Origin;

/// What becomes of a record that cannot be decoded, or on which a processor fails. A failing disk, cluster or registry is
/// never the record's fault, and always ends the application.
///
/// It holds too for a punctuation, and for each result that a cache, a suppression, a window or a join has held back. The
/// dead letter of such a result has the key and the value that its store had, and names the store's
/// changelog as its topic. That of a punctuation has only headers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Reaction {
    /// The application ends, and meets the record again at its next start.
    #[default]
    Fail,
    /// It is logged and left out. What processors did with it before the failure stays.
    Skip,
    /// The same, and it goes to this topic as it was, with headers that say why (KIP-1034).
    DeadLetter(String),
}

impl Reaction {
    /// Whether the application goes on after an error.
    pub(crate) fn excuses(&self, cause: &StreamsError) -> bool {
        *self != Reaction::Fail && cause.is_the_records()
    }
}

/// A result that a store held back, as far as it is known.
#[derive(Default)]
pub(crate) struct Unsent {
    topic: Option<Arc<str>>,
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
}

impl Unsent {
    pub(crate) fn new(topic: &Arc<str>, key: &[u8], value: Option<&[u8]>) -> Unsent {
        Unsent {
            topic: Some(topic.clone()),
            key: Some(key.to_vec()),
            value: value.map(<[u8]>::to_vec),
        }
    }
}

impl Environment {
    /// Fails, or leaves out a record that cannot be decoded or processed.
    #[cold]
    pub(super) fn react(
        &mut self,
        reaction: &Reaction,
        record: &ConsumerRecord,
        cause: StreamsError,
    ) -> Result {
        let origin = Origin::of(record);
        if !reaction.excuses(&cause) {
            return Err(cause.at(origin));
        }
        tracing::warn!(task = %self.id, "the record at {origin} is left out: {cause}");
        self.drop_record("it cannot be processed");
        if let Reaction::DeadLetter(topic) = reaction {
            let said = self.said(&cause, Some(&origin.partition.topic), Some(origin.offset));
            let headers = record.headers.iter().chain(said).collect();
            let (key, value) = (record.key.as_deref(), record.value.as_deref());
            let to = (&Arc::from(topic.as_str()), None);
            self.output
                .push(to, key, value, record.timestamp.max(0), &headers);
        }
        Ok(())
    }

    /// The same for work that is not the present record's, so that this and the rest of the work go on.
    #[inline]
    pub(crate) fn excuse(&mut self, outcome: Result, unsent: impl FnOnce() -> Unsent) -> Result {
        outcome.or_else(|cause| self.react_to_unsent(cause, &unsent()))
    }

    #[cold]
    fn react_to_unsent(&mut self, cause: StreamsError, unsent: &Unsent) -> Result {
        if !self.settings.on_failure.excuses(&cause) {
            return Err(cause);
        }
        tracing::warn!(task = %self.id, topic = unsent.topic.as_deref(), "a result is left out: {cause}");
        self.drop_record("it cannot be processed");
        if let Reaction::DeadLetter(topic) = &self.settings.on_failure {
            let headers: RecordHeaders = self
                .said(&cause, unsent.topic.as_deref(), None)
                .into_iter()
                .collect();
            let (key, value) = (unsent.key.as_deref(), unsent.value.as_deref());
            let to = (&Arc::from(topic.as_str()), None);
            self.output.push(to, key, value, self.now, &headers);
        }
        Ok(())
    }

    /// The headers of KIP-1034.
    fn said(&self, cause: &StreamsError, topic: Option<&str>, offset: Option<i64>) -> [RecordHeader; 4] {
        let said = [
            ("__streams.errors.message", Some(cause.to_string())),
            ("__streams.errors.topic", topic.map(str::to_owned)),
            ("__streams.errors.partition", Some(self.id.partition.to_string())),
            ("__streams.errors.offset", offset.map(|it| it.to_string())),
        ];
        said.map(|(key, value)| RecordHeader {
            key: key.into(),
            value: value.map(Into::into),
        })
    }
}
