//! Brokers that come and go, and what becomes of their partitions (rules 76 to 85).

use std::sync::Arc;

use controller::{
    BrokerError, BrokerRegistration, BrokerWish, CreateTopic, KeptLogs, Mode, ProducerIdError,
    allocate_producer_ids, create_topics, register_broker,
};
use metadata::MetadataRecord;
use metadata::image::{LeaderRecovery, Partition};
use model::{BrokerEpoch, BrokerId, ProducerId};
use wire::internal::metadata_log::{
    ConfigRecord, FeatureLevelRecord, PartitionChangeRecord, ProducerIdsRecord,
};

use super::{Cluster, Ended, registration};

fn make(cluster: &mut Cluster, name: &str, brokers: &[i32], configs: &[(&str, &str)]) {
    let topic = CreateTopic {
        name: Arc::from(name),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![(0, brokers.iter().copied().map(BrokerId).collect())],
        configs: configs
            .iter()
            .map(|(key, value)| (Arc::from(*key), Some(Arc::from(*value))))
            .collect(),
    };
    let reply = cluster.decide(|context, entropy| create_topics(context, &[topic], Mode::Commit, entropy));
    reply[0].1.as_ref().unwrap();
}

fn partition(cluster: &Cluster, name: &str) -> Partition {
    (**cluster
        .image()
        .topics
        .by_name(name)
        .unwrap()
        .partition(0)
        .unwrap())
    .clone()
}

fn epoch(cluster: &Cluster, id: i32) -> BrokerEpoch {
    cluster.image().cluster.broker(BrokerId(id)).unwrap().epoch
}

/// The changes of partitions, without the partition they name: each as fields that Apache Kafka's dump shows.
fn partition_changes(records: &[MetadataRecord]) -> Vec<PartitionChangeRecord> {
    let changes = records.iter().filter_map(|record| match record {
        MetadataRecord::PartitionChange(change) => Some(change.clone()),
        _ => None,
    });
    let anonymous = changes.map(|change| PartitionChangeRecord {
        partition_id: -1,
        topic_id: model::Uuid::ZERO,
        ..change
    });
    anonymous.collect()
}

fn return_of(cluster: &mut Cluster, id: i32, ended: Ended) -> (Vec<MetadataRecord>, Vec<MetadataRecord>) {
    let registration = cluster.registration(id, ended);
    let mut sessions = cluster.sessions.clone();
    sessions.end(BrokerId(id), epoch(cluster, id));
    let registered = cluster.decide(|context, _| {
        let decision = register_broker(context, &mut sessions, 0, &registration);
        let records = decision.records.clone();
        controller::Decision {
            records: decision.records,
            reply: records,
        }
    });
    let epoch = epoch(cluster, id);
    let started = cluster.wish(id, epoch, BrokerWish::Serve).unwrap();
    (registered, started)
}

#[test]
fn a_clean_restart_of_the_only_broker_writes_what_apache_kafka_writes() {
    let mut cluster = Cluster::of(1);
    make(&mut cluster, "t", &[1], &[]);
    let stopped = partition_changes(&cluster.stop(1));
    let left = PartitionChangeRecord {
        isr: Some(vec![]),
        leader: -1,
        eligible_leader_replicas: Some(vec![1]),
        last_known_elr: Some(vec![1]),
        ..PartitionChangeRecord::default()
    };
    assert_eq!(stopped, [left]);
    let broker = cluster.image().cluster.broker(BrokerId(1)).unwrap();
    assert!(broker.fenced && broker.in_controlled_shutdown);

    let (registered, started) = return_of(&mut cluster, 1, Ended::Whole);
    assert_eq!(partition_changes(&registered), []);
    let leads = PartitionChangeRecord {
        isr: Some(vec![1]),
        leader: 1,
        eligible_leader_replicas: Some(vec![]),
        last_known_elr: Some(vec![]),
        ..PartitionChangeRecord::default()
    };
    assert_eq!(partition_changes(&started), [leads]);
    let after = partition(&cluster, "t");
    assert_eq!((after.leader_epoch.0, after.partition_epoch), (2, 2));
    assert_eq!(after.leader_recovery, LeaderRecovery::Recovered);
}

