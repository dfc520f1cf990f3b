//! The configuration of tiered storage.

use bucket::BucketConfig;
use model::config::ConfigError;

use super::reader::Reader;

const ENABLE: &str = "remote.log.storage.system.enable";

/// The configuration of tiered storage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteConfig {
    /// The bucket; `None` if tiered storage is disabled.
    pub bucket: Option<BucketConfig>,
    /// `remote.log.cache.bytes`.
    pub cache_bytes: usize,
    /// `remote.log.manager.task.interval.ms`.
    pub task_interval_ms: i64,
    /// `remote.backup.interval.ms`.
    pub backup_interval_ms: i64,
    /// `remote.list.offsets.request.timeout.ms`.
    pub list_offsets_timeout_ms: u64,
    /// `remote.log.manager.copier.thread.pool.size`.
    pub copier_threads: usize,
    /// `remote.log.reader.threads`.
    pub reader_threads: usize,
    /// `remote.log.manager.copy.max.bytes.per.second`.
    pub copy_bytes_per_second: u64,
    /// `remote.log.manager.fetch.max.bytes.per.second`.
    pub fetch_bytes_per_second: u64,
    /// `follower.fetch.last.tiered.offset.enable`.
    pub bootstraps_at_tiered_end: bool,
}

impl RemoteConfig {
    pub(super) fn read(reader: &Reader<'_>) -> RemoteConfig {
        let bucket = BucketConfig::read(&|key| reader.properties.get(key).cloned()).unwrap_or_else(|error| {
            reader
                .mistakes
                .add(mistake(reader.properties.contains_key(error.key), error));
            None
        });
        if bucket.is_some() && !reader.properties.contains_key(ENABLE) {
            reader.missing(ENABLE, "set it to true to use remote.log.storage.url");
        }
        RemoteConfig {
            bucket: bucket.filter(|_| reader.flag(ENABLE)),
            cache_bytes: reader.number("remote.log.cache.bytes"),
            task_interval_ms: reader.number("remote.log.manager.task.interval.ms"),
            backup_interval_ms: reader.number("remote.backup.interval.ms"),
            list_offsets_timeout_ms: reader.number("remote.list.offsets.request.timeout.ms"),
            copier_threads: reader.number("remote.log.manager.copier.thread.pool.size"),
            reader_threads: reader.number("remote.log.reader.threads"),
            copy_bytes_per_second: reader.number("remote.log.manager.copy.max.bytes.per.second"),
            fetch_bytes_per_second: reader.number("remote.log.manager.fetch.max.bytes.per.second"),
            bootstraps_at_tiered_end: reader.flag("follower.fetch.last.tiered.offset.enable"),
        }
    }
}

/// A URL may contain a password, so no value is shown.
fn mistake(is_set: bool, bucket::ConfigError { key, expected }: bucket::ConfigError) -> ConfigError {
    match is_set {
        true => super::listeners::invalid(key, "***", expected),
        false => ConfigError::Missing { key, expected },
    }
}
