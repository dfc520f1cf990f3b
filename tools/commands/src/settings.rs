//! `gracchus config describe|set|unset|explain`: the settings of a running cluster.

use clap::Args;
use client::{Client, ConfigChange, ConfigDetail, ConfigEntry, ConfigResource, CreateMode};
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output::{self, Format};
use model::config::{
    ConfigKey, Kind, Synonyms, Update, client_metrics_key, group_key, named_broker_key, topic_key, topic_keys,
};
use serde_json::{Value, json};
use views::settings::{entries, key, view};

use crate::connect::ClusterArgs;

/// Whose settings.
#[derive(Clone, Debug, Args)]
#[group(id = "whose", multiple = false)]
pub(crate) struct Whose {
    /// Topic name
    #[arg(short, long, value_name = "NAME")]
    topic: Option<String>,
    /// Broker id
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// Cluster-wide defaults for all brokers
    #[arg(long)]
    all_brokers: bool,
    /// Log levels of the broker with this id; changes last until it restarts
    #[arg(long, value_name = "ID")]
    log: Option<i32>,
    /// Group id
    #[arg(short, long, value_name = "NAME")]
    group: Option<String>,
    /// Client metrics subscription name
    #[arg(long, value_name = "NAME")]
    client_metrics: Option<String>,
}

impl Whose {
    fn resource(&self) -> Option<ConfigResource> {
        let named = |name: &Option<String>, of: fn(String) -> ConfigResource| name.clone().map(of);
        named(&self.topic, ConfigResource::Topic)
            .or_else(|| self.broker.map(ConfigResource::Broker))
            .or_else(|| self.all_brokers.then_some(ConfigResource::AllBrokers))
            .or_else(|| self.log.map(ConfigResource::Loggers))
            .or_else(|| named(&self.group, ConfigResource::Group))
            .or_else(|| named(&self.client_metrics, ConfigResource::ClientMetrics))
    }

    fn require(&self) -> Result<ConfigResource, Usage> {
        let missing = "specify a resource: --topic NAME, --broker ID, --all-brokers, --log ID, --group NAME \
             or --client-metrics NAME";
        self.resource().ok_or_else(|| Usage(missing.to_owned()))
    }
}

