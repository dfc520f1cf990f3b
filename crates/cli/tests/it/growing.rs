//! One node grows to three with one command each, and partitions are moved among them by the tools and by Kafka's scripts.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::gracchus::{BINARY, Done, begin, free_port, run_connected, terminate};

/// `gracchus server`, until it is dropped.
pub(crate) struct Node(pub(crate) Child);

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Where the nodes are.
pub(crate) struct Site {
    folder: TempDir,
    port: u16,
}

#[track_caller]
pub(crate) fn until(holds: impl Fn() -> bool) {
    testkit::Poll::new(180, 200).until("the condition never held", holds);
}

impl Site {
    pub(crate) fn new() -> Site {
        Site {
            folder: tempfile::tempdir().unwrap(),
            port: free_port(),
        }
    }

    pub(crate) fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    pub(crate) fn server(&self) -> String {
        format!("localhost:{}", self.port)
    }

    /// Starts the node that is to get this id, and waits until it serves.
    fn start(&self, id: u16, more: &str) -> Node {
        self.start_with(id, more, &[])
    }

    pub(crate) fn start_with(&self, id: u16, more: &str, variables: &[(&str, &str)]) -> Node {
        let (dir, log) = (self.path(&id.to_string()), self.path(&format!("{id}.log")));
        let out = File::create(&log).unwrap();
        let mut command = Command::new(BINARY);
        command
            .args(["server", "-d", &dir, "--port", &(self.port + id - 1).to_string()])
            .args(more.split_whitespace())
            .env_remove("GRACCHUS_COMMAND_CONFIG")
            .envs(variables.iter().copied())
            .stderr(out.try_clone().unwrap())
            .stdout(out);
        let mut node = Node(command.spawn().unwrap());
        let (deadline, said) = (Instant::now() + Duration::from_secs(180), || {
            fs::read_to_string(&log).unwrap()
        });
        while !said().contains(&format!("nodeId={id}] Kafka Server started")) {
            assert!(
                Instant::now() < deadline && node.0.try_wait().unwrap().is_none(),
                "{}",
                said()
            );
            std::thread::sleep(Duration::from_millis(100));
        }
        node
    }

    /// Compiles C source for `LD_PRELOAD`, and returns the path of the library.
    pub(crate) fn compile_library(&self, source: &str) -> String {
        let (input, library) = (self.path("preload.c"), self.path("preload.so"));
        fs::write(&input, source).unwrap();
        let compiled = Command::new("cc")
            .args(["-shared", "-fPIC", "-o", &library, &input])
            .status();
        assert!(compiled.unwrap().success());
        library
    }

    /// Runs a command, or a script.
    pub(crate) fn run(&self, line: &str) -> Done {
        let line = format!("{line} --bootstrap-server {}", self.server());
        run_connected(&line.split(' ').collect::<Vec<_>>(), "one\ntwo\nthree\n")
    }

    fn shows(&self, line: &str, words: &str) -> bool {
        self.run(line).out.contains(words)
    }
}

#[test]
fn one_node_grows_to_three_and_its_partitions_move_among_them() {
    let site = Site::new();
    let _first = site.start(1, "");
    site.run("topic create t --partitions 3").ok();
    site.run("produce t -p 0").ok();
    let join = format!("--join {}", site.server());
    let from_afar = run_connected(
        &[
            "server",
            "-d",
            &site.path("far"),
            "--join",
            &site.server(),
            "--host",
            "far",
        ],
        "",
    );
    assert!(from_afar.err.contains("--host NAME"), "{from_afar:?}");
    assert!(!site.folder.path().join("far").exists());

    let disks = format!("--override log.dirs={},{}", site.path("2"), site.path("more"));
    let _second = site.start(2, &format!("{join} --voter {disks}"));
    let third = site.start(3, &format!("{join} --voter"));
    until(|| {
        site.run("quorum describe -o json")
            .out
            .matches("\"voter\"")
            .count()
            == 2
    });
    until(|| site.shows("cluster health", "healthy: 3 brokers"));
    // Each command may ask another broker, which may not have heard yet what the one before has told.
    until(|| site.shows("cluster health", "--all --min-replication-factor 3"));
    let raise = "partition move --all --min-replication-factor 3";
    until(|| site.shows(&format!("{raise} --dry-run"), "3 partitions would be reassigned"));
    assert!(site.run(raise).ok().starts_with("reassigned 3 partitions"));
    until(|| site.run("cluster health").out == "healthy: 3 brokers, 3 partitions\n");
    until(|| site.run(raise).out == "all partitions have the requested assignment\n");
    let same = "replicas match in 3 of 3 partitions (3 offsets compared)\n";
    until(|| site.run("partition verify t").out == same);
    directories_change_and_mistakes_are_refused(&site);
    scripts_move_and_compare(&site);

    terminate(&third.0);
    until(|| site.shows("cluster health", "brokers offline (id 3)"));
    drop(third);
    a_move_that_cannot_end_says_why_and_is_cancelled(&site);
    // The same command again, of a node that asks nobody any more.
    let _third = site.start(3, "--join localhost:1 --voter");
    site.run("partition move t:0 --to 3 -r 1").ok();
    until(|| site.run("consume t --from-beginning --until-end").out == "one\ntwo\nthree\n");
}

