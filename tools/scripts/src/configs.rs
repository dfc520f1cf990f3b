//! `kafka-configs`: its flags and its lines.

mod credentials;
mod quotas;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use client::{
    Client, ClientError, ConfigChange, ConfigDetail, ConfigEntry, ConfigResource, ConfigSource, CreateMode,
};
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output;
use model::validate_topic_name;
use views::settings::{self, is_own};

use super::admin::ask;
use super::java;
use super::options::{Flag, Misuse, OF_EITHER, Parsed, Script, ZOOKEEPER, flag, option};

pub(super) const SCRIPT: Script = Script {
    about: "This tool helps to manipulate and describe entity config for a topic, client, user, broker, ip, client-metrics \
            or group",
    flags: &[OF_EITHER, FLAGS],
    program: None,
    run,
};

const FLAGS: &[Flag] = &[
    option(
        "add-config",
        "String: k1=v1,k2=[v2,v3]",
        "Comma-separated configurations to set; put a value that contains commas in square brackets.",
    ),
    option(
        "add-config-file",
        "String: file",
        "Java properties file of configurations to set.",
    ),
    flag(
        "all",
        "With --describe: include static and default configurations.",
    ),
    flag("alter", "Alter the configuration of an entity."),
    option("broker", "String: id", "Broker id."),
    flag("broker-defaults", "The cluster-wide default for brokers."),
    option("broker-logger", "String: id", "Broker id, for its loggers."),
    option("client", "String: client id", "Client id, for its quotas."),
    flag("client-defaults", "The default quotas for clients."),
    option(
        "client-metrics",
        "String: name",
        "Client metrics subscription name.",
    ),
    option("delete-config", "String: k1,k2", "Configuration keys to delete."),
    flag(
        "describe",
        "Describe the configuration of an entity, or of all entities of a type.",
    ),
    flag(
        "entity-default",
        "Select the default entity of brokers, users, clients or ips, instead of a name.",
    ),
    option("entity-name", "String: name", "Entity name."),
    option(
        "entity-type",
        "String: type",
        "topics, brokers, broker-loggers, groups, client-metrics, users, clients, ips.",
    ),
    option("group", "String: name", "Group id."),
    option("ip", "String: address", "IP address, for its quotas."),
    flag("ip-defaults", "The default quotas for IP addresses."),
    option("topic", "String: name", "Topic name."),
    option(
        "user",
        "String: principal",
        "User name, for its quotas and SCRAM credentials.",
    ),
    flag("user-defaults", "The default quotas for users."),
    option(
        "zk-tls-config-file",
        "String",
        "Not supported; Kafka no longer uses ZooKeeper.",
    ),
    ZOOKEEPER,
];

const TYPES: [&str; 8] = [
    "broker-loggers",
    "topics",
    "clients",
    "users",
    "brokers",
    "ips",
    "client-metrics",
    "groups",
];

/// Flags that name type and entity at one time.
const NAMED: [(&str, &str); 8] = [
    ("topic", "topics"),
    ("client", "clients"),
    ("user", "users"),
    ("broker", "brokers"),
    ("broker-logger", "broker-loggers"),
    ("ip", "ips"),
    ("client-metrics", "client-metrics"),
    ("group", "groups"),
];

/// The same for what has no name.
const DEFAULTS: [(&str, &str); 4] = [
    ("client-defaults", "clients"),
    ("user-defaults", "users"),
    ("broker-defaults", "brokers"),
    ("ip-defaults", "ips"),
];

/// Types that all entities of may have settings in common.
const WITH_DEFAULTS: [&str; 4] = ["users", "clients", "brokers", "ips"];

/// What is to be shown or changed: a type, and a name where one was given; the empty one stands for all.
#[derive(Debug, PartialEq, Eq)]
struct Entity {
    kind: String,
    name: Option<String>,
    /// A user's clients, or a client's users, have quotas together.
    with: Option<(String, Option<String>)>,
}

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    let entity = check(parsed)?;
    let changes = changes(parsed)?;
    let has_quotas = matches!(&*entity.kind, "users" | "clients" | "ips");
    if has_quotas {
        quotas::check(&entity, &changes)?;
    }
    let is_of_users = entity.kind == "users" && entity.with.is_none();
    let logins = match is_of_users {
        true => credentials::among(&entity, &changes)?,
        false => Vec::new(),
    };
    let outcome = ask(parsed, async |client| match (has_quotas, parsed.has("alter")) {
        (false, true) => alter(client, &entity, &changes).await,
        (false, false) => describe(client, &entity, parsed.has("all")).await,
        (true, true) if !logins.is_empty() => credentials::alter(client, &entity, &logins).await,
        (true, false) if is_of_users => {
            quotas::describe(client, &entity).await?;
            credentials::describe(client, &entity).await
        }
        (true, true) => quotas::alter(client, &entity, &changes).await,
        (true, false) => quotas::describe(client, &entity).await,
    });
    outcome.map_err(|error| match error.downcast_ref::<ClientError>() {
        Some(refusal) => {
            eprintln!("Error while executing config command");
            eprintln!(
                "java.util.concurrent.ExecutionException: {}",
                java::exception_of(refusal)
            );
            Exit(1).into()
        }
        None => error,
    })
}

