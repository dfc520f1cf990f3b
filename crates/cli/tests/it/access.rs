//! A node that is secured as docs/operations/security.md says, and the tools that decide who may do what there.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use crate::gracchus::{BINARY, Done, free_port, run, run_connected};

struct Secured {
    child: Child,
    server: String,
    folder: TempDir,
}

impl Secured {
    fn start() -> Secured {
        let (folder, port) = (tempfile::tempdir().unwrap(), free_port());
        let (nodes, controller, dir) = (port + 1, port + 2, folder.path().display());
        let settings = format!(
            "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@127.0.0.1:{controller}\n\
             listeners=CLIENTS://127.0.0.1:{port},NODES://127.0.0.1:{nodes},CONTROLLER://127.0.0.1:{controller}\n\
             listener.security.protocol.map=CLIENTS:PLAINTEXT,NODES:PLAINTEXT,CONTROLLER:PLAINTEXT\n\
             controller.listener.names=CONTROLLER\ninter.broker.listener.name=NODES\nlog.dirs={dir}/data\n\
             offsets.topic.replication.factor=1\noffsets.topic.num.partitions=1\ngroup.initial.rebalance.delay.ms=0\n\
             delegation.token.secret.key=a-key-that-is-good-for-this-test-alone\n"
        );
        let file = format!("{dir}/server.properties");
        std::fs::write(&file, settings).unwrap();
        run(&["storage", "format", "--secure", "-c", &file], "").ok();
        let child = Command::new(BINARY)
            .args(["server", &file])
            .stdout(Stdio::piped())
            .spawn();
        let mut node = Secured {
            child: child.unwrap(),
            server: format!("127.0.0.1:{port}"),
            folder,
        };
        let mut lines = BufReader::new(node.child.stdout.take().unwrap())
            .lines()
            .map_while(Result::ok);
        assert!(lines.any(|line| line.ends_with("Kafka Server started")));
        std::thread::spawn(move || lines.for_each(drop));
        std::fs::copy(node.path("secrets/admin.properties"), node.path("admin")).unwrap();
        node
    }

    fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    /// Writes the administrator's settings with one more line, which wins.
    fn settings(&self, name: &str, line: &str) {
        let admin = std::fs::read_to_string(self.path("admin")).unwrap();
        std::fs::write(self.path(name), format!("{admin}\n{line}\n")).unwrap();
    }

    fn login(&self, name: &str, user: &str, password: &str) {
        let module = "org.apache.kafka.common.security.scram.ScramLoginModule";
        self.settings(
            name,
            &format!("sasl.jaas.config={module} required username=\"{user}\" password=\"{password}\";"),
        );
    }

    /// Runs a command or a script with somebody's settings.
    fn run(&self, who: &str, line: &str, input: &str) -> Done {
        let file = self.path(who);
        let mut arguments: Vec<&str> = line.split(' ').collect();
        arguments.extend([
            "--bootstrap-server",
            self.server.as_str(),
            "--command-config",
            file.as_str(),
        ]);
        run_connected(&arguments, input)
    }

    fn admin(&self, line: &str) -> String {
        self.run("admin", line, "").ok()
    }

    /// Runs it once: it succeeds, and says so in these words.
    #[track_caller]
    fn does(&self, who: &str, line: &str, words: &str) {
        let done = self.run(who, line, "");
        assert!(done.code == 0 && done.err.contains(words), "{line}: {done:?}");
    }

    /// Runs it until it ends with a code and says these words: a change takes a moment to arrive.
    #[track_caller]
    fn until(&self, who: &str, line: &str, code: i32, words: &str) -> Done {
        testkit::Poll::new(PATIENCE.as_secs(), 100).retry(|| {
            let done = self.run(who, line, "");
            match done.code == code && (done.out.contains(words) || done.err.contains(words)) {
                true => Ok(done),
                false => Err(format!("{who}: {line}: {done:?}")),
            }
        })
    }
}

const PATIENCE: Duration = Duration::from_secs(60);

