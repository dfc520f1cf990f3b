//! What producers, consumers and admins can be told, under Kafka's names and with its defaults.

use std::time::Duration;

use security::SecurityProtocol;
use wire::records::{Codec, DecompressionLimit};

pub use crate::offset_reset::OffsetReset;
use crate::secured::SecuritySettings;
use crate::setting::{FromText, SettingError, settings};

settings! {
    /// The configuration common to all clients.
    pub struct ClientConfig {
        /// The brokers for the initial connection, each as `host:port`. A prefix such as `PLAINTEXT://` is
        /// ignored. One reachable broker is enough.
        bootstrap_servers: Vec<String> = Vec::new(), "bootstrap.servers";
        /// The controllers to connect to instead of brokers, for admin calls only (KIP-919).
        bootstrap_controllers: Vec<String> = Vec::new(), "bootstrap.controllers";
        /// The id that the client sends to brokers with each request.
        client_id: String = "gracchus".to_owned(), "client.id";
        /// The client's rack, matching `broker.rack`. A consumer fetches from a replica in this rack if the
        /// brokers allow it.
        client_rack: Option<String> = None, "client.rack";
        /// The timeout for one request.
        request_timeout: Duration = Duration::from_secs(30), "request.timeout.ms";
        /// The timeout for a call, including all retries.
        default_api_timeout: Duration = Duration::from_secs(60), "default.api.timeout.ms";
        /// The backoff before the first retry. It doubles with each further retry.
        retry_backoff: Duration = Duration::from_millis(100), "retry.backoff.ms";
        /// The maximum backoff before a retry.
        retry_backoff_max: Duration = Duration::from_secs(1), "retry.backoff.max.ms";
        /// The timeout for establishing a connection.
        connection_setup_timeout: Duration = Duration::from_secs(10), "socket.connection.setup.timeout.ms";
        /// A connection that has been idle for this long is replaced before its next request, because a load
        /// balancer may have dropped it. `None`, written as 0 or -1, keeps idle connections.
        connections_max_idle: Option<Duration> = Some(Duration::from_secs(540)), "connections.max.idle.ms";
        /// The maximum age of metadata before it is refreshed.
        metadata_max_age: Duration = Duration::from_secs(300), "metadata.max.age.ms";
        /// The security protocol for connections to brokers.
        security_protocol: SecurityProtocol = SecurityProtocol::Plaintext, "security.protocol";
    }
    and
    /// The TLS and SASL configuration: all `ssl.*` and `sasl.*` keys.
    security: SecuritySettings;
}

settings! {
    /// The producer configuration, in addition to [`ClientConfig`].
    pub struct ProducerConfig {
        /// The acknowledgements required before a record counts as delivered.
        acks: Acks = Acks::All, "acks";
        /// How long a record waits for more records to fill its batch.
        linger: Duration = Duration::from_millis(5), "linger.ms";
        /// The batch size in bytes. A batch is sent once it reaches this size.
        batch_size: usize = 16_384, "batch.size";
        /// The total memory for undelivered records, in bytes. Sending waits while it is exhausted.
        buffer_memory: usize = 32 << 20, "buffer.memory";
        /// The compression codec for batches.
        compression: Codec = Codec::None, "compression.type";
        /// The gzip compression level, from 1 to 9; -1 means 6. Lz4 and snappy always use their fastest
        /// level.
        gzip_level: i32 = -1, "compression.gzip.level";
        /// The zstd compression level, from -131072 to 22.
        zstd_level: i32 = 3, "compression.zstd.level";
        /// The maximum number of unacknowledged requests per broker.
        max_in_flight: usize = 5, "max.in.flight.requests.per.connection";
        /// Whether each record is written exactly once, even if it is retried.
        enable_idempotence: bool = true, "enable.idempotence";
        /// The maximum time from `send` until a record is delivered or fails.
        delivery_timeout: Duration = Duration::from_secs(120), "delivery.timeout.ms";
        /// The maximum request size in bytes, which also limits the record size.
        max_request_size: usize = 1 << 20, "max.request.size";
        /// How long `send` waits for metadata and buffer memory, and how long a transactional call may take.
        max_block: Duration = Duration::from_secs(60), "max.block.ms";
        /// The maximum number of retries of a batch after a retriable error.
        retries: u32 = i32::MAX as u32, "retries";
        /// The id that identifies a transactional producer across restarts. If set, records can be sent only
        /// in transactions.
        transactional_id: Option<String> = None, "transactional.id";
        /// How long a transaction may stay open before its coordinator aborts it.
        transaction_timeout: Duration = Duration::from_secs(60), "transaction.timeout.ms";
        /// The hash that maps a key to a partition. The configuration key is librdkafka's; the default
        /// matches Java.
        partitioner: KeyHash = KeyHash::Murmur2, "partitioner";
        /// Whether to ignore keys when choosing partitions.
        partitioner_ignore_keys: bool = false, "partitioner.ignore.keys";
        /// Whether to send fewer records without a key to partitions with more queued batches (KIP-794).
        partitioner_adaptive: bool = true, "partitioner.adaptive.partitioning.enable";
        /// Whether to send records without a key to leaders in `client.rack`, if there are any (KIP-1123).
        partitioner_rack_aware: bool = false, "partitioner.rack.aware";
    }
}

