//! `gracchus import zookeeper` against brokers of Apache Kafka 3.9 on an ensemble of three: the report is complete, ZooKeeper
//! is only read, and after an import that was killed, run again, left to follow and promoted, both clusters hold the same.
//!
//! This starts the processes and runs the commands. `peers/import` fills the old cluster and compares, with Kafka's client.

mod tap;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use harness::ensemble::{Ensemble, USER};
use harness::layout::partitions;
use harness::node::{Node, fresh_dir, output_file};
use harness::ports::free_port;
use harness::program::{Owned, Printed as _};
use harness::replicas::records;
use harness::script::Script;
use harness::time::retry;
use rustix::process::{Pid, Signal, kill_process};

use tap::Tap;

/// How large.
#[derive(Args)]
pub struct Options {
    /// The topics of the old cluster, of one to four partitions.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(6..))]
    topics: u32,
    /// Its brokers.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..10))]
    brokers: u32,
    /// Its version.
    #[arg(long, default_value = "3.9.1", value_name = "VERSION")]
    kafka: String,
}

const CHROOT: &str = "/old/kafka";
const PATIENCE: Duration = Duration::from_secs(900);
/// Of both clusters. Only who comes without a name may do everything.
const SECURED: &str = "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512\nsuper.users=User:ANONYMOUS\n\
    listener.name.sasl.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;\n\
    listener.name.sasl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;\n\
    listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT\n\
    auto.create.topics.enable=false\noffsets.topic.num.partitions=3\n";
const OF_OLD_BROKERS: &str = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nzookeeper.set.acl=true\n\
    zookeeper.session.timeout.ms=60000\nzookeeper.connection.timeout.ms=120000\npassword.encoder.secret=of-the-encoder\n\
    delegation.token.secret.key=of-the-tokens\noffsets.topic.replication.factor=1\ntransaction.state.log.num.partitions=1\n\
    transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\nlog.cleaner.backoff.ms=500\n\
    log.cleaner.dedupe.buffer.size=2000000\nlog.index.size.max.bytes=65536\nauto.leader.rebalance.enable=false\n";
/// How the import logs in to the old brokers.
const MOVER: &str = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=\
    org.apache.kafka.common.security.scram.ScramLoginModule required username=\"mover\" password=\"hush-of-old\";\n";

struct Stage {
    binary: PathBuf,
    home: PathBuf,
    tap: Tap,
    target: Node,
    judge: Script,
}

type Step = fn(&mut Stage) -> Result<()>;

const STEPS: [(&str, Step); 5] = [
    ("the report is complete", Stage::report),
    (
        "what cannot be read is named, and stops the import",
        Stage::stranger,
    ),
    ("killed and run again, it leaves equal clusters", Stage::import),
    ("it follows, and the copies are promoted", Stage::cut_over),
    ("ZooKeeper was only read, and no secret shown", Stage::discreet),
];

/// Runs the steps in their order; `true` when all have passed.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let (began, home) = (Instant::now(), fresh_dir(&work.join("import"))?);
    let java = |script: &str| {
        let mut command = Script::command(script);
        command.env("KAFKA_VERSION", &options.kafka).current_dir(&home);
        command
    };
    java("kafka").arg("install").printed()?;
    let ensemble = Ensemble::start(&home.join("zookeeper"))?;
    let connect = ensemble.connect() + CHROOT;
    let flags = format!(
        "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Djava.security.auth.login.config={}",
        ensemble.logins().display()
    );
    let (mut brokers, mut first) = (Vec::new(), None);
    for id in 1..=options.brokers {
        let (plain, secured) = (free_address()?, free_address()?);
        let own = format!(
            "broker.id={id}\nbroker.rack=rack-{id}\nlog.dirs=old-{id}\nzookeeper.connect={connect}\n\
             listeners=PLAINTEXT://{plain},SASL://{secured}\n"
        );
        let file = format!("old-{id}.properties");
        fs::write(home.join(&file), [SECURED, OF_OLD_BROKERS, &own].concat())?;
        let log = output_file(&home.join(format!("old-{id}.log")))?;
        let mut broker = java("kafka-node");
        broker.env("JDK_JAVA_OPTIONS", &flags).args(["server", &file]);
        brokers.push(Owned(broker.stdout(log.try_clone()?).stderr(log).spawn()?));
        first.get_or_insert([plain, secured]);
    }
    let (target, secured) = start_target(binary, &home)?;
    let mut judge = java("kafka");
    judge
        .env("JDK_JAVA_OPTIONS", &flags)
        .args(["own", "import", "Import"]);
    judge.args(first.context("there is a broker")?);
    judge.args([&connect, target.bootstrap(), &secured]);
    judge.args([options.topics.to_string(), options.brokers.to_string()]);
    fs::write(home.join("mover.properties"), MOVER)?;
    let mut stage = Stage {
        binary: binary.canonicalize()?,
        judge: Script::start(&mut judge, home.join("judge.log")).context("the old cluster was not filled")?,
        tap: Tap::before(&ensemble.connect())?,
        target,
        home,
    };
    let (version, topics) = (&options.kafka, options.topics);
    println!(
        "Apache Kafka {version} has {topics} topics after {:.0?}",
        began.elapsed()
    );
    for (name, step) in STEPS {
        let began = Instant::now();
        if let Err(why) = step(&mut stage) {
            println!("\tFAILED {name}: {why:#}; see {}", stage.home.display());
            return Ok(false);
        }
        println!("{name} ({:.0?})", began.elapsed());
    }
    let (brokers, reads) = (brokers.len(), stage.tap.only_reads()?);
    println!(
        "\t{topics} topics on {brokers} brokers of {version}: all equal; {reads} requests to ZooKeeper, no write"
    );
    Ok(true)
}

