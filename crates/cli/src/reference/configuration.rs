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
        "Keys, types, defaults and ranges are those of Apache Kafka 4.4.0; a few keys are Gracchus's own and say so. \
         In `server.properties` a key stands as it is here; as an environment variable it is `KAFKA_` or `KAFKA_CFG_` and the key in \
         capitals, with `_` for a dot, `__` for an underscore and `___` for a dash. A value that is wrong stops the \
         start, also where the key has no effect yet; an unknown key is reported and ignored, \
         except an unknown `ssl.*` or `sasl.*` key, which stops a node that uses TLS or SASL.\n\n\
         The column *change* says how a key changes: by a `restart`, or while nodes run, and then at once. `cluster` is \
         set for all brokers or for one, `per broker` for one, `any time` for the topic or group it belongs to; with \
         `gracchus config set`, `kafka-configs` or any admin client. One listener can have its own \
         `max.connections`, `max.connection.creation.rate` and `num.network.threads`, as `listener.name.NAME.KEY`; any \
         other key under that prefix, and the keys of plug-ins, are accepted without effect.\n\n\
         A key in a table is **honoured**. Below each table stand those that are **accepted without effect** (checked, \
         kept and shown) or **refused**, with the reason. Topics, groups and subscriptions refuse every key that is not on \
         this page, Apache Kafka's internal keys of groups included.\n",
    );
    for chapter in broker_chapters() {
        chapter_of(&mut page, chapter.title, chapter.keys);
    }
    chapter_of(
        &mut page,
        "Keys of brokers that DescribeConfigs does not show",
        hidden_broker_keys(),
    );
    chapter_of(&mut page, "Topics", topic_keys());
    chapter_of(&mut page, "Groups", group_keys());
    chapter_of(
        &mut page,
        "Subscriptions to client metrics",
        client_metrics_keys(),
    );
    page
}

/// The keys that do something, each with its doc; then the others, by the reason.
fn chapter_of(page: &mut String, title: &str, keys: &[ConfigKey]) {
    let _ = write!(page, "\n## {title}\n");
    if keys.iter().any(ConfigKey::is_honoured) {
        page.push_str(
            "\n| key | type | default | change | what it does |\n| --- | --- | --- | --- | --- |\n",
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
        Update::ReadOnly => "restart",
        Update::PerListener => "per listener",
        Update::PerBroker => "per broker",
        Update::ClusterWide => "cluster",
        Update::PerResource => "any time",
    }
}

fn what_it_does(key: &ConfigKey) -> String {
    match key.valid {
        Valid::Any => key.doc.to_owned(),
        _ => format!("{} Takes {}.", key.doc, key.expected()),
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
