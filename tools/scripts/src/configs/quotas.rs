//! Quotas of users, of clients, of both together, and of addresses.

use client::{Client, ConfigChange, QuotaEntity, QuotaMatch};
use gracchus_terminal::output;
use model::java_double;
use security::credential::ScramMechanism;

use super::{Entity, Misuse, completed};

const OF_CLIENTS: [&str; 4] = [
    "consumer_byte_rate",
    "controller_mutation_rate",
    "producer_byte_rate",
    "request_percentage",
];
const OF_ADDRESSES: [&str; 1] = ["connection_creation_rate"];

/// Refuses what is no quota of the entity.
pub(super) fn check(entity: &Entity, changes: &[(String, ConfigChange)]) -> Result<(), Misuse> {
    let is_user = entity.kind == "users" && entity.with.is_none();
    let (known, what, whose) = match &*entity.kind {
        "ips" => (&OF_ADDRESSES[..], "connection quota configs", "ips"),
        _ if is_user => (&OF_CLIENTS[..], "quota and SCRAM credential configs", "users"),
        _ => (&OF_CLIENTS[..], "quota configs", "clients"),
    };
    let is_credential = |name: &str| is_user && ScramMechanism::from_name(name).is_some();
    for (is_removal, done) in [(false, "added"), (true, "deleted")] {
        let named = changes
            .iter()
            .filter(|(_, change)| (*change == ConfigChange::Delete) == is_removal);
        let names = named.map(|(name, _)| name.as_str());
        let unknown: Vec<&str> = names
            .filter(|name| !known.contains(name) && !is_credential(name))
            .collect();
        if !unknown.is_empty() {
            return Err(Misuse::plain(format!(
                "Only {what} can be {done} for '{whose}' using --bootstrap-server. Unexpected config names: {}",
                unknown.join(",")
            )));
        }
    }
    Ok(())
}

/// A type's name in quotas.
fn kind_of(kind: &str) -> &'static str {
    match kind {
        "users" => "user",
        "clients" => "client-id",
        _ => "ip",
    }
}

fn parts(entity: &Entity) -> impl Iterator<Item = (&'static str, Option<&str>)> {
    let with = entity.with.iter();
    std::iter::once((kind_of(&entity.kind), entity.name.as_deref()))
        .chain(with.map(|(kind, name)| (kind_of(kind), name.as_deref())))
}

fn filter(entity: &Entity) -> Vec<(String, QuotaMatch)> {
    let wanted = |name: Option<&str>| match name {
        None => QuotaMatch::Any,
        Some("") => QuotaMatch::Default,
        Some(name) => QuotaMatch::Named(name.to_owned()),
    };
    parts(entity)
        .map(|(kind, name)| (kind.to_owned(), wanted(name)))
        .collect()
}

pub(super) async fn alter(
    client: &Client,
    entity: &Entity,
    changes: &[(String, ConfigChange)],
) -> anyhow::Result<()> {
    let now = client.describe_client_quotas(&filter(entity)).await?;
    let is_set = |name: &String| now.iter().any(|(_, quotas)| quotas.contains_key(name));
    let deleted = changes
        .iter()
        .filter(|(_, change)| *change == ConfigChange::Delete);
    let missing: Vec<&str> = deleted
        .filter(|(name, _)| !is_set(name))
        .map(|(name, _)| name.as_str())
        .collect();
    if !missing.is_empty() {
        return Err(Misuse::plain(format!("Invalid config(s): {}", missing.join(","))).into());
    }
    let owned = |name: &str| (!name.is_empty()).then(|| name.to_owned());
    let named: QuotaEntity = parts(entity)
        .map(|(kind, name)| (kind.to_owned(), name.and_then(owned)))
        .collect();
    client.alter_client_quotas(&named, &values(changes)?).await?;
    completed(entity)
}

