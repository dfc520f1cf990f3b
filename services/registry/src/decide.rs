//! What a change comes to: records and a reply, or a refusal. Changes nothing; parses, so it runs aside.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::compare::{Candidate, Offer, find_verbatim};
use crate::fault::Fault;
use crate::record::{Config, Mode, Record, Version};
use crate::state::{Entry, LATEST, State};
use crate::subject::{self, DEFAULT_CONTEXT};
use crate::{metadata, shown};

/// Beyond this weight nothing is added.
pub(crate) const STATE_BYTES_MAX: usize = 512 << 20;
const VERSIONS_MAX: usize = 10_000;
/// Below what a topic takes by default.
const RECORD_BYTES_MAX: usize = 1_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deletion {
    Soft,
    Permanent,
}

/// What a request wants changed. Its sender has the right to.
#[derive(Debug)]
pub(crate) enum Command {
    Register(Offer),
    DeleteVersion(String, i32, Deletion),
    DeleteSubject(String, Deletion),
    /// Null takes a setting away.
    Configure(String, Config),
    DeleteConfig(String),
    SetMode {
        scope: String,
        mode: Mode,
        force: bool,
    },
    DeleteMode {
        scope: String,
        recursive: bool,
    },
    DeleteContext(String),
}

#[derive(Debug)]
pub(crate) struct Decision {
    /// For one transaction; none if all is as it should be.
    pub(crate) records: Vec<Record>,
    pub(crate) reply: Value,
}

pub(crate) fn decide(state: &State, command: &Command) -> Result<Decision, Fault> {
    let (records, reply) = match command {
        Command::Register(offer) => register(state, offer)?,
        Command::DeleteVersion(subject, version, how) => delete_version(state, subject, *version, *how)?,
        Command::DeleteSubject(subject, how) => delete_subject(state, subject, *how)?,
        Command::Configure(scope, changes) => configure(state, scope, changes)?,
        Command::DeleteConfig(scope) => delete_config(state, scope)?,
        Command::SetMode { scope, mode, force } => {
            let is_careful = *mode == Mode::Import && !force && state.mode(scope) != Mode::Import;
            let mut records = if is_careful {
                clear_for_import(state, scope)?
            } else {
                Vec::new()
            };
            if state.modes.get(scope) != Some(mode) {
                records.push(Record::Mode(scope.clone(), Some(*mode)));
            }
            (records, json!({"mode": mode}))
        }
        Command::DeleteMode { scope, recursive } => {
            let gone = state
                .modes
                .iter()
                .map(|(scope, _)| scope)
                .filter(|it| *it == scope || (*recursive && subject::is_in(scope, it)));
            let records: Vec<_> = gone.map(|it| Record::Mode(it.clone(), None)).collect();
            if records.is_empty() && !scope.is_empty() {
                return Err(Fault::no_subject(scope));
            }
            (records, json!({"mode": state.mode(scope)}))
        }
        Command::DeleteContext(context) => {
            if state.all().any(|it| it.context() == context) {
                return Err(Fault::new(
                    42211,
                    format!("The specified context '{context}' is not empty."),
                ));
            }
            let known = state.contexts.get(context).cloned();
            (known.map(Record::NoContext).into_iter().collect(), Value::Null)
        }
    };
    let adds = matches!(command, Command::Register(_) | Command::Configure(..));
    let adds = adds || matches!(command, Command::SetMode { scope, .. } if !scope.is_empty());
    if adds && !records.is_empty() && state.bytes > STATE_BYTES_MAX {
        return Err(Fault::not_permitted(
            "the registry is full; delete schemas permanently",
        ));
    }
    let size = |it: &Record| it.key().len() + it.value().map_or(0, |value| value.len());
    match adds && records.iter().any(|it| size(it) > RECORD_BYTES_MAX) {
        true => Err(Fault::too_large()),
        false => Ok(Decision { records, reply }),
    }
}

type Outcome = Result<(Vec<Record>, Value), Fault>;

