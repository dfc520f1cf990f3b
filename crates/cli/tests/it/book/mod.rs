//! The documentation is true: each page is followed as its reader would, on real nodes of the built binary.
//!
//! What cannot be run here says why, and its commands are at least given to the parser of the command line.

mod links;
mod page;
mod terminal;

use std::collections::BTreeMap;

use page::{Page, Step, paths, root};
use terminal::Terminal;

/// Pages that a program writes, and those that record the past.
const NOT_INSTRUCTIONS: [&str; 3] = ["docs/reference/", "docs/performance", "CHANGELOG.md"];

/// A test for each page, so that they run side by side and fail by name.
macro_rules! followed {
    ($($test:ident: $path:literal,)*) => {
        const FOLLOWED: &[&str] = &[$($path,)*];
        $(
            #[test]
            fn $test() {
                follow($path);
            }
        )*
    };
}

followed! {
    the_readme_can_be_followed: "README.md",
    getting_started_can_be_followed: "docs/getting-started.md",
    coming_from_kafka_can_be_followed: "docs/coming-from-kafka.md",
    connecting_can_be_followed: "docs/clients/connecting.md",
    balancing_can_be_followed: "docs/operations/balancing.md",
    configuring_can_be_followed: "docs/operations/configuring.md",
    the_command_line_can_be_followed: "docs/operations/command-line.md",
    declarative_can_be_followed: "docs/operations/declarative.md",
    disks_can_be_followed: "docs/operations/disks.md",
    environment_can_be_followed: "docs/operations/environment.md",
    growing_a_cluster_can_be_followed: "docs/operations/growing-a-cluster.md",
    input_files_can_be_followed: "docs/operations/input-files.md",
    kafka_scripts_can_be_followed: "docs/operations/kafka-scripts.md",
    tiered_storage_can_be_followed: "docs/operations/tiered-storage.md",
    lost_majority_can_be_followed: "docs/operations/lost-majority.md",
    metrics_can_be_followed: "docs/operations/metrics.md",
    mirroring_can_be_followed: "docs/migration/mirroring.md",
    moving_data_can_be_followed: "docs/operations/moving-data.md",
    moving_from_kafka_can_be_followed: "docs/migration/moving-from-kafka.md",
    queues_can_be_followed: "docs/operations/queues-transactions-streams.md",
    quorum_can_be_followed: "docs/operations/quorum.md",
    restarts_and_upgrades_can_be_followed: "docs/operations/restarts-and-upgrades.md",
    running_a_node_can_be_followed: "docs/operations/running-a-node.md",
    securing_an_existing_cluster_can_be_followed: "docs/operations/securing-an-existing-cluster.md",
    security_can_be_followed: "docs/operations/security.md",
    troubleshooting_can_be_followed: "docs/operations/troubleshooting.md",
    zookeeper_can_be_followed: "docs/operations/zookeeper.md",
}

fn follow(path: &str) {
    let mut terminal = Terminal::open();
    for step in Page::read(path).steps {
        match step {
            Step::Stop => terminal.stop(),
            Step::Block(block) => {
                if let Err(words) = terminal.follow(&block) {
                    panic!("{path}:{}: {words}", block.line);
                }
            }
        }
    }
}

fn instructions() -> Vec<String> {
    let mut paths = paths();
    paths.retain(|path| !NOT_INSTRUCTIONS.iter().any(|start| path.starts_with(start)));
    paths
}

#[test]
fn each_block_is_run_or_says_why_not() {
    let mut mistakes = Vec::new();
    for path in instructions() {
        let page = Page::read(&path);
        mistakes.extend(page.mistakes.iter().map(|words| format!("{path}:{words}")));
        if page.has_commands_to_run() && !FOLLOWED.contains(&path.as_str()) {
            mistakes.push(format!("{path}: it has no line in {}", file!()));
        }
    }
    assert!(mistakes.is_empty(), "{mistakes:#?}");
}

/// Whether the binary takes these subcommands, flags and values. With `--help` behind them nothing is done.
fn is_understood(terminal: &Terminal, command: &str) -> bool {
    let answer = terminal.execute(&format!("{command} --help"));
    let name = command.split(' ').nth(1).unwrap_or_default();
    // Some of Kafka's scripts end with 1 after their help too, and name a mistake before it.
    if answer.0 == 1 && name.starts_with("kafka-") {
        return answer == terminal.execute(&format!("gracchus {name} --help"));
    }
    answer.0 == 0
}

#[test]
fn commands_that_are_not_run_are_understood() {
    let terminal = Terminal::open();
    for wrong in [
        "topic lisp",
        "topic list --all",
        "broker drain x",
        "kafka-topics --lisp",
    ] {
        assert!(!is_understood(&terminal, &format!("gracchus {wrong}")), "{wrong}");
    }
    let chores = std::fs::read_to_string(root().join("xtask/src/main.rs")).unwrap();
    let mut wrong = BTreeMap::new();
    for path in instructions() {
        for command in Page::read(&path).commands_not_run() {
            wrong.insert(command, path.clone());
        }
    }
    wrong.retain(|command, _| {
        let words: Vec<&str> = command.split(' ').collect();
        match words.as_slice() {
            ["gracchus", _, ..] => !is_understood(&terminal, command),
            ["cargo", "xtask", chore, ..] => !chores.contains(&format!("\n  {chore} ")),
            _ => false,
        }
    });
    assert!(wrong.is_empty(), "{wrong:#?}");
}
