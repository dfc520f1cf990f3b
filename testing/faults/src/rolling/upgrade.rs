//! Three nodes go from the previous version to this one and back, one after the other and on the same disks, while a client
//! writes and reads.
//!
//! Wanted: until the upgrade is finalised either version starts on what the other has left, also after a kill and with all
//! that the new one can put into the metadata; finalising is refused while a node runs the previous one; afterwards that one
//! refuses to start, and starts again once it is undone. Nothing acknowledged is lost. Where both versions have the same
//! formats neither is refused, and the row says so.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use harness::cluster::Cluster;
use harness::node::fresh_dir;

use super::client::Client;
use super::make_topic;

const CLIENT: &str = "librdkafka";
/// What a version says of a level that it does not know.
const TOO_OLD: &str = " a newer version";

/// Which version came before.
#[derive(Args)]
pub struct Options {
    /// The binary of the previous version.
    #[arg(long, value_name = "BINARY")]
    previous: PathBuf,
}

/// How a node is ended.
#[derive(Clone, Copy)]
enum End {
    Stop,
    Kill,
}

struct Run {
    cluster: Cluster,
    previous: PathBuf,
    restarts: usize,
}

/// Rolls forth and back; `true` when no record was harmed.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let home = fresh_dir(&work.join("upgrade"))?;
    let previous = options
        .previous
        .canonicalize()
        .context("--previous names no file")?;
    let settings =
        ["default.replication.factor=3\noffsets.topic.replication.factor=3\nmin.insync.replicas=2"];
    let this = binary.canonicalize()?;
    let mut run = Run {
        cluster: Cluster::start_with(&this, &home, 1, [&*previous; 3], &[], &settings)?,
        previous: previous.clone(),
        restarts: 0,
    };
    let bootstrap = run.cluster.bootstrap();
    make_topic(binary, &bootstrap, CLIENT)?;
    let mut client = Client::start(CLIENT, binary, &bootstrap, &home)?;
    client.wait_for_records()?;

    run.roll(&[1, 2, 3], &this, End::Stop)?;
    run.use_what_is_new()?;
    run.roll(&[1], &previous, End::Kill)?;
    run.roll(&[2, 3], &previous, End::Stop)?;
    run.roll(&[1], &this, End::Kill)?;
    run.roll(&[2], &this, End::Stop)?;
    let was_refused = !run
        .cluster
        .command("upgrade finalize --dry-run")
        .output()?
        .status
        .success();
    run.roll(&[3], &this, End::Stop)?;
    let differs = run.finalise_and_undo()?;
    ensure!(
        differs == was_refused,
        "the previous version refuses a finalised cluster: {differs}; finalising was refused while it ran: {was_refused}"
    );
    let finalised = match differs {
        true => "refused once finalised, started again once undone",
        false => "both have the same formats",
    };

    let broken = client.judge(&bootstrap)?;
    broken.iter().take(20).for_each(|broken| println!("  {broken}"));
    let (acknowledged, restarts) = (client.told.acknowledged(), run.restarts);
    println!(
        "\t{restarts} changes of version, {acknowledged} acknowledged, {} broken promises; {finalised}",
        broken.len()
    );
    Ok(broken.is_empty())
}

impl Run {
    fn must(&self, words: &str) -> Result<()> {
        let output = self.cluster.command(words).output()?;
        let said = [output.stdout, output.stderr].concat();
        ensure!(
            output.status.success(),
            "{words}: {}",
            String::from_utf8_lossy(&said).trim()
        );
        Ok(())
    }

    /// Restarts nodes on another binary, one at a time, as an operator would.
    fn roll(&mut self, ids: &[i32], binary: &Path, end: End) -> Result<()> {
        for &id in ids {
            let asked = self
                .cluster
                .command(&format!("cluster can-restart {id} --wait 2m"))
                .output()?;
            // A controller of the previous version may not know the question.
            let said = String::from_utf8_lossy(&asked.stdout);
            ensure!(asked.status.code() != Some(3), "{}", said.trim());
            self.cluster.node(id)?.hand_to(binary);
            match end {
                End::Stop => self.cluster.restart(id)?,
                End::Kill => self.cluster.kill_for(id, Duration::ZERO)?,
            }
            self.cluster.wait_until_healthy()?;
            self.restarts += 1;
            println!("node {id} runs {}", binary.display());
        }
        Ok(())
    }

    /// Has the metadata hold what an earlier version may never have met, and needs no level for.
    fn use_what_is_new(&self) -> Result<()> {
        self.must("config set --all-brokers reassignment.max.bytes.per.second=100000000")?;
        self.must("topic create moved --partitions 3 --replication-factor 2")?;
        self.must("partition move moved --replication-factor 3")
    }

    /// Yields whether the previous version refused to start meanwhile.
    fn finalise_and_undo(&mut self) -> Result<bool> {
        self.must("upgrade finalize")?;
        let (previous, this) = (self.previous.clone(), self.cluster.binary.clone());
        let node = self.cluster.node(1)?;
        // Whoever has stopped in order has heard of all that was committed before.
        node.stop()?;
        node.hand_to(&previous);
        let refusal = node.start().err().map(|error| error.to_string());
        match &refusal {
            Some(said) => ensure!(
                said.contains(TOO_OLD),
                "the previous version does not start: {said}"
            ),
            None => _ = node.stop()?,
        }
        node.hand_to(&this);
        node.start()?;
        self.cluster.wait_until_healthy()?;
        self.must("upgrade undo")?;
        self.roll(&[1, 2, 3], &previous, End::Stop)?;
        Ok(refusal.is_some())
    }
}