fn register(state: &State, offer: &Offer) -> Outcome {
    let (subject, mode) = (&*offer.subject, state.mode(&offer.subject));
    let live: Vec<_> = state.live(subject).rev().collect();
    let previous = live.first().map(|it| &it.content);
    let mut content = offer.content.clone();
    if let Some(previous) = previous.filter(|_| content.schema.trim().is_empty()) {
        content.schema.clone_from(&previous.schema);
        content.references.clone_from(&previous.references);
        content.schema_type = previous.schema_type;
    }
    // What is there already is told in any mode.
    let is_meant = |it: &&Arc<Entry>| {
        offer.id.is_none_or(|id| id == it.id)
            && match offer.version {
                0 => true,
                LATEST => live.first().is_some_and(|latest| latest.version == it.version),
                version => version == it.version,
            }
    };
    let meant: Vec<_> = live.iter().copied().filter(is_meant).collect();
    let mut candidate = match Candidate::new(state, offer, content) {
        Ok(candidate) => candidate,
        Err(fault) => {
            return Ok((
                Vec::new(),
                shown::registered(find_verbatim(offer, &meant).ok_or(fault)?),
            ));
        }
    };
    let given = candidate.content.clone();
    let has_defaults = candidate
        .config
        .keys()
        .any(|it| it.starts_with("default") || it.starts_with("override"));
    let mut found = if has_defaults && mode != Mode::Import {
        None
    } else {
        candidate.find(&meant)?
    };
    if found.is_none() && mode != Mode::Import {
        metadata::inherit(&mut candidate.content, previous, &candidate.config);
        if has_defaults || candidate.content != given {
            found = candidate.find(&meant)?;
        }
    }
    match found {
        Some(entry) => Ok((Vec::new(), shown::registered(entry))),
        None => add(state, offer, candidate, &live),
    }
}

fn add<'a>(state: &'a State, offer: &Offer, mut candidate: Candidate<'a>, live: &[&Arc<Entry>]) -> Outcome {
    let (subject, context) = (&*offer.subject, subject::context(&offer.subject));
    check_writable(state, subject)?;
    let version = match (state.mode(subject), offer.id) {
        (Mode::Import, Some(_)) if offer.version > 0 => offer.version,
        (Mode::Import, Some(_)) => next_version(state, offer)?,
        (Mode::Import, None) => return Err(wrong_mode(subject, "is not in read-write mode")),
        (_, Some(_)) => return Err(wrong_mode(subject, "is not in import mode")),
        (_, None) => admit(state, offer, &mut candidate, live)?,
    };
    if state.versions(subject).count() >= VERSIONS_MAX {
        return Err(Fault::not_permitted(
            "the subject has too many versions; delete old ones permanently",
        ));
    }
    let id = offer
        .id
        .or_else(|| candidate.known_id())
        .or_else(|| state.highest_id(context).checked_add(1));
    let id = id.ok_or_else(|| Fault::not_permitted("schema ids exhausted; use another context"))?;
    let same_id: Vec<_> = state.with_id(id).filter(|it| it.context() == context).collect();
    // An id keeps its text, even if that schema would now be printed differently.
    if let Some(same) = candidate.find(&same_id)? {
        candidate.content.schema.clone_from(&same.content.schema);
    }
    let content = candidate.content;
    let is_taken = same_id.iter().any(|it| it.content != content);
    if offer.id.is_some() && is_taken {
        return Err(Fault::not_permitted(format!(
            "Overwrite new schema with id {id} is not permitted."
        )));
    }
    let replaced = state.version(subject, version);
    if replaced.is_some_and(|it| it.id != id && (!it.deleted || state.referrers(it).next().is_some())) {
        return Err(Fault::not_permitted(format!(
            "version {version} already exists with a different schema; delete it first"
        )));
    }
    let mut records = Vec::new();
    if context != DEFAULT_CONTEXT && !state.contexts.contains(context) {
        records.push(Record::Context(context.to_owned()));
    }
    let is_superseded = |it: &&Arc<Entry>| {
        it.deleted
            && it.version <= version
            && (it.id == id || it.version == version)
            && state.referrers(it).next().is_none()
    };
    records.extend(tombstones(
        state,
        state.versions(subject).filter(is_superseded).collect(),
    ));
    let stored = Version {
        subject: subject.to_owned(),
        version,
        id,
        content,
        ..Version::default()
    };
    let reply = shown::registered(&stored);
    records.push(Record::Schema(
        subject.to_owned(),
        version,
        Some(Box::new(stored)),
    ));
    Ok((records, reply))
}

