//! `gracchus config describe|set|unset|explain`: the settings of a running cluster.

use clap::Args;
use client::{Client, ConfigChange, ConfigDetail, ConfigEntry, ConfigResource, CreateMode};
use model::config::{
    ConfigKey, Kind, Synonyms, Update, client_metrics_key, group_key, named_broker_key, topic_key, topic_keys,
};
use serde_json::{Value, json};
use views::settings::{entries, key, view};

use super::topic::ClusterArgs;
use crate::args::Format;
use crate::failure::Usage;
use crate::output;

/// Whose settings.
#[derive(Clone, Debug, Args)]
#[group(id = "whose", multiple = false)]
pub(crate) struct Whose {
    /// Topic name
    #[arg(short, long, value_name = "NAME")]
    topic: Option<String>,
    /// A broker's, by its node.id
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// Those of all brokers that have nothing else of their own
    #[arg(long)]
    all_brokers: bool,
    /// What a broker logs, by its node.id: a level for each part, until it starts again
    #[arg(long, value_name = "ID")]
    log: Option<i32>,
    /// Group id
    #[arg(short, long, value_name = "NAME")]
    group: Option<String>,
    /// Those of a subscription to client metrics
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
        let missing = "say whose settings: --topic NAME, --broker ID, --all-brokers, --log ID, --group NAME or \
                       --client-metrics NAME";
        self.resource().ok_or_else(|| Usage(missing.to_owned()))
    }
}

#[derive(Debug, Args)]
pub(crate) struct DescribeArgs {
    #[command(flatten)]
    whose: Whose,
    /// Include defaults
    #[arg(short, long)]
    all: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub(crate) struct SetArgs {
    /// The settings; `KEY+=ITEM` adds to a list, `KEY-=ITEM` takes out of it
    #[arg(required = true, value_name = "KEY=VALUE", value_parser = change)]
    changes: Vec<(String, ConfigChange)>,
    #[command(flatten)]
    whose: Whose,
    /// Only say whether they could be set
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub(crate) struct UnsetArgs {
    /// The settings that shall be as they are without this
    #[arg(required = true, value_name = "KEY")]
    keys: Vec<String>,
    #[command(flatten)]
    whose: Whose,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ExplainArgs {
    /// The setting
    #[arg(value_name = "KEY")]
    setting: String,
    #[command(flatten)]
    whose: Whose,
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// Reads `key=value`, `key+=item` or `key-=item`.
pub(super) fn change(text: &str) -> Result<(String, ConfigChange), String> {
    let (key, value) = crate::args::key_value(text)?;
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
            ConfigResource::AllBrokers => "nothing is set for all brokers",
            _ => "every setting is as built in; --all shows them",
        });
    }
    let rows = entries.iter().map(|entry| {
        vec![
            entry.name.clone(),
            shown(entry.value.as_deref(), entry.is_sensitive),
            entry.source.words().to_owned(),
        ]
    });
    let values = entries.iter().map(|entry| json!(view(entry, &resource)));
    output::found(
        args.cluster.output,
        &["SETTING", "VALUE", "FROM"],
        rows.collect(),
        &values.collect(),
    )
}

fn shown(value: Option<&str>, is_sensitive: bool) -> String {
    match is_sensitive {
        true => "(secret)".to_owned(),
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
            "warning: there is no setting {name} of {resource}; `gracchus config describe` shows what is set"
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
        .map(|name| format!("no topic has a setting {name}{}", topic_hint(name)));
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
    let sentence = format!("{resource}: {} {done}", names.join(", "));
    output::done(
        cluster.output,
        &sentence,
        &json!({ "of": resource.to_string(), "settings": names, "result": done }),
    )
}

/// What was taken, and will not do what was meant.
fn warn(resource: &ConfigResource, name: &str) {
    if matches!(resource, ConfigResource::Loggers(_)) {
        return;
    }
    match key(resource, name) {
        Some(key) if !key.is_honoured() => {
            eprintln!("warning: {name} is kept, and without effect in this version");
        }
        Some(_) => {}
        None => match topic_key(name).map(|key| &key.synonyms) {
            Some(Synonyms::Same(meant) | Synonyms::Units([(meant, _), ..])) => {
                eprintln!(
                    "warning: {name} does nothing for brokers; the default of all topics is called {meant}"
                );
            }
            _ => eprintln!("warning: {name} is kept for plug-ins; no broker has such a setting of its own"),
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
        let whose = resource.map_or_else(|| "here".to_owned(), |resource| format!("for {resource}"));
        anyhow::bail!(
            "there is no setting {name} {whose}; docs/reference/configuration.md lists all there are"
        );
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
            vec![it.source.words().to_owned(), it.name.clone(), value]
        };
        let rows = entry.synonyms.iter().map(row).collect();
        text += "\nprecedence, highest first:\n";
        text += &output::table(&["FROM", "SETTING", "VALUE"], rows);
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
        "{} ({})\n  {}\n  takes {}; built in: {default}\n  {}\n",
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
    use model::config::Scope;
    let whose = match key.scope {
        Scope::Broker => "a broker's",
        Scope::Topic => "a topic's",
        Scope::Group => "a group's",
        Scope::ClientMetrics => "client metrics'",
    };
    let kind = match key.kind {
        Kind::Password => "secret",
        kind => kind.name(),
    };
    format!("{whose}, {kind}")
}

/// How it changes, and from when on a change holds.
fn changes(key: &ConfigKey) -> &'static str {
    match key.update {
        Update::ReadOnly => "changes with a restart: it stands in the broker's file or environment",
        Update::PerListener => "changes while the broker runs, for one listener: as listener.name.NAME.KEY",
        Update::PerBroker => "dynamic per broker; no restart needed",
        Update::ClusterWide => "dynamic per broker or cluster-wide; no restart needed",
        Update::PerResource => "dynamic; no restart needed",
    }
}

fn explanation_json(name: &str, keys: &[&ConfigKey], entry: Option<&ConfigEntry>) -> Value {
    let known = keys.iter().map(|key| {
        json!({
            "of": kind(key),
            "does": does(key),
            "takes": key.expected(),
            "built_in": key.default,
            "has_effect": key.is_honoured(),
            "changes": changes(key),
        })
    });
    let layers = entry.iter().flat_map(|entry| &entry.synonyms);
    let layers = layers.map(|it| json!({ "from": it.source.words(), "name": it.name, "value": it.value }));
    json!({
        "name": name,
        "value": entry.and_then(|entry| entry.value.as_deref()),
        "from": entry.map(|entry| entry.source.words()),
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

retention.ms (a topic's, long)
  How long records are kept; -1 keeps them for ever.
  takes a whole number from -1 to 9223372036854775807; built in: 604800000
  dynamic; no restart needed

precedence, highest first:
FROM       SETTING               VALUE
topic      retention.ms          7
built in   log.retention.hours   168
";
        assert_eq!(text, expected);
    }
}
