//! Plain lists of what programs depend on, one name per line: `cargo xtask released` compares them with earlier releases.

use std::collections::BTreeSet;

use clap::{Arg, Command};
use client::{ClientConfig, ConsumerConfig, ProducerConfig, ShareConsumerConfig};
use model::config::{
    ConfigKey, broker_keys, client_metrics_keys, group_keys, hidden_broker_keys, topic_keys,
};

/// Every command of `gracchus` and of Kafka's scripts with what it takes, hidden ones and aliases included.
pub(super) fn commands(gracchus: Command) -> String {
    let shell_flags =
        gracchus_scripts::SERVER_START_SHELL_FLAGS.map(|flag| format!("kafka-server-start {flag}\n"));
    let mut lines = BTreeSet::from(shell_flags);
    for mut command in gracchus_scripts::syntaxes().chain([gracchus]) {
        // Passes global flags down to subcommands.
        command.build();
        add_command(&mut lines, command.get_name(), &command);
    }
    lines.into_iter().collect()
}

fn add_command(lines: &mut BTreeSet<String>, path: &str, command: &Command) {
    lines.insert(format!("{path}\n"));
    for spelling in command.get_arguments().flat_map(spellings) {
        lines.insert(format!("{path} {spelling}\n"));
    }
    for child in command.get_subcommands().filter(|it| it.get_name() != "help") {
        for name in child.get_all_aliases().chain([child.get_name()]) {
            add_command(lines, &format!("{path} {name}"), child);
        }
    }
}

/// `--long`, `-s`, `$VARIABLE`, `<1>` for the first positional argument, and `--long=VALUE` for each value of a fixed set.
fn spellings(arg: &Arg) -> Vec<String> {
    let longs = arg
        .get_long()
        .into_iter()
        .chain(arg.get_all_aliases().unwrap_or_default());
    let shorts = arg
        .get_short()
        .into_iter()
        .chain(arg.get_all_short_aliases().unwrap_or_default());
    let mut all: Vec<String> = longs.map(|long| format!("--{long}")).collect();
    all.extend(shorts.map(|short| format!("-{short}")));
    all.extend(arg.get_index().map(|index| format!("<{index}>")));
    all.extend(arg.get_env().map(|name| format!("${}", name.display())));
    let first = all.first().cloned().unwrap_or_default();
    for value in arg.get_possible_values() {
        all.extend(value.get_name_and_aliases().map(|name| format!("{first}={name}")));
    }
    all
}

/// The keys of nodes, resources and clients. A key that has an effect gets a second line, so that losing it shows too.
pub(super) fn keys() -> String {
    let tables: [(&str, Vec<&ConfigKey>); 4] = [
        ("broker", broker_keys().chain(hidden_broker_keys()).collect()),
        ("topic", topic_keys().iter().collect()),
        ("group", group_keys().iter().collect()),
        ("client-metrics", client_metrics_keys().iter().collect()),
    ];
    let mut lines = BTreeSet::new();
    for (scope, keys) in tables {
        for key in keys {
            lines.insert(format!("{scope} {}\n", key.name));
            lines.extend(
                key.is_honoured()
                    .then(|| format!("{scope} {} honoured\n", key.name)),
            );
        }
    }
    for (scope, keys) in [
        ("client", ClientConfig::KEYS),
        ("producer", ProducerConfig::KEYS),
        ("consumer", ConsumerConfig::KEYS),
        ("share-consumer", ShareConsumerConfig::KEYS),
    ] {
        lines.extend(keys.iter().map(|key| format!("{scope} {key}\n")));
    }
    lines.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hidden_commands_aliases_short_forms_and_scripts_are_listed() {
        let flag = Arg::new("to").long("to").alias("until").short('t').hide(true);
        let child = Command::new("move").alias("mv").hide(true);
        let child = child.arg(flag.value_parser(["end"])).arg(Arg::new("group"));
        let listed = commands(Command::new("tool").subcommand(child));
        for line in [
            "tool move",
            "tool move <1>",
            "tool move --to=end",
            "tool mv --until",
            "tool mv -t",
            "kafka-topics --create",
            "kafka-e2e-latency --record-size",
            "kafka-features describe --config",
            "kafka-server-start -daemon",
        ] {
            assert!(listed.lines().any(|it| it == line), "{line}");
        }
    }
}
