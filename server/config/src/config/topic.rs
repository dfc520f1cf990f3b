//! A topic's settings, typed for those who act on them.

use metadata::image::Tier;
use model::config::{Value, broker_key, topic_key};
use storage::{CleanupPolicy, CompressedCheck, LogConfig, TierConfig, TierMode};
use wire::records::{Codec, Compression, DecompressionLimit, TimestampType};

use super::layers::Layers;
use super::node::Durability;

/// Apache Kafka before 4.0 took less. The least there is comes nearer to that than the default does.
const SEGMENT_BYTES_MIN: u32 = 1 << 20;

/// What governs the partitions of a topic.
#[derive(Clone, Debug, PartialEq)]
pub struct TopicConfig {
    /// What governs the log.
    pub log: LogConfig,
    /// What an acknowledgement means.
    pub durability: Durability,
    /// In page-cache durability: sync after this many records.
    pub flush_messages: u64,
    /// In page-cache durability: sync after this time.
    pub flush_ms: i64,
    /// The in-sync replicas that acks=all needs.
    pub min_insync_replicas: usize,
    /// Whether a leader without all records is better than none.
    pub unclean_election: bool,
    /// Whether keys have to name a schema of the registry.
    pub checks_keys: bool,
    /// The same for values.
    pub checks_values: bool,
    /// Whether it takes copies from a mirror, and nothing from producers.
    pub is_copy: bool,
    /// Its remote part, if it is tiered.
    pub tier: Option<Tier>,
}

impl TopicConfig {
    /// What holds for a topic. Texts that no check let through count as their defaults.
    pub fn of(layers: &Layers<'_>) -> TopicConfig {
        let reader = Reader(layers);
        TopicConfig {
            log: log_config(&reader),
            durability: match reader.text("durability").as_str() {
                "pagecache" => Durability::PageCache,
                _ => Durability::Fsync,
            },
            flush_messages: reader.number("flush.messages"),
            flush_ms: reader.number("flush.ms"),
            min_insync_replicas: reader.number("min.insync.replicas"),
            unclean_election: reader.optional("unclean.leader.election.enable") == Some(Value::Boolean(true)),
            checks_keys: reader.optional("confluent.key.schema.validation") == Some(Value::Boolean(true)),
            checks_values: reader.optional("confluent.value.schema.validation") == Some(Value::Boolean(true)),
            is_copy: !reader.text("mirror.source").is_empty(),
            tier: None,
        }
    }

    /// The same for a topic that the metadata may give a remote part.
    pub fn tiered(layers: &Layers<'_>, tier: Option<Tier>) -> TopicConfig {
        let mut config = TopicConfig::of(layers);
        config.log.tier = tier
            .as_ref()
            .map(|tier| tier_config(&Reader(layers), &config.log, tier));
        TopicConfig { tier, ..config }
    }
}

/// The default local retention of a compacted topic, which is compacted only in the bucket.
const COMPACTED_LOCAL_MS: u64 = 3_600_000;

fn tier_config(reader: &Reader<'_, '_>, log: &LogConfig, tier: &Tier) -> TierConfig {
    let resolved = |name: &str, inherits: i64, inherited: Option<u64>| match reader.number::<i64>(name) {
        number if number == inherits => inherited,
        number => u64::try_from(number).ok(),
    };
    let mut total_ms = log.retention_ms.map(i64::unsigned_abs);
    if log.cleanup.compact {
        total_ms = Some(
            total_ms
                .filter(|_| log.cleanup.delete)
                .unwrap_or(u64::MAX)
                .min(COMPACTED_LOCAL_MS),
        );
    }
    let mut local_ms = resolved("local.retention.ms", -2, total_ms);
    if log.cleanup.compact && log.max_compaction_lag_ms < i64::MAX {
        // Local segments are never compacted.
        local_ms = Some(
            local_ms
                .unwrap_or(u64::MAX)
                .min(log.max_compaction_lag_ms.unsigned_abs()),
        );
    }
    let local_bytes = resolved("local.retention.bytes", -2, log.retention_bytes);
    // A lag that inherits no limit never comes. If neither does, nothing is delayed.
    let (lag_ms, lag_bytes) = match (
        resolved("remote.copy.lag.ms", -1, local_ms),
        resolved("remote.copy.lag.bytes", -1, local_bytes),
    ) {
        (None, None) => (0, 0),
        (ms, bytes) => (ms.map_or(i64::MAX, u64::cast_signed), bytes.unwrap_or(u64::MAX)),
    };
    TierConfig {
        generation: tier.generation,
        mode: match reader.optional("remote.log.copy.disable") {
            _ if tier.is_read_replica => TierMode::ReadReplica,
            Some(Value::Boolean(true)) => TierMode::CopyDisabled,
            _ => TierMode::Copy,
        },
        local_retention_ms: local_ms.map(u64::cast_signed),
        local_retention_bytes: local_bytes,
        upload_interval_ms: reader.number("remote.upload.interval.ms"),
        copy_lag_ms: lag_ms,
        copy_lag_bytes: lag_bytes,
    }
}

