//! `gracchus profile`: named connections to clusters. No secret is ever printed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::ensure;
use broker::config::Given;
use clap::{Args, Subcommand};
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output::{self, Format};
use serde_json::json;

use crate::client_keys::{self, redacted};
use crate::profile_store::Store;
use crate::units;

#[derive(Debug, Subcommand)]
pub enum ProfileCommand {
    /// Save a profile
    #[command(visible_alias = "create")]
    Add(AddArgs),
    /// List profiles
    List {
        /// Output format
        #[arg(short, long, value_enum, default_value_t)]
        output: Format,
    },
    /// Show a profile's file and properties, without secrets
    Show {
        /// Profile name
        name: String,
    },
    /// Choose the profile for commands that name no cluster
    Use {
        /// Profile name
        #[arg(required_unless_present = "none")]
        name: Option<String>,
        /// Go back to localhost:9092
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// Remove a profile
    #[command(visible_alias = "delete")]
    Remove {
        /// Profile name
        name: String,
    },
}

#[derive(Debug, Args)]
pub struct AddArgs {
    /// Profile name
    name: String,
    /// Bootstrap brokers, as comma-separated host:port
    #[arg(short, long, value_name = "SERVERS")]
    bootstrap_server: Option<String>,
    /// Kafka client properties file to copy into the profile
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// Kafka client property; repeatable
    #[arg(short = 'X', long = "command-property", value_name = "KEY=VALUE", value_parser = units::config)]
    settings: Vec<(String, String)>,
    /// Schema registry URL [default: the one that the cluster serves]
    #[arg(long, value_name = "URL")]
    registry: Option<String>,
    /// Replace the profile if it exists
    #[arg(long)]
    replace: bool,
}

pub fn run(command: ProfileCommand) -> anyhow::Result<()> {
    let store = Store::of_user()?;
    match command {
        ProfileCommand::Add(args) => add(&store, args),
        ProfileCommand::List { output } => list(&store, output),
        ProfileCommand::Show { name } => {
            let path = store.existing(&name)?;
            // A stray line of a password or a private key is parsed as a key.
            let properties = read(&path)?
                .into_iter()
                .filter(|(key, value)| key.contains('.') && !value.is_empty());
            let lines = properties
                .map(|(key, value)| format!("{key}={}\n", output::harmless(redacted(&key, &value))));
            output::text(&format!("# {}\n{}", path.display(), String::from_iter(lines)))
        }
        ProfileCommand::Use { name, .. } => {
            name.as_deref().map(|name| store.existing(name)).transpose()?;
            store.set_current(name.as_deref())?;
            output::line(&name.map_or("no profile is current".to_owned(), |name| {
                format!("the current profile is {name}")
            }))
        }
        ProfileCommand::Remove { name } => {
            let path = store.existing(&name)?;
            if store.current()?.as_ref() == Some(&name) {
                store.set_current(None)?;
            }
            std::fs::remove_file(path)?;
            output::line(&format!("removed profile {name}"))
        }
    }
}

fn read(path: &Path) -> anyhow::Result<BTreeMap<String, String>> {
    Ok(Given::in_file(path)?.properties())
}

fn add(store: &Store, args: AddArgs) -> anyhow::Result<()> {
    let (name, path) = (&args.name, store.path(&args.name)?);
    ensure!(
        args.replace || !path.exists(),
        "profile {name} already exists; add --replace, or edit {}",
        path.display()
    );
    let mut given = args
        .command_config
        .as_deref()
        .map(Given::in_file)
        .transpose()?
        .unwrap_or_default();
    args.settings
        .iter()
        .for_each(|(key, value)| given.remove_replaced_by(key, value));
    let mut properties = given.properties();
    let flags = [
        ("bootstrap.servers", args.bootstrap_server),
        ("schema.registry.url", args.registry),
    ];
    properties.extend(
        flags
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?)))
            .chain(args.settings),
    );
    let has_address = ["bootstrap.servers", "bootstrap.controllers"]
        .iter()
        .any(|key| properties.get(*key).is_some_and(|it| !it.is_empty()));
    ensure!(
        has_address,
        Usage("a profile needs --bootstrap-server".to_owned())
    );
    client_keys::check(properties.keys());
    let mut text = String::new();
    for (key, mut value) in properties {
        // The profile is used from other directories.
        if [".location", ".keytab", ".file"]
            .iter()
            .any(|it| key.ends_with(it))
            && Path::new(value.trim()).exists()
        {
            value = std::path::absolute(value.trim())?.display().to_string();
        }
        text += &model::property_line(&key, &value);
    }
    store.write(&path, &text)?;
    output::line(&format!(
        "saved profile {name}; select it with --profile {name} or `gracchus profile use {name}`"
    ))
}

fn list(store: &Store, format: Format) -> anyhow::Result<()> {
    let (current, mut profiles) = (store.current()?, Vec::new());
    for name in store.names() {
        let properties = read(&store.path(&name)?)?;
        profiles.push(json!({
            "profile": name,
            "current": current.as_ref() == Some(&name),
            "brokers": properties.get("bootstrap.servers"),
            "protocol": properties.get("security.protocol").map_or("PLAINTEXT", String::as_str),
        }));
    }
    if profiles.is_empty() && format == Format::Table {
        return output::line("no profiles; save one with `gracchus profile add NAME -b HOST:PORT`");
    }
    output::listed(format, &["profile", "current", "brokers", "protocol"], profiles)
}
