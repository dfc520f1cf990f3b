//! Topics with `confluent.key.schema.validation` or `confluent.value.schema.validation` take only records that name a
//! schema of their subject. That a record fits that schema is not looked at.
//!
//! While the registry is asked, the rest of the request and all behind it on its connection wait: nothing overtakes.

use std::collections::HashMap;
use std::time::Duration;

use broker_config::TopicConfig;
use broker_replicas::{HostedPartition, SchemaId, SchemaIds, Sequence};
use bytes::Bytes;
use model::ErrorCode;
use tokio::time::{Instant, timeout_at};
use wire::Str;
use wire::messages::produce::{BatchIndexAndErrorMessage, PartitionProduceResponse};
use wire::records::{Batch, Codec, DecompressionLimit};

use super::answer::failed;
use super::{Append, note_refused};

/// How long one request waits for the registry in all.
const TIMEOUT: Duration = Duration::from_secs(10);
/// So many ids are asked for before a batch is read again.
const QUESTIONS_MAX: usize = 64;
/// So many records of a batch are named.
const FAULTS_MAX: usize = 100;

/// What one request has learned, and wants to know.
pub(super) struct Checks {
    /// `None` where the registry could not say.
    answers: HashMap<SchemaId, Option<bool>>,
    questions: Vec<SchemaId>,
    deadline: Instant,
}

/// What is found in one batch.
#[derive(Default)]
struct Findings {
    faults: Vec<BatchIndexAndErrorMessage>,
    is_undecided: bool,
    bytes: usize,
}

impl Checks {
    fn new() -> Box<Checks> {
        Box::new(Checks {
            answers: HashMap::new(),
            questions: Vec::new(),
            deadline: Instant::now() + TIMEOUT,
        })
    }

    pub(super) fn has_questions(&self) -> bool {
        !self.questions.is_empty()
    }

    /// Up to the first that is not a yes: that decides about their batch.
    pub(super) async fn ask(&mut self, ids: &SchemaIds) {
        for id in std::mem::take(&mut self.questions) {
            let answer = timeout_at(self.deadline, ids.ask(&id)).await.ok().flatten();
            self.answers.insert(id, answer);
            if answer != Some(true) {
                return;
            }
        }
    }

    /// `None` for records that cannot be read within the limit.
    fn read(
        &mut self,
        ids: &SchemaIds,
        partition: &HostedPartition,
        config: &TopicConfig,
        batch: &Batch,
        limit: DecompressionLimit,
    ) -> Option<Findings> {
        let (mut found, mut records) = (Findings::default(), batch.records(limit).ok()?);
        let is_late = Instant::now() >= self.deadline;
        // Nearly all records have the ids of the one before.
        let (mut index, mut good) = (0, [None; 2]);
        while found.faults.len() < FAULTS_MAX
            && let Some(stored) = records.next_stored()
        {
            let record = stored.ok()?.record;
            found.bytes += 8 + record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len);
            let parts = [
                ("key", record.key.filter(|_| config.checks_keys)),
                ("value", record.value.filter(|_| config.checks_values)),
            ];
            for ((part, bytes), good) in parts.into_iter().zip(&mut good) {
                let id = match bytes {
                    None => continue,
                    Some(&[0, a, b, c, d, ..]) => i32::from_be_bytes([a, b, c, d]),
                    Some(_) => {
                        found.fault(
                            index,
                            format!("the record {part} does not start with a schema id"),
                        );
                        break;
                    }
                };
                if *good == Some(id) {
                    continue;
                }
                let topic = partition.topic_partition().topic.clone();
                let named = SchemaId { topic, part, id };
                match self.answers.get(&named) {
                    Some(Some(true)) => *good = Some(id),
                    Some(Some(false)) => {
                        let subject = format!("{}-{part}", named.topic);
                        found.fault(
                            index,
                            format!("schema id {id} is not registered under subject {subject}"),
                        );
                        break;
                    }
                    _ if ids.is_known(&named) => *good = Some(id),
                    Some(None) => found.is_undecided = true,
                    None if is_late => found.is_undecided = true,
                    None if self.questions.len() >= QUESTIONS_MAX || self.questions.contains(&named) => {}
                    None => self.questions.push(named),
                }
            }
            index += 1;
        }
        Some(found)
    }
}

impl Findings {
    fn fault(&mut self, batch_index: i32, why: String) {
        let batch_index_error_message = Some(why.into());
        self.faults.push(BatchIndexAndErrorMessage {
            batch_index,
            batch_index_error_message,
        });
    }
}

impl Append {
    /// The answer for a sound batch that is not to be appended, or not yet.
    #[cold]
    pub(super) fn held_for_schemas(
        &mut self,
        partition: &HostedPartition,
        config: &TopicConfig,
        records: &Bytes,
        sequence: Option<Sequence>,
    ) -> Option<PartitionProduceResponse> {
        let refused = |code, why: Str| PartitionProduceResponse {
            error_message: Some(why),
            ..failed(partition.topic_partition().partition, code)
        };
        let batch = Batch::parse(records).ok();
        let is_packed = batch
            .as_ref()
            .is_some_and(|it| it.header().attributes.codec() != Ok(Codec::None));
        let is_hurried = is_packed && self.unpacked_max != usize::MAX;
        let mut limit = config.log.decompression_limit;
        if is_hurried {
            limit.record = limit.record.min(self.unpacked_max);
            limit.batch = limit.batch.min(self.unpacked_max);
        }
        let checks = self.checks.get_or_insert_with(Checks::new);
        let ids = &self.guide.replicas.schema_ids;
        let found = batch.and_then(|batch| checks.read(ids, partition, config, &batch, limit));
        let is_open = found
            .as_ref()
            .is_some_and(|it| it.faults.is_empty() && !it.is_undecided);
        if !is_open {
            checks.questions.clear();
        }
        if checks.has_questions() || is_hurried && found.is_none() {
            self.left_from = Some(self.slots - 1);
            return Some(PartitionProduceResponse::default());
        }
        let Some(found) = found else {
            return Some(refused(
                ErrorCode::InvalidRecord,
                "cannot decode the records for schema validation".into(),
            ));
        };
        if is_hurried {
            self.unpacked_max = self.unpacked_max.saturating_sub(found.bytes);
        }
        if let Some(why) = found
            .faults
            .first()
            .and_then(|it| it.batch_index_error_message.clone())
        {
            let record_errors = found.faults;
            return Some(PartitionProduceResponse {
                record_errors,
                ..refused(ErrorCode::InvalidRecord, why)
            });
        }
        found.is_undecided.then(|| {
            note_refused(partition, sequence);
            // The one code after which every client sends again and knows that nothing was written.
            refused(
                ErrorCode::NotEnoughReplicas,
                "the schema registry is unavailable; retry the request".into(),
            )
        })
    }
}