/// The entity, once the flags make sense together.
fn check(parsed: &Parsed) -> Result<Entity, Misuse> {
    let plain = |text: &str| Err(Misuse::plain(text));
    parsed.action(&["alter", "describe"], "--describe, --alter")?;
    for changes in ["add-config", "delete-config"] {
        parsed.forbid_with("describe", &[changes])?;
    }
    match (parsed.has("bootstrap-server"), parsed.has("bootstrap-controller")) {
        (false, false) => {
            return plain("Either --bootstrap-server or --bootstrap-controller must be specified.");
        }
        (true, true) => {
            return plain("Only one of --bootstrap-server or --bootstrap-controller can be specified");
        }
        _ => {}
    }
    let entity = entity(parsed)?;
    let has_name = entity.name.as_ref().is_some_and(|name| !name.is_empty());
    let has_default = entity.name.as_ref().is_some_and(String::is_empty);
    let kind = &*entity.kind;
    let is_of_brokers = matches!(kind, "brokers" | "broker-loggers");
    if let Some(name) = entity.name.as_ref().filter(|_| has_name && is_of_brokers)
        && name.parse::<i32>().is_err()
    {
        let text = format!("The entity name for {kind} must be a valid integer broker id, but it is: {name}");
        return Err(Misuse::plain(text));
    }
    if parsed.has("describe") {
        if has_default && !WITH_DEFAULTS.contains(&kind) {
            let text = format!("--entity-default must not be specified with --describe of {kind}");
            return Err(Misuse::plain(text));
        }
        if kind == "broker-loggers" && !has_name {
            return plain("An entity name must be specified with --describe of broker-loggers");
        }
        return Ok(entity);
    }
    if WITH_DEFAULTS.contains(&kind) {
        if !has_name && !has_default {
            return plain(
                "An entity-name or default entity must be specified with --alter of users, clients, brokers or ips",
            );
        }
    } else if !has_name {
        let text = format!("An entity name must be specified with --alter of {kind}");
        return Err(Misuse::plain(text));
    }
    if parsed.has("add-config") && parsed.has("add-config-file") {
        return plain("Only one of --add-config or --add-config-file must be specified");
    }
    if matches!(entity.with, Some((_, None))) {
        return plain("An entity name must be specified for every entity type");
    }
    if !["add-config", "add-config-file", "delete-config"]
        .iter()
        .any(|name| parsed.has(name))
    {
        return plain(
            "At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter",
        );
    }
    Ok(entity)
}

fn entity(parsed: &Parsed) -> Result<Entity, Misuse> {
    let mut kinds = parsed.all("entity-type");
    let mut names: Vec<String> = parsed.all("entity-name");
    if parsed.has("entity-default") {
        names.push(String::new());
    }
    let is_general = !kinds.is_empty() || !names.is_empty();
    for (flag, kind) in NAMED.iter().filter(|(flag, _)| parsed.has(flag)) {
        kinds.push((*kind).to_owned());
        names.extend(parsed.get(flag).map(str::to_owned));
    }
    for (_, kind) in DEFAULTS.iter().filter(|(flag, _)| parsed.has(flag)) {
        kinds.push((*kind).to_owned());
        names.push(String::new());
    }
    let is_specific = NAMED.iter().chain(&DEFAULTS).any(|(flag, _)| parsed.has(flag));
    if let Some(twice) = kinds
        .iter()
        .enumerate()
        .find(|(at, kind)| kinds.iter().take(*at).any(|it| it == *kind))
    {
        return Err(Misuse::plain(format!(
            "Duplicate entity type(s) specified: {}",
            twice.1
        )));
    }
    if let Some(unknown) = kinds.iter().find(|kind| !TYPES.contains(&kind.as_str())) {
        return Err(Misuse::plain(format!(
            "Invalid entity type {unknown}, the entity type must be one of {} with a --bootstrap-server or \
             --bootstrap-controller argument",
            TYPES.join(", ")
        )));
    }
    let is_pair = kinds.len() == 2 && kinds.iter().all(|kind| matches!(&**kind, "users" | "clients"));
    if kinds.len() > 1 && !is_pair {
        return Err(Misuse::plain(
            "Only 'users' and 'clients' entity types may be specified together",
        ));
    }
    if is_general && is_specific {
        return Err(Misuse::plain(
            "--entity-{type,name,default} should not be used in conjunction with specific entity flags",
        ));
    }
    let (mut kinds, mut names) = (kinds.into_iter(), names.into_iter());
    match kinds.next() {
        Some(kind) => Ok(Entity {
            kind,
            name: names.next(),
            with: kinds.next().map(|kind| (kind, names.next())),
        }),
        None => Err(Misuse::plain("At least one entity type must be specified")),
    }
}

