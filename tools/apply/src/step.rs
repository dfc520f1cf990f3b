//! One change of a plan, and how it is shown.

use std::fmt::Display;

use client::{ConfigChange, ConfigResource, CredentialChange, NewPartitions, NewTopic, QuotaEntity, Uuid};
use gracchus_terminal::output::harmless;
use model::acl::Rule;
use schemas::{Compatibility, Schema};
use security::Secret;
use security::credential::ScramMechanism;
use serde_json::{Value, json};

use crate::yaml::Location;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verb {
    Create,
    Update,
    Delete,
}

#[derive(Debug)]
pub(crate) enum Action {
    CreateTopic(NewTopic),
    AddPartitions(NewPartitions),
    AlterConfig(ConfigResource, Vec<(String, ConfigChange)>),
    /// By id, in case the topic is re-created while the plan is on the screen.
    DeleteTopic(Uuid),
    /// Of a subject, or of the registry. Without a level, a subject follows the registry.
    SetCompatibility(Option<String>, Option<Compatibility>),
    Register {
        schema: Schema,
        /// Its version in the files.
        number: i32,
        /// The registry's version for each reference, unless an earlier step registers it.
        renumbered: Vec<Option<i32>>,
    },
    DeleteSubject,
    AlterUser {
        changes: Vec<(ScramMechanism, CredentialChange)>,
        generated: Option<Secret>,
    },
    CreateAcl(Rule),
    DeleteAcl(Rule),
    AlterQuota(QuotaEntity, Vec<(String, Option<f64>)>),
}

impl Action {
    /// The order of execution. Deletions follow all else, and what may lock this client out comes last.
    pub(crate) fn rank(&self) -> u8 {
        match self {
            Action::AlterConfig(ConfigResource::Topic(_), _) => 3,
            Action::AlterConfig(..) => 0,
            Action::CreateTopic(_) => 1,
            Action::AddPartitions(_) => 2,
            Action::SetCompatibility(..) | Action::Register { .. } => 4,
            Action::AlterQuota(..) => 5,
            Action::AlterUser { changes, .. }
                if matches!(changes.first(), Some((_, CredentialChange::Delete))) =>
            {
                10
            }
            Action::AlterUser { .. } => 6,
            Action::CreateAcl(_) => 7,
            Action::DeleteSubject => 8,
            Action::DeleteTopic(_) => 9,
            Action::DeleteAcl(_) => 11,
        }
    }

    fn noun(&self) -> &'static str {
        match self {
            Action::CreateTopic(_)
            | Action::AddPartitions(_)
            | Action::DeleteTopic(_)
            | Action::AlterConfig(ConfigResource::Topic(_), _) => "topic",
            Action::AlterConfig(..) => "config",
            Action::SetCompatibility(..) | Action::Register { .. } | Action::DeleteSubject => "schema",
            Action::AlterUser { .. } => "user",
            Action::CreateAcl(_) | Action::DeleteAcl(_) => "acl",
            Action::AlterQuota(..) => "quota",
        }
    }
}

#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) verb: Verb,
    pub(crate) name: String,
    pub(crate) action: Action,
    pub(crate) details: Vec<String>,
    /// `None` for a deletion.
    pub(crate) at: Option<Location>,
    /// Where its configuration keys are declared.
    pub(crate) key_lines: Vec<(String, Location)>,
    pub(crate) is_applied: bool,
}

impl Step {
    pub(crate) fn new(verb: Verb, name: &str, action: Action, at: Option<&Location>) -> Step {
        Step {
            verb,
            name: name.to_owned(),
            action,
            details: Vec::new(),
            at: at.cloned(),
            key_lines: Vec::new(),
            is_applied: false,
        }
    }

    /// An error with the line of the key that it names, or else of the step.
    pub(crate) fn explain(&self, error: impl Display) -> String {
        let error = format!("{error:#}");
        let named = self
            .key_lines
            .iter()
            .filter(|(key, _)| error.contains(key))
            .max_by_key(|(key, _)| key.len());
        let at = named
            .map(|it| &it.1)
            .or(self.at.as_ref())
            .map(|at| format!("{at}: "))
            .unwrap_or_default();
        harmless(&format!("{at}{} {}: {error}", self.action.noun(), self.name))
    }

    pub(crate) fn text(&self) -> String {
        let sign = match self.verb {
            Verb::Create => '+',
            Verb::Update => '~',
            Verb::Delete => '-',
        };
        let details = self
            .details
            .iter()
            .map(|line| format!("    {}\n", harmless(line)));
        format!(
            "{sign} {} {}\n{}",
            self.action.noun(),
            harmless(&self.name),
            String::from_iter(details)
        )
    }

    pub(crate) fn generated_password(&self) -> Option<&str> {
        match &self.action {
            Action::AlterUser {
                generated: Some(password),
                ..
            } if self.is_applied => Some(password.expose()),
            _ => None,
        }
    }

    pub(crate) fn json(&self) -> Value {
        let action = format!("{:?}", self.verb).to_lowercase();
        let mut json = json!({ "action": action, "kind": self.action.noun(), "name": self.name, "details": self.details, "applied": self.is_applied });
        if let Some(password) = self.generated_password() {
            json["password"] = password.into();
        }
        json
    }
}
