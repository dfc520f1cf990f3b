//! Whether a node may be restarted, and when the level of our own formats may change.

use controller::{
    BrokerRegistration, ChosenLevels, CreateTopic, FeatureUpdate, Fetcher, Mode, RestartQuestion,
    UpgradeType, can_restart, create_topics, default_levels, register_broker, update_features,
};
use metadata::image::{FORMAT, Format, RECOVERED, known_features};
use model::{BrokerId, Offset};
use wire::internal::metadata_log::{
    ConfigRecord, FeatureLevelRecord, PartitionChangeRecord, RegisterControllerRecord,
};

use super::{Cluster, Ended, registration};

const ASKED_MS: i64 = 1_000;

/// Three brokers, and a topic of one partition.
fn with_topic(replicas: i16, minimum: &str) -> Cluster {
    let mut cluster = Cluster::of(3);
    let topic = CreateTopic {
        name: "t".into(),
        num_partitions: 1,
        replication_factor: replicas,
        ..CreateTopic::default()
    };
    let made = cluster.decide(|context, entropy| create_topics(context, &[topic], Mode::Commit, entropy));
    assert!(made[0].1.is_ok());
    let setting = ConfigRecord {
        resource_type: 2,
        resource_name: "t".into(),
        name: "min.insync.replicas".into(),
        value: Some(minimum.into()),
    };
    cluster.write(vec![setting.into()]);
    cluster
}

fn fetcher(id: i32, is_voter: bool) -> Fetcher {
    Fetcher {
        id: BrokerId(id),
        is_voter,
        is_heard: true,
        is_caught_up: true,
    }
}

/// What is in the way, when `beating` have sent a heartbeat since the question.
fn ask(cluster: &Cluster, node: i32, beating: &[i32], fetchers: &[Fetcher]) -> String {
    let mut sessions = cluster.sessions.clone();
    for id in beating {
        let broker = cluster.image().cluster.broker(BrokerId(*id)).unwrap();
        sessions.heard(broker.id, broker.epoch, Offset::ZERO, ASKED_MS);
    }
    let question = RestartQuestion {
        node: BrokerId(node),
        since_ms: ASKED_MS,
        fetchers,
    };
    let obstacles = can_restart(&cluster.context(), &sessions, &question).obstacles;
    let told = obstacles
        .iter()
        .map(|(reason, it)| format!("{} {}", reason.words().0, it.names.join(",")));
    told.collect::<Vec<_>>().join("; ")
}

#[test]
fn only_who_was_heard_since_the_question_counts_as_in_sync() {
    let mut cluster = with_topic(3, "2");
    let controller = fetcher(9, true);
    assert_eq!(ask(&cluster, 1, &[1, 2, 3], &[controller]), "");
    assert_eq!(ask(&cluster, 1, &[1, 2], &[controller]), "under-min-isr t-0");
    assert_eq!(ask(&cluster, 1, &[1], &[controller]), "offline t-0");
    assert_eq!(ask(&cluster, 7, &[1, 2, 3], &[controller]), "unknown-node node 7");
    // A new process that opens its logs fetches the metadata, and the image still has the one before it.
    assert_eq!(
        ask(&cluster, 3, &[1, 2], &[controller, fetcher(3, false)]),
        "recovering node 3"
    );
    cluster.stop(3);
    assert_eq!(ask(&cluster, 1, &[1, 2], &[controller]), "under-min-isr t-0");
    assert_eq!(ask(&cluster, 3, &[1, 2], &[controller]), "", "it is away already");
}

#[test]
fn copies_that_catch_up_and_moves_are_waited_for() {
    let mut cluster = with_topic(3, "1");
    let controller = [fetcher(9, true)];
    assert_eq!(
        ask(&cluster, 1, &[1, 2], &controller),
        "",
        "one that is away is not"
    );
    let epoch = cluster.register(3, Ended::Whole);
    cluster.start(3, epoch);
    assert_eq!(ask(&cluster, 1, &[1, 2, 3], &controller), "catching-up t-0");
    let moved = PartitionChangeRecord {
        topic_id: cluster.image().topics.by_name("t").unwrap().id,
        partition_id: 0,
        adding_replicas: Some(vec![3]),
        ..PartitionChangeRecord::default()
    };
    cluster.write(vec![moved.into()]);
    assert_eq!(ask(&cluster, 3, &[1, 2, 3], &controller), "moving t-0");
}

