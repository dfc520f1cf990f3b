//! Judges a batch before a leader appends it (rules 3 to 15), and says what has to change in it.
//!
//! Bytes pass through: the header and the checksum are looked at, the records walked over in place, or as they come out
//! of their codec. Only a topic that asks for another codec makes new bytes.

use wire::records::{
    BATCH_HEADER_SIZE, Batch, BatchError, BatchHeader, Codec, CodecError, Compression, NewTimestamps,
    RECORD_MIN_SIZE, RecordOutline, TimestampType, Unpacked,
};

use super::{AppendError, CompressedCheck, LogConfig, Origin, RecordFault};

/// The most records that one refusal names.
const FAULTS_MAX: usize = 100;

/// Records that are packed at all are packed about so well.
const USUAL_RATIO: usize = 4;

/// A batch that may be appended.
#[derive(Clone, Debug)]
pub(super) struct Judged {
    /// The batch, in the topic's codec.
    pub(super) batch: Batch,
    /// What becomes of its timestamps.
    pub(super) timestamps: NewTimestamps,
    /// The largest of them, as it will stand in the header.
    pub(super) max_timestamp: i64,
    /// How many bytes had to be unpacked for that.
    pub(super) unpacked: usize,
}

/// Who asks, when, and under which configuration.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rules<'a> {
    pub(super) config: &'a LogConfig,
    pub(super) origin: Origin,
    pub(super) now_ms: i64,
    /// How far a batch may be unpacked here and now, beside what the configuration allows.
    pub(super) unpacked_max: usize,
}

/// What walking the records has found.
struct Walked {
    max_timestamp: i64,
    unpacked: usize,
}

