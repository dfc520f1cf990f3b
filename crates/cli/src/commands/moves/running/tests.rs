//! How far a move is said to be, and what is said to hold it up.

use client::{LogDirDescription, ReplicaOnDisk};

use super::*;

fn partition(index: i32) -> TopicPartition {
    TopicPartition::new("t", index)
}

fn dir(held: Option<i64>, free: i64) -> Vec<LogDirDescription> {
    let log = |bytes| ReplicaOnDisk {
        partition: partition(0),
        bytes,
        offset_lag: 0,
        is_future: false,
    };
    vec![LogDirDescription {
        path: "/d".to_owned(),
        error: None,
        replicas: held.map(log).into_iter().collect(),
        total_bytes: None,
        usable_bytes: Some(free),
        is_cordoned: false,
    }]
}

/// Of a partition of 100 bytes on 1 and 2, whose copy on 1 goes to 3.
fn seen(isr: &[i32], serving: &[i32], third: Vec<LogDirDescription>) -> ((u64, u64), String) {
    let moving = Reassignment {
        replicas: vec![3, 2, 1],
        adding: vec![3],
        removing: vec![1],
    };
    let state = PartitionDescription {
        index: 0,
        leader: isr.first().copied(),
        replicas: moving.replicas.clone(),
        isr: isr.to_vec(),
        eligible_leaders: None,
        last_known_eligible_leaders: None,
        offline_replicas: None,
    };
    let sight = Sight {
        partition: &partition(0),
        state: &state,
        serving: &serving.iter().copied().collect(),
        disks: &Disks(BTreeMap::from([(1, dir(Some(100), 0)), (3, third)])),
    };
    (
        sight.progress(&moving),
        sight.obstacle(&moving).unwrap_or_default(),
    )
}

#[test]
fn a_move_says_how_far_it_is_and_what_it_waits_for() {
    let all = [1, 2, 3];
    assert_eq!(seen(&[1, 2], &all, dir(Some(40), 60)), ((40, 100), String::new()));
    for (found, words) in [
        (
            seen(&[1, 2], &all, dir(Some(40), 59)),
            "/d of broker 3 has only 59 B free",
        ),
        (seen(&[1, 2], &[1, 2], dir(None, 0)), "broker 3 is not there"),
        (seen(&[1, 2], &all, dir(None, 0)), "has not made its copy yet"),
        (seen(&[], &all, dir(None, 0)), "start one of 2,1"),
        (seen(&[1, 3], &all, dir(Some(100), 0)), "the copy on broker 2"),
    ] {
        assert!(found.1.contains(words), "{words}: {found:?}");
    }
}

#[test]
fn what_lasts_is_told_once() {
    let start = Instant::now();
    let mut watch = Watch::new(start);
    let mut news = |second: u64, copied: u64, obstacle: Option<&str>| {
        let it = Move {
            copied,
            bytes: 100,
            obstacle: obstacle.map(str::to_owned),
            ..Move::default()
        };
        let moves = Moves::from([(partition(0), it.clone()), (partition(1), it)]);
        watch.news(&moves, start + Duration::from_secs(second))
    };
    assert!(news(0, 0, Some("x")).is_empty());
    assert_eq!(news(3, 0, Some("x")), ["t-0 and 1 more wait: x"]);
    assert!(news(60, 0, Some("x")).is_empty());
    assert!(news(61, 10, None).is_empty());
    assert_eq!(news(91, 10, None), [SLOW]);
    assert!(news(200, 10, None).is_empty());
    assert_eq!(watch.total(), 200);
}
