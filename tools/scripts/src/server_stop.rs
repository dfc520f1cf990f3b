//! `kafka-server-stop`: asks the nodes on this machine to stop, and does not wait for that, as Kafka's script.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use broker::config::Given;
use clap::Parser;
use rustix::process::{Pid, Signal, kill_process};

/// Stop the nodes that this binary started from a server.properties file.
#[derive(Debug, Parser)]
#[command(name = "kafka-server-stop")]
pub(super) struct ServerStop {
    /// Stop only the node with this node.id; takes precedence over --process-role
    #[arg(long)]
    node_id: Option<String>,
    /// Stop only nodes with exactly these process.roles
    #[arg(long)]
    process_role: Option<String>,
}

impl ServerStop {
    fn means(&self, file: &Path) -> bool {
        let (key, value) = match (&self.node_id, &self.process_role) {
            (Some(id), _) => ("node.id", id),
            (None, Some(role)) => ("process.roles", role),
            (None, None) => return true,
        };
        Given::in_file(file).is_ok_and(|given| given.get(key) == Some(value.as_str()))
    }
}

pub(super) fn run(script: ServerStop) -> anyhow::Result<()> {
    let binary = std::env::current_exe()?;
    let nodes = fs::read_dir("/proc")?.filter_map(|entry| {
        let entry = entry.ok()?;
        let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
        script.means(&file_of(&entry.path(), &binary)?).then_some(pid)
    });
    let nodes: Vec<Pid> = nodes.collect();
    anyhow::ensure!(!nodes.is_empty(), "No kafka server to stop");
    nodes.into_iter().try_for_each(|pid| {
        kill_process(pid, Signal::TERM)
            .with_context(|| format!("cannot stop process {}", pid.as_raw_nonzero()))
    })
}

/// The settings of a process, if it is a node.
fn file_of(process: &Path, binary: &Path) -> Option<PathBuf> {
    let runs = fs::read_link(process.join("exe")).ok()?;
    // An upgrade replaces the binary before the node is stopped.
    if Path::new(runs.to_str()?.trim_end_matches(" (deleted)")) != binary {
        return None;
    }
    let line = fs::read_to_string(process.join("cmdline")).ok()?;
    Some(process.join("cwd").join(file_in(&line)?))
}

fn file_in(line: &str) -> Option<&str> {
    let is_start = |word: &str| word == "server" || super::name_in(word) == Some("kafka-server-start");
    let mut words = line.split('\0');
    words.by_ref().take(2).find(|word| is_start(word))?;
    loop {
        match words.next()? {
            "--override" | "-name" => _ = words.next(),
            flag if flag.starts_with('-') => {}
            file => return Some(file),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::file_in;

    #[test]
    fn only_a_node_has_a_file_however_it_was_started() {
        for (line, file) in [
            ("gracchus server --override a=b f", Some("f")),
            ("/bin/kafka-server-start.sh -name n -loggc f", Some("f")),
            ("gracchus kafka-server-start f --override=a=b", Some("f")),
            ("gracchus produce server f", None),
            ("gracchus kafka-server-stop", None),
        ] {
            assert_eq!(file_in(&line.replace(' ', "\0")), file, "{line}");
        }
    }
}
