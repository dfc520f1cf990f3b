//! Partitions that move: how a move begins, ends, is replaced and cancelled, and what happens to it meanwhile.

use controller::{
    CreatePartitions, CreateTopic, Mode, Reassignment, ReassignmentError, ReplicationFactorChange,
    alter_reassignments, create_partitions, create_topics,
};
use model::BrokerId;
use wire::internal::metadata_log::RemoveTopicRecord;

use super::Cluster;
use super::stage::check;

#[test]
fn a_move_ends_when_what_it_adds_is_in_sync_and_its_leader_hears_that_it_is_out() {
    check(
        5,
        "
topic t 1,2,3 min.insync.replicas=2
    t: 1 leads, in sync 1 2 3
move t 5,4,3
    taken
    t: 1 leads, in sync 1 2 3, adding 4 5, removing 1 2
move t 5,4,3
    taken
propose 1 t 1,2,3,4
    accepted
    t: 1 leads, in sync 1 2 3 4, adding 4 5, removing 1 2
show t
    on 5 4 3 1 2, leader epoch 0, 1 moving
propose 1 t 1,2,3,4,5
    NewLeaderElected
    t: 5 leads, in sync 3 4 5
show t
    on 5 4 3, leader epoch 1, 0 moving
",
    );
}

#[test]
fn another_order_and_fewer_replicas_need_no_copy_but_all_that_stay_in_sync() {
    check(
        3,
        "
topic t 1,2,3 min.insync.replicas=2
    t: 1 leads, in sync 1 2 3
move t 3,2,1 same-factor
    taken
    t: 1 leads, in sync 1 2 3
show t
    on 3 2 1, leader epoch 0, 0 moving
propose 1 t 1,2
    accepted
    t: 1 leads, in sync 1 2
move t 1,3
    taken
    t: 1 leads, in sync 1 2, removing 2
minimum t 1
    set
show t
    on 1 3 2, leader epoch 0, 1 moving
propose 1 t 1,2,3
    accepted
    t: 1 leads, in sync 1 3
show t
    on 1 3, leader epoch 1, 0 moving
",
    );
}

#[test]
fn a_move_that_keeps_the_factor_waits_for_the_minimum_and_no_more() {
    check(
        4,
        "
topic t 1,2,3 min.insync.replicas=3
    t: 1 leads, in sync 1 2 3
propose 1 t 1,2
    accepted
    t: 1 leads, in sync 1 2, eligible 3
move t 1,3,4
    taken
    t: 1 leads, in sync 1 2, eligible 3, adding 4, removing 2
propose 1 t 1,2,4
    accepted
    t: 1 leads, in sync 1 2 4, adding 4, removing 2
minimum t 2
    set
    t: 1 leads, in sync 1 4
show t
    on 1 3 4, leader epoch 1, 0 moving
",
    );
}

#[test]
fn a_cordoned_broker_keeps_its_replica_but_gets_none_and_is_not_left_alone() {
    check(
        3,
        "
topic t 1,2
    t: 1 leads, in sync 1 2
topic u 1
    u: 1 leads, in sync 1
heartbeat 2 serve cordoned=2
    serves
    broker 2 serves
move u 2
    InvalidReplicaAssignment
move t 2
    InvalidReplicaAssignment
move t 2,3
    taken
    t: 1 leads, in sync 1 2, adding 3, removing 1
",
    );
}

#[test]
fn what_cannot_be_moved_or_cancelled_is_refused() {
    check(
        3,
        "
topic t 1,2
    t: 1 leads, in sync 1 2
move none 1
    UnknownTopicOrPartition
move t 1,9
    InvalidReplicaAssignment
move t 1,1
    InvalidReplicaAssignment
move t back
    NoReassignmentInProgress
move t 1,2,3 same-factor
    InvalidReplicationFactor
move t 1,2,3
    taken
    t: 1 leads, in sync 1 2, adding 3
move t 1,3 same-factor
    InvalidReplicationFactor
",
    );
}

#[test]
fn a_move_that_replaces_another_is_cancelled_to_where_both_began() {
    check(
        5,
        "
topic t 1,2
    t: 1 leads, in sync 1 2
move t 3,4
    taken
    t: 1 leads, in sync 1 2, adding 3 4, removing 1 2
propose 1 t 1,2,3
    accepted
    t: 1 leads, in sync 1 2 3, adding 3 4, removing 1 2
move t 4,5
    taken
    t: 1 leads, in sync 1 2, adding 4 5, removing 1 2
move t back
    taken
    t: 1 leads, in sync 1 2
show t
    on 1 2, leader epoch 2, 0 moving
",
    );
}

