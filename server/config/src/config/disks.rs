//! What a broker does about a log directory that has failed.

use std::time::Duration;

use super::reader::Reader;

/// Log directories that fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DisksConfig {
    /// For how long this broker may be named as the leader of what lies in one, before it halts.
    pub failure_timeout: Duration,
    /// For how long a test write may take before its directory counts as hung; zero where that is not checked.
    pub hang_timeout: Duration,
    /// The pause before the first attempt to open one again.
    pub retry_backoff: Duration,
    /// After so long its replicas are copied into the other directories; `None` where they never are.
    pub rebuild_delay: Option<Duration>,
}

impl DisksConfig {
    pub(super) fn read(reader: &Reader<'_>) -> DisksConfig {
        let rebuild_delay_ms: i64 = reader.number("log.dir.rebuild.delay.ms");
        DisksConfig {
            failure_timeout: Duration::from_millis(reader.number("log.dir.failure.timeout.ms")),
            hang_timeout: Duration::from_millis(reader.number("log.dir.hang.timeout.ms")),
            retry_backoff: Duration::from_millis(reader.number("log.dir.retry.backoff.ms")),
            rebuild_delay: u64::try_from(rebuild_delay_ms).ok().map(Duration::from_millis),
        }
    }
}