#[test]
fn after_a_crash_without_durability_the_only_broker_leads_as_one_that_recovers() {
    let mut cluster = Cluster::of(1);
    make(&mut cluster, "t", &[1], &[]);
    cluster.stop(1);
    let (registered, started) = return_of(&mut cluster, 1, Ended::InDoubt);
    let no_longer_eligible = PartitionChangeRecord {
        eligible_leader_replicas: Some(vec![]),
        ..PartitionChangeRecord::default()
    };
    assert_eq!(partition_changes(&registered), [no_longer_eligible]);
    let leads = PartitionChangeRecord {
        isr: Some(vec![1]),
        leader: 1,
        leader_recovery_state: 1,
        last_known_elr: Some(vec![]),
        ..PartitionChangeRecord::default()
    };
    assert_eq!(partition_changes(&started), [leads]);
}

#[test]
fn after_a_crash_a_broker_leads_cleanly_what_it_says_it_kept() {
    let mut cluster = Cluster::of(1);
    ["kept", "doubtful"]
        .iter()
        .for_each(|name| make(&mut cluster, name, &[1], &[]));
    let in_doubt = cluster.image().topics.by_name("doubtful").unwrap().id;
    let returned = BrokerRegistration {
        kept: KeptLogs {
            previous_broker_epoch: None,
            kept_broker_epoch: Some(epoch(&cluster, 1)),
            doubtful: [(in_doubt, [0].into())].into(),
        },
        ..registration(1)
    };
    let epoch = cluster.join(&returned).unwrap();
    cluster.start(1, epoch);
    let recovers = ["kept", "doubtful"].map(|name| partition(&cluster, name).leader_recovery);
    assert_eq!(recovers, [LeaderRecovery::Recovered, LeaderRecovery::Recovering]);
    for name in ["kept", "doubtful"] {
        let partition = partition(&cluster, name);
        assert_eq!(
            (partition.leader, partition.isr),
            (Some(BrokerId(1)), vec![BrokerId(1)]),
            "{name}"
        );
    }
}

#[test]
fn a_first_registration_that_comes_late_does_not_put_out_a_successor_fenced_or_serving() {
    let mut cluster = Cluster::of(1);
    let kept = KeptLogs {
        kept_broker_epoch: Some(epoch(&cluster, 1)),
        ..KeptLogs::default()
    };
    let [ended, successor] = [7, 8].map(|process| BrokerRegistration {
        incarnation_id: model::Uuid([process; 16]),
        kept: kept.clone(),
        ..registration(1)
    });
    let serving = cluster.join(&successor).unwrap();
    let comes_late = |cluster: &mut Cluster| {
        let mut sessions = cluster.sessions.clone();
        let late = cluster.decide(|context, _| register_broker(context, &mut sessions, 0, &ended));
        assert_eq!(late, Err(BrokerError::Duplicate(BrokerId(1))));
        assert_eq!(epoch(cluster, 1), serving);
    };
    comes_late(&mut cluster);
    cluster.start(1, serving);
    comes_late(&mut cluster);
    // Had it lived after all, it would get in once that session has ended.
    assert!(cluster.join(&ended).is_ok());
}

#[test]
fn a_registration_that_was_under_way_when_its_process_ended_costs_the_next_one_nothing() {
    let mut cluster = Cluster::of(1);
    make(&mut cluster, "t", &[1], &[]);
    let kept = KeptLogs {
        kept_broker_epoch: Some(epoch(&cluster, 1)),
        ..KeptLogs::default()
    };
    let [_, last] = [7, 8].map(|process| {
        let joins = BrokerRegistration {
            incarnation_id: model::Uuid([process; 16]),
            kept: kept.clone(),
            ..registration(1)
        };
        cluster.join(&joins).unwrap()
    });
    cluster.start(1, last);
    let after = partition(&cluster, "t");
    assert_eq!(
        (after.leader, after.leader_recovery),
        (Some(BrokerId(1)), LeaderRecovery::Recovered)
    );
}

