//! Messages of the formats 0 and 1, where they are met: in a cluster that was on ZooKeeper once.
//!
//! Apache Kafka 3.9 writes them, speaking the protocol of 2.8, and migrates itself to KRaft. Then its controller and its
//! broker are ours, and all that reads a log has to read these.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use harness::node::{Node, files_of, output_file};
use harness::ports::free_port;
use harness::program::{Owned, Printed as _};
use harness::script::Script;

use super::{Release, Witness, said_since};

/// The last release with ZooKeeper.
const RELEASE: &str = "3.9.1";
const PATIENCE: Duration = Duration::from_secs(300);
/// Each has all three formats in one segment.
const MIXED: [&str; 5] = ["old-none", "old-gzip", "old-snappy", "old-lz4", "old-again"];
const AUTHORIZER: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
                          super.users=User:ANONYMOUS\n";

/// A controller, a broker, and a second broker that only we run.
struct Cluster {
    home: PathBuf,
    controller: Node,
    broker: Node,
    follower: Node,
}

pub(super) fn run(binary: &Path, home: &Path) -> Result<&'static str> {
    let kafka = &Release::parse(RELEASE)?.program(home)?;
    let node = |name: &str| Node::new(kafka, &home.join(name), home, &[]);
    let mut cluster = Cluster {
        home: home.to_owned(),
        controller: node("controller")?,
        broker: node("broker")?,
        follower: node("follower")?,
    };
    let mut witness = Witness::start(home, cluster.broker.bootstrap())?;
    cluster.migrate(kafka, &mut witness)?;
    witness.obey("at Apache Kafka", &["note"])?;
    let printed = cluster.by_librdkafka()?;
    cluster.stop()?;

    cluster.start(binary)?;
    witness.obey("here", &["same", "times"])?;
    ensure!(
        cluster.by_librdkafka()? == printed,
        "librdkafka reads other records here"
    );
    ensure!(
        cluster.by_our_client(binary)? == printed,
        "our client reads other records"
    );
    cluster.dump(binary)?;
    cluster.broker.kill()?;
    cluster.remove_indexes()?;
    cluster.broker.start()?;
    witness.obey("without indexes", &["same", "times"])?;
    cluster.replicate(binary, &mut witness)?;
    witness.obey("here", &["compact", "expire", "place 1", "note"])?;
    cluster.follower.stop()?;
    cluster.stop()?;

    cluster.start(kafka)?;
    witness.obey("at Apache Kafka again", &["same"])?;
    cluster.stop()?;
    cluster.start(binary)?;
    witness.obey("here again", &["same", "times", "raise", "share"])?;
    Ok(
        "read by Java, librdkafka, our client and a share group; recovered, copied, repaired, compacted, expired, given back",
    )
}

/// Waits for a line that a node logs behind so many bytes.
fn wait_for(node: &mut Node, logged: usize, line: &str) -> Result<()> {
    let deadline = Instant::now() + PATIENCE;
    while !said_since(node, logged)?.contains(line) {
        let is_hopeful = node.is_running() && Instant::now() < deadline;
        ensure!(is_hopeful, "{} lacks `{line}`", node.log().display());
        std::thread::sleep(Duration::from_millis(200));
    }
    Ok(())
}

impl Cluster {
    fn data(&self, node: &str) -> PathBuf {
        self.home.join(node).join("data")
    }

    /// What every node is told, under ZooKeeper too. A follower needs many fetches.
    fn settings(&self, node: &str, listener: &str) -> String {
        format!(
            "listeners={listener}\nlog.dirs={}\ninter.broker.listener.name=PLAINTEXT\n\
             listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT\n\
             offsets.topic.replication.factor=1\noffsets.topic.num.partitions=1\nlog.retention.ms=-1\n\
             share.coordinator.state.topic.replication.factor=1\nshare.coordinator.state.topic.min.isr=1\n\
             share.coordinator.state.topic.num.partitions=1\nreplica.fetch.max.bytes=300\n\
             log.retention.check.interval.ms=1000\nlog.cleaner.backoff.ms=500\n",
            self.data(node).display()
        )
    }

