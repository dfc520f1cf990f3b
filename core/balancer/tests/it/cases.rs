//! One situation each.

use balancer::{Action, Aim, Facts, Obstacle, Pace, Purpose, Settings, Wait, plan, unevenness};
use model::BrokerId;

use crate::stage::*;

/// So many partitions of three replicas on the first three brokers, in topics of twenty.
fn on_three(racks: &str, partitions: i32, mut size: impl FnMut() -> u64) -> Facts {
    let mut facts = cluster(racks);
    for at in 0..partitions {
        let replicas = [at % 3, (at + 1) % 3, (at + 2) % 3];
        add(&mut facts, &format!("t{}", at / 20), at % 20, &replicas, size());
    }
    facts
}

fn obstacles(facts: &Facts) -> Vec<Obstacle> {
    let blocked = next(facts, Aim::Drain).blocked;
    blocked.into_iter().map(|it| it.obstacle).collect()
}

#[test]
fn a_new_broker_gets_its_share_of_everything_and_little_more_is_copied() {
    let mut random = Random(1);
    let mut facts = on_three("aaaa", 400, || (random.below(2000) as u64) << 20);
    let told = unevenness(&facts, &Settings::default()).unwrap();
    assert_eq!(told, "broker 3 has 0 replicas (target 300)");
    let steps = settle(&mut facts, Aim::Evenness);
    assert!(
        steps[0].reason.ends_with("has 400 replicas, broker 3 has 0"),
        "{}",
        steps[0]
    );
    assert!(
        replicas(&facts).iter().all(|it| it.abs_diff(300) <= 2),
        "{:?}",
        replicas(&facts)
    );
    assert_eq!(leaders(&facts), [100; 4]);
    let share = facts.brokers.iter().map(|it| bytes(&it.dirs)).sum::<u64>() / 4;
    assert!(
        facts
            .brokers
            .iter()
            .all(|it| bytes(&it.dirs).abs_diff(share) < share / 20)
    );
    let copied: u64 = steps.iter().map(|step| step.bytes).sum();
    assert!(copied < share + share / 20, "{copied} for {share}");
    for topic in 0..20 {
        let topic = format!("t{topic}");
        let held = count(&facts, |it, id| {
            *it.name.topic == topic && it.replicas.contains(&id)
        });
        assert!(held.iter().all(|it| it.abs_diff(15) <= 2), "{topic}: {held:?}");
    }
    assert_eq!(unevenness(&facts, &Settings::default()), None);
}

#[test]
fn thirty_thousand_replicas_are_planned_with_hardly_a_move_to_spare() {
    let mut facts = on_three("aaaa", 10_000, || 0);
    let steps = settle(&mut facts, Aim::Evenness);
    let moves = steps.iter().filter(|it| matches!(it.action, Action::Move { .. }));
    let moves = moves.count();
    assert!((7_500..7_700).contains(&moves), "{moves}");
    assert_eq!(replicas(&facts), [7_500; 4]);
}

#[test]
fn bytes_and_topics_are_evened_out_where_the_counts_are_even_already() {
    let (mut heavy, mut apart) = (cluster("aa"), cluster("aa"));
    for at in 0..40 {
        add(
            &mut heavy,
            "t",
            at,
            &[at % 2],
            if at % 2 == 0 { 10 * GIB } else { 0 },
        );
        add(&mut apart, ["t", "u"][at as usize % 2], at / 2, &[at % 2], 0);
    }
    settle(&mut heavy, Aim::Evenness);
    assert_eq!(replicas(&heavy), [20, 20]);
    assert_eq!(bytes(&heavy.brokers[0].dirs), 100 * GIB);
    settle(&mut apart, Aim::Evenness);
    let held = count(&apart, |it, id| {
        &*it.name.topic == "t" && it.replicas.contains(&id)
    });
    assert!(held[0].abs_diff(held[1]) <= 2, "{held:?}");
}