settings! {
    /// The consumer configuration, in addition to [`ClientConfig`].
    pub struct ConsumerConfig {
        /// The consumer group id; `None` for a standalone consumer.
        group_id: Option<String> = None, "group.id";
        /// The id of a static member, which keeps its partitions across a restart.
        group_instance_id: Option<String> = None, "group.instance.id";
        /// The group protocol. With `consumer`, the broker controls the session timeout, the heartbeat
        /// interval and the assignment, so those three client keys have no effect.
        group_protocol: GroupProtocol = GroupProtocol::Classic, "group.protocol";
        /// The server-side assignor for `group.protocol=consumer`, such as `uniform` or `range`; `None` uses
        /// the broker's first.
        group_remote_assignor: Option<String> = None, "group.remote.assignor";
        /// The coordinator removes a member that sends no heartbeat for this long.
        session_timeout: Duration = Duration::from_secs(45), "session.timeout.ms";
        /// The interval between heartbeats.
        heartbeat_interval: Duration = Duration::from_secs(3), "heartbeat.interval.ms";
        /// A member that does not poll for this long leaves the group.
        max_poll_interval: Duration = Duration::from_secs(300), "max.poll.interval.ms";
        /// The partition assignors in order of preference: `range`, `roundrobin`, `sticky`,
        /// `cooperative-sticky`, or their Java class names.
        assignors: Vec<String> = vec!["range".to_owned(), "cooperative-sticky".to_owned()], "partition.assignment.strategy";
        /// Where to start when the group has no committed offset, or the offset is out of range.
        auto_offset_reset: OffsetReset = OffsetReset::Latest, "auto.offset.reset";
        /// Whether the offsets of returned records are committed automatically.
        enable_auto_commit: bool = true, "enable.auto.commit";
        /// The interval between automatic commits.
        auto_commit_interval: Duration = Duration::from_secs(5), "auto.commit.interval.ms";
        /// The minimum number of bytes that the broker waits for before it responds to a fetch.
        fetch_min_bytes: i32 = 1, "fetch.min.bytes";
        /// The maximum size of a fetch response in bytes. A larger first batch is still returned.
        fetch_max_bytes: i32 = 50 << 20, "fetch.max.bytes";
        /// The maximum bytes per partition in a fetch response. A larger first batch is still returned.
        max_partition_fetch_bytes: i32 = 1 << 20, "max.partition.fetch.bytes";
        /// The maximum time that the broker waits for `fetch_min_bytes`.
        fetch_max_wait: Duration = Duration::from_millis(500), "fetch.max.wait.ms";
        /// The maximum number of records that one `poll` returns.
        max_poll_records: usize = 500, "max.poll.records";
        /// Whether records of open and aborted transactions are returned.
        isolation_level: IsolationLevel = IsolationLevel::ReadUncommitted, "isolation.level";
        /// Whether to verify the CRC of each batch.
        check_crcs: bool = true, "check.crcs";
        /// The maximum decompressed size of a batch in bytes; a larger batch is an error. This protects
        /// against decompression bombs. Not a Kafka key.
        max_decompressed_bytes: usize = 1 << 30, "max.decompressed.batch.bytes";
        /// Whether subscribing to a topic that does not exist creates it, if the broker allows that.
        allow_auto_create_topics: bool = true, "allow.auto.create.topics";
    }
}

