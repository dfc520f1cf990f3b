//! Plans the configuration of topics, brokers and groups.

use anyhow::Result;
use client::{ConfigChange, ConfigResource};
use gracchus_commands::client_keys::redacted;

use super::Planner;
use crate::spec::{Config, Declared, Kind};
use crate::state::{self, Overrides, is_operational, with_unit};
use crate::step::{Action, Step, Verb};
use crate::yaml::Location;

impl Planner<'_> {
    pub(super) async fn configs(&mut self) -> Result<()> {
        let online = views::moves::serving(self.client).await?;
        for (name, Declared((resource, config), at)) in &self.spec.configs {
            match resource {
                ConfigResource::Broker(id) if !online.contains(id) => {
                    self.reject(at, format!("broker {id} is offline or does not exist"))
                }
                _ => self.config(
                    resource,
                    name,
                    config,
                    &state::overrides(self.client, resource).await?,
                    at,
                ),
            }
        }
        Ok(())
    }

    pub(super) fn config(
        &mut self,
        resource: &ConfigResource,
        name: &str,
        wanted: &Config,
        now: &Overrides,
        at: &Location,
    ) {
        let (mut changes, mut details) = (Vec::new(), Vec::new());
        let shown = |key: &str, value: &str| with_unit(key, redacted(key, value));
        let before = |key: &str| {
            now.get(key).map_or("(default)".to_owned(), |it| {
                shown(key, it.as_deref().unwrap_or("[hidden]"))
            })
        };
        for (key, Declared(value, _)) in wanted {
            if !now.get(key).is_some_and(|it| {
                it.as_ref()
                    .map_or(!self.options.update_passwords, |it| is_same(it, value))
            }) {
                details.push(format!(
                    "{key}: {} -> {}{}",
                    before(key),
                    shown(key, value),
                    loss(key, now, Some(value))
                ));
                changes.push((key.clone(), ConfigChange::Set(value.clone())));
            }
        }
        let bare_name = match resource {
            ConfigResource::Group(name) | ConfigResource::ClientMetrics(name) => name,
            _ => name,
        };
        // An export cannot carry sensitive values, and the controller itself sets the cluster's min.insync.replicas (KIP-966).
        let is_required = |key: &str| *resource == ConfigResource::AllBrokers && key == "min.insync.replicas";
        for (key, _) in now
            .iter()
            .filter(|(key, value)| value.is_some() && !wanted.contains_key(*key))
        {
            if !is_operational(key) && !is_required(key) && self.prunes(Kind::Configs, &[name, bare_name]) {
                details.push(format!(
                    "{key}: {} -> (default){}",
                    before(key),
                    loss(key, now, None)
                ));
                changes.push((key.clone(), ConfigChange::Delete));
            }
        }
        if !changes.is_empty() {
            let step = Step::new(
                Verb::Update,
                name,
                Action::AlterConfig(resource.clone(), changes),
                Some(at),
            );
            self.plan.steps.push(Step {
                details,
                key_lines: key_lines(wanted),
                ..step
            });
        }
    }
}

pub(super) fn key_lines(config: &Config) -> Vec<(String, Location)> {
    config
        .iter()
        .map(|(key, it)| (key.clone(), it.1.clone()))
        .collect()
}

/// Brokers return values in their own spelling.
fn is_same(one: &str, other: &str) -> bool {
    if let (Ok(one), Ok(other)) = (one.parse::<i64>(), other.parse::<i64>()) {
        return one == other;
    }
    one.split(',').map(str::trim).eq(other.split(',').map(str::trim))
        || one.parse::<f64>().is_ok_and(|it| other.parse() == Ok(it))
        || ["true", "false"]
            .iter()
            .any(|it| one.eq_ignore_ascii_case(it) && other.eq_ignore_ascii_case(it))
}

/// A warning for a change after which the broker may delete records.
fn loss(key: &str, now: &Overrides, new: Option<&str>) -> &'static str {
    // -1 is unlimited.
    let limit = |value: Option<&str>| value?.parse::<i64>().ok().map(i64::cast_unsigned);
    let may_delete = match (
        key.trim_start_matches("log."),
        limit(now.get(key).and_then(Option::as_deref)),
        limit(new),
    ) {
        ("retention.ms" | "retention.bytes", old, new) => new.unwrap_or(0) < old.unwrap_or(u64::MAX),
        (key, ..) => key == "cleanup.policy",
    };
    if may_delete { "  (may delete records)" } else { "" }
}
