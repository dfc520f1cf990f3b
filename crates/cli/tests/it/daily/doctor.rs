//! `doctor` on faults that are really there.

use serde_json::Value;

use super::Shell;
use crate::gracchus::{Dev, free_port};

/// The details of one check's findings.
fn found(report: &Value, check: &str) -> String {
    let findings = report["findings"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|it| it["check"] == check);
    findings.map(|it| it["details"].to_string()).collect()
}

pub(super) fn scenario(shell: &Shell) {
    shell.create("hot", "-p 3 -r 3 -c min.insync.replicas=3");
    shell.ok("seq 2000 | gracchus produce hot -p 1 --transaction");
    shell.ok("gracchus group reset-offsets stuck --topic hot:1 --to-offset 5 --execute");
    // Only the transaction's marker is left for this one.
    shell.ok("gracchus group reset-offsets finished --topic hot:1 --to-offset 2000 --execute");
    let _members = ["stuck", "finished"].map(|group| {
        let member = shell.spawn(&format!(
            "gracchus consume hot -g {group} -X enable.auto.commit=false"
        ));
        shell.eventually(&format!("gracchus group describe {group} -o json"), "\"hot-1\"");
        member
    });
    let report: Value = serde_json::from_str(
        &shell
            .says(
                "gracchus doctor --observe 1s --bundle bundle -o json",
                3,
                "wrote bundle",
            )
            .out,
    )
    .unwrap();
    shell.says("gracchus group describe finished --time-lag", 0, "time lag: 0s");
    shell.says(
        "gracchus group list --time-lag -o json",
        0,
        "\"lag\":1996,\"lag_ms\":",
    );
    let stuck = found(&report, "stuck-groups");
    assert!(
        stuck.contains("stuck: hot-1 at offset 5") && !stuck.contains("finished"),
        "{report}"
    );
    assert!(
        found(&report, "small-partition-skew").contains("hot-1 has 100 % of the records"),
        "{report}"
    );
    assert!(
        found(&report, "min-isr-high").contains("hot: min.insync.replicas=3"),
        "{report}"
    );
    assert_eq!(
        found(&report, "advertised-listeners") + &found(&report, "health"),
        ""
    );
    let bundle = shell.ok("cat bundle");
    assert!(
        serde_json::from_str::<Value>(&bundle).unwrap()["state"]["log_dirs"][2]["total_bytes"].as_i64()
            > Some(0)
    );
    assert!(bundle.contains("log.dirs") && !bundle.contains("password=") && !bundle.contains("PRIVATE KEY"));
}

/// Metadata still names the first broker as controller, since no controller can fence it.
pub(super) fn lost_majority(shell: &Shell) {
    let cluster: Value = serde_json::from_str(&shell.ok("gracchus cluster info -o json")).unwrap();
    shell.ok(&format!(
        "kill -KILL {} {}",
        shell.nodes[0].0.id(),
        shell.nodes[1].0.id()
    ));
    shell.eventually(&format!("gracchus doctor -b {} | grep -o -e 'No active controller' -e advertised -e 'not checked' | xargs", cluster["brokers"][2]["address"]), "No active controller not checked");
}

/// The paused node is the first bootstrap server, and queries for it wait at the others.
pub(super) fn paused_controller(shell: &Shell) {
    let json = |line: &str| {
        serde_json::from_str::<Value>(&shell.run(&format!("gracchus {line} -o json")).out).unwrap()
    };
    let (id, cluster) = (
        json("quorum describe")["leader"].as_u64().unwrap() as usize,
        json("cluster info"),
    );
    let servers = [id - 1, id % 3]
        .map(|index| cluster["brokers"][index]["address"].as_str().unwrap())
        .join(",");
    shell.ok(&format!("kill -STOP {}", shell.nodes[id - 1].0.id()));
    let health = json(&format!("cluster health -b {servers}"));
    let blamed = ["fenced_brokers", "silent_brokers"]
        .map(|it| health[it].as_array().unwrap().clone())
        .concat();
    assert_eq!(blamed, [id], "{health}");
    shell.eventually(
        &format!("gracchus doctor -b {servers}"),
        &format!("ERROR  1 of 3 brokers offline (id {id})"),
    );
}

#[test]
fn an_unreachable_listener_is_named_and_the_bundle_has_no_secret() {
    let (port, shell) = (free_port(), Shell::of(""));
    let settings = format!(
        "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\nlog.dirs=data\n\
         listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:0\nadvertised.listeners=PLAINTEXT://127.0.0.1:{}\n",
        port + 1
    );
    shell.write("node", settings);
    shell.ok("gracchus storage format --standalone -c node -t doctor");
    let _node = shell.spawn("gracchus server node > log");
    shell.eventually("cat log", "Kafka Server started");
    let done = shell.says(
        &format!("gracchus doctor -b 127.0.0.1:{port}"),
        3,
        &format!("broker 1 advertises 127.0.0.1:{}: ", port + 1),
    );
    assert!(
        done.out.contains("advertised.listeners") && done.out.contains("1 error"),
        "{done:?}"
    );

    let url = "sasl.oauthbearer.token.endpoint.url=https://ann:hunter2@127.0.0.1/token";
    let dev = Dev::start_with(&["--override", "ssl.key.password=hunter2", "--override", url]);
    let bundle = Shell::of_dev(&dev)
        .ok("gracchus doctor -X sasl.password=hunter2 --bundle || true; cat gracchus-bundle-*.json");
    assert!(
        bundle.contains("token.endpoint.url") && !bundle.contains("hunter2"),
        "{bundle}"
    );
}

#[test]
fn a_low_limit_on_open_files_is_a_warning() {
    let dev = Dev::start_with_descriptors(1024);
    Shell::of_dev(&dev).says("gracchus doctor --strict", 3, " of 1024 open");
}
