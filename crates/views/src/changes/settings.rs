//! Setting and unsetting. No secret gets into a plan.

use std::collections::BTreeMap;

use client::{Client, ConfigChange, ConfigDetail, ConfigEntry, ConfigResource, CreateMode};
use model::config::Kind;
use model::counted;

use super::line::Line;
use super::{Done, Planned};
use crate::asking::refusal;
use crate::settings::{entries, is_own, key};
use crate::{Applied, Change, Owner, OwnerKind, Plan};

/// Values by name; `None` unsets.
pub(super) type Values = BTreeMap<String, Option<String>>;

const SECRET: &str = "(sensitive)";

fn changes(values: &Values) -> Vec<(String, ConfigChange)> {
    let changes = values.clone().into_iter();
    changes
        .map(|(name, value)| (name, value.map_or(ConfigChange::Delete, ConfigChange::Set)))
        .collect()
}

/// Brokers take what they do not know for a secret of some plug-in.
fn is_secret(resource: &ConfigResource, name: &str) -> bool {
    let is_of_brokers = matches!(resource, ConfigResource::Broker(_) | ConfigResource::AllBrokers);
    key(resource, name).map_or(is_of_brokers, |key| matches!(key.kind, Kind::Password))
}

/// What holds for a setting once its owner has no value for it.
fn beneath(entry: &ConfigEntry, resource: &ConfigResource) -> Option<String> {
    let next = entry
        .synonyms
        .iter()
        .find(|it| !is_own(entry, resource) || it.source != entry.source);
    let Some(next) = next else {
        return Some(format!("{} (default)", key(resource, &entry.name)?.default?));
    };
    let value = if entry.is_sensitive {
        SECRET
    } else {
        next.value.as_deref()?
    };
    // It may count in another unit.
    let name = if next.name == entry.name {
        String::new()
    } else {
        format!("{}=", next.name)
    };
    Some(format!("{name}{value} ({})", next.source.label()))
}

pub(super) async fn plan(client: &Client, owner: &Owner, values: &Values) -> Planned {
    let resource = owner.resource()?;
    let known = entries(client, &resource, ConfigDetail::Synonyms).await?;
    let is_secret =
        |name: &str| is_secret(&resource, name) || known.iter().any(|it| it.name == name && it.is_sensitive);
    let mut settings = values.clone();
    for (_, value) in settings.iter_mut().filter(|(name, _)| is_secret(name)) {
        value.iter_mut().for_each(String::clear);
    }
    let change = Change::AlterSettings {
        owner: owner.clone(),
        settings,
    };
    let title = format!("Update configuration of {resource}");
    let mut plan = Plan::new(title, String::new(), change);
    let (mut set, mut unset) = (Line::new("config set"), Line::new("config unset"));
    for (name, value) in values {
        let entry = known.iter().find(|it| it.name == *name);
        let is_key = name
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || "._-".contains(it))
            && !name.starts_with('-')
            && !name.ends_with('-');
        if !is_key || name.is_empty() || (entry.is_none() && owner.kind == OwnerKind::Topic) {
            return Err(refusal(format!(
                "unknown configuration key `{name}` for {resource}"
            )));
        }
        let after = match value {
            None => {
                unset = unset.name(name);
                entry.and_then(|entry| beneath(entry, &resource))
            }
            Some(_) if is_secret(name) => {
                set = set.secret(name);
                Some(SECRET.to_owned())
            }
            Some(value) => {
                set = set.name(&format!("{name}={value}"));
                Some(value.clone())
            }
        };
        let before = entry.and_then(|it| {
            if it.is_sensitive {
                Some(SECRET.to_owned())
            } else {
                it.value.clone()
            }
        });
        if let Some(loss) = loss(name, before.as_deref(), after.as_deref()) {
            plan.is_destructive = true;
            plan.warnings.push(loss);
        }
        plan.warnings
            .extend(value.as_ref().and_then(|_| futility(&resource, name, entry)));
        plan.step(name.clone(), before, after);
    }
    client
        .alter_configs(&resource, &changes(values), CreateMode::ValidateOnly)
        .await?;
    let lines = [
        (set, values.values().any(Option::is_some)),
        (unset, values.values().any(Option::is_none)),
    ];
    let lines = lines.into_iter().filter(|(_, is_needed)| *is_needed);
    plan.command = Vec::from_iter(lines.map(|(line, _)| whose(line, owner).text(client))).join("\n");
    Ok(plan)
}

