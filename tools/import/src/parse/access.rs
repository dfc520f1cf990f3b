//! Rules of access, credentials, quotas and delegation tokens.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use client::QuotaEntity;
use model::acl::{Operation, PatternType, Permission, ResourceType, Rule};
use security::credential::{Credential, ScramMechanism};
use serde_json::Value;

use super::{DEFAULT, Parsed, list, number, settings, text};
use crate::report::{Acl, Quota, Report, Token, User};
use crate::verdict::{self, Verdict};

/// All rules of a resource or none: one that is left out may be a denial.
pub(super) fn acls(pattern: PatternType, kind: ResourceType, name: &str, json: &Value) -> Parsed<Vec<Acl>> {
    let rule = |entry: &Value| {
        Ok(Acl(Rule {
            resource_type: kind,
            resource_name: name.into(),
            pattern_type: pattern,
            principal: text(entry, "principal")?.into(),
            host: text(entry, "host")?.into(),
            operation: Operation::from_name(text(entry, "operation")?).ok_or("unknown ACL operation")?,
            permission: Permission::from_name(text(entry, "permissionType")?)
                .ok_or("unknown ACL permission type")?,
        }))
    };
    list(&json["acls"], "rules")?.iter().map(rule).collect()
}

pub(super) fn token(id: &str, json: &Value) -> Parsed<Token> {
    Ok(Token {
        id: id.to_owned(),
        owner: decoded(text(json, "owner")?)?,
        expires_ms: json["expiryTimestamp"].as_i64(),
        verdict: Verdict::left(
            "tokens are valid only on the cluster that issued them: the owner must request a new one",
        ),
    })
}

/// Adds the credentials and quotas of a user, a client, both together or an address.
pub(super) fn add_entity<'a>(
    report: &mut Report,
    parts: impl Iterator<Item = (&'static str, &'a str)>,
    data: &[u8],
) -> Parsed<()> {
    let mut entity = QuotaEntity::new();
    for (kind, name) in parts {
        entity.insert(
            kind.to_owned(),
            (name != DEFAULT).then(|| decoded(name)).transpose()?,
        );
    }
    let user = entity
        .get("user")
        .and_then(Option::as_ref)
        .filter(|_| entity.len() == 1);
    let mut outcome = Ok(());
    for (name, value) in settings(data)? {
        let (Some(user), Some(mechanism)) = (user, ScramMechanism::from_name(&name)) else {
            let (value, verdict) = verdict::of_quota(&entity, &name, &value);
            report.quotas.push(Quota {
                entity: entity.clone(),
                name,
                value,
                verdict,
            });
            continue;
        };
        match credential(&value) {
            None => outcome = Err(format!("invalid {name} credential")),
            Some(credential) => report.users.push(User {
                name: user.clone(),
                mechanism,
                iterations: credential.iterations,
                verdict: verdict::of_credential(credential.iterations),
                credential,
            }),
        }
    }
    outcome
}

fn credential(text: &str) -> Option<Credential> {
    let part = |name: &str| {
        text.split(',')
            .find_map(|part| part.strip_prefix(name)?.strip_prefix('='))
    };
    let bytes = |name| STANDARD.decode(part(name)?).ok().filter(|it| !it.is_empty());
    Some(Credential {
        salt: bytes("salt")?,
        stored_key: bytes("stored_key")?,
        server_key: bytes("server_key")?,
        iterations: number(part("iterations")?.as_bytes()).ok()?,
    })
}

/// A name that was encoded as for a form of the web.
fn decoded(name: &str) -> Parsed<String> {
    // The library would keep a malformed escape as it is, and so import another name.
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    match percent_encoding::percent_decode_str(&name.replace('+', " ")).decode_utf8() {
        Ok(text) if name.split('%').skip(1).all(is_escape) => Ok(text.into_owned()),
        _ => Err("a name is not URL-encoded UTF-8".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::decoded;

    #[test]
    fn a_name_is_decoded_strictly() {
        assert_eq!(decoded("CN%3dM%C3%BCller+%2B1").unwrap(), "CN=Müller +1");
        for name in ["a%", "a%4", "%zz", "%FC"] {
            assert!(decoded(name).is_err(), "{name}");
        }
    }
}
