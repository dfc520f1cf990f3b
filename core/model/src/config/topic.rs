//! The keys of a topic.

use super::ConfigError;
use super::row::*;
use super::value::invalid;

const MILLISECOND: i64 = 1;
const MINUTE: i64 = 60 * 1000;
const HOUR: i64 = 60 * MINUTE;
const RETENTION: Synonyms = Synonyms::Units(&[
    ("log.retention.ms", MILLISECOND),
    ("log.retention.minutes", MINUTE),
    ("log.retention.hours", HOUR),
]);
const ROLL: Synonyms = Synonyms::Units(&[("log.roll.ms", MILLISECOND), ("log.roll.hours", HOUR)]);
const ROLL_JITTER: Synonyms = Synonyms::Units(&[
    ("log.roll.jitter.ms", MILLISECOND),
    ("log.roll.jitter.hours", HOUR),
]);
const FLUSH: Synonyms = Synonyms::Units(&[
    ("log.flush.interval.ms", MILLISECOND),
    ("log.flush.scheduler.interval.ms", MILLISECOND),
]);

resource_keys! {
    Topic;
    "cleanup.policy" List "delete", LIST_OF(&["compact", "delete"]), same("log.cleanup.policy"),
        "The retention policy for old records. `delete` removes segments that exceed the retention time or size. `compact` retains the latest record for each key and rejects records without a key. An empty list retains all records.";
    "compressed.batch.check" String "records", ONE_OF(&["records", "header"]), same("log.compressed.batch.check"),
        "How the broker validates a compressed batch that it stores unchanged. `records` decompresses the batch and validates every record, as for uncompressed batches. `header` skips decompression and trusts the producer for the data covered by the checksum. Records are always read when the topic is compacted or the batch is recompressed. Gracchus-specific.";
    "compression.gzip.level" Int "-1", between_or(1, 9, -1), same("compression.gzip.level"),
        "The compression level used when the broker compresses with gzip.";
    "compression.lz4.level" Int "9", between(1, 17), same("compression.lz4.level"), LATER;
    "compression.type" String "producer", ONE_OF(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), same("compression.type"),
        "The compression codec for stored batches. `producer` retains the codec chosen by the producer. For lz4 the broker always uses the fast compressor, as Apache Kafka does at the default compression.lz4.level; other levels are accepted but have no effect.";
    "compression.zstd.level" Int "3", between(-131_072, 22), same("compression.zstd.level"),
        "The compression level used when the broker compresses with zstd.";
    "confluent.key.schema.validation" Boolean "false", ANY, ALONE,
        "Whether to reject a record unless its key is null or references a schema registered under the subject TOPIC-key. Not in Apache Kafka; named as in Confluent Server.";
    "confluent.value.schema.validation" Boolean "false", ANY, ALONE,
        "Whether to reject a record unless its value is null or references a schema registered under the subject TOPIC-value. Not in Apache Kafka; named as in Confluent Server.";
    "delete.retention.ms" Long "86400000", at_least(0), same("log.cleaner.delete.retention.ms"),
        "How long tombstones are retained in a compacted topic after the records that they delete have been removed. A consumer that reads the log from the start within this time sees the deletions.";
    "durability" String "fsync", ONE_OF(&["fsync", "pagecache"]), same("log.durability"),
        "When a write with acks=all is acknowledged. `fsync` waits until the records are on stable storage. `pagecache` waits until they are in the operating system's page cache, as in Apache Kafka. Gracchus-specific.";
    "errors.deadletterqueue.group.enable" Boolean "false", ANY, ALONE,
        "Whether share groups may use this topic as a dead-letter queue.";
    "file.delete.delay.ms" Long "60000", at_least(0), same("log.segment.delete.delay.ms"),
        "The time to wait before the files of a deleted segment are removed from the file system.";
    "flush.messages" Long "9223372036854775807", at_least(1), same("log.flush.interval.messages"),
        "With `pagecache` durability, the number of unflushed records at which a partition is flushed to disk.";
    "flush.ms" Long "9223372036854775807", at_least(0), FLUSH,
        "With `pagecache` durability, the maximum time that a record stays unflushed before its partition is flushed to disk.";
    "follower.replication.throttled.replicas" List "", THROTTLED, ALONE,
        "The replicas whose replication is throttled on the follower side by follower.replication.throttled.rate: a list of `partition:broker`, or `*` for all.";
    "index.interval.bytes" Int "4096", at_least(0), same("log.index.interval.bytes"),
        "The approximate number of bytes of records between two index entries.";
    "internal.segment.bytes" Int NONE, ANY, ALONE,
        "For tests: a segment size that may be below the minimum of segment.bytes.";
    "leader.replication.throttled.replicas" List "", THROTTLED, ALONE,
        "The replicas whose replication is throttled on the leader side by leader.replication.throttled.rate: a list of `partition:broker`, or `*` for all.";
    "local.retention.bytes" Long "-2", at_least(-2), same("log.local.retention.bytes"),
        "With tiered storage, the maximum size of the local log before uploaded segments are deleted from it. -2 means retention.bytes, and -1 no limit.";
    "local.retention.ms" Long "-2", at_least(-2), same("log.local.retention.ms"),
        "With tiered storage, how long uploaded segments stay on local disks. -2 means retention.ms, and -1 no limit. In a compacted topic -2 means at most an hour, and no value exceeds max.compaction.lag.ms.";
    "max.compaction.lag.ms" Long "9223372036854775807", at_least(1), same("log.cleaner.max.compaction.lag.ms"),
        "The maximum time that a record remains uncompacted. After this time its log is compacted regardless of the dirty ratio.";
    "max.decompressed.message.bytes" Int "104857600", between(1, 2_147_483_639), same("max.decompressed.message.bytes"),
        "The maximum size, actual or declared, of one record in a compressed batch. The decompressed size of the whole batch is limited separately.";
    "max.message.bytes" Int "1048588", at_least(0), same("message.max.bytes"),
        "The maximum size of a record batch that a producer may send, after compression.";
    "message.timestamp.after.max.ms" Long "3600000", at_least(0), same("log.message.timestamp.after.max.ms"),
        "The maximum time by which a record's timestamp may be later than the broker's clock.";
    "message.timestamp.before.max.ms" Long "9223372036854775807", at_least(0), same("log.message.timestamp.before.max.ms"),
        "The maximum time by which a record's timestamp may be earlier than the broker's clock.";
    "message.timestamp.type" String "CreateTime", ONE_OF(&["CreateTime", "LogAppendTime"]), same("log.message.timestamp.type"),
        "Whether a record's timestamp is set by the producer (CreateTime) or by the broker (LogAppendTime).";
    "min.cleanable.dirty.ratio" Double "0.5", fraction(0.0, 1.0), same("log.cleaner.min.cleanable.ratio"),
        "The minimum ratio of uncompacted bytes to total bytes at which a log becomes eligible for compaction.";
    "min.compaction.lag.ms" Long "0", at_least(0), same("log.cleaner.min.compaction.lag.ms"),
        "The minimum time that a record remains uncompacted in a compacted topic.";
    "min.insync.replicas" Int "1", at_least(1), same("min.insync.replicas"),
        "The minimum number of in-sync replicas required for a write with acks=all to succeed.";
    "mirror.source" String "", ANY, ALONE,
        "The source cluster and topic of this mirror topic, whose offsets it preserves. Set by `gracchus mirror`. While it is set, writes from producers are rejected. Gracchus-specific.";
    "preallocate" Boolean "false", ANY, same("log.preallocate"),
        "Whether to preallocate disk space for a whole segment on the first append, provided that 10% of the disk remains free. The file size still reflects only the records written, and unused space is released when the segment is closed.";
    "remote.copy.lag.bytes" Long "-1", at_least(-1), same("log.remote.copy.lag.bytes"),
        "A closed segment is uploaded once this many bytes follow it, or after remote.copy.lag.ms. 0 means at once, and -1 local.retention.bytes.";
    "remote.copy.lag.ms" Long "0", at_least(-1), same("log.remote.copy.lag.ms"),
        "A closed segment is uploaded once its newest record is this old, or after remote.copy.lag.bytes. 0 means at once, and -1 local.retention.ms.";
    "remote.log.copy.disable" Boolean "false", ANY, ALONE,
        "Whether uploads stop. The remote segments stay readable until retention deletes them.";
    "remote.log.delete.on.disable" Boolean "false", ANY, ALONE,
        "Must be true to set remote.storage.enable=false, which deletes the remote segments.";
    "remote.storage.enable" Boolean "false", ANY, ALONE,
        "Whether closed segments are uploaded to the bucket in remote.log.storage.url, and read from there after local retention has deleted them.";
    "remote.unclean.recovery.wait" Boolean "true", ANY, ALONE,
        "Whether a leader that may lack committed records compares its log with the bucket before it serves. Set it to false to serve while the bucket is unreachable, at the risk that tiering stops for the partition. Gracchus-specific.";
    "remote.upload.interval.ms" Long "3600000", at_least(1), same("log.remote.upload.interval.ms"),
        "With tiered storage, the age at which the active segment is rolled so that it is uploaded. It bounds what a restore from the bucket lacks. Gracchus-specific.";
    "retention.bytes" Long "-1", ANY, same("log.retention.bytes"),
        "The maximum size of a partition's log before old segments are deleted. -1 means no limit.";
    "retention.ms" Long "604800000", at_least(-1), RETENTION,
        "How long records are retained before old segments are deleted. -1 means no limit.";
    "segment.bytes" Int "1073741824", at_least(1_048_576), same("log.segment.bytes"),
        "The maximum size of a log segment.";
    "segment.index.bytes" Int "10485760", at_least(4), same("log.index.size.max.bytes"),
        "The maximum size of a segment's index file. A new segment is rolled when the index is full.";
    "segment.jitter.ms" Long "0", at_least(0), ROLL_JITTER,
        "The maximum random jitter subtracted from segment.ms.";
    "segment.ms" Long "604800000", at_least(1), ROLL,
        "The maximum age of the active segment before a new one is rolled.";
    "unclean.leader.election.enable" Boolean "false", ANY, same("unclean.leader.election.enable"),
        "Whether a replica outside the ISR may be elected leader as a last resort, which can lose data.";
}

