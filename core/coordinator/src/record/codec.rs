//! Encodes and decodes the five records that consumer, share and streams groups have in common. Kafka:
//! `GroupCoordinatorRecordSerde`.

/// Defines `encode` and `decode` for the [`Fact`](super::fact::Fact) of one group type.
///
/// Kafka has separate messages for each type. The calling module imports them as `EpochKey`, `TargetEpochKey`, `TargetEpochValue`,
/// `MemberKey`, `TargetKey` and `HoldingKey`. It converts values with `epoch`, `member`, `target` and `holding` and their
/// `*_value` inverses, and handles its other records in `encode_own` and `decode_own`.
macro_rules! group_codec {
    ($fact:ty, $variant:ident) => {
        pub(super) fn encode(group: &Arc<str>, fact: &$fact) -> Result<RecordBytes, EncodeError> {
            let group_id = text(group);
            match fact {
                Fact::Epoch(it) => write(
                    &EpochKey { group_id },
                    it.as_ref().map(|it| epoch_value(it)),
                ),
                Fact::TargetEpoch(it) => {
                    let value = it.map(|it| TargetEpochValue {
                        assignment_epoch: it.epoch,
                        assignment_timestamp: it.timestamp_ms,
                    });
                    write(&TargetEpochKey { group_id }, value)
                }
                Fact::Member(id, it) => {
                    let (member_id, value) = (text(id), it.as_deref().map(member_value));
                    write(
                        &MemberKey {
                            group_id,
                            member_id,
                        },
                        value,
                    )
                }
                Fact::Target(id, it) => {
                    let (member_id, value) = (text(id), it.as_deref().map(target_value));
                    write(
                        &TargetKey {
                            group_id,
                            member_id,
                        },
                        value,
                    )
                }
                Fact::Holding(id, it) => {
                    let (member_id, value) = (text(id), it.as_deref().map(holding_value));
                    write(
                        &HoldingKey {
                            group_id,
                            member_id,
                        },
                        value,
                    )
                }
                Fact::Own(it) => encode_own(group_id, it),
            }
        }

        pub(super) fn decode(
            kind: i16,
            key: &Bytes,
            value: Option<&Bytes>,
        ) -> Result<Record, DecodeRecordError> {
            let (group, fact) = match kind {
                EpochKey::KEY => {
                    let (EpochKey { group_id }, it) = read(key, value)?;
                    (group_id, Fact::Epoch(it.map(epoch)))
                }
                TargetEpochKey::KEY => {
                    let (key, it) = read::<TargetEpochKey, TargetEpochValue>(key, value)?;
                    let it = it.map(|it| TargetEpoch {
                        epoch: it.assignment_epoch,
                        timestamp_ms: it.assignment_timestamp,
                    });
                    (key.group_id, Fact::TargetEpoch(it))
                }
                MemberKey::KEY => {
                    let (
                        MemberKey {
                            group_id,
                            member_id,
                        },
                        it,
                    ) = read(key, value)?;
                    (group_id, Fact::Member(shared(&member_id), it.map(member)))
                }
                TargetKey::KEY => {
                    let (
                        TargetKey {
                            group_id,
                            member_id,
                        },
                        it,
                    ) = read(key, value)?;
                    (group_id, Fact::Target(shared(&member_id), it.map(target)))
                }
                HoldingKey::KEY => {
                    let (
                        HoldingKey {
                            group_id,
                            member_id,
                        },
                        it,
                    ) = read(key, value)?;
                    (group_id, Fact::Holding(shared(&member_id), it.map(holding)))
                }
                _ => decode_own(kind, key, value)?.ok_or(DecodeRecordError::Unknown { kind, version: -1 })?,
            };
            let group = shared(&group);
            Ok(Record::$variant { group, fact })
        }
    };
}

pub(super) use group_codec;

/// The group id and the record, unless its type is unknown.
pub(super) type Decoded<F> = Result<Option<(wire::Str, F)>, super::DecodeRecordError>;