    fn format(&self, program: &Path, node: &Node) -> Result<()> {
        let meta = fs::read_to_string(self.data("broker").join("meta.properties"))?;
        let id = meta.lines().find_map(|line| line.strip_prefix("cluster.id="));
        let id = id.context("the broker names no cluster")?;
        let mut format = Command::new(program);
        format.args(["storage", "format", &format!("--cluster-id={id}"), "-c"]);
        format.arg(node.properties()).printed().map(drop)
    }

    /// Fills a broker on ZooKeeper, and takes the steps that Apache Kafka documents. It runs without ZooKeeper then.
    fn migrate(&mut self, kafka: &Path, witness: &mut Witness) -> Result<()> {
        let port = free_port()?.to_string();
        let mut server = Script::command("kafka");
        server.args(["run", "org.apache.zookeeper.server.ZooKeeperServerMain"]);
        let file = self.home.join("zookeeper.properties");
        let data = self.data("zookeeper").display().to_string();
        let text = format!(
            "clientPort={port}\nclientPortAddress=127.0.0.1\ndataDir={data}\nadmin.enableServer=false\n"
        );
        fs::write(&file, text)?;
        server.arg(file).env("KAFKA_VERSION", RELEASE);
        server.env("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC");
        let _server = Owned(
            server
                .stderr(output_file(&self.home.join("zookeeper.log"))?)
                .spawn()?,
        );

        let zookeeper =
            format!("zookeeper.connect=127.0.0.1:{port}\nzookeeper.connection.timeout.ms=120000\n");
        let migrating = format!("{zookeeper}zookeeper.metadata.migration.enable=true\n");
        let address = self.controller.bootstrap();
        let quorum = format!("controller.quorum.voters=9@{address}\ncontroller.listener.names=CONTROLLER\n");
        let controller = self.settings("controller", &format!("CONTROLLER://{address}"));
        let controller = format!("{controller}{quorum}process.roles=controller\nnode.id=9\n");
        let of_broker = |name, node: &Node| self.settings(name, &format!("PLAINTEXT://{}", node.bootstrap()));
        let (broker, follower) = (
            of_broker("broker", &self.broker),
            of_broker("follower", &self.follower),
        );

        let old = "broker.id=1\ninter.broker.protocol.version=2.8\nlog.message.format.version=0.10.2\n";
        fs::write(self.broker.properties(), format!("{broker}{zookeeper}{old}"))?;
        self.broker.launch()?;
        wait_for(&mut self.broker, 0, "[KafkaServer id=1] started")?;
        witness.obey("on ZooKeeper", &["age"])?;
        self.broker.stop()?;

        fs::write(self.controller.properties(), format!("{controller}{migrating}"))?;
        self.format(kafka, &self.controller)?;
        self.controller.start()?;
        fs::write(
            self.broker.properties(),
            format!("{broker}{migrating}{quorum}broker.id=1\n"),
        )?;
        self.broker.launch()?;
        wait_for(&mut self.controller, 0, "to DUAL_WRITE state")?;
        self.stop()?;

        fs::write(self.controller.properties(), format!("{controller}{AUTHORIZER}"))?;
        for (id, node, own) in [(1, &self.broker, broker), (2, &self.follower, follower)] {
            let text = format!("{own}{quorum}{AUTHORIZER}process.roles=broker\nnode.id={id}\n");
            fs::write(node.properties(), text)?;
        }
        self.start(kafka)
    }

    fn start(&mut self, program: &Path) -> Result<()> {
        for node in [&mut self.controller, &mut self.broker] {
            node.hand_to(program);
            node.start()?;
        }
        Ok(())
    }

    fn stop(&mut self) -> Result<()> {
        self.broker.stop()?;
        self.controller.stop().map(drop)
    }

