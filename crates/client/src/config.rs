//! What producers, consumers and admins can be told, under Kafka's names and with its defaults.

use std::time::Duration;

use security::SecurityProtocol;
use wire::records::{Codec, DecompressionLimit};

pub use crate::offset_reset::OffsetReset;
use crate::secured::SecuritySettings;
use crate::setting::{FromText, SettingError, settings};

settings! {
    /// What every client needs.
    pub struct ClientConfig {
        /// Brokers to ask first, each `host:port`; a prefix such as `PLAINTEXT://` is ignored. Any one that answers is enough.
        bootstrap_servers: Vec<String> = Vec::new(), "bootstrap.servers";
        /// Controllers to ask instead of brokers, for administration alone (KIP-919).
        bootstrap_controllers: Vec<String> = Vec::new(), "bootstrap.controllers";
        /// The name this client shows to brokers.
        client_id: String = "gracchus".to_owned(), "client.id";
        /// Where this client runs, as `broker.rack` names it: a consumer reads from a replica there, where brokers allow it.
        client_rack: Option<String> = None, "client.rack";
        /// How long one request may take.
        request_timeout: Duration = Duration::from_secs(30), "request.timeout.ms";
        /// How long a call may take with all its retries.
        default_api_timeout: Duration = Duration::from_secs(60), "default.api.timeout.ms";
        /// The pause before the first retry; each further one doubles it.
        retry_backoff: Duration = Duration::from_millis(100), "retry.backoff.ms";
        /// The longest pause before a retry.
        retry_backoff_max: Duration = Duration::from_secs(1), "retry.backoff.max.ms";
        /// How long a connection may take to be established.
        connection_setup_timeout: Duration = Duration::from_secs(10), "socket.connection.setup.timeout.ms";
        /// A connection without a request for this long is replaced before the next, since a load balancer may have
        /// dropped it in silence. `None`, as a text 0 or -1, keeps them.
        connections_max_idle: Option<Duration> = Some(Duration::from_secs(540)), "connections.max.idle.ms";
        /// How old metadata may become before it is fetched again.
        metadata_max_age: Duration = Duration::from_secs(300), "metadata.max.age.ms";
        /// The protocol spoken to brokers.
        security_protocol: SecurityProtocol = SecurityProtocol::Plaintext, "security.protocol";
    }
    and
    /// What that protocol needs: all that begins with `ssl.` or `sasl.`.
    security: SecuritySettings;
}

settings! {
    /// What a producer needs beyond [`ClientConfig`].
    pub struct ProducerConfig {
        /// How many replicas must have a record before it counts as delivered.
        acks: Acks = Acks::All, "acks";
        /// How long a record waits for others to share its batch.
        linger: Duration = Duration::from_millis(5), "linger.ms";
        /// A batch is sent when its records have this many bytes.
        batch_size: usize = 16_384, "batch.size";
        /// The bytes of all records not yet delivered; sending waits when they are used up.
        buffer_memory: usize = 32 << 20, "buffer.memory";
        /// The codec of batches.
        compression: Codec = Codec::None, "compression.type";
        /// How hard gzip tries, from 1 to 9; -1 is 6. Lz4 and snappy always work at their fastest.
        gzip_level: i32 = -1, "compression.gzip.level";
        /// How hard zstd tries, from -131072 to 22.
        zstd_level: i32 = 3, "compression.zstd.level";
        /// Requests per broker that may wait for their answers.
        max_in_flight: usize = 5, "max.in.flight.requests.per.connection";
        /// Whether each record is written once, however often it had to be sent.
        enable_idempotence: bool = true, "enable.idempotence";
        /// How long a record may take from `send` to its delivery or failure.
        delivery_timeout: Duration = Duration::from_secs(120), "delivery.timeout.ms";
        /// The largest request, and so the largest record.
        max_request_size: usize = 1 << 20, "max.request.size";
        /// How long `send` may wait for metadata and memory, and a call for transactions for its end.
        max_block: Duration = Duration::from_secs(60), "max.block.ms";
        /// How often a batch is sent again after an error that may pass.
        retries: u32 = i32::MAX as u32, "retries";
        /// The name of a producer over its restarts; with one, records are sent in transactions and in no other way.
        transactional_id: Option<String> = None, "transactional.id";
        /// How long a transaction may stay open before its coordinator aborts it.
        transaction_timeout: Duration = Duration::from_secs(60), "transaction.timeout.ms";
        /// How a key chooses its partition. The name is librdkafka's, the default is Java's.
        partitioner: KeyHash = KeyHash::Murmur2, "partitioner";
        /// Whether records with a key are spread like those without.
        partitioner_ignore_keys: bool = false, "partitioner.ignore.keys";
        /// Whether partitions where more batches wait get fewer of the records without a key (KIP-794).
        partitioner_adaptive: bool = true, "partitioner.adaptive.partitioning.enable";
        /// Whether records without a key go to leaders in `client.rack`, while there are any (KIP-1123).
        partitioner_rack_aware: bool = false, "partitioner.rack.aware";
    }
}

