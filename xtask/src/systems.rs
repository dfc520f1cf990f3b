//! `systems [NAME..] [--one-node] [--tls | --secured]`: whole systems such as Flink and Kafka Connect, each on a fresh cluster.

use crate::ledger::Ledger;
use crate::run::root;
use crate::web::binary;
use anyhow::{Result, ensure};
use std::fs;
use std::path::PathBuf;
use std::process::Command;

const SECURED: &str = "--secured";
const FLAGS: [&str; 3] = ["--one-node", "--tls", SECURED];
/// The jobs that can run over TLS, SCRAM and ACLs.
const SECURED_JOBS: [&str; 2] = ["connect-debezium", "flink"];

/// Runs the named jobs, or all. Each gets its row in the ledger, whatever the others found.
pub(crate) fn systems(arguments: &[String]) -> Result<()> {
    let runs = select(arguments)?;
    let (ledger, binary) = (Ledger::open("systems")?, binary()?);
    let mut failed = Vec::new();
    for words in runs {
        let mut job = Command::new(directory().join(&words[0]));
        job.args(&words[1..]).env("GRACCHUS", &binary);
        if let Err(error) = ledger.run(&mut job, &words) {
            failed.push(format!("{}: {error}", words[0]));
        }
    }
    ensure!(failed.is_empty(), "{}", failed.join("; "));
    Ok(())
}

fn directory() -> PathBuf {
    root().join("testing/conformance/peers/systems")
}

/// The command line of each run.
fn select(arguments: &[String]) -> Result<Vec<Vec<String>>> {
    let (flags, mut names): (Vec<_>, Vec<_>) = arguments
        .iter()
        .cloned()
        .partition(|it| FLAGS.contains(&it.as_str()));
    let is_secured = flags.iter().any(|it| it == SECURED);
    let mut jobs = Vec::new();
    for entry in fs::read_dir(directory())? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.path().is_file() && (!is_secured || SECURED_JOBS.contains(&&*name)) {
            jobs.push(name);
        }
    }
    jobs.sort();
    for name in &names {
        ensure!(jobs.contains(name), "{name} is not one of {}", jobs.join(", "));
    }
    if names.is_empty() {
        names = jobs;
    }
    let words = |name| [name].into_iter().chain(flags.clone()).collect();
    Ok(names.into_iter().map(words).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_jobs_that_can_be_secured_run_secured() {
        let runs = |words: &[&str]| select(&words.iter().map(|&it| it.to_owned()).collect::<Vec<_>>());
        assert_eq!(runs(&["spark"]).unwrap(), [["spark"]]);
        let on_one_node = ["spark", "--one-node", "--tls"];
        assert_eq!(runs(&on_one_node).unwrap(), [on_one_node]);
        assert_eq!(runs(&[SECURED]).unwrap(), SECURED_JOBS.map(|it| [it, SECURED]));
        let error = runs(&["spark", SECURED]).unwrap_err().to_string();
        assert_eq!(error, "spark is not one of connect-debezium, flink");
        assert!(runs(&["lib"]).is_err());
    }
}