fn log_config(reader: &Reader<'_, '_>) -> LogConfig {
    let segment_bytes = match reader.optional("internal.segment.bytes") {
        Some(Value::Integer(bytes)) => u32::try_from(bytes).unwrap_or(u32::MAX),
        _ if reader.is_below("segment.bytes", SEGMENT_BYTES_MIN) => SEGMENT_BYTES_MIN,
        _ => reader.number("segment.bytes"),
    };
    let policies = match reader.optional("cleanup.policy") {
        Some(Value::List(policies)) => policies,
        _ => Vec::new(),
    };
    let has = |policy: &str| policies.iter().any(|given| given == policy);
    LogConfig {
        segment_bytes,
        segment_ms: reader.number("segment.ms"),
        segment_jitter_ms: reader.number("segment.jitter.ms"),
        segment_index_bytes: reader.number("segment.index.bytes"),
        index_interval_bytes: reader.number("index.interval.bytes"),
        preallocate: reader.optional("preallocate") == Some(Value::Boolean(true)),
        retention_ms: Some(reader.number("retention.ms")).filter(|ms: &i64| *ms >= 0),
        retention_bytes: u64::try_from(reader.number::<i64>("retention.bytes")).ok(),
        file_delete_delay_ms: reader.number("file.delete.delay.ms"),
        max_message_bytes: reader.number("max.message.bytes"),
        timestamp_type: match reader.text("message.timestamp.type").as_str() {
            "LogAppendTime" => TimestampType::LogAppendTime,
            _ => TimestampType::CreateTime,
        },
        timestamp_before_max_ms: reader.number("message.timestamp.before.max.ms"),
        timestamp_after_max_ms: reader.number("message.timestamp.after.max.ms"),
        cleanup: CleanupPolicy {
            delete: has("delete"),
            compact: has("compact"),
        },
        delete_retention_ms: reader.number("delete.retention.ms"),
        min_compaction_lag_ms: reader.number("min.compaction.lag.ms"),
        max_compaction_lag_ms: reader.number("max.compaction.lag.ms"),
        min_cleanable_dirty_ratio: match reader.optional("min.cleanable.dirty.ratio") {
            Some(Value::Double(ratio)) => ratio,
            _ => 0.5,
        },
        compression: compression(reader),
        compressed_check: match reader.text("compressed.batch.check").as_str() {
            "header" => CompressedCheck::Header,
            _ => CompressedCheck::Records,
        },
        decompression_limit: DecompressionLimit::of_records(reader.number("max.decompressed.message.bytes")),
        producer_id_expiration_ms: reader.of_broker("producer.id.expiration.ms"),
        resume_bytes: LogConfig::default().resume_bytes,
        tier: None,
    }
}

/// The codec batches are stored with; `None` keeps the producer's.
fn compression(reader: &Reader<'_, '_>) -> Option<Compression> {
    let level = |codec, level: i32| Compression {
        level: if level == -1 {
            Compression::of(codec).level
        } else {
            level
        },
        codec,
    };
    match reader.text("compression.type").as_str() {
        "uncompressed" => Some(Compression::NONE),
        "gzip" => Some(level(Codec::Gzip, reader.number("compression.gzip.level"))),
        "snappy" => Some(Compression::of(Codec::Snappy)),
        "lz4" => Some(Compression::of(Codec::Lz4)),
        "zstd" => Some(Compression {
            codec: Codec::Zstd,
            level: reader.number("compression.zstd.level"),
        }),
        _ => None,
    }
}

struct Reader<'r, 'a>(&'r Layers<'a>);

impl Reader<'_, '_> {
    fn optional(&self, name: &str) -> Option<Value> {
        let key = topic_key(name).expect("a key read here is in the table");
        debug_assert!(key.is_honoured(), "{name} is read, so its doc says what it does");
        self.0.value(key).or_else(|| key.parse(key.default?).ok())
    }

    fn number<T: TryFrom<i64> + Default>(&self, name: &str) -> T {
        match self.optional(name) {
            Some(Value::Integer(number)) => T::try_from(number).unwrap_or_default(),
            _ => T::default(),
        }
    }

