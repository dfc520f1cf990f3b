//! A second controller for `gracchus dev`: added and removed by our commands, and by Kafka's scripts.

use std::process::Child;

use serde_json::Value;

use crate::gracchus::{Dev, begin, run};

/// A process that ends with its test.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn replica(dev: &Dev, id: i64) -> Value {
    let quorum: Value = serde_json::from_str(&dev.run(&["quorum", "describe", "-o", "json"]).ok()).unwrap();
    let mut replicas = quorum["replicas"].as_array().unwrap().iter();
    replicas.find(|replica| replica["node"] == id).unwrap().clone()
}

/// Formats controller 2 for the cluster; yields its file.
fn second(dev: &Dev) -> String {
    let first = replica(dev, 1);
    let (_, address) = first["endpoints"][0].as_str().unwrap().split_once("://").unwrap();
    let folder = dev.folder.path().display();
    let file = format!("{folder}/second.properties");
    let settings = format!(
        "process.roles=controller\nnode.id=2\ncontroller.listener.names=CONTROLLER\nlisteners=CONTROLLER://127.0.0.1:0\n\
         controller.quorum.bootstrap.servers={address}\nlog.dirs={folder}/second\n"
    );
    std::fs::write(&file, settings).unwrap();
    let told = dev.script(&["kafka-cluster", "cluster-id"], "").ok();
    let id = format!("--cluster-id={}", told.trim().trim_start_matches("Cluster ID: "));
    run(
        &[
            "storage",
            "format",
            &id,
            "--no-initial-controllers",
            "--config",
            &file,
        ],
        "",
    )
    .ok();
    file
}

#[test]
fn a_controller_is_added_by_its_id_alone_and_removed_in_the_scripts_words() {
    let dev = Dev::start();
    let file = second(&dev);
    let absent = dev.run(&["quorum", "add", "2", "--wait", "0"]);
    assert!(
        absent.code != 0 && absent.err.contains("is not fetching the metadata log"),
        "{absent:?}"
    );
    let last = dev.run(&["quorum", "remove", "1"]);
    assert!(
        last.code != 0 && last.err.contains("is the last voter"),
        "{last:?}"
    );

    let running = Running(begin(&["server", &file]));
    for _ in 0..2 {
        let added = dev.run(&["quorum", "add", "2", "--wait", "120"]).ok();
        assert_eq!(
            added,
            "controller 2 is a voter; voter ids: 1, 2; failures tolerated: 0\n"
        );
    }
    let added = replica(&dev, 2);
    let directory = added["directory"].as_str().unwrap();
    let script = |words: &[&str]| {
        dev.script(&[&["kafka-metadata-quorum"][..], words].concat(), "")
            .ok()
    };
    assert_eq!(
        script(&["--command-config", &file, "add-controller", "--dry-run"]),
        format!(
            "DRY RUN of adding controller 2 with directory id {directory} and endpoints: CONTROLLER://127.0.0.1:0\n"
        )
    );
    assert_eq!(
        script(&["remove-controller", "-i", "2", "-d", directory]),
        format!("Removed KRaft controller 2 with directory id {directory}\n")
    );
    drop(running);
    assert_eq!(
        dev.run(&["quorum", "remove", "2", "--unregister"]).ok(),
        "node 2 is not a voter and is unregistered; voter ids: 1; failures tolerated: 0\n"
    );
    let unknown = dev.script(&["kafka-cluster", "unregister-controller", "--id", "2"], "");
    assert!(
        unknown.err.contains("ControllerIdNotRegisteredException"),
        "{unknown:?}"
    );
}
