//! Logs: the defaults of topics, and upkeep.

use super::super::row::*;

broker_keys! {
    "auto.create.topics.enable" Boolean "true", ANY, ReadOnly,
        "Whether a topic is created automatically when a client requests metadata for it and it does not exist.";
    "compression.gzip.level" Int "-1", between_or(1, 9, -1), ClusterWide,
        "The compression level used when the broker compresses with gzip.";
    "compression.lz4.level" Int "9", between(1, 17), ClusterWide, LATER;
    "compression.type" String "producer", ONE_OF(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), ClusterWide,
        "The compression codec for stored batches. `producer` retains the codec chosen by the producer. For lz4 the broker always uses the fast compressor, as Apache Kafka does at the default compression.lz4.level; other levels are accepted but have no effect.";
    "compression.zstd.level" Int "3", between(-131_072, 22), ClusterWide,
        "The compression level used when the broker compresses with zstd.";
    "cordoned.log.dirs" List "", ANY, PerBroker,
        "A comma-separated list of log directories that receive no new replicas, or * for all.";
    "delete.topic.enable" Boolean "true", ANY, ReadOnly, "Whether topics can be deleted.";
    "log.cleaner.backoff.ms" Long "15000", at_least(0), ClusterWide,
        "The time that the log cleaner sleeps when no log is eligible for compaction.";
    "log.cleaner.dedupe.buffer.size" Long "134217728", ANY, ClusterWide,
        "The total memory for log deduplication across all cleaner threads, at 24 bytes per key. Keys that do not fit are compacted in a later pass. The memory is allocated only during compaction, and only as needed.";
    "log.cleaner.delete.retention.ms" Long "86400000", at_least(0), ClusterWide,
        "How long tombstones are retained in a compacted topic after the records that they delete have been removed. A consumer that reads the log from the start within this time sees the deletions.";
    "log.cleaner.enable" Boolean "true", ANY, ReadOnly,
        "Whether the log cleaner runs. If disabled, compacted topics, including `__consumer_offsets`, retain all records.";
    "log.cleaner.io.buffer.load.factor" Double "0.9", ANY, ClusterWide,
        "The maximum load factor of the deduplication buffer (log.cleaner.dedupe.buffer.size), from 0 to 1.";
    "log.cleaner.io.buffer.size" Int "524288", at_least(0), ClusterWide,
        "The total size of the I/O buffers across all cleaner threads.";
    "log.cleaner.io.max.bytes.per.second" Double "1.7976931348623157E308", ANY, ClusterWide,
        "The maximum combined read and write rate across all cleaner threads.";
    "log.cleaner.max.compaction.lag.ms" Long "9223372036854775807", at_least(1), ClusterWide,
        "The maximum time that a record remains uncompacted. After this time its log is compacted regardless of the dirty ratio.";
    "log.cleaner.min.cleanable.ratio" Double "0.5", fraction(0.0, 1.0), ClusterWide,
        "The minimum ratio of uncompacted bytes to total bytes at which a log becomes eligible for compaction.";
    "log.cleaner.min.compaction.lag.ms" Long "0", at_least(0), ClusterWide,
        "The minimum time that a record remains uncompacted in a compacted topic.";
    "log.cleaner.threads" Int "1", at_least(0), ClusterWide,
        "The number of log cleaner threads. 0 disables compaction.";
    "log.cleanup.policy" List "delete", LIST_OF(&["compact", "delete"]), ClusterWide,
        "The default retention policy for old records. `delete` removes segments that exceed the retention time or size. `compact` retains the latest record for each key and rejects records without a key.";
    "log.compressed.batch.check" String "records", ONE_OF(&["records", "header"]), ClusterWide,
        "How the broker validates a compressed batch that it stores unchanged. `records` decompresses the batch and validates every record, as for uncompressed batches. `header` skips decompression and trusts the producer for the data covered by the checksum. Records are always read when the topic is compacted or the batch is recompressed. Gracchus-specific.";
    "log.dir" List "/tmp/kafka-logs", ANY, ReadOnly, "The log directory, used if log.dirs is not set.";
    "log.dir.hang.timeout.ms" Long "10000", at_least(0), ReadOnly,
        "A log directory counts as hung when a small test write is not flushed within this time, or a flush of records takes twice as long. The broker then takes the directory offline. If it is the metadata directory or the last online one, the broker instead resigns its leaderships and leaves the ISRs until the disk responds. Applies only while the broker shares an ISR with another broker. 0 disables the check. Gracchus-specific.";
    "log.dir.rebuild.delay.ms" Long "-1", at_least(-1), ClusterWide,
        "How long a log directory must be offline before its replicas are rebuilt from their leaders in the remaining directories. With -1 they stay offline until the directory recovers. Gracchus-specific.";
    "log.dir.retry.backoff.ms" Long "5000", at_least(1), ReadOnly,
        "The time to wait before retrying a failed log directory. The backoff grows to 8 times this value while retries fail, and to 256 times for a directory that fails repeatedly. Gracchus-specific.";
    "log.dirs" List NONE, ANY, ReadOnly,
        "A comma-separated list of the directories in which partition logs are stored.";
    "log.durability" String "fsync", ONE_OF(&["fsync", "pagecache"]), ReadOnly,
        "When a write with acks=all is acknowledged. `fsync` waits until the records are on stable storage. `pagecache` waits until they are in the operating system's page cache, as in Apache Kafka. Gracchus-specific.";
    "log.flush.interval.messages" Long "9223372036854775807", at_least(1), ClusterWide,
        "With `pagecache` durability, the number of unflushed records at which a partition is flushed to disk.";
    "log.flush.interval.ms" Long NONE, ANY, ClusterWide,
        "With `pagecache` durability, the maximum time that a record stays unflushed before its partition is flushed to disk. If unset, log.flush.scheduler.interval.ms is used.";
    "log.flush.offset.checkpoint.interval.ms" Int "60000", at_least(0), ReadOnly,
        "The interval at which log recovery points are checkpointed to disk.";
    "log.flush.scheduler.interval.ms" Long "9223372036854775807", ANY, ReadOnly,
        "The flush interval used if log.flush.interval.ms is not set. The broker checks for logs that are due every second.";
    "log.flush.start.offset.checkpoint.interval.ms" Int "60000", at_least(0), ReadOnly,
        "The interval at which log start offsets are checkpointed to disk.";
    "log.index.interval.bytes" Int "4096", at_least(0), ClusterWide,
        "The approximate number of bytes of records between two index entries.";
    "log.index.size.max.bytes" Int "10485760", at_least(4), ClusterWide,
        "The maximum size of a segment's index file. A new segment is rolled when the index is full.";
    "log.message.timestamp.after.max.ms" Long "3600000", at_least(0), ClusterWide,
        "The maximum time by which a record's timestamp may be later than the broker's clock.";
    "log.message.timestamp.before.max.ms" Long "9223372036854775807", at_least(0), ClusterWide,
        "The maximum time by which a record's timestamp may be earlier than the broker's clock.";
    "log.message.timestamp.type" String "CreateTime", ONE_OF(&["CreateTime", "LogAppendTime"]), ClusterWide,
        "Whether a record's timestamp is set by the producer (CreateTime) or by the broker (LogAppendTime).";
    "log.preallocate" Boolean "false", ANY, ClusterWide,
        "Whether to preallocate disk space for a whole segment on the first append, provided that 10% of the disk remains free. The file size still reflects only the records written, and unused space is released when the segment is closed.";
    "log.retention.bytes" Long "-1", ANY, ClusterWide,
        "The maximum size of a partition's log before old segments are deleted. -1 means no limit.";
    "log.retention.check.interval.ms" Long "300000", at_least(1), ReadOnly,
        "The interval at which the broker checks for segments that are eligible for deletion.";
    "log.retention.hours" Int "168", between_or(1, i64::MAX, -1), ReadOnly,
        "How long records are retained, in hours.";
    "log.retention.minutes" Int NONE, between_or(1, i64::MAX, -1), ReadOnly,
        "How long records are retained, in minutes. If unset, log.retention.hours is used.";
    "log.retention.ms" Long NONE, between_or(1, i64::MAX, -1), ClusterWide,
        "How long records are retained, in milliseconds. If unset, log.retention.minutes is used. -1 means no limit.";
    "log.roll.hours" Int "168", at_least(1), ReadOnly,
        "The maximum age of the active segment before a new one is rolled, in hours.";
    "log.roll.jitter.hours" Int "0", at_least(0), ReadOnly,
        "The maximum random jitter subtracted from the segment roll time, in hours.";
    "log.roll.jitter.ms" Long NONE, at_least(0), ClusterWide,
        "The maximum random jitter subtracted from log.roll.ms. If unset, log.roll.jitter.hours is used.";
    "log.roll.ms" Long NONE, at_least(1), ClusterWide,
        "The maximum age of the active segment before a new one is rolled, in milliseconds. If unset, log.roll.hours is used.";
    "log.scrubber.interval.ms" Long "86400000", at_least(100), ClusterWide,
        "The minimum time between the starts of two scrubber passes over a log directory. The first pass starts this long after startup, or after 10 minutes if that is sooner. Gracchus-specific.";
    "log.scrubber.io.max.bytes.per.second" Long "4194304", at_least(0), ClusterWide,
        "The maximum rate per log directory at which the scrubber reads closed segments to detect corruption. 0 disables the passes; corruption that blocks a reader is still repaired. Gracchus-specific.";
    "log.segment.bytes" Int "1073741824", at_least(1_048_576), ClusterWide,
        "The maximum size of a log segment.";
    "log.segment.delete.delay.ms" Long "60000", at_least(0), ClusterWide,
        "The time to wait before the files of a deleted segment are removed from the file system.";
    "max.decompressed.message.bytes" Int "104857600", between(1, 2_147_483_639), ClusterWide,
        "The maximum size, actual or declared, of one record in a compressed batch. The decompressed size of the whole batch is limited separately.";
    "max.partitions" Int "200000", at_least(1), ReadOnly,
        "The maximum number of partitions in the cluster. Requests that would exceed it fail with POLICY_VIOLATION. Gracchus-specific; named as in KIP-578.";
    "message.max.bytes" Int "1048588", at_least(0), ClusterWide,
        "The maximum size of a record batch that a producer may send, after compression.";
    "num.partitions" Int "1", at_least(1), ReadOnly,
        "The default number of partitions for a new topic.";
    "num.recovery.threads.per.data.dir" Int "2", at_least(1), ClusterWide,
        "The number of threads per log directory that load logs at startup and close them at shutdown.";
    "num.replica.alter.log.dirs.threads" Int NONE, ANY, ReadOnly,
        "The maximum number of replicas moved between log directories concurrently. Defaults to the number of log directories.";
}
