//! The assignor over rounds, as a group runs it.

use proptest::prelude::*;

use super::*;

const RECORDS: u64 = 1000;

/// Subtopologies as partitions and whether they have state; processes as their threads.
fn problem(parts: &[(i32, bool)], threads: &[usize], standbys: usize) -> Problem {
    let mut problem = Problem {
        standbys,
        warmups_max: 2,
        acceptable_lag: 10,
        ..Problem::default()
    };
    for (subtopology, &(partitions, is_stateful)) in parts.iter().enumerate() {
        let ids = (0..partitions).map(|partition| TaskId {
            subtopology,
            partition,
        });
        problem
            .tasks
            .extend(ids.map(|id| (id, is_stateful.then_some(RECORDS))));
    }
    threads.iter().for_each(|count| join(&mut problem, *count));
    problem
}

fn join(problem: &mut Problem, threads: usize) {
    let (process, has) = (problem.lags.len(), Share::default());
    problem.members.extend(vec![Member { process, has }; threads]);
    problem.lags.push(BTreeMap::new());
}

fn leave(problem: &mut Problem, process: usize) {
    problem.members.retain(|it| it.process != process);
    problem
        .members
        .iter_mut()
        .for_each(|it| it.process -= usize::from(it.process > process));
    problem.lags.remove(process);
}

/// One round, checked; then everybody catches up with what it was given. Whether another follows.
fn round(problem: &mut Problem) -> bool {
    let Solution { shares, is_complete } = problem.solve();
    for (task, records) in &problem.tasks {
        let all = || problem.members.iter().zip(&shares);
        let owner = all()
            .find(|(it, _)| it.has.active.contains(task))
            .map(|(it, _)| it);
        let runners: Vec<_> = all().filter(|(_, share)| share.active.contains(task)).collect();
        assert!(runners.len() == 1 || (runners.is_empty() && owner.is_some() && !is_complete));
        let lag = |process: usize| problem.lags[process].get(task).copied().unwrap_or(RECORDS);
        for (runner, _) in runners {
            assert!(
                owner.is_none() || runner.has.active.contains(task),
                "{task} has two owners"
            );
            let least = (0..problem.lags.len()).map(lag).min().unwrap();
            assert!(
                records.is_none() || lag(runner.process) <= least.max(10),
                "{task} starts cold"
            );
        }
        let having = all().filter(|(_, share)| share.active.contains(task) || share.follows(task));
        let processes: Vec<usize> = having.map(|(it, _)| it.process).collect();
        assert_eq!(
            processes.len(),
            BTreeSet::from_iter(&processes).len(),
            "{task} is twice in a process"
        );
        match records {
            Some(_) => assert!(processes.len() >= (problem.standbys + 1).min(problem.lags.len())),
            None => assert!(processes.len() <= 1),
        }
    }
    let warmups: usize = shares.iter().map(|share| share.warmup.len()).sum();
    assert!(warmups <= problem.warmups_max);
    for (member, share) in problem.members.iter_mut().zip(shares) {
        let held = share.active.iter().chain(&share.standby).chain(&share.warmup);
        problem.lags[member.process].extend(held.map(|task| (*task, 0)));
        member.has = share;
    }
    !is_complete || warmups > 0
}

fn settle(problem: &mut Problem) {
    assert!((0..100).any(|_| !round(problem)), "it does not come to rest");
    let loads = || problem.members.iter().map(|it| it.has.active.len());
    assert!(loads().max().unwrap() - loads().min().unwrap() <= 1);
}

fn actives(problem: &Problem) -> Vec<Tasks> {
    problem.members.iter().map(|it| it.has.active.clone()).collect()
}

proptest! {
    #[test]
    fn a_group_comes_to_rest_in_balance_whoever_comes_and_goes(
        parts in prop::collection::vec((1..7, any::<bool>()), 1..4),
        threads in prop::collection::vec(1..4_usize, 1..4),
        standbys in 0..3_usize,
        changes in prop::collection::vec((any::<bool>(), 0..3_usize, any::<bool>()), 0..5),
    ) {
        let mut problem = problem(&parts, &threads, standbys);
        settle(&mut problem);
        for (is_join, number, is_hasty) in changes {
            match problem.lags.len() {
                count if count > 1 && !is_join => leave(&mut problem, number % count),
                _ => join(&mut problem, number + 1),
            }
            if is_hasty { round(&mut problem); } else { settle(&mut problem) }
        }
        settle(&mut problem);
        let before = actives(&problem);
        prop_assert!(!round(&mut problem));
        prop_assert_eq!(before, actives(&problem));
    }
}

#[test]
fn a_newcomer_gets_its_half_of_each_subtopology_and_state_only_when_it_has_warmed_up() {
    let mut problem = problem(&[(4, false), (4, true)], &[1], 0);
    settle(&mut problem);
    join(&mut problem, 1);
    round(&mut problem);
    assert_eq!(problem.members[0].has.active.len(), 6);
    let warmed = problem.members[1].has.warmup.clone();
    assert_eq!(warmed.len(), 2);
    settle(&mut problem);
    let active = &problem.members[1].has.active;
    assert!(active.len() == 4 && active.is_superset(&warmed), "{active:?}");
}

#[test]
fn after_a_restart_of_all_tasks_go_where_their_state_is() {
    let mut problem = problem(&[(6, true)], &[1, 1, 1], 0);
    settle(&mut problem);
    problem.acceptable_lag = 10 * RECORDS;
    let mut before = actives(&problem);
    problem
        .members
        .iter_mut()
        .for_each(|it| it.has = Share::default());
    problem.lags.reverse();
    before.reverse();
    assert!(!round(&mut problem));
    assert_eq!(actives(&problem), before);
}
