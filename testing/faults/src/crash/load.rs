//! The clients that write, consume and commit while the broker dies: `peers/crash/load.py` on librdkafka.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Result;
use harness::node::Node;
use harness::script::Script;

use super::remade;

/// The longest a load may wait for its first promise of a round.
const PROMISE_MAX: Duration = Duration::from_secs(60);

/// A running load; it survives the broker.
pub(crate) struct Load {
    script: Script,
    /// What was promised: of the topic that stays, and of the one that is made again and again.
    promises: [PathBuf; 2],
}

impl Load {
    /// Starts the clients; what is promised to them lands in `acks.tsv`, `commits.tsv` and `remade.tsv` under `dir`.
    pub(crate) fn start(node: &Node, dir: &Path, topic: &str, partitions: usize) -> Result<Load> {
        let mut command = Script::command("crash/load.py");
        command
            .arg(node.bootstrap())
            .arg(dir)
            .args([topic, &partitions.to_string()])
            .args([remade::TOPIC, &remade::PARTITIONS.to_string()]);
        Ok(Load {
            script: Script::start(&mut command, dir.join("load.log"))?,
            promises: [dir.join("acks.tsv"), dir.join(remade::PROMISES)],
        })
    }

    /// Asks the client of the topic that is made again and again to hold still after its next step.
    pub(crate) fn hold(&mut self) -> Result<()> {
        self.script.say("hold")
    }

    /// Waits until it does. The broker must be there.
    pub(crate) fn wait_until_held(&mut self) -> Result<()> {
        self.script.hears("held")
    }

    /// Ends the hold.
    pub(crate) fn release(&mut self) -> Result<()> {
        self.script.say("go on")
    }

    /// Lets the load run, on a busy machine longer: until something was promised of each topic, since a round without a promise
    /// shows nothing. An error when it gave up, as it does when a record definitely failed.
    pub(crate) fn go_on_for(&mut self, time: Duration) -> Result<()> {
        let promised = || {
            self.promises
                .each_ref()
                .map(|path| path.metadata().map_or(0, |meta| meta.len()))
        };
        let has_none = |before: &[u64; 2]| before.iter().zip(promised()).any(|(before, now)| *before == now);
        let (before, start) = (promised(), Instant::now());
        std::thread::sleep(time);
        while has_none(&before) && start.elapsed() < time + PROMISE_MAX {
            std::thread::sleep(Duration::from_millis(20));
        }
        self.script.check()
    }

    /// Lets the clients deliver what they still hold, and ends them.
    pub(crate) fn finish(&mut self) -> Result<()> {
        self.script.finish()
    }

    /// Ends the clients at once.
    pub(crate) fn abandon(&mut self) -> Result<()> {
        self.script.abandon()
    }
}