settings! {
    /// What a consumer needs beyond [`ClientConfig`].
    pub struct ConsumerConfig {
        /// The group whose members share the work; `None` for a consumer on its own.
        group_id: Option<String> = None, "group.id";
        /// The name of a static member, which keeps its partitions over a restart.
        group_instance_id: Option<String> = None, "group.instance.id";
        /// The group protocol. With `consumer` the broker sets the session timeout and the pause between heartbeats, and
        /// assigns: those three settings have no effect then.
        group_protocol: GroupProtocol = GroupProtocol::Classic, "group.protocol";
        /// With `group.protocol=consumer`: the broker's assignor, such as `uniform` or `range`; its first when absent.
        group_remote_assignor: Option<String> = None, "group.remote.assignor";
        /// A member that is silent for this long is out of the group.
        session_timeout: Duration = Duration::from_secs(45), "session.timeout.ms";
        /// The pause between heartbeats.
        heartbeat_interval: Duration = Duration::from_secs(3), "heartbeat.interval.ms";
        /// A member that does not poll for this long leaves the group.
        max_poll_interval: Duration = Duration::from_secs(300), "max.poll.interval.ms";
        /// How partitions are divided, best first: `range`, `roundrobin`, `sticky`, `cooperative-sticky`, or Java's classes.
        assignors: Vec<String> = vec!["range".to_owned(), "cooperative-sticky".to_owned()], "partition.assignment.strategy";
        /// Where to begin when the group has no offset.
        auto_offset_reset: OffsetReset = OffsetReset::Latest, "auto.offset.reset";
        /// Whether offsets of returned records are committed by the way.
        enable_auto_commit: bool = true, "enable.auto.commit";
        /// The pause between such commits.
        auto_commit_interval: Duration = Duration::from_secs(5), "auto.commit.interval.ms";
        /// The broker answers when it has this many bytes.
        fetch_min_bytes: i32 = 1, "fetch.min.bytes";
        /// The most bytes of one answer, except for a first batch that is larger.
        fetch_max_bytes: i32 = 50 << 20, "fetch.max.bytes";
        /// The most bytes of one partition in an answer, with the same exception.
        max_partition_fetch_bytes: i32 = 1 << 20, "max.partition.fetch.bytes";
        /// How long the broker waits for `fetch_min_bytes`.
        fetch_max_wait: Duration = Duration::from_millis(500), "fetch.max.wait.ms";
        /// The most records that one `poll` returns.
        max_poll_records: usize = 500, "max.poll.records";
        /// Whether records of open and aborted transactions are returned.
        isolation_level: IsolationLevel = IsolationLevel::ReadUncommitted, "isolation.level";
        /// Whether each batch's checksum is compared.
        check_crcs: bool = true, "check.crcs";
        /// A batch that decompresses to more is an error: a few bytes from a stranger may stand for gigabytes. Not Kafka's.
        max_decompressed_bytes: usize = 1 << 30, "max.decompressed.batch.bytes";
        /// Whether subscribing to a topic that does not exist makes it, where the broker allows that.
        allow_auto_create_topics: bool = true, "allow.auto.create.topics";
    }
}

