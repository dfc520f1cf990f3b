//! Logs: the defaults of topics, and upkeep.

use super::super::row::*;

broker_keys! {
    "auto.create.topics.enable" Boolean "true", ANY, ReadOnly,
        "Whether asking for a topic that does not exist makes it.";
    "compression.gzip.level" Int "-1", between_or(1, 9, -1), ClusterWide,
        "The level when the broker compresses with gzip.";
    "compression.lz4.level" Int "9", between(1, 17), ClusterWide, LATER;
    "compression.type" String "producer", ONE_OF(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), ClusterWide,
        "The codec batches are stored with: producer keeps what was sent. Where the broker compresses with lz4 it uses the fast compressor, as Apache Kafka does at the default of compression.lz4.level; other levels are accepted and change nothing.";
    "compression.zstd.level" Int "3", between(-131_072, 22), ClusterWide,
        "The level when the broker compresses with zstd.";
    "cordoned.log.dirs" List "", ANY, PerBroker,
        "Data directories that take no new partitions, separated by commas; * means all of them.";
    "delete.topic.enable" Boolean "true", ANY, ReadOnly, "Whether topics can be deleted.";
    "log.cleaner.backoff.ms" Long "15000", at_least(0), ClusterWide,
        "How long the cleaners wait when no log is worth compacting.";
    "log.cleaner.dedupe.buffer.size" Long "134217728", ANY, ClusterWide,
        "The memory in which compaction notes the newest record of each key, 24 bytes a key, over all threads: what does not fit waits for the next time. Taken only while a log is compacted, and no more than it needs.";
    "log.cleaner.delete.retention.ms" Long "86400000", at_least(0), ClusterWide,
        "How long compaction leaves a record without a value, once what it deletes is gone: a consumer that reads from the start within this time hears of the deletion.";
    "log.cleaner.enable" Boolean "true", ANY, ReadOnly,
        "Whether compacted topics are compacted. Without it they keep everything, committed offsets included.";
    "log.cleaner.io.buffer.load.factor" Double "0.9", ANY, ClusterWide,
        "How full the memory of log.cleaner.dedupe.buffer.size may be, from 0 to 1.";
    "log.cleaner.io.buffer.size" Int "524288", at_least(0), ClusterWide,
        "How much of a log compaction reads and writes at a time, over all threads.";
    "log.cleaner.io.max.bytes.per.second" Double "1.7976931348623157E308", ANY, ClusterWide,
        "How much compaction reads and writes in a second at most, over all threads.";
    "log.cleaner.max.compaction.lag.ms" Long "9223372036854775807", at_least(1), ClusterWide,
        "The longest that a record waits to be compacted: after that its log is compacted whatever its dirty ratio.";
    "log.cleaner.min.cleanable.ratio" Double "0.5", fraction(0.0, 1.0), ClusterWide,
        "A log is compacted once this part of its bytes is new.";
    "log.cleaner.min.compaction.lag.ms" Long "0", at_least(0), ClusterWide,
        "Records younger than this are not compacted.";
    "log.cleaner.threads" Int "1", at_least(0), ClusterWide,
        "Threads that compact logs; none with 0.";
    "log.cleanup.policy" List "delete", LIST_OF(&["compact", "delete"]), ClusterWide,
        "What happens to old records: delete removes segments past their retention. compact keeps the newest record of each key, and refuses records without one.";
    "log.compressed.batch.check" String "records", ONE_OF(&["records", "header"]), ClusterWide,
        "How much of a compressed batch is checked before it is stored as it came: records decompresses it and looks at every record, as is always done with uncompressed ones; header trusts the producer for what the checksum covers, and costs no decompression. What needs the records, a compacted topic or another codec, reads them all the same. Gracchus's own.";
    "log.dir" List "/tmp/kafka-logs", ANY, ReadOnly, "The data directory, when log.dirs is unset.";
    "log.dir.hang.timeout.ms" Long "10000", at_least(0), ReadOnly,
        "A log directory counts as hung when a small test write is not synced within this time, or a sync of records takes twice as long. The broker then takes it offline; for the metadata directory or the last one, it gives up its leaderships and leaves the ISRs until the disk responds. Applies only while the broker shares an ISR with another. 0 turns the check off. Gracchus's own.";
    "log.dir.rebuild.delay.ms" Long "-1", at_least(-1), ClusterWide,
        "Once a log directory has been out of use for this long, its replicas are copied from their leaders into the other directories; with -1 they wait for it. Gracchus's own.";
    "log.dir.retry.backoff.ms" Long "5000", at_least(1), ReadOnly,
        "The pause before a log directory that has failed is tried again. It grows to 8 times as much while that fails, and to 256 times for a directory that fails again and again. Gracchus's own.";
    "log.dirs" List NONE, ANY, ReadOnly, "The data directories, separated by commas.";
    "log.durability" String "fsync", ONE_OF(&["fsync", "pagecache"]), ReadOnly,
        "What acks=all waits for: fsync means on stable storage, pagecache means handed to the operating system, as in Apache Kafka. Gracchus's own.";
    "log.flush.interval.messages" Long "9223372036854775807", at_least(1), ClusterWide,
        "In pagecache durability, a partition is synced once this many records are unsynced.";
    "log.flush.interval.ms" Long NONE, ANY, ClusterWide,
        "In pagecache durability, a partition is synced once its oldest unsynced record has this age; log.flush.scheduler.interval.ms when unset.";
    "log.flush.offset.checkpoint.interval.ms" Int "60000", at_least(0), ReadOnly,
        "How often the recovery points are written down.";
    "log.flush.scheduler.interval.ms" Long "9223372036854775807", ANY, ReadOnly,
        "The time of log.flush.interval.ms when that is unset; what is due is looked for every second.";
    "log.flush.start.offset.checkpoint.interval.ms" Int "60000", at_least(0), ReadOnly,
        "How often the log start offsets are written down.";
    "log.index.interval.bytes" Int "4096", at_least(0), ClusterWide,
        "One index entry is written for about this many bytes of records.";
    "log.index.size.max.bytes" Int "10485760", at_least(4), ClusterWide,
        "The largest size of an index file; a full index closes its segment.";
    "log.message.timestamp.after.max.ms" Long "3600000", at_least(0), ClusterWide,
        "How far a record's time may lie after the broker's.";
    "log.message.timestamp.before.max.ms" Long "9223372036854775807", at_least(0), ClusterWide,
        "How far a record's time may lie before the broker's.";
    "log.message.timestamp.type" String "CreateTime", ONE_OF(&["CreateTime", "LogAppendTime"]), ClusterWide,
        "Whether records keep the producer's time (CreateTime) or get the broker's (LogAppendTime).";
    "log.preallocate" Boolean "false", ANY, ClusterWide,
        "Whether room for a whole segment is reserved on the disk when it is first appended to, as long as a tenth of the disk stays free. The file keeps the length of its records; what is not used is given back when it is closed.";
    "log.retention.bytes" Long "-1", ANY, ClusterWide,
        "How many bytes of a partition are kept; -1 sets no limit.";
    "log.retention.check.interval.ms" Long "300000", at_least(1), ReadOnly,
        "How often segments past their retention are looked for.";
    "log.retention.hours" Int "168", between_or(1, i64::MAX, -1), ReadOnly, "How long records are kept, in hours.";
    "log.retention.minutes" Int NONE, between_or(1, i64::MAX, -1), ReadOnly,
        "How long records are kept, in minutes; log.retention.hours when unset.";
    "log.retention.ms" Long NONE, between_or(1, i64::MAX, -1), ClusterWide,
        "How long records are kept, in milliseconds; log.retention.minutes when unset; -1 keeps them for ever.";
    "log.roll.hours" Int "168", at_least(1), ReadOnly, "The age at which a segment is closed, in hours.";
    "log.roll.jitter.hours" Int "0", at_least(0), ReadOnly,
        "At most this much is taken off the age at which a segment is closed, at random, in hours.";
    "log.roll.jitter.ms" Long NONE, at_least(0), ClusterWide,
        "At most this much is taken off log.roll.ms, at random; log.roll.jitter.hours when unset.";
    "log.roll.ms" Long NONE, at_least(1), ClusterWide,
        "The age at which a segment is closed, in milliseconds; log.roll.hours when unset.";
    "log.scrubber.interval.ms" Long "86400000", at_least(100), ClusterWide,
        "The least time from the beginning of one pass of the scrubber over a log directory to that of the next. The first begins this long after the start, ten minutes at most. Gracchus's own.";
    "log.scrubber.io.max.bytes.per.second" Long "4194304", at_least(0), ClusterWide,
        "How much of each log directory the scrubber reads in a second at most, to find damage in sealed segments. 0 switches its passes off; damage that stops a reader is still repaired. Gracchus's own.";
    "log.segment.bytes" Int "1073741824", at_least(1_048_576), ClusterWide, "The largest size of a segment.";
    "log.segment.delete.delay.ms" Long "60000", at_least(0), ClusterWide,
        "How long the files of a deleted segment stay before they are removed.";
    "max.decompressed.message.bytes" Int "104857600", between(1, 2_147_483_639), ClusterWide,
        "The most bytes that a record in a compressed batch may have, or say it has. What one batch unpacks to has a bound of its own.";
    "max.partitions" Int "200000", at_least(1), ReadOnly,
        "The most partitions the cluster takes; more are refused with POLICY_VIOLATION. Gracchus's own, named as in KIP-578.";
    "message.max.bytes" Int "1048588", at_least(0), ClusterWide,
        "The largest batch of records a producer may send, after compression.";
    "num.partitions" Int "1", at_least(1), ReadOnly,
        "The partitions of a topic that is made without a number.";
    "num.recovery.threads.per.data.dir" Int "2", at_least(1), ClusterWide,
        "Threads per data directory that open logs at the start and close them at the stop.";
    "num.replica.alter.log.dirs.threads" Int NONE, ANY, ReadOnly,
        "How many replicas are copied between log directories at a time; unset, as many as there are directories.";
}
