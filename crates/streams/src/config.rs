//! What an application can be told, under the names of Kafka Streams. Where a default differs, it is for less memory.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use client::{
    ClientConfig, ConsumerConfig, IsolationLevel, OffsetReset, ProducerConfig, Resources, SettingError,
    SettingTarget,
};

use crate::error::{Result, StreamsError};
use crate::processor::Reaction;

const CACHE_BYTES: usize = 10 << 20;
/// Java's for applications: so long the successor of a dead instance may have to wait.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(10);
/// Settings of clients that the library gives their values.
const OURS: [&str; 4] = [
    "group.id",
    "transactional.id",
    "enable.auto.commit",
    "partition.assignment.strategy",
];

/// The processing guarantee (`processing.guarantee`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Guarantee {
    /// `at_least_once`: after a failure, records processed since the last commit are reprocessed.
    #[default]
    AtLeastOnce,
    /// `exactly_once_v2`: output, state and offsets are committed atomically. Read the output with
    /// `read_committed`.
    ExactlyOnce,
}

/// The group protocol that assigns tasks to instances (`group.protocol`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Rebalancing {
    /// `classic`: the group leader assigns tasks. Works with every broker; Java instances cannot join the
    /// same group.
    #[default]
    Classic,
    /// `streams`: the broker assigns tasks and creates the internal topics (KIP-1071, Apache Kafka 4.2 and
    /// later). Standby and warm-up replicas are set in the group configuration, such as
    /// `streams.num.standby.replicas`.
    Streams,
}