#[test]
fn the_first_replica_in_sync_takes_over() {
    let mut cluster = Cluster::of(3);
    make(&mut cluster, "t", &[2, 3, 1], &[]);
    cluster.stop(2);
    let after = partition(&cluster, "t");
    assert_eq!(
        (after.leader, &*after.isr),
        (Some(BrokerId(3)), &[BrokerId(3), BrokerId(1)][..])
    );
    assert!(after.eligible_leader_replicas.is_empty(), "enough are in sync");
    cluster.stop(1);
    let after = partition(&cluster, "t");
    assert_eq!(
        (after.leader, after.leader_epoch.0),
        (Some(BrokerId(3)), 1),
        "a follower that goes moves no leader"
    );
}

#[test]
fn who_leaves_while_too_few_are_in_sync_stays_eligible() {
    let mut cluster = Cluster::of(3);
    make(&mut cluster, "t", &[1, 2, 3], &[("min.insync.replicas", "2")]);
    cluster.stop(1);
    cluster.stop(2);
    let after = partition(&cluster, "t");
    assert_eq!(
        (after.isr, after.eligible_leader_replicas),
        (vec![BrokerId(3)], vec![BrokerId(2)])
    );
    cluster.stop(3);
    let after = partition(&cluster, "t");
    assert_eq!((after.leader, after.isr), (None, vec![]));
    assert_eq!(after.eligible_leader_replicas, [BrokerId(2), BrokerId(3)]);
    assert_eq!(after.last_known_elr, [BrokerId(3)]);

    return_of(&mut cluster, 1, Ended::Whole);
    assert_eq!(
        partition(&cluster, "t").leader,
        None,
        "broker 1 was not eligible: it may lack records"
    );
    return_of(&mut cluster, 2, Ended::Whole);
    let after = partition(&cluster, "t");
    assert_eq!((after.leader, after.isr), (Some(BrokerId(2)), vec![BrokerId(2)]));
    assert_eq!(after.eligible_leader_replicas, [BrokerId(3)]);
    assert_eq!(after.leader_recovery, LeaderRecovery::Recovered);
}

#[test]
fn a_replica_that_may_lack_records_leads_only_where_the_topic_allows_it() {
    for (allowed, expected) in [("false", None), ("true", Some(BrokerId(1)))] {
        let mut cluster = Cluster::of(2);
        make(
            &mut cluster,
            "t",
            &[1, 2],
            &[("unclean.leader.election.enable", allowed)],
        );
        cluster.stop(1);
        cluster.stop(2);
        return_of(&mut cluster, 1, Ended::Whole);
        assert_eq!(
            partition(&cluster, "t").leader,
            expected,
            "unclean.leader.election.enable={allowed}"
        );
        if allowed == "true" {
            assert_eq!(
                partition(&cluster, "t").leader_recovery,
                LeaderRecovery::Recovering
            );
            assert!(partition(&cluster, "t").eligible_leader_replicas.is_empty());
        }
    }
}

#[test]
fn the_last_known_leader_is_elected_only_when_it_is_there() {
    let mut cluster = Cluster::of(2);
    make(&mut cluster, "t", &[1, 2], &[]);
    cluster.stop(2);
    cluster.stop(1);
    let epoch_of_2 = cluster.register(2, Ended::InDoubt);
    cluster.register(1, Ended::InDoubt);
    assert_eq!(partition(&cluster, "t").last_known_elr, [BrokerId(1)]);
    cluster.start(2, epoch_of_2);
    assert_eq!(
        partition(&cluster, "t").leader,
        None,
        "broker 1 led last, and is still fenced"
    );
    let epoch_of_1 = epoch(&cluster, 1);
    cluster.start(1, epoch_of_1);
    let after = partition(&cluster, "t");
    assert_eq!(
        (after.leader, after.leader_recovery),
        (Some(BrokerId(1)), LeaderRecovery::Recovering)
    );
}

