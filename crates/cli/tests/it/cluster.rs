//! `gracchus cluster up`, and what another terminal does to its nodes.

use std::io::{BufRead as _, BufReader};
use std::process::Child;

use tempfile::TempDir;

use crate::gracchus::{Done, begin, free_port, run, run_connected, terminate};

/// A cluster, until it is dropped.
pub(crate) struct Cluster {
    up: Child,
    folder: TempDir,
    pub(crate) servers: String,
}

impl Cluster {
    pub(crate) fn start(folder: TempDir, arguments: &[&str]) -> Cluster {
        let dir = folder.path().to_str().unwrap();
        let mut up = begin(&[&["cluster", "up", "-d", dir][..], arguments].concat());
        let mut servers = String::new();
        let mut out = BufReader::new(up.stdout.take().unwrap());
        out.read_line(&mut servers).unwrap();
        Cluster {
            up,
            folder,
            servers: servers.trim().to_owned(),
        }
    }

    pub(crate) fn tell(&self, arguments: &[&str]) -> String {
        let dir = self.folder.path().to_str().unwrap();
        run_connected(&[&["cluster"][..], arguments, &["-d", dir]].concat(), "").ok()
    }

    /// Ctrl-C; the exit code, what it said, and the folder.
    fn stop(mut self) -> (Option<i32>, String, TempDir) {
        terminate(&self.up);
        // First: it does not end while the warnings of its nodes fill the pipe.
        let mut said = String::new();
        std::io::Read::read_to_string(&mut self.up.stderr.take().unwrap(), &mut said).unwrap();
        let status = self.up.wait().unwrap();
        let folder = std::mem::replace(&mut self.folder, tempfile::tempdir().unwrap());
        (status.code(), said, folder)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // Its nodes live without it.
        let dir = self.folder.path().to_str().unwrap();
        for id in ["1", "2", "3"] {
            run(&["cluster", "kill", id, "-d", dir], "");
        }
        let _ = self.up.kill();
        let _ = self.up.wait();
    }
}

#[test]
fn a_cluster_goes_on_with_its_data_whatever_was_done_to_its_nodes() {
    let port = free_port().to_string();
    let cluster = Cluster::start(tempfile::tempdir().unwrap(), &["1", "--port", &port]);
    assert_eq!(cluster.servers, format!("localhost:{port}"));
    let servers = cluster.servers.clone();
    let on = |arguments: &[&str]| run(&[arguments, &["-b", &servers]].concat(), "");
    on(&["topic", "create", "kept"]).ok();
    // It waits only some seconds for the controller.
    let is_well = |done: Done| done.code == 0 && done.out == "healthy: 1 broker, 1 partition\n";
    assert!((0..20).any(|_| is_well(on(&["cluster", "health"]))));
    assert!(on(&["cluster", "info"]).ok().contains(&servers));

    assert_eq!(cluster.tell(&["kill", "1"]), "killed node 1\n");
    assert_eq!(cluster.tell(&["stop"]), "node 1 was not running\n");
    assert!(cluster.tell(&["start", "1"]).starts_with("started node 1 (log: "));
    // On a busy machine a start takes longer than a tool waits.
    assert!((0..20).any(|_| on(&["topic", "list"]).out.contains("kept")));

    let (code, said, folder) = cluster.stop();
    assert_eq!(code, Some(0), "{said}");
    for words in [
        "node 1 was killed by signal 9; restart it with `gracchus cluster start 1`",
        "node 1 was restarted",
    ] {
        assert!(said.contains(words), "{words}: {said}");
    }
    // Nothing but the folder has to be said again.
    let again = Cluster::start(folder, &[]);
    assert_eq!(again.servers, servers);
    assert!(on(&["topic", "list"]).ok().contains("kept"));
}

#[test]
fn a_cluster_outlives_the_node_that_it_began_with() {
    let port = free_port();
    let cluster = Cluster::start(
        tempfile::tempdir().unwrap(),
        &["1", "--port", &port.to_string(), "--disks", "2"],
    );
    run_connected(&["produce", "kept", "-b", &cluster.servers], "one\n").ok();
    let second = format!("localhost:{}", port + 1);
    assert_eq!(
        cluster.tell(&["add", "--voter"]),
        format!("node 2 is listening on {second} (voter)\n")
    );
    assert!(
        cluster
            .folder
            .path()
            .join("node-2/data-2/meta.properties")
            .exists()
    );
    let removed = cluster.tell(&["remove", "1"]);
    assert!(removed.contains("broker 1 is empty\n"), "{removed}");
    assert!(
        removed.ends_with(&format!("bootstrap servers: {second}\n")),
        "{removed}"
    );
    let on = |arguments: &[&str]| run_connected(&[arguments, &["-b", &second]].concat(), "").ok();
    assert_eq!(
        on(&["consume", "kept", "--from-beginning", "--until-end"]),
        "one\n"
    );
    // It waits only some seconds for the controller.
    let health = || run_connected(&["cluster", "health", "-b", &second], "").out;
    assert!((0..20).any(|_| health() == "healthy: 1 broker, 1 partition\n"));
    let (code, said, folder) = cluster.stop();
    assert!(code == Some(0) && said.contains("node 2 was added"), "{said}");
    assert_eq!(Cluster::start(folder, &[]).servers, second);
}