/// Checks a schema that is new to its subject, and yields its version.
fn admit(
    state: &State,
    offer: &Offer,
    candidate: &mut Candidate<'_>,
    live: &[&Arc<Entry>],
) -> Result<i32, Fault> {
    let context = subject::context(&offer.subject);
    for reference in &candidate.content.references {
        let subject = subject::within(context, &reference.subject);
        if state
            .version(&subject, reference.version)
            .is_none_or(|it| it.deleted)
        {
            return Err(Fault::no_reference(&subject, reference.version));
        }
    }
    candidate.validate()?;
    let objections = candidate.objections(live)?;
    if !objections.is_empty() {
        let (subject, details) = (&offer.subject, objections.join(", "));
        let message = format!(
            "Schema being registered is incompatible with an earlier schema for subject \"{subject}\", details: [{details}]"
        );
        return Err(Fault::new(40901, message));
    }
    let version = next_version(state, offer)?;
    if offer.version > 0 && offer.version != version {
        return Err(Fault::invalid_schema(
            "Version is not one more than previous version",
        ));
    }
    if offer.version != 0 || metadata::names_its_version(&candidate.content) {
        metadata::name_version(&mut candidate.content, version);
    }
    Ok(version)
}

fn next_version(state: &State, offer: &Offer) -> Result<i32, Fault> {
    let last = state
        .versions(&offer.subject)
        .next_back()
        .map_or(0, |it| it.version);
    last.checked_add(1)
        .ok_or_else(|| Fault::not_permitted("version numbers exhausted; use another subject"))
}

fn wrong_mode(subject: &str, how: &str) -> Fault {
    Fault::not_permitted(format!("Subject {subject} {how}"))
}

fn check_writable(state: &State, subject: &str) -> Result<(), Fault> {
    match state.mode(subject) {
        Mode::Readonly | Mode::ReadonlyOverride => Err(wrong_mode(subject, "is in read-only mode")),
        Mode::Readwrite | Mode::Import => Ok(()),
    }
}

/// Refuses to delete what a version needs that stays. That one is not named: its subject may be unseen.
fn check_unneeded(state: &State, entry: &Entry, stays: &dyn Fn(&Entry) -> bool) -> Result<(), Fault> {
    if !state.referrers(entry).any(|it| stays(it)) {
        return Ok(());
    }
    let key = format!(
        "magic=1,keytype=SCHEMA,subject={},version={}",
        entry.subject, entry.version
    );
    Err(Fault::new(
        42206,
        format!("One or more references exist to the schema {{{key}}}."),
    ))
}

/// Compaction will leave no trace of these versions, so the highest id is noted before them.
fn tombstones(state: &State, entries: Vec<&Arc<Entry>>) -> Vec<Record> {
    let mut contexts: Vec<_> = entries.iter().map(|it| it.context()).collect();
    contexts.sort_unstable();
    contexts.dedup();
    let noted = contexts
        .iter()
        .map(|it| Record::HighestId((*it).to_owned(), state.highest_id(it)));
    let gone = entries
        .iter()
        .rev()
        .map(|it| Record::Schema(it.subject.clone(), it.version, None));
    noted.chain(gone).collect()
}

/// What goes with the last version of a subject.
fn remains(state: &State, subject: &str) -> impl Iterator<Item = Record> {
    let config = state
        .configs
        .get(subject)
        .map(|_| Record::Config(subject.to_owned(), None));
    let mode = state
        .modes
        .get(subject)
        .map(|_| Record::Mode(subject.to_owned(), None));
    [
        config,
        mode,
        Some(Record::DeleteSubject(subject.to_owned(), None)),
    ]
    .into_iter()
    .flatten()
}

