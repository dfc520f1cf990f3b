//! `server --data-dir` founds a new cluster only where it has no reason to expect an old one.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use crate::gracchus::{BINARY, free_port, terminate};

/// Starts a node on `root/disk`, and stops it once it serves. Returns whether it served, and all that it printed.
fn start(root: &Path, arguments: &[&str], variables: &[(&str, &Path)]) -> (bool, String) {
    let mut child = Command::new(BINARY)
        .args([
            "server",
            "--host",
            "127.0.0.1",
            "--port",
            &free_port().to_string(),
            "--data-dir",
        ])
        .arg(root.join("disk"))
        .args(arguments)
        .env_clear()
        .env("XDG_STATE_HOME", root.join("state"))
        .envs(variables.iter().copied())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let (mut has_served, mut printed) = (false, String::new());
    for line in BufReader::new(child.stdout.take().unwrap()).lines() {
        printed += &line.unwrap();
        if printed.ends_with("Kafka Server started") {
            has_served = true;
            terminate(&child);
        }
    }
    let errors = child.wait_with_output().unwrap().stderr;
    (has_served, printed + &String::from_utf8_lossy(&errors))
}

#[test]
fn an_empty_directory_is_formatted_with_a_warning_unless_its_data_is_known_to_be_elsewhere() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let (has_served, printed) = start(root, &[], &[]);
    assert!(has_served && printed.contains("NEW cluster"), "{printed}");

    let (has_served, printed) = start(root, &[], &[("KAFKA_CFG_LOG_DIRS", &root.join("other"))]);
    assert!(!has_served && printed.contains("KAFKA_CFG_LOG_DIRS"), "{printed}");

    std::fs::rename(root.join("disk"), root.join("away")).unwrap();
    std::fs::create_dir(root.join("disk")).unwrap();
    let (has_served, printed) = start(root, &[], &[]);
    assert!(!has_served && printed.contains("--ignore-unmounted"), "{printed}");
    assert!(start(root, &["--ignore-unmounted"], &[]).0);
}