settings! {
    /// What a share consumer needs beyond [`ClientConfig`]. Where it begins and what it sees of transactions are settings
    /// of its group.
    pub struct ShareConsumerConfig {
        /// The share group.
        group_id: Option<String> = None, "group.id";
        /// A member that does not poll for this long leaves the group, until it does.
        max_poll_interval: Duration = Duration::from_secs(300), "max.poll.interval.ms";
        /// Whether a poll accepts the records of the one before.
        acknowledgement_mode: AcknowledgementMode = AcknowledgementMode::Implicit, "share.acknowledgement.mode";
        /// How `max_poll_records` is meant.
        acquire_mode: AcquireMode = AcquireMode::BatchOptimized, "share.acquire.mode";
        /// How many records a broker is asked for at a time.
        max_poll_records: usize = 500, "max.poll.records";
        /// The broker answers when it has this many bytes.
        fetch_min_bytes: i32 = 1, "fetch.min.bytes";
        /// The most bytes of one answer, except for a first batch that is larger.
        fetch_max_bytes: i32 = 50 << 20, "fetch.max.bytes";
        /// How long the broker waits for `fetch_min_bytes`.
        fetch_max_wait: Duration = Duration::from_millis(500), "fetch.max.wait.ms";
        /// Whether each batch's checksum is compared.
        check_crcs: bool = true, "check.crcs";
        /// A batch that decompresses to more is an error: a few bytes from a stranger may stand for gigabytes. Not Kafka's.
        max_decompressed_bytes: usize = 1 << 30, "max.decompressed.batch.bytes";
        /// Whether subscribing to a topic that does not exist makes it, where the broker allows that.
        allow_auto_create_topics: bool = true, "allow.auto.create.topics";
    }
}

/// No record is larger than its batch.
pub(crate) fn decompression_limit(batch: usize) -> DecompressionLimit {
    DecompressionLimit { record: batch, batch }
}

/// Applies settings by name to several structs: the first that knows a name takes it. Returns the names that none
/// knows.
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

/// A struct of settings, as [`apply_settings`] sees it.
pub trait SettingTarget {
    /// Whether this struct has a setting of that name.
    fn knows(&self, key: &str) -> bool;

    /// Sets one setting by its name.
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
    /// How many replicas must have a record before it counts as delivered.
    Acks, "`all`, `1` or `0`" {
        /// Every replica in sync.
        All = "all" | "-1";
        /// The leader.
        Leader = "1";
        /// None: the broker does not even answer.
        None = "0";
    }
    /// Which records of transactions are returned.
    IsolationLevel, "`read_uncommitted` or `read_committed`" {
        /// All.
        ReadUncommitted = "read_uncommitted";
        /// Those of committed transactions.
        ReadCommitted = "read_committed";
    }
    /// Who says what becomes of a share consumer's records.
    AcknowledgementMode, "`implicit` or `explicit`" {
        /// The next poll or commit accepts those of which nothing was said.
        Implicit = "implicit";
        /// The caller, of each one.
        Explicit = "explicit";
    }
    /// How many records a share consumer gets (KIP-1206).
    AcquireMode, "`batch_optimized` or `record_limit`" {
        /// As many as it asks for, and the rest of the last batch.
        BatchOptimized = "batch_optimized";
        /// No more than it asks for; one broker is asked at a time.
        RecordLimit = "record_limit";
    }
    /// How members of a group and its coordinator agree.
    GroupProtocol, "`classic` or `consumer`" {
        /// JoinGroup, SyncGroup, Heartbeat; the leader assigns.
        Classic = "classic";
        /// KIP-848: the broker assigns, and no member waits for all. From Apache Kafka 4.0 on.
        Consumer = "consumer";
    }
    /// How a key chooses its partition. Records without one stay with a partition for a batch either way.
    KeyHash, "`murmur2_random` or `consistent_random`" {
        /// As in Java and franz-go.
        Murmur2 = "murmur2_random";
        /// As in librdkafka, for topics that it has filled; an empty key counts as none.
        Crc32 = "consistent_random";
    }
}

impl Acks {
    /// The number on the wire.
    pub fn code(self) -> i16 {
        match self {
            Acks::All => -1,
            Acks::Leader => 1,
            Acks::None => 0,
        }
    }
}

impl IsolationLevel {
    /// The number on the wire.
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
            "`2` cannot be the value of `acks`: expected `all`, `1` or `0`"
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