#[test]
fn the_log_records_a_failover_and_tells_a_crash_from_a_shutdown() {
    let site = Site::new();
    let logs = |line: &str| fs::read_to_string(site.path("1.log")).unwrap().contains(line);
    let (_first, join) = (site.start(1, ""), format!("--join {}", site.server()));
    let second = site.start(2, &join);
    site.run("kafka-topics --create --topic t --replica-assignment 2:1,2:1")
        .ok();
    site.run("kafka-topics --create --topic u --replica-assignment 2")
        .ok();
    drop(second);
    until(|| logs("WARN fencing broker 2: it closed its connections and refuses new ones"));
    until(|| logs("t-0: leader 2 -> 1, leader epoch 1, ISR [2, 1] -> [1]"));
    until(|| logs("3 leader changes, 3 under-replicated, 1 offline"));
    let second = site.start(2, &join);
    until(|| logs("ISR [1] -> [1, 2]") && logs("u-0: leader none -> 2"));
    terminate(&second.0);
    until(|| logs("INFO broker 2 fenced in a controlled shutdown"));
}

fn directories_change_and_mistakes_are_refused(site: &Site) {
    for dir in ["more", "2"] {
        site.run(&format!("partition move t --log-dir 2:{}", site.path(dir)))
            .ok();
        assert!(site.folder.path().join(dir).join("t-0").exists());
    }
    for (wrong, words) in [
        ("t --to 1,9", "broker 9 does not exist"),
        ("t --to 1,2", "--replication-factor"),
        ("t:7 --to 1", "partition t-7 does not exist"),
        ("t --log-dir 1:/nowhere", "no log directory /nowhere"),
    ] {
        let refused = site.run(&format!("partition move {wrong}"));
        assert!(refused.code == 1 && refused.err.contains(words), "{refused:?}");
    }
}

/// Leaves partition 0 on brokers 2 and 1.
fn scripts_move_and_compare(site: &Site) {
    let file = site.path("plan.json");
    let script = |rest: &str| site.run(&format!("kafka-reassign-partitions {rest}"));
    fs::write(&file, r#"{"topics":[{"topic":"t"}]}"#).unwrap();
    let proposed = script(&format!(
        "--generate --broker-list 1,2,3 --topics-to-move-json-file {file}"
    ))
    .ok();
    assert!(
        proposed.contains("\n\nProposed partition reassignment configuration\n{\"version\":1,"),
        "{proposed}"
    );
    fs::write(
        &file,
        r#"{"partitions":[{"topic":"t","partition":0,"replicas":[2,1]}]}"#,
    )
    .unwrap();
    let with_file = |rest: &str| script(&format!("{rest} --reassignment-json-file {file}"));
    let refused = with_file("--execute --disallow-replication-factor-change");
    assert!(
        refused.code == 1 && refused.out.contains("Error reassigning partition(s):\nt-0: "),
        "{refused:?}"
    );
    let begun = with_file("--execute --throttle 1000000").ok();
    assert!(
        begun.ends_with("1000000 B/s\nSuccessfully started partition reassignment for t-0\n"),
        "{begun}"
    );
    until(|| {
        site.shows(
            "topic describe t",
            "leader.replication.throttled.replicas=0:1,0:2,0:3",
        )
    });
    until(|| {
        with_file("--verify")
            .out
            .contains("t-0 is completed.\n\nClearing broker-level throttles")
    });
    until(|| !site.shows("topic describe t", "throttled"));
    assert_eq!(script("--list").ok(), "No partition reassignments found.\n");

    let server = site.server();
    let mut comparing = Node(begin(&[
        "kafka-replica-verification",
        "--broker-list",
        &server,
        "--time",
        "-2",
        "--report-interval-ms",
        "100",
    ]));
    let lines = BufReader::new(comparing.0.stdout.take().unwrap()).lines();
    let mut lines = lines.map(Result::unwrap).take(200);
    assert!(
        lines
            .next()
            .unwrap()
            .ends_with(": verification process is started")
    );
    assert!(
        lines.any(|line| line.ends_with("max lag is 0 for partition t-0 at offset 3 among 3 partitions"))
    );
}

/// While broker 3 is away.
fn a_move_that_cannot_end_says_why_and_is_cancelled(site: &Site) {
    let server = site.server();
    let mut waiting = Node(begin(&["partition", "move", "t:0", "--to", "2,3", "-b", &server]));
    let mut said = BufReader::new(waiting.0.stderr.take().unwrap())
        .lines()
        .map(Result::unwrap)
        .take(40);
    assert!(said.any(|line| line.starts_with("t-0 is blocked: broker 3 is offline")));
    terminate(&waiting.0);
    assert!(said.any(|line| line.starts_with("the reassignments continue")));
    assert_eq!(waiting.0.wait().unwrap().code(), Some(143));
    for (line, words) in [
        ("partition moves", "broker 3 is offline"),
        ("topic describe t", "ADDING   REMOVING"),
        (
            "kafka-topics --describe",
            "\tAdding Replicas: 3\tRemoving Replicas: 1\t",
        ),
        ("kafka-reassign-partitions --list", ". adding: 3. removing: 1.\n"),
    ] {
        until(|| site.shows(line, words));
    }
    assert_eq!(
        site.run("partition move --all --cancel").ok(),
        "cancelled the reassignment of t-0\n"
    );
    assert_eq!(
        site.run("partition moves --wait").ok(),
        "no reassignments in progress\n"
    );
    assert_eq!(
        site.run("partition verify t:1").code,
        3,
        "one of its copies is away"
    );
}
