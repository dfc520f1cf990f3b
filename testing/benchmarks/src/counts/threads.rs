//! The broker's threads, seen from outside: the trace waits for them and holds them, so that the scheduler decides nothing.

use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{fs, io};

use anyhow::{Context as _, Result, ensure};
#[cfg(not(target_arch = "x86_64"))]
use nix::libc::SYS_epoll_pwait as SYS_epoll_wait;
#[cfg(target_arch = "x86_64")]
use nix::libc::SYS_epoll_wait;
use nix::libc::{SYS_futex, SYS_restart_syscall};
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

/// How often a thread has gone to sleep.
fn sleeps(pid: u32, thread: Pid) -> Result<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/task/{thread}/status"))?;
    let mut lines = status.lines();
    let count = lines.find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"));
    Ok(count.context("no count of context switches")?.trim().parse()?)
}

/// Runs `wake`, then waits until `thread` has run and the broker is idle again. On a busy machine the kernel may deliver bytes
/// well after the write has returned, and the broker looks idle meanwhile.
pub(super) fn waking(pid: u32, thread: Pid, wake: impl FnOnce() -> io::Result<()>) -> Result<()> {
    wait_until_idle(pid)?;
    let (before, deadline) = (sleeps(pid, thread)?, Instant::now() + WAKE_MAX);
    wake()?;
    while sleeps(pid, thread)? == before {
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

/// Runs `work` while one thread is stopped.
pub(super) fn holding<T>(pid: u32, thread: Pid, work: impl FnOnce() -> Result<T>) -> Result<T> {
    hold(pid, thread)?;
    let done = work();
    release(thread)?;
    done
}

pub(super) fn release(thread: Pid) -> Result<()> {
    Ok(ptrace::detach(thread, None)?)
}

/// Stops a thread. It must have slept since the broker was idle: if a timer has woken it, it holds valgrind's lock or is queued
/// for it, and stopping it would block all other threads.
pub(super) fn hold(pid: u32, thread: Pid) -> Result<()> {
    let deadline = Instant::now() + WAKE_MAX;
    loop {
        ensure!(
            Instant::now() < deadline,
            "thread {thread} did not sleep within {WAKE_MAX:?}"
        );
        wait_until_idle(pid)?;
        let before = sleeps(pid, thread)?;
        wait_until_idle(pid)?;
        stop(thread)?;
        let call = fs::read_to_string(format!("/proc/{pid}/task/{thread}/syscall"))?;
        // A timed wait that an earlier stop interrupted continues as `restart_syscall`.
        let waits = [SYS_futex, SYS_restart_syscall, SYS_epoll_wait].map(|number| format!("{number} "));
        // The stop itself counts as one sleep.
        if waits.iter().any(|it| call.starts_with(it)) && sleeps(pid, thread)? == before + 1 {
            return Ok(());
        }
        release(thread)?;
    }
}

fn stop(thread: Pid) -> Result<()> {
    ptrace::seize(thread, Options::empty()).context("cannot trace the broker's thread")?;
    ptrace::interrupt(thread)?;
    waitpid(thread, Some(WaitPidFlag::__WALL))?;
    Ok(())
}
