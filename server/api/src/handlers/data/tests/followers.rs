//! Followers and leaders over real sockets.

mod cluster;

use broker_network::authorization::Rights;
use broker_replicas::fixture::{append, commit};
use broker_replicas::followers::testing::{apply_response, end_fetcher};
use broker_runtime::clock::now_ms;
use model::{BrokerId, ErrorCode, Offset};
use replication::Acks;
use wire::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use wire::messages::fetch::PartitionData;

use self::cluster::*;
use crate::dispatch::testing::answer;
use crate::handlers::data::delete_records::delete_records;

/// The end of a replica's log, what of it is durable, and its watermark.
fn marks(cluster: &Cluster, id: usize) -> (i64, i64, i64) {
    cluster.partition(id).look(|replica| {
        let log = replica.log();
        (
            log.log_end_offset().0,
            log.synced_offset().0,
            replica.high_watermark().0,
        )
    })
}

fn replicates(kind: Kind) {
    let mut cluster = Cluster::new(3, kind, &[]);
    let topic = cluster.topic(1, &[1, 2, 3]);
    cluster.apply(&topic);
    for offset in 0..20 {
        let accepted = commit(&cluster.partition(1), b"x");
        assert_eq!(accepted.appended.first_offset, Offset(offset));
        for follower in [2, 3] {
            assert!(
                marks(&cluster, follower).1 > offset,
                "acknowledged, and not durable on {follower}"
            );
        }
    }
    until("followers know what is committed", || {
        [2, 3].iter().all(|id| marks(&cluster, *id) == (20, 20, 20))
    });
}

#[test]
fn what_is_acknowledged_is_durable_on_every_broker_in_sync() {
    replicates(Kind::Ours);
}

#[test]
fn a_leader_that_counts_the_fetch_offset_is_asked_from_the_durable_end() {
    replicates(Kind::ApacheKafkas);
}

#[test]
fn an_idle_follower_is_proposed_again_after_kafkas_controller_rejected_it() {
    let mut cluster = Cluster::new(2, Kind::ApacheKafkas, &[("replica.lag.time.max.ms", "600000")]);
    let topic = cluster.topic(1, &[1]);
    cluster.apply(&topic);
    assert_eq!(cluster.respond_unchanged(ErrorCode::IneligibleReplica), [1, 2]);
    assert_eq!(cluster.respond_unchanged(ErrorCode::None), [1]);
    assert_eq!(cluster.decide(&[1, 2]), [1, 2]);
}

#[test]
fn who_led_cuts_what_the_new_leader_does_not_have() {
    let mut cluster = Cluster::new(2, Kind::Ours, &[]);
    let topic = cluster.topic(1, &[1]);
    cluster.nodes[0].apply(topic.clone());
    for _ in 0..3 {
        commit(&cluster.partition(1), b"old");
    }
    cluster.nodes[1].apply([topic, vec![change_leader(2, &[2])]].concat());
    commit(&cluster.partition(2), b"new");
    cluster.nodes[0].apply(vec![change_leader(2, &[2])]);
    until("the logs are one", || marks(&cluster, 1) == (1, 1, 1));
    let epoch = |id| {
        cluster
            .partition(id)
            .look(|replica| replica.log().epoch_of(Offset(0)))
    };
    assert_eq!(epoch(1), epoch(2));
    assert_eq!(cluster.decide(&[1, 2]), [2, 1]);
}

#[test]
fn a_follower_that_is_late_leaves_the_in_sync_set_and_comes_back() {
    let mut cluster = Cluster::new(
        2,
        Kind::Ours,
        &[
            ("replica.lag.time.max.ms", "200"),
            ("replica.fetch.wait.max.ms", "50"),
        ],
    );
    let topic = cluster.topic(1, &[1, 2]);
    // The other one hears of nothing, and fetches nothing.
    cluster.nodes[0].apply(topic.clone());
    append(&cluster.partition(1), Acks::Leader).unwrap();
    assert_eq!(cluster.decide(&[1]), [1]);
    until("the record is committed without it", || {
        marks(&cluster, 1) == (1, 1, 1)
    });
    cluster.nodes[1].apply([topic, vec![change_isr(&[1])]].concat());
    assert_eq!(cluster.decide(&[1, 2]), [1, 2]);
    commit(&cluster.partition(1), b"x");
    assert_eq!(marks(&cluster, 2).1, 2);
}

fn deletion(offset: i64) -> DeleteRecordsRequest {
    DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic {
            name: "orders".into(),
            partitions: vec![DeleteRecordsPartition {
                partition_index: 0,
                offset,
            }],
        }],
        timeout_ms: 30_000,
    }
}