#[test]
fn a_partition_that_cannot_be_opened_is_not_healthy() {
    let cluster = Cluster::start(
        tempfile::tempdir().unwrap(),
        &["1", "--port", &free_port().to_string()],
    );
    run_connected(&["produce", "kept", "-b", &cluster.servers], "one\n").ok();
    let (_, _, folder) = cluster.stop();
    std::fs::write(
        folder.path().join("node-1/data/kept-0/partition.metadata"),
        [0; 40],
    )
    .unwrap();
    let cluster = Cluster::start(folder, &[]);
    let health = run_connected(&["cluster", "health", "-b", &cluster.servers], "");
    assert!(
        health.code == 3 && health.out.contains("kept-0"),
        "{}",
        health.out
    );
}

#[test]
fn a_secured_cluster_stays_secured_when_its_nodes_change() {
    let port = free_port();
    let cluster = Cluster::start(
        tempfile::tempdir().unwrap(),
        &["2", "--secure", "--port", &port.to_string()],
    );
    let admin = cluster.folder.path().join("secrets/admin.properties");
    let as_admin = |arguments: &[&str], servers: &str, input: &str| {
        let flags = ["-b", servers, "--command-config", admin.to_str().unwrap()];
        run_connected(&[arguments, &flags].concat(), input).ok()
    };
    as_admin(&["produce", "kept"], &cluster.servers, "one\n");
    cluster.tell(&["add", "--voter"]);
    cluster.tell(&["remove", "1"]);
    let (code, said, folder) = cluster.stop();
    assert!(code == Some(0) && said.contains("--command-config"), "{said}");

    let again = Cluster::start(folder, &[]);
    let added = format!("localhost:{}", port + 2);
    assert_eq!(
        as_admin(
            &["consume", "kept", "--from-beginning", "--until-end"],
            &added,
            ""
        ),
        "one\n"
    );
    assert_ne!(run(&["topic", "list", "-b", &added], "").code, 0);

    let (_, _, folder) = again.stop();
    let outdated = std::fs::read_to_string(&admin)
        .unwrap()
        .replace("admin", "former");
    std::fs::write(&admin, outdated).unwrap();
    let (_, said, _) = Cluster::start(folder, &[]).stop();
    assert!(said.contains("if the password has changed"), "{said}");
}

#[test]
fn what_three_nodes_have_acknowledged_outlives_each_of_them() {
    let port = free_port();
    let made = Cluster::start(tempfile::tempdir().unwrap(), &["3", "--port", &port.to_string()]);
    // Whichever controller is asked, the one that leads is found.
    for controller in port + 100..port + 103 {
        let controller = format!("localhost:{controller}");
        let describe = ["kafka-metadata-quorum", "-C", &controller, "describe", "--status"];
        assert!(run(&describe, "").ok().contains("LeaderId"));
    }
    let (_, _, folder) = made.stop();
    // Nobody waits long for a dead node here.
    for id in 1..=3 {
        let path = folder.path().join(format!("node-{id}/server.properties"));
        let settings = std::fs::read_to_string(&path).unwrap();
        let hurry = "broker.session.timeout.ms=4000\nbroker.heartbeat.interval.ms=200\n";
        // And who comes back finds the metadata it lacks in a snapshot only.
        let forget = "metadata.log.max.record.bytes.between.snapshots=500\nmetadata.max.retention.bytes=1\n";
        std::fs::write(&path, settings + hurry + forget).unwrap();
    }
    let cluster = Cluster::start(folder, &[]);
    let servers = cluster.servers.clone();
    let on =
        |arguments: &[&str], input: &str| run_connected(&[arguments, &["-b", &servers]].concat(), input).ok();
    on(&["topic", "create", "kept", "--partitions", "3"], "");
    let mut written = Vec::new();
    for id in ["1", "2", "3"] {
        let fetchers = format!("num.replica.fetchers={}", if id == "3" { 1 } else { 2 });
        on(&["config", "set", "--all-brokers", &fetchers], "");
        on(&["produce", "kept"], &format!("with {id}\n"));
        cluster.tell(&["kill", id]);
        // The two others elect whom they need, and take more.
        on(&["produce", "kept"], &format!("without {id}\n"));
        written.extend([format!("with {id}"), format!("without {id}")]);
        let read = on(&["consume", "kept", "--from-beginning", "--until-end"], "");
        let mut read: Vec<&str> = read.lines().collect();
        read.sort_unstable();
        written.sort_unstable();
        assert_eq!(read, written);
        if id == "2" {
            // Its disk was exchanged: it copies everything again.
            std::fs::remove_dir_all(cluster.folder.path().join("node-2/data")).unwrap();
        }
        cluster.tell(&["start", id]);
        while run(&["cluster", "health", "-b", &servers], "").code != 0 || !votes(&cluster, id) {
            std::thread::sleep(std::time::Duration::from_millis(100));
        }
    }
    let first_segment = "node-2/data/__cluster_metadata-0/00000000000000000000.log";
    assert!(!cluster.folder.path().join(first_segment).exists());
    tools_show_and_change_who_leads(&on, &servers);
    // Answered when the log of each replica begins behind them.
    let deleted = on(&["records", "delete", "kept:0,1,2", "--all"], "");
    assert_eq!(deleted.lines().count(), 3, "{deleted}");
    assert_eq!(
        on(&["consume", "kept", "--from-beginning", "--until-end"], ""),
        ""
    );
    a_setting_reaches_whoever_leads(&on, &servers);
}

