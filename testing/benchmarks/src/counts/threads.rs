//! The broker's threads, seen from outside: the trace waits for them and holds them, so that the scheduler decides nothing.

use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{fs, io};

use anyhow::{Context as _, Result, ensure};
use nix::sys::ptrace::{self, Options};
use nix::sys::wait::{WaitPidFlag, waitpid};
use nix::unistd::Pid;

/// The time between two checks whether the broker sleeps.
const POLL: Duration = Duration::from_micros(100);
const WAKE_MAX: Duration = Duration::from_secs(60);

fn tasks(pid: u32) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(format!("/proc/{pid}/task"))?;
    Ok(entries.flatten().map(|entry| entry.path()).collect())
}

/// Waits until no thread runs, is runnable, or waits for a disk.
pub(super) fn wait_until_idle(pid: u32) -> Result<()> {
    let is_busy = |task: &PathBuf| {
        // A thread may have ended since it was listed.
        let stat = fs::read_to_string(task.join("stat")).unwrap_or_default();
        let state = stat.rsplit(')').next().unwrap_or_default().trim_start();
        state.starts_with(['R', 'D'])
    };
    let mut idle = 0;
    while idle < 2 {
        std::thread::sleep(POLL);
        idle = if tasks(pid)?.iter().any(is_busy) {
            0
        } else {
            idle + 1
        };
    }
    Ok(())
}

/// Runs `wake`, then waits until `thread` has run and the broker is idle again. On a busy machine the kernel may deliver bytes
/// well after the write has returned, and the broker looks idle meanwhile.
pub(super) fn waking(pid: u32, thread: Pid, wake: impl FnOnce() -> io::Result<()>) -> Result<()> {
    let sleeps = || -> Result<String> {
        let status = fs::read_to_string(format!("/proc/{pid}/task/{thread}/status"))?;
        let line = status
            .lines()
            .find(|line| line.starts_with("voluntary_ctxt_switches"));
        Ok(line.context("no count of context switches")?.to_owned())
    };
    wait_until_idle(pid)?;
    let (before, deadline) = (sleeps()?, Instant::now() + WAKE_MAX);
    wake()?;
    while sleeps()? == before {
        ensure!(
            Instant::now() < deadline,
            "the broker did not wake within {WAKE_MAX:?}"
        );
        std::thread::sleep(POLL);
    }
    wait_until_idle(pid)
}

/// The thread with this name that started last: the controller's listener starts first, and its threads have the same names.
pub(super) fn named(pid: u32, name: &str) -> Result<Pid> {
    let is_named = |task: &PathBuf| fs::read_to_string(task.join("comm")).is_ok_and(|it| it.trim() == name);
    // The kernel lists threads in the order of their start.
    let task = tasks(pid)?.into_iter().rfind(is_named);
    let id = task.and_then(|task| task.file_name()?.to_str()?.parse().ok());
    Ok(Pid::from_raw(
        id.with_context(|| format!("the broker has no thread `{name}`"))?,
    ))
}

/// Runs `work` while one thread is stopped. It has to be asleep, or it would keep valgrind's lock from the others.
pub(super) fn holding<T>(thread: Pid, work: impl FnOnce() -> Result<T>) -> Result<T> {
    stop(thread)?;
    let done = work();
    ptrace::detach(thread, None)?;
    done
}

/// The same for a thread that a timer wakes, so that it may be running when it is stopped.
pub(super) fn holding_between_ticks<T>(pid: u32, thread: Pid, work: impl FnOnce() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + WAKE_MAX;
    loop {
        ensure!(
            Instant::now() < deadline,
            "thread {thread} did not sleep within {WAKE_MAX:?}"
        );
        wait_until_idle(pid)?;
        stop(thread)?;
        let call = fs::read_to_string(format!("/proc/{pid}/task/{thread}/syscall"))?;
        if call.starts_with(&format!("{} ", nix::libc::SYS_futex)) {
            let done = work();
            ptrace::detach(thread, None)?;
            return done;
        }
        ptrace::detach(thread, None)?;
    }
}

fn stop(thread: Pid) -> Result<()> {
    ptrace::seize(thread, Options::empty()).context("cannot trace the broker's thread")?;
    ptrace::interrupt(thread)?;
    waitpid(thread, Some(WaitPidFlag::__WALL))?;
    Ok(())
}
