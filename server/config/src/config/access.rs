//! Whether ACLs are enforced, who stands above them, and where it is written down who did what.

use std::collections::BTreeSet;
use std::path::PathBuf;

use model::acl::Permission;

use super::reader::Reader;

/// The one authorizer that there is.
pub const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// How ACLs are enforced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthorizerConfig {
    /// The principals who may do everything.
    pub super_users: BTreeSet<String>,
    /// What holds for a resource that no ACL is about.
    pub without_rules: Permission,
}

impl AuthorizerConfig {
    pub(super) fn read(reader: &Reader<'_>) -> Option<AuthorizerConfig> {
        const KEY: &str = "authorizer.class.name";
        let class = reader.text(KEY).filter(|class| !class.trim().is_empty())?;
        if class.trim() != STANDARD_AUTHORIZER {
            let expected =
                format!("it must be {STANDARD_AUTHORIZER} or empty; custom Java classes are not supported");
            reader.wrong(KEY, &class, expected);
        }
        // A comma is part of the names that certificates give.
        let text = reader.text("super.users").unwrap_or_default();
        let named = text.split(';').map(str::trim).filter(|name| !name.is_empty());
        let super_users: BTreeSet<String> = named.map(str::to_owned).collect();
        if super_users.iter().any(|name| !name.contains(':')) {
            let expected =
                "it must be a semicolon-separated list of principals, such as User:admin;User:node";
            reader.wrong("super.users", &text, expected);
        }
        Some(AuthorizerConfig {
            super_users,
            without_rules: match reader.flag("allow.everyone.if.no.acl.found") {
                true => Permission::Allow,
                false => Permission::Deny,
            },
        })
    }
}

/// The audit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditConfig {
    /// Its file.
    pub file: PathBuf,
    /// The size at which that is begun anew.
    pub max_bytes: u64,
    /// How many former ones are kept.
    pub max_files: usize,
    /// Whether it also has what was allowed and changes nothing of the cluster.
    pub has_data: bool,
}

impl AuditConfig {
    pub(super) fn read(reader: &Reader<'_>) -> Option<AuditConfig> {
        Some(AuditConfig {
            file: reader.text("audit.log.file")?.into(),
            max_bytes: reader.number("audit.log.max.bytes"),
            max_files: reader.number("audit.log.max.files"),
            has_data: reader.flag("audit.log.data.enable"),
        })
    }
}

/// The principal of connections that did not authenticate.
pub const ANONYMOUS: &str = "User:ANONYMOUS";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::NodeConfig;

    #[test]
    fn there_is_one_authorizer_and_its_super_users_are_principals() {
        let read = |class: &str, users: &str| {
            let settings = testkit::settings(&[("authorizer.class.name", class), ("super.users", users)]);
            let config = NodeConfig::from_properties(settings);
            config
                .map(|config| config.authorizer)
                .map_err(|errors| errors.to_string())
        };
        let authorizer = read(STANDARD_AUTHORIZER, "User:CN=a,O=b; User:c;")
            .unwrap()
            .unwrap();
        assert!(authorizer.super_users.iter().eq(["User:CN=a,O=b", "User:c"]));
        assert_eq!(authorizer.without_rules, Permission::Deny);
        assert_eq!(read("", "User:c"), Ok(None));
        assert!(
            read("org.example.Strict", "")
                .unwrap_err()
                .contains(STANDARD_AUTHORIZER)
        );
        assert!(
            read(STANDARD_AUTHORIZER, "admin")
                .unwrap_err()
                .starts_with("super.users")
        );
    }
}