#[test]
fn small_clusters_excluded_topics_and_clusters_that_are_not_well_are_left_alone() {
    let facts = on_three("aaaa", 40, || 1 << 20);
    assert_eq!(unevenness(&facts, &Settings::default()), None);
    assert_eq!(next(&facts, Aim::Upkeep).steps, []);
    let settings = Settings {
        excluded_topics: vec!["t*".to_owned()],
        ..Settings::default()
    };
    assert_eq!(
        plan(&facts, &settings, Aim::Evenness, balancer::Bounds::NONE).steps,
        []
    );
    let waits = |change: fn(&mut Facts)| {
        let mut facts = facts.clone();
        change(&mut facts);
        let plan = next(&facts, Aim::Evenness);
        assert_eq!(plan.steps, []);
        plan.wait.unwrap()
    };
    let first = facts.partitions[0].name.clone();
    assert_eq!(waits(|it| it.brokers[1].is_up = false), Wait::Down(BrokerId(1)));
    assert_eq!(waits(|it| dirs(it, 1).clear()), Wait::Silent(BrokerId(1)));
    assert_eq!(
        waits(|it| it.partitions[0].in_sync.truncate(2)),
        Wait::UnderReplicated(1, first.clone())
    );
    assert_eq!(
        waits(|it| it.partitions[0].removing = ids(&[2])),
        Wait::Reassignments(1, first)
    );
}

#[test]
fn evenness_leaves_room_on_a_small_disk_and_counts_on_the_fullest_of_several() {
    let taken = |disks: &[u64]| {
        let mut facts = cluster("aa");
        *dirs(&mut facts, 1) = disks.iter().map(|gib| dir("/a", gib * GIB)).collect();
        (0..400).for_each(|at| add(&mut facts, "t", at, &[0], GIB));
        next(&facts, Aim::Evenness).steps.len()
    };
    assert_eq!(taken(&[1000]), 200);
    assert_eq!(taken(&[100]), 75);
    assert_eq!(taken(&[1000, 20]), 15);
}

#[test]
fn each_replica_that_cannot_leave_says_why() {
    let mut facts = cluster("abcc");
    add(&mut facts, "t", 0, &[0, 1, 2], GIB);
    facts.brokers[2].is_draining = true;
    assert_eq!(obstacles(&facts), []);
    let after = |change: &dyn Fn(&mut Facts)| {
        let mut facts = facts.clone();
        change(&mut facts);
        obstacles(&facts).remove(0)
    };
    let no_taker = |why| Obstacle::NoTaker(vec![(BrokerId(3), why)]);
    let too_few = after(&|it| it.brokers[3].is_draining = true);
    assert!(
        too_few
            .to_string()
            .starts_with("replication factor 3 exceeds the number of remaining brokers (2)")
    );
    assert_eq!(after(&|it| it.partitions[0].leader = None), Obstacle::Offline);
    assert_eq!(after(&|it| it.brokers[3].is_up = false), no_taker("is offline"));
    assert_eq!(
        after(&|it| dirs(it, 3)[0] = dir("/a", GIB)),
        no_taker("has too little disk space")
    );
    assert_eq!(
        after(&|it| dirs(it, 3)[0].is_open = false),
        no_taker("has only cordoned or failed log directories")
    );
    assert_eq!(
        after(&|it| it.partitions[0].removing = ids(&[1])),
        Obstacle::Reassigned
    );
    let racks = after(&|it| {
        it.brokers[3].is_up = false;
        it.brokers.push(cluster("aaaaa").brokers.remove(4));
    });
    assert_eq!(racks, Obstacle::Racks(vec![(BrokerId(3), "is offline")]));
}

#[test]
fn a_dead_broker_an_unregistered_one_and_the_last_of_a_rack_are_drained() {
    for is_registered in [true, false] {
        let mut facts = on_three("abcab", 30, || GIB);
        (facts.brokers[2].is_up, facts.brokers[2].is_draining) = (false, true);
        facts.brokers.retain(|it| is_registered || it.is_up);
        for partition in &mut facts.partitions {
            (partition.in_sync, partition.leader) = (ids(&[0, 1]), Some(BrokerId(0)));
        }
        let steps = settle(&mut facts, Aim::Drain);
        assert_eq!(steps.len(), 30);
        assert!(steps[0].reason.contains("span fewer racks"), "{}", steps[0]);
        assert!(replicas(&facts).ends_with(&[15, 15]));
    }
}