fn free_address() -> Result<String> {
    Ok(format!("127.0.0.1:{}", free_port()?))
}

/// A node that serves, and where it takes logins.
fn start_target(binary: &Path, home: &Path) -> Result<(Node, String)> {
    let home = home.join("target");
    let authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let node = Node::new(binary, &home, &home.join("data"), &[SECURED, authorizer])?;
    let secured = free_address()?;
    let plain = format!("listeners=PLAINTEXT://{}", node.bootstrap());
    node.edit_properties(|text| text.replace(&plain, &format!("{plain},SASL://{secured}")))?;
    Ok((node.serving()?, secured))
}

impl Stage {
    /// Starts `gracchus`, which prints into `NAME.out` and `NAME.err`.
    fn start(&self, name: &str, words: &str) -> Result<Owned> {
        let mut command = Command::new(&self.binary);
        command.args(words.split_whitespace()).current_dir(&self.home);
        command
            .env("GRACCHUS_ZOOKEEPER_PASSWORD", USER.1)
            .stdin(Stdio::null());
        command.stdout(output_file(&self.home.join(format!("{name}.out")))?);
        command.stderr(output_file(&self.home.join(format!("{name}.err")))?);
        Ok(Owned(command.spawn()?))
    }

    /// Waits for its end with this code, and yields all that it printed.
    fn ended(&self, name: &str, mut running: Owned, code: i32) -> Result<String> {
        let status = retry(PATIENCE, Duration::from_millis(50), || {
            running
                .0
                .try_wait()?
                .with_context(|| format!("{name} still runs"))
        })?;
        let complaints = fs::read_to_string(self.home.join(format!("{name}.err")))?;
        let last = complaints.lines().last().unwrap_or_default();
        ensure!(
            status.code() == Some(code),
            "{name} ended with {status}, not {code}: {last}"
        );
        Ok(fs::read_to_string(self.home.join(format!("{name}.out")))? + &complaints)
    }

    fn gracchus(&self, name: &str, words: &str, code: i32) -> Result<String> {
        self.ended(name, self.start(name, words)?, code)
    }

    fn unnamed(&self) -> String {
        let (connect, target) = (&self.tap.connect, self.target.bootstrap());
        format!("import zookeeper {connect}{CHROOT} -b {target} --from-config mover.properties")
    }

    fn logged_in(&self, more: &str) -> String {
        format!("{} --zookeeper-user {} {more}", self.unnamed(), USER.0)
    }

    fn judged(&mut self, orders: &[&str]) -> Result<()> {
        orders.iter().try_for_each(|order| {
            self.judge.say(order)?;
            let answer = self.judge.answer()?;
            ensure!(answer == "ok", "{order}: {answer}");
            Ok(())
        })
    }

    fn report(&mut self) -> Result<()> {
        self.gracchus("report", &self.logged_in("--report -o json"), 0)?;
        self.judged(&["report"])?;
        let page = self.gracchus("page", &self.logged_in("--report"), 0)?;
        for word in [
            "topic-5",
            "doomed",
            "plugin.token",
            "pay ments",
            "ancient",
            "/kafka-manager",
        ] {
            ensure!(page.contains(word), "the page does not name {word}");
        }
        Ok(())
    }

    fn stranger(&mut self) -> Result<()> {
        let page = self.gracchus("stranger", &(self.unnamed() + " --report"), 3)?;
        ensure!(page.contains("/config/users"), "it does not name /config/users");
        self.gracchus("refused", &self.unnamed(), 1)?;
        let made = partitions(self.target.bootstrap(), None)?;
        ensure!(made.is_empty(), "a report or a refused import made topics");
        Ok(())
    }

    fn import(&mut self) -> Result<()> {
        let mut killed = self.start("killed", &self.logged_in(""))?;
        retry(PATIENCE, Duration::from_millis(10), || {
            let has_begun = records(&self.home.join("target/data/topic-1-0")).is_ok_and(|it| !it.is_empty());
            ensure!(has_begun || killed.0.try_wait()?.is_some(), "no record is copied");
            Ok(())
        })?;
        ensure!(
            killed.0.try_wait()?.is_none(),
            "it has ended before it was killed"
        );
        killed.kill()?;
        self.gracchus("import", &self.logged_in(""), 0)?;
        self.judged(&["data", "access"])?;
        let again = self.gracchus("again", &self.logged_in("-o json"), 0)?;
        ensure!(
            !again.contains("\"outcome\":\"made\""),
            "a third run makes something"
        );
        Ok(())
    }

    fn cut_over(&mut self) -> Result<()> {
        let following = self.start("follow", &self.logged_in("--follow"))?;
        // Else the first pass might copy it all.
        let said = retry(PATIENCE, Duration::from_millis(100), || {
            let said = fs::read_to_string(self.home.join("follow.out"))?;
            ensure!(said.contains("mirror promote"), "it does not say how to cut over");
            Ok(said)
        })?;
        self.judged(&["write", "follows"])?;
        kill_process(Pid::from_child(&following.0), Signal::TERM)?;
        self.ended("follow", following, 0)?;
        self.judged(&["write"])?;
        let promote = said
            .lines()
            .find_map(|line| line.trim().strip_prefix("gracchus "));
        self.gracchus("promote", promote.context("it names no command")?, 0)?;
        self.judged(&["data", "settings", "access", "open"])
    }

    fn discreet(&mut self) -> Result<()> {
        self.tap.only_reads()?;
        self.judged(&["secrets"])
    }
}
