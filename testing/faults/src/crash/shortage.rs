//! A node that runs lacks room or descriptors for a while, and has to get over it without a restart (rules 107 to 112).
//!
//! What is asked of it meanwhile are steps of `peers/crash/shortage.py`.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result};
use harness::node::Node;
use harness::program::Printed as _;
use harness::script::Script;
use rustix::process::Signal;

use crate::power::Image;

/// The limit of open files that the node is started under: fewer than a crowd has connections.
pub(super) const OPEN_FILES: usize = 512;

/// What lacks.
#[derive(Clone, Copy, Debug)]
pub(super) enum Shortage {
    /// Less room is left than the node keeps from records.
    LittleRoom,
    /// Somebody else has taken the last block.
    NoRoom,
    /// More clients connect than files may be open.
    Crowd,
    /// The limit is lowered to so many more than the first descriptor that is free.
    Descriptors(usize),
}

/// The kinds of rounds, and what lacks in them, in turn.
pub(super) const FULL_DISK: (&str, &[Shortage]) = ("full-disk", &[Shortage::LittleRoom, Shortage::NoRoom]);
pub(super) const DESCRIPTORS: (&str, &[Shortage]) = (
    "descriptors",
    &[
        Shortage::Descriptors(0),
        Shortage::Crowd,
        Shortage::Descriptors(1),
        Shortage::Descriptors(3),
    ],
);

const AFTERWARDS: [&str; 6] = [
    "crowd and names go",
    "writes are taken",
    "all is read",
    "deletions are taken",
    "files are removed",
    "topics are deleted",
];

impl Shortage {
    fn meanwhile(self) -> &'static [&'static str] {
        match self {
            Shortage::NoRoom => &[
                "names are used up",
                "deletions are taken",
                "writes are refused",
                "all is read",
                "files are removed",
            ],
            Shortage::LittleRoom => &[
                "writes are refused",
                "all is read",
                "deletions are taken",
                "files are removed",
            ],
            Shortage::Crowd => &[
                "a crowd connects",
                "writes are taken",
                "all is read",
                "deletions are taken",
                "files are removed",
            ],
            // Nothing can be opened: older segments and folders have to wait.
            Shortage::Descriptors(0) => &[
                "writes are refused",
                "an open log is read",
                "deletions are answered",
            ],
            // Whatever needs several files may fail half way.
            Shortage::Descriptors(_) => &["an open log is read", "deletions are answered"],
        }
    }

    /// Has it lack for some time at least, and then no more. Yields the first thing that was wrong.
    pub(super) fn happen(
        self,
        node: &Node,
        image: &Image,
        round: u32,
        time: Duration,
    ) -> Result<Option<String>> {
        let mut command = Script::command("crash/shortage.py");
        command
            .arg(node.bootstrap())
            .arg(image.mount_point().join("data"));
        let pid = node.pid().context("the node runs")?;
        command.args([format!("short-{round}"), pid.to_string()]);
        let mut script = Script::start(&mut command, node.log().with_file_name("shortage.log"))?;
        match self {
            Shortage::LittleRoom => image.fill(16)?,
            Shortage::NoRoom => {
                // At one moment for the node: who goes on taking every block that it frees leaves it no way out.
                node.signal(Signal::STOP)?;
                image.fill(0)?;
                node.signal(Signal::CONT)?;
            }
            Shortage::Crowd => {}
            // Not even those that are closed meanwhile are to be had again.
            Shortage::Descriptors(0) => limit_files(pid, 3)?,
            Shortage::Descriptors(spare) => limit_files(pid, first_free_descriptor(pid) + spare)?,
        }
        if let Some(wrong) = first_wrong(&mut script, self.meanwhile())? {
            return Ok(Some(format!("during {self:?}, {wrong}")));
        }
        std::thread::sleep(time);
        image.make_room()?;
        limit_files(pid, OPEN_FILES)?;
        Ok(first_wrong(&mut script, &AFTERWARDS)?.map(|wrong| format!("after {self:?}, {wrong}")))
    }
}

fn first_wrong(script: &mut Script, steps: &[&str]) -> Result<Option<String>> {
    for step in steps {
        script.say(step)?;
        let answer = script.answer()?;
        if answer != "done" {
            return Ok(Some(format!("not true that {step}: {answer}")));
        }
    }
    Ok(None)
}

fn first_free_descriptor(pid: u32) -> usize {
    let is_open = |number: &usize| std::fs::read_link(format!("/proc/{pid}/fd/{number}")).is_ok();
    (0..OPEN_FILES).take_while(is_open).count()
}

/// Sets the soft limit of a process.
fn limit_files(pid: u32, limit: usize) -> Result<()> {
    let words = [format!("--pid={pid}"), format!("--nofile={limit}:")];
    Command::new("prlimit").args(words).printed().map(drop)
}
