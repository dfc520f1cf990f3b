//! Schemas, files, `apply`, `doctor` and profiles, typed into a shell. The same scenarios run on three nodes, with and without security,
//! and on any other cluster.

mod apply;
mod doctor;
mod encoding;
mod profiles;
mod records;

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::gracchus::{BINARY, Dev, Done, free_port};
use crate::growing::Node;

/// A working directory whose commands go to the cluster in its file `client`.
struct Shell {
    nodes: Vec<Node>,
    directory: TempDir,
}

impl Shell {
    fn of(client: &str) -> Shell {
        let shell = Shell {
            nodes: Vec::new(),
            directory: tempfile::tempdir().unwrap(),
        };
        shell.write("client", client);
        shell
    }

    fn of_dev(dev: &Dev) -> Shell {
        Shell::of(&format!("bootstrap.servers={}\n", dev.server))
    }

    /// Only the last node serves the registry, at `scheme`; with `https` the cluster is secured.
    fn on_three_nodes(scheme: &str) -> Shell {
        let port = free_port();
        let mut shell = Shell::of(&format!("bootstrap.servers=127.0.0.1:{}\n", port + 1));
        let voters = [1, 2, 3]
            .map(|id| format!("{id}@127.0.0.1:{}", port + 100 + id))
            .join(",");
        let (security, flag) = match scheme {
            "https" => ("", "--secure"),
            _ => (
                "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS\n",
                "",
            ),
        };
        for id in 1..=3 {
            let (own, controller, inside) = (port + id, port + 100 + id, port + 200 + id);
            let settings = format!(
                "process.roles=broker,controller\nnode.id={id}\ncontroller.quorum.voters={voters}\n\
                 listeners=PLAINTEXT://127.0.0.1:{own},CONTROLLER://127.0.0.1:{controller},INSIDE://127.0.0.1:{inside}\n\
                 listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT\n\
                 controller.listener.names=CONTROLLER\ninter.broker.listener.name=INSIDE\nlog.dirs=data-{id}\n\
                 offsets.topic.num.partitions=3\ntransaction.state.log.num.partitions=3\n\
                 group.initial.rebalance.delay.ms=0\nbroker.heartbeat.interval.ms=200\n{security}"
            );
            shell.write(&format!("node-{id}"), settings);
            shell.ok(&format!(
                "gracchus storage format {flag} -c node-{id} -t ZGFpbHktd29yay10ZXN0MQ"
            ));
        }
        shell.ok(&format!(
            "echo schema.registry.listener={scheme}://127.0.0.1:{port} >> node-3"
        ));
        shell.ok("[ ! -d secrets ] || grep -v ^bootstrap secrets/admin.properties >> client");
        shell.nodes = (1..=3)
            .map(|id| shell.spawn(&format!("gracchus server node-{id} > log-{id} 2>&1")))
            .collect();
        shell.eventually(
            "cat log-? | grep -c -e 'Kafka Server started' -e 'schema registry: '",
            "4",
        );
        shell.eventually("gracchus cluster health", "healthy: 3 brokers");
        shell
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.directory.path().join(name), content).unwrap();
    }

    fn command(&self, line: &str) -> Command {
        let path = format!(
            "{}:{}",
            Path::new(BINARY).parent().unwrap().display(),
            std::env::var("PATH").unwrap()
        );
        let mut command = Command::new("bash");
        command
            .args(["-eo", "pipefail", "-c", line])
            .current_dir(&self.directory)
            .stdin(File::open("/dev/null").unwrap());
        command
            .env("PATH", path)
            .env("GRACCHUS_COMMAND_CONFIG", "client")
            .env("GRACCHUS_PROFILE_DIR", "profiles");
        command
            .env_remove("GRACCHUS_BOOTSTRAP_SERVER")
            .env_remove("GRACCHUS_PROFILE");
        command
    }

    fn spawn(&self, line: &str) -> Node {
        Node(
            self.command(&format!("exec {line}"))
                .stdout(Stdio::null())
                .spawn()
                .unwrap(),
        )
    }

    fn run(&self, line: &str) -> Done {
        Done::of(self.command(line).output().unwrap())
    }

    #[track_caller]
    fn ok(&self, line: &str) -> String {
        self.says(line, 0, "").out
    }

    /// The words may be in either output.
    #[track_caller]
    fn says(&self, line: &str, code: i32, words: &str) -> Done {
        let done = self.run(line);
        assert!(
            done.code == code && (done.out.contains(words) || done.err.contains(words)),
            "{line}\nexpected {code}, {words}\n{done:?}"
        );
        done
    }

    /// For what a broker learns from the metadata log a moment later.
    #[track_caller]
    fn eventually(&self, line: &str, words: &str) {
        let deadline = Instant::now() + Duration::from_secs(90);
        while let Some(done) = Some(self.run(line)).filter(|it| !it.out.contains(words)) {
            assert!(Instant::now() < deadline, "{line}\nexpected {words}\n{done:?}");
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    fn create(&self, topic: &str, flags: &str) {
        self.ok(&format!("gracchus topic create --topic {topic} {flags}"));
        self.eventually(&format!("gracchus topic describe {topic}"), topic);
    }

    fn run_scenarios(&self) {
        records::scenario(self);
        doctor::scenario(self);
        apply::scenario(self);
    }
}

#[test]
fn the_scenarios_pass_on_three_nodes() {
    let shell = Shell::on_three_nodes("http");
    shell.run_scenarios();
    doctor::paused_controller(&shell);
}

#[test]
fn the_scenarios_pass_on_three_secured_nodes() {
    let shell = Shell::on_three_nodes("https");
    shell.run_scenarios();
    apply::as_an_ordinary_user(&shell);
    doctor::lost_majority(&shell);
}

#[test]
#[ignore = "needs an empty cluster of three brokers with an authorizer, such as Apache Kafka's, at DAILY_BOOTSTRAP"]
fn the_scenarios_pass_on_another_cluster() {
    let (servers, url) = (
        std::env::var("DAILY_BOOTSTRAP").unwrap(),
        format!("http://127.0.0.1:{}", free_port()),
    );
    let shell = Shell::of(&format!("bootstrap.servers={servers}\n"));
    assert!(
        shell.ok("gracchus topic list").starts_with("no topics"),
        "the scenarios prune the cluster"
    );
    shell.says("gracchus schema list", 1, "specify one with --registry");
    let _registry = shell.spawn(&format!("gracchus console --listen {url}"));
    shell.ok(&format!("echo schema.registry.url={url} >> client"));
    shell.eventually("gracchus schema list", "no subjects");
    shell.run_scenarios();
}