fn values(changes: &[(String, ConfigChange)]) -> Result<Vec<(String, Option<f64>)>, Misuse> {
    let value = |(name, change): &(String, ConfigChange)| match change {
        ConfigChange::Set(text) => match text.parse() {
            Ok(value) => Ok((name.clone(), Some(value))),
            Err(_) => Err(Misuse::plain(format!(
                "Cannot parse quota configuration value for {name}: {text}"
            ))),
        },
        _ => Ok((name.clone(), None)),
    };
    changes.iter().map(value).collect()
}

pub(super) async fn describe(client: &Client, entity: &Entity) -> anyhow::Result<()> {
    for (entity, quotas) in client.describe_client_quotas(&filter(entity)).await? {
        let quotas: Vec<String> = quotas
            .iter()
            .map(|(name, value)| format!("{name}={}", java_double(*value)))
            .collect();
        output::line(&format!(
            "Quota configs for {} are {}",
            words(&entity),
            quotas.join(", ")
        ))?;
    }
    Ok(())
}

fn words(entity: &QuotaEntity) -> String {
    let kinds = [
        ("user", "user-principal"),
        ("client-id", "client-id"),
        ("ip", "ip"),
    ];
    let part = |(kind, words): (&str, &str)| {
        Some(match entity.get(kind)? {
            Some(name) => format!("{words} '{name}'"),
            None => format!("the default {words}"),
        })
    };
    let parts: Vec<String> = kinds.into_iter().filter_map(part).collect();
    parts.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(name: &str, value: &str) -> (String, ConfigChange) {
        (name.to_owned(), ConfigChange::Set(value.to_owned()))
    }

    #[test]
    fn numbers_are_printed_as_java_does() {
        for (value, expected) in [
            (1024.0, "1024.0"),
            (0.5, "0.5"),
            (0.0, "0.0"),
            (1e7, "1.0E7"),
            (12_345_678.5, "1.23456785E7"),
            (2e-4, "2.0E-4"),
        ] {
            assert_eq!(java_double(value), expected);
        }
    }

    #[test]
    fn what_is_no_quota_of_the_entity_is_refused_in_the_scripts_words() {
        let entity = |kind: &str, with: Option<&str>| Entity {
            kind: kind.to_owned(),
            name: Some("x".to_owned()),
            with: with.map(|kind| (kind.to_owned(), Some("y".to_owned()))),
        };
        let gone = |name: &str| (name.to_owned(), ConfigChange::Delete);
        for (entity, change, expected) in [
            (entity("users", None), set("producer_byte_rate", "1"), ""),
            (
                entity("users", None),
                set("x", "1"),
                "Only quota and SCRAM credential configs can be added for 'users'",
            ),
            (entity("users", None), set("SCRAM-SHA-256", "[password=x]"), ""),
            (
                entity("users", Some("clients")),
                gone("SCRAM-SHA-256"),
                "Only quota configs can be deleted for 'clients'",
            ),
            (entity("ips", None), set("connection_creation_rate", "1"), ""),
            (
                entity("ips", None),
                set("producer_byte_rate", "1"),
                "Only connection quota configs can be added for 'ips'",
            ),
        ] {
            let told = check(&entity, std::slice::from_ref(&change))
                .map_or_else(|it| it.to_string(), |()| String::new());
            let is_as_expected = if expected.is_empty() {
                told.is_empty()
            } else {
                told.starts_with(expected)
            };
            assert!(is_as_expected, "{change:?}: {told}");
        }
        let mistake = values(&[set("a", "1.5"), set("b", "x")]).unwrap_err();
        assert_eq!(
            mistake.to_string(),
            "Cannot parse quota configuration value for b: x"
        );
    }

    #[test]
    fn entities_have_the_scripts_names() {
        let entity: QuotaEntity = [("client-id", None), ("user", Some("u"))]
            .map(|(kind, name)| (kind.to_owned(), name.map(str::to_owned)))
            .into();
        assert_eq!(words(&entity), "user-principal 'u', the default client-id");
    }
}