settings! {
    /// The share consumer configuration, in addition to [`ClientConfig`]. The start offset and the isolation
    /// level are group configuration, set on the broker.
    pub struct ShareConsumerConfig {
        /// The share group id.
        group_id: Option<String> = None, "group.id";
        /// A member that does not poll for this long leaves the group, and rejoins at its next poll.
        max_poll_interval: Duration = Duration::from_secs(300), "max.poll.interval.ms";
        /// Whether a poll implicitly accepts the records of the previous poll.
        acknowledgement_mode: AcknowledgementMode = AcknowledgementMode::Implicit, "share.acknowledgement.mode";
        /// Whether `max_poll_records` is a strict limit.
        acquire_mode: AcquireMode = AcquireMode::BatchOptimized, "share.acquire.mode";
        /// The number of records to request from a broker in one fetch.
        max_poll_records: usize = 500, "max.poll.records";
        /// The minimum number of bytes that the broker waits for before it responds to a fetch.
        fetch_min_bytes: i32 = 1, "fetch.min.bytes";
        /// The maximum size of a fetch response in bytes. A larger first batch is still returned.
        fetch_max_bytes: i32 = 50 << 20, "fetch.max.bytes";
        /// The maximum time that the broker waits for `fetch_min_bytes`.
        fetch_max_wait: Duration = Duration::from_millis(500), "fetch.max.wait.ms";
        /// Whether to verify the CRC of each batch.
        check_crcs: bool = true, "check.crcs";
        /// The maximum decompressed size of a batch in bytes; a larger batch is an error. This protects
        /// against decompression bombs. Not a Kafka key.
        max_decompressed_bytes: usize = 1 << 30, "max.decompressed.batch.bytes";
        /// Whether subscribing to a topic that does not exist creates it, if the broker allows that.
        allow_auto_create_topics: bool = true, "allow.auto.create.topics";
    }
}

/// No record is larger than its batch.
pub(crate) fn decompression_limit(batch: usize) -> DecompressionLimit {
    DecompressionLimit { record: batch, batch }
}

/// Applies key-value pairs to several configurations. Each key goes to the first target that recognizes it.
/// Returns the keys that no target recognizes.
pub fn apply_settings<'a>(
    targets: &mut [&mut dyn SettingTarget],
    settings: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> Result<Vec<String>, SettingError> {
    let mut unknown = Vec::new();
    for (key, value) in settings {
        let target = targets.iter_mut().find(|target| target.knows(key));
        match target {
            Some(target) => target.apply(key, value)?,
            None => unknown.push(key.to_owned()),
        }
    }
    Ok(unknown)
}

/// A configuration that [`apply_settings`] can update.
pub trait SettingTarget {
    /// Returns whether this configuration has the key.
    fn knows(&self, key: &str) -> bool;

    /// Sets the value of one configuration key.
    fn apply(&mut self, key: &str, value: &str) -> Result<(), SettingError>;
}

/// The type of [`ProducerConfig::transactional_id`](field@ProducerConfig::transactional_id).
/// `TransactionalId::None` means no transactions.
pub type TransactionalId = Option<String>;

macro_rules! setting_target {
    ($($name:ident),*) => {
        $(impl SettingTarget for $name {
            fn knows(&self, key: &str) -> bool {
                $name::has_setting(key)
            }

            fn apply(&mut self, key: &str, value: &str) -> Result<(), SettingError> {
                self.set(key, value)
            }
        })*
    };
}

setting_target!(ClientConfig, ProducerConfig, ConsumerConfig, ShareConsumerConfig);