impl Rules<'_> {
    /// Judges a batch whose bytes are whole.
    pub(super) fn judge(&self, batch: Batch) -> Result<Judged, AppendError> {
        let client = self.origin == Origin::Client;
        if client && batch.header().base_offset.0 != 0 {
            return Err(AppendError::Batch(format!(
                "base offset must be 0, got {}",
                batch.header().base_offset
            )));
        }
        self.check_size(&batch)?;
        batch.verify_crc().map_err(AppendError::Corrupt)?;
        self.check_header(batch.header())?;
        let codec = batch
            .header()
            .attributes
            .codec()
            .map_err(AppendError::CorruptRecords)?;
        let target = self
            .config
            .compression
            .filter(|target| client && target.codec != codec);
        let checked = codec == Codec::None || self.config.compressed_check == CompressedCheck::Records;
        let walk = client && (checked || self.config.cleanup.compact || target.is_some());
        let (walked, recoded) = match walk {
            true => self.walk_batch(&batch, target)?,
            false => {
                self.check_room(&batch, codec)?;
                (None, None)
            }
        };
        let batch = recoded.unwrap_or(batch);
        let unpacked = walked.as_ref().map_or(0, |walked| walked.unpacked);
        let (timestamps, max_timestamp) = self.timestamps(batch.header(), walked)?;
        Ok(Judged {
            batch,
            timestamps,
            max_timestamp,
            unpacked,
        })
    }

    fn check_size(&self, batch: &Batch) -> Result<(), AppendError> {
        let (size, limit) = (batch.bytes().len(), self.config.max_message_bytes);
        // A group of many members is one record, whatever its topic lets clients write.
        let allowed = self.origin != Origin::Client || size <= usize::try_from(limit).unwrap_or(usize::MAX);
        if allowed {
            Ok(())
        } else {
            Err(AppendError::TooLarge { size, limit })
        }
    }

    fn check_header(&self, header: &BatchHeader) -> Result<(), AppendError> {
        header
            .check_count()
            .map_err(|error: BatchError| AppendError::Batch(error.to_string()))?;
        let refused = |what: &str| Err(AppendError::Batch(what.to_owned()));
        let attributes = header.attributes;
        if attributes.unknown_bits() != 0 {
            return refused("unknown attribute bits are set");
        }
        if self.origin == Origin::Client {
            if attributes.is_control() {
                return refused("clients cannot write control batches");
            }
            if attributes.has_delete_horizon() {
                return refused("clients cannot set a delete horizon");
            }
            if header.has_producer() && header.base_sequence < 0 {
                return refused("the batch has a producer id but no sequence number");
            }
            if header.producer_id.0 < -1 || (header.has_producer() && header.producer_epoch.0 < 0) {
                return refused("negative producer id or epoch");
            }
        }
        if attributes.is_transactional() && !header.has_producer() {
            return refused("a transactional batch requires a producer id");
        }
        Ok(())
    }

    /// A client's records that are not counted are no more than could be, however small, in what its codec can hold:
    /// the log's end moves by the count (rule 6).
    fn check_room(&self, batch: &Batch, codec: Codec) -> Result<(), AppendError> {
        let stored = batch.bytes().len().saturating_sub(BATCH_HEADER_SIZE);
        let unpacked = codec
            .unpacked_max(stored)
            .min(self.config.decompression_limit.batch);
        let room = unpacked / RECORD_MIN_SIZE;
        let count = batch.header().record_count;
        if self.origin != Origin::Client || usize::try_from(count).is_ok_and(|count| count <= room) {
            return Ok(());
        }
        Err(AppendError::Batch(format!(
            "record count {count} is too large: at most {room} records fit into {stored} bytes"
        )))
    }

    /// Walks the records of a batch, and puts them in another codec where one is asked for.
    fn walk_batch(
        &self,
        batch: &Batch,
        target: Option<Compression>,
    ) -> Result<(Option<Walked>, Option<Batch>), AppendError> {
        let mut limit = self.config.decompression_limit;
        if self.unpacked_max < limit.batch {
            limit.batch = self.unpacked_max;
            let is_packed = batch.header().attributes.codec() != Ok(Codec::None);
            if is_packed && batch.bytes().len() > limit.batch / USUAL_RATIO {
                // Not begun: most likely it would be given up.
                let limit = limit.batch;
                return Err(AppendError::CorruptRecords(CodecError::TooLarge { limit }));
            }
        }
        let mut records = batch.unpacked(limit)?;
        let walked = self.walk(batch.header(), &mut records)?;
        let recoded = target.map(|target| self.recode(batch, target, &mut records));
        Ok((Some(walked), recoded.transpose()?))
    }

    /// The batch in another codec: the records stay as they are.
    fn recode(
        &self,
        batch: &Batch,
        target: Compression,
        records: &mut Unpacked,
    ) -> Result<Batch, AppendError> {
        let limit = self.config.max_message_bytes;
        let most = usize::try_from(limit)
            .unwrap_or(usize::MAX)
            .saturating_sub(BATCH_HEADER_SIZE);
        let records = records.recompress(target, most).map_err(|error| match error {
            // Another codec may have made it larger (rule 4); how far they unpack was judged before.
            CodecError::TooLarge { .. } => AppendError::TooLargeRecoded { limit },
            error => AppendError::Rebuild(error.into()),
        })?;
        let mut header = *batch.header();
        // The length counts what follows it: all but the first 12 bytes.
        header.batch_length = i32::try_from(BATCH_HEADER_SIZE - 12 + records.len())
            .map_err(|_| AppendError::TooLargeRecoded { limit })?;
        header.attributes = header.attributes.with_codec(target.codec);
        let header = header.sealed(&records).to_bytes();
        Batch::parse(&[&header[..], &records].concat().into()).map_err(AppendError::Corrupt)
    }

    /// Walks the records in place: nothing is allocated unless one is refused.
    fn walk(&self, header: &BatchHeader, records: &mut Unpacked) -> Result<Walked, AppendError> {
        let keys = self.config.cleanup.compact;
        let (oldest, newest) = self.allowed_times();
        let mut max_timestamp = -1;
        let mut refused = Refused::default();
        let walked = records.find(|index, record| {
            // Little enough for the compiler to put it into the walk itself: a call a record costs as much again.
            if record.offset_delta == index
                && record.attributes == 0
                && (record.has_key || !keys)
                && let Some(timestamp) = header.base_timestamp.checked_add(record.timestamp_delta)
                && (oldest..=newest).contains(&timestamp)
            {
                max_timestamp = max_timestamp.max(timestamp);
                return None;
            }
            self.look_closer(header, index, record, &mut refused)
        });
        walked?;
        refused.verdict()?;
        Ok(Walked {
            max_timestamp,
            unpacked: records.unpacked_bytes(),
        })
    }

    /// Says what is wrong with a record that is not as most are, which may be nothing: -1 is "no timestamp", and always
    /// allowed. Something once enough is wrong.
    #[cold]
    fn look_closer(
        &self,
        header: &BatchHeader,
        index: i32,
        record: &RecordOutline,
        refused: &mut Refused,
    ) -> Option<()> {
        let mut enough = None;
        if record.offset_delta != index {
            let message = format!("invalid offset delta {} of record {index}", record.offset_delta);
            enough = refused.record(index, message);
        } else if record.attributes != 0 {
            enough = refused.record(index, "unknown attribute bits are set".to_owned());
        } else if self.config.cleanup.compact && !record.has_key {
            enough = refused.record(
                index,
                "a compacted topic cannot accept a record without a key".to_owned(),
            );
        }
        let (oldest, newest) = self.allowed_times();
        match header.base_timestamp.checked_add(record.timestamp_delta) {
            Some(timestamp) if timestamp == -1 || (oldest..=newest).contains(&timestamp) => enough,
            Some(timestamp) => refused.timestamp(
                index,
                format!(
                    "timestamp {timestamp} is out of range: the topic allows {oldest} to {newest} \
                     (message.timestamp.before.max.ms, message.timestamp.after.max.ms)"
                ),
            ),
            None => refused.timestamp(
                index,
                format!("timestamp delta {} is out of range", record.timestamp_delta),
            ),
        }
    }

    /// The times that a record may have (rule 10).
    fn allowed_times(&self) -> (i64, i64) {
        match self.config.timestamp_type {
            TimestampType::LogAppendTime => (i64::MIN, i64::MAX),
            TimestampType::CreateTime => (
                self.now_ms.saturating_sub(self.config.timestamp_before_max_ms),
                self.now_ms.saturating_add(self.config.timestamp_after_max_ms),
            ),
        }
    }

    /// What becomes of the timestamps, and the largest of them (rules 10, 12).
    fn timestamps(
        &self,
        header: &BatchHeader,
        walked: Option<Walked>,
    ) -> Result<(NewTimestamps, i64), AppendError> {
        if self.origin != Origin::Raft && self.config.timestamp_type == TimestampType::LogAppendTime {
            return Ok((NewTimestamps::LogAppend(self.now_ms), self.now_ms));
        }
        let refused = |message: &str| {
            Err(AppendError::Timestamp {
                faults: Vec::new(),
                message: message.to_owned(),
            })
        };
        if self.origin == Origin::Client && header.attributes.timestamp_type() == TimestampType::LogAppendTime
        {
            return refused(
                "producers cannot set the timestamp type to LogAppendTime; this topic uses CreateTime",
            );
        }
        let claimed = header.max_timestamp;
        match walked {
            Some(walked) if walked.max_timestamp == claimed => Ok((NewTimestamps::Keep, claimed)),
            Some(walked) => Ok((NewTimestamps::Max(walked.max_timestamp), walked.max_timestamp)),
            None if self.origin == Origin::Client && claimed > self.allowed_times().1 => {
                refused("the batch's max timestamp is too far in the future (message.timestamp.after.max.ms)")
            }
            None => Ok((NewTimestamps::Keep, claimed)),
        }
    }
}

/// The records that are refused; built only when there is one.
#[derive(Default)]
struct Refused {
    faults: Vec<RecordFault>,
    /// Whether the first one is refused for its time.
    is_of_timestamp: bool,
}

impl Refused {
    /// Something once there are as many as are named: the others need no look.
    fn record(&mut self, index: i32, message: String) -> Option<()> {
        self.faults.push(RecordFault { index, message });
        (self.faults.len() >= FAULTS_MAX).then_some(())
    }

    fn timestamp(&mut self, index: i32, message: String) -> Option<()> {
        self.is_of_timestamp |= self.faults.is_empty();
        self.record(index, message)
    }

    /// The first record decides what the client is told of the batch.
    fn verdict(self) -> Result<(), AppendError> {
        let Some(first) = self.faults.first() else {
            return Ok(());
        };
        let message = first.message.clone();
        let faults = self.faults;
        Err(match self.is_of_timestamp {
            true => AppendError::Timestamp { faults, message },
            false => AppendError::Records { faults, message },
        })
    }
}
