//! `kafka-broker-api-versions`, and `kafka-cluster api-versions` that takes its place: what each node serves.

use std::collections::BTreeMap;

use client::{Client, Versions};
use gracchus_terminal::output;
use wire::api::{ApiKey, Listeners};

use super::admin::ask;
use super::java;
use super::options::{OF_BROKERS, Parsed, Script};

pub(super) const SCRIPT: Script = Script {
    about: "This script shows the API versions that each broker supports.",
    flags: &[OF_BROKERS],
    program: None,
    run,
};

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    parsed.require("bootstrap-server")?;
    ask(parsed, async |client| print(client).await)
}

/// A node that does not answer has a line that says so, and the others are shown all the same.
pub(super) async fn print(client: &Client) -> anyhow::Result<()> {
    let nodes = client.describe_cluster().await?.nodes;
    for node in nodes.iter().filter(|it| !it.is_fenced).map(|it| &it.broker) {
        let served = match client.api_versions(node).await {
            Ok(versions) => listed(&versions),
            Err(error) => format!("ERROR: {}", java::exception_of(&error)),
        };
        let rack = node.rack.as_deref().unwrap_or("null");
        output::line(&format!(
            "{}:{} (id: {} rack: {rack} isFenced: false) -> {served}",
            node.host, node.port, node.id
        ))?;
    }
    Ok(())
}

fn listed(versions: &Versions) -> String {
    let of_clients = ApiKey::ALL
        .iter()
        .filter(|api| api.listeners() != Listeners::Controller);
    let mut all: BTreeMap<i16, String> = of_clients
        .map(|api| (api.key(), "UNSUPPORTED".to_owned()))
        .collect();
    for (key, lowest, highest) in versions.served() {
        let range = match lowest == highest {
            true => lowest.to_string(),
            false => format!("{lowest} to {highest}"),
        };
        let usable = ApiKey::from_key(key).map(|api| match versions.common(api) {
            Some(version) => format!(" [usable: {version}]"),
            None if lowest > api.versions().1 => " [unusable: node too new]".to_owned(),
            None => " [unusable: node too old]".to_owned(),
        });
        all.insert(key, range + &usable.unwrap_or_default());
    }
    let name = |key| ApiKey::from_key(key).map_or("UNKNOWN", ApiKey::name);
    let lines: Vec<String> = all
        .into_iter()
        .map(|(key, text)| format!("\t{}({key}): {text}", name(key)))
        .collect();
    format!("(\n{}\n)", lines.join(",\n"))
}
