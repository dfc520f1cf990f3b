//! Each kind of producer and consumer, of Java and of librdkafka: `peers/mixed/Load.java` and `peers/mixed/load.py`.
//!
//! A library writes numbers to `LIBRARY-plain` (acks=all), `-idempotent` and `-transactional`, and copies the second to
//! `-copied` with its offsets in the transaction. Each fourth transaction is aborted; Java's are those of KIP-890, librdkafka's
//! of the original protocol. Four readers read what is committed of all four: `assigned`, a member of a `classic`, of a
//! `consumer` and of a `share` group. Members of the first two groups leave after thirty commits, and another goes on. Java's
//! share consumer is replaced when it receives a record that it had accepted; closing it releases the record. The clients note:
//!
//! ```text
//! acked TOPIC PARTITION OFFSET VALUE           a record is there; that of a transaction when it is committed
//! aborted TOPIC PARTITION OFFSET VALUE         its transaction was aborted
//! read READER TOPIC PARTITION OFFSET VALUE
//! committed READER TOPIC PARTITION OFFSET
//! accepted TOPIC PARTITION OFFSET              the broker has confirmed what Java's share consumer acknowledged
//! hung                                         librdkafka's copier has a new producer: see `Hung` in its file
//! error WHAT                                   the application was told of something that went wrong
//! done TOPIC                                   its producer has ended, as it was told to
//! ```

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, bail};
use harness::load::Notes;
use harness::program::Printed as _;
use harness::script::Script;
use harness::time::{retry, wait_until};

use super::cluster::{Cluster, POLL_INTERVAL, TIMEOUT, at_length};
use super::history::{Fault, Held, READERS, Told};
use super::tools::java;

pub(super) const LIBRARIES: [&str; 2] = ["java", "librdkafka"];
/// Those of each topic: as many as there are nodes.
pub(super) const PARTITIONS: i32 = 6;
/// A released record returns within this time, even if the release is lost and the 30-second lock has to expire.
const REDELIVERY: Duration = Duration::from_secs(45);

/// The topics under load.
pub(crate) fn topics() -> Vec<String> {
    let of = |library| ["plain", "idempotent", "transactional", "copied"].map(|it| format!("{library}-{it}"));
    LIBRARIES.into_iter().flat_map(of).collect()
}

/// The clients, and what they were told.
pub(crate) struct Load {
    clients: Vec<(Script, Notes)>,
    pub(crate) told: Told,
}

impl Load {
    /// Makes the topics, starts the clients, and waits until all write and read.
    pub(crate) fn start(cluster: &Cluster) -> Result<Load> {
        for topic in topics() {
            let words = format!("--create --if-not-exists --topic {topic} --partitions {PARTITIONS}");
            at_length(|| cluster.tool("kafka-topics", &words))?;
        }
        let mut clients = Vec::new();
        let commands = [java(&cluster.version, "Load"), Script::command("mixed/load.py")];
        for (library, mut command) in LIBRARIES.into_iter().zip(commands) {
            let words = format!(
                "--alter --group {library}-share --add-config share.auto.offset.reset=earliest,share.isolation.level=read_committed"
            );
            at_length(|| cluster.tool("kafka-configs", &words))?;
            let notes = cluster.nodes.home.join(format!("{library}.tsv"));
            // They outlive the nodes that they began with.
            let all: Vec<String> = (1..=6).map(|id| cluster.nodes.address(id)).collect();
            command.args([all.join(","), PARTITIONS.to_string()]).arg(&notes);
            clients.push((
                Script::start(&mut command, notes.with_extension("log"))?,
                Notes::new(notes),
            ));
        }
        let mut load = Load {
            clients,
            told: Told::default(),
        };
        load.wait_for_all()?;
        Ok(load)
    }

    /// Some 1,000 records a second: for the moments at which something happens.
    pub(crate) fn busy(&mut self) -> Result<()> {
        self.say("busy")
    }

    /// Some 40 records a second, as at the start.
    pub(crate) fn calm(&mut self) -> Result<()> {
        self.say("calm")
    }

    fn say(&mut self, order: &str) -> Result<()> {
        self.clients
            .iter_mut()
            .try_for_each(|(script, _)| script.say(order))
    }

    /// Hears what the clients were told since the last time; an error if that alone breaks a promise.
    pub(crate) fn hear(&mut self) -> Result<()> {
        for (script, notes) in &mut self.clients {
            script.check()?;
            notes.lines()?.lines().try_for_each(|line| self.told.hear(line))?;
        }
        kept(&self.told.faults)
    }

    /// Hears until nothing is lacking.
    fn wait(&mut self, lacking: impl Fn(&Told) -> Option<String>) -> Result<()> {
        wait_until(TIMEOUT, POLL_INTERVAL, || {
            self.hear()?;
            Ok(lacking(&self.told).is_none())
        })?;
        lacking(&self.told).map_or(Ok(()), |what| bail!("after {TIMEOUT:?}: {what}"))
    }

    /// Waits until each producer has had a record acknowledged from now on.
    pub(crate) fn wait_for_writes(&mut self) -> Result<()> {
        self.wait_for(&[])
    }

    /// The same, and each reader has read one of each topic.
    pub(crate) fn wait_for_all(&mut self) -> Result<()> {
        self.wait_for(&READERS)
    }

    fn wait_for(&mut self, readers: &[&str]) -> Result<()> {
        self.hear()?;
        self.told.active.clear();
        let who = || readers.iter().copied().chain(["producer"]);
        let wanted: Vec<String> = topics()
            .iter()
            .flat_map(|topic| who().map(move |it| format!("{it} of {topic}")))
            .collect();
        self.wait(|told| {
            let silent: Vec<_> = wanted.iter().filter(|it| !told.active.contains(*it)).collect();
            (!silent.is_empty()).then(|| format!("nothing is heard of {silent:?}"))
        })
    }

    /// Has the producers end and the readers read to the end, and holds all that they were told against what the cluster has.
    /// An error is a broken promise.
    pub(crate) fn finish(&mut self, cluster: &Cluster) -> Result<()> {
        self.say("finish")?;
        self.wait(Told::unfinished)?;
        // A marker is written some time after its commit was acknowledged.
        let held = retry(TIMEOUT / 4, POLL_INTERVAL * 8, || {
            let held = held(cluster, "read_committed")?;
            kept(&self.told.judge(&held)).map(|()| held)
        })?;
        self.wait(|told| told.unread(&held))?;
        if self.told.late() > 0 {
            std::thread::sleep(REDELIVERY);
            self.hear()?;
        }
        kept(&self.told.judge(&held))?;
        self.clients.clear();
        Ok(())
    }
}

/// All that the cluster has of the topics, at an isolation level.
pub(super) fn held(cluster: &Cluster, isolation: &str) -> Result<Held> {
    let mut text = String::new();
    for topic in topics() {
        let mut kcat = Command::new("timeout");
        kcat.args([
            &TIMEOUT.as_secs().to_string(),
            "kcat",
            "-b",
            &cluster.nodes.bootstrap(),
            "-t",
            &topic,
        ]);
        kcat.args([
            "-X",
            &format!("isolation.level={isolation}"),
            "-X",
            "fetch.wait.max.ms=20",
        ]);
        text += &kcat
            .args("-C -o beginning -e -E -q -f %t\t%p\t%o\t%s\n".split(' '))
            .printed()?;
    }
    Held::parse(&text)
}

fn kept(faults: &[(Fault, String)]) -> Result<()> {
    match faults.first() {
        Some((fault, what)) => bail!("{} broken promises, the first: {fault:?}: {what}", faults.len()),
        None => Ok(()),
    }
}
