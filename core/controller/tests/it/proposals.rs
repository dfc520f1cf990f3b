//! What leaders propose, what operators ask for, and settings that change who may lead (rules 51 to 53, 76 to 79).
//!
//! A test that begins with `without` names a way to lose records: it fails when the rule against it is taken out.

use super::stage::check;

#[test]
fn a_proposal_is_judged_in_order_and_answered_with_the_new_state() {
    check(
        4,
        "\
topic t 1,2,3 min.insync.replicas=2
    t: 1 leads, in sync 1 2 3
propose 1 t 1,2
    accepted
    t: 1 leads, in sync 1 2
propose 1 t 1
    accepted
    t: 1 leads, in sync 1, eligible 2
propose 1 t 1
    accepted
propose 1 t 1,3
    accepted
    t: 1 leads, in sync 1 3
propose 1 u 1
    UnknownTopicId
propose 1 t 1,2 leader-epoch+1
    NotController
propose 1 t 1,2 partition-epoch+1
    NotController
propose 1 t 1,2 leader-epoch-1
    FencedLeaderEpoch
propose 2 t 1,2
    InvalidRequest
propose 1 t 1,2 partition-epoch-1
    InvalidUpdateVersion
propose 1 t 1,4
    InvalidRequest
propose 1 t 1,2,2
    InvalidRequest
propose 1 t 2,3
    InvalidRequest
propose 1 t 1 recovering
    InvalidRequest
",
    );
}

#[test]
fn who_is_fenced_or_stops_does_not_join() {
    check(
        3,
        "\
topic t 1,2,3
    t: 1 leads, in sync 1 2 3
heartbeat 2 fence
    fenced
    broker 2 is fenced
    t: 1 leads, in sync 1 3
heartbeat 3 stop
    serves
    broker 3 stops
    t: 1 leads, in sync 1
propose 1 t 1,2
    IneligibleReplica
    t: 1 leads, in sync 1
propose 1 t 1,3
    IneligibleReplica
    t: 1 leads, in sync 1
",
    );
}

// M21: the first attempt is delayed, the retry is refused, and the leader commits without the follower.
#[test]
fn without_a_new_epoch_at_a_refusal_a_delayed_attempt_would_be_accepted() {
    check(
        3,
        "\
topic t 1,2,3
    t: 1 leads, in sync 1 2 3
heartbeat 2 fence
    fenced
    broker 2 is fenced
    t: 1 leads, in sync 1 3
propose 1 t 1,2,3
    IneligibleReplica
    t: 1 leads, in sync 1 3
heartbeat 2 serve
    serves
    broker 2 serves
propose 1 t 1,2,3 partition-epoch-1
    InvalidUpdateVersion
",
    );
}

#[test]
fn enabling_eligible_replicas_on_a_leaderless_partition_keeps_its_last_known_leader() {
    check(
        2,
        "\
level eligible.leader.replicas.version 0 safely-down
    set
topic t 2
    t: 2 leads, in sync 2
heartbeat 2 stop-now
    may stop
    broker 2 is fenced
    t: nobody leads, in sync 2
level eligible.leader.replicas.version 1 up
    set
register 2 nothing
    registered
    broker 2 is fenced
    t: nobody leads, led last 2
heartbeat 2 serve
    serves
    broker 2 serves
    t: 2 leads, recovering, in sync 2
",
    );
}

// M5: a follower loses power after its last fetch and comes back empty; the leader proposes it by the end it told before.
#[test]
fn without_broker_epochs_a_follower_that_came_back_empty_would_join() {
    check(
        2,
        "\
topic t 1,2
    t: 1 leads, in sync 1 2
heartbeat 2 stop-now
    may stop
    broker 2 is fenced
    t: 1 leads, in sync 1
register 2 nothing
    registered
    broker 2 is fenced
heartbeat 2 serve
    serves
    broker 2 serves
propose 1 t 1,2!
    IneligibleReplica
    t: 1 leads, in sync 1
propose 1 t 1,2?
    accepted
    t: 1 leads, in sync 1 2
",
    );
}

// M4: a replica joins by the leader's epoch that it was compared in; the leader sees to the start of that epoch.
#[test]
fn without_leader_epochs_a_leader_of_yesterday_would_decide_who_joins() {
    check(
        3,
        "\
topic t 1,2,3
    t: 1 leads, in sync 1 2 3
heartbeat 1 fence
    fenced
    broker 1 is fenced
    t: 2 leads, in sync 2 3
heartbeat 1 serve
    serves
    broker 1 serves
elect preferred t
    PreferredLeaderNotAvailable for t
propose 1 t 1,2,3 leader-epoch-1
    FencedLeaderEpoch
propose 2 t 2,3,1
    accepted
    t: 2 leads, in sync 2 3 1
elect preferred t
    elected for t
    t: 1 leads, in sync 2 3 1
propose 2 t 2 leader-epoch-1
    FencedLeaderEpoch
",
    );
}

// M16: A alone in sync, B eligible; were the minimum lowered alone, A would commit without B, and B might lead.
#[test]
fn without_clearing_them_a_lower_minimum_leaves_replicas_eligible_that_lack_records() {
    check(
        3,
        "\
topic t 1,2 min.insync.replicas=2
    t: 1 leads, in sync 1 2
topic u 1,2,3 min.insync.replicas=3
    u: 1 leads, in sync 1 2 3
heartbeat 2 fence
    fenced
    broker 2 is fenced
    t: 1 leads, in sync 1, eligible 2
    u: 1 leads, in sync 1 3, eligible 2
minimum t 1
    set
    t: 1 leads, in sync 1
minimum u 2
    set
    u: 1 leads, in sync 1 3
minimum cluster none
    the cluster-wide min.insync.replicas cannot be removed while ELR is enabled; set another value instead
minimum 1 2
    min.insync.replicas cannot be set for a single broker: set it for the cluster or a topic
",
    );
}

