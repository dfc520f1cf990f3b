//! What a group may grow to (bad input, row 45; case 43).

use coordinator::{GroupConfig, Machine};

use crate::stage::{Stage, check_with};

fn small() -> GroupConfig {
    GroupConfig {
        initial_rebalance_delay_ms: 0,
        max_members: 2,
        ..GroupConfig::default()
    }
}

#[test]
fn a_full_group_refuses_new_members() {
    check_with(
        small(),
        "
given a
b: join v3
a: join a1
    a: joined 2 range leader=a1 [a1 b1]
    b: joined 2 range leader=a1 []
c: join v3
    c: GroupFull
c: join
    c: GroupFull
heartbeat a1 2
    ok
",
    );
}

#[test]
fn while_it_gathers_a_full_group_keeps_who_waits_already() {
    check_with(
        small(),
        "
given a
b: join v3
c: join v3
a: join a1
    a: GroupFull
    b: joined 2 range leader=b1 [b1 c1]
    c: joined 2 range leader=b1 []
",
    );
}

#[test]
fn ids_are_not_given_out_without_end() {
    check_with(
        small(),
        "
a: join
    log: g 0 []
    a: MemberIdRequired a1
b: join
    b: MemberIdRequired b1
c: join
    c: GroupFull
a: join a1
    a: joined 1 range leader=a1 [a1]
",
    );
}

#[test]
fn what_a_group_holds_is_bounded_and_not_what_one_member_says() {
    // A sixteenth, which is three, is left for assignments.
    let config = GroupConfig {
        max_group_bytes: 48,
        ..small()
    };
    // Each member counts with the six letters of its client id, and with those of its protocol.
    check_with(
        config,
        "
a: join v3 offers=range:12345
    a: joined 1 range leader=a1 [a1=12345]
    log: g 0 []
b: join v3 offers=range:1234567890123456789
    b: GroupFull
b: join v3 offers=range:123456789012345678
a: join a1 offers=range:12345
    a: joined 2 range leader=a1 [a1=12345 b2=123456789012345678]
    b: joined 2 range leader=a1 []
",
    );
}

#[test]
fn nobody_waits_for_who_was_given_an_id_and_then_found_no_room() {
    let config = GroupConfig {
        max_group_bytes: 45,
        ..small()
    };
    check_with(
        config,
        "
given a
b: join
    b: MemberIdRequired b1
a: join a1 offers=range:1234567890123456789
b: join b1 offers=range:12345
    b: GroupFull b1
    a: joined 2 range leader=a1 [a1=1234567890123456789]
",
    );
}

#[test]
fn an_assignment_that_no_record_could_hold_is_refused_as_the_log_would() {
    let config = GroupConfig {
        max_group_bytes: 20,
        ..small()
    };
    check_with(
        config,
        "
given a
a: sync a1 1 a1=1234567890
    a: TooLarge
a: join a1
    a: joined 2 range leader=a1 [a1]
a: sync a1 2 a1=123456789
    log: g 2 [a1=123456789]
    a: synced \"123456789\" consumer range
",
    );
}

#[test]
fn what_all_groups_hold_is_bounded_and_who_is_in_stays() {
    let config = GroupConfig {
        max_node_bytes: 10_000,
        ..small()
    };
    let mut stage = Stage::new(config.clone());
    stage.run("a: join v3 offers=range:12345");
    // A group's seat, its entry in the ledger, and a member with one protocol: each with its name.
    let (seat, entry, member) = (2_048 + 1, 512 + 1, 512 + 2 + 128);
    let held = seat + entry + member + "consumer".len() + 16;
    assert_eq!(stage.shard.held_bytes(), held);
    // Room for one more group, whose member says 14 bytes.
    stage
        .shard
        .others_hold(config.max_node_bytes - held - (seat + member + 14));
    stage.output.clear();
    for line in [
        "b: join v3 g=h offers=range:1234",
        "b: join v3 g=h offers=range:123",
        "c: join v3 g=i offers=r:1",
        "a: join a1 offers=range:54321",
    ] {
        stage.run(line);
    }
    assert_eq!(
        stage.output,
        [
            "b: GroupFull",
            "b: joined 1 range leader=b2 [b2=123]",
            "log: h 0 []",
            "c: GroupFull",
            "a: joined 2 range leader=a1 [a1=54321]",
        ]
    );
    for line in ["a: leave a1", "b: leave b2 g=h"] {
        stage.run(line);
    }
    assert_eq!(stage.shard.held_bytes(), 2 * (entry + "consumer".len()));
    stage.advance(2 * config.offsets_retention_check_interval_ms);
    assert_eq!(stage.shard.held_bytes(), 0);
}

