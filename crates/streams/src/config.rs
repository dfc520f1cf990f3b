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
use crate::task::Reaction;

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

/// What a failure may do to results.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Guarantee {
    /// `at_least_once`: what was processed since the last commit is processed again.
    #[default]
    AtLeastOnce,
    /// `exactly_once_v2`: output, state and offsets count together or not at all, for who reads with `read_committed`.
    ExactlyOnce,
}

/// How the instances of an application divide its tasks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Rebalancing {
    /// `classic`: one of them assigns. For every broker; instances in Java cannot be in the same group.
    #[default]
    Classic,
    /// `streams`: the broker assigns and makes the internal topics (KIP-1071, Apache Kafka 4.2 and later). Standbys and
    /// warm-ups are then settings of the group, such as `streams.num.standby.replicas`.
    Streams,
}

macro_rules! config {
    ($($(#[$doc:meta])* $field:ident: $type:ty = $default:expr $(, from $from:ty)?;)*) => {
        /// The settings of an application: by methods, or by Kafka's names with [`StreamsConfig::with`].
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
    /// `application.id`: the group, and the beginning of the names of internal topics.
    application_id: String = String::new(), from &str;
    /// `processing.guarantee`.
    guarantee: Guarantee = Guarantee::AtLeastOnce;
    /// `group.protocol`.
    rebalancing: Rebalancing = Rebalancing::Classic;
    /// `commit.interval.ms`: unless it is given 30 s, and 100 ms with exactly once.
    commit_interval: Option<Duration> = None, from Duration;
    /// `num.stream.threads`: 1.
    threads: usize = 1;
    /// `num.standby.replicas`: how many other instances keep a copy of each task's state; 0.
    standby_replicas: usize = 0;
    /// `max.warmup.replicas`: how many tasks may be copied at a time in order to move them; 2.
    max_warmup_replicas: usize = 2;
    /// `acceptable.recovery.lag`: a task moves to an instance that lacks no more records of its changelogs; 10,000.
    acceptable_recovery_lag: u64 = 10_000;
    /// `state.dir`: the state lies in its folder `APPLICATION`, which one instance at a time can use.
    /// `gracchus-streams` in the system's folder of temporary files.
    state_dir: PathBuf = std::env::temp_dir().join("gracchus-streams"), from impl Into<PathBuf>;
    /// `state.cleanup.delay.ms`: how long the state of a task that has moved away is kept; 10 minutes.
    state_cleanup_delay: Duration = Duration::from_secs(600);
    /// `statestore.cache.max.bytes`: more uncommitted state than this, in all threads, brings on a commit; 10 MiB.
    /// With 0 every update of a table is forwarded, and the bound stays at 10 MiB.
    cache_max_bytes: usize = CACHE_BYTES;
    /// `statestore.block.cache.bytes`, which Java lacks: memory for what all stores have read from the disk, and as much
    /// again for what they have committed and not yet written there; 8 MiB.
    block_cache_bytes: u64 = 8 << 20;
    /// `replication.factor` of internal topics: the broker's unless it is given.
    replication_factor: Option<i16> = None, from i16;
    /// `max.task.idle.ms`: how long a task waits for an input of which the broker has nothing more; 0. With `None`,
    /// -1 by name, it does not even wait for what the broker has.
    max_task_idle: Option<Duration> = Some(Duration::ZERO);
    /// `repartition.purge.interval.ms`: how often processed records of repartition topics are deleted; 30 s.
    repartition_purge_interval: Duration = Duration::from_secs(30);
    /// `application.server`: the `host:port` under which others find this instance for queries.
    application_server: Option<String> = None, from String;
    /// `deserialization.exception.handler`: by name `fail`, `continue` or `dead-letter:TOPIC`.
    on_undecodable: Reaction = Reaction::Fail;
    /// `processing.exception.handler`, with the same values.
    on_failure: Reaction = Reaction::Fail;
    /// What formats need, such as a schema registry.
    resources: Resources = Resources::default();
    /// `topic.*`: settings of all internal topics, unless the topology gives them others.
    topic_configs: BTreeMap<String, String> = BTreeMap::new();
    /// What all clients are told: `bootstrap.servers`, `ssl.*` and so on.
    client: ClientConfig = ClientConfig::default();
    /// `producer.*`. Batches have 64 KiB and linger 20 ms, a thread's buffer has 8 MiB, a transaction 10 s.
    producer: ProducerConfig = ProducerConfig {
        linger: Duration::from_millis(20),
        batch_size: 64 << 10,
        buffer_memory: 8 << 20,
        transaction_timeout: TRANSACTION_TIMEOUT,
        ..ProducerConfig::default()
    };
    /// `consumer.*`, also for the membership. `auto.offset.reset` is `earliest`; a fetch has 4 MiB, 512 KiB of a
    /// partition, and waits 100 ms.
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
    /// The defaults, for an application and the brokers to ask first: `host:port`, separated by commas.
    pub fn new(application_id: &str, bootstrap_servers: &str) -> StreamsConfig {
        StreamsConfig::default()
            .application_id(application_id)
            .client(ClientConfig::default().bootstrap_servers(bootstrap_servers))
    }

    /// These settings with one changed, as [`StreamsConfig::set`] does it.
    pub fn with(mut self, key: &str, value: &str) -> Result<StreamsConfig> {
        self.set(key, value).map(|()| self)
    }

    /// Sets one setting as a properties file has it. Those of clients may stand plain, or behind `producer.` or
    /// `consumer.`. A name that nobody knows is refused.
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
                format!("`{key}` cannot be set: it follows from application.id and processing.guarantee");
            return Err(StreamsError::Invalid(words));
        }
        let mut knowing = targets.into_iter().filter(|target| target.knows(name)).peekable();
        let applied = match knowing.peek() {
            Some(_) => knowing.try_for_each(|target| target.apply(name, value)),
            None if ClientConfig::default().knows(name) => {
                let words = format!("`{key}` holds for all clients alike; set `{name}`");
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
            format!("`{id}` cannot be the application.id: it takes letters, digits, `.`, `_` and `-`")
        } else if self.threads == 0 || self.max_warmup_replicas == 0 {
            "num.stream.threads and max.warmup.replicas must be at least 1".to_owned()
        } else if self.application_server.is_some() && self.endpoint().is_none() {
            "application.server must be host:port".to_owned()
        } else if self.is_exactly_once() && self.commit_every() >= self.producer.transaction_timeout {
            "with exactly once commit.interval.ms must be less than transaction.timeout.ms".to_owned()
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
            "`{value}` cannot be the value of `{key}`: expected {expected}"
        ))
    }

    fn number<T: FromStr>(&self) -> Result<T> {
        let number = self.1.parse().ok().filter(|_| !self.1.starts_with('-'));
        number.ok_or_else(|| self.wrong("a number of at least 0"))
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
            ("num.threads", "1", "unknown setting `num.threads`"),
            ("consumer.linger.ms", "1", "unknown setting `consumer.linger.ms`"),
            ("producer.client.id", "x", "set `client.id`"),
            ("consumer.group.id", "x", "follows from application.id"),
            ("processing.guarantee", "exactly_once", "or `exactly_once_v2`"),
            ("replication.factor", "-2", "at least 0"),
        ] {
            let error = StreamsConfig::default().set(key, value).unwrap_err().to_string();
            assert!(error.contains(said), "{error}");
        }
        assert!(StreamsConfig::new("..", "a:1").check().is_err());
    }
}