    fn by_librdkafka(&self) -> Result<String> {
        let read = |topic: &&str| {
            let mut kcat = Command::new("kcat");
            kcat.args(["-b", self.broker.bootstrap(), "-X", "check.crcs=true"]);
            kcat.args(["-Ceq", "-f", "%t %o %k %s\n", "-t", topic]).printed()
        };
        let printed: String = MIXED.iter().map(read).collect::<Result<_>>()?;
        let count = printed.lines().count();
        ensure!(count == MIXED.len() * 120, "librdkafka reads {count} records");
        Ok(printed)
    }

    fn by_our_client(&self, binary: &Path) -> Result<String> {
        let read = |topic: &&str| {
            let mut consume = Command::new(binary);
            consume.args(["consume", topic, "-e", "-b", self.broker.bootstrap()]);
            let printed = consume.args(["--format", "%t %o %k %v\\n"]).printed()?;
            Ok(printed.replace(" null\n", " \n"))
        };
        MIXED.iter().map(read).collect()
    }

    /// Shows too that Apache Kafka has written what it was meant to.
    fn dump(&self, binary: &Path) -> Result<()> {
        let mixed = MIXED.iter().map(|topic| (*topic, 0..3, 120));
        for (topic, magics, records) in mixed.chain([("__consumer_offsets", 1..2, 1)]) {
            let file = format!("{topic}-0/00000000000000000000.log");
            let mut dump = Command::new(binary);
            dump.args(["log", "dump"]);
            let printed = dump.arg(self.data("broker").join(file)).printed()?;
            for magic in magics {
                let is_there = printed.contains(&format!("magic: {magic}"));
                ensure!(is_there, "`log dump` shows no format {magic} in {topic}");
            }
            let count = printed
                .lines()
                .filter(|line| line.starts_with("| offset:"))
                .count();
            ensure!(count == records, "`log dump` shows {count} records of {topic}");
        }
        Ok(())
    }

    fn folders(&self, node: &str) -> Result<Vec<PathBuf>> {
        let all = fs::read_dir(self.data(node))?.map(|entry| Ok(entry?.path()));
        let mut folders: Vec<PathBuf> = all.collect::<Result<_>>()?;
        folders.retain(|folder| folder.is_dir() && !folder.ends_with("__cluster_metadata-0"));
        folders.sort();
        Ok(folders)
    }

    fn remove_indexes(&self) -> Result<()> {
        for folder in self.folders("broker")? {
            let files = files_of(&folder, &["index", "timeindex", "snapshot"])?;
            files.iter().try_for_each(fs::remove_file)?;
        }
        Ok(())
    }

    /// The bytes of all partitions of a node, wherever its segments end.
    fn bytes(&self, node: &str) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        for folder in self.folders(node)? {
            for file in files_of(&folder, &["log"])? {
                bytes.extend(fs::read(file)?);
            }
        }
        Ok(bytes)
    }

    /// A new follower copies everything and leads. Then it is whom the first broker's damage is repaired from.
    fn replicate(&mut self, binary: &Path, witness: &mut Witness) -> Result<()> {
        self.format(binary, &self.follower)?;
        self.follower.hand_to(binary);
        self.follower.start()?;
        witness.obey("with a follower", &["place 2 1", "same", "times"])?;
        let whole = self.bytes("broker")?;
        ensure!(self.bytes("follower")? == whole, "the follower has other bytes");

        self.broker.stop()?;
        let segments = files_of(&self.data("broker").join("old-segments-0"), &["log"])?;
        let [first, second, ..] = segments.as_slice() else {
            anyhow::bail!("old-segments has one segment");
        };
        let mut content = fs::read(first)?;
        *content.get_mut(60).context("an empty segment")? ^= 1;
        fs::write(first, content)?;
        fs::File::options().write(true).open(second)?.set_len(100)?;
        self.broker.start()?;
        witness.obey("with damage", &["place 1 2", "same", "times"])?;
        ensure!(self.bytes("broker")? == whole, "the damage is not repaired");
        Ok(())
    }
}
