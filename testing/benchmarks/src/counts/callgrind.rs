//! Callgrind around the broker: how it is started, and what its dumps say.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use harness::program::Printed as _;
use nix::unistd::Pid;

use super::Cost;

/// The longest that writing a dump takes.
const DUMP_MAX: Duration = Duration::from_secs(30);

pub(super) struct Callgrind {
    folder: PathBuf,
    /// How many dumps it has written.
    dumps: u32,
}

impl Callgrind {
    pub(super) fn in_folder(folder: &Path) -> Result<Callgrind> {
        let version = Command::new("valgrind").arg("--version").printed();
        version.context("valgrind is needed, and is not installed")?;
        Ok(Callgrind {
            folder: folder.to_owned(),
            dumps: 0,
        })
    }

    /// What the broker's command line is put behind.
    pub(super) fn command(&self) -> Vec<OsString> {
        let mut out = OsString::from("--callgrind-out-file=");
        out.push(self.folder.join("callgrind.out"));
        let words = [
            "valgrind",
            "--quiet",
            "--tool=callgrind",
            "--collect-systime=yes",
            "--separate-threads=yes",
            "--compress-strings=no",
            "--compress-pos=no",
            // Threads take turns; without this the one that waits longest does not get the next.
            "--fair-sched=try",
        ];
        words.into_iter().map(OsString::from).chain([out]).collect()
    }

    /// Valgrind's numbers for these threads.
    pub(super) fn numbers_of(pid: u32, threads: &[Pid]) -> Result<Vec<u32>> {
        let scheduler = monitor(pid, &["v.info", "scheduler"])?;
        let number = |thread: &Pid| {
            number_of(&scheduler, *thread).with_context(|| format!("valgrind does not list thread {thread}"))
        };
        threads.iter().map(number).collect()
    }

    /// What the threads with these numbers have cost since the last dump. The process must be idle.
    pub(super) fn dump(&mut self, pid: u32, threads: &[u32]) -> Result<Cost> {
        monitor(pid, &["dump"])?;
        self.dumps += 1;
        let file = |thread| {
            self.folder
                .join(format!("callgrind.out.{}-{thread:02}", self.dumps))
        };
        threads.iter().try_fold(Cost::default(), |sum, thread| {
            Ok(sum.plus(read_dump(&file(thread))?))
        })
    }
}

fn monitor(pid: u32, command: &[&str]) -> Result<String> {
    Command::new("vgdb")
        .arg(format!("--pid={pid}"))
        .args(command)
        .printed()
}

/// From lines such as `Thread 3: status = VgTs_WaitSys syscall 232 (lwpid 13005)`.
fn number_of(scheduler: &str, thread: Pid) -> Option<u32> {
    let end = format!("(lwpid {thread})");
    let line = scheduler.lines().find(|line| line.ends_with(&end))?;
    line.strip_prefix("Thread ")?.split(':').next()?.parse().ok()
}

fn read_dump(path: &Path) -> Result<Cost> {
    let deadline = Instant::now() + DUMP_MAX;
    while Instant::now() < deadline {
        if path.exists()
            && let Some(cost) = parse(&std::fs::read_to_string(path)?)?
        {
            return Ok(cost);
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    bail!("callgrind did not write {} within {DUMP_MAX:?}", path.display());
}

/// The sums of a dump; `None` while it is being written.
fn parse(dump: &str) -> Result<Option<Cost>> {
    let line = |key: &str| dump.lines().find_map(|line| line.strip_prefix(key));
    // The last line of a whole dump.
    let Some(totals) = line("totals: ") else {
        return Ok(None);
    };
    let events = line("events: ").context("a dump without events")?;
    let total = |event: &str| {
        let index = events.split_whitespace().position(|name| name == event);
        // Trailing zeros are left out.
        let value = index
            .and_then(|index| totals.split_whitespace().nth(index))
            .unwrap_or("0");
        value
            .parse::<f64>()
            .with_context(|| format!("{event} in {totals:?}"))
    };
    let system_calls_at = events.split_whitespace().position(|name| name == "sysCount");
    let (mut allocations, mut artefacts) = (0.0, 0.0);
    let (mut function, mut callee, mut is_call) = ("", "", false);
    for line in dump.lines() {
        if let Some(name) = line.strip_prefix("fn=") {
            function = name;
        } else if let Some(name) = line.strip_prefix("cfn=") {
            callee = name;
        } else if let Some(calls) = line.strip_prefix("calls=") {
            // The line after it is what the call cost, which is counted where it is spent.
            is_call = true;
            if is_mimalloc(callee) && callee.contains("alloc") && !is_mimalloc(function) {
                allocations += number(calls.split_whitespace().next())?;
            }
        } else if line.starts_with(|first: char| first.is_ascii_digit()) && !std::mem::take(&mut is_call) {
            // Valgrind hides the page by which a clock is read without a system call. It also charges other threads' calls
            // to a long copy that they interrupt.
            if function.starts_with("clock_gettime") || function.starts_with("__memcpy") {
                let column = system_calls_at.and_then(|at| line.split_whitespace().nth(at + 1));
                artefacts += number(column)?;
            }
        }
    }
    Ok(Some(Cost {
        instructions: total("Ir")?,
        system_calls: total("sysCount")? - artefacts,
        allocations,
    }))
}

/// A column; zeros at the end of a line are left out.
fn number(column: Option<&str>) -> Result<f64> {
    Ok(column.unwrap_or("0").parse::<f64>()?)
}

/// The allocator's functions call each other: only a call from outside is an allocation.
fn is_mimalloc(function: &str) -> bool {
    function.trim_start_matches('_').starts_with("mi_")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dump_adds_up_to_instructions_system_calls_and_allocations() {
        let dump = "events: Ir sysCount sysTime\n\nfn=main\ncfn=mi_malloc_aligned\ncalls=3 0\n0 40\ncfn=other\n\
                    calls=9 0\n0 5\nfn=b\ncfn=mi_realloc_aligned\ncalls=2 0\n0 1\n\
                    fn=mi_realloc_aligned\ncfn=_mi_malloc_generic\ncalls=2 0\n0 1\nfn=clock_gettime@@GLIBC_2.17\n0 10 4\n";
        assert_eq!(parse(dump).unwrap(), None);
        let cost = parse(&format!("{dump}totals: 100 7 3\n")).unwrap().unwrap();
        assert_eq!(
            (cost.instructions, cost.system_calls, cost.allocations),
            (100.0, 3.0, 5.0)
        );
    }

    #[test]
    fn a_thread_is_found_by_its_whole_id() {
        let scheduler = "Thread 2: status = VgTs_Empty (lwpid 0)\nThread 3: status = VgTs_WaitSys syscall 232 (lwpid 1300)\n\
                         Thread 14: status = VgTs_WaitSys syscall 202 (lwpid 130)\n";
        assert_eq!(number_of(scheduler, Pid::from_raw(130)), Some(14));
        assert_eq!(number_of(scheduler, Pid::from_raw(13)), None);
    }
}