impl Drop for Secured {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn a_secured_node_serves_those_who_may_and_tells_the_others_why_not() {
    let node = Secured::start();
    node.admin("topic create orders");
    strangers_are_told_what_to_try(&node);
    users_come_with_a_password(&node);
    rules_decide(&node);
    tokens_stand_for_their_owner(&node);
    kafkas_scripts_print_their_lines(&node);
    assert!(
        node.run("admin", "user remove alice", "")
            .err
            .contains("--execute")
    );
    node.does("admin", "user remove alice --execute", "removed 1 user\n");
    node.until("alice", "topic list", 1, "authentication with");
}

fn strangers_are_told_what_to_try(node: &Secured) {
    node.settings("plain", "security.protocol=PLAINTEXT");
    node.until("plain", "topic list", 1, "the listener requires TLS");
    node.settings("nameless", "security.protocol=SSL");
    node.until("nameless", "topic list", 1, "sasl.mechanism to SCRAM-SHA-");
    node.login("guess", "admin", "sesame");
    let refused = node.until("guess", "topic list", 1, "authentication with");
    assert!(!refused.err.contains("sesame"), "{refused:?}");
}

fn users_come_with_a_password(node: &Secured) {
    let added: Value = serde_json::from_str(&node.admin("user add alice -o json")).unwrap();
    node.login("alice", "alice", added["password"].as_str().unwrap());
    node.until("alice", "topic list", 0, "");
    node.until("admin", "user add alice", 1, "already exists");
    let told = node
        .run("admin", "user set-password alice --password-file -", "other\n")
        .ok();
    assert!(!told.contains("other"), "{told}");
    node.until("alice", "topic list", 1, "authentication with");
    node.login("alice", "alice", "other");
    node.until(
        "alice",
        "user list",
        1,
        "not authorized: needs Describe on the cluster",
    );
}

fn rules_decide(node: &Secured) {
    node.until("alice", "produce orders -v one", 1, "TOPIC_AUTHORIZATION_FAILED");
    node.admin("acl add alice --producer --topic ord --prefix");
    node.until("alice", "produce orders -v one", 0, "");
    let read = "consume orders --from-beginning --until-end";
    node.until("alice", read, 1, "not authorized: needs Read on topic `orders`");
    node.admin("acl add alice --consumer --topic orders --group readers");
    node.until("alice", read, 0, "one");
    node.until(
        "alice",
        "consume orders --group others -n 1",
        1,
        "on group `others`",
    );
    node.admin("acl add alice --deny --operation read --topic *");
    node.until(
        "admin",
        "acl check alice --operation read --topic orders",
        1,
        "by DENY User:alice",
    );
    assert!(
        node.run("admin", "acl remove alice --deny", "")
            .err
            .contains("--execute")
    );
    assert!(node.admin("acl list --topic orders").contains("deny"));
    node.does("admin", "acl remove alice --deny --execute", "removed ");
    node.until(
        "admin",
        "acl check alice --operation read --topic orders",
        0,
        "allowed by",
    );
}

fn tokens_stand_for_their_owner(node: &Secured) {
    let made = node.run("alice", "token create --lifetime 2d -o json", "").ok();
    let made: Value = serde_json::from_str(&made).unwrap();
    let text = |name: &str| made[name].as_str().unwrap();
    let (id, password) = (text("token"), text("password"));
    node.settings("token", &format!("sasl.jaas.config={}", text("sasl.jaas.config")));
    node.until("token", "topic list", 0, "orders");
    assert!(
        !node
            .until("alice", "token list -o json", 0, id)
            .out
            .contains(password)
    );
    node.until("alice", "kafka-delegation-tokens --describe", 0, password);
    node.run("alice", &format!("token renew {id} --for 1h"), "").ok();
    node.does("alice", &format!("token expire {id} --execute"), "expired token ");
    node.until("token", "topic list", 1, "authentication with");
}

fn kafkas_scripts_print_their_lines(node: &Secured) {
    let rule = "--allow-principal User:bob --operation Read --topic t";
    let resource = "`ResourcePattern(resourceType=TOPIC, name=t, patternType=LITERAL)`";
    let entry = "\t(principal=User:bob, host=*, operation=READ, permissionType=ALLOW)\n\n";
    assert_eq!(
        node.admin(&format!("kafka-acls --add {rule}")),
        format!("Adding ACLs for resource {resource}: \n {entry}")
    );
    let listed = format!("Current ACLs for resource {resource}:\n{entry}");
    node.until("admin", "kafka-acls --list --topic t", 0, &listed);
    assert_eq!(node.admin(&format!("kafka-acls --remove --force {rule}")), "");
    node.until("admin", "acl check bob --operation read --topic t", 1, "denied");
    node.until("alice", "kafka-acls --list", 1, "ClusterAuthorizationException");
    node.admin("kafka-configs --user bob --alter --add-config SCRAM-SHA-256=[iterations=8192,password=p]");
    let described = "SCRAM credential configs for user-principal 'bob' are SCRAM-SHA-256=iterations=8192\n";
    node.until("admin", "kafka-configs --user bob --describe", 0, described);
}