// M8 again: a leader that has not heard of the higher minimum commits alone, so its proposals are refused until it has.
#[test]
fn without_a_new_epoch_a_higher_minimum_makes_replicas_eligible_that_lack_records() {
    check(
        2,
        "\
topic t 1,2
    t: 1 leads, in sync 1 2
minimum t 2
    set
    t: 1 leads, in sync 1 2
propose 1 t 1 partition-epoch-1
    InvalidUpdateVersion
propose 1 t 1
    accepted
    t: 1 leads, in sync 1, eligible 2
",
    );
}

#[test]
fn after_a_lower_minimum_one_eligible_replica_leads_and_the_others_are_out() {
    check(
        2,
        "\
topic t 1,2 min.insync.replicas=2
    t: 1 leads, in sync 1 2
heartbeat 2 fence
    fenced
    broker 2 is fenced
    t: 1 leads, in sync 1, eligible 2
heartbeat 1 fence
    fenced
    broker 1 is fenced
    t: nobody leads, eligible 2 1, led last 1
minimum t 1
    set
heartbeat 2 serve
    serves
    broker 2 serves
    t: 2 leads, in sync 2
",
    );
}

// M20: after an unclean election the leader is alone until it says that it has recovered: synced, what the others agree to.
#[test]
fn without_recovery_others_would_agree_to_what_an_unclean_leader_can_still_lose() {
    check(
        2,
        "\
topic t 1,2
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
elect preferred t
    PreferredLeaderNotAvailable for t
elect unclean t
    elected for t
    t: 2 leads, recovering, in sync 2
elect unclean t
    ElectionNotNeeded for t
heartbeat 1 serve
    serves
    broker 1 serves
propose 2 t 2,1 recovering
    InvalidRequest
propose 2 t 2
    accepted
    t: 2 leads, in sync 2
propose 2 t 2,1
    accepted
    t: 2 leads, in sync 2 1
propose 2 t 2 recovering
    InvalidRequest
",
    );
}

#[test]
fn leaderships_go_back_to_the_first_replicas_a_few_at_a_time() {
    check(
        2,
        "\
topic a 1,2
    a: 1 leads, in sync 1 2
topic b 1,2
    b: 1 leads, in sync 1 2
topic c 2,1 unclean.leader.election.enable=true
    c: 2 leads, in sync 2 1
heartbeat 1 fence
    fenced
    broker 1 is fenced
    a: 2 leads, in sync 2
    b: 2 leads, in sync 2
    c: 2 leads, in sync 2
heartbeat 1 serve
    serves
    broker 1 serves
balance 9
    0 changed
propose 2 a 2,1
    accepted
    a: 2 leads, in sync 2 1
propose 2 b 2,1
    accepted
    b: 2 leads, in sync 2 1
balance 1
    1 changed
    a: 1 leads, in sync 2 1
elect preferred
    elected for b
    b: 1 leads, in sync 2 1
elect preferred
elect preferred a x
    ElectionNotNeeded for a
    UnknownTopicOrPartition for x
",
    );
}

#[test]
fn a_feature_goes_up_where_all_can_and_down_where_nothing_is_lost() {
    check(
        1,
        "\
level group.version 0 up
    Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.
level group.version 0 safely-down
    set
level group.version 1 down
    Can't downgrade to a newer version.
level group.version 1 up
    set
level group.version 2 up
    Local controller 3 only supports versions 0-1
level gracchus.replication 1 up
    The controller does not support this feature.
level metadata.version 32 safely-down
    Unsupported metadata.version downgrade from 33 to 32. Refusing to perform the requested downgrade because it might delete metadata information.
level metadata.version 33 up
    set
level kraft.version 1 up
    set
level group.version 1 sideways
    Unknown upgrade type.
",
    );
}

#[test]
fn without_the_feature_those_eligible_are_the_in_sync_set_of_a_partition_that_nobody_leads() {
    check(
        2,
        "\
topic t 1,2 min.insync.replicas=2
    t: 1 leads, in sync 1 2
heartbeat 1 fence
    fenced
    broker 1 is fenced
    t: 2 leads, in sync 2, eligible 1
heartbeat 2 fence
    fenced
    broker 2 is fenced
    t: nobody leads, eligible 1 2, led last 2
level eligible.leader.replicas.version 0 safely-down
    set
    t: nobody leads, in sync 1 2
heartbeat 1 serve
    serves
    broker 1 serves
    t: 1 leads, in sync 1
level eligible.leader.replicas.version 1 up
    set
",
    );
}

#[test]
fn a_replica_whose_directory_is_offline_does_not_join() {
    check(
        2,
        "\
topic t 1,2
    t: 1 leads, in sync 1 2
lose 2 t
    noted
    t: 1 leads, in sync 1
propose 1 t 1,2
    IneligibleReplica
    t: 1 leads, in sync 1
place 2 t 2
    noted
    t: 1 leads, in sync 1
propose 1 t 1,2
    accepted
    t: 1 leads, in sync 1 2
",
    );
}

#[test]
fn the_last_replica_in_sync_is_not_given_up_for_lost() {
    check(
        2,
        "\
topic t 1,2
    t: 1 leads, in sync 1 2
lose 1 t
    noted
    t: 2 leads, in sync 2
lose 2 t
    noted
",
    );
}