#[derive(Debug, Args)]
pub struct DescribeArgs {
    #[command(flatten)]
    whose: Whose,
    /// Include defaults
    #[arg(short, long)]
    all: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct SetArgs {
    /// Keys to set; `KEY+=ITEM` appends to a list and `KEY-=ITEM` removes from it
    #[arg(required = true, value_name = "KEY=VALUE", value_parser = change)]
    changes: Vec<(String, ConfigChange)>,
    #[command(flatten)]
    whose: Whose,
    /// Validate the changes without applying them
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct UnsetArgs {
    /// Keys whose overrides to delete
    #[arg(required = true, value_name = "KEY")]
    keys: Vec<String>,
    #[command(flatten)]
    whose: Whose,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct ExplainArgs {
    /// Configuration key
    #[arg(value_name = "KEY")]
    setting: String,
    #[command(flatten)]
    whose: Whose,
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// Reads `key=value`, `key+=item` or `key-=item`.
pub(super) fn change(text: &str) -> Result<(String, ConfigChange), String> {
    let (key, value) = crate::units::config(text)?;
    let listed = |key: &str| key.trim_end().to_owned();
    Ok(if let Some(key) = key.strip_suffix('+') {
        (listed(key), ConfigChange::Append(value))
    } else if let Some(key) = key.strip_suffix('-') {
        (listed(key), ConfigChange::Subtract(value))
    } else {
        (key, ConfigChange::Set(value))
    })
}

pub(super) async fn describe(args: DescribeArgs) -> anyhow::Result<()> {
    let resource = args.whose.require()?;
    let client = args.cluster.connect.client().await?;
    // A request for bare values would get the keys that Kafka lacks as read-only.
    let mut entries = entries(&client, &resource, ConfigDetail::Synonyms).await?;
    entries.retain(|entry| args.all || !entry.is_default());
    if entries.is_empty() && args.cluster.output == Format::Table {
        return output::line(match resource {
            ConfigResource::AllBrokers => "no cluster-wide broker defaults are set",
            _ => "no overrides; --all includes defaults",
        });
    }
    let rows = entries.iter().map(|entry| {
        vec![
            entry.name.clone(),
            shown(entry.value.as_deref(), entry.is_sensitive),
            entry.source.label().to_owned(),
        ]
    });
    let values = entries.iter().map(|entry| json!(view(entry, &resource)));
    output::found(
        args.cluster.output,
        &["KEY", "VALUE", "SOURCE"],
        rows.collect(),
        &values.collect(),
    )
}

fn shown(value: Option<&str>, is_sensitive: bool) -> String {
    match is_sensitive {
        true => "(sensitive)".to_owned(),
        false => value.unwrap_or_default().to_owned(),
    }
}

pub(super) async fn set(args: SetArgs) -> anyhow::Result<()> {
    let resource = args.whose.require()?;
    let client = args.cluster.connect.client().await?;
    let mode = match args.dry_run {
        true => CreateMode::ValidateOnly,
        false => CreateMode::Create,
    };
    let mut changes = args.changes;
    if let ConfigResource::Loggers(_) = resource {
        changes
            .iter_mut()
            .for_each(|(_, change)| *change = as_level(change));
    }
    refuse_unknown(&client, &resource, &changes).await?;
    client.alter_configs(&resource, &changes, mode).await?;
    let names: Vec<&str> = changes.iter().map(|(name, _)| name.as_str()).collect();
    names.iter().for_each(|name| warn(&resource, name));
    let done = if args.dry_run { "could be set" } else { "set" };
    tell(&args.cluster, &resource, &names, done)
}

/// Brokers know levels in capitals only.
fn as_level(change: &ConfigChange) -> ConfigChange {
    match change {
        ConfigChange::Set(level) => ConfigChange::Set(level.to_uppercase()),
        other => other.clone(),
    }
}

pub(super) async fn unset(args: UnsetArgs) -> anyhow::Result<()> {
    let resource = args.whose.require()?;
    let client = args.cluster.connect.client().await?;
    let changes: Vec<_> = args
        .keys
        .iter()
        .map(|name| (name.clone(), ConfigChange::Delete))
        .collect();
    refuse_unknown(&client, &resource, &changes).await?;
    client
        .alter_configs(&resource, &changes, CreateMode::Create)
        .await?;
    let names: Vec<&str> = args.keys.iter().map(String::as_str).collect();
    let is_unknown =
        |name: &&&str| key(&resource, name).is_none() && !matches!(resource, ConfigResource::Loggers(_));
    for name in names.iter().filter(is_unknown) {
        eprintln!(
            "warning: unknown configuration key {name} for {resource}; `gracchus config describe` lists the \
             overrides"
        );
    }
    tell(&args.cluster, &resource, &names, "not set any more")
}

/// Refuses changes of settings that no topic has: a broker takes back whatever it is told to, without a word.
pub(super) async fn refuse_unknown(
    client: &Client,
    resource: &ConfigResource,
    changes: &[(String, ConfigChange)],
) -> anyhow::Result<()> {
    let names = changes.iter().map(|(name, _)| name);
    let mut unknown: Vec<&String> = names.filter(|name| topic_key(name).is_none()).collect();
    if unknown.is_empty() || !matches!(resource, ConfigResource::Topic(_)) {
        return Ok(());
    }
    // Another broker may know more of them than this program.
    let known = entries(client, resource, ConfigDetail::Values).await?;
    unknown.retain(|name| known.iter().all(|entry| entry.name != **name));
    let told = unknown
        .iter()
        .map(|name| format!("unknown topic configuration key {name}{}", topic_hint(name)));
    let told: Vec<String> = told.collect();
    anyhow::ensure!(
        told.is_empty(),
        "{resource} was not changed: {}",
        told.join("\n  ")
    );
    Ok(())
}

/// What may have been meant by a name that is no setting of topics, as the end of a sentence; else nothing.
pub(super) fn topic_hint(name: &str) -> String {
    let nearest = broker::config::nearest_key(name, topic_keys().iter().map(|key| key.name));
    let nearest = nearest.filter(|nearest| *nearest != name);
    nearest
        .map(|nearest| format!("; did you mean {nearest}?"))
        .unwrap_or_default()
}

fn tell(cluster: &ClusterArgs, resource: &ConfigResource, names: &[&str], done: &str) -> anyhow::Result<()> {
    // `done` and `of` are JSON values that programs compare.
    let verb = match done {
        "not set any more" => "unset",
        "could be set" => "can be set (dry run: nothing was changed)",
        other => other,
    };
    let sentence = format!("{resource}: {} {verb}", names.join(", "));
    let of = match resource {
        ConfigResource::Loggers(id) => format!("the log of broker {id}"),
        other => other.to_string(),
    };
    output::done(
        cluster.output,
        &sentence,
        &json!({ "of": of, "settings": names, "result": done }),
    )
}

/// What was taken, and will not do what was meant.
fn warn(resource: &ConfigResource, name: &str) {
    if matches!(resource, ConfigResource::Loggers(_)) {
        return;
    }
    match key(resource, name) {
        Some(key) if !key.is_honoured() => {
            eprintln!("warning: {name} is stored but has no effect in this version");
        }
        Some(_) => {}
        None => match topic_key(name).map(|key| &key.synonyms) {
            Some(Synonyms::Same(meant) | Synonyms::Units([(meant, _), ..])) => {
                eprintln!(
                    "warning: {name} has no effect on brokers; the broker key for the topic default is \
                     {meant}"
                );
            }
            _ => eprintln!("warning: {name} is not a broker configuration key; it is stored for plugins"),
        },
    }
}

pub(super) async fn explain(args: ExplainArgs) -> anyhow::Result<()> {
    let name = args.setting.as_str();
    let resource = args.whose.resource();
    let keys: Vec<&ConfigKey> = match &resource {
        Some(resource) => key(resource, name).into_iter().collect(),
        // A topic's key may be a broker's, too.
        None => [topic_key, named_broker_key, group_key, client_metrics_key]
            .into_iter()
            .filter_map(|find| find(name))
            .collect(),
    };
    let entry = match &resource {
        Some(resource) => {
            let client = args.cluster.connect.client().await?;
            let all = entries(&client, resource, ConfigDetail::Synonyms).await?;
            all.into_iter().find(|entry| entry.name == name)
        }
        None => None,
    };
    if keys.is_empty() && entry.is_none() {
        let whose = resource.map_or_else(String::new, |resource| format!(" for {resource}"));
        anyhow::bail!("unknown configuration key {name}{whose}; see docs/reference/configuration.md");
    }
    let page = explanation(name, &keys, resource.as_ref(), entry.as_ref());
    let json = explanation_json(name, &keys, entry.as_ref());
    output::either(args.cluster.output, &page, &json)
}

fn explanation(
    name: &str,
    keys: &[&ConfigKey],
    resource: Option<&ConfigResource>,
    entry: Option<&ConfigEntry>,
) -> String {
    let mut text = String::new();
    if let (Some(resource), Some(entry)) = (resource, entry) {
        let value = shown(entry.value.as_deref().or(Some("not set")), entry.is_sensitive);
        text += &format!("{name} of {resource} is {value}\n\n");
    }
    let pages: Vec<String> = keys.iter().map(|key| page(key)).collect();
    text += &pages.join("\n");
    if let Some(entry) = entry.filter(|entry| !entry.synonyms.is_empty()) {
        let row = |it: &client::ConfigSynonym| {
            let value = shown(it.value.as_deref(), entry.is_sensitive);
            vec![it.source.label().to_owned(), it.name.clone(), value]
        };
        let rows = entry.synonyms.iter().map(row).collect();
        text += "\nprecedence, highest first:\n";
        text += &output::table(&["SOURCE", "KEY", "VALUE"], rows);
    }
    text
}

/// What is known of a key, whatever it is set to.
fn page(key: &ConfigKey) -> String {
    let default = match key.default {
        None => "none".to_owned(),
        Some("") => "empty".to_owned(),
        Some(text) => text.to_owned(),
    };
    format!(
        "{} ({})\n  {}\n  valid values: {}; default: {default}\n  {}\n",
        key.name,
        kind(key),
        does(key),
        key.expected(),
        changes(key)
    )
}

fn does(key: &ConfigKey) -> String {
    match key.is_honoured() {
        true => key.doc.to_owned(),
        false => format!("{}.", key.effect()),
    }
}

fn kind(key: &ConfigKey) -> String {
    format!("{}, {}", scope(key).0, type_name(key))
}

/// The name of a key's scope, and its spelling in the JSON field `of`, which programs may compare.
fn scope(key: &ConfigKey) -> (&'static str, &'static str) {
    use model::config::Scope;
    match key.scope {
        Scope::Broker => ("broker", "a broker's"),
        Scope::Topic => ("topic", "a topic's"),
        Scope::Group => ("group", "a group's"),
        Scope::ClientMetrics => ("client metrics", "client metrics'"),
    }
}

fn type_name(key: &ConfigKey) -> &'static str {
    match key.kind {
        Kind::Password => "secret",
        kind => kind.name(),
    }
}

/// How it changes, and from when on a change holds.
fn changes(key: &ConfigKey) -> &'static str {
    match key.update {
        Update::ReadOnly => "read-only; set it in the broker's file or environment and restart",
        Update::PerListener => "dynamic per listener, as listener.name.NAME.KEY; no restart needed",
        Update::PerBroker => "dynamic per broker; no restart needed",
        Update::ClusterWide => "dynamic per broker or cluster-wide; no restart needed",
        Update::PerResource => "dynamic; no restart needed",
    }
}

fn explanation_json(name: &str, keys: &[&ConfigKey], entry: Option<&ConfigEntry>) -> Value {
    let known = keys.iter().map(|key| {
        json!({
            "of": format!("{}, {}", scope(key).1, type_name(key)),
            "scope": scope(key).0,
            "type": type_name(key),
            "does": does(key),
            "takes": key.expected(),
            "built_in": key.default,
            "default": key.default,
            "has_effect": key.is_honoured(),
            "changes": changes(key),
        })
    });
    let layers = entry.iter().flat_map(|entry| &entry.synonyms);
    let layers = layers.map(|it| json!({ "from": it.source.words(), "source_name": it.source.label(), "name": it.name, "value": it.value }));
    json!({
        "name": name,
        "value": entry.and_then(|entry| entry.value.as_deref()),
        "from": entry.map(|entry| entry.source.words()),
        "source_name": entry.map(|entry| entry.source.label()),
        "layers": layers.collect::<Vec<_>>(),
        "keys": known.collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use client::{ConfigSource, ConfigSynonym};

    use super::*;

    #[test]
    fn a_list_is_added_to_and_taken_from() {
        let set = |value: &str| ConfigChange::Set(value.to_owned());
        for (text, key, expected) in [
            ("a=b=c", "a", set("b=c")),
            ("a=", "a", set("")),
            ("a+=b", "a", ConfigChange::Append("b".to_owned())),
            ("a-=b", "a", ConfigChange::Subtract("b".to_owned())),
        ] {
            assert_eq!(change(text), Ok((key.to_owned(), expected)), "{text}");
        }
        assert!(change("a").is_err());
    }

    #[test]
    fn an_explanation_says_what_holds_why_and_from_when_on() {
        let layer = |name: &str, value: &str, source| ConfigSynonym {
            name: name.to_owned(),
            value: Some(value.to_owned()),
            source,
        };
        let entry = ConfigEntry {
            name: "retention.ms".to_owned(),
            value: Some("7".to_owned()),
            source: ConfigSource::Topic,
            is_sensitive: false,
            is_read_only: false,
            synonyms: vec![
                layer("retention.ms", "7", ConfigSource::Topic),
                layer("log.retention.hours", "168", ConfigSource::Default),
            ],
            documentation: None,
        };
        let topic = ConfigResource::Topic("t".to_owned());
        let text = explanation(
            "retention.ms",
            &[topic_key("retention.ms").unwrap()],
            Some(&topic),
            Some(&entry),
        );
        let expected = "\
retention.ms of topic t is 7

retention.ms (topic, long)
  How long records are retained before old segments are deleted. -1 means no limit.
  valid values: an integer from -1 to 9223372036854775807; default: 604800000
  dynamic; no restart needed

precedence, highest first:
SOURCE    KEY                   VALUE
topic     retention.ms          7
default   log.retention.hours   168
";
        assert_eq!(text, expected);
    }
}
