//! `kafka-client-metrics`: its flags and its lines.

use client::{Client, ClientError, ConfigChange, ConfigDetail, ConfigResource, CreateMode};
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output;

use super::admin::ask;
use super::java;
use super::options::{Flag, Misuse, OF_BROKERS, Parsed, Script, flag, option};

pub(super) const SCRIPT: Script = Script {
    about: "This script describes and alters client metrics subscriptions.",
    flags: &[OF_BROKERS, FLAGS],
    program: None,
    run,
};

const FLAGS: &[Flag] = &[
    flag(
        "alter",
        "Create or alter a subscription; an empty value resets a key to its default.",
    ),
    flag("delete", "Delete a subscription."),
    flag("describe", "Describe one subscription, or all."),
    flag("generate-name", "With --alter: generate a random name."),
    option(
        "interval",
        "String: push interval",
        "Push interval in milliseconds.",
    ),
    flag("list", "List subscriptions."),
    option(
        "match",
        "String: k1=v1,k2=v2",
        "Client selectors, such as client_id=REGEX.",
    ),
    option("metrics", "String: m1,m2", "Metric name prefixes; * for all."),
    option("name", "String: name", "Subscription name."),
];

/// Flags, and the keys that they set.
const SETTINGS: [(&str, &str); 3] = [
    ("interval", "interval.ms"),
    ("match", "match"),
    ("metrics", "metrics"),
];

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    let action = check(parsed)?;
    let outcome = ask(parsed, async |client| match action {
        "list" => output::line(&names(client).await?.join("\n")),
        "describe" => describe(client, parsed.get("name")).await,
        _ => change(client, parsed).await,
    });
    outcome.or_else(|error| {
        let reason = match error.downcast::<ClientError>()? {
            ClientError::Broker { error, .. } => java::message(&error),
            other => other.to_string(),
        };
        output::line(&format!(
            "Error while executing client metrics command : {reason}"
        ))?;
        Err(Exit(1).into())
    })
}

fn check(parsed: &Parsed) -> Result<&'static str, Misuse> {
    let action = parsed.action(
        &["alter", "delete", "describe", "list"],
        "--alter, --delete, --describe or --list.",
    )?;
    parsed.forbid_with("list", &["name"])?;
    if action != "alter" {
        parsed.forbid_with(action, &["generate-name", "interval", "match", "metrics"])?;
    }
    let is_no_interval = |text: &str| !text.is_empty() && text.parse::<i32>().is_err();
    Err(Misuse::plain(match action {
        _ if !parsed.has("bootstrap-server") => "--bootstrap-server must be specified.",
        "alter" if parsed.has("name") == parsed.has("generate-name") => {
            "One of --name or --generate-name must be specified with --alter."
        }
        "alter" if parsed.get("interval").is_some_and(is_no_interval) => {
            "Invalid interval value. Enter an integer, or leave empty to reset."
        }
        "delete" if !parsed.has("name") => "A client metrics resource name must be specified with --delete.",
        _ => return Ok(action),
    }))
}

async fn names(client: &Client) -> Result<Vec<String>, ClientError> {
    let name = |resource| match resource {
        ConfigResource::ClientMetrics(name) => Some(name),
        _ => None,
    };
    Ok(client
        .list_config_resources()
        .await?
        .into_iter()
        .filter_map(name)
        .collect())
}

async fn describe(client: &Client, only: Option<&str>) -> anyhow::Result<()> {
    let mut names = names(client).await?;
    names.retain(|name| only.is_none_or(|only| only == name));
    if let Some(name) = only.filter(|_| names.is_empty()) {
        return output::line(&format!(
            "The client metric resource {name} doesn't exist and doesn't have dynamic config."
        ));
    }
    let resources: Vec<_> = names.into_iter().map(ConfigResource::ClientMetrics).collect();
    for (name, entries) in client.describe_configs(&resources, ConfigDetail::Values).await? {
        output::line(&format!("Client metrics configs for {name} are:"))?;
        for entry in entries? {
            output::line(&format!(
                "  {}={}",
                entry.name,
                entry.value.as_deref().unwrap_or("null")
            ))?;
        }
    }
    Ok(())
}

/// A subscription is deleted by taking back all its settings.
async fn change(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let name = match parsed.get("name") {
        Some(name) => name.to_owned(),
        None => broker::format::new_id()?.to_string(),
    };
    let deletes = parsed.has("delete");
    let change = |(flag, key): &(&str, &str)| match parsed.all(flag).join(",") {
        value if value.is_empty() => ((*key).to_owned(), ConfigChange::Delete),
        value => ((*key).to_owned(), ConfigChange::Set(value)),
    };
    let changes: Vec<_> = SETTINGS
        .iter()
        .filter(|(flag, _)| deletes || parsed.has(flag))
        .map(change)
        .collect();
    let resource = ConfigResource::ClientMetrics(name.clone());
    client
        .alter_configs(&resource, &changes, CreateMode::Create)
        .await?;
    let done = if deletes { "Deleted" } else { "Altered" };
    output::line(&format!("{done} client metrics config for {name}."))
}