#[test]
fn the_only_replica_in_sync_is_given_up_only_where_the_topic_allows_a_loss() {
    check(
        4,
        "
topic t 1
    t: 1 leads, in sync 1
move t 2,3
    taken
    t: 1 leads, in sync 1, adding 2 3, removing 1
propose 1 t 1,2
    accepted
    t: 1 leads, in sync 1 2, adding 2 3, removing 1
place 1 t 9
    noted
    t: 2 leads, in sync 2, adding 2 3, removing 1
place 1 t 1
    noted
    t: 2 leads, in sync 2, adding 2 3, removing 1
move t back
    InvalidReplicaAssignment
alter topic t unclean.leader.election.enable=true
    altered
move t back
    taken
    t: 1 leads, recovering, in sync 1
topic u 1
    u: 1 leads, in sync 1
move u 2,3
    taken
    u: 1 leads, in sync 1, adding 2 3, removing 1
propose 1 u 1,2
    accepted
    u: 1 leads, in sync 1 2, adding 2 3, removing 1
place 1 u 9
    noted
    u: 2 leads, in sync 2, adding 2 3, removing 1
move u 4
    taken
    u: 2 leads, in sync 2, adding 4, removing 1 2
",
    );
}

#[test]
fn a_partition_moves_away_from_a_broker_that_is_gone_and_what_was_eligible_is_forgotten() {
    check(
        3,
        "
topic t 1,2 min.insync.replicas=2
    t: 1 leads, in sync 1 2
propose 1 t 1
    accepted
    t: 1 leads, in sync 1, eligible 2
move t 1,3
    taken
    t: 1 leads, in sync 1, eligible 2, adding 3, removing 2
unregister 2
    unregistered
    broker 2 gone
    t: 1 leads, in sync 1, adding 3, removing 2
propose 1 t 1,3
    accepted
    t: 1 leads, in sync 1 3
",
    );
}

#[test]
fn without_eligible_replicas_a_partition_that_nobody_leads_keeps_who_may_lead_it() {
    check(
        3,
        "
level eligible.leader.replicas.version 0 safely-down
    set
topic t 1
    t: 1 leads, in sync 1
move t 2,3
    taken
    t: 1 leads, in sync 1, adding 2 3, removing 1
propose 1 t 1,2
    accepted
    t: 1 leads, in sync 1 2, adding 2 3, removing 1
at 9001
    broker 1 is fenced
    broker 2 is fenced
    broker 3 is fenced
    t: nobody leads, in sync 1 2, adding 2 3, removing 1
move t back
    taken
    t: nobody leads, in sync 1
",
    );
}

#[test]
fn a_topic_that_moves_grows_by_what_it_is_to_have_and_its_moves_go_with_it() {
    let mut cluster = Cluster::of(4);
    let topic = CreateTopic {
        name: "t".into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![(0, vec![BrokerId(1), BrokerId(2)])],
        configs: Vec::new(),
    };
    cluster.decide(|context, entropy| create_topics(context, &[topic], Mode::Commit, entropy));
    let wanted = Reassignment {
        topic: "t".into(),
        partition: 0,
        replicas: Some(vec![BrokerId(3), BrokerId(4)]),
    };
    let (twice, factor) = ([wanted.clone(), wanted], ReplicationFactorChange::Refused);
    let results = cluster.decide(|context, _| alter_reassignments(context, &twice, factor));
    assert_eq!(results, [Ok(()), Err(ReassignmentError::Twice)]);
    let more = CreatePartitions {
        name: "t".into(),
        count: 2,
        assignments: None,
    };
    cluster.decide(|context, _| create_partitions(context, &[more], Mode::Commit));
    let topics = &cluster.image().topics;
    let topic = topics.by_name("t").unwrap();
    assert_eq!(
        (topic.partition(1).unwrap().replicas.len(), topics.moving_count()),
        (2, 1)
    );
    let topic_id = topic.id;
    cluster.write(vec![RemoveTopicRecord { topic_id }.into()]);
    assert_eq!(cluster.image().topics.moving_count(), 0);
}