    /// Whether a setting holds that is a smaller number, whatever the checks say of it.
    fn is_below(&self, name: &str, least: u32) -> bool {
        let text = topic_key(name).and_then(|key| self.0.effective(key).value);
        text.is_some_and(|text| text.trim().parse().is_ok_and(|number: u32| number < least))
    }

    /// A number that only brokers set.
    fn of_broker(&self, name: &str) -> i64 {
        let key = broker_key(name).expect("a key read here is in the table");
        match self.0.value(key) {
            Some(Value::Integer(number)) => number,
            _ => i64::MAX,
        }
    }

    fn text(&self, name: &str) -> String {
        match self.optional(name) {
            Some(Value::Text(text)) => text,
            _ => String::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::NodeConfig;
    use metadata::Image;
    use metadata::image::Settings;

    fn config(file: &[(&str, &str)], topic: &[(&str, &str)]) -> TopicConfig {
        let node = NodeConfig::from_properties(testkit::settings(file)).unwrap();
        let settings: Settings = topic
            .iter()
            .map(|(name, text)| ((*name).into(), (*text).into()))
            .collect();
        TopicConfig::of(&Layers::of_topic(&Image::default(), &node, &settings))
    }

    #[test]
    fn a_topic_without_settings_has_the_defaults_of_kafka() {
        let plain = config(&[], &[]);
        assert_eq!(plain.log, LogConfig::default());
        assert_eq!(plain.durability, Durability::Fsync);
        assert_eq!(
            (plain.flush_messages, plain.flush_ms, plain.min_insync_replicas),
            (i64::MAX as u64, i64::MAX, 1)
        );
    }

    #[test]
    fn a_compacted_tiered_topic_keeps_an_hour_locally_and_never_more_than_its_compaction_lag() {
        let local_ms = |more: &[(&str, &str)]| {
            let node = NodeConfig::from_properties(testkit::settings(&[])).unwrap();
            let settings = more.iter().chain(&[("cleanup.policy", "compact")]);
            let settings: Settings = settings
                .map(|(name, text)| ((*name).into(), (*text).into()))
                .collect();
            let tier = Tier {
                location: "t.1".into(),
                generation: 1,
                term: 0,
                is_read_replica: false,
            };
            let config =
                TopicConfig::tiered(&Layers::of_topic(&Image::default(), &node, &settings), Some(tier));
            config.log.tier.unwrap().local_retention_ms
        };
        assert_eq!(local_ms(&[]), Some(3_600_000));
        assert_eq!(local_ms(&[("local.retention.ms", "9000000")]), Some(9_000_000));
        assert_eq!(
            local_ms(&[("local.retention.ms", "9000"), ("max.compaction.lag.ms", "500")]),
            Some(500)
        );
    }

    #[test]
    fn segments_that_an_older_release_was_told_to_keep_tiny_are_as_small_as_can_be() {
        assert_eq!(
            config(&[], &[("segment.bytes", "4096")]).log.segment_bytes,
            1 << 20
        );
    }

    #[test]
    fn settings_reach_the_log() {
        let given = config(
            &[
                ("log.retention.hours", "1"),
                ("log.preallocate", "true"),
                ("log.durability", "pagecache"),
                ("compression.type", "gzip"),
                ("log.compressed.batch.check", "header"),
            ],
            &[
                ("cleanup.policy", "compact"),
                ("min.cleanable.dirty.ratio", "0.25"),
                ("delete.retention.ms", "7"),
                ("segment.bytes", "2000000"),
                ("retention.bytes", "5"),
                ("message.timestamp.type", "LogAppendTime"),
                ("min.insync.replicas", "2"),
            ],
        );
        assert_eq!(given.log.retention_ms, Some(3_600_000));
        assert!(given.log.preallocate);
        assert_eq!(given.log.retention_bytes, Some(5));
        assert_eq!(given.log.segment_bytes, 2_000_000);
        assert_eq!(
            given.log.cleanup,
            CleanupPolicy {
                delete: false,
                compact: true
            }
        );
        assert_eq!(
            (given.log.min_cleanable_dirty_ratio, given.log.delete_retention_ms),
            (0.25, 7)
        );
        assert_eq!(given.log.compression, Some(Compression::of(Codec::Gzip)));
        assert_eq!(given.log.compressed_check, CompressedCheck::Header);
        assert_eq!(given.log.timestamp_type, TimestampType::LogAppendTime);
        assert_eq!(
            (given.durability, given.min_insync_replicas),
            (Durability::PageCache, 2)
        );
        let other = config(
            &[("log.retention.ms", "-1")],
            &[("durability", "fsync"), ("internal.segment.bytes", "99")],
        );
        assert_eq!((other.log.retention_ms, other.log.segment_bytes), (None, 99));
        assert_eq!(other.durability, Durability::Fsync);
    }
}