/// Every key of a topic, by name.
pub fn topic_keys() -> &'static [ConfigKey] {
    KEYS
}

/// The key of that name.
pub fn topic_key(name: &str) -> Option<&'static ConfigKey> {
    KEYS.iter().find(|key| key.name == name)
}

/// Checks the settings somebody wants to give a topic, each by itself and against each other.
///
/// # Errors
/// The first setting that is unknown or wrong; a null value is wrong.
pub fn validate_topic_configs<'a>(
    settings: impl IntoIterator<Item = (&'a str, Option<&'a str>)>,
) -> Result<(), ConfigError> {
    let mut all = Vec::new();
    for (name, text) in settings {
        let key = topic_key(name).ok_or_else(|| ConfigError::Unknown {
            what: "topic",
            name: name.to_owned(),
        })?;
        let text = text.ok_or_else(|| invalid(name, "null", "a value is required"))?;
        key.parse(text)?;
        all.push((name, text));
    }
    check_together(all)
}

/// The same for a topic of another cluster, whose remote data is in a format or a place that is not ours.
///
/// # Errors
/// The first setting that is unknown or wrong, or that enables tiered storage.
pub fn validate_foreign_topic_configs<'a>(
    settings: impl IntoIterator<Item = (&'a str, Option<&'a str>)>,
) -> Result<(), ConfigError> {
    let settings: Vec<_> = settings.into_iter().collect();
    let is_on = |text: &&str| text.trim().eq_ignore_ascii_case("true");
    match settings
        .iter()
        .find_map(|(name, text)| text.filter(is_on).filter(|_| *name == "remote.storage.enable"))
    {
        Some(text) => Err(invalid(
            "remote.storage.enable",
            text,
            "Apache Kafka and Gracchus cannot read each other's remote data",
        )),
        None => validate_topic_configs(settings),
    }
}

/// Checks all settings of a topic against each other; each by itself was looked at before.
///
/// # Errors
/// Two that contradict each other.
pub fn check_together<'a>(settings: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<(), ConfigError> {
    let mut lag = (0, i64::MAX);
    for (name, text) in settings {
        match (name, text.trim().parse()) {
            ("min.compaction.lag.ms", Ok(least)) => lag.0 = least,
            ("max.compaction.lag.ms", Ok(most)) => lag.1 = most,
            _ => {}
        }
    }
    if lag.0 <= lag.1 {
        return Ok(());
    }
    let expected = format!("it must not exceed max.compaction.lag.ms={}", lag.1);
    Err(invalid("min.compaction.lag.ms", &lag.0.to_string(), &expected))
}
