//! `kafka-console-share-consumer`: its flags. It prints records and ends as [`super::console_consumer`] does.

use std::collections::BTreeSet;
use std::time::Duration;

use client::{Acknowledge, Client, ClientConfig, ShareConsumerConfig, ShareRecord};
use gracchus_commands::consume::Limits;
use gracchus_commands::consume_shared::{Repeats, Sharing, read};
use gracchus_terminal::runtime::with_runtime;

use super::admin::configured;
use super::console_consumer::{OF_CONSOLES, ending, formatter, say_total};
use super::options::{Flag, Misuse, Parsed, Script, flag, option};

pub(super) const SCRIPT: Script = Script {
    about: "This script consumes records from a topic in a share group and prints them.",
    flags: &[OF_CONSOLES, FLAGS],
    program: None,
    run,
};

/// The name of the client, and of its group where none is given.
const NAME: &str = "console-share-consumer";

const FLAGS: &[Flag] = &[
    option(
        "consumer-config",
        "String: file",
        "(DEPRECATED) Use --command-config instead.",
    ),
    option(
        "formatter-property",
        "String: key=value",
        "Formatter property: print.delivery, or any that kafka-console-consumer supports.",
    ),
    option(
        "group",
        "String: share group id",
        "Share group id (default: console-share-consumer).",
    ),
    flag("reject", "Reject records once they are printed."),
    flag(
        "reject-message-on-error",
        "Accepted for compatibility; formatting a record never fails.",
    ),
    flag("release", "Release records once they are printed."),
    option(
        "timeout-ms",
        "Integer: timeout_ms",
        "Exit if no record arrives within this time.",
    ),
];

/// Old names and their new ones.
const RENAMED: [(&str, &str); 3] = [
    ("consumer-property", "command-property"),
    ("consumer-config", "command-config"),
    ("property", "formatter-property"),
];

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    let topic = parsed.get("topic");
    let topics = [topic
        .ok_or_else(|| Misuse::with_usage("--topic is a required argument"))?
        .to_owned()];
    let (client, config) = configs(parsed)?;
    let sharing = Sharing {
        config,
        topics: &topics,
        verdict: verdict(parsed)?,
        repeats: Repeats::Written,
    };
    gracchus_terminal::output::text(&parsed.renamed(&RENAMED, "Option")?)?;
    let formatter = formatter(parsed)?;
    // Negative numbers stand for no limit.
    let limit =
        |name: &str| Ok::<_, Misuse>(parsed.number::<i64>(name)?.and_then(|it| u64::try_from(it).ok()));
    let limits = Limits {
        max: limit("max-messages")?,
        idle: limit("timeout-ms")?.map(Duration::from_millis),
        ends: None,
    };
    let write = async |it: &ShareRecord, out: &mut Vec<u8>| {
        formatter.write_delivered(&it.record, Some(it.delivery_count), out);
    };
    with_runtime(async {
        let tally = read(Client::new(client)?, sharing, &limits, write).await?;
        say_total(parsed, &tally)?;
        ending(&tally)
    })
}

fn verdict(parsed: &Parsed) -> Result<Acknowledge, Misuse> {
    match (parsed.has("reject"), parsed.has("release")) {
        (true, true) => Err(Misuse::with_usage(
            "At most one of --reject and --release may be specified.",
        )),
        (true, false) => Ok(Acknowledge::Reject),
        (false, true) => Ok(Acknowledge::Release),
        (false, false) => Ok(Acknowledge::Accept),
    }
}

fn configs(parsed: &Parsed) -> anyhow::Result<(ClientConfig, ShareConsumerConfig)> {
    let mut settings = parsed.settings(
        &["consumer-config", "command-config"],
        &["consumer-property", "command-property"],
    )?;
    parsed.require("bootstrap-server")?;
    settings.extend(parsed.as_settings(&[("bootstrap-server", "bootstrap.servers"), ("group", "group.id")]));
    let named = settings.iter().filter(|(key, _)| key == "group.id");
    let groups: BTreeSet<String> = named.map(|(_, group)| format!("'{group}'")).collect();
    if groups.len() > 1 {
        let groups = Vec::from_iter(groups).join(", ");
        let message =
            format!("The group ids provided in different places do not match. Detected group ids: {groups}");
        return Err(Misuse::with_usage(message).into());
    }
    let consumer = ShareConsumerConfig {
        group_id: Some(NAME.to_owned()),
        ..ShareConsumerConfig::default()
    };
    configured(NAME, consumer, &settings)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(line: &str) -> Result<String, String> {
        let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        let configs = configs(&SCRIPT.parse(&arguments).unwrap());
        Ok(configs.map_err(|error| error.to_string())?.1.group_id.unwrap())
    }

    #[test]
    fn the_group_is_named_in_one_way_or_in_several_that_agree() {
        assert_eq!(group("--bootstrap-server h:1").as_deref(), Ok(NAME));
        let twice = "--bootstrap-server h:1 --group g --command-property group.id";
        assert_eq!(group(&format!("{twice}=g")).as_deref(), Ok("g"));
        assert!(group(&format!("{twice}=h")).unwrap_err().ends_with("'g', 'h'"));
    }
}
