//! Runs seeds, and says what they came to: see [`HELP`].
//!
//! Every hundredth seed is run twice and has to be the same both times. Ends with failure at the first violation, or,
//! with planted faults, when no seed finds one of them.

#![expect(
    clippy::disallowed_types,
    reason = "how long a search took is for people, and decides nothing"
)]

use std::process::ExitCode;
use std::time::Instant;

use sim::{Options, Place, Plant, Report, Violation, cluster};

/// A fifth of a seed's time is spent in the allocator of the system.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const HELP: &str = "gracchus-sim [OPTIONS]

  --seeds N          number of seeds (default 1000); with 1, a trace goes to stderr
  --from N           first seed (default 0)
  --cluster NODES    number of nodes, usually 3 or 5; without it, a single node
  --seconds N        how long faults are injected into a cluster (default 8)
  --steps N          the same for a single node, in steps of 25 ms (default 300)
  --plant BUG        enable a planted bug, and succeed if a seed finds it
  --plants           do that for each bug, within --seeds (default 20000)
";

/// Seeds within which each fault has to be found, unless the arguments say.
const SEEDS_FOR_A_PLANT: u64 = 20_000;

/// So many seeds of a cluster have to reach every interesting state.
const SEEDS_FOR_COVERAGE: u64 = 2_000;

struct Arguments {
    seeds: Option<u64>,
    from: u64,
    options: Options,
    /// `None` for a node alone.
    cluster: Option<i32>,
    seconds: u32,
    all_plants: bool,
}

impl Arguments {
    fn run(&self, seed: u64) -> Result<Report, Violation> {
        match self.cluster {
            None => cluster::run(
                seed,
                cluster::Options {
                    is_told: self.seeds == Some(1),
                    ..self.options.into()
                },
            ),
            Some(nodes) => cluster::run(seed, self.of_cluster(nodes)),
        }
    }

    fn of_cluster(&self, nodes: i32) -> cluster::Options {
        cluster::Options {
            nodes,
            seconds: self.seconds,
            planted: self.options.planted,
            is_told: self.seeds == Some(1),
        }
    }

    /// The arguments that run a seed again.
    fn again(&self) -> String {
        let world = match self.cluster {
            None => format!("--steps {}", self.options.steps),
            Some(nodes) => format!("--cluster {nodes} --seconds {}", self.seconds),
        };
        match Plant::ALL
            .iter()
            .find(|(_, plant)| Some(*plant) == self.options.planted)
        {
            Some((name, _)) => format!("{world} --plant {name}"),
            None => world,
        }
    }
}

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    if words.iter().any(|word| word == "--help" || word == "-h") {
        print!("{HELP}");
        return ExitCode::SUCCESS;
    }
    match arguments(words.into_iter()) {
        Ok(arguments) if arguments.all_plants => plant_all(arguments),
        Ok(arguments) => campaign(&arguments),
        Err(problem) => {
            eprintln!("gracchus-sim: {problem}");
            ExitCode::from(2)
        }
    }
}

fn arguments(mut words: impl Iterator<Item = String>) -> Result<Arguments, String> {
    let mut arguments = Arguments {
        seeds: None,
        from: 0,
        options: Options::default(),
        cluster: None,
        seconds: cluster::Options::default().seconds,
        all_plants: false,
    };
    while let Some(word) = words.next() {
        if word == "--plants" {
            arguments.all_plants = true;
            continue;
        }
        let value = words.next().ok_or_else(|| format!("{word} needs a value"))?;
        let number = || {
            value
                .parse::<u64>()
                .map_err(|_| format!("{word} needs a number, not {value}"))
        };
        match word.as_str() {
            "--seeds" => arguments.seeds = Some(number()?),
            "--from" => arguments.from = number()?,
            "--steps" => arguments.options.steps = small(&word, number()?)?,
            "--cluster" if !(1..=9).contains(&number()?) => {
                return Err(format!("{word} takes 1 to 9 nodes, not {value}"));
            }
            "--cluster" => arguments.cluster = Some(small(&word, number()?)?),
            "--seconds" => arguments.seconds = small(&word, number()?)?,
            "--plant" => arguments.options.planted = Some(plant(&value)?),
            _ => return Err(format!("unknown option {word}; see --help")),
        }
    }
    let seeds = arguments.seeds.unwrap_or(SEEDS_FOR_A_PLANT);
    if seeds == 0 || arguments.from.checked_add(seeds).is_none() {
        return Err("--from and --seeds must name at least one seed, and none above 2^64 - 2".to_owned());
    }
    Ok(arguments)
}