#[test]
fn without_the_feature_nobody_is_eligible_and_the_in_sync_set_keeps_its_last_member() {
    let mut cluster = Cluster::formatted(Some("3.9"));
    let epoch_of_1 = cluster.register(1, Ended::Whole);
    cluster.start(1, epoch_of_1);
    make(&mut cluster, "t", &[1], &[]);
    cluster.stop(1);
    let after = partition(&cluster, "t");
    assert_eq!((after.leader, after.isr), (None, vec![BrokerId(1)]));
    assert!(after.eligible_leader_replicas.is_empty() && after.last_known_elr.is_empty());
    return_of(&mut cluster, 1, Ended::InDoubt);
    assert_eq!(partition(&cluster, "t").leader, Some(BrokerId(1)));
}

#[test]
fn a_partition_whose_directory_is_gone_is_not_led() {
    let mut cluster = Cluster::of(1);
    make(&mut cluster, "t", &[1], &[]);
    cluster.stop(1);
    let mut moved = registration(1);
    moved.log_dirs = vec![model::Uuid([9; 16])];
    moved.kept = KeptLogs::since(Some(epoch(&cluster, 1)));
    let epoch = cluster.join(&moved).unwrap();
    cluster.start(1, epoch);
    assert_eq!(partition(&cluster, "t").leader, None);
}

#[test]
fn each_registration_has_its_offset_as_epoch_and_ends_the_one_before() {
    let mut cluster = Cluster::of(1);
    let first = epoch(&cluster, 1);
    let second = cluster.register(1, Ended::Whole);
    assert!(second > first);
    let stale = cluster.wish(1, first, BrokerWish::Serve);
    assert_eq!(
        stale,
        Err(BrokerError::StaleEpoch {
            id: BrokerId(1),
            epoch: first
        })
    );
    let stale = cluster.wish(1, first, BrokerWish::ShutDown);
    assert_eq!(stale.unwrap_err().code(), model::ErrorCode::StaleBrokerEpoch);
}

#[test]
fn directories_belong_to_one_broker() {
    let mut cluster = Cluster::of(1);
    let mut refused = |log_dirs| {
        let registration = controller::BrokerRegistration {
            log_dirs,
            ..registration(2)
        };
        let result = cluster.join(&registration);
        result.unwrap_err().code() == model::ErrorCode::InvalidRegistration
    };
    assert!(refused(vec![]));
    assert!(refused(vec![super::directory(5), super::directory(5)]));
    assert!(refused(vec![super::directory(1)]));
}

#[test]
fn a_broker_that_cannot_work_with_the_clusters_features_is_refused() {
    let mut cluster = Cluster::of(1);
    let later = FeatureLevelRecord {
        name: "group.version".into(),
        feature_level: 9,
    };
    cluster.write(vec![later.into()]);
    let result = cluster.join(&registration(2));
    assert!(result.unwrap_err().to_string().contains("group.version level 9"));
}

#[test]
fn blocks_of_producer_ids_never_overlap_and_end() {
    let mut cluster = Cluster::of(1);
    let epoch = epoch(&cluster, 1);
    let mut next = || cluster.decide(|context, _| allocate_producer_ids(context, BrokerId(1), epoch));
    assert_eq!(next().unwrap().first, ProducerId(0));
    assert_eq!(next().unwrap().first, ProducerId(1000));
    let stale = cluster.decide(|context, _| allocate_producer_ids(context, BrokerId(1), BrokerEpoch(0)));
    assert!(matches!(stale, Err(ProducerIdError::Broker(_))));
    cluster.write(vec![
        ProducerIdsRecord {
            next_producer_id: i64::MAX - 1,
            ..Default::default()
        }
        .into(),
    ]);
    let last = cluster.decide(|context, _| allocate_producer_ids(context, BrokerId(1), epoch));
    assert_eq!(last, Err(ProducerIdError::Exhausted));
}

