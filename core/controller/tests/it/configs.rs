//! Settings that somebody changes: what each kind of resource takes, with which error it refuses, and what follows.

use std::sync::Arc;

use controller::{
    AlterConfigs, AlterConfigsReply, Amendment, ConfigChange, ConfigOperation, CreateTopic, Mode,
    alter_configs, create_topics,
};
use metadata::image::{ConfigKind, LevelRange, REPLICATION};
use model::{BrokerId, ErrorCode};

use super::Cluster;
use super::stage::check;

const TOPIC: ConfigKind = ConfigKind::TOPIC;
const BROKER: ConfigKind = ConfigKind::BROKER;
const GROUP: ConfigKind = ConfigKind::GROUP;
const METRICS: ConfigKind = ConfigKind::CLIENT_METRICS;

/// Amendments from words: `key=value`, `-key`, `key+=item`, `key-=item`, `key=` for an empty value, `key!` for null.
pub(super) fn amendments(words: &str) -> Vec<Amendment> {
    let amendment = |word: &str| {
        let (name, operation, value) = if let Some(name) = word.strip_prefix('-') {
            (name, ConfigOperation::Delete, None)
        } else if let Some(name) = word.strip_suffix('!') {
            (name, ConfigOperation::Set, None)
        } else if let Some((name, value)) = word.split_once("+=") {
            (name, ConfigOperation::Append, Some(value))
        } else if let Some((name, value)) = word.split_once("-=") {
            (name, ConfigOperation::Subtract, Some(value))
        } else {
            let (name, value) = word.split_once('=').expect("key=value");
            (name, ConfigOperation::Set, Some(value))
        };
        Amendment {
            name: name.into(),
            operation,
            value: value.map(Into::into),
        }
    };
    words.split_whitespace().map(amendment).collect()
}

fn amend(kind: ConfigKind, name: &str, words: &str) -> AlterConfigs {
    AlterConfigs {
        kind,
        name: name.into(),
        change: ConfigChange::Amend(amendments(words)),
    }
}

fn replace(kind: ConfigKind, name: &str, settings: &[(&str, Option<&str>)]) -> AlterConfigs {
    let setting = |(name, value): &(&str, Option<&str>)| (Arc::from(*name), value.map(Arc::from));
    AlterConfigs {
        kind,
        name: name.into(),
        change: ConfigChange::Replace(settings.iter().map(setting).collect()),
    }
}

/// Brokers 1 to 3 and the topic `t` on them.
fn cluster() -> Cluster {
    let mut cluster = Cluster::of(3);
    let topic = CreateTopic {
        name: "t".into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![(0, [1, 2, 3].map(BrokerId).into())],
        ..CreateTopic::default()
    };
    let made = cluster.decide(|context, entropy| create_topics(context, &[topic], Mode::Commit, entropy));
    made[0].1.as_ref().unwrap();
    cluster
}

fn alter(cluster: &mut Cluster, changes: &[AlterConfigs], mode: Mode) -> AlterConfigsReply {
    cluster.decide(|context, _| alter_configs(context, changes, mode))
}

/// What a resource has after a change that must succeed.
fn after(cluster: &mut Cluster, change: AlterConfigs) -> String {
    let (kind, name) = (change.kind, change.name.clone());
    alter(cluster, &[change], Mode::Commit)[0].as_ref().unwrap();
    let settings = cluster.image().configs.of(kind, &name).iter();
    let settings: Vec<String> = settings.map(|(name, value)| format!("{name}={value}")).collect();
    settings.join(" ")
}

#[test]
fn a_setting_that_apache_kafka_would_ignore_is_refused_while_one_of_its_brokers_is_registered() {
    let mut cluster = Cluster::empty();
    let mut ours = super::registration(1);
    ours.features
        .insert(REPLICATION.into(), LevelRange { min: 0, max: 1 });
    let epoch = cluster.join(&ours).unwrap();
    cluster.start(1, epoch);
    let create = |cluster: &mut Cluster, name: &str| {
        let topic = CreateTopic {
            name: name.into(),
            num_partitions: 1,
            replication_factor: 1,
            configs: vec![("durability".into(), Some("fsync".into()))],
            ..CreateTopic::default()
        };
        let made = cluster.decide(|context, entropy| create_topics(context, &[topic], Mode::Commit, entropy));
        made[0].1.as_ref().err().map(|error| error.code())
    };
    assert_eq!(create(&mut cluster, "t"), None);

    cluster.join(&super::registration(2)).unwrap();
    assert_eq!(create(&mut cluster, "u"), Some(ErrorCode::InvalidConfig));
    for words in [
        "durability=pagecache",
        "mirror.source=a",
        "confluent.value.schema.validation=true",
    ] {
        let refused = alter(&mut cluster, &[amend(TOPIC, "t", words)], Mode::Commit)
            .remove(0)
            .unwrap_err();
        assert!(
            refused.to_string().starts_with("Broker 2 runs Apache Kafka"),
            "{refused}"
        );
    }
    let kept = replace(
        TOPIC,
        "t",
        &[("durability", Some("fsync")), ("segment.ms", Some("5"))],
    );
    assert_eq!(after(&mut cluster, kept), "durability=fsync segment.ms=5");
    assert_eq!(
        after(&mut cluster, amend(TOPIC, "t", "-durability")),
        "segment.ms=5"
    );
}