/// Declares an enum whose variants have texts, the first text being the usual one.
macro_rules! choices {
    ($($(#[$doc:meta])* $name:ident, $expected:literal { $($(#[$variant_doc:meta])* $variant:ident = $($text:literal)|+;)* })*) => {
        $(
            $(#[$doc])*
            #[derive(Clone, Copy, Debug, PartialEq, Eq)]
            pub enum $name { $($(#[$variant_doc])* $variant,)* }

            impl FromText for $name {
                const EXPECTED: &'static str = $expected;

                fn from_text(text: &str) -> Option<Self> {
                    match text.to_ascii_lowercase().as_str() {
                        $($($text)|+ => Some($name::$variant),)*
                        _ => None,
                    }
                }
            }
        )*
    };
}

choices! {
    /// The acknowledgements required before a record counts as delivered.
    Acks, "`all`, `1` or `0`" {
        /// Wait for all in-sync replicas.
        All = "all" | "-1";
        /// Wait for the leader only.
        Leader = "1";
        /// Do not wait: the broker sends no response.
        None = "0";
    }
    /// Which transactional records a consumer returns.
    IsolationLevel, "`read_uncommitted` or `read_committed`" {
        /// All records, including those of open and aborted transactions.
        ReadUncommitted = "read_uncommitted";
        /// Only non-transactional records and those of committed transactions.
        ReadCommitted = "read_committed";
    }
    /// How a share consumer acknowledges records.
    AcknowledgementMode, "`implicit` or `explicit`" {
        /// The next poll or commit accepts all records that were not acknowledged.
        Implicit = "implicit";
        /// The application must acknowledge each record.
        Explicit = "explicit";
    }
    /// How many records a share consumer acquires in a fetch (KIP-1206).
    AcquireMode, "`batch_optimized` or `record_limit`" {
        /// Up to `max.poll.records`, plus the rest of the last batch.
        BatchOptimized = "batch_optimized";
        /// At most `max.poll.records`. The consumer fetches from one broker at a time.
        RecordLimit = "record_limit";
    }
    /// The rebalance protocol of a consumer group.
    GroupProtocol, "`classic` or `consumer`" {
        /// The classic protocol (`JoinGroup`, `SyncGroup`, `Heartbeat`), in which the group leader assigns
        /// partitions.
        Classic = "classic";
        /// The protocol of KIP-848, in which the broker assigns partitions and no member waits for all the
        /// others. Requires Apache Kafka 4.0 or later.
        Consumer = "consumer";
    }
    /// The hash that maps a key to a partition. With either, records without a key stick to one partition per
    /// batch.
    KeyHash, "`murmur2_random` or `consistent_random`" {
        /// Murmur2, as in Java and franz-go.
        Murmur2 = "murmur2_random";
        /// CRC32, as in librdkafka, for topics that it has written. An empty key counts as no key.
        Crc32 = "consistent_random";
    }
}

impl Acks {
    /// Returns the value in the wire protocol.
    pub fn code(self) -> i16 {
        match self {
            Acks::All => -1,
            Acks::Leader => 1,
            Acks::None => 0,
        }
    }
}

impl IsolationLevel {
    /// Returns the value in the wire protocol.
    pub fn code(self) -> i8 {
        match self {
            IsolationLevel::ReadUncommitted => 0,
            IsolationLevel::ReadCommitted => 1,
        }
    }
}

impl FromText for Codec {
    const EXPECTED: &'static str = "`none`, `gzip`, `snappy`, `lz4` or `zstd`";

    fn from_text(text: &str) -> Option<Self> {
        match text.to_ascii_lowercase().as_str() {
            "none" => Some(Codec::None),
            "gzip" => Some(Codec::Gzip),
            "snappy" => Some(Codec::Snappy),
            "lz4" => Some(Codec::Lz4),
            "zstd" => Some(Codec::Zstd),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_taken_by_kafkas_names_and_strangers_are_named() {
        let mut client = ClientConfig::default();
        let mut producer = ProducerConfig::default();
        let unknown = apply_settings(
            &mut [&mut client, &mut producer],
            [
                ("bootstrap.servers", "a:1, b:2"),
                ("linger.ms", "20"),
                ("acks", "-1"),
                ("compression.type", "zstd"),
                ("interceptor.classes", "x"),
            ],
        )
        .unwrap();
        assert_eq!(unknown, ["interceptor.classes"]);
        assert_eq!(client.bootstrap_servers, ["a:1", "b:2"]);
        assert_eq!(producer.linger, Duration::from_millis(20));
        assert_eq!(producer.acks, Acks::All);
        assert_eq!(producer.compression, Codec::Zstd);
    }

    #[test]
    fn a_value_of_the_wrong_kind_is_refused_with_what_would_be_right() {
        let error = ProducerConfig::default().set("acks", "2").unwrap_err();
        assert_eq!(
            error.to_string(),
            "invalid value `2` for `acks`: expected `all`, `1` or `0`"
        );
        assert!(ConsumerConfig::default().set("session.timeout.ms", "-1").is_err());
        assert!(ClientConfig::default().set("security.protocol", "TLS").is_err());
    }

    #[test]
    fn numbers_on_the_wire_are_kafkas() {
        assert_eq!(
            [Acks::All.code(), Acks::Leader.code(), Acks::None.code()],
            [-1, 1, 0]
        );
        assert_eq!(IsolationLevel::ReadCommitted.code(), 1);
    }
}
