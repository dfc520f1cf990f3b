//! One client library under load, which does what it does with its defaults: `peers/rolling/NAME BOOTSTRAP TOPIC PARTITIONS
//! PACE_MS`, and for ours `crates/client/examples/rolling.rs`.
//!
//! Such a program writes a record to each partition every PACE_MS, idempotent and with acks=all, and has two members of a group
//! named like the topic read them. What it is told it prints, MS being the time since 1970:
//!
//! ```text
//! acked MS PARTITION OFFSET VALUE MICROS     a record is there, so long after it was handed over
//! failed MS PARTITION VALUE ERROR            the producer gave up
//! assigned MS MEMBER PARTITION               a member begins with a partition
//! polled MS MEMBER PARTITION OFFSET VALUE    a record was read
//! error MS ERROR                             the application is told of anything else that went wrong
//! ```
//!
//! When its input ends it delivers what it still holds, reads on until nothing came for three seconds, and ends.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use harness::history::{Anomaly, Broken, Held, Told};
use harness::load::{Notes, held};
use harness::node::output_file;
use harness::program::Owned;
use harness::time::wait_until;

/// Those of each client's topic.
pub(super) const PARTITIONS: usize = 6;
/// Between two records of a partition.
pub(super) const PACE_MS: u64 = 25;
/// The longest that a client may take to its first records: it may have to be installed.
const BEGIN_MAX: Duration = Duration::from_secs(600);
/// The longest that a client may take to deliver, read and end.
const END_MAX: Duration = Duration::from_secs(120);

/// The libraries, by the programs that use them.
pub(crate) const NAMES: [&str; 5] = ["librdkafka", "java", "franz-go", "kafka-python", "gracchus"];

/// A client that runs.
pub(crate) struct Client {
    pub(crate) name: &'static str,
    topic: String,
    child: Owned,
    notes: Notes,
    log: PathBuf,
    pub(crate) told: Told,
}

impl Client {
    /// Starts a library's program, whose notes land in `dir`; ours lies beside the binary.
    pub(super) fn start(name: &'static str, binary: &Path, bootstrap: &str, dir: &Path) -> Result<Client> {
        Client::start_paced(name, binary, bootstrap, dir, PACE_MS)
    }

    /// The same with another time between two records of a partition.
    pub(crate) fn start_paced(
        name: &'static str,
        binary: &Path,
        bootstrap: &str,
        dir: &Path,
        pace_ms: u64,
    ) -> Result<Client> {
        let topic = format!("rolling-{name}");
        let program = match name {
            "gracchus" => binary.with_file_name("examples").join("rolling"),
            _ => Path::new(harness::peer!("/rolling")).join(name),
        };
        let (notes, log) = (dir.join(format!("{name}.tsv")), dir.join(format!("{name}.log")));
        let child = Command::new(&program)
            .args([bootstrap, &topic])
            .args([PARTITIONS.to_string(), pace_ms.to_string()])
            .stdin(Stdio::piped())
            .stdout(output_file(&notes)?)
            .stderr(output_file(&log)?)
            .spawn()
            .with_context(|| format!("cannot start {}", program.display()))?;
        Ok(Client {
            name,
            topic,
            child: Owned(child),
            notes: Notes::new(notes),
            log,
            told: Told::new(PARTITIONS),
        })
    }

    /// For how long the library stops reading of its own accord, whatever the brokers do. franz-go asks a new leader where its
    /// epoch ended on a connection that it has not used since that node was restarted, finds it closed, and asks again after
    /// a fixed second.
    pub(super) fn own_read_pause_ms(&self) -> u64 {
        if self.name == "franz-go" { 1000 } else { 0 }
    }

    /// Waits until every partition was written and read.
    pub(crate) fn wait_for_records(&mut self) -> Result<()> {
        let has_begun = wait_until(BEGIN_MAX, Duration::from_millis(50), || {
            self.hear()?;
            Ok(self.told.silent_since(1).is_empty() && self.told.read_pauses_since(1).len() >= PARTITIONS)
        })?;
        ensure!(
            has_begun,
            "{} does not begin; see {}",
            self.name,
            self.log.display()
        );
        Ok(())
    }

    /// Hears what it was told since the last time.
    pub(crate) fn hear(&mut self) -> Result<()> {
        if let Some(status) = self.child.0.try_wait()? {
            bail!(
                "{} ended by itself ({status}); see {}",
                self.name,
                self.log.display()
            );
        }
        self.notes.hear(&mut self.told)
    }

    /// Has it end, and holds what it was told against what the cluster has.
    pub(crate) fn judge(&mut self, bootstrap: &str) -> Result<Vec<Broken>> {
        drop(self.child.0.stdin.take());
        let status = self.child.wait_for(END_MAX, Duration::from_millis(50))?;
        self.notes.hear(&mut self.told)?;
        let held: Held = held(bootstrap, &[&format!("{}:{PARTITIONS}", self.topic)])?;
        let mut broken = self.told.judge(&held);
        broken.extend(self.told.judge_rest(&held));
        if !status.is_some_and(|status| status.success()) {
            broken.push(Broken {
                anomaly: Anomaly::Ended,
                what: format!("{} did not end in order; see {}", self.name, self.log.display()),
            });
        }
        Ok(broken)
    }
}
