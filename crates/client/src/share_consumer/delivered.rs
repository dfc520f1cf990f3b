//! The records of one partition in one answer. A broker sends whole batches and says which offsets are this member's: the
//! other records are left out, and offsets without a record are acknowledged as gaps.

use model::{TopicPartition, Uuid};
use wire::messages::share_fetch::{AcquiredRecords, PartitionData};
use wire::records::{Entry, entries};

use super::session::Outcome;
use super::{Acknowledge, ShareRecord};
use crate::config::{ShareConsumerConfig, decompression_limit};
use crate::consumer::ConsumerRecord;
use crate::error::ClientError;

/// The type of acknowledgement that says that there is no record.
const GAP: i8 = 0;

/// Adds the records to an outcome. From a batch that cannot be read on, all is released: another member may fare better,
/// and the group's limit of deliveries ends it.
pub(super) fn take(
    of: (Uuid, &TopicPartition),
    data: &PartitionData,
    config: &ShareConsumerConfig,
    outcome: &mut Outcome,
) {
    let mut records = Vec::new();
    let read = read(of, data, config, &mut records);
    let mut offsets = records.iter().map(|it| it.record.offset).peekable();
    let key = (of.0, of.1.partition);
    for range in &data.acquired_records {
        let mut next = range.first_offset;
        while let Some(offset) = offsets.next_if(|offset| *offset <= range.last_offset) {
            if next < offset {
                outcome.verdicts.add(key, next..=offset - 1, GAP);
            }
            next = offset.saturating_add(1);
        }
        if next <= range.last_offset {
            let is_unread = read.is_err() && offsets.peek().is_none();
            let kind = if is_unread {
                Acknowledge::Release as i8
            } else {
                GAP
            };
            outcome.verdicts.add(key, next..=range.last_offset, kind);
        }
    }
    outcome.records.append(&mut records);
    if let Err(reason) = read {
        outcome.fail(ClientError::refused(format!(
            "releasing unreadable records of {}: {reason}",
            of.1
        )));
    }
}

fn read(
    (topic_id, partition): (Uuid, &TopicPartition),
    data: &PartitionData,
    config: &ShareConsumerConfig,
    records: &mut Vec<ShareRecord>,
) -> Result<(), String> {
    let mut ranges = data.acquired_records.iter().peekable();
    let bytes = data.records.to_bytes().map_err(|error| error.to_string())?;
    for entry in entries(&bytes) {
        if ranges.peek().is_none() {
            break;
        }
        let entry = entry.map_err(|error| error.to_string())?;
        if config.check_crcs {
            entry.verify_crc().map_err(|error| error.to_string())?;
        }
        let leader_epoch = match &entry {
            Entry::Batch(batch) if batch.header().attributes.is_control() => continue,
            Entry::Batch(batch) => batch.header().leader_epoch.0,
            Entry::Message(_) => -1,
        };
        for record in entry
            .records(decompression_limit(config.max_decompressed_bytes))
            .map_err(|error| error.to_string())?
        {
            let record = record.map_err(|error| error.to_string())?;
            let offset = record.offset.0;
            while ranges.next_if(|range| range.last_offset < offset).is_some() {}
            let is_ours = |range: &&&AcquiredRecords| range.first_offset <= offset;
            records.extend(ranges.peek().filter(is_ours).map(|range| ShareRecord {
                delivery_count: range.delivery_count,
                topic_id,
                record: ConsumerRecord {
                    partition: partition.clone(),
                    offset,
                    timestamp: record.timestamp,
                    timestamp_type: entry.timestamp_type(),
                    leader_epoch,
                    key: record.key,
                    value: record.value,
                    headers: record.headers,
                },
            }));
        }
        while ranges
            .next_if(|range| range.last_offset <= entry.last_offset().0)
            .is_some()
        {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use model::Offset;
    use wire::records::BatchBuilder;

    use super::*;

    fn batch(offsets: &[i64]) -> Vec<u8> {
        let mut batch = BatchBuilder::new().with_base_offset(Offset(offsets[0]));
        for offset in offsets {
            batch
                .append_at(Offset(*offset), 0, None, Some(b"v"), &[])
                .unwrap();
        }
        batch.build().unwrap().to_vec()
    }

    /// The offsets of the records, and the verdicts.
    fn taken(bytes: Vec<u8>, acquired: &[(i64, i64)]) -> (Vec<i64>, Vec<(i64, i64, i8)>) {
        let range = |&(first_offset, last_offset): &(i64, i64)| AcquiredRecords {
            first_offset,
            last_offset,
            delivery_count: 1,
        };
        let data = PartitionData {
            records: Bytes::from(bytes).into(),
            acquired_records: acquired.iter().map(range).collect(),
            ..PartitionData::default()
        };
        let mut outcome = Outcome::default();
        let of = (Uuid::ZERO, &TopicPartition::new("t", 0));
        take(of, &data, &ShareConsumerConfig::default(), &mut outcome);
        let verdicts = outcome.verdicts.batches(&(Uuid::ZERO, 0)).into_iter();
        (
            outcome.records.iter().map(|it| it.record.offset).collect(),
            verdicts
                .map(|it| (it.first_offset, it.last_offset, it.acknowledge_types[0]))
                .collect(),
        )
    }

    #[test]
    fn only_what_was_acquired_is_given_out_and_what_is_missing_there_is_a_gap() {
        let bytes = [batch(&[0, 1, 4, 5]), batch(&[6, 7])].concat();
        let expected = (vec![1, 4, 7], vec![(2, 3, GAP), (8, 9, GAP)]);
        assert_eq!(taken(bytes, &[(1, 4), (7, 9)]), expected);
    }

    #[test]
    fn records_of_a_damaged_batch_are_released_and_never_called_gaps() {
        let mut bytes = [batch(&[0, 1]), batch(&[2, 3])].concat();
        *bytes.last_mut().unwrap() ^= 1;
        assert_eq!(
            taken(bytes, &[(0, 3)]),
            (vec![0, 1], vec![(2, 3, Acknowledge::Release as i8)])
        );
    }
}