fn delete_version(state: &State, subject: &str, version: i32, how: Deletion) -> Outcome {
    let last = state
        .versions(subject)
        .next_back()
        .ok_or_else(|| Fault::no_subject(subject))?;
    let entry = match (version, how) {
        (LATEST, Deletion::Permanent) => last,
        (LATEST, Deletion::Soft) => state
            .version(subject, LATEST)
            .ok_or_else(|| Fault::no_subject(subject))?,
        _ => state
            .version(subject, version)
            .ok_or_else(|| Fault::no_version(version))?,
    };
    let (version, named) = (
        entry.version,
        format!("Subject '{subject}' Version {}", entry.version),
    );
    if how == Deletion::Soft && entry.deleted {
        return Err(Fault::new(
            40406,
            format!("{named} was soft deleted.Set permanent=true to delete permanently"),
        ));
    }
    check_writable(state, subject)?;
    check_unneeded(state, entry, &|it| how == Deletion::Permanent || !it.deleted)?;
    if how == Deletion::Soft {
        let deleted = Version {
            deleted: true,
            ..entry.stored.clone()
        };
        return Ok((
            vec![Record::Schema(
                subject.to_owned(),
                version,
                Some(Box::new(deleted)),
            )],
            json!(version),
        ));
    }
    if !entry.deleted {
        return Err(Fault::new(
            40407,
            format!("{named} was not deleted first before being permanently deleted"),
        ));
    }
    let mut records = tombstones(state, vec![entry]);
    if state.versions(subject).nth(1).is_none() {
        records.extend(remains(state, subject));
    }
    Ok((records, json!(version)))
}

fn delete_subject(state: &State, subject: &str, how: Deletion) -> Outcome {
    let last = state
        .versions(subject)
        .next_back()
        .ok_or_else(|| Fault::no_subject(subject))?;
    let counts = |it: &Entry| how == Deletion::Permanent || !it.deleted;
    let entries: Vec<_> = state.versions(subject).filter(|it| counts(it)).collect();
    if entries.is_empty() {
        let message =
            format!("Subject '{subject}' was soft deleted.Set permanent=true to delete permanently");
        return Err(Fault::new(40404, message));
    }
    check_writable(state, subject)?;
    for entry in &entries {
        check_unneeded(state, entry, &|it| it.subject != subject && counts(it))?;
    }
    let reply = entries.iter().map(|it| it.version).collect();
    if how == Deletion::Soft {
        // Up to the very last: this record takes the place of an earlier one, which may have reached further.
        return Ok((
            vec![Record::DeleteSubject(subject.to_owned(), Some(last.version))],
            reply,
        ));
    }
    if entries.iter().any(|it| !it.deleted) {
        let message = format!("Subject '{subject}' was not deleted first before being permanently deleted");
        return Err(Fault::new(40405, message));
    }
    let mut records = tombstones(state, entries);
    records.extend(remains(state, subject));
    Ok((records, reply))
}

fn configure(state: &State, scope: &str, changes: &Config) -> Outcome {
    check_writable(state, scope)?;
    let before = state.configs.get(scope);
    let mut config = before.cloned().unwrap_or_default();
    config.extend(changes.clone());
    config.retain(|_, it| !it.is_null());
    let record = (before != Some(&config)).then(|| Record::Config(scope.to_owned(), Some(config)));
    Ok((record.into_iter().collect(), Value::Null))
}

fn delete_config(state: &State, scope: &str) -> Outcome {
    let is_set = state.configs.contains_key(scope);
    if !is_set && !scope.is_empty() {
        return Err(Fault::no_subject(scope));
    }
    check_writable(state, scope)?;
    let record = is_set.then(|| Record::Config(scope.to_owned(), None));
    Ok((record.into_iter().collect(), shown::own_config(state, scope)))
}

/// An import wants its place empty: what is soft deleted there goes for good.
fn clear_for_import(state: &State, scope: &str) -> Result<Vec<Record>, Fault> {
    let entries: Vec<_> = state
        .all()
        .filter(|it| subject::is_in(scope, &it.subject))
        .collect();
    if entries.iter().any(|it| !it.deleted) {
        return Err(Fault::not_permitted(
            "Cannot import since found existing subjects",
        ));
    }
    for entry in &entries {
        check_unneeded(state, entry, &|it| !subject::is_in(scope, &it.subject))?;
    }
    Ok(tombstones(state, entries))
}
