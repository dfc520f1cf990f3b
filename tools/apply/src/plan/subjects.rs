//! Plans schemas. Validity and compatibility are checked here, with the registry's own code, because a registry cannot check against
//! versions, references or a level that the same plan is yet to add.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, anyhow, ensure};
use gracchus_commands::schema::layout;
use gracchus_commands::schema::source::{self, incompatibilities, name_of, qualified, subject_of};
use registry::formats::Parsed;
use schemas::dynamic::Resolved;
use schemas::{Compatibility, Reference, Registry, Schema, Version};

use super::Planner;
use crate::compatibility;
use crate::spec::{DEFAULT_LEVEL, Declared, Kind, SchemaVersion};
use crate::step::{Action, Step, Verb};
use crate::yaml::Location;

/// A subject as it will be after the steps so far.
struct Subject {
    /// The versions that the registry has.
    registered: Vec<i32>,
    added: Vec<Schema>,
    /// The level that applies, and whether that is set on the subject itself.
    level: Compatibility,
    has_own_level: bool,
}

struct Subjects<'a> {
    registry: &'a Registry,
    by_name: BTreeMap<&'a str, Subject>,
    /// By subject and the number in the files.
    declared: BTreeMap<(String, i32), Known>,
}

enum Known {
    /// Under this number.
    Registered(i32),
    New(Schema),
}

impl Planner<'_> {
    pub(super) async fn subjects(&mut self, registry: &Registry) -> Result<()> {
        let mut subjects = Subjects {
            registry,
            by_name: BTreeMap::new(),
            declared: BTreeMap::new(),
        };
        let existing = BTreeSet::from_iter(registry.subjects().await?);
        let global = self.global_level(registry).await?;
        for name in BTreeSet::from_iter(
            self.spec
                .schemas
                .iter()
                .map(|it| &it.0.subject)
                .chain(self.spec.levels.keys()),
        ) {
            let registered = if existing.contains(name) {
                registry.versions(name).await?
            } else {
                Vec::new()
            };
            let own = registry.compatibility_override(name).await?;
            let level = match own.or(global) {
                Some(level) => level,
                None => registry.compatibility(Some(name)).await?,
            };
            subjects.by_name.insert(
                name,
                Subject {
                    registered,
                    added: Vec::new(),
                    level,
                    has_own_level: own.is_some(),
                },
            );
        }
        for declared @ Declared(version, at) in &self.spec.schemas {
            let name = version.subject.as_str();
            let is_last = self
                .spec
                .schemas
                .iter()
                .rfind(|it| it.0.subject == name && it.0.compatibility.is_some())
                .is_some_and(|it| std::ptr::eq(it, declared) && !self.spec.levels.contains_key(name));
            match subjects.steps(declared, is_last).await {
                Ok(steps) => self.plan.steps.extend(steps),
                Err(error) => self.reject(at, format!("subject {name}: {error:#}")),
            }
        }
        self.final_levels(&mut subjects).await?;
        let referenced = BTreeSet::from_iter(
            self.spec
                .schemas
                .iter()
                .flat_map(|it| qualified(&it.0.subject, &it.0.schema).references)
                .map(|it| it.subject),
        );
        let (kept, undeclared) = existing.into_iter().partition(|it| {
            subjects.by_name.contains_key(it.as_str()) || referenced.contains(it) || self.keeps(&[it])
        });
        self.prune_subjects(registry, kept, undeclared).await
    }

    async fn final_levels(&mut self, subjects: &mut Subjects<'_>) -> Result<()> {
        for (name, Declared(level, at)) in &self.spec.levels {
            if level.is_none()
                && subjects.subject(name).has_own_level
                && let Some(key) = subjects.registry.other_config_keys(name).await?.first()
            {
                self.reject(
                    at,
                    format!("subject {name}: {DEFAULT_LEVEL} would also delete its `{key}`; name a level"),
                );
            }
            self.plan
                .steps
                .extend(subjects.subject(name).set_level(name, *level, at));
        }
        Ok(())
    }

    async fn global_level(&mut self, registry: &Registry) -> Result<Option<Compatibility>> {
        let Some(Declared(level, at)) = &self.spec.global_level else {
            return Ok(None);
        };
        let now = registry.compatibility(None).await?;
        self.plan.steps.extend((now != *level).then(|| Step {
            details: vec![format!("compatibility: {} -> {}", name_of(now), name_of(*level))],
            ..Step::new(
                Verb::Update,
                "registry",
                Action::SetCompatibility(None, Some(*level)),
                Some(at),
            )
        }));
        Ok(Some(*level))
    }

    /// The registry would refuse to delete what any version of a kept subject references.
    async fn prune_subjects(
        &mut self,
        registry: &Registry,
        mut kept: BTreeSet<String>,
        mut undeclared: BTreeSet<String>,
    ) -> Result<()> {
        while self.options.prune.contains(&Kind::Schemas)
            && !undeclared.is_empty()
            && let Some(name) = kept.pop_first()
        {
            for number in registry.versions(&name).await? {
                let references = registry
                    .version(&name, Version::Number(number))
                    .await?
                    .schema
                    .references;
                kept.extend(
                    references
                        .iter()
                        .filter_map(|it| undeclared.take(&subject_of(&name, it))),
                );
            }
        }
        for name in undeclared {
            if self.prunes(Kind::Schemas, &[&name]) {
                self.plan
                    .steps
                    .push(Step::new(Verb::Delete, &name, Action::DeleteSubject, None));
            }
        }
        Ok(())
    }
}