/// What `--add-config`, `--add-config-file` and `--delete-config` say.
fn changes(parsed: &Parsed) -> anyhow::Result<Vec<(String, ConfigChange)>> {
    let mut added = BTreeMap::from_iter(parsed.settings(&["add-config-file"], &[])?);
    for text in parsed.all("add-config") {
        added.extend(added_configs(&text)?);
    }
    let is_letter = |c: char| c.is_ascii_alphanumeric() || "$._-".contains(c);
    if let Some(name) = added.keys().find(|name| !name.chars().all(is_letter)) {
        let text = format!("Invalid character found for config key: {name}");
        return Err(Misuse::plain(text).into());
    }
    let deleted = parsed.all("delete-config");
    let deleted = deleted
        .iter()
        .flat_map(|text| text.trim_end_matches(',').split(','))
        .map(str::trim);
    let added = added
        .into_iter()
        .map(|(name, value)| (name, ConfigChange::Set(value)));
    Ok(added
        .chain(deleted.map(|name| (name.to_owned(), ConfigChange::Delete)))
        .collect())
}

/// Splits `k1=v1,k2=[v2,v3]`: not at commas in brackets.
fn added_configs(text: &str) -> Result<Vec<(String, String)>, Misuse> {
    let mut parts = vec![String::new()];
    let mut depth = 0;
    // Java's `split` drops empty items at the end.
    for letter in text.trim_end_matches(',').chars() {
        match letter {
            '[' => depth = 1,
            ']' => depth = 0,
            ',' if depth == 0 => parts.push(String::new()),
            _ => parts.last_mut().into_iter().for_each(|part| part.push(letter)),
        }
    }
    let pair = |part: &String| {
        let (name, value) = part.split_once('=')?;
        Some((name.trim().to_owned(), value.trim().to_owned()))
    };
    let pairs: Option<Vec<_>> = parts.iter().map(pair).collect();
    pairs.ok_or_else(|| {
        Misuse::plain(
            "Invalid entity config: all configs to be added must be in the format \"key=val\" or  \"key=[val1,val2]\" to \
             group values which contain commas.",
        )
    })
}

fn resource(kind: &str, name: &str) -> ConfigResource {
    let id = || name.parse().unwrap_or(-1);
    match kind {
        "topics" => ConfigResource::Topic(name.to_owned()),
        "brokers" if name.is_empty() => ConfigResource::AllBrokers,
        "brokers" => ConfigResource::Broker(id()),
        "broker-loggers" => ConfigResource::Loggers(id()),
        "groups" => ConfigResource::Group(name.to_owned()),
        _ => ConfigResource::ClientMetrics(name.to_owned()),
    }
}

/// A type's name for one of them.
fn singular(kind: &str) -> &str {
    kind.strip_suffix('s').unwrap_or(kind)
}

async fn alter(client: &Client, entity: &Entity, changes: &[(String, ConfigChange)]) -> anyhow::Result<()> {
    let name = entity.name.as_deref().unwrap_or_default();
    let resource = resource(&entity.kind, name);
    if let ConfigResource::Loggers(_) = resource {
        let known = described(client, &resource).await?;
        let is_known = |name: &String| known.iter().any(|entry| entry.name == *name);
        let unknown = changes
            .iter()
            .map(|(name, _)| name)
            .filter(|name| !is_known(name));
        let unknown: Vec<&str> = unknown.map(String::as_str).collect();
        if !unknown.is_empty() {
            let text = format!("Invalid broker logger(s): {}", unknown.join(","));
            return Err(Misuse::plain(text).into());
        }
    }
    client
        .alter_configs(&resource, changes, CreateMode::Create)
        .await?;
    completed(entity)
}

