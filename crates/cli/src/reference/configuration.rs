//! The page of the configuration, from the table of keys.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use model::config::{
    ConfigKey, Effect, Synonyms, Update, Valid, broker_chapters, client_metrics_keys, group_keys,
    hidden_broker_keys, topic_keys,
};

use super::{cell, heading};

/// Every key, and what setting it comes to.
pub(super) fn page() -> String {
    let mut page = heading("Configuration");
    page.push_str(
        "Keys, types, defaults and valid values are those of Apache Kafka 4.4.0, except for keys marked \
         as Gracchus-specific. In `server.properties`, write a key as shown. As an environment variable, \
         write `KAFKA_` or `KAFKA_CFG_` followed by the key in upper case, with `_` for a dot, `__` for \
         an underscore and `___` for a dash. An invalid value prevents startup, even for a key that has \
         no effect. An unknown key is reported and ignored, except that an unknown `ssl.*` or `sasl.*` \
         key prevents startup of a node that uses TLS or SASL.\n\nThe *Update mode* column shows how a \
         key can be changed. A `read-only` key requires a restart. The others are dynamic and take \
         effect immediately: `cluster-wide` for all brokers or for one, `per-broker` for one broker, \
         `per-listener` for one listener of a broker, and `dynamic` for a topic, group or subscription. \
         Set them with `gracchus config set`, `kafka-configs` or any admin client. `max.connections`, \
         `max.connection.creation.rate`, `num.network.threads` and the TLS and SASL keys can be \
         overridden for one listener as `listener.name.NAME.KEY`. Other keys with that prefix, and the \
         keys of plugins, are accepted but ignored.\n\nThe keys in the tables are **supported**. Below \
         each table are the keys that are **accepted but ignored** (validated, stored and described) or \
         **rejected**, with the reason. Topics, groups and subscriptions reject any key that is not on \
         this page, including Apache Kafka's internal group keys.\n",
    );
    for chapter in broker_chapters() {
        chapter_of(&mut page, chapter.title, chapter.keys);
    }
    chapter_of(
        &mut page,
        "Broker keys hidden from DescribeConfigs",
        hidden_broker_keys(),
    );
    chapter_of(&mut page, "Topics", topic_keys());
    chapter_of(&mut page, "Groups", group_keys());
    chapter_of(&mut page, "Client metrics subscriptions", client_metrics_keys());
    page
}

/// The keys that do something, each with its doc; then the others, by the reason.
fn chapter_of(page: &mut String, title: &str, keys: &[ConfigKey]) {
    let _ = write!(page, "\n## {title}\n");
    if keys.iter().any(ConfigKey::is_honoured) {
        page.push_str(
            "\n| Key | Type | Default | Update mode | Description |\n| --- | --- | --- | --- | --- |\n",
        );
    }
    for key in keys.iter().filter(|key| key.is_honoured()) {
        let _ = writeln!(
            page,
            "| `{}` | {} | {} | {} | {} |",
            key.name,
            key.kind.name(),
            cell(&default(key)),
            change(key),
            cell(&what_it_does(key))
        );
    }
    let mut others = BTreeMap::<Effect, Vec<String>>::new();
    for key in keys.iter().filter(|key| !key.is_honoured()) {
        others
            .entry(key.effect())
            .or_default()
            .push(format!("`{}`", key.name));
    }
    for (effect, names) in others {
        let _ = write!(page, "\n{effect}: {}.\n", names.join(", "));
    }
}

fn default(key: &ConfigKey) -> String {
    match (key.synonyms, key.default) {
        (Synonyms::Same(name), _) => format!("`{name}`"),
        (Synonyms::Units(names), _) => {
            let names: Vec<_> = names.iter().map(|(name, _)| format!("`{name}`")).collect();
            names.join(", else ")
        }
        (Synonyms::None, None) => "none".to_owned(),
        (Synonyms::None, Some("")) => "empty".to_owned(),
        (Synonyms::None, Some(text)) => text.to_owned(),
    }
}

fn change(key: &ConfigKey) -> &'static str {
    match key.update {
        Update::ReadOnly => "read-only",
        Update::PerListener => "per-listener",
        Update::PerBroker => "per-broker",
        Update::ClusterWide => "cluster-wide",
        Update::PerResource => "dynamic",
    }
}

fn what_it_does(key: &ConfigKey) -> String {
    match key.valid {
        Valid::Any => key.doc.to_owned(),
        _ => format!("{} Valid values: {}.", key.doc, key.expected()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_is_on_the_page_with_what_it_comes_to() {
        let page = page();
        let others = [
            hidden_broker_keys(),
            topic_keys(),
            group_keys(),
            client_metrics_keys(),
        ];
        for key in model::config::broker_keys().chain(others.into_iter().flatten()) {
            let name = format!("`{}`", key.name);
            let start = match key.effect() {
                Effect::Honoured => format!("| {name}"),
                effect => effect.to_string(),
            };
            assert!(
                page.lines()
                    .any(|line| line.starts_with(&start) && line.contains(&name)),
                "{name}"
            );
        }
    }
}