#[test]
fn ids_that_nobody_comes_back_with_count_against_the_node_until_they_lapse() {
    let config = GroupConfig {
        max_node_bytes: 50_000,
        ..GroupConfig::default()
    };
    // Under ever new names, and under one.
    for groups in [1_000, 1] {
        let mut stage = Stage::new(config.clone());
        for member in 0..1_000 {
            stage.run(&format!("m{member}: join g=g{}", member % groups));
        }
        assert_eq!(stage.output.last().unwrap(), "m999: GroupFull");
        assert!(stage.shard.held_bytes() <= config.max_node_bytes);
        stage.advance(2 * config.offsets_retention_check_interval_ms);
        assert_eq!(stage.shard.held_bytes(), 0);
    }
}

#[test]
fn a_name_that_no_record_can_hold_is_refused() {
    let mut stage = Stage::new(small());
    let name = "x".repeat(40_000);
    for line in [format!("a: join i={name}"), format!("a: join v3 offers={name}")] {
        stage.run(&line);
    }
    assert_eq!(stage.output, ["a: NameTooLong", "a: NameTooLong"]);
}

#[test]
fn the_default_limits_are_those_of_the_bad_input_table() {
    let config = GroupConfig::default();
    assert_eq!(config.max_members, 5_000);
    assert_eq!(config.max_group_bytes, 64 * 1_024 * 1_024);
    assert_eq!(config.max_node_bytes, 512 * 1_024 * 1_024);
}

#[test]
fn a_loaded_group_that_is_too_large_rebalances_and_keeps_who_comes_first() {
    check_with(
        GroupConfig {
            max_members: 1,
            ..small()
        },
        "
given a
b: join v3
    b: GroupFull
",
    );
    let mut stage = Stage::new(small());
    for line in [
        "a: join v3",
        "b: join v3",
        "a: join a1",
        "a: sync a1 2 a1=x b1=y",
        "b: sync b1 2",
    ] {
        stage.run(line);
    }
    let mut smaller = stage.with_config(GroupConfig {
        max_members: 1,
        ..small()
    });
    smaller.restart();
    smaller.output.clear();
    for line in [
        "heartbeat a1 2",
        "b: commit b1 2 t-0=7",
        "a: join a1",
        "b: join b1",
    ] {
        smaller.run(line);
    }
    let expected = [
        "RebalanceInProgress",
        "log: g t-0=7",
        "b: ok",
        "a: joined 3 range leader=a1 [a1]",
        "b: GroupFull",
    ];
    let mut actual = smaller.output.clone();
    actual.sort();
    let mut sorted = expected.to_vec();
    sorted.sort_unstable();
    assert_eq!(actual, sorted);
}

// Case 43.
#[test]
fn five_hundred_members_join_at_once() {
    let mut stage = Stage::new(GroupConfig::default());
    for member in 0..500 {
        stage.run(&format!("m{member}: join"));
    }
    for member in 0..500 {
        stage.run(&format!("m{member}: join m{member}1"));
    }
    stage.output.clear();
    stage.advance(6_000);
    assert_eq!(
        stage
            .output
            .iter()
            .filter(|line| line.contains(": joined 1 "))
            .count(),
        500
    );
    for member in 0..500 {
        stage.output.clear();
        stage.run(&format!("heartbeat m{member}1 1"));
        assert_eq!(stage.output, ["ok"]);
    }
}

#[test]
fn what_all_offsets_take_is_bounded_and_who_has_some_goes_on() {
    let config = GroupConfig::default();
    let mut stage = Stage::new(config.clone());
    stage.run("a: commit t-0=5");
    let one = stage.shard.offset_bytes();
    stage
        .shard
        .others_offsets_take(config.max_node_offset_bytes - one);
    stage.output.clear();
    for line in ["a: commit t-1=5", "a: commit t-0=5 g=h", "a: commit t-0=6"] {
        stage.run(line);
    }
    assert_eq!(
        stage.output,
        ["a: OffsetsFull", "a: OffsetsFull", "log: g t-0=6", "a: ok"]
    );
    for end in ["end 7 abort", "end 7 commit"] {
        stage.run("transact 7 t-0=8");
        stage.run("transact 7 t-0=9");
        assert!(stage.shard.offset_bytes() > one);
        stage.run(end);
        assert_eq!(stage.shard.offset_bytes(), one);
    }
    stage.advance(2 * config.offsets_retention_ms);
    assert_eq!(stage.shard.offset_bytes(), 0);
}