#[test]
fn settings_are_set_removed_and_amended() {
    let mut cluster = cluster();
    for (words, expected) in [
        ("retention.ms=1000 segment.ms=5", "retention.ms=1000 segment.ms=5"),
        ("-segment.ms -no.such.key", "retention.ms=1000"),
        (
            "cleanup.policy+=compact",
            "cleanup.policy=delete,compact retention.ms=1000",
        ),
        (
            "cleanup.policy+=compact,delete",
            "cleanup.policy=delete,compact retention.ms=1000",
        ),
        (
            "cleanup.policy-=delete,delete",
            "cleanup.policy=compact retention.ms=1000",
        ),
        ("cleanup.policy-=compact", "cleanup.policy= retention.ms=1000"),
        (
            "preallocate=TRUE -cleanup.policy -retention.ms",
            "preallocate=true",
        ),
    ] {
        assert_eq!(after(&mut cluster, amend(TOPIC, "t", words)), expected, "{words}");
    }
    // Whoever replaces all has to name all.
    let two = [("retention.ms", Some("7")), ("segment.ms", Some("8"))];
    assert_eq!(
        after(&mut cluster, replace(TOPIC, "t", &two)),
        "retention.ms=7 segment.ms=8"
    );
    assert_eq!(
        after(&mut cluster, replace(TOPIC, "t", &two[..1])),
        "retention.ms=7"
    );
    assert_eq!(after(&mut cluster, replace(TOPIC, "t", &[])), "");
}

#[test]
fn a_list_begins_with_what_the_brokers_have() {
    let mut cluster = cluster();
    Arc::make_mut(&mut cluster.settings.given).insert("log.cleanup.policy".to_owned(), "compact".to_owned());
    assert_eq!(
        after(&mut cluster, amend(TOPIC, "t", "cleanup.policy+=delete")),
        "cleanup.policy=compact,delete"
    );
    after(&mut cluster, amend(BROKER, "", "log.cleanup.policy=delete"));
    after(&mut cluster, amend(TOPIC, "t", "-cleanup.policy"));
    assert_eq!(
        after(&mut cluster, amend(TOPIC, "t", "cleanup.policy-=delete")),
        "cleanup.policy="
    );
}

/// Who, what is wanted of them, and how it is refused. `all` has no name.
const MISTAKES: &str = "
topic none retention.ms=1 -> UnknownTopicOrPartition: The topic 'none' does not exist.
topic none no.such=1 -> InvalidConfig: Unknown topic config name: no.such
topic a/b retention.ms=1 -> InvalidTopicException: Topic name is invalid
topic all retention.ms=1 -> InvalidRequest: Default topic resources
topic t log.retention.ms=1 -> InvalidConfig: Unknown topic config name
topic t retention.ms=soon -> InvalidConfig: Invalid value soon for configuration retention.ms
topic t retention.ms=${env:HOME} -> InvalidConfig: Invalid value ${env:HOME} for
topic t retention.ms! -> InvalidRequest: Null value not supported for : retention.ms
topic t retention.ms=1 retention.ms=2 -> InvalidRequest: duplicate config keys
topic t retention.ms+=1 -> InvalidConfig: Can't APPEND to key retention.ms
topic t no.such-=1 -> InvalidConfig: Can't SUBTRACT to key no.such
topic t cleanup.policy+=shred -> InvalidConfig: Invalid value delete,shred
topic t remote.storage.enable=true -> InvalidConfig: Tiered Storage functionality is disabled
broker 1 node.id=7 broker.rack=r -> InvalidRequest: dynamically: [node.id, broker.rack]
broker all log.retention.ms=x -> InvalidRequest: Invalid value x
broker all cordoned.log.dirs=* -> InvalidRequest: broker id must be specified
broker 1 min.insync.replicas=2 -> InvalidConfig: cannot be set for a single broker
broker all -min.insync.replicas -> InvalidConfig: cannot be removed
broker 7 log.retention.ms=1 -> BrokerIdNotRegistered: No node with id 7 found.
broker x log.retention.ms=1 -> InvalidRequest: Unable to parse broker name
broker -1 log.retention.ms=1 -> InvalidRequest: Unable to parse broker name
broker 4294967295 log.retention.ms=1 -> InvalidRequest: Unable to parse broker name
group g consumer.session.timeout.ms=1 -> InvalidConfig: in the range 45000 to 60000
group g no.such=1 -> InvalidConfig: Unknown group config name: no.such
group all consumer.session.timeout.ms=50000 -> InvalidRequest: Default group
metrics m interval.ms=1 -> InvalidRequest: Invalid value 1
metrics m interval.ms=x -> InvalidConfig: Invalid value x
metrics m no.such=1 -> InvalidRequest: Unknown client metrics configuration: no.such
metrics m metrics+=a -> InvalidConfig: Can't APPEND to key metrics
metrics all interval.ms=1000 -> InvalidRequest: Subscription name
another x a=1 -> InvalidRequest: Unknown resource type 3
";

