//! The difference between the files and the cluster, as steps. Planning changes nothing.

mod access;
mod configs;
mod subjects;
mod topics;

use std::fmt::Display;

use anyhow::Result;
use clap::Args;
use client::Client;
use gracchus_terminal::output::harmless;
use regex::Regex;
use schemas::Registry;

use crate::spec::{Kind, Spec};
use crate::step::Step;
use crate::yaml::Location;

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Delete what the files do not declare, of these comma-separated kinds; `configs` covers the overrides of
    /// declared topics and other resources
    #[arg(long, value_name = "KINDS", value_delimiter = ',')]
    pub(crate) prune: Vec<Kind>,
    /// Never prune a topic, subject, user, principal or client id whose name matches; repeatable
    #[arg(long, value_name = "REGEX", requires = "prune", allow_hyphen_values = true)]
    keep: Vec<Regex>,
    /// Set the passwords of existing users, and sensitive configuration values; they cannot be compared
    #[arg(long)]
    update_passwords: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Plan {
    pub(crate) steps: Vec<Step>,
    /// Why it cannot be applied, each with its line.
    pub(crate) errors: Vec<String>,
    /// What the cluster has beyond the files and keeps, because its kind is not pruned.
    pub(crate) undeclared: Vec<Kind>,
}

struct Planner<'a> {
    client: &'a Client,
    spec: &'a Spec,
    options: &'a Options,
    own_user: Option<&'a str>,
    plan: Plan,
}

impl Planner<'_> {
    fn reject(&mut self, at: &Location, cause: impl Display) {
        self.plan.errors.push(harmless(&format!("{at}: {cause:#}")));
    }

    fn keeps(&self, names: &[&str]) -> bool {
        self.options
            .keep
            .iter()
            .any(|pattern| names.iter().any(|name| pattern.is_match(name)))
    }

    /// Whether to delete something that the files do not declare.
    fn prunes(&mut self, kind: Kind, names: &[&str]) -> bool {
        if self.keeps(names) {
            return false;
        }
        let prunes = self.options.prune.contains(&kind);
        self.plan.undeclared.extend((!prunes).then_some(kind));
        prunes
    }
}

/// `own_user` is the one that the client has logged in as.
pub(crate) async fn plan(
    client: &Client,
    registry: Option<&Registry>,
    spec: &Spec,
    options: &Options,
    own_user: Option<&str>,
) -> Result<Plan> {
    let mut planner = Planner {
        client,
        spec,
        options,
        own_user,
        plan: Plan::default(),
    };
    for kind in &spec.kinds {
        match (kind, registry) {
            (Kind::Configs, _) => planner.configs().await?,
            (Kind::Topics, _) => planner.topics().await?,
            (Kind::Schemas, Some(registry)) => planner.subjects(registry).await?,
            (Kind::Schemas, None) => {}
            (Kind::Users, _) => planner.users().await?,
            (Kind::Acls, _) => planner.acls().await?,
            (Kind::Quotas, _) => planner.quotas().await?,
        }
    }
    planner.plan.steps.sort_by_key(|step| step.action.rank());
    Ok(planner.plan)
}
