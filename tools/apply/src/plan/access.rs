//! Plans users, ACLs and quotas.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use anyhow::{Context as _, Result, ensure};
use client::{CredentialChange, CredentialDescription, ErrorCode};
use gracchus_commands::user::{ITERATIONS, read_password};
use gracchus_terminal::output::joined;
use model::acl::{Filter, Operation, PatternType, Permission, ResourceType, Rule};
use security::Secret;
use security::credential::ScramMechanism;
use views::{Acl, Quota};

use super::Planner;
use crate::spec::{Declared, Kind, PasswordSource, User};
use crate::state::with_unit;
use crate::step::{Action, Step, Verb};

impl Planner<'_> {
    /// Whether a user and its ACLs are never pruned.
    fn spares(&self, user: &str) -> bool {
        self.own_user == Some(user) || self.spec.paused_users.contains(user)
    }

    pub(super) async fn users(&mut self) -> Result<()> {
        let mut existing = BTreeMap::new();
        for (name, outcome) in self.client.describe_credentials(&[]).await? {
            existing.insert(name, outcome?);
        }
        for (name, declared) in &self.spec.users {
            match self.user(name, declared, &existing.remove(name).unwrap_or_default()) {
                Ok(step) => self.plan.steps.extend(step),
                Err(error) => self.reject(&declared.1, format!("user {name}: {error:#}")),
            }
        }
        for (name, credentials) in existing {
            if !self.spares(&name) && self.prunes(Kind::Users, &[&name]) {
                let changes = credentials
                    .iter()
                    .map(|it| (it.mechanism, CredentialChange::Delete))
                    .collect();
                self.plan.steps.push(Step::new(
                    Verb::Delete,
                    &name,
                    Action::AlterUser {
                        changes,
                        generated: None,
                    },
                    None,
                ));
            }
        }
        Ok(())
    }

    fn user(
        &self,
        name: &str,
        Declared(user, at): &Declared<User>,
        now: &[CredentialDescription],
    ) -> Result<Option<Step>> {
        let existing = |mechanism: &ScramMechanism| now.iter().find(|it| it.mechanism == *mechanism);
        // A new password replaces the old one for every mechanism.
        let is_set = |mechanism: &ScramMechanism| match existing(mechanism) {
            Some(_) => self.options.update_passwords && user.password.is_some(),
            None => user.mechanisms.contains(mechanism) || (user.mechanisms.is_empty() && now.is_empty()),
        };
        let mechanisms = Vec::from_iter(ScramMechanism::ALL.into_iter().filter(is_set));
        if mechanisms.is_empty() {
            return Ok(None);
        }
        ensure!(
            user.password.is_some() || now.is_empty(),
            "adding a mechanism needs the password"
        );
        let password = match &user.password {
            Some(source) => self.password(source)?,
            None => Secret::new(broker::format::new_id()?.to_string()),
        };
        let changes = mechanisms.iter().map(|mechanism| {
            let iterations = existing(mechanism)
                .and_then(|it| NonZeroU32::new(it.iterations.unsigned_abs()))
                .unwrap_or(ITERATIONS);
            (
                *mechanism,
                CredentialChange::Set {
                    password: password.clone(),
                    iterations,
                },
            )
        });
        let origin = if user.password.is_some() {
            "password"
        } else {
            "generated password"
        };
        let details = vec![format!(
            "{origin} for {}",
            joined(mechanisms.iter().map(|it| it.name()), " and ")
        )];
        let action = Action::AlterUser {
            changes: changes.collect(),
            generated: user.password.is_none().then_some(password),
        };
        let verb = if now.is_empty() {
            Verb::Create
        } else {
            Verb::Update
        };
        Ok(Some(Step {
            details,
            ..Step::new(verb, name, action, Some(at))
        }))
    }

    fn password(&self, source: &PasswordSource) -> Result<Secret> {
        let password = match source {
            PasswordSource::Variable(name) => Secret::new(
                std::env::var(name)
                    .ok()
                    .with_context(|| format!("the environment variable {name} is not set"))?,
            ),
            PasswordSource::File(path) => read_password(path)?,
            PasswordSource::Secret(reference @ (name, key)) => {
                let missing = || {
                    format!(
                        "no file has the Secret {name} with the key {key}; add the output of `kubectl get secret -o yaml`"
                    )
                };
                self.spec.secrets.get(reference).with_context(missing)?.0.clone()
            }
        };
        ensure!(!password.expose().is_empty(), "the password is empty");
        Ok(password)
    }

    pub(super) async fn acls(&mut self) -> Result<()> {
        let mut existing = match self.client.describe_acls(&Filter::default()).await {
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => {
                if let Some(at) = self.spec.acls.values().next() {
                    self.reject(at, "ACLs require authorizer.class.name on every node");
                }
                return Ok(());
            }
            described => BTreeSet::from_iter(described?),
        };
        let mut is_open = !existing
            .iter()
            .any(|it| it.resource_type == ResourceType::Cluster);
        // The client may need one of these to make the other changes, so they are created first and deleted last.
        let mut new = Vec::from_iter(self.spec.acls.iter().filter(|(rule, _)| !existing.remove(rule)));
        new.sort_by_key(|(rule, _)| {
            (
                !grants_administration(rule),
                rule.resource_type == ResourceType::Cluster,
            )
        });
        for (rule, at) in new {
            let mut step = Step::new(
                Verb::Create,
                &describe(rule),
                Action::CreateAcl(rule.clone()),
                Some(at),
            );
            if rule.resource_type == ResourceType::Cluster && std::mem::take(&mut is_open) {
                step.details.push(
                    "first ACL on the cluster: allow.everyone.if.no.acl.found will no longer apply to it"
                        .to_owned(),
                );
            }
            self.plan.steps.push(step);
        }
        let mut undeclared = Vec::from_iter(existing);
        undeclared.sort_by_key(grants_administration);
        for rule in undeclared {
            let user = rule.principal.trim_start_matches("User:");
            if !self.spares(user) && self.prunes(Kind::Acls, &[&rule.principal, user, &rule.resource_name]) {
                let warning = grants_administration(&rule)
                    .then(|| format!("{} may be unable to manage ACLs afterwards", rule.principal));
                self.plan.steps.push(Step {
                    details: Vec::from_iter(warning),
                    ..Step::new(Verb::Delete, &describe(&rule), Action::DeleteAcl(rule), None)
                });
            }
        }
        Ok(())
    }

    pub(super) async fn quotas(&mut self) -> Result<()> {
        let mut all = BTreeMap::from_iter(
            self.spec
                .quotas
                .keys()
                .map(|entity| (entity.clone(), BTreeMap::new())),
        );
        all.extend(
            views::access::quotas(self.client)
                .await?
                .into_iter()
                .map(|it| (it.entity, it.values)),
        );
        all.retain(|entity, _| !matches!(entity.get("user"), Some(Some(user)) if self.spec.paused_users.contains(user)));
        for (entity, now) in all {
            let (declared, names) = (
                self.spec.quotas.get(&entity),
                Vec::from_iter(entity.values().flatten().map(String::as_str)),
            );
            let set = declared
                .iter()
                .flat_map(|it| &it.0)
                .filter(|(key, value)| now.get(*key) != Some(value));
            let extra = now.keys().filter(|key| {
                declared.is_none_or(|it| !it.0.contains_key(*key)) && self.prunes(Kind::Quotas, &names)
            });
            let changes = Vec::from_iter(
                set.map(|(key, value)| (key.clone(), Some(*value)))
                    .chain(extra.map(|key| (key.clone(), None))),
            );
            if changes.is_empty() {
                continue;
            }
            let shown = |key: &str, value: Option<&f64>| {
                value.map_or("(none)".to_owned(), |it| with_unit(key, &it.to_string()))
            };
            let details = changes
                .iter()
                .map(|(key, new)| {
                    format!(
                        "{key}: {} -> {}",
                        shown(key, now.get(key)),
                        shown(key, new.as_ref())
                    )
                })
                .collect();
            let verb = declared.map_or(Verb::Delete, |_| {
                if now.is_empty() {
                    Verb::Create
                } else {
                    Verb::Update
                }
            });
            let quota = Quota { entity, values: now };
            self.plan.steps.push(Step {
                details,
                ..Step::new(
                    verb,
                    &quota.whose(),
                    Action::AlterQuota(quota.entity, changes),
                    declared.map(|it| &it.1),
                )
            });
        }
        Ok(())
    }
}

fn grants_administration(rule: &Rule) -> bool {
    matches!(
        (rule.permission, rule.resource_type, rule.operation),
        (
            Permission::Allow,
            ResourceType::Cluster,
            Operation::Alter | Operation::All
        )
    )
}

fn describe(rule: &Rule) -> String {
    let Acl {
        principal,
        permission,
        operation,
        resource,
        name,
        host,
        ..
    } = rule.into();
    let pattern = if rule.pattern_type == PatternType::Prefixed {
        " prefix"
    } else {
        ""
    };
    let host = if host == "*" {
        String::new()
    } else {
        format!(" from {host}")
    };
    format!("{permission} {principal} {operation} on {resource}{pattern} {name}{host}")
}
