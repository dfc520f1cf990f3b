//! What administrators have a group forget.

use coordinator::Protocol;

use crate::expiry::subscription_bytes;
use crate::stage::{Stage, check_undelayed as check, without_delay};

#[test]
fn a_group_that_is_deleted_leaves_nothing() {
    check(
        "
a: commit t-0=5 t-1=6
    log: g t-0=5
    log: g t-1=6
    a: ok ok
x: delete
    log: g t-0 gone
    log: g t-1 gone
    log: g gone
    x: gone
list
x: delete
    x: GroupNotFound
",
    );
}

#[test]
fn a_group_with_members_is_not_deleted() {
    check(
        "
given a with its assignment
x: delete
    x: NonEmptyGroup
a: leave a1
    log: g 2 []
    a: a1 left
x: delete
    log: g gone
    x: gone
restart
list
",
    );
}

#[test]
fn a_group_that_is_deleted_does_not_wait_for_those_it_told_to_come_back() {
    check(
        "
a: join
    log: g 0 []
    a: MemberIdRequired a1
x: delete
    log: g gone
    x: gone
list
a: join a1
    a: UnknownMember a1
x: delete
    x: GroupNotFound
",
    );
}

#[test]
fn what_is_being_committed_goes_with_its_group() {
    check(
        "
hold
a: commit t-0=5
    log: g t-0=5
x: delete
    log: g t-0 gone
    log: g gone
release
    a: ok
    x: gone
a: fetch
    a: nothing
",
    );
}

#[test]
fn a_deletion_that_the_log_does_not_take_is_told() {
    check(
        "
a: commit t-0=5
    log: g t-0=5
    a: ok
fail Storage
x: delete
    x: Storage
a: fetch
    a: t-0=5
hold
x: delete
    log: g t-0 gone
    log: g gone
resign
    x: NotCoordinator
",
    );
}

#[test]
fn offsets_that_nobody_reads_are_forgotten() {
    check(
        "
a: commit t-0=5 t-1=6
    log: g t-0=5
    log: g t-1=6
    a: ok ok
x: forget t-0 t-7
    log: g t-0 gone
    x: gone gone
a: fetch
    a: t-1=6
x: forget t-0 g=unknown
    x: GroupNotFound
",
    );
}

#[test]
fn offsets_of_topics_that_members_read_stay() {
    let mut stage = Stage::new(without_delay());
    stage.join_offering(vec![Protocol {
        name: "range".into(),
        metadata: subscription_bytes("used"),
    }]);
    stage.run("x: forget used-0 unused-0");
    stage.run("a: sync a1 1 a1=x");
    stage.run("a: commit a1 1 used-0=5 unused-0=5");
    stage.output.clear();
    stage.run("x: forget used-0 unused-0");
    assert_eq!(stage.output, ["log: g unused-0 gone", "x: SubscribedTopic gone"]);
}

#[test]
fn only_consumers_say_what_they_read() {
    check(
        "
a: join v3 type=connect
    a: joined 1 range leader=a1 [a1] other type
    log: g 0 []
x: forget t-0
    x: NonEmptyGroup
",
    );
}