fn completed(entity: &Entity) -> anyhow::Result<()> {
    let kind = &entity.kind;
    output::line(&match entity.name.as_deref().unwrap_or_default() {
        "" => format!("Completed updating default config for {kind} in the cluster."),
        name => format!("Completed updating config for {} {name}.", singular(kind)),
    })
}

async fn described(client: &Client, resource: &ConfigResource) -> anyhow::Result<Vec<ConfigEntry>> {
    let mut entries = settings::entries(client, resource, ConfigDetail::Synonyms).await?;
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(entries)
}

async fn describe(client: &Client, entity: &Entity, all: bool) -> anyhow::Result<()> {
    let is_of_kind = |it: &ConfigResource| {
        let of = |kind: &str| entity.kind == kind;
        match it {
            ConfigResource::Topic(_) => of("topics"),
            ConfigResource::Broker(_) => of("brokers"),
            ConfigResource::Loggers(_) => of("broker-loggers"),
            ConfigResource::Group(_) => of("groups"),
            ConfigResource::ClientMetrics(_) => of("client-metrics"),
            ConfigResource::AllBrokers => false,
        }
    };
    let name = match entity.name.as_deref() {
        Some(name) if entity.kind == "topics" => {
            validate_topic_name(name)
                .map_err(|error| Misuse::plain(format!("Topic name is invalid: {error}")))?;
            Some(name)
        }
        name => name,
    };
    let named = name.map(|name| resource(&entity.kind, name));
    let mut known: Vec<ConfigResource> = match named {
        Some(ConfigResource::AllBrokers) => Vec::new(),
        // Controllers list nothing.
        _ if client.config().bootstrap_servers.is_empty() => named.clone().into_iter().collect(),
        _ => client.list_config_resources().await?,
    };
    known.retain(is_of_kind);
    if let (Some(named), Some(name)) = (&named, name)
        && *named != ConfigResource::AllBrokers
        && !known.contains(named)
    {
        let kind = singular(&entity.kind);
        return output::line(&format!(
            "The {kind} '{name}' doesn't exist and doesn't have dynamic config."
        ));
    }
    let mut wanted = named.map_or(known, |named| vec![named]);
    if name.is_none() && entity.kind == "brokers" {
        wanted.push(ConfigResource::AllBrokers);
    }
    for resource in wanted {
        let entries = described(client, &resource).await?;
        output::text(&description(&entity.kind, &resource, &entries, all))?;
    }
    Ok(())
}

/// What `--describe` prints of one resource.
fn description(kind: &str, resource: &ConfigResource, entries: &[ConfigEntry], all: bool) -> String {
    let name = match resource {
        ConfigResource::Topic(name) | ConfigResource::Group(name) | ConfigResource::ClientMetrics(name) => {
            name.clone()
        }
        ConfigResource::Broker(id) | ConfigResource::Loggers(id) => id.to_string(),
        ConfigResource::AllBrokers => String::new(),
    };
    let mut text = match (&*name, all) {
        ("", _) => format!("Default configs for {kind} in the cluster are:\n"),
        (name, true) => format!("All configs for {} {name} are:\n", singular(kind)),
        (name, false) => format!("Dynamic configs for {} {name} are:\n", singular(kind)),
    };
    for entry in entries.iter().filter(|entry| all || is_own(entry, resource)) {
        let value = |value: &Option<String>| value.clone().unwrap_or_else(|| "null".to_owned());
        let synonyms = entry.synonyms.iter();
        let synonyms = synonyms.map(|it| format!("{}:{}={}", source(it.source), it.name, value(&it.value)));
        text += &format!(
            "  {}={} sensitive={} synonyms={{{}}}\n",
            entry.name,
            value(&entry.value),
            entry.is_sensitive,
            synonyms.collect::<Vec<_>>().join(", ")
        );
    }
    text
}

fn source(source: ConfigSource) -> &'static str {
    match source {
        ConfigSource::Topic => "DYNAMIC_TOPIC_CONFIG",
        ConfigSource::Broker => "DYNAMIC_BROKER_CONFIG",
        ConfigSource::AllBrokers => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        ConfigSource::File => "STATIC_BROKER_CONFIG",
        ConfigSource::Default => "DEFAULT_CONFIG",
        ConfigSource::Logger => "DYNAMIC_BROKER_LOGGER_CONFIG",
        ConfigSource::ClientMetrics => "DYNAMIC_CLIENT_METRICS_CONFIG",
        ConfigSource::Group => "DYNAMIC_GROUP_CONFIG",
        ConfigSource::Unknown => "UNKNOWN",
    }
}
