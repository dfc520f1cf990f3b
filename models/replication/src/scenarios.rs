//! The runs: what must hold, with bounds that fit into minutes, and the planted bugs, each with the smallest bounds that
//! show it.

use std::time::Instant;

use stateright::{Checker, Expectation, HasDiscoveries, Model, Path};

use crate::config::{Budget, Bug, Config, Kind};
use crate::controller::{NOBODY, REPLICAS};
use crate::state::State;

const DURABLE: [Kind; 3] = [Kind::Durable; 3];
/// Two of our nodes and one of Apache Kafka's.
const MIXED: [Kind; 3] = [Kind::Durable, Kind::Durable, Kind::PageCache];

/// So many steps are taken at most: about 10 GB and half an hour.
const LIMIT: usize = 1_000_000_000;

const BASE: Config = Config {
    kinds: DURABLE,
    min_in_sync: 2,
    fsync: true,
    max_log: 2,
    max_lag: 2,
    budget: NOTHING,
    late_fetches: false,
    duplicates: false,
    bug: None,
    merge: true,
};

const NOTHING: Budget = Budget {
    power_cuts: 0,
    kills: 0,
    fences: 0,
    moves: 0,
    new_disks: 0,
    unclean_elections: 0,
    lower_minimum: 0,
    change_durability: 0,
};

/// Explored to their end in minutes on one quiet core, but for the last two. `short` has one record, the others two.
fn all_sound() -> Vec<(&'static str, Config)> {
    let with = |budget: Budget| Config { budget, ..BASE };
    let short = |budget: Budget| Config { max_log: 1, budget, ..BASE };
    let cut = Budget { power_cuts: 1, ..NOTHING };
    let all_kinds = Budget { power_cuts: 1, kills: 1, fences: 1, moves: 1, ..NOTHING };
    vec![
        ("two power cuts", with(Budget { power_cuts: 2, ..NOTHING })),
        ("a fence", with(Budget { fences: 1, ..NOTHING })),
        ("three power cuts, short", short(Budget { power_cuts: 3, ..NOTHING })),
        ("a kill, then a cut, short", short(Budget { kills: 1, ..cut })),
        ("late fetches, short", Config { late_fetches: true, ..short(cut) }),
        ("late fetches and moves, short", Config { late_fetches: true, ..short(Budget { moves: 2, ..NOTHING }) }),
        ("duplicates and a fence, short", Config { duplicates: true, ..short(Budget { fences: 1, ..NOTHING }) }),
        ("duplicates, a fence and a cut, short", Config { duplicates: true, ..short(Budget { fences: 1, ..cut }) }),
        (
            "duplicates of late fetches too, short",
            Config { duplicates: true, late_fetches: true, ..short(Budget { fences: 1, ..NOTHING }) },
        ),
        ("page cache, short", Config { fsync: false, ..short(cut) }),
        ("one Apache node, short", Config { kinds: MIXED, ..short(Budget { moves: 1, ..cut }) }),
        ("one Apache node and two cuts, short", Config { kinds: MIXED, ..short(Budget { power_cuts: 2, ..NOTHING }) }),
        (
            "two Apache nodes and one cut, short",
            Config { kinds: [Kind::Durable, Kind::PageCache, Kind::PageCache], ..short(cut) },
        ),
        ("durability changes, short", Config { fsync: false, ..short(Budget { change_durability: 2, ..cut }) }),
        ("a minimum of one, short", Config { min_in_sync: 1, ..short(Budget { fences: 1, ..cut }) }),
        ("minimum falls, short", short(Budget { fences: 1, lower_minimum: 1, ..cut })),
        ("a new disk, short", short(Budget { new_disks: 1, fences: 1, ..NOTHING })),
        ("unclean elections, short", short(Budget { fences: 2, unclean_elections: 1, ..cut })),
        ("processes by name, short", Config { merge: false, ..short(Budget { fences: 1, ..cut }) }),
        ("all kinds, short", short(all_kinds)),
        ("a fence and a cut", with(Budget { fences: 1, ..cut })),
        ("late fetches and a move", Config { late_fetches: true, ..with(Budget { moves: 1, ..NOTHING }) }),
        ("all kinds", with(all_kinds)),
    ]
}

/// Explores without a bug; all that must hold has to, and all that should happen once has to.
pub fn sound(names: &[&str]) -> bool {
    let mut good = true;
    for (name, config) in all_sound() {
        if names.is_empty() || names.iter().any(|part| name.contains(part)) {
            good &= explore(name, config);
        }
    }
    good
}

fn explore(name: &str, config: Config) -> bool {
    let start = Instant::now();
    let checker =
        config.checker().target_state_count(LIMIT).finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    let (states, steps, depth) = (checker.unique_state_count(), checker.state_count(), checker.max_depth());
    let end = if steps < LIMIT { "complete" } else { "stopped at its limit" };
    println!("{name}: {states} states, {steps} steps, depth {depth}, {} s, {end}", start.elapsed().as_secs());
    let mut good = true;
    for property in config.properties() {
        let found = checker.discovery(property.name);
        match (property.expectation, found) {
            (Expectation::Always, Some(path)) => {
                println!("  VIOLATED: {}", property.name);
                tell(path);
                good = false;
            }
            (Expectation::Sometimes, None) => println!("  never: {}", property.name),
            _ => {}
        }
    }
    good
}