/// Why a value that is taken does nothing.
fn futility(resource: &ConfigResource, name: &str, entry: Option<&ConfigEntry>) -> Option<String> {
    match key(resource, name) {
        Some(key) if !key.is_honoured() => Some(format!("{name} has no effect in this version of Gracchus")),
        None if entry.is_none() => Some(format!(
            "{name} is not a known configuration key; it is stored only for plugins"
        )),
        _ => None,
    }
}

fn whose(line: Line, owner: &Owner) -> Line {
    match owner.kind {
        OwnerKind::Topic => line.option("topic", &owner.name),
        OwnerKind::Broker => line.option("broker", &owner.name),
        OwnerKind::Group => line.option("group", &owner.name),
        OwnerKind::Cluster => line.flag("all-brokers"),
    }
}

/// Why records may go by a change. What is no plain number may be anything.
fn loss(name: &str, before: Option<&str>, after: Option<&str>) -> Option<String> {
    let bound = |text: Option<&str>| Some(text?.split(' ').next()?.parse::<i64>().ok()?.cast_unsigned());
    match name.strip_prefix("log.").unwrap_or(name) {
        "retention.ms" | "retention.bytes" => {
            let is_less = bound(after).unwrap_or(0) < bound(before).unwrap_or(u64::MAX);
            is_less.then(|| format!("records beyond the new {name} will be permanently deleted"))
        }
        "delete.retention.ms" | "cleaner.delete.retention.ms" => {
            let is_less = bound(after).unwrap_or(0) < bound(before).unwrap_or(u64::MAX);
            is_less.then(|| "consumers that lag by more than this will miss tombstones".to_owned())
        }
        "unclean.leader.election.enable" => {
            let is_on = |text: Option<&str>| text.is_some_and(|it| it.to_ascii_lowercase().contains("true"));
            (is_on(after) && !is_on(before)).then(|| {
                "an out-of-sync replica may become leader, which loses acknowledged records".to_owned()
            })
        }
        "cleanup.policy" => {
            let gains = |word: &&str| {
                after.is_none_or(|it| it.contains(word)) && !before.is_some_and(|it| it.contains(word))
            };
            let word = ["delete", "compact"].into_iter().find(gains)?;
            Some(format!(
                "adding `{word}` to {name} removes records that were retained until now"
            ))
        }
        _ => None,
    }
}

pub(super) async fn alter(client: &Client, owner: &Owner, values: &Values) -> Done {
    let resource = owner.resource()?;
    if let Some((name, _)) = values
        .iter()
        .find(|(name, value)| value.as_deref() == Some("") && is_secret(&resource, name))
    {
        return Err(refusal(format!(
            "{name} is sensitive and was omitted from the plan; add its value to the change"
        )));
    }
    client
        .alter_configs(&resource, &changes(values), CreateMode::Create)
        .await?;
    Ok(Applied::whole(format!(
        "updated {} of {resource}",
        counted(values.len(), "configuration key")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_keeps_less_is_a_loss() {
        for (name, before, after, is_loss) in [
            ("retention.ms", "-1", "5", true),
            ("retention.ms", "5", "-1", false),
            ("retention.ms", "5", "6 (default)", false),
            ("retention.ms", "-1", "log.retention.hours=168 (default)", true),
            ("cleanup.policy", "compact", "compact,delete", true),
            ("cleanup.policy", "compact,delete", "delete", false),
            ("delete.retention.ms", "5", "0", true),
            ("unclean.leader.election.enable", "false", "TRUE", true),
            ("unclean.leader.election.enable", "true", "false (default)", false),
            ("segment.ms", "5", "1", false),
        ] {
            assert_eq!(
                loss(name, Some(before), Some(after)).is_some(),
                is_loss,
                "{name} {after}"
            );
        }
    }
}