#[test]
fn what_no_waiting_changes_has_reasons_of_its_own() {
    let controller = [fetcher(9, true)];
    let single = with_topic(1, "2");
    let holder = single.image().topics.by_name("t").unwrap().partitions[&0].replicas[0];
    assert_eq!(
        ask(&single, holder.0, &[1, 2, 3], &controller),
        "only-replica t-0"
    );
    let tight = with_topic(3, "3");
    assert_eq!(ask(&tight, 1, &[1, 2, 3], &controller), "no-spare-replica t-0");
    assert_eq!(ask(&tight, 1, &[1, 2], &controller), "under-min-isr t-0");
    assert_eq!(ask(&tight, 9, &[], &controller), "too-few-voters node 9");
}

#[test]
fn voters_that_are_silent_or_behind_are_no_majority() {
    let cluster = Cluster::of(1);
    let mut voters = [7, 8, 9].map(|id| fetcher(id, true));
    assert_eq!(ask(&cluster, 7, &[1], &voters), "");
    voters[1].is_caught_up = false;
    assert_eq!(ask(&cluster, 7, &[1], &voters), "majority node 8");
    assert_eq!(ask(&cluster, 8, &[1], &voters), "");
    assert_eq!(ask(&cluster, 1, &[1], &voters), "");
    // The leader may have been deposed, and know nothing of what has happened since.
    voters[2].is_heard = false;
    assert_eq!(ask(&cluster, 1, &[1], &voters), "majority node 8,node 9");
}

fn set(cluster: &mut Cluster, feature: &str, level: i16, upgrade_type: UpgradeType) -> Result<(), String> {
    let update = FeatureUpdate {
        feature: feature.into(),
        level,
        upgrade_type,
    };
    let decided = cluster.decide(|context, _| update_features(context, &[update], 0, Mode::Commit));
    decided.map_err(|error| error.reason)
}

#[test]
fn a_format_is_finalised_when_all_read_it_and_taken_back_until_it_is_written() {
    let (up, down) = (UpgradeType::Upgrade, UpgradeType::SafeDowngrade);
    // Its broker registers as the version before did.
    let mut cluster = Cluster::of(1);
    assert!(!cluster.image().features.allows(Format::Generations));
    assert_eq!(
        set(&mut cluster, FORMAT, 1, up).unwrap_err(),
        "Broker 1 does not support this feature."
    );
    let upgraded = BrokerRegistration {
        features: known_features(),
        ..registration(1)
    };
    cluster.join(&upgraded).unwrap();
    set(&mut cluster, FORMAT, 1, up).unwrap();
    assert!(cluster.image().features.allows(Format::Generations));
    let mut sessions = cluster.sessions.clone();
    let too_old = register_broker(&cluster.context(), &mut sessions, 0, &registration(2));
    assert!(too_old.reply.unwrap_err().to_string().contains(FORMAT));
    set(&mut cluster, FORMAT, 0, down).unwrap();
    assert!(
        cluster
            .image()
            .features
            .iter()
            .all(|(name, _)| !name.starts_with("gracchus"))
    );
    set(&mut cluster, FORMAT, 1, up).unwrap();
    let recovered = FeatureLevelRecord {
        name: RECOVERED.into(),
        feature_level: 1,
    };
    cluster.write(vec![recovered.into()]);
    assert!(
        set(&mut cluster, FORMAT, 0, down)
            .unwrap_err()
            .contains("cannot be downgraded")
    );
    assert!(set(&mut cluster, RECOVERED, 0, down).is_err());
}

#[test]
fn a_format_needs_controllers_that_register_and_is_never_the_default() {
    let refused = set(
        &mut Cluster::formatted(Some("3.6")),
        FORMAT,
        1,
        UpgradeType::Upgrade,
    );
    assert!(
        refused
            .unwrap_err()
            .contains("requires metadata.version level 15")
    );
    assert!(
        !default_levels(None, &ChosenLevels::new())
            .unwrap()
            .contains_key(FORMAT)
    );
    let chosen = |level| ChosenLevels::from([(FORMAT.to_owned(), level)]);
    assert_eq!(default_levels(None, &chosen(1)).unwrap()[FORMAT], 1);
    assert!(default_levels(None, &chosen(3)).is_err());
    assert!(default_levels(Some("3.6"), &chosen(1)).is_err());
}

#[test]
fn zookeeper_needs_another_node_that_it_can_elect() {
    let mut cluster = Cluster::of(1);
    let fetchers = [fetcher(i32::MIN, true), fetcher(8, false), fetcher(9, false)];
    for (controller_id, obstacle) in [(8, "only-controller node 8"), (7, "no-successor node 7"), (9, "")] {
        let registered = RegisterControllerRecord {
            controller_id,
            ..RegisterControllerRecord::default()
        };
        cluster.write(vec![registered.into()]);
        assert_eq!(ask(&cluster, 8, &[1], &fetchers), obstacle);
    }
}