/// In the order of [`Bug`].
fn all_bugs() -> Vec<(Bug, Config)> {
    let base = Config { merge: false, ..BASE };
    let with = |budget: Budget| Config { budget, ..base };
    let short = |budget: Budget| Config { max_log: 1, ..with(budget) };
    let merged = |config: Config| Config { merge: true, ..config };
    let nothing = NOTHING;
    let cut = Budget { power_cuts: 1, ..NOTHING };
    let fence = Budget { fences: 1, ..NOTHING };
    let moved = Budget { moves: 1, ..NOTHING };
    vec![
        (Bug::CountsLogEnd, short(nothing)),
        (Bug::CountsBeforeComparing, with(fence)),
        (Bug::JoinsByLogEnd, short(nothing)),
        (Bug::JoinsBelowEpochStart, short(fence)),
        (Bug::IgnoresBrokerEpoch, Config { kinds: [Kind::PageCache; 3], ..short(cut) }),
        (Bug::EpochFileLate, short(cut)),
        (Bug::EpochCutLate, merged(short(Budget { kills: 1, moves: 2, ..NOTHING }))),
        (Bug::CommitsBelowMinimum, short(fence)),
        (Bug::CountsCommittedSetOnly, short(nothing)),
        (Bug::BelievesLogAfterStart, short(Budget { kills: 1, ..NOTHING })),
        (Bug::ActsOnOldMetadata, short(cut)),
        (Bug::ApacheCountsAsDurable, Config { kinds: MIXED, ..short(cut) }),
        (Bug::AsksApacheFromLogEnd, Config { kinds: MIXED, ..short(moved) }),
        (Bug::SettingTellsWhatWasKept, Config { fsync: false, ..short(Budget { change_durability: 1, ..cut }) }),
        (Bug::NewDiskStaysEligible, short(Budget { new_disks: 1, ..fence })),
        (Bug::EligibleAtLowerMinimum, short(Budget { lower_minimum: 1, ..fence })),
        (Bug::CutsAtWatermark, short(moved)),
        (Bug::TruncationUndone, merged(with(Budget { power_cuts: 1, ..fence }))),
        (Bug::IgnoresLeaderEpoch, Config { max_lag: 3, ..merged(short(Budget { moves: 2, ..NOTHING })) }),
        (Bug::ServesBeforeRecovered, merged(short(Budget { fences: 2, unclean_elections: 1, ..cut }))),
        (Bug::RefusalIsFinal, Config { duplicates: true, ..merged(short(fence)) }),
    ]
}

/// Explores with one bug each; each has to be found.
pub fn bugs(names: &[&str]) -> bool {
    let mut good = true;
    for (index, (bug, config)) in all_bugs().into_iter().enumerate() {
        let name = format!("M{} {bug:?}", index + 1);
        if !names.is_empty() && !names.iter().any(|asked| name.split(' ').any(|word| word == *asked)) {
            continue;
        }
        let config = Config { bug: Some(bug), ..config };
        let start = Instant::now();
        let checker =
            config.checker().target_state_count(LIMIT).finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
        let found = checker.discoveries().into_iter().find(|(name, _)| {
            let property = config.properties().into_iter().find(|property| property.name == *name);
            property.is_some_and(|property| property.expectation == Expectation::Always)
        });
        let (states, seconds) = (checker.unique_state_count(), start.elapsed().as_secs());
        match found {
            Some((property, path)) => {
                println!("{name}: found after {states} states, {seconds} s: not so that {property}");
                tell(path);
            }
            None => {
                println!("{name}: NOT FOUND in {states} states, {seconds} s");
                good = false;
            }
        }
    }
    good
}

fn tell(path: Path<State, crate::model::Action>) {
    for (state, action) in path.into_vec() {
        println!("    {}", line(&state));
        if let Some(action) = action {
            println!("  {action}");
        }
    }
}

/// A state in one line: per replica its log as epochs, with `|` behind the durable end and `^` behind the watermark.
fn line(state: &State) -> String {
    let replicas = (0..REPLICAS).map(|id| {
        let replica = state.replica(id);
        let mut log = String::new();
        for offset in 0..=replica.log.len() {
            if offset == replica.durable {
                log.push('|');
            }
            if offset == replica.watermark {
                log.push('^');
            }
            if let Some(record) = replica.log.records().get(usize::from(offset)) {
                log.push_str(&record.epoch().to_string());
            }
        }
        let role = match (replica.up, state.leads(id)) {
            (false, _) => "down".to_owned(),
            (true, true) => format!("leads {}", state.view(id).epoch),
            (true, false) => format!("in {}", state.view(id).epoch),
        };
        format!("{id}[{log} {role}]")
    });
    let partition = state.partition();
    let leader = if partition.leader == NOBODY { "nobody".to_owned() } else { partition.leader.to_string() };
    let ids = |set: crate::controller::Set| set.ids().map(|id| id.to_string()).collect::<String>();
    format!(
        "{}  epoch {} leader {leader} isr {{{}}} elr {{{}}} committed {}",
        replicas.collect::<Vec<_>>().join(" "),
        partition.epoch,
        ids(partition.in_sync),
        ids(partition.eligible),
        state.committed.len(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_that_was_acknowledged_is_lost_in_the_small_scenarios() {
        let small = [
            "three power cuts, short",
            "a kill, then a cut, short",
            "two Apache nodes and one cut, short",
            "duplicates and a fence, short",
        ];
        let chosen = all_sound().into_iter().filter(|(name, _)| small.contains(name));
        let sound = chosen.filter(|(name, config)| explore(name, *config));
        assert_eq!(sound.count(), small.len());
    }

    #[test]
    fn a_rule_that_is_left_out_loses_something() {
        let take_millions_of_states = [7, 18, 20];
        for number in (1..=all_bugs().len()).filter(|number| !take_millions_of_states.contains(number)) {
            assert!(bugs(&[&format!("M{number}")]), "M{number}");
        }
    }
}
