//! What setting a key comes to, and for one that nothing acts on, why not.

use super::key::ConfigKey;

/// Who names one of these relies on it to refuse somebody something. A node that started all the same would be open where
/// its configuration says that it is closed.
pub const NOT_ENFORCED: [&str; 3] = [
    "create.topic.policy.class.name",
    "alter.config.policy.class.name",
    "client.quota.callback.class",
];

/// What setting a key comes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// It does what its doc says.
    Honoured,
    /// It is accepted, and tunes a part of Apache Kafka that has no counterpart here; with the reason.
    NoSuchPart(&'static str),
    /// It is accepted, and belongs to this feature, which is not served yet.
    NotServedYet(&'static str),
    /// It is refused; where and why.
    Refused(&'static str),
}

use Effect::{NoSuchPart, NotServedYet, Refused};

/// For keys without a doc: the first row counts that has a part of the key's name, among those between its spaces.
const REASONS: &[(&str, Effect)] = &[
    (
        "remote.log.metadata. remote.log.storage.manager.",
        NoSuchPart(
            "tiered storage needs no plugin, and keeps its metadata in the bucket; see remote.log.storage.url",
        ),
    ),
    (
        "ssl.",
        NoSuchPart("Java's TLS stack is not used; ssl.enabled.protocols selects the TLS versions"),
    ),
    (
        "sasl.kerberos.",
        NoSuchPart("kinit is not run; tickets are renewed when a connection needs them"),
    ),
    (
        "oauthbearer.assertion.",
        NotServedYet("token requests with a signed assertion"),
    ),
    (
        "oauthbearer.scope.claim",
        NoSuchPart("authorization uses only ACLs, not token scopes"),
    ),
    ("purgatory", NoSuchPart("delayed requests need no purging")),
    (
        ".class security.providers reporters",
        NoSuchPart("Java classes are not loaded"),
    ),
    (
        "metrics. controller.performance.",
        NoSuchPart("metrics are not sampled as in Java; see `http.listener`"),
    ),
    (
        "sasl.login.",
        NoSuchPart("there is no login thread; tokens are fetched and refreshed when a connection needs them"),
    ),
    (
        "alter.log.dirs.replication.quota.",
        NoSuchPart("moves between log directories are throttled continuously, not over samples"),
    ),
    (
        "early.start.listeners",
        NoSuchPart("controller listeners always start before ACLs are loaded, and broker listeners after"),
    ),
    (
        "remote.",
        NoSuchPart("tiered storage has no such pool, window or limit"),
    ),
    (
        "assignor.offload",
        NoSuchPart("small groups are assigned inline, large ones on a separate thread"),
    ),
    ("two.phase", NotServedYet("two-phase commit")),
    (
        "compression.codec",
        NotServedYet("compression of coordinator records"),
    ),
    ("lz4.level", NoSuchPart("lz4 always uses the fastest level")),
    (
        "replica.socket.receive.",
        NoSuchPart("the operating system sizes the buffers of replica fetcher connections"),
    ),
    (".threads", NoSuchPart("this thread pool does not exist")),
    (
        ".linger.",
        NoSuchPart("writes do not linger; records that arrive during a flush go into the next one"),
    ),
    (".buffer. .bytes", NoSuchPart("this size is not configurable")),
    (
        ".ms .millis",
        NoSuchPart("this timer does not exist or is not configurable"),
    ),
];

impl ConfigKey {
    /// What setting it comes to.
    pub fn effect(&self) -> Effect {
        if self.is_honoured() {
            return Effect::Honoured;
        }
        if NOT_ENFORCED.contains(&self.name) {
            return Refused("any value at startup, because the plugin would not be enforced");
        }
        let mut rows = REASONS.iter();
        let row = rows.find(|(parts, _)| parts.split(' ').any(|part| self.name.contains(part)));
        row.map_or(UNEXPLAINED, |(_, effect)| *effect)
    }
}

const UNEXPLAINED: Effect = NotServedYet("this key");

impl std::fmt::Display for Effect {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Effect::Honoured => write!(f, "Supported"),
            NoSuchPart(why) => write!(f, "Accepted but ignored ({why})"),
            NotServedYet(feature) => write!(f, "Accepted but ignored (not supported yet: {feature})"),
            Refused(what) => write!(f, "Rejected ({what})"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{broker_keys, group_keys, hidden_broker_keys, topic_keys};

    #[test]
    fn every_key_without_effect_has_a_reason() {
        for key in broker_keys()
            .chain(hidden_broker_keys())
            .chain(topic_keys())
            .chain(group_keys())
        {
            assert_ne!(key.effect(), super::UNEXPLAINED, "{}", key.name);
        }
    }
}
