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
        "remote.storage.enable",
        Refused("`true`, when a topic is made or altered, because tiered storage is not served yet"),
    ),
    (
        "ssl.",
        NoSuchPart("TLS is not Java's here; ssl.enabled.protocols chooses its versions"),
    ),
    (
        "sasl.kerberos.",
        NoSuchPart("no kinit is run; tickets are renewed when a connection needs them"),
    ),
    (
        "oauthbearer.assertion.",
        NotServedYet("asking for a token with a signed assertion"),
    ),
    (
        "oauthbearer.scope.claim",
        NoSuchPart("only ACLs give rights, and they do not look at scopes"),
    ),
    ("purgatory", NoSuchPart("waiting requests need no purging")),
    (
        ".class security.providers reporters",
        NoSuchPart("no Java classes are loaded"),
    ),
    (
        "metrics. controller.performance.",
        NoSuchPart("metrics are not sampled as in Java; see `http.listener`"),
    ),
    (
        "sasl.login.",
        NoSuchPart(
            "no thread of Java's logs in; tokens are fetched and renewed when a connection needs them",
        ),
    ),
    (
        "alter.log.dirs.replication.quota.",
        NoSuchPart("copies between log directories are paced step by step, not over samples"),
    ),
    (
        "early.start.listeners",
        NoSuchPart(
            "the listeners of controllers always start before the ACLs are known, those of brokers never",
        ),
    ),
    ("remote. local.retention. tiered", NotServedYet("tiered storage")),
    (
        "assignor.offload",
        NoSuchPart("small groups are assigned on the spot, large ones on a thread of their own"),
    ),
    ("two.phase", NotServedYet("two-phase commit")),
    (
        "compression.codec",
        NotServedYet("compression of what coordinators write"),
    ),
    ("lz4.level", NoSuchPart("lz4 has one level here, the fastest")),
    (
        "replica.socket.receive.",
        NoSuchPart("the system sizes the buffers of connections to leaders"),
    ),
    (".threads", NoSuchPart("there is no such pool of threads")),
    (
        ".linger.",
        NoSuchPart("writes do not linger; what comes during one sync goes with the next"),
    ),
    (".buffer. .bytes", NoSuchPart("this size is not adjustable")),
    (
        ".ms .millis",
        NoSuchPart("this timer does not exist, or is not adjustable"),
    ),
];

impl ConfigKey {
    /// What setting it comes to.
    pub fn effect(&self) -> Effect {
        if self.is_honoured() {
            return Effect::Honoured;
        }
        if NOT_ENFORCED.contains(&self.name) {
            return Refused("any value, at the start, because nothing would carry out that check");
        }
        let mut rows = REASONS.iter();
        let row = rows.find(|(parts, _)| parts.split(' ').any(|part| self.name.contains(part)));
        row.map_or(UNEXPLAINED, |(_, effect)| *effect)
    }
}

const UNEXPLAINED: Effect = NotServedYet("this setting");

impl std::fmt::Display for Effect {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Effect::Honoured => write!(f, "Honoured"),
            NoSuchPart(why) => write!(f, "Accepted without effect ({why})"),
            NotServedYet(feature) => write!(f, "Accepted without effect (not served yet: {feature})"),
            Refused(what) => write!(f, "Refused ({what})"),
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