/// Whether a node votes with the disk that it has now.
fn votes(cluster: &Cluster, id: &str) -> bool {
    let path = cluster
        .folder
        .path()
        .join(format!("node-{id}/data/meta.properties"));
    let meta = std::fs::read_to_string(path).unwrap();
    let disk = meta
        .lines()
        .find_map(|line| line.strip_prefix("directory.id="))
        .unwrap();
    let quorum = run(&["quorum", "describe", "-o", "json", "-b", &cluster.servers], "").out;
    let mut replicas = quorum.split('{');
    replicas.any(|replica| replica.contains(disk) && !replica.contains("observer"))
}

/// The node that came back last leads nothing.
fn tools_show_and_change_who_leads(on: &dyn Fn(&[&str], &str) -> String, servers: &str) {
    let script = |name: &str, rest: &str| {
        let rest: Vec<&str> = rest.split(' ').collect();
        run(&[&[name, "--bootstrap-server", servers][..], &rest].concat(), "").ok()
    };
    let elected = on(&["partition", "elect"], "");
    assert!(elected.starts_with("elected leaders for: kept-"), "{elected}");
    assert_eq!(
        script(
            "kafka-leader-election",
            "--election-type preferred --topic kept --partition 0"
        ),
        "Valid replica already elected for partitions kept-0\n"
    );
    assert!(script("kafka-features", "describe").contains("Feature: metadata.version"));
    assert!(on(&["top", "--interval", "1", "--looks", "1"], "").contains("kept"));
    let table = on(
        &["consume", "kept", "--from-beginning", "--until-end", "--table"],
        "",
    );
    assert!(table.contains("OFFSET") && table.contains("without 3"), "{table}");
}

/// Whichever node is asked, and whichever node has to go by it.
fn a_setting_reaches_whoever_leads(on: &dyn Fn(&[&str], &str) -> String, servers: &str) {
    on(&["topic", "create", "small", "--partitions", "3"], "");
    on(&["config", "set", "--all-brokers", "message.max.bytes=100"], "");
    let large = "x".repeat(200);
    for partition in ["0", "1", "2"] {
        let produce = ["produce", "small", "-v", &large, "-p", partition, "-b", servers];
        // A node hears of it as soon as it has fetched the metadata.
        while run(&produce, "").code == 0 {}
    }
    for id in ["1", "2", "3"] {
        on(&["config", "set", "--broker", id, "message.max.bytes=1000"], "");
        let described = on(&["config", "describe", "--broker", id], "");
        assert!(described.contains("dynamic broker"), "{described}");
    }
    for partition in ["0", "1", "2"] {
        let produce = ["produce", "small", "-v", &large, "-p", partition, "-b", servers];
        while run(&produce, "").code != 0 {}
    }
}

#[test]
fn the_files_for_three_nodes_are_in_order_and_name_each_other() {
    let deploy = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy");
    for id in 1..=3 {
        let path = deploy.join(format!("node-{id}.properties"));
        run(&["config", "check", path.to_str().unwrap()], "").ok();
        let settings = std::fs::read_to_string(path).unwrap();
        assert!(
            settings.contains(&format!("CONTROLLER://localhost:919{}", id + 1)),
            "{settings}"
        );
        assert!(
            settings.contains(&format!("{id}@localhost:919{}", id + 1)),
            "{settings}"
        );
    }
}
