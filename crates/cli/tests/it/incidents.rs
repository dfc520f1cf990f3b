//! The logs of three nodes, at the default level, show what happened in an incident, when, and to which partitions.

use std::fs;
use std::io::Write as _;

use serde_json::{Value, json};

use crate::gracchus::{begin, terminate};
use crate::growing::{Node, Site, until};

/// Makes `fsync` and `fdatasync` block while the file named by `HANG` exists.
const HANGING_DISK: &str = r#"
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>
static void hang(void) { while (access(getenv("HANG"), F_OK) == 0) usleep(50000); }
int fsync(int fd) { hang(); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { hang(); return syscall(SYS_fdatasync, fd); }
"#;

const JSON: (&str, &str) = ("GRACCHUS_LOG_FORMAT", "json");
const OVERRIDES: &str = "--override transaction.abort.timed.out.transaction.cleanup.interval.ms=500 \
                         --override group.initial.rebalance.delay.ms=0";

impl Site {
    /// Starts node 1, the controller, or a broker that joins it.
    fn start_logging(&self, id: u16, variables: &[(&str, &str)]) -> Node {
        let more = match id {
            1 => OVERRIDES.to_owned(),
            _ => format!("{OVERRIDES} --join {}", self.server()),
        };
        self.start_with(id, &more, &[variables, &[JSON]].concat())
    }

    /// The lines of these nodes that have all these fields, and this text in their message.
    fn lines(&self, nodes: &[u16], fields: &Value, text: &str) -> Vec<Value> {
        let logs = nodes.iter().map(|id| self.path(&format!("{id}.log")));
        let logs: String = logs.map(|log| fs::read_to_string(log).unwrap() + "\n").collect();
        let lines = logs
            .lines()
            .filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let has_fields = |line: &Value| {
            fields
                .as_object()
                .unwrap()
                .iter()
                .all(|(name, it)| line[name] == *it)
        };
        let has_text = |line: &Value| line["message"].as_str().unwrap().contains(text);
        lines.filter(|line| has_fields(line) && has_text(line)).collect()
    }

    /// Waits for such a line, and returns the timestamp of the last one.
    #[track_caller]
    fn logs(&self, nodes: &[u16], fields: &Value, text: &str) -> String {
        until(|| !self.lines(nodes, fields, text).is_empty());
        let last = self.lines(nodes, fields, text).pop().unwrap();
        last["timestamp"].as_str().unwrap().to_owned()
    }

    fn spawn(&self, line: &str) -> Node {
        let line = format!("{line} --bootstrap-server {}", self.server());
        Node(begin(&line.split(' ').collect::<Vec<_>>()))
    }
}

#[test]
fn the_logs_show_a_hung_disk_a_kill_and_a_rebalance_storm() {
    let site = Site::new();
    let (library, hang) = (site.compile_library(HANGING_DISK), site.path("hang"));

    let _first = site.start_logging(1, &[]);
    let second = site.start_logging(2, &[]);
    let _third = site.start_logging(3, &[("LD_PRELOAD", &library), ("HANG", &hang)]);
    for id in 1..=3 {
        let elected = json!({"event": "controller_elected", "leader": 1});
        site.logs(&[id], &elected, "node 1 is the quorum leader (epoch ");
        let registered = json!({"event": "broker_registered", "broker": 3});
        site.logs(&[id], &registered, "broker 3 registered: broker epoch ");
    }
    a_disk_hangs(&site, &hang);
    let _second = a_broker_is_killed(&site, second);
    a_partition_is_reassigned(&site);
    members_come_and_go(&site);
    a_transaction_times_out(&site);
}

fn a_disk_hangs(site: &Site, hang: &str) {
    site.run("kafka-topics --create --topic h --replica-assignment 3:1")
        .ok();
    site.run("produce h").ok();
    fs::write(hang, "").unwrap();
    let fields = json!({"level": "ERROR", "event": "log_dir_hung", "timeout_ms": 10_000});
    site.logs(&[3], &fields, "affects 1 partition (h-0)");
    for id in [1, 2] {
        let fenced = json!({"level": "WARN", "event": "broker_fenced", "broker": 3});
        site.logs(&[id], &fenced, "broker 3 fenced without a controlled shutdown");
        let moved = json!({"topic": "h", "partition": 0, "old_leader": 3, "leader": 1, "leader_epoch": 1});
        site.logs(
            &[id],
            &moved,
            "h-0: leader 3 -> 1, leader epoch 1, ISR [3, 1] -> [1]",
        );
    }
    fs::remove_file(hang).unwrap();
    site.logs(
        &[3],
        &json!({"event": "log_dir_responsive"}),
        "serving clients again",
    );
    site.logs(
        &[1],
        &json!({"topic": "h"}),
        "h-0: leader 1, leader epoch 1, ISR [1] -> [1, 3]",
    );
}

fn a_broker_is_killed(site: &Site, second: Node) -> Node {
    let assignment = vec!["2:1:3"; 60].join(",");
    site.run(&format!(
        "kafka-topics --create --topic t --replica-assignment {assignment}"
    ))
    .ok();
    site.run("produce t -p 0").ok();
    drop(second);
    let fields = json!({"level": "WARN", "event": "broker_died", "broker": 2});
    let text = "fencing broker 2: it closed its connections and refuses new ones (fast.failover.enable)";
    let fenced_at = site.logs(&[1], &fields, text);
    for id in [1, 3] {
        let text = "60 partitions changed: 60 leader changes, 60 under-replicated, 0 offline";
        let moved_at = site.logs(
            &[id],
            &json!({"event": "partitions_changed", "leaders": 60}),
            text,
        );
        assert!(fenced_at <= moved_at);
        let fields = json!({"event": "partition_changed", "topic": "t", "old_leader": 2});
        let lines = site.lines(
            &[id],
            &fields,
            ": leader 2 -> 1, leader epoch 1, ISR [2, 1, 3] -> [1, 3]",
        );
        let partitions = lines.iter().map(|line| line["partition"].as_i64().unwrap());
        assert!(partitions.eq(0..50), "{lines:?}");
        let rest =
            json!({"event": "partitions_summary", "partition_list": "t-50,51,52,53,54,55,56,57,58,59"});
        site.logs(
            &[id],
            &rest,
            "10 more partitions: leader 2 -> 1, [2] left the ISR",
        );
    }
    let second = site.start_logging(2, &[]);
    let recovered = json!({"event": "logs_recovered", "partitions": 60});
    site.logs(&[2], &recovered, "unclean shutdown: recovered 60 partitions in ");
    site.logs(&[1], &json!({"topic": "t"}), "ISR [1, 3] -> [1, 2, 3]");
    second
}

fn a_partition_is_reassigned(site: &Site) {
    site.run("partition move h:0 --to 1,2").ok();
    let step = |step: &str| json!({"event": "reassignment", "topic": "h", "step": step});
    site.logs(
        &[1],
        &step("started"),
        "h-0: reassignment started, replicas [3, 1] -> [1, 2]",
    );
    site.logs(&[1], &step("completed"), "-> [1, 2]");
    site.logs(
        &[3],
        &json!({"event": "replica_deleted", "topic": "h"}),
        "h-0 was reassigned",
    );
}

fn members_come_and_go(site: &Site) {
    let all = [1, 2, 3];
    for (group, settings) in [
        (
            "classic",
            "-X session.timeout.ms=6000 -X heartbeat.interval.ms=100",
        ),
        ("consumer", "-X group.protocol=consumer"),
    ] {
        let started = json!({"event": "rebalance_started", "group": group});
        let mut members = Vec::new();
        for index in 0..4 {
            members.push(site.spawn(&format!("consume h -g {group} -X client.id=c{index} {settings}")));
            let joined = format!("joined (client.id \"c{index}\", host ");
            let joined_at = site.logs(&all, &started, &joined);
            // A member that joins during a rebalance starts no other.
            let stable = json!({"event": "group_stable", "group": group});
            until(|| group == "consumer" || site.logs(&all, &stable, "state is Stable") >= joined_at);
        }
        terminate(&members[3].0);
        site.logs(&all, &started, "\" left");
    }
    // The other members were killed.
    let expired = json!({"level": "WARN", "event": "member_expired", "group": "classic"});
    until(|| site.lines(&all, &expired, "\" expired: ").len() >= 3);
    site.logs(&all, &expired, "no heartbeat within the session timeout");
    site.logs(
        &all,
        &json!({"event": "group_empty", "group": "classic"}),
        "state is Empty",
    );
}

fn a_transaction_times_out(site: &Site) {
    let mut producer = site.spawn("produce h -X transactional.id=slow -X transaction.timeout.ms=1000");
    producer.0.stdin.as_mut().unwrap().write_all(b"one\n").unwrap();
    let fields = json!({"level": "WARN", "event": "transaction_timed_out", "transactional_id": "slow"});
    site.logs(&[1, 2, 3], &fields, "exceeded transaction.timeout.ms");
}
