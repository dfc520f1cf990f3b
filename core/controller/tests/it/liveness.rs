//! Brokers that join, serve, fall silent, stop and come back with more or less than they had (rules 80 to 85).
//!
//! A test that begins with `without` names a way to lose records: it fails when the rule against it is taken out.

use super::Cluster;
use super::stage::{check, check_in};

#[test]
fn a_broker_serves_once_it_has_acted_on_its_own_registration() {
    check(
        2,
        "\
topic t 1,2
    t: 1 leads, in sync 1 2
at 9001
    broker 1 is fenced
    broker 2 is fenced
    t: nobody leads, eligible 1 2, led last 1
register 2 all
    registered
    broker 2 is fenced
heartbeat 2 fence
    fenced
heartbeat 2 serve behind
    fenced, not caught up
heartbeat 2 serve
    serves
    broker 2 serves
    t: 2 leads, in sync 2
",
    );
}

#[test]
fn another_process_waits_until_the_session_of_the_first_has_run_out() {
    check(
        2,
        "\
topic t 2,1
    t: 2 leads, in sync 2 1
heartbeat 1 serve
    serves
at 5000
heartbeat 1 serve
    serves
register 2 all in 77
    DuplicateBrokerRegistration
at 9000
register 2 all in 77
    DuplicateBrokerRegistration
at 9001
    broker 2 is fenced
    t: 1 leads, in sync 1
register 2 all
    registered
    broker 2 is fenced
heartbeat 2 serve behind
    fenced, not caught up
heartbeat 2 serve as-before
    StaleBrokerEpoch
heartbeat 2 serve
    serves
    broker 2 serves
",
    );
}

#[test]
fn a_process_with_a_directory_of_the_first_one_has_its_lock_and_waits_for_no_session() {
    check(
        2,
        "\
topic t 2,1
    t: 2 leads, in sync 2 1
heartbeat 1 serve
    serves
heartbeat 2 serve
    serves
register 2 all
    registered
    broker 2 is fenced
    t: 1 leads, in sync 1
heartbeat 2 serve as-before
    StaleBrokerEpoch
",
    );
}

#[test]
fn a_registration_whose_answer_was_lost_is_answered_again() {
    check(
        1,
        "\
topic t 1
    t: 1 leads, in sync 1
register 1 nothing again
    registered
heartbeat 1 serve
    serves
",
    );
}

#[test]
fn one_batch_fences_all_who_fell_silent_and_moves_what_they_led() {
    check(
        4,
        "\
topic a 1,2,3
    a: 1 leads, in sync 1 2 3
topic b 2,4 min.insync.replicas=2
    b: 2 leads, in sync 2 4
topic c 1,2
    c: 1 leads, in sync 1 2
at 2000
heartbeat 3 serve
    serves
heartbeat 4 serve
    serves
at 9001
    broker 1 is fenced
    broker 2 is fenced
    a: 3 leads, in sync 3
    b: 4 leads, in sync 4, eligible 2
    c: nobody leads, eligible 1 2, led last 1
heartbeat 2 serve
    serves
    broker 2 serves
    c: 2 leads, in sync 2
",
    );
}

#[test]
fn a_broker_stops_once_every_other_has_acted_on_its_leaving() {
    check(
        3,
        "\
topic t 1,2,3
    t: 1 leads, in sync 1 2 3
heartbeat 1 stop
    serves
    broker 1 stops
    t: 2 leads, in sync 2 3
heartbeat 2 serve
    serves
heartbeat 1 stop
    serves
heartbeat 3 serve
    serves
heartbeat 1 stop
    may stop
    broker 1 is fenced
register 1 all
    registered
    broker 1 is fenced
heartbeat 1 serve
    serves
    broker 1 serves
",
    );
}

#[test]
fn a_stop_that_cannot_wait_is_granted_at_once() {
    check(
        2,
        "\
topic t 1,2
    t: 1 leads, in sync 1 2
heartbeat 1 stop-now
    may stop
    broker 1 is fenced
    t: 2 leads, in sync 2
heartbeat 2 fence
    fenced
    broker 2 is fenced
    t: nobody leads, eligible 2, led last 2
heartbeat 2 stop
    may stop
",
    );
}

