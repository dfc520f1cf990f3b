//! Explores the protocol of one partition's manifest. See `README.md`.

mod model;
mod state;

use std::process::ExitCode;

use model::{Bug, Tiering};
use stateright::{Checker, HasDiscoveries, Model};

const BUGS: [Bug; 7] = [
    Bug::UploadsUncommitted,
    Bug::DeletesEarly,
    Bug::Overwrites,
    Bug::IgnoresWriter,
    Bug::TrustsFailure,
    Bug::ServesUnfenced,
    Bug::SweepsLaterWriters,
];

/// Epochs, records and failed requests. The tests run the first two.
const BOUNDS: [(usize, usize, u8); 6] = [(2, 2, 1), (3, 1, 0), (2, 1, 2), (2, 3, 0), (3, 1, 1), (3, 2, 0)];

/// Prints the result, and returns whether every invariant held.
fn holds((epochs, records, failures): (usize, usize, u8), bug: Option<Bug>) -> bool {
    let model = Tiering { epochs, records, failures, bug };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let checker = model.checker().threads(threads).finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    println!("{model:?}: {} states", checker.unique_state_count());
    let violations = checker.discoveries();
    for (invariant, path) in &violations {
        println!("  violates \"{invariant}\" by {:?}", path.clone().into_actions());
    }
    violations.is_empty()
}

fn main() -> ExitCode {
    let failed = match std::env::args().nth(1).as_deref() {
        Some("sound") => BOUNDS.into_iter().filter(|bounds| !holds(*bounds, None)).count(),
        Some("bugs") => BUGS.into_iter().filter(|bug| holds(BOUNDS[0], Some(*bug))).count(),
        _ => {
            eprintln!("usage: tiering-model sound | bugs");
            1
        }
    };
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_protocol_is_sound_within_small_bounds() {
        assert!(holds(BOUNDS[0], None) && holds(BOUNDS[1], None));
    }

    #[test]
    fn each_planted_bug_is_found() {
        for bug in BUGS {
            assert!(!holds(BOUNDS[0], Some(bug)), "{bug:?}");
        }
    }
}
