//! The workloads. A row runs 3 s or more at the ceiling where brokers are ranked by it, and leaves about 1 GB at most.

use anyhow::Result;

use super::Bench;
use super::coordinated::{self, Coordinated};
use super::java::{Throughput, Tool};
use super::ledger::Figures;
use super::session::Session;
use super::subject::Subject;
use super::{cluster, compare, disk, failover, large, mixed, replicas, solo, tls};

/// A workload.
pub(super) struct Row {
    pub(super) name: &'static str,
    /// What it does, in the words of the report.
    pub(super) title: &'static str,
    pub(super) work: Work,
    /// Who takes it.
    who: &'static [Subject],
}

/// How a row is measured.
#[derive(Clone, Copy)]
pub(super) enum Work {
    Produce(Produce),
    Latency(Latency),
    Java(Tool),
    Coordinated(Coordinated),
    /// Something of several loads, on a broker that other rows use too.
    Mixed(fn(&Session<'_>) -> Result<Figures>),
    /// The work of another row on three nodes, with three replicas and a third of the records.
    OnThree(&'static str),
    /// Something that starts brokers of its own.
    Solo(fn(&Bench, Subject) -> Result<Figures>),
}

impl Work {
    /// What is done, on however many nodes.
    pub(super) fn on_each_node(self) -> Work {
        match self {
            Work::OnThree(name) => ROWS
                .iter()
                .find(|row| row.name == name)
                .map_or(self, |row| row.work),
            work => work,
        }
    }
}

/// Producing by librdkafka, and reading it back.
#[derive(Clone, Copy)]
pub(super) struct Produce {
    pub(super) partitions: u32,
    pub(super) records: u64,
    pub(super) size: u64,
    /// Settings of the producer.
    pub(super) settings: &'static [&'static str],
    /// Settings of the topic.
    pub(super) topic: &'static [&'static str],
    pub(super) keys: Option<u64>,
    /// Records a second; flat out without it.
    pub(super) rate: Option<u64>,
    pub(super) then_consume: bool,
}

/// Acknowledgement and arrival at a rate, on one partition.
#[derive(Clone, Copy)]
pub(super) struct Latency {
    pub(super) records: u64,
    pub(super) rate: u64,
    pub(super) size: u64,
}

pub(super) const ALL_BATCH_64K: &[&str] = &["acks=all", "linger.ms=5", "batch.size=65536"];
pub(super) const ALL_BATCH_16K: &[&str] = &["acks=all", "linger.ms=5", "batch.size=16384"];

/// The start of every producing row.
const PRODUCE: Produce = Produce {
    partitions: 4,
    records: 6_000_000,
    size: 200,
    settings: ALL_BATCH_64K,
    topic: &[],
    keys: None,
    rate: None,
    then_consume: false,
};

const LZ4: Produce = Produce {
    records: 1_200_000,
    size: 1024,
    settings: &[
        "acks=all",
        "linger.ms=5",
        "batch.size=65536",
        "compression.codec=lz4",
    ],
    ..PRODUCE
};
const ZSTD: Produce = Produce {
    settings: &[
        "acks=all",
        "linger.ms=5",
        "batch.size=65536",
        "compression.codec=zstd",
    ],
    ..LZ4
};
/// Compressed records are not looked into.
const BY_HEADER: &[&str] = &["compressed.batch.check=header"];

/// What three nodes take.
pub(super) const CLUSTER_PRODUCE: Produce = Produce {
    partitions: 6,
    records: 3_000_000,
    ..PRODUCE
};

const EVERYONE: &[Subject] = &[
    Subject::GracchusDurable,
    Subject::GracchusPagecache,
    Subject::Ceiling,
    Subject::CeilingDurable,
    Subject::Kafka,
    Subject::Tansu,
];
const EVERYONE_AND_FLUSH: &[Subject] = &Subject::ALL;
const OURS_AND_KAFKA: &[Subject] = &[
    Subject::GracchusDurable,
    Subject::GracchusPagecache,
    Subject::Kafka,
];
const DURABLE_AND_KAFKA: &[Subject] = &[Subject::GracchusDurable, Subject::Kafka];
const DURABLE_AND_BOTH_KAFKAS: &[Subject] = &[Subject::GracchusDurable, Subject::Kafka, Subject::KafkaFlush];
const OURS: &[Subject] = &[Subject::GracchusDurable, Subject::GracchusPagecache];
const THOSE_WITH_FILES: &[Subject] = &[
    Subject::GracchusDurable,
    Subject::GracchusPagecache,
    Subject::Ceiling,
    Subject::CeilingDurable,
    Subject::Kafka,
];

pub(super) const ROWS: &[Row] = &[
    Row {
        name: "java-defaults",
        title: "Java's producer with its defaults: 200 B, idempotent, batches of 16 KiB, 4 partitions",
        work: Work::Java(Tool::Defaults { records: 3_000_000 }),
        who: OURS_AND_KAFKA,
    },
    Row {
        name: "produce-idempotent",
        title: "1 KiB, idempotent, batches of 64 KiB, 4 partitions",
        work: Work::Produce(Produce {
            records: 600_000,
            size: 1024,
            settings: &["enable.idempotence=true", "linger.ms=5", "batch.size=65536"],
            ..PRODUCE
        }),
        who: OURS_AND_KAFKA,
    },
    Row {
        name: "produce-one-record",
        title: "200 B, idempotent, one record per request, 4 partitions",
        work: Work::Produce(Produce {
            records: 40_000,
            settings: &["enable.idempotence=true", "linger.ms=0", "batch.num.messages=1"],
            ..PRODUCE
        }),
        who: OURS_AND_KAFKA,
    },
    Row {
        name: "produce-200-acks1",
        title: "200 B, acks=1, batches of 64 KiB, 4 partitions; then read from the page cache",
        work: Work::Produce(Produce {
            settings: &["acks=1", "linger.ms=5", "batch.size=65536"],
            then_consume: true,
            ..PRODUCE
        }),
        who: EVERYONE,
    },
    Row {
        name: "produce-200-all",
        title: "200 B, acks=all, batches of 64 KiB, 4 partitions",
        work: Work::Produce(PRODUCE),
        who: EVERYONE_AND_FLUSH,
    },
    Row {
        name: "produce-1k-all",
        title: "1 KiB, acks=all, batches of 64 KiB, 4 partitions; then read back",
        work: Work::Produce(Produce {
            records: 1_200_000,
            size: 1024,
            then_consume: true,
            ..PRODUCE
        }),
        who: EVERYONE_AND_FLUSH,
    },
    Row {
        name: "produce-seed-16k",
        title: "200 B, acks=-1, batches of 16 KiB, no linger, one partition",
        work: Work::Produce(Produce {
            partitions: 1,
            records: 3_500_000,
            settings: &["acks=-1", "linger.ms=0", "batch.size=16384"],
            ..PRODUCE
        }),
        who: EVERYONE,
    },
    Row {
        name: "produce-seed-500k",
        title: "the same with 500,000 records: a smoke test, too short to rank by",
        work: Work::Produce(Produce {
            partitions: 1,
            records: 500_000,
            settings: &["acks=-1", "linger.ms=0", "batch.size=16384"],
            ..PRODUCE
        }),
        who: EVERYONE,
    },
    Row {
        name: "produce-keyed-100",
        title: "200 B, 100,000 keys, 100 partitions, acks=all, batches of 16 KiB at most",
        work: Work::Produce(Produce {
            partitions: 100,
            records: 2_500_000,
            keys: Some(100_000),
            settings: ALL_BATCH_16K,
            ..PRODUCE
        }),
        who: EVERYONE,
    },
    Row {
        name: "produce-keyed-100-50k",
        title: "the same without linger, at 50,000 records/s for 10 s",
        work: Work::Produce(Produce {
            partitions: 100,
            records: 500_000,
            keys: Some(100_000),
            settings: &["acks=all", "linger.ms=0", "batch.size=16384"],
            rate: Some(50_000),
            ..PRODUCE
        }),
        who: EVERYONE,
    },
    Row {
        name: "produce-keyed-1000",
        title: "200 B, 100,000 keys, 1,000 partitions, acks=all, linger of 5 ms: small batches for many partitions",
        work: Work::Produce(Produce {
            partitions: 1_000,
            records: 1_000_000,
            keys: Some(100_000),
            settings: ALL_BATCH_16K,
            ..PRODUCE
        }),
        who: EVERYONE,
    },
    Row {
        name: "produce-1k-lz4",
        title: "1 KiB of words, acks=all, lz4 by the client",
        work: Work::Produce(LZ4),
        who: EVERYONE,
    },
    Row {
        name: "produce-1k-lz4-header",
        title: "the same, the topic with compressed.batch.check=header: stored as it came, by header and CRC32C",
        work: Work::Produce(Produce {
            topic: BY_HEADER,
            ..LZ4
        }),
        who: OURS,
    },
    Row {
        name: "produce-1k-zstd",
        title: "1 KiB of words, acks=all, zstd by the client",
        work: Work::Produce(ZSTD),
        who: EVERYONE,
    },
    Row {
        name: "produce-1k-zstd-header",
        title: "the same, the topic with compressed.batch.check=header: stored as it came, by header and CRC32C",
        work: Work::Produce(Produce {
            topic: BY_HEADER,
            ..ZSTD
        }),
        who: OURS,
    },
    Row {
        name: "produce-6g",
        title: "6 GB of 1 KiB, acks=all, batches of 256 KiB, 4 partitions",
        work: Work::Produce(Produce {
            records: 6_000_000,
            size: 1024,
            settings: &["acks=all", "linger.ms=5", "batch.size=262144"],
            ..PRODUCE
        }),
        who: OURS_AND_KAFKA,
    },
    Row {
        name: "latency-1000",
        title: "200 B at 1,000 records/s, acks=all, no linger, one partition; open loop",
        work: Work::Latency(Latency {
            records: 5_000,
            rate: 1_000,
            size: 200,
        }),
        who: EVERYONE,
    },
    Row {
        name: "java-1k",
        title: "ProducerPerformance and ConsumerPerformance: 1,000 B, acks=all, batches of 64 KiB, one partition",
        work: Work::Java(Tool::Throughput(Throughput {
            records: 1_000_000,
            size: 1_000,
            producer: ALL_BATCH_64K,
            consumer: &[],
        })),
        who: EVERYONE,
    },
    Row {
        name: "java-seed",
        title: "ProducerPerformance: 500,000 of 200 B, acks=-1; ConsumerPerformance with a fetch size of 2,000",
        work: Work::Java(Tool::Throughput(Throughput {
            records: 500_000,
            size: 200,
            producer: &["acks=-1"],
            consumer: &["--fetch-size", "2000"],
        })),
        who: EVERYONE,
    },
    Row {
        name: "java-end-to-end",
        title: "EndToEndLatency: 200 B, acks=all, each record awaited before the next",
        work: Work::Java(Tool::EndToEnd {
            records: 5_000,
            size: 200,
        }),
        who: EVERYONE,
    },
    Row {
        name: "crowd",
        title: "50 producers of 1 MB/s and 1,000 idle connections, against 4 producers of the same sum",
        work: Work::Mixed(mixed::crowd),
        who: EVERYONE,
    },
    Row {
        name: "backlog",
        title: "2 GB drained from the page cache while 100 MB/s are produced",
        work: Work::Mixed(mixed::warm_backlog),
        who: EVERYONE,
    },
    Row {
        name: "backlog-cold",
        title: "2 GB drained from disk while 100 MB/s are produced",
        work: Work::Mixed(mixed::cold_backlog),
        who: THOSE_WITH_FILES,
    },
    Row {
        name: "tail-1",
        title: "one consumer reads 1 KiB records while they are produced",
        work: Work::Mixed(|session| mixed::tail(session, 1, 600_000)),
        who: OURS_AND_KAFKA,
    },
    Row {
        name: "tail-10",
        title: "the same with ten consumers, each of which reads every record",
        work: Work::Mixed(|session| mixed::tail(session, 10, 150_000)),
        who: OURS_AND_KAFKA,
    },
    Row {
        name: "consume-cold",
        title: "one consumer reads 1 GB from disk",
        work: Work::Mixed(mixed::consume_cold),
        who: OURS_AND_KAFKA,
    },
    Row {
        name: "slow-consumers",
        title: "50 consumers that ask for 600 MB again and again and never drain their socket: the most memory within 5 s, and how much of it is beyond 64 KiB for each",
        work: Work::Mixed(mixed::slow_consumers),
        who: EVERYONE,
    },
    Row {
        name: "transactions-10ms",
        title: "100 producers on 4 partitions, each of which writes 10 records of 200 B, commits 10 ms after it began, and begins again: 10,000 transactions a second at most. They are light ones, a connection each that sends what Java's producer sends; a commit is timed from when it was due. 6 s after 6 s of warm-up",
        work: Work::Coordinated(Coordinated {
            work: "transactions",
            partitions: 4,
            numbers: &["100", "10", "12"],
        }),
        who: DURABLE_AND_BOTH_KAFKAS,
    },
    Row {
        name: "transactions-100ms",
        title: "the same with 1,000 producers that commit after 100 ms; 4 s after 4 s",
        work: Work::Coordinated(Coordinated {
            work: "transactions",
            partitions: 4,
            numbers: &["1000", "100", "8"],
        }),
        who: DURABLE_AND_BOTH_KAFKAS,
    },
    Row {
        name: "transactions-java-10ms",
        title: "one of Java's producers writes records of 1,000 B to 4 partitions as fast as it can, in batches of 64 KiB, and commits 10 ms after it began: 100 transactions a second at most. 4 s after 4 s of warm-up",
        work: Work::Coordinated(Coordinated {
            work: "producer",
            partitions: 4,
            numbers: &["10", "8"],
        }),
        who: DURABLE_AND_BOTH_KAFKAS,
    },
    Row {
        name: "transactions-java-100ms",
        title: "the same with commits after 100 ms: 10 a second at most",
        work: Work::Coordinated(Coordinated {
            work: "producer",
            partitions: 4,
            numbers: &["100", "8"],
        }),
        who: DURABLE_AND_BOTH_KAFKAS,
    },
    Row {
        name: "group-classic",
        title: "500 members of a classic group on 500 partitions join one every 2 ms; then one falls silent. They are light ones, a connection each that asks what Java's consumer asks and fetches nothing: heartbeats every 3 s, sessions of 10 s, no initial delay. Stable is one generation, and one owner for each partition; counted from when the last member asked to join, and from when the silent one's session ran out. Members hear of a rebalance at their next heartbeat: what comes after the last rejoin is the broker's part",
        work: Work::Coordinated(Coordinated {
            work: "classic",
            partitions: 500,
            numbers: &["500"],
        }),
        who: DURABLE_AND_KAFKA,
    },
    Row {
        name: "group-consumer",
        title: "the same with the consumer protocol, heartbeats when the broker says (5 s by default) and assignments at most once a second. Assigned is when each partition is with the owner that keeps it, stable when all members have heard of the newest epoch as well",
        work: Work::Coordinated(Coordinated {
            work: "consumer",
            partitions: 500,
            numbers: &["500"],
        }),
        who: DURABLE_AND_KAFKA,
    },
    Row {
        name: "share",
        title: "four of Java's share consumers, with their defaults, work off 4 partitions of 200 B records from the page cache; a record counts when the broker has confirmed its acceptance. Up to 6 s after as much warm-up",
        work: Work::Mixed(coordinated::share),
        who: DURABLE_AND_BOTH_KAFKAS,
    },
    Row {
        name: "cluster-64k",
        title: "three nodes: 200 B, acks=all, three copies, batches of 64 KiB, 6 partitions",
        work: Work::Solo(cluster::produce_64k),
        who: THOSE_WITH_FILES,
    },
    Row {
        name: "cluster-16k",
        title: "the same with batches of 16 KiB",
        work: Work::Solo(cluster::produce_16k),
        who: THOSE_WITH_FILES,
    },
    on_three("three-java-defaults", "java-defaults"),
    on_three("three-idempotent", "produce-idempotent"),
    on_three("three-one-record", "produce-one-record"),
    on_three("three-200-all", "produce-200-all"),
    on_three("three-1k-all", "produce-1k-all"),
    on_three("three-seed-16k", "produce-seed-16k"),
    on_three("three-keyed-100", "produce-keyed-100"),
    on_three("three-6g", "produce-6g"),
    Row {
        name: "failover",
        title: "three nodes with default settings, 6 partitions, 600 records/s from an idempotent producer: the longest wait for an acknowledgement when a node is killed. Every third kill hits the active controller",
        work: Work::Solo(failover::kills),
        who: DURABLE_AND_KAFKA,
    },
    Row {
        name: "disk",
        title: "no broker: direct writes of 1 MiB and of 16 KiB to one file, each followed by fdatasync",
        work: Work::Solo(disk::direct_writes),
        who: &[Subject::GracchusDurable],
    },
    Row {
        name: "tls",
        title: "over TLS: 800 MB in records of 8,000 B, acks=all, batches of 64 KiB, 4 partitions; then read from the page cache. By confluent-kafka for Python, after the same as warm-up, twice for Apache Kafka",
        work: Work::Solo(tls::produce_and_consume),
        who: OURS_AND_KAFKA,
    },
    Row {
        name: "memory",
        title: "resident memory: idle, and after 1 GB was produced and read",
        work: Work::Solo(solo::memory),
        who: EVERYONE,
    },
    Row {
        name: "start",
        title: "from exec to the first answer to ApiVersions: with no topic, and with 1,000 partitions, after a clean stop",
        work: Work::Solo(solo::start),
        who: OURS_AND_KAFKA,
    },
    Row {
        name: "idle",
        title: "5,000 open connections and 1,000 partitions, nothing asked for a minute",
        work: Work::Solo(solo::idle),
        who: OURS_AND_KAFKA,
    },
    Row {
        name: "retention",
        title: "50 MB/s for 5 minutes into a topic at its limit; after against before",
        work: Work::Solo(solo::retention),
        who: OURS_AND_KAFKA,
    },
    Row {
        name: "compaction",
        title: "the same files for each broker, records of 1 KiB, each key four times, compacted while 5 MB/s are produced to another topic; its CPU is without what that took before",
        work: Work::Solo(large::compaction),
        who: OURS_AND_KAFKA,
    },
    Row {
        name: "start-10000",
        title: "10,000 partitions, from exec to the first answer: after a clean stop, and after kill -9 with small logs, with large ones in their newest segments, and with those closed",
        work: Work::Solo(large::start),
        who: &[Subject::GracchusDurable],
    },
    Row {
        name: "start-100000",
        title: "100,000 partitions with records under a limit of 20,000 open files, from exec to the first response: the median of three starts after a clean shutdown, and of three after kill -9",
        work: Work::Solo(large::start_many),
        who: &[Subject::GracchusDurable],
    },
    Row {
        name: "replicas-30000",
        title: "three nodes that are not warmed up, with 10,000 partitions of three replicas, all led by one node: until they are made and each has a record; memory and CPU of the three together while idle; until the others serve all after that node is told to stop, and after it is killed, counted from the earliest moment at which its session can end, which is up to 500 ms too much; from the start of all three until all is in sync",
        work: Work::Solo(replicas::many),
        who: DURABLE_AND_KAFKA,
    },
    Row {
        name: "kill",
        title: "kill -9 while acks=all is produced flat out: what was acknowledged is there after the restart",
        work: Work::Solo(solo::kill),
        who: OURS,
    },
];

const fn on_three(name: &'static str, row: &'static str) -> Row {
    Row {
        name,
        title: "the row of that name on three nodes, with three replicas and a third of the records",
        work: Work::OnThree(row),
        who: OURS,
    }
}

impl Row {
    /// Whether a broker takes it.
    pub(super) fn concerns(&self, subject: Subject) -> bool {
        match subject.successor() {
            Some(current) => self.who.contains(&current) && compare::suits_previous(self.name),
            None => self.who.contains(&subject),
        }
    }

    /// What takes minutes or cannot vary is done once.
    pub(super) fn repetitions_max(&self, subject: Subject) -> u32 {
        match self.name {
            "failover" if subject == Subject::Kafka => 1,
            "retention" | "compaction" | "start-10000" | "start-100000" | "replicas-30000" => 1,
            "idle" | "kill" | "memory" => 3,
            _ => u32::MAX,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_rows_share_a_name() {
        let names: std::collections::HashSet<_> = ROWS.iter().map(|row| row.name).collect();
        assert_eq!(names.len(), ROWS.len());
    }

    #[test]
    fn a_row_on_three_nodes_names_one_on_a_single_node() {
        assert!(
            !ROWS
                .iter()
                .any(|row| matches!(row.work.on_each_node(), Work::OnThree(_)))
        );
    }
}