#[test]
fn each_mistake_has_kafkas_code() {
    let mut cluster = cluster();
    for line in MISTAKES.trim().lines() {
        let (wanted, expected) = line.split_once(" -> ").unwrap();
        let (code, text) = expected.split_once(": ").unwrap();
        let (kind, wanted) = wanted.split_once(' ').unwrap();
        let (name, words) = wanted.split_once(' ').unwrap();
        let kind = match kind {
            "topic" => TOPIC,
            "broker" => BROKER,
            "group" => GROUP,
            "metrics" => METRICS,
            _ => ConfigKind(3),
        };
        let name = if name == "all" { "" } else { name };
        let before = cluster.image().clone();
        let refused = alter(&mut cluster, &[amend(kind, name, words)], Mode::Commit).remove(0);
        let refused = refused.expect_err(line);
        assert_eq!(format!("{:?}", refused.code()), code, "{line}: {refused}");
        assert!(refused.to_string().contains(text), "{line}: {refused}");
        assert_eq!(*cluster.image(), before, "{line}");
    }
    let unknown = AlterConfigs {
        change: ConfigChange::Amend(vec![Amendment {
            name: "retention.ms".into(),
            operation: ConfigOperation::from_code(9),
            value: Some("1".into()),
        }]),
        ..amend(TOPIC, "t", "")
    };
    let refused = alter(&mut cluster, &[unknown], Mode::Commit)
        .remove(0)
        .unwrap_err();
    assert_eq!(refused.to_string(), "Unknown operations type 9");
    let null = replace(TOPIC, "t", &[("retention.ms", None)]);
    assert!(alter(&mut cluster, &[null], Mode::Commit)[0].is_err());
}

#[test]
fn a_topic_is_checked_with_what_it_has_already() {
    let mut cluster = cluster();
    after(&mut cluster, amend(TOPIC, "t", "max.compaction.lag.ms=5"));
    let refused = alter(
        &mut cluster,
        &[amend(TOPIC, "t", "min.compaction.lag.ms=6")],
        Mode::Commit,
    );
    assert!(
        refused[0]
            .as_ref()
            .unwrap_err()
            .to_string()
            .contains("max.compaction.lag.ms=5")
    );
    after(
        &mut cluster,
        amend(TOPIC, "t", "min.compaction.lag.ms=6 -max.compaction.lag.ms"),
    );
}

#[test]
fn resources_succeed_and_fail_by_themselves_unless_they_are_named_twice() {
    let mut cluster = cluster();
    let changes = [
        amend(GROUP, "g", "consumer.session.timeout.ms=50000"),
        amend(TOPIC, "t", "retention.ms=1"),
        amend(METRICS, "m", "no.such=1"),
        amend(TOPIC, "t", "retention.ms=2"),
        amend(
            BROKER,
            "",
            "my.plugin.key=1 listener.name.inside.max.connections=5",
        ),
    ];
    let codes = |reply: AlterConfigsReply| -> Vec<ErrorCode> {
        let code = |result: Result<(), controller::AlterConfigsError>| {
            result.map_or_else(|it| it.code(), |()| ErrorCode::None)
        };
        reply.into_iter().map(code).collect()
    };
    let (none, invalid) = (ErrorCode::None, ErrorCode::InvalidRequest);
    let expected = [none, invalid, invalid, invalid, none];
    let before = cluster.image().clone();
    assert_eq!(codes(alter(&mut cluster, &changes, Mode::ValidateOnly)), expected);
    assert_eq!(*cluster.image(), before);
    assert_eq!(codes(alter(&mut cluster, &changes, Mode::Commit)), expected);
    let configs = &cluster.image().configs;
    assert_eq!(configs.of(GROUP, "g").len(), 1);
    assert_eq!(
        configs.of(BROKER, "").get("my.plugin.key").map(|it| &**it),
        Some("1")
    );
    assert!(configs.topic("t").is_empty() && configs.of(METRICS, "m").is_empty());
}

