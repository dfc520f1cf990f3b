//! The keys `balancer.*`, read the same way by the broker and by the command line.

use model::config::{BALANCER_ENABLE, Value, broker_key};

/// What an operator has chosen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Whether the balancer acts without being asked.
    pub is_enabled: bool,
    /// For how long a calm cluster is uneven before balancing begins.
    pub delay_ms: u64,
    /// How many replicas move at a time.
    pub concurrent_moves: usize,
    /// Names of topics, and beginnings of names with a `*`, that balancing leaves where they are.
    pub excluded_topics: Vec<String>,
    /// A sync that takes less is never slow; 0 where none is.
    pub slow_disk_ms: u64,
    /// How far from its share a broker may be, as a part of that share.
    pub tolerance_percent: u64,
    /// How far it may be in any case, in replicas or leaders.
    pub tolerance_replicas: u64,
    /// The same in bytes.
    pub tolerance_bytes: u64,
}

impl Settings {
    /// Reads them; a key of which `given` knows nothing has its default.
    pub fn read(given: impl Fn(&str) -> Option<Value>) -> Settings {
        let value = |name: &str| {
            given(name).or_else(|| {
                let key = broker_key(name)?;
                key.parse(key.default?).ok()
            })
        };
        let number = |name: &str| match value(name) {
            Some(Value::Integer(number)) => u64::try_from(number).unwrap_or(0),
            _ => 0,
        };
        Settings {
            is_enabled: value(BALANCER_ENABLE) == Some(Value::Boolean(true)),
            delay_ms: number("balancer.delay.ms"),
            concurrent_moves: usize::try_from(number("balancer.max.concurrent.moves")).unwrap_or(1),
            excluded_topics: match value("balancer.excluded.topics") {
                Some(Value::List(names)) => names,
                _ => Vec::new(),
            },
            slow_disk_ms: number("balancer.slow.disk.ms"),
            tolerance_percent: number("balancer.tolerance.percent"),
            tolerance_replicas: number("balancer.tolerance.replicas"),
            tolerance_bytes: number("balancer.tolerance.bytes"),
        }
    }

    pub(crate) fn excludes(&self, topic: &str) -> bool {
        self.excluded_topics
            .iter()
            .any(|name| match name.strip_suffix('*') {
                Some(beginning) => topic.starts_with(beginning),
                None => name == topic,
            })
    }

    /// How far from a share of bytes is near enough.
    pub(crate) fn slack_in_bytes(&self, share: i128) -> i128 {
        self.part_of(share).max(self.tolerance_bytes.into())
    }

    /// The same of replicas or leaders.
    pub(crate) fn slack_in_replicas(&self, share: i128) -> i128 {
        self.part_of(share).max(self.tolerance_replicas.into())
    }

    fn part_of(&self, share: i128) -> i128 {
        share.saturating_mul(self.tolerance_percent.into()) / 100
    }
}

impl Default for Settings {
    fn default() -> Settings {
        Settings::read(|_| None)
    }
}
