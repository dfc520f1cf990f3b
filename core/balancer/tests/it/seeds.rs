//! What holds of every cluster, while moves begin and end in any order.

use std::collections::BTreeSet;

use balancer::{Action, Aim, Bounds, Facts, Pace, Settings, Step, plan};
use model::BrokerId;

use crate::stage::*;

fn random_cluster(random: &mut Random) -> Facts {
    let (brokers, racks) = (2 + random.below(6), 1 + random.below(3));
    let racks: String = (0..brokers)
        .map(|_| ['a', 'b', 'c'][random.below(racks)])
        .collect();
    let mut facts = cluster(&racks);
    for at in 0..brokers {
        let disks = (0..=random.below(2)).map(|it| dir(&format!("/{it}"), (100 * GIB) << random.below(4)));
        *dirs(&mut facts, at) = disks.collect();
        facts.brokers[at].is_draining = random.below(8) == 0;
        facts.brokers[at].pace = if random.below(10) == 0 {
            Pace::Slow
        } else {
            Pace::Usual
        };
    }
    for topic in 0..=random.below(5) {
        let used = 1 + random.below(brokers);
        let (factor, scale) = (1 + random.below(used.min(3)), random.below(24));
        for index in 0..=random.below(15) {
            let mut left: Vec<i32> = (0..used as i32).collect();
            let replicas: Vec<i32> = (0..factor)
                .map(|_| left.remove(random.below(left.len())))
                .collect();
            let bytes = (random.below(1000) as u64) << scale;
            add(&mut facts, &format!("t{topic}"), index as i32, &replicas, bytes);
        }
    }
    facts
}

fn racks(facts: &Facts, brokers: &[BrokerId]) -> usize {
    let brokers = facts.brokers.iter().filter(|it| brokers.contains(&it.id));
    brokers.map(|it| &it.rack).collect::<BTreeSet<_>>().len()
}

/// Checks a step, and has a move between brokers begin; any other ends at once.
fn begin(facts: &mut Facts, step: &Step) {
    let at = facts
        .partitions
        .iter()
        .position(|it| it.name == step.partition)
        .unwrap();
    let before = facts.partitions[at].clone();
    assert!(!before.is_moving() && !step.reason.is_empty(), "{step}");
    let Action::Move { from, to, replicas } = &step.action else {
        return facts.apply(std::slice::from_ref(step));
    };
    let staying: Vec<_> = facts
        .brokers
        .iter()
        .filter(|it| !it.is_draining)
        .map(|it| it.id)
        .collect();
    assert!(staying.contains(to) && !before.replicas.contains(to), "{step}");
    assert_eq!(replicas.len(), before.replicas.len());
    let kept = match staying.contains(from) {
        true => racks(facts, &before.replicas),
        false => racks(facts, &before.replicas).min(racks(facts, &staying)),
    };
    assert!(racks(facts, replicas) >= kept, "{step}");
    let partition = &mut facts.partitions[at];
    partition.replicas = replicas.iter().chain([from]).copied().collect();
    (partition.adding, partition.removing) = (vec![*to], vec![*from]);
    partition.moved_for = Some(step.purpose);
}

/// Where everything is or is going to be.
fn state(facts: &Facts) -> String {
    let dirs = facts.brokers.iter().flat_map(|broker| broker.dirs.iter());
    let held: Vec<_> = dirs.map(|dir| (dir.replicas.len(), dir.room)).collect();
    let places: Vec<_> = facts
        .partitions
        .iter()
        .map(|it| (&it.replicas, it.leader))
        .collect();
    format!("{held:?} {places:?}")
}

#[test]
fn every_cluster_comes_to_rest_and_never_back_to_where_it_was() {
    for seed in 0..200 {
        let mut random = Random(seed);
        let mut facts = random_cluster(&mut random);
        let bounds = Bounds {
            moves: 1 + random.below(12),
            leaders: 1 + random.below(12),
        };
        let (mut seen, mut running, mut made) = (BTreeSet::new(), Vec::new(), 0);
        let blocked = loop {
            let plan = plan(&facts, &Settings::default(), Aim::Evenness, bounds);
            if plan.steps.is_empty() && running.is_empty() {
                break plan.blocked;
            }
            made += plan.steps.len();
            assert!(made <= 4 * replicas(&facts).iter().sum::<usize>(), "seed {seed}");
            for step in plan.steps {
                begin(&mut facts, &step);
                running.extend(matches!(step.action, Action::Move { .. }).then_some(step));
            }
            assert!(running.len() <= bounds.moves, "seed {seed}");
            let ended = running.len().min(1 + random.below(4));
            let ended: Vec<Step> = (0..ended)
                .map(|_| running.remove(random.below(running.len())))
                .collect();
            facts.apply(&ended);
            assert!(seen.insert(state(&facts)), "seed {seed} goes round");
        };
        for broker in facts.brokers.iter().filter(|it| it.is_draining) {
            for partition in facts
                .partitions
                .iter()
                .filter(|it| it.replicas.contains(&broker.id))
            {
                let is_told = blocked
                    .iter()
                    .any(|it| it.broker == broker.id && it.partition == partition.name);
                assert!(is_told, "seed {seed}: {} stays without a reason", partition.name);
            }
        }
    }
}

#[test]
fn brokers_that_are_alike_end_up_alike() {
    for seed in 0..40 {
        let mut random = Random(seed);
        let mut facts = cluster(["aaaaa", "aabb", "aabbcc"][random.below(3)]);
        let brokers = facts.brokers.len();
        for at in 0..120 {
            let first = random.below(brokers - 2) as i32;
            let bytes = (random.below(1000) as u64) << 22;
            add(
                &mut facts,
                &format!("t{}", at / 30),
                at % 30,
                &[first, first + 1],
                bytes,
            );
        }
        settle(&mut facts, Aim::Evenness);
        let (held, led) = (replicas(&facts), leaders(&facts));
        assert!(
            held.iter().all(|it| it.abs_diff(240 / brokers) <= 3),
            "seed {seed}: {held:?}"
        );
        assert!(
            led.iter().all(|it| it.abs_diff(120 / brokers) <= 2),
            "seed {seed}: {led:?}"
        );
        assert_eq!(
            balancer::unevenness(&facts, &Settings::default()),
            None,
            "seed {seed}"
        );
    }
}