#[test]
fn rule_123_who_deletes_records_hears_when_they_are_gone_everywhere() {
    let mut cluster = Cluster::new(3, Kind::Ours, &[("replica.fetch.wait.max.ms", "50")]);
    let topic = cluster.topic(1, &[1, 2, 3]);
    cluster.apply(&topic);
    for _ in 0..3 {
        commit(&cluster.partition(1), b"x");
    }
    let request = deletion(-1);
    let leader = &cluster.nodes[0].fixture;
    let deleted = answer(delete_records(
        leader.replicas(),
        &leader.image,
        &Rights::all(),
        &request,
    ));
    let deleted = &deleted.topics[0].partitions[0];
    assert_eq!((deleted.error_code, deleted.low_watermark), (0, 3));
    for id in 1..=3 {
        let start = cluster
            .partition(id)
            .look(|replica| replica.log().log_start_offset());
        assert_eq!(start, Offset(3));
        let noted = cluster.nodes[id - 1]
            .fixture
            .dir
            .path()
            .join("data/log-start-offset-checkpoint");
        assert!(std::fs::read_to_string(noted).unwrap().contains("orders 0 3"));
    }
}

#[test]
fn a_fetcher_that_lets_go_late_does_not_silence_the_next() {
    let mut cluster = Cluster::new(3, Kind::Ours, &[("replica.fetch.wait.max.ms", "50")]);
    let topic = cluster.topic(1, &[1, 2, 3]);
    cluster.apply(&topic);
    commit(&cluster.partition(1), b"x");
    // The old leader hears of nothing, and keeps the fetches that wait there.
    for node in &mut cluster.nodes[1..] {
        node.apply(vec![change_leader(3, &[2, 3])]);
    }
    // Once it has ended, it has let go of the partition.
    end_fetcher(&cluster.nodes[1].followers, BrokerId(1), || {
        commit(&cluster.partition(3), b"y");
    });
    commit(&cluster.partition(3), b"z");
}

#[test]
fn a_late_answer_of_the_leader_before_cuts_nothing() {
    let mut cluster = Cluster::new(3, Kind::Ours, &[]);
    let topic = cluster.topic(1, &[1, 2, 3]);
    cluster.apply(&topic);
    commit(&cluster.partition(1), b"x");
    let said = cluster.partition(2).follower_position().unwrap();
    cluster.apply(&[change_leader(3, &[2, 3])]);
    commit(&cluster.partition(3), b"y");
    cluster.nodes[1].followers.stop();
    let mut late = PartitionData::default();
    (late.diverging_epoch.epoch, late.diverging_epoch.end_offset) = (0, 0);
    apply_response(&cluster.partition(2), &said, late);
    assert_eq!(marks(&cluster, 2).1, 2);
}

#[test]
fn a_follower_catches_up_with_a_log_that_begins_inside_of_a_batch() {
    let mut cluster = Cluster::new(2, Kind::Ours, &[]);
    let topic = cluster.topic(1, &[1]);
    cluster.nodes[0].apply(topic.clone());
    let leader = cluster.partition(1);
    let mut batch = wire::records::BatchBuilder::new();
    for _ in 0..5 {
        batch.append(now_ms(), None, Some(b"x"), &[]).unwrap();
    }
    let batch = batch.build().unwrap();
    leader
        .append_internal(&batch, storage::Origin::Client, now_ms(), drop)
        .unwrap();
    commit(&leader, b"y");
    let request = deletion(3);
    let fixture = &cluster.nodes[0].fixture;
    let deleted = delete_records(fixture.replicas(), &fixture.image, &Rights::all(), &request);
    cluster.nodes[1].apply(topic);
    assert_eq!(answer(deleted).topics[0].partitions[0].low_watermark, 3);
    until("the follower has what is left", || {
        cluster.partition(2).bounds() == Some((Offset(3), Offset(6)))
    });
}

#[test]
fn a_fetch_that_is_never_answered_does_not_keep_a_follower_from_a_leader_that_is_back() {
    let mut cluster = Cluster::new(2, Kind::Ours, &[("replica.socket.timeout.ms", "3600000")]);
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let back = cluster.nodes[0].registration(Kind::Ours);
    let mut gone = back.clone();
    if let metadata::MetadataRecord::RegisterBroker(record) = &mut gone {
        record.end_points[0].port = silent.local_addr().unwrap().port();
    }
    let topic = cluster.topic(1, &[1, 2]);
    cluster.nodes[1].apply(vec![gone]);
    cluster.apply(&topic);
    let _unanswered = silent.accept().unwrap();
    cluster.nodes[1].apply(vec![back]);
    commit(&cluster.partition(1), b"x");
}

