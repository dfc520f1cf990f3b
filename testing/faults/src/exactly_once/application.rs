//! The applications, and their instances: processes that are killed, and started again whenever they have ended.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use clap::ValueEnum;
use harness::peers::KAFKA;
use harness::program::{Owned, append_to};
use harness::random::Random;

/// Those of each application.
pub(super) const INSTANCES: usize = 2;
/// So long a kill waits for its instance to be at work. One that joins or restores for longer is killed at that.
const AT_WORK_MAX: Duration = Duration::from_secs(3);

/// What can be asked for.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Trial {
    /// Apache Kafka's transactional copier, which aborts at random: with partitions of its own, and in a group.
    Copier,
    /// Kafka Streams in a classic group.
    StreamsClassic,
    /// Kafka Streams in a streams group.
    StreamsStreams,
    /// The same application on gracchus-streams: in a classic group, and in a streams group.
    Gracchus,
    /// One instance of Kafka Streams and one of gracchus-streams in one streams group: each restores the other's changelog.
    Mixed,
}

/// What reads `NAME-in` and writes `NAME-out`, in a group of its name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Application {
    Copier,
    CopierInGroup,
    StreamsClassic,
    StreamsStreams,
    GracchusClassic,
    GracchusStreams,
    Mixed,
}

impl Application {
    pub(super) const ALL: [Application; 7] = [
        Application::GracchusStreams,
        Application::GracchusClassic,
        Application::Mixed,
        Application::StreamsStreams,
        Application::StreamsClassic,
        Application::CopierInGroup,
        Application::Copier,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Application::Copier => "copier",
            Application::CopierInGroup => "copier-group",
            Application::StreamsClassic => "streams-classic",
            Application::StreamsStreams => "streams-streams",
            Application::GracchusClassic => "gracchus-classic",
            Application::GracchusStreams => "gracchus-streams",
            Application::Mixed => "mixed-streams",
        }
    }

    pub(super) fn trial(self) -> Trial {
        match self {
            Application::Copier | Application::CopierInGroup => Trial::Copier,
            Application::StreamsClassic => Trial::StreamsClassic,
            Application::StreamsStreams => Trial::StreamsStreams,
            Application::GracchusClassic | Application::GracchusStreams => Trial::Gracchus,
            Application::Mixed => Trial::Mixed,
        }
    }

    /// Those of its input, and of its output.
    pub(super) fn partitions(self) -> usize {
        match self {
            Application::Copier => INSTANCES,
            _ => 2 * INSTANCES,
        }
    }

    fn command(self, binary: &Path, bootstrap: &str, number: usize, files: &Path) -> Command {
        let name = self.name();
        if self.trial() != Trial::Copier {
            let mut command = match (self.trial(), number) {
                (Trial::Gracchus, _) | (Trial::Mixed, 1..) => Command::new(example(binary, "counter")),
                _ => java("Counter"),
            };
            let protocol = name.split_once('-').map_or(name, |(_, protocol)| protocol);
            command
                .args([bootstrap, name, protocol])
                .arg(files.with_extension("state"));
            return command;
        }
        let words = format!(
            "--broker-list {bootstrap} --input-topic {name}-in --input-partition {number} --output-topic {name}-out \
             --consumer-group {name} --transactional-id {name}-{number} --transaction-size 30 \
             --transaction-timeout 10000 --enable-random-aborts"
        );
        let mut command = java("Copier");
        command.args(words.split(' '));
        if self == Application::CopierInGroup {
            command.args(["--group-mode", "--use-group-metadata"]);
        }
        command
    }
}

/// An example of gracchus-streams, which is built beside the broker.
pub(super) fn example(binary: &Path, name: &str) -> PathBuf {
    binary.with_file_name("examples").join(name)
}

/// A program of `peers/exactly-once`, in a virtual machine that is cheap to start.
pub(super) fn java(class: &str) -> Command {
    let options = "-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Xms48m -Xmn24m \
                   -Dorg.slf4j.simpleLogger.showDateTime=true -Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS";
    let mut command = Command::new(KAFKA);
    command
        .env("KAFKA_TOOL_HEAP", "256m")
        .env("JDK_JAVA_OPTIONS", options)
        .args(["own", "exactly-once", class]);
    command
}

/// One process of an application, through all its lives.
pub(super) struct Instance {
    application: Application,
    command: Command,
    child: Owned,
    /// Grows while it is at work.
    output: PathBuf,
    pub(super) kills: usize,
    /// How often it has given up by itself, as a client may that was fenced or left without an answer.
    pub(super) ends: usize,
}

impl Instance {
    /// Starts it, with its files in `home`.
    pub(super) fn start(
        binary: &Path,
        application: Application,
        number: usize,
        bootstrap: &str,
        home: &Path,
    ) -> Result<Instance> {
        let files = home.join(format!("{}-{number}", application.name()));
        let output = files.with_extension("out");
        let mut command = application.command(binary, bootstrap, number, &files);
        command
            .stdin(Stdio::null())
            .stdout(append_to(&output)?)
            .stderr(append_to(&files.with_extension("log"))?);
        Ok(Instance {
            application,
            child: Owned(
                command
                    .spawn()
                    .with_context(|| format!("cannot run {command:?}"))?,
            ),
            command,
            output,
            kills: 0,
            ends: 0,
        })
    }

    /// Starts it again if it has ended.
    pub(super) fn keep_running(&mut self) -> Result<()> {
        if self.child.0.try_wait()?.is_some() {
            self.ends += 1;
            self.child = Owned(self.command.spawn()?);
        }
        Ok(())
    }

    /// Kills it, within a transaction if it begins one soon, and starts it again.
    pub(super) fn kill_and_start(&mut self, random: &mut Random) -> Result<()> {
        let (before, began) = (fs::metadata(&self.output)?.len(), Instant::now());
        while fs::metadata(&self.output)?.len() == before && began.elapsed() < AT_WORK_MAX {
            std::thread::sleep(Duration::from_millis(5));
        }
        std::thread::sleep(match self.application.trial() {
            Trial::Copier => random.ms(0, 150),
            _ => random.ms(100, 600),
        });
        self.kill()?;
        self.kills += 1;
        self.child = Owned(self.command.spawn()?);
        Ok(())
    }

    /// Ends it at once (SIGKILL).
    pub(super) fn kill(&mut self) -> Result<()> {
        self.child.kill()
    }
}