#[test]
fn only_its_own_moves_and_those_that_hold_up_a_drain_are_taken_back() {
    let mut facts = cluster("aaa");
    add(&mut facts, "t", 0, &[0], 0);
    let moving = &mut facts.partitions[0];
    (moving.replicas, moving.adding, moving.removing) = (ids(&[1, 0]), ids(&[1]), ids(&[0]));
    let cancelled = |moved_for, aim, change: fn(&mut Facts)| {
        let mut facts = facts.clone();
        facts.partitions[0].moved_for = moved_for;
        change(&mut facts);
        let mut steps = next(&facts, aim).steps.into_iter();
        steps
            .find(|step| step.action == Action::Cancel)
            .map(|step| step.reason)
    };
    let (own, dies) = (Some(Purpose::Evenness), |it: &mut Facts| {
        it.brokers[1].is_up = false
    });
    assert_eq!(cancelled(None, Aim::Upkeep, dies), None);
    assert_eq!(cancelled(None, Aim::Drain, |_| ()), None);
    assert_eq!(cancelled(own, Aim::Upkeep, |_| ()), None);
    assert_eq!(
        cancelled(own, Aim::Upkeep, dies).unwrap(),
        "target broker 1 is offline"
    );
    assert_eq!(
        cancelled(own, Aim::Drain, |_| ()).unwrap(),
        "the balancer was stopped"
    );
    let undrained = cancelled(Some(Purpose::Drain), Aim::Upkeep, |_| ());
    assert_eq!(undrained.unwrap(), "the drain was cancelled");
    let inherited = |it: &mut Facts| (it.brokers[0].is_draining, it.brokers[1].is_up) = (true, false);
    assert!(cancelled(None, Aim::Drain, inherited).is_some());
}

#[test]
fn a_move_that_waits_for_a_dead_replica_says_so_and_makes_way_for_its_drain() {
    let mut facts = cluster("aaaa");
    add(&mut facts, "t", 0, &[2, 1, 0], 0);
    let moving = &mut facts.partitions[0];
    (moving.in_sync, moving.adding, moving.removing) = (ids(&[0, 2]), ids(&[2]), ids(&[0]));
    (facts.brokers[0].is_draining, facts.brokers[1].is_up) = (true, false);
    facts.partitions[0].leader = Some(BrokerId(0));
    assert_eq!(obstacles(&facts), [Obstacle::OutOfSync(BrokerId(1))]);
    facts.brokers[1].is_draining = true;
    let cancel = next(&facts, Aim::Drain).steps;
    assert_eq!(cancel[0].action, Action::Cancel);
    facts.apply(&cancel);
    assert_eq!(settle(&mut facts, Aim::Drain)[0].reason, "broker 1 is draining");
    assert_eq!(replicas(&facts), [0, 0, 1, 1]);
}

#[test]
fn a_slow_broker_is_the_first_replica_of_nothing_and_gets_its_leaderships_back() {
    let mut facts = on_three("abc", 30, || GIB);
    facts.brokers[0].pace = Pace::Slow;
    assert_eq!(next(&facts, Aim::Drain).steps, []);
    assert_eq!(settle(&mut facts, Aim::Upkeep).len(), 10);
    assert_eq!(leaders(&facts), [0, 15, 15]);
    assert!(
        facts
            .partitions
            .iter()
            .all(|it| it.leader == Some(it.replicas[0]))
    );
    assert_eq!(next(&facts, Aim::Evenness).steps, []);
    facts.brokers[0].pace = Pace::Recovered;
    assert_eq!(settle(&mut facts, Aim::Upkeep).len(), 10);
    assert_eq!(leaders(&facts), [10, 10, 10]);
}

#[test]
fn directories_fill_by_their_size_and_cordoned_ones_get_nothing() {
    let mut facts = cluster("a");
    *dirs(&mut facts, 0) = vec![dir("/a", 100 * GIB), dir("/b", 300 * GIB), dir("/c", 900 * GIB)];
    dirs(&mut facts, 0)[2].is_open = false;
    (0..40).for_each(|at| add(&mut facts, "t", at, &[0], GIB));
    let told = unevenness(&facts, &Settings::default()).unwrap();
    assert_eq!(told, "/a on broker 0 holds 40.0 GiB (target 10.0 GiB)");
    assert_eq!(settle(&mut facts, Aim::Evenness).len(), 30);
    let held: Vec<_> = facts.brokers[0]
        .dirs
        .iter()
        .map(|dir| dir.replicas.len())
        .collect();
    assert_eq!(held, [10, 30, 0]);
}