/// Two brokers whose fetches wait for an hour. The first leads a partition, and the second has all of it.
fn patient_cluster() -> Cluster {
    let keys = [
        "replica.fetch.wait.max.ms",
        "replica.lag.time.max.ms",
        "replica.socket.timeout.ms",
    ];
    let mut cluster = Cluster::new(2, Kind::Ours, &keys.map(|key| (key, "3600000")));
    let topic = cluster.topic(1, &[1, 2]);
    cluster.apply(&topic);
    commit(&cluster.partition(1), b"x");
    cluster
}

/// What makes one more partition like that.
fn another_partition(cluster: &Cluster, index: i32) -> Vec<metadata::MetadataRecord> {
    let mut records = cluster.topic(1, &[1, 2]).split_off(1);
    if let metadata::MetadataRecord::Partition(record) = &mut records[0] {
        record.partition_id = index;
    }
    records
}

fn commit_to(cluster: &Cluster, index: i32) {
    let replicas = cluster.nodes[0].fixture.replicas();
    commit(&replicas.partition("orders", index).unwrap(), b"x");
}

#[test]
fn what_a_leader_refused_before_it_led_does_not_wait_for_the_fetch_of_idle_partitions() {
    let mut cluster = patient_cluster();
    let partition = another_partition(&cluster, 1);
    cluster.nodes[1].apply(partition.clone());
    // The second of these comes with a round that began after the follower had heard.
    commit_to(&cluster, 0);
    commit_to(&cluster, 0);
    cluster.nodes[0].apply(partition);
    commit_to(&cluster, 1);
}

#[test]
fn a_partition_that_comes_does_not_wait_for_the_fetch_of_idle_ones() {
    let mut cluster = patient_cluster();
    // One may come between two rounds by chance.
    for index in 1..=5 {
        let partition = another_partition(&cluster, index);
        cluster.apply(&partition);
        commit_to(&cluster, index);
    }
}

#[test]
fn a_leader_without_followers_tells_that_it_has_recovered() {
    let mut cluster = Cluster::new(1, Kind::Ours, &[]);
    let mut topic = cluster.topic(1, &[1]);
    if let metadata::MetadataRecord::Partition(record) = &mut topic[1] {
        record.leader_recovery_state = 1;
    }
    cluster.apply(&topic);
    assert_eq!(cluster.decide(&[]), [1]);
}

#[test]
fn a_replica_that_is_out_of_use_is_told_of_while_others_wait_for_it() {
    let mut cluster = Cluster::new(2, Kind::Ours, &[]);
    let topic = cluster.topic(1, &[1, 2]);
    cluster.apply(&topic);
    commit(&cluster.partition(1), b"x");
    let lost = |node: &Node| node.fixture.replicas().lost(&node.fixture.image);
    assert_eq!(lost(&cluster.nodes[1]), []);
    // A batch of an epoch before the one of the batch before it.
    let mut older = broker_replicas::fixture::batch(b"y").to_vec();
    older[12..16].copy_from_slice(&(-2_i32).to_be_bytes());
    let wrong = PartitionData {
        records: Some(bytes::Bytes::from(older).into()),
        ..PartitionData::default()
    };
    let follower = cluster.partition(2);
    let said = follower.follower_position().unwrap();
    apply_response(&follower, &said, wrong);
    assert_eq!(
        lost(&cluster.nodes[1]),
        [((TOPIC, 0), metadata::image::DIRECTORY_LOST)]
    );
    cluster.apply(&[change_isr(&[1])]);
    assert_eq!(lost(&cluster.nodes[1]), []);
}

#[test]
fn where_the_metadata_names_no_minimum_a_leader_goes_by_its_own() {
    let mut cluster = Cluster::new(2, Kind::Ours, &[("min.insync.replicas", "2")]);
    let topic = cluster.topic(1, &[1]);
    cluster.apply(&topic);
    let refused = append(&cluster.partition(1), Acks::All).unwrap_err();
    assert_eq!(refused.code(), ErrorCode::NotEnoughReplicas);
}

#[test]
fn a_follower_whose_directory_has_failed_is_not_proposed_by_what_it_told_before() {
    let mut cluster = Cluster::new(2, Kind::Ours, &[]);
    let topic = cluster.topic(1, &[1, 2]);
    cluster.apply(&topic);
    commit(&cluster.partition(1), b"x");
    let mut without = cluster.nodes[1].registration(Kind::Ours);
    if let metadata::MetadataRecord::RegisterBroker(record) = &mut without {
        record.log_dirs = vec![model::Uuid([2; 16])];
    }
    cluster.nodes[0].apply(vec![without, change_isr(&[1])]);
    cluster.nodes[1].followers.stop();
    // Were it proposed, the watermark would wait for it.
    commit(&cluster.partition(1), b"y");
}
