//! The campaign of the simulator: seeds in slices, each noted as progress, so that it goes on where it was stopped.

use std::ops::Range;
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result, bail, ensure};

use crate::build::target_dir;
use crate::ledger::Ledger;
use crate::run::{cargo, root, run};

/// Seeds when nothing else is asked for.
const SEEDS: u64 = 1_000;
/// Seeds between two notes of progress: what an interruption can cost.
const SLICE: u64 = 2_000;

/// What is asked for.
#[derive(Debug, PartialEq, Eq)]
struct Asked {
    from: u64,
    seeds: u64,
    /// How many slices run side by side.
    jobs: usize,
    /// What the simulator is told beside: it says what kind of campaign this is.
    rest: Vec<String>,
}

impl Asked {
    fn of(arguments: &[String]) -> Result<Asked> {
        let mut asked = Asked {
            from: 0,
            seeds: SEEDS,
            jobs: 1,
            rest: Vec::new(),
        };
        let mut words = arguments.iter();
        while let Some(word) = words.next() {
            let mut number = || -> Result<u64> {
                let value = words.next().and_then(|value| value.parse().ok());
                value.with_context(|| format!("{word} needs a number"))
            };
            match word.as_str() {
                "--from" => asked.from = number()?,
                "--seeds" => asked.seeds = number()?,
                "--jobs" => asked.jobs = usize::try_from(number()?)?.max(1),
                _ => asked.rest.push(word.clone()),
            }
        }
        Ok(asked)
    }

    fn campaign(&self) -> String {
        match self.rest.is_empty() {
            true => "one node".to_owned(),
            false => self.rest.join(" "),
        }
    }

    /// The slices that were not clean yet.
    fn slices(&self, clean: &[Range<u64>]) -> Vec<Range<u64>> {
        let end = self.from.saturating_add(self.seeds);
        let starts = (self.from..end).step_by(usize::try_from(SLICE).unwrap_or(usize::MAX));
        let slices = starts.map(|start| start..end.min(start.saturating_add(SLICE)));
        slices.filter(|slice| !covers(clean, slice)).collect()
    }
}

/// Whether every seed of a slice is in one of some ranges.
fn covers(ranges: &[Range<u64>], slice: &Range<u64>) -> bool {
    let mut at = slice.start;
    while at < slice.end {
        match ranges.iter().find(|range| range.contains(&at)) {
            Some(range) => at = range.end,
            None => return false,
        }
    }
    true
}

/// Runs the simulator as it is asked to.
pub(crate) fn sim(arguments: &[String]) -> Result<()> {
    run(&mut cargo(
        "build --profile counts --locked --package gracchus-sim",
    ))?;
    let asked = Asked::of(arguments)?;
    let has = |flag: &str| asked.rest.iter().any(|word| word == flag);
    if has("--plants") {
        return plants(arguments);
    }
    if has("--plant") || asked.seeds == 1 {
        // A look at one thing: it says nothing of the tree.
        return run(simulator().args(arguments));
    }
    let ledger = Ledger::open("sim")?;
    let campaign = asked.campaign();
    let slices = asked.slices(&ledger.seeds(&campaign));
    let waiting = Mutex::new(slices.into_iter());
    let noting = Mutex::new(());
    let work = || -> Result<()> {
        loop {
            let next = waiting.lock().unwrap_or_else(PoisonError::into_inner).next();
            let Some(slice) = next else { return Ok(()) };
            let (is_clean, figures) = simulate(&asked.rest, &slice)?;
            let _one_at_a_time = noting.lock();
            println!("{figures}");
            if !is_clean {
                ledger.note(&campaign, false, &figures)?;
                *waiting.lock().unwrap_or_else(PoisonError::into_inner) = Vec::new().into_iter();
                bail!("the campaign found something");
            }
            ledger.note_progress(&campaign, &figures)?;
        }
    };
    let done: Vec<Result<()>> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..asked.jobs).map(|_| scope.spawn(work)).collect();
        let ended = workers.into_iter().map(|worker| worker.join());
        ended
            .map(|done| done.unwrap_or_else(|_| bail!("a slice ended with a panic")))
            .collect()
    });
    done.into_iter().collect::<Result<()>>()?;
    let figures = format!("{} seeds from {}", asked.seeds, asked.from);
    println!("{figures}, clean");
    ledger.note(&campaign, true, &figures)
}

fn simulator() -> Command {
    let mut command = Command::new(target_dir().join("counts/gracchus-sim"));
    command.current_dir(root());
    command
}

/// One slice: whether it was clean, and what its last line says.
fn simulate(rest: &[String], slice: &Range<u64>) -> Result<(bool, String)> {
    let seeds = (slice.end - slice.start).to_string();
    let mut command = simulator();
    command.args(rest).args(["--from", &slice.start.to_string()]);
    let ended = command
        .args(["--seeds", &seeds])
        .stderr(Stdio::inherit())
        .output()
        .context("cannot run the simulator")?;
    let told = String::from_utf8_lossy(&ended.stdout);
    if !ended.status.success() {
        print!("{told}");
    }
    let last = told.lines().last().map(|line| line.replace('\t', " "));
    let figures = last.unwrap_or_else(|| format!("it ended with {}", ended.status));
    Ok((ended.status.success(), figures))
}

/// Each planted fault until it is found, with a row for each.
fn plants(arguments: &[String]) -> Result<()> {
    let ledger = Ledger::open("sim")?;
    let mut child = simulator().args(arguments).stdout(Stdio::piped()).spawn()?;
    let told = child.stdout.take().context("no output")?;
    for line in std::io::BufRead::lines(std::io::BufReader::new(told)) {
        let line = line?;
        println!("{line}");
        if let Some(row) = line.strip_prefix('\t')
            && let Some((name, (result, figures))) = row
                .split_once('\t')
                .and_then(|(name, rest)| Some((name, rest.split_once('\t')?)))
        {
            ledger.note_result(&format!("--plant {name}"), result, &[figures])?;
        }
    }
    ensure!(child.wait()?.success(), "a planted fault was not found");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asked(words: &str) -> Asked {
        let words: Vec<String> = words.split_whitespace().map(str::to_owned).collect();
        Asked::of(&words).unwrap()
    }

    #[test]
    fn a_campaign_goes_on_behind_what_was_clean() {
        let asked = asked("--cluster 3 --seeds 5000 --from 1000 --jobs 2");
        assert_eq!((asked.campaign().as_str(), asked.jobs), ("--cluster 3", 2));
        assert_eq!(asked.slices(&[]), [1000..3000, 3000..5000, 5000..6000]);
        assert_eq!(
            asked.slices(&[0..1500, 1500..3000, 3000..4999]),
            [3000..5000, 5000..6000]
        );
        assert_eq!(asked.slices(&[0..6000, 7000..8000]), []);
    }

    #[test]
    fn a_node_alone_is_a_campaign_of_its_own() {
        assert_eq!(asked("--seeds 10").campaign(), "one node");
        let words = ["--seeds".to_owned(), "many".to_owned()];
        assert!(Asked::of(&words).is_err());
    }
}
