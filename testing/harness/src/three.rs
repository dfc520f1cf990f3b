//! Three nodes on this machine, each broker and controller: ours, or those of Apache Kafka.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use crate::coordination::{self, Coordination};
use crate::node::Node;
use crate::peers::KAFKA;
use crate::program::Printed as _;

const NODES: u16 = 3;
/// From the port of a node's clients to that of the other controllers.
const TO_CONTROLLER: u16 = 101;

/// Nodes that run.
pub struct Three {
    home: PathBuf,
    port: u16,
    /// None where a script has started them.
    nodes: Vec<Node>,
}

impl Three {
    /// Formats and starts our nodes under an empty folder; `settings` are lines of server.properties.
    pub fn start(binary: &Path, home: &Path, settings: &[&str]) -> Result<Three> {
        Three::start_under(&[], [binary; 3], home, settings)
    }

    /// The same with a program for each node, behind the words of another program.
    pub fn start_under(
        words: &[&str],
        binaries: [&Path; 3],
        home: &Path,
        settings: &[&str],
    ) -> Result<Three> {
        Three::start_from(1, words, binaries, home, settings)
    }

    /// The same with ids that begin at `first`.
    pub fn start_from(
        first: u32,
        words: &[&str],
        binaries: [&Path; 3],
        home: &Path,
        settings: &[&str],
    ) -> Result<Three> {
        let port = free_ports()?;
        let ids_and_ports = || (first..).zip(port..port + NODES);
        let voters = ids_and_ports().map(|(id, port)| format!("{id}@127.0.0.1:{}", port + TO_CONTROLLER));
        let quorum = format!(
            "controller.quorum.voters={}",
            voters.collect::<Vec<_>>().join(",")
        );
        let (coordination, mut nodes) = (Coordination::on_loopback(), Vec::new());
        for ((id, port), binary) in ids_and_ports().zip(binaries) {
            let own = format!("PLAINTEXT://127.0.0.1:{port}");
            let listeners = format!(
                "listeners={own},CONTROLLER://127.0.0.1:{}\nadvertised.listeners={own}",
                port + TO_CONTROLLER
            );
            let home = home.join(id.to_string());
            let all = [&[&*quorum, &*listeners], settings].concat();
            let node = Node::with_id(id, binary, &home, &home.join("data"), &all)?;
            let mut node = node.under(words.iter().map(|&word| word.into()).collect());
            coordination.prepare(&node, &[])?;
            node.launch()?;
            nodes.push(node);
        }
        nodes.iter_mut().try_for_each(Node::wait_until_serving)?;
        Ok(Three {
            home: home.to_owned(),
            port,
            nodes,
        })
    }

    /// The same with Apache Kafka's nodes.
    pub fn start_kafka(home: &Path, settings: &[&str]) -> Result<Three> {
        ensure!(
            !coordination::is_zookeeper(),
            "Apache Kafka 4 does not run on ZooKeeper: leave out --zookeeper"
        );
        let three = Three {
            home: home.to_owned(),
            port: free_ports()?,
            nodes: Vec::new(),
        };
        let mut start = Command::new(KAFKA);
        start.arg("start").arg(home);
        start
            .args([NODES.to_string(), three.port.to_string()])
            .args(settings);
        start
            .printed()
            .with_context(|| format!("Apache Kafka did not start; see {}", home.display()))?;
        Ok(three)
    }

    /// The addresses clients start with.
    pub fn bootstrap(&self) -> String {
        let ports = self.port..self.port + NODES;
        let addresses: Vec<_> = ports.map(|port| format!("127.0.0.1:{port}")).collect();
        addresses.join(",")
    }

    /// One node, counted from 0, unless a script has started them.
    pub fn node(&mut self, number: usize) -> Result<&mut Node> {
        self.nodes.get_mut(number).context("no such node")
    }

    /// The processes.
    pub fn pids(&self) -> Result<Vec<u32>> {
        if self.nodes.is_empty() {
            let pid = |id: u16| {
                let file = self.home.join(format!("{id}.pid"));
                fs::read_to_string(&file)?
                    .trim()
                    .parse()
                    .with_context(|| format!("no process in {}", file.display()))
            };
            return (1..=NODES).map(pid).collect();
        }
        Ok(self.nodes.iter().filter_map(Node::pid).collect())
    }

    /// Has one node, counted from 0, stop in order, and starts it again.
    pub fn restart(&mut self, number: usize) -> Result<()> {
        if let Some(node) = self.nodes.get_mut(number) {
            let status = node.stop()?;
            ensure!(status.success(), "node {} stopped with {status}", number + 1);
            return node.start();
        }
        self.script("stop", number)?;
        self.script("resume", number)
    }

    /// The same without a word to anybody.
    pub fn kill_and_start(&mut self, number: usize) -> Result<()> {
        self.kill_for(number, Duration::ZERO)
    }

    /// The same, and it stays away for so long.
    pub fn kill_for(&mut self, number: usize, away: Duration) -> Result<()> {
        if let Some(node) = self.nodes.get_mut(number) {
            node.kill()?;
            sleep(away);
            return node.start();
        }
        self.script("kill", number)?;
        sleep(away);
        self.script("resume", number)
    }

    fn script(&self, word: &str, number: usize) -> Result<()> {
        let status = Command::new(KAFKA)
            .arg(word)
            .arg(&self.home)
            .arg((number + 1).to_string())
            .status()?;
        ensure!(status.success(), "cannot {word} a node of Apache Kafka");
        Ok(())
    }
}

impl Drop for Three {
    fn drop(&mut self) {
        // Ours end by themselves. What is left is removed with the folder of the next run.
        if self.nodes.is_empty() {
            let _ = Command::new(KAFKA).arg("stop").arg(&self.home).status();
        }
    }
}

/// The first of the ports of three nodes. They lie below those that the system gives to whoever connects: one is still free
/// when its node comes back.
pub fn free_ports() -> Result<u16> {
    let is_free = |port: u16| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
    let all_free =
        |first: &u16| (0..NODES).all(|node| is_free(first + node) && is_free(first + node + TO_CONTROLLER));
    (25_000..28_000)
        .step_by(5)
        .find(all_free)
        .context("no free ports between 25000 and 28000")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_that_are_in_use_are_left_out() {
        let first = free_ports().unwrap();
        let _taken = TcpListener::bind((Ipv4Addr::LOCALHOST, first + TO_CONTROLLER)).unwrap();
        assert!(free_ports().unwrap() > first);
    }
}
