//! Enabling and disabling tiered storage, purges, and restored topics.

use controller::{
    AlterConfigs, BrokerRegistration, ConfigChange, CreateTopic, Mode, TopicReference, alter_configs,
    create_topics, delete_topics,
};
use metadata::image::{
    BUCKET, ConfigKind, ELR_VERSION, FORMAT, Features, LeaderRecovery, LevelRange, known_features,
};
use model::config::TierSource;
use model::{BrokerId, LeaderEpoch, Uuid};

use super::configs::amendments;
use super::{Cluster, Ended};

const ON: &str = "remote.storage.enable=true";

fn join(cluster: &mut Cluster, ended: Ended) {
    let mut features = known_features();
    features.insert(BUCKET.into(), LevelRange { min: 0, max: 1 });
    let registration = BrokerRegistration {
        features,
        ..cluster.registration(1, ended)
    };
    let epoch = cluster.join(&registration).unwrap();
    cluster.start(1, epoch);
}

/// One broker with a bucket.
fn cluster() -> Cluster {
    let mut cluster = Cluster::empty();
    join(&mut cluster, Ended::Whole);
    cluster
}

/// The error, or nothing.
fn create(cluster: &mut Cluster, name: &str, settings: &str) -> String {
    let topic = CreateTopic {
        name: name.into(),
        num_partitions: 1,
        replication_factor: 1,
        configs: amendments(settings)
            .into_iter()
            .map(|it| (it.name, it.value))
            .collect(),
        ..CreateTopic::default()
    };
    let mut made = cluster.decide(|context, entropy| create_topics(context, &[topic], Mode::Commit, entropy));
    made.remove(0)
        .1
        .err()
        .map(|it| it.to_string())
        .unwrap_or_default()
}

fn alter(cluster: &mut Cluster, (kind, name): (ConfigKind, &str), settings: &str) -> String {
    let change = AlterConfigs {
        kind,
        name: name.into(),
        change: ConfigChange::Amend(amendments(settings)),
    };
    let mut altered = cluster.decide(|context, _| alter_configs(context, &[change], Mode::Commit));
    altered
        .remove(0)
        .err()
        .map(|it| it.to_string())
        .unwrap_or_default()
}

#[test]
fn only_the_first_tiered_topic_raises_the_format() {
    let mut cluster = cluster();
    assert_eq!(create(&mut cluster, "plain", "local.retention.ms=5"), "");
    assert!(cluster.image().features.level(FORMAT) < 2 && !cluster.image().uses_bucket());
    assert_eq!(create(&mut cluster, "t", ON), "");
    assert!(cluster.image().features.level(FORMAT) == 2 && cluster.image().uses_bucket());
    let older = cluster.registration(2, Ended::Whole);
    assert!(cluster.join(&older).is_err());
}

#[test]
fn wrong_combinations_are_refused_with_their_cause() {
    let mut cluster = cluster();
    for (name, settings, cause) in [
        (
            "t",
            "retention.ms=5 local.retention.ms=6",
            "must not be more than retention.ms",
        ),
        (
            "t",
            "retention.bytes=5 local.retention.bytes=-1",
            "must not be -1",
        ),
        (
            "t",
            "local.retention.ms=5 remote.copy.lag.ms=6",
            "remote.copy.lag.ms",
        ),
        (
            "t",
            "local.retention.ms=5 remote.log.copy.disable=true",
            "identical value",
        ),
        (
            "t",
            "cleanup.policy=compact remote.log.copy.disable=true",
            "compacted in the bucket",
        ),
        ("t", "remote.read.replica.of=../x", "remote.read.replica.of"),
        ("__consumer_offsets", "", "internal topic"),
        ("_schemas", "", "internal topic"),
    ] {
        let error = create(&mut cluster, name, &format!("{ON} {settings}"));
        assert!(error.contains(cause), "{settings}: {error}");
    }
    assert!(create(&mut Cluster::of(1), "t", ON).contains("Start broker 1 with"));
}

#[test]
fn uploads_cannot_be_disabled_where_compaction_is_inherited() {
    let mut cluster = cluster();
    assert_eq!(
        alter(
            &mut cluster,
            (ConfigKind::BROKER, ""),
            "log.cleanup.policy=compact"
        ),
        ""
    );
    let error = create(&mut cluster, "t", &format!("{ON} remote.log.copy.disable=true"));
    assert!(error.contains("compacted in the bucket"), "{error}");
}

#[test]
fn a_purge_stays_in_the_metadata_until_a_broker_completes_it() {
    let (mut cluster, topic) = (cluster(), (ConfigKind::TOPIC, "t"));
    create(&mut cluster, "t", ON);
    let first = cluster.image().tier("t").unwrap().location;
    assert!(alter(&mut cluster, topic, "-remote.storage.enable").contains("without deleting remote data"));
    assert_eq!(
        alter(
            &mut cluster,
            topic,
            "remote.storage.enable=false remote.log.delete.on.disable=true"
        ),
        ""
    );
    assert_eq!(alter(&mut cluster, topic, ON), "");
    let second = cluster.image().tier("t").unwrap().location;
    let deleted = TopicReference {
        name: Some("t".into()),
        id: Uuid::ZERO,
    };
    cluster.decide(|context, _| delete_topics(context, &[deleted]));
    let purges = |cluster: &Cluster| cluster.image().purges().map(|it| it.location).collect::<Vec<_>>();
    assert_eq!(purges(&cluster), [first.clone(), second.clone()]);
    assert_ne!(alter(&mut cluster, (ConfigKind::PURGE, "other.1"), "term=0"), "");
    assert_ne!(
        alter(&mut cluster, (ConfigKind::TIER, "t"), "location=other.1"),
        ""
    );
    assert_eq!(
        alter(&mut cluster, (ConfigKind::PURGE, &first), "-term -partitions"),
        ""
    );
    assert_eq!(purges(&cluster), [second]);
}

#[test]
fn a_restored_topic_starts_as_after_an_unclean_election_and_has_one_owner() {
    let mut cluster = cluster();
    let source = TierSource::Restore {
        location: "OdOFZ_8iTdKX2wmPuietww.1".to_owned(),
        term: 1,
        leader_epoch: 1_000,
    };
    let (key, value) = source.setting();
    assert_eq!(create(&mut cluster, "t", &format!("{ON} {key}={value}")), "");
    let partition = cluster.image().topics.by_name("t").unwrap().partition(0).unwrap();
    assert_eq!(
        (partition.leader_epoch, partition.leader_recovery),
        (LeaderEpoch(1_000), LeaderRecovery::Recovering)
    );
    assert!(create(&mut cluster, "u", &format!("{ON} {key}={value}")).contains("belongs to topic t"));
}

#[test]
fn a_sole_replica_that_may_lack_records_recovers_with_and_without_elr() {
    for (elr, ended, expected) in [
        (0, Ended::Whole, LeaderRecovery::Recovered),
        (0, Ended::InDoubt, LeaderRecovery::Recovering),
        (1, Ended::InDoubt, LeaderRecovery::Recovering),
    ] {
        let mut cluster = cluster();
        cluster.write(vec![Features::record(ELR_VERSION, elr)]);
        create(&mut cluster, "t", ON);
        join(&mut cluster, ended);
        let partition = cluster.image().topics.by_name("t").unwrap().partition(0).unwrap();
        assert_eq!(
            (partition.leader, partition.leader_recovery),
            (Some(BrokerId(1)), expected),
            "{elr} {ended:?}"
        );
    }
}