#[test]
fn the_least_in_sync_of_the_cluster_holds_where_the_topic_does_not_say() {
    let mut cluster = Cluster::of(3);
    let set = ConfigRecord {
        resource_type: 4,
        resource_name: "".into(),
        name: "min.insync.replicas".into(),
        value: Some("3".into()),
    };
    cluster.write(vec![set.into()]);
    make(&mut cluster, "t", &[1, 2, 3], &[]);
    cluster.stop(1);
    assert_eq!(partition(&cluster, "t").eligible_leader_replicas, [BrokerId(1)]);
}

#[test]
fn a_failed_directory_leaves_the_registration_with_all_that_it_holds() {
    let mut cluster = Cluster::of(1);
    let (here, failed) = (super::directory(1), model::Uuid([77; 16]));
    let both = BrokerRegistration {
        log_dirs: vec![here, failed],
        ..registration(1)
    };
    let register = |cluster: &mut Cluster| {
        let last = cluster.image().cluster.broker(BrokerId(1)).unwrap().epoch;
        let again = BrokerRegistration {
            kept: KeptLogs::since(Some(last)),
            incarnation_id: registration(1).incarnation_id,
            ..both.clone()
        };
        let epoch = cluster.join(&again).unwrap();
        cluster.start(1, epoch);
        epoch
    };
    let epoch = register(&mut cluster);
    ["a", "b"]
        .iter()
        .for_each(|name| make(&mut cluster, name, &[1], &[]));
    let leave = |cluster: &mut Cluster, epoch, failed: &[model::Uuid]| {
        cluster.fail_dirs(1, epoch, failed);
    };
    let led = |cluster: &Cluster| {
        let places = ["a", "b"].map(|name| partition(cluster, name));
        places.map(|it| (it.directory_of(BrokerId(1)), it.leader.is_some()))
    };
    let all = [(Some(here), true), (Some(failed), true)];
    assert_eq!(led(&cluster), all);

    leave(&mut cluster, BrokerEpoch(epoch.0 - 1), &[failed]);
    leave(&mut cluster, epoch, &[here, failed]);
    assert_eq!(
        led(&cluster),
        all,
        "neither who registered before nor the last directory"
    );

    leave(&mut cluster, epoch, &[failed]);
    assert_eq!(led(&cluster), [(Some(here), true), (Some(failed), false)]);
    ["c", "d", "e"]
        .iter()
        .for_each(|name| make(&mut cluster, name, &[1], &[]));
    for name in ["c", "d", "e"] {
        assert_eq!(partition(&cluster, name).directories, [here]);
    }
    register(&mut cluster);
    assert_eq!(led(&cluster), all, "it is back");
}

#[test]
fn a_node_that_says_more_of_itself_than_any_has_to_is_not_registered() {
    let mut cluster = Cluster::of(1);
    let mut broker = registration(2);
    broker.endpoints[0].host = "h".repeat(30_000).into();
    broker.endpoints = vec![broker.endpoints[0].clone(); 3];
    assert!(matches!(cluster.join(&broker), Err(BrokerError::TooLarge(_))));
    let voter = controller::ControllerRegistration {
        id: 9,
        incarnation_id: broker.incarnation_id,
        endpoints: broker.endpoints,
        features: broker.features,
    };
    let joined = cluster.decide(|context, _| controller::register_controller(context, &voter));
    assert!(matches!(joined, Err(BrokerError::TooLarge(_))));
}