fn small<T: TryFrom<u64>>(flag: &str, number: u64) -> Result<T, String> {
    T::try_from(number).map_err(|_| format!("{flag} {number} is too large"))
}

fn plant(name: &str) -> Result<Plant, String> {
    let found = Plant::ALL.iter().find(|(known, _)| *known == name);
    found.map(|(_, plant)| *plant).ok_or_else(|| {
        let all: Vec<_> = Plant::ALL.iter().map(|(name, _)| *name).collect();
        format!("unknown bug {name}; the planted bugs are {}", all.join(", "))
    })
}

fn campaign(arguments: &Arguments) -> ExitCode {
    let (seeds, from) = (arguments.seeds.unwrap_or(1_000), arguments.from);
    let mut sum = Report::default();
    for seed in from..from.saturating_add(seeds) {
        let outcome = arguments.run(seed);
        if seed % 100 == 0 && outcome != arguments.run(seed) {
            println!("seed {seed} differs from run to run");
            return ExitCode::FAILURE;
        }
        match outcome {
            Ok(report) => sum.add(&report),
            Err(violation) => {
                println!(
                    "again: cargo xtask sim --from {seed} --seeds 1 {}",
                    arguments.again()
                );
                println!("seed {seed}: {violation}");
                let Some(plant) = arguments.options.planted else {
                    return ExitCode::FAILURE;
                };
                println!("the planted bug {plant:?} was found by seed {seed}");
                return ExitCode::SUCCESS;
            }
        }
    }
    let of_cluster = match arguments.cluster {
        Some(_) => format!(
            ", {} leaders, {} truncations, {} transactions committed, {} aborted, {} rebalances, {} share acknowledgements, \
             {} moves, {} directories back, {} new disks, {} changes of voters",
            sum.elections,
            sum.cuts,
            sum.commits,
            sum.aborts,
            sum.rebalances,
            sum.shared,
            sum.moves,
            sum.returns,
            sum.new_disks,
            sum.voter_changes
        ),
        None => String::new(),
    };
    println!("states reached: {}", sum.coverage);
    println!(
        "{seeds} seeds from {from}: {} records acknowledged, {} power cuts, {} kills, {} stops{of_cluster}",
        sum.acknowledged, sum.power_cuts, sum.kills, sum.stops
    );
    let unreached = sum.coverage.unreached();
    match arguments.options.planted {
        None if seeds >= SEEDS_FOR_COVERAGE && arguments.cluster > Some(2) && !unreached.is_empty() => {
            println!(
                "{seeds} seeds from {from} never reached: {}",
                unreached.join(", ")
            );
            ExitCode::FAILURE
        }
        None => ExitCode::SUCCESS,
        Some(plant) => {
            println!("the planted bug {plant:?} was not found");
            ExitCode::FAILURE
        }
    }
}

/// Looks for each fault until it is found. Rows for a ledger begin with a tab.
fn plant_all(mut arguments: Arguments) -> ExitCode {
    let most = arguments.seeds.unwrap_or(SEEDS_FOR_A_PLANT);
    let (nodes, mut missed) = (arguments.cluster.unwrap_or(cluster::Options::default().nodes), 0);
    println!("the fault, what became of it, seeds, seconds, and what was noticed");
    for (name, plant) in Plant::ALL {
        arguments.options.planted = Some(*plant);
        arguments.cluster = match plant.place() {
            Place::Node => None,
            Place::Cluster => Some(nodes),
        };
        let start = Instant::now();
        let mut seeds = arguments.from..arguments.from.saturating_add(most);
        let found = seeds.find_map(|seed| Some((seed, arguments.run(seed).err()?)));
        let seconds = start.elapsed().as_secs();
        match found {
            Some((seed, violation)) => {
                let needed = seed - arguments.from + 1;
                println!("\t{name}\tfound\t{needed} seeds\t{seconds} s\t{violation}");
            }
            None => {
                println!("\t{name}\tmissed\t{most} seeds\t{seconds} s\t-");
                missed += 1;
            }
        }
    }
    match missed {
        0 => ExitCode::SUCCESS,
        _ => {
            println!("{missed} faults were not found");
            ExitCode::FAILURE
        }
    }
}