#[test]
fn a_broker_that_is_forgotten_is_neither_in_sync_nor_eligible() {
    check(
        2,
        "\
topic t 1,2 min.insync.replicas=2
    t: 1 leads, in sync 1 2
unregister 1
    unregistered
    broker 1 gone
    t: 2 leads, in sync 2
unregister 1
    BrokerIdNotRegistered
heartbeat 1 serve
    StaleBrokerEpoch
",
    );
}

#[test]
fn what_lies_in_a_failed_directory_is_led_elsewhere() {
    check(
        2,
        "\
topic t 1,2
    t: 1 leads, in sync 1 2
topic u 1
    u: 1 leads, in sync 1
heartbeat 1 serve offline=1
    serves
heartbeat 1 stop-now
    may stop
    broker 1 is fenced
    t: 2 leads, in sync 2
    u: nobody leads, eligible 1, led last 1
register 1 all in 1,71
    registered
    broker 1 is fenced
heartbeat 1 serve offline=1
    serves
    broker 1 serves
heartbeat 1 serve
    serves
heartbeat 1 serve cordoned=71
    serves
    broker 1 serves
",
    );
}

// M8: nothing is committed below the minimum, so who leaves then has everything. Who left before has not.
#[test]
fn without_the_minimum_who_left_before_would_lead() {
    check(
        3,
        "\
topic t 1,2,3 min.insync.replicas=2
    t: 1 leads, in sync 1 2 3
heartbeat 3 fence
    fenced
    broker 3 is fenced
    t: 1 leads, in sync 1 2
heartbeat 2 fence
    fenced
    broker 2 is fenced
    t: 1 leads, in sync 1, eligible 2
heartbeat 1 fence
    fenced
    broker 1 is fenced
    t: nobody leads, eligible 2 1, led last 1
heartbeat 3 serve
    serves
    broker 3 serves
heartbeat 2 serve
    serves
    broker 2 serves
    t: 2 leads, in sync 2, eligible 1
",
    );
}

// M12: a node of Apache Kafka acknowledged from its page cache, and says so when it registers after a power cut.
// M14: and what the topic says of its durability may be younger than the loss.
#[test]
fn without_the_word_of_the_broker_one_that_lost_its_records_would_lead() {
    check(
        2,
        "\
topic t 1,2 min.insync.replicas=2
    t: 1 leads, in sync 1 2
heartbeat 2 fence
    fenced
    broker 2 is fenced
    t: 1 leads, in sync 1, eligible 2
heartbeat 2 stop
    may stop
register 2 nothing
    registered
    broker 2 is fenced
    t: 1 leads, in sync 1
heartbeat 1 stop-now
    may stop
    broker 1 is fenced
    t: nobody leads, eligible 1, led last 1
heartbeat 2 serve
    serves
    broker 2 serves
",
    );
}

#[test]
fn a_broker_in_doubt_about_one_log_stays_eligible_for_the_others() {
    check(
        1,
        "\
topic kept 1
    kept: 1 leads, in sync 1
topic lost 1
    lost: 1 leads, in sync 1
heartbeat 1 stop-now
    may stop
    broker 1 is fenced
    kept: nobody leads, eligible 1, led last 1
    lost: nobody leads, eligible 1, led last 1
register 1 all but lost
    registered
    broker 1 is fenced
    lost: nobody leads, led last 1
heartbeat 1 serve
    serves
    broker 1 serves
    kept: 1 leads, in sync 1
    lost: 1 leads, recovering, in sync 1
",
    );
}

