//! Handles records and deferred results that cannot be processed.

use std::sync::Arc;

use client::{ConsumerRecord, RecordHeader, RecordHeaders};

use super::Environment;
use crate::error::{Origin, Result, StreamsError};
use crate::state::Unsent;

/// How deserialization and processing errors are handled: the counterpart of Java's exception handlers. Disk,
/// cluster and schema registry failures are not record errors and always stop the application.
///
/// It also applies to punctuations, and to deferred results from a cache, suppression, window or join. The
/// dead-letter record of a deferred result has the key and value from its store, and names the store's
/// changelog as its topic. That of a punctuation has only headers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Reaction {
    /// Stop the application. The record is processed again after a restart.
    #[default]
    Fail,
    /// Log and skip the record. Its effects before the failure are not rolled back.
    Skip,
    /// Skip the record and write it unchanged to this dead-letter topic, with error headers (KIP-1034).
    DeadLetter(String),
}

impl Reaction {
    /// Whether the application goes on after an error.
    pub(crate) fn excuses(&self, cause: &StreamsError) -> bool {
        *self != Reaction::Fail && cause.is_the_records()
    }
}

impl Environment {
    /// Applies the reaction to a record that cannot be deserialized or processed.
    #[cold]
    pub(crate) fn react(
        &mut self,
        reaction: &Reaction,
        record: &ConsumerRecord,
        cause: StreamsError,
    ) -> Result {
        let origin = Origin::of(record);
        if !reaction.excuses(&cause) {
            return Err(cause.at(origin));
        }
        tracing::warn!(task = %self.id, "skipping the record at {origin}: {cause}");
        self.drop_record("processing failed");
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

    /// Applies the reaction to a deferred result, so that the current record and the remaining work can continue.
    #[inline]
    pub(crate) fn excuse(&mut self, outcome: Result, unsent: impl FnOnce() -> Unsent) -> Result {
        outcome.or_else(|cause| self.react_to_unsent(cause, &unsent()))
    }

    #[cold]
    fn react_to_unsent(&mut self, cause: StreamsError, unsent: &Unsent) -> Result {
        if !self.settings.on_failure.excuses(&cause) {
            return Err(cause);
        }
        tracing::warn!(task = %self.id, topic = unsent.topic.as_deref(), "skipping a result: {cause}");
        self.drop_record("processing failed");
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