impl Subject {
    fn set_level(&mut self, name: &str, own: Option<Compatibility>, at: &Location) -> Option<Step> {
        let before = self.has_own_level.then_some(self.level);
        (self.level, self.has_own_level) = (own.unwrap_or(self.level), own.is_some());
        let [old, new] = [before, own].map(|it| it.map_or(DEFAULT_LEVEL.to_owned(), name_of));
        (before != own).then(|| Step {
            details: vec![format!("compatibility: {old} -> {new}")],
            ..Step::new(
                Verb::Update,
                name,
                Action::SetCompatibility(Some(name.to_owned()), own),
                Some(at),
            )
        })
    }
}

impl Subjects<'_> {
    /// A version's level is set before it is registered. Otherwise only a subject's last level counts.
    async fn steps(
        &mut self,
        Declared(version, at): &Declared<SchemaVersion>,
        has_last_level: bool,
    ) -> Result<Vec<Step>> {
        let (name, mut steps) = (version.subject.as_str(), Vec::new());
        let full = qualified(name, &version.schema);
        let renumbered = Vec::from_iter(full.references.iter().map(|it| self.registered(it)));
        let parsed =
            Parsed::new(&self.resolve(&full).await?).map_err(|error| anyhow!("invalid schema: {error}"));
        let found = match self.lookup(version, &renumbered).await {
            Err(error) => return Err(parsed.err().unwrap_or(error)),
            Ok(found) => found,
        };
        let subject = self.subject(name);
        if version.compatibility.is_some() && (has_last_level || found.is_none()) {
            steps.extend(subject.set_level(name, version.compatibility, at));
        }
        if let Some(number) = found {
            self.declared.insert(
                (name.to_owned(), version.version.unwrap_or(number)),
                Known::Registered(number),
            );
            return Ok(steps);
        }
        let next = subject.registered.last().unwrap_or(&0) + 1 + i32::try_from(subject.added.len())?;
        let (number, parsed) = (version.version.unwrap_or(next), parsed?);
        let schema = Schema {
            text: parsed.canonical(),
            ..full
        };
        let (verb, details) = match self.check(name, &parsed).await? {
            Some(latest) => (
                Verb::Update,
                layout::diff(&latest, &schema)
                    .lines()
                    .map(str::to_owned)
                    .collect(),
            ),
            None => (
                Verb::Create,
                vec![format!("type: {}", name_of(schema.schema_type))],
            ),
        };
        let action = Action::Register {
            schema: version.schema.clone(),
            number,
            renumbered,
        };
        steps.push(Step {
            details,
            ..Step::new(verb, name, action, Some(at))
        });
        self.subject(name).added.push(schema.clone());
        self.declared
            .insert((name.to_owned(), number), Known::New(schema));
        Ok(steps)
    }

    fn subject(&mut self, name: &str) -> &mut Subject {
        self.by_name
            .get_mut(name)
            .expect("a subject is loaded before its versions")
    }

    /// The number that the registry has for a reference; `None` while that version is yet to be registered.
    fn registered(&self, reference: &Reference) -> Option<i32> {
        match self.declared.get(&(reference.subject.clone(), reference.version)) {
            Some(Known::New(_)) => None,
            Some(Known::Registered(number)) => Some(*number),
            None => Some(reference.version),
        }
    }

    async fn lookup(&self, version: &SchemaVersion, renumbered: &[Option<i32>]) -> Result<Option<i32>> {
        let references = version
            .schema
            .references
            .iter()
            .zip(renumbered)
            .map(|(it, number)| {
                Some(Reference {
                    version: (*number)?,
                    ..it.clone()
                })
            });
        let Some(references) = references.collect() else {
            return Ok(None);
        };
        let schema = Schema {
            references,
            ..version.schema.clone()
        };
        Ok(self
            .registry
            .lookup(&version.subject, &schema)
            .await?
            .map(|it| it.version))
    }

    async fn resolve(&self, schema: &Schema) -> Result<Resolved> {
        let fetch = async |it: &Reference| match self.declared.get(&(it.subject.clone(), it.version)) {
            Some(Known::New(schema)) => Ok(schema.clone()),
            _ => {
                source::referenced(
                    self.registry,
                    &Reference {
                        version: self.registered(it).unwrap_or(it.version),
                        ..it.clone()
                    },
                )
                .await
            }
        };
        source::resolve(schema, fetch).await
    }

    /// Fails unless the subject's level admits the schema. Returns the version before it.
    async fn check(&self, name: &str, new: &Parsed) -> Result<Option<Schema>> {
        let subject = &self.by_name[name];
        let count = compatibility::depth(subject.level);
        let mut earlier = Vec::from_iter(subject.added.iter().rev().take(count).cloned());
        for number in subject.registered.iter().rev().take(count - earlier.len()) {
            earlier.push(qualified(
                name,
                &self
                    .registry
                    .version(name, Version::Number(*number))
                    .await?
                    .schema,
            ));
        }
        for schema in &earlier {
            let Ok(old) = Parsed::stored(&self.resolve(schema).await?) else {
                continue;
            };
            let messages = compatibility::conflicts(subject.level, new, &old);
            ensure!(
                messages.is_empty(),
                "the schema is not {} compatible: {}",
                name_of(subject.level),
                incompatibilities(&messages).join("; ")
            );
        }
        Ok(earlier.into_iter().next())
    }
}