#[test]
fn a_request_that_is_too_large_changes_nothing() {
    let mut cluster = cluster();
    let long: Vec<_> = (0..150)
        .map(|key| format!("my.key{key}={}", "x".repeat(30_000)))
        .collect();
    let changes = [
        amend(BROKER, "", &long.join(" ")),
        amend(TOPIC, "t", "retention.ms=1"),
        amend(TOPIC, "none", ""),
    ];
    let reply = alter(&mut cluster, &changes, Mode::Commit);
    let codes: Vec<_> = reply
        .iter()
        .map(|result| result.as_ref().unwrap_err().code())
        .collect();
    assert_eq!(
        codes,
        [
            ErrorCode::PolicyViolation,
            ErrorCode::PolicyViolation,
            ErrorCode::UnknownTopicOrPartition
        ]
    );
    assert!(cluster.image().configs.topic("t").is_empty());
}

#[test]
fn what_a_setting_takes_along_holds_at_once() {
    // Whoever left while two were needed is not eligible any more when one is enough: M16.
    check(
        3,
        "
topic t 1,2 min.insync.replicas=2
    t: 1 leads, in sync 1 2
heartbeat 2 fence
    fenced
    broker 2 is fenced
    t: 1 leads, in sync 1, eligible 2
alter topic t min.insync.replicas=1
    altered
    t: 1 leads, in sync 1
alter topic t -min.insync.replicas
    altered
",
    );
    // Nobody in sync is there, and by the new setting anybody may lead. The controller is node 3.
    for (resource, name) in [("topic", "t"), ("broker", "all"), ("broker", "3")] {
        let script = "
topic t 1,2 min.insync.replicas=1
    t: 1 leads, in sync 1 2
heartbeat 2 fence
    fenced
    broker 2 is fenced
    t: 1 leads, in sync 1
heartbeat 1 fence
    fenced
    broker 1 is fenced
    t: nobody leads, eligible 1, led last 1
heartbeat 2 serve
    serves
    broker 2 serves
alter RESOURCE NAME unclean.leader.election.enable=true
    altered
    t: 2 leads, recovering, in sync 2
";
        check(3, &script.replace("RESOURCE", resource).replace("NAME", name));
    }
}

#[test]
fn an_impossible_operation_is_told_before_an_impossible_name() {
    let changes = ["", ".."].map(|name| amend(TOPIC, name, "retention.ms+=5"));
    let told = alter(&mut cluster(), &changes, Mode::Commit).into_iter();
    let codes: Vec<_> = told.map(|result| result.unwrap_err().code()).collect();
    assert_eq!(codes, [ErrorCode::InvalidConfig; 2]);
}

#[test]
fn nothing_is_set_under_a_name_that_is_too_long_or_that_no_broker_looks_up() {
    let mut cluster = cluster();
    let long = "n".repeat(1_025);
    for (kind, name, key) in [
        (GROUP, &*long, "consumer.session.timeout.ms"),
        (METRICS, &*long, "interval.ms"),
        (BROKER, "01", "log.retention.ms"),
        (BROKER, "+1", "log.retention.ms"),
    ] {
        let set = alter(
            &mut cluster,
            &[amend(kind, name, &format!("{key}=50000"))],
            Mode::Commit,
        );
        assert_eq!(set[0].as_ref().unwrap_err().code(), ErrorCode::InvalidRequest);
        assert_eq!(after(&mut cluster, amend(kind, name, &format!("-{key}"))), "");
    }
}

#[test]
fn the_settings_of_a_kind_are_bounded_in_all_and_can_always_shrink() {
    let mut cluster = cluster();
    let words = format!("metrics={}", "m".repeat(32_000));
    let mut fill = |round: usize| {
        let each = (0..100).map(|it| amend(METRICS, &format!("{round}-{it}"), &words));
        let reply = alter(&mut cluster, &each.collect::<Vec<_>>(), Mode::Commit);
        reply.into_iter().find_map(Result::err)
    };
    let refused = (0..22).find_map(|round| Some((round, fill(round)?.code())));
    assert_eq!(refused, Some((20, ErrorCode::PolicyViolation)));
    assert_eq!(
        after(&mut cluster, amend(METRICS, "0-0", "metrics=m")),
        "metrics=m"
    );
    after(&mut cluster, amend(BROKER, "", "log.retention.ms=50000"));
}
