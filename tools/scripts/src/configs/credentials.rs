//! Credentials of users for SCRAM, which `kafka-configs` takes for settings. No mistake repeats a value: it holds a password.

use std::num::NonZeroU32;

use client::{Client, ConfigChange, CredentialChange};
use gracchus_commands::user::ITERATIONS;
use gracchus_terminal::output;
use model::ErrorCode;
use security::Secret;
use security::credential::{ITERATIONS_MAX, ITERATIONS_MIN, ScramMechanism};

use super::{Entity, Misuse, completed};
use crate::java;

pub(super) type Changes = Vec<(ScramMechanism, CredentialChange)>;

/// The changes of credentials among those of settings; then there may be no others.
pub(super) fn among(entity: &Entity, changes: &[(String, ConfigChange)]) -> Result<Changes, Misuse> {
    let mut found = Changes::new();
    for (name, change) in changes {
        match (ScramMechanism::from_name(name), change) {
            (Some(mechanism), ConfigChange::Set(text)) => {
                found.push((mechanism, credential(mechanism, text)?))
            }
            (Some(mechanism), _) => found.push((mechanism, CredentialChange::Delete)),
            (None, _) => {}
        }
    }
    if !found.is_empty() && entity.name.as_deref() == Some("") {
        return Err(Misuse::plain(
            "The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials using \
             --bootstrap-server.",
        ));
    }
    if !found.is_empty() && found.len() < changes.len() {
        return Err(Misuse::plain(
            "Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server.",
        ));
    }
    Ok(found)
}

/// Reads `iterations=8192,password=secret`, or its second half.
fn credential(mechanism: ScramMechanism, text: &str) -> Result<CredentialChange, Misuse> {
    let name = mechanism.name();
    let invalid = || {
        Misuse::plain(format!(
            "Invalid credential property {name}: expected [iterations=N,password=P]"
        ))
    };
    let (count, rest) = match text.strip_prefix("iterations=") {
        Some(rest) => rest.split_once(',').ok_or_else(invalid)?,
        None => ("-1", text),
    };
    let password = Secret::new(rest.strip_prefix("password=").ok_or_else(invalid)?);
    let iterations = match count.parse::<i64>().map_err(|_| invalid())? {
        -1 => ITERATIONS,
        few if few < i64::from(ITERATIONS_MIN) => {
            let text =
                format!("Iterations {few} is less than the minimum {ITERATIONS_MIN} required for {name}");
            return Err(Misuse::plain(text));
        }
        many if many > i64::from(ITERATIONS_MAX) => {
            let text =
                format!("Iterations {many} is more than the maximum {ITERATIONS_MAX} allowed for {name}");
            return Err(Misuse::plain(text));
        }
        count => u32::try_from(count)
            .ok()
            .and_then(NonZeroU32::new)
            .ok_or_else(invalid)?,
    };
    Ok(CredentialChange::Set { password, iterations })
}

pub(super) async fn alter(
    client: &Client,
    entity: &Entity,
    changes: &[(ScramMechanism, CredentialChange)],
) -> anyhow::Result<()> {
    let user = entity.name.as_deref().unwrap_or_default();
    client.alter_credentials(user, changes).await?;
    completed(entity)
}

/// Prints those of a user, or of all; the default user has none.
pub(super) async fn describe(client: &Client, entity: &Entity) -> anyhow::Result<()> {
    if entity.name.as_deref() == Some("") {
        return Ok(());
    }
    for (user, outcome) in client.describe_credentials(entity.name.as_slice()).await? {
        let whose = format!("SCRAM credential configs for user-principal '{user}'");
        match outcome {
            Ok(credentials) => {
                let each = credentials
                    .iter()
                    .map(|it| format!("{}=iterations={}", it.mechanism.name(), it.iterations));
                output::line(&format!("{whose} are {}", each.collect::<Vec<_>>().join(", ")))?;
            }
            Err(error) if error.code == ErrorCode::ResourceNotFound => {}
            Err(error) => {
                output::line(&format!(
                    "Error retrieving {whose}: ExecutionException: {}",
                    java::exception(&error)
                ))?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_credential_is_read_and_a_mistake_in_it_does_not_show_the_password() {
        let read = |text: &str| credential(ScramMechanism::Sha256, text);
        let expected = CredentialChange::Set {
            password: Secret::new("a,b=c"),
            iterations: NonZeroU32::new(8192).unwrap(),
        };
        assert_eq!(read("iterations=8192,password=a,b=c"), Ok(expected));
        assert!(read("password=sesame").is_ok());
        for text in [
            "pasword=sesame",
            "iterations=7,password=sesame",
            "iterations=sesame",
        ] {
            assert!(!read(text).unwrap_err().to_string().contains("sesame"), "{text}");
        }
    }
}