macro_rules! config {
    ($($(#[$doc:meta])* $field:ident: $type:ty = $default:expr $(, from $from:ty)?;)*) => {
        /// The configuration of an application. Use the builder methods, or Kafka's keys with
        /// [`StreamsConfig::with`].
        #[derive(Clone, Debug)]
        #[non_exhaustive]
        pub struct StreamsConfig {
            $($(#[$doc])* pub $field: $type,)*
        }

        impl Default for StreamsConfig {
            fn default() -> Self {
                StreamsConfig { $($field: $default,)* }
            }
        }

        impl StreamsConfig {
            $(
                $(#[$doc])*
                #[must_use]
                pub fn $field(mut self, value: config!(@taken $type $(, $from)?)) -> Self {
                    self.$field = value.into();
                    self
                }
            )*
        }
    };
    (@taken $type:ty) => { $type };
    (@taken $type:ty, $from:ty) => { $from };
}

config! {
    /// `application.id`: the group id and the prefix of internal topic names.
    application_id: String = String::new(), from &str;
    /// `processing.guarantee`.
    guarantee: Guarantee = Guarantee::AtLeastOnce;
    /// `group.protocol`.
    rebalancing: Rebalancing = Rebalancing::Classic;
    /// `commit.interval.ms`. Default: 30 s, or 100 ms with exactly-once.
    commit_interval: Option<Duration> = None, from Duration;
    /// `num.stream.threads`. Default: 1.
    threads: usize = 1;
    /// `num.standby.replicas`: the number of standby replicas per task. Default: 0.
    standby_replicas: usize = 0;
    /// `max.warmup.replicas`: the maximum number of warm-up replicas at a time, used to migrate tasks.
    /// Default: 2.
    max_warmup_replicas: usize = 2;
    /// `acceptable.recovery.lag`: the maximum changelog lag, in records, at which an instance can take over a
    /// task. Default: 10,000.
    acceptable_recovery_lag: u64 = 10_000;
    /// `state.dir`: state is stored in the subdirectory `APPLICATION`, which only one instance can use at a
    /// time. Default: `gracchus-streams` in the system's temporary directory.
    state_dir: PathBuf = std::env::temp_dir().join("gracchus-streams"), from impl Into<PathBuf>;
    /// `state.cleanup.delay.ms`: how long local state is kept after its task has migrated. Default: 10
    /// minutes.
    state_cleanup_delay: Duration = Duration::from_secs(600);
    /// `statestore.cache.max.bytes`: the limit on uncommitted state across all threads; exceeding it triggers
    /// a commit. Default: 10 MiB. With 0, every table update is forwarded and the limit stays at 10 MiB.
    cache_max_bytes: usize = CACHE_BYTES;
    /// `statestore.block.cache.bytes` (not in Java): the size of the read cache shared by all stores. The
    /// same amount again buffers committed writes that are not on disk yet. Default: 8 MiB.
    block_cache_bytes: u64 = 8 << 20;
    /// `replication.factor` of internal topics. Default: the broker's.
    replication_factor: Option<i16> = None, from i16;
    /// `max.task.idle.ms`: how long a task waits for an input partition that has no more records on the
    /// broker. Default: 0. With `None` (-1), it does not wait even for records that the broker already has.
    max_task_idle: Option<Duration> = Some(Duration::ZERO);
    /// `repartition.purge.interval.ms`: how often processed records are deleted from repartition topics.
    /// Default: 30 s.
    repartition_purge_interval: Duration = Duration::from_secs(30);
    /// `application.server`: the `host:port` that this instance advertises for interactive queries.
    application_server: Option<String> = None, from String;
    /// `deserialization.exception.handler`: `fail`, `continue` or `dead-letter:TOPIC`.
    on_undecodable: Reaction = Reaction::Fail;
    /// `processing.exception.handler`, with the same values.
    on_failure: Reaction = Reaction::Fail;
    /// Shared resources for serializers and deserializers, such as a schema registry.
    resources: Resources = Resources::default();
    /// `topic.*`: the configuration of all internal topics, unless the topology overrides it.
    topic_configs: BTreeMap<String, String> = BTreeMap::new();
    /// The configuration shared by all clients, such as `bootstrap.servers` and `ssl.*`.
    client: ClientConfig = ClientConfig::default();
    /// `producer.*`. Defaults: 64 KiB batches, 20 ms linger, an 8 MiB buffer per thread, a 10 s transaction
    /// timeout.
    producer: ProducerConfig = ProducerConfig {
        linger: Duration::from_millis(20),
        batch_size: 64 << 10,
        buffer_memory: 8 << 20,
        transaction_timeout: TRANSACTION_TIMEOUT,
        ..ProducerConfig::default()
    };
    /// `consumer.*`, including group membership. Defaults: `auto.offset.reset=earliest`; fetches of 4 MiB,
    /// 512 KiB per partition, with a 100 ms wait.
    consumer: ConsumerConfig = ConsumerConfig {
        auto_offset_reset: OffsetReset::Earliest,
        fetch_max_bytes: 4 << 20,
        max_partition_fetch_bytes: 512 << 10,
        fetch_max_wait: Duration::from_millis(100),
        max_poll_records: 1000,
        ..ConsumerConfig::default()
    };
}

impl StreamsConfig {
    /// Creates the default configuration. `bootstrap_servers` is a comma-separated list of `host:port`.
    pub fn new(application_id: &str, bootstrap_servers: &str) -> StreamsConfig {
        StreamsConfig::default()
            .application_id(application_id)
            .client(ClientConfig::default().bootstrap_servers(bootstrap_servers))
    }

    /// Returns this configuration with one key changed; see [`StreamsConfig::set`].
    pub fn with(mut self, key: &str, value: &str) -> Result<StreamsConfig> {
        self.set(key, value).map(|()| self)
    }

    /// Sets one key, as in a properties file. Client keys may be unprefixed, or prefixed with `producer.` or
    /// `consumer.`. Unknown keys are rejected.
    pub fn set(&mut self, key: &str, value: &str) -> Result {
        let given = Given(key, value.trim());
        match key {
            "application.id" => self.application_id = given.1.to_owned(),
            "processing.guarantee" => {
                self.guarantee = given.one_of([
                    ("at_least_once", Guarantee::AtLeastOnce),
                    ("exactly_once_v2", Guarantee::ExactlyOnce),
                ])?;
            }
            "group.protocol" => {
                self.rebalancing = given.one_of([
                    ("classic", Rebalancing::Classic),
                    ("streams", Rebalancing::Streams),
                ])?;
            }
            "commit.interval.ms" => self.commit_interval = Some(given.time()?),
            "num.stream.threads" => self.threads = given.number()?,
            "num.standby.replicas" => self.standby_replicas = given.number()?,
            "max.warmup.replicas" => self.max_warmup_replicas = given.number()?,
            "acceptable.recovery.lag" => self.acceptable_recovery_lag = given.number()?,
            "state.dir" => self.state_dir = given.1.into(),
            "state.cleanup.delay.ms" => self.state_cleanup_delay = given.time()?,
            "statestore.cache.max.bytes" => self.cache_max_bytes = given.number()?,
            "statestore.block.cache.bytes" => self.block_cache_bytes = given.number()?,
            "replication.factor" if given.1 == "-1" => self.replication_factor = None,
            "replication.factor" => self.replication_factor = Some(given.number()?),
            "max.task.idle.ms" if given.1 == "-1" => self.max_task_idle = None,
            "max.task.idle.ms" => self.max_task_idle = Some(given.time()?),
            "repartition.purge.interval.ms" => self.repartition_purge_interval = given.time()?,
            "application.server" => self.application_server = (!given.1.is_empty()).then(|| given.1.into()),
            "deserialization.exception.handler" => self.on_undecodable = given.reaction()?,
            "processing.exception.handler" => self.on_failure = given.reaction()?,
            _ => return self.set_for_clients(key, value),
        }
        Ok(())
    }

    fn set_for_clients(&mut self, key: &str, value: &str) -> Result {
        let (name, targets): (&str, Vec<&mut dyn SettingTarget>) = match key.split_once('.') {
            Some(("topic", name)) => {
                self.topic_configs.insert(name.to_owned(), value.to_owned());
                return Ok(());
            }
            Some(("producer", name)) => (name, vec![&mut self.producer]),
            Some(("consumer", name)) => (name, vec![&mut self.consumer]),
            _ => (
                key,
                vec![&mut self.client, &mut self.producer, &mut self.consumer],
            ),
        };
        if OURS.contains(&name) {
            let words =
                format!("`{key}` cannot be set: it is derived from application.id and processing.guarantee");
            return Err(StreamsError::Invalid(words));
        }
        let mut knowing = targets.into_iter().filter(|target| target.knows(name)).peekable();
        let applied = match knowing.peek() {
            Some(_) => knowing.try_for_each(|target| target.apply(name, value)),
            None if ClientConfig::default().knows(name) => {
                let words = format!("`{key}` cannot be set per client; set `{name}` instead");
                return Err(StreamsError::Invalid(words));
            }
            None => Err(SettingError::Unknown(key.to_owned())),
        };
        applied.map_err(|error| StreamsError::Invalid(error.to_string()))
    }

    /// Refuses what cannot run.
    pub(crate) fn check(&self) -> Result {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        let id = &self.application_id;
        let words = if id.trim_matches('.').is_empty() || !id.bytes().all(is_plain) {
            format!("invalid application.id `{id}`: only letters, digits, `.`, `_` and `-` are allowed")
        } else if self.threads == 0 || self.max_warmup_replicas == 0 {
            "num.stream.threads and max.warmup.replicas must be at least 1".to_owned()
        } else if self.application_server.is_some() && self.endpoint().is_none() {
            "application.server must be host:port".to_owned()
        } else if self.is_exactly_once() && self.commit_every() >= self.producer.transaction_timeout {
            "with exactly_once_v2, commit.interval.ms must be less than transaction.timeout.ms".to_owned()
        } else {
            return Ok(());
        };
        Err(StreamsError::Invalid(words))
    }

    pub(crate) fn is_exactly_once(&self) -> bool {
        self.guarantee == Guarantee::ExactlyOnce
    }

    pub(crate) fn commit_every(&self) -> Duration {
        let usual = if self.is_exactly_once() { 100 } else { 30_000 };
        self.commit_interval.unwrap_or(Duration::from_millis(usual))
    }

    /// How much one thread may have uncommitted.
    pub(crate) fn uncommitted_bytes_max(&self) -> usize {
        match self.cache_max_bytes {
            0 => CACHE_BYTES / self.threads,
            bytes => bytes.div_ceil(self.threads),
        }
    }

    pub(crate) fn endpoint(&self) -> Option<(&str, u16)> {
        let (host, port) = self.application_server.as_ref()?.rsplit_once(':')?;
        Some((host, port.parse().ok()?))
    }

    /// For a consumer without a group.
    pub(crate) fn reading(&self) -> ConsumerConfig {
        ConsumerConfig {
            group_id: None,
            group_instance_id: None,
            enable_auto_commit: false,
            allow_auto_create_topics: false,
            isolation_level: match self.guarantee {
                Guarantee::AtLeastOnce => self.consumer.isolation_level,
                Guarantee::ExactlyOnce => IsolationLevel::ReadCommitted,
            },
            ..self.consumer.clone()
        }
    }
}

/// A name and its value.
struct Given<'a>(&'a str, &'a str);

impl Given<'_> {
    fn wrong(&self, expected: &str) -> StreamsError {
        let Given(key, value) = self;
        StreamsError::Invalid(format!(
            "invalid value `{value}` for `{key}`: expected {expected}"
        ))
    }

    fn number<T: FromStr>(&self) -> Result<T> {
        let number = self.1.parse().ok().filter(|_| !self.1.starts_with('-'));
        number.ok_or_else(|| self.wrong("a non-negative integer"))
    }

    fn time(&self) -> Result<Duration> {
        self.number().map(Duration::from_millis)
    }

    fn one_of<T: Copy>(&self, choices: [(&str, T); 2]) -> Result<T> {
        let found = choices.iter().find(|(text, _)| text.eq_ignore_ascii_case(self.1));
        let wrong = || self.wrong(&format!("`{}` or `{}`", choices[0].0, choices[1].0));
        found.map(|(_, choice)| *choice).ok_or_else(wrong)
    }

    fn reaction(&self) -> Result<Reaction> {
        match (self.1, self.1.strip_prefix("dead-letter:")) {
            (_, Some(topic)) if !topic.is_empty() => Ok(Reaction::DeadLetter(topic.to_owned())),
            ("fail", _) => Ok(Reaction::Fail),
            ("continue", _) => Ok(Reaction::Skip),
            _ => Err(self.wrong("`fail`, `continue` or `dead-letter:TOPIC`")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_go_where_their_names_say() {
        let mut config = StreamsConfig::default();
        for (key, value) in [
            ("application.id", "app"),
            ("bootstrap.servers", "a:1"),
            ("processing.guarantee", "exactly_once_v2"),
            ("producer.linger.ms", "7"),
            ("auto.offset.reset", "latest"),
            ("topic.segment.ms", "9"),
            ("max.task.idle.ms", "-1"),
        ] {
            config.set(key, value).unwrap();
        }
        config.check().unwrap();
        assert_eq!(config.commit_every(), Duration::from_millis(100));
        assert_eq!(config.client.bootstrap_servers, ["a:1"]);
        assert_eq!(config.producer.linger, Duration::from_millis(7));
        assert_eq!(config.reading().auto_offset_reset, OffsetReset::Latest);
        assert_eq!(config.reading().isolation_level, IsolationLevel::ReadCommitted);
        assert_eq!(config.topic_configs["segment.ms"], "9");
        assert_eq!(config.max_task_idle, None);
    }

    #[test]
    fn what_cannot_be_taken_is_refused_with_what_would_be_right() {
        for (key, value, said) in [
            ("num.threads", "1", "unknown configuration key `num.threads`"),
            (
                "consumer.linger.ms",
                "1",
                "unknown configuration key `consumer.linger.ms`",
            ),
            ("producer.client.id", "x", "set `client.id`"),
            ("consumer.group.id", "x", "derived from application.id"),
            ("processing.guarantee", "exactly_once", "or `exactly_once_v2`"),
            ("replication.factor", "-2", "non-negative integer"),
        ] {
            let error = StreamsConfig::default().set(key, value).unwrap_err().to_string();
            assert!(error.contains(said), "{error}");
        }
        assert!(StreamsConfig::new("..", "a:1").check().is_err());
    }
}