// M15: a new disk is an empty replica, whatever was on the old one.
#[test]
fn without_the_directory_a_replica_on_a_new_disk_would_lead() {
    check(
        2,
        "\
topic t 1,2 min.insync.replicas=2
    t: 1 leads, in sync 1 2
heartbeat 1 stop-now
    may stop
    broker 1 is fenced
    t: 2 leads, in sync 2, eligible 1
register 1 all in 77
    registered
    broker 1 is fenced
heartbeat 1 serve
    serves
    broker 1 serves
place 1 t 77
    noted
    t: 2 leads, in sync 2
heartbeat 2 stop-now
    may stop
    broker 2 is fenced
    t: nobody leads, eligible 2, led last 2
",
    );
}

#[test]
fn a_directory_is_not_taken_for_failed_while_its_broker_has_registered_none() {
    check_in(
        Cluster::of_release(Some("3.6"), 2),
        "\
topic t 1,2
    t: 1 leads, in sync 1 2
place 1 t 1
    noted
level metadata.version 19 up
    set
place 1 t 1
    noted
    t: 1 leads, in sync 1 2
lose 1 t
    noted
    t: 2 leads, in sync 2
",
    );
}

// Found by the simulator: the other eligible replica lost its disk, and its empty log was elected.
#[test]
fn a_replica_stays_eligible_when_the_target_of_its_move_fails() {
    check(
        2,
        "\
topic t 1,2 min.insync.replicas=2
    t: 1 leads, in sync 1 2
register 1 all in 1,77 again
    registered
    broker 1 serves
place 1 t 77
    noted
    t: 1 leads, in sync 1 2
heartbeat 1 serve offline=77
    serves
    broker 1 serves
    t: 2 leads, in sync 2, eligible 1
place 1 t 1 moved
    noted
    t: 2 leads, in sync 2, eligible 1
",
    );
}

#[test]
fn brokers_that_ended_together_leave_nothing_to_one_that_does_not_come_back() {
    check(
        3,
        "\
topic t 1,2,3
    t: 1 leads, in sync 1 2 3
another controller
register 1 all
    DuplicateBrokerRegistration
register 2 all
    DuplicateBrokerRegistration
at 500
at 9501
    broker 1 is fenced
    broker 2 is fenced
    broker 3 is fenced
    t: nobody leads, eligible 1 2 3, led last 1
register 2 all
    registered
    broker 2 is fenced
heartbeat 2 serve
    serves
    broker 2 serves
    t: 2 leads, in sync 2
",
    );
}

#[test]
fn brokers_that_all_come_back_wait_for_no_session_and_the_last_is_not_preferred() {
    check(
        3,
        "\
topic t 1,2,3
    t: 1 leads, in sync 1 2 3
another controller
register 1 all
    DuplicateBrokerRegistration
register 2 all
    DuplicateBrokerRegistration
register 3 nothing
    registered
    broker 1 is fenced
    broker 2 is fenced
    broker 3 is fenced
    t: nobody leads, eligible 1 2, led last 1
heartbeat 3 serve
    serves
    broker 3 serves
register 1 all
    registered
    broker 1 is fenced
heartbeat 1 serve
    serves
    broker 1 serves
    t: 1 leads, in sync 1
",
    );
}

#[test]
fn a_broker_that_ended_alone_joins_once_another_in_sync_is_heard() {
    check(
        3,
        "\
topic t 1,2,3
    t: 1 leads, in sync 1 2 3
another controller
register 1 all
    DuplicateBrokerRegistration
heartbeat 3 serve
    serves
register 1 all
    registered
    broker 1 is fenced
    t: 2 leads, in sync 2 3
",
    );
}

#[test]
fn where_nobody_is_eligible_who_kept_everything_stays_in_sync_while_nobody_leads() {
    check(
        3,
        "\
level eligible.leader.replicas.version 0 safely-down
    set
topic t 1,2,3
    t: 1 leads, in sync 1 2 3
at 9001
    broker 1 is fenced
    broker 2 is fenced
    broker 3 is fenced
    t: nobody leads, in sync 1 2 3
register 1 all
    registered
    broker 1 is fenced
register 2 nothing
    registered
    broker 2 is fenced
    t: nobody leads, in sync 1 3
heartbeat 1 serve
    serves
    broker 1 serves
    t: 1 leads, in sync 1
",
    );
}
