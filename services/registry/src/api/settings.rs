//! `/config`, `/mode` and `/contexts`.

use model::acl::Operation;
use serde::Deserialize;
use serde_json::{Value, json};

use super::request::context_named;
use super::{Answer, Call};
use crate::compare::LEVELS;
use crate::decide::Command;
use crate::fault::Fault;
use crate::record::{Config, Mode};
use crate::rights::denied;
use crate::subject::{self, ALL_CONTEXTS, DEFAULT_CONTEXT};
use crate::{metadata, shown};

impl Call<'_> {
    /// Whether the settings of a scope are seen. That a context has some is no secret, so those are refused.
    async fn sees_settings(&self, scope: &str) -> Result<bool, Fault> {
        match self.asker.sees(scope).await? {
            false if subject::split(scope).1.is_empty() => Err(denied(Operation::Read, scope)),
            is_seen => Ok(is_seen),
        }
    }

    /// Whether what holds is asked for, rather than what is set.
    fn falls_back(&self, scope: &str) -> bool {
        scope.is_empty() || scope == ALL_CONTEXTS || self.request.flag("defaultToGlobal")
    }

    pub(super) async fn config(&self, method: &str, scope: String) -> Answer {
        let state = &self.asker.state;
        if method == "GET" {
            return match self.sees_settings(&scope).await? {
                true if self.falls_back(&scope) => Ok(state.config(&scope).into()),
                true if state.configs.contains_key(&scope) => Ok(shown::own_config(state, &scope)),
                _ => Err(not_configured(40408, &scope, "compatibility")),
            };
        }
        self.asker.require(Operation::AlterConfigs, &scope).await?;
        if method == "DELETE" {
            return self.run(Command::DeleteConfig(scope)).await;
        }
        subject::check_scope(&scope)?;
        let mut changes = changes(self.request.body()?)?;
        self.run(Command::Configure(scope, changes.clone())).await?;
        if let Some(level) = changes.remove("compatibilityLevel") {
            changes.insert("compatibility".to_owned(), level);
        }
        changes.retain(|_, it| !it.is_null());
        Ok(changes.into())
    }

    pub(super) async fn mode(&self, method: &str, scope: String) -> Answer {
        let state = &self.asker.state;
        if method == "GET" {
            return match self.sees_settings(&scope).await? {
                true if self.falls_back(&scope) => Ok(json!({"mode": state.mode(&scope)})),
                true if state.modes.contains_key(&scope) => Ok(json!({"mode": state.modes.get(&scope)})),
                _ => Err(not_configured(40409, &scope, "mode")),
            };
        }
        self.asker.require(Operation::AlterConfigs, &scope).await?;
        if method == "DELETE" {
            return self
                .run(Command::DeleteMode {
                    scope,
                    recursive: self.request.flag("recursive"),
                })
                .await;
        }
        subject::check_scope(&scope)?;
        let given = self
            .request
            .body()?
            .get("mode")
            .and_then(Value::as_str)
            .unwrap_or_default();
        let mode = Mode::deserialize(json!(given.to_ascii_uppercase())).map_err(|_| {
            Fault::new(
                42204,
                "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE, and IMPORT.",
            )
        })?;
        let force = self.request.flag("force");
        if mode == Mode::Import
            && !force
            && state
                .all()
                .any(|it| it.deleted && subject::is_in(&scope, &it.subject))
        {
            // That deletes those for good.
            self.asker.require(Operation::Delete, &scope).await?;
        }
        self.run(Command::SetMode { scope, mode, force }).await
    }

    pub(super) async fn list_contexts(&self) -> Answer {
        let state = &self.asker.state;
        let others = state.all().filter(|it| it.context() != DEFAULT_CONTEXT).collect();
        let others = self.asker.listed(others).await?;
        let mut contexts: Vec<_> = others
            .iter()
            .map(|it| it.context())
            .chain([DEFAULT_CONTEXT])
            .collect();
        if self.asker.sees_all().await? {
            contexts.extend(state.contexts.iter().map(|it| &**it));
        }
        contexts.sort_unstable();
        contexts.dedup();
        let prefix = context_named(self.request.text("contextPrefix").unwrap_or_default())?;
        contexts.retain(|it| it.starts_with(&prefix));
        Ok(json!(self.request.page(contexts, usize::MAX)?))
    }

    pub(super) async fn delete_context(&self, name: &str) -> Answer {
        self.asker.require(Operation::Delete, "").await?;
        self.run(Command::DeleteContext(context_named(name)?)).await
    }
}

fn not_configured(code: u32, scope: &str, what: &str) -> Fault {
    Fault::new(
        code,
        format!("Subject '{scope}' does not have subject-level {what} configured"),
    )
}

/// The settings of a body, as they are stored. Those that mean nothing here are passed over, unless there is no other.
fn changes(body: &Config) -> Result<Config, Fault> {
    let mut changes = Config::new();
    for (name, given) in body {
        let wrong = || Fault::new(422, format!("`{name}` has the wrong type"));
        let value = match &**name {
            "compatibility" if given.is_null() => continue,
            "compatibility" => {
                let level = given.as_str().unwrap_or_default();
                let level = LEVELS.into_iter().find(|it| it.eq_ignore_ascii_case(level)).ok_or_else(|| {
                    let valid = "none, backward, forward, full, backward_transitive, forward_transitive, and full_transitive";
                    Fault::new(42203, format!("Invalid compatibility level. Valid values are {valid}"))
                })?;
                changes.insert("compatibilityLevel".to_owned(), level.into());
                continue;
            }
            "compatibilityLevel" => continue,
            _ if given.is_null() || given == "" => Value::Null,
            "alias" | "compatibilityGroup" | "compatibilityPolicy" => given
                .as_str()
                .filter(|it| it.len() <= 1024)
                .ok_or_else(wrong)?
                .into(),
            "normalize" | "validateFields" | "validateNewSchemas" | "validateRules" => {
                let flag = given.as_bool().or_else(|| given.as_str()?.parse().ok());
                flag.ok_or_else(wrong)?.into()
            }
            "defaultMetadata" | "overrideMetadata" => metadata::tidy_metadata(given)?,
            "defaultRuleSet" | "overrideRuleSet" => metadata::tidy_rule_set(given)?,
            _ => continue,
        };
        changes.insert(name.clone(), value);
    }
    if changes.is_empty()
        && let Some((name, _)) = body.iter().find(|(_, it)| !it.is_null())
    {
        return Err(Fault::new(
            422,
            format!("unknown field `{name:.100}`; the level is set with `compatibility`"),
        ));
    }
    Ok(changes)
}
