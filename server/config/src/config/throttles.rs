//! How fast replicas that are not in sync may be copied.

use replication::ThrottleLimits;

use super::reader::Reader;

/// The limits of a broker's throttles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottlesConfig {
    /// For what it fetches.
    pub incoming: ThrottleLimits,
    /// For what it sends.
    pub outgoing: ThrottleLimits,
}

impl ThrottlesConfig {
    pub(super) fn read(reader: &Reader<'_>) -> ThrottlesConfig {
        let samples: i64 = reader.number("replication.quota.window.num");
        let seconds: i64 = reader.number("replication.quota.window.size.seconds");
        let incoming = ThrottleLimits {
            listed: reader.number("follower.replication.throttled.rate"),
            added_min: reader.number("reassignment.min.bytes.per.second"),
            added_max: reader.number("reassignment.max.bytes.per.second"),
            window_ms: samples.saturating_mul(seconds).saturating_mul(1_000),
        };
        let outgoing = ThrottleLimits {
            listed: reader.number("leader.replication.throttled.rate"),
            ..incoming
        };
        ThrottlesConfig { incoming, outgoing }
    }
}
