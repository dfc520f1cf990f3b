//! What the records of `_schemas` add up to. Only [`State::apply`] changes it, and nothing here waits.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Deref;
use std::sync::Arc;

use client::Uuid;
use model::SharedMap;
use schemas::dynamic::Resolved;
use serde_json::Value;

use crate::fault::Fault;
use crate::guid;
use crate::record::{Config, Content, Mode, Record, Version};
use crate::subject::{self, ALL_CONTEXTS};

/// Stands for the number of the last version that is not deleted.
pub(crate) const LATEST: i32 = -1;
/// How many schemas one may need, directly or not; how long their chain may be; how large they may be together.
pub(crate) const IMPORTS_MAX: usize = 1000;
const DEPTH_MAX: usize = 100;
const IMPORTED_BYTES_MAX: usize = 8 << 20;

/// Of one key.
const SPELLINGS_MAX: usize = 8;

/// A subject and a version of it.
type Place = (String, i32);

/// A version as it is kept.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) stored: Version,
    pub(crate) guid: u128,
    /// Of its record.
    pub(crate) offset: i64,
    pub(crate) timestamp: i64,
}

impl Deref for Entry {
    type Target = Version;

    fn deref(&self) -> &Version {
        &self.stored
    }
}

impl Entry {
    pub(crate) fn context(&self) -> &str {
        subject::context(&self.subject)
    }

    fn place(&self) -> Place {
        (self.subject.clone(), self.version)
    }

    /// What it is found by.
    fn handles(&self) -> impl Iterator<Item = Handle> {
        let references = self.content.references.iter();
        let references =
            references.map(|it| Handle::Needs((subject::within(self.context(), &it.subject), it.version)));
        references.chain([Handle::Id(self.id), Handle::Guid(self.guid)])
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Handle {
    Id(i32),
    Guid(u128),
    Needs(Place),
}

/// Requests hold clones while it changes, so its large maps share their content.
#[derive(Clone, Debug, Default)]
pub(crate) struct State {
    /// The topic that was read; `None` while there is none.
    pub(crate) topic: Option<Uuid>,
    /// Behind the last record that was applied.
    pub(crate) next_offset: i64,
    /// About the memory that it takes.
    pub(crate) bytes: usize,
    pub(crate) configs: SharedMap<String, Config>,
    pub(crate) modes: SharedMap<String, Mode>,
    /// But the default one.
    pub(crate) contexts: BTreeSet<String>,
    versions: SharedMap<Place, Arc<Entry>>,
    index: SharedMap<(Handle, Place), ()>,
    highest_ids: BTreeMap<String, i32>,
    /// The weight of each key that has a value, and its spellings, the last used last; none if it has only ours.
    keys: SharedMap<String, (usize, Vec<Vec<u8>>)>,
}

impl State {
    pub(crate) fn of(topic: Uuid) -> State {
        State {
            topic: Some(topic),
            ..State::default()
        }
    }

    /// Takes the next record of the topic, or says why it is skipped.
    pub(crate) fn apply(
        &mut self,
        key: &[u8],
        value: Option<&[u8]>,
        offset: i64,
        timestamp: i64,
    ) -> Result<(), &'static str> {
        self.next_offset = offset.saturating_add(1);
        let record = Record::read(key, value)?;
        self.weigh(&record, key, value);
        match record {
            Record::Schema(subject, version, stored) => {
                self.remove(&(subject, version));
                if let Some(stored) = stored {
                    let guid = guid::of(&stored.content);
                    self.insert(Entry {
                        stored: *stored,
                        guid,
                        offset,
                        timestamp,
                    });
                }
            }
            Record::Config(subject, Some(config)) => drop(self.configs.insert(subject, config)),
            Record::Config(subject, None) => drop(self.configs.remove(&subject)),
            Record::Mode(subject, Some(mode)) => drop(self.modes.insert(subject, mode)),
            Record::Mode(subject, None) => drop(self.modes.remove(&subject)),
            Record::DeleteSubject(subject, Some(last @ 1..)) => {
                let deleted = self.versions(&subject).take_while(|it| it.version <= last);
                for mut entry in Vec::from_iter(deleted.cloned()) {
                    Arc::make_mut(&mut entry).stored.deleted = true;
                    self.versions.insert(entry.place(), entry);
                }
            }
            Record::ClearSubject(scope) => {
                let cleared = self
                    .all()
                    .filter(|it| it.deleted && subject::is_in(&scope, &it.subject));
                for place in cleared.map(|it| it.place()).collect::<Vec<_>>() {
                    self.remove(&place);
                }
            }
            Record::Context(context) => drop(self.contexts.insert(context)),
            Record::NoContext(context) => drop(self.contexts.remove(&context)),
            Record::HighestId(context, id) => self.note_id(context, id),
            Record::DeleteSubject(..) | Record::Noop => {}
        }
        Ok(())
    }

    fn weigh(&mut self, record: &Record, spelled: &[u8], value: Option<&[u8]>) {
        let key = record.key();
        let before = self.keys.remove(&key).map(|(_, before)| before);
        self.bytes -= before.as_ref().map_or(0, |(weight, _)| *weight);
        if let Some(value) = value {
            let text = match record {
                Record::Schema(_, _, Some(it)) => &*it.content.schema,
                _ => "",
            };
            let text = text.len() + text.matches(['"', '\n']).count();
            // All but the text is small objects, which take many times their JSON.
            let weight = 512 + 6 * spelled.len() + text + 32 * value.len().saturating_sub(text);
            let mut spellings = match before {
                Some((_, only_ours)) if only_ours.is_empty() => vec![key.clone().into_bytes()],
                before => before.unwrap_or_default().1,
            };
            spellings.retain(|it| it != spelled);
            spellings.truncate(SPELLINGS_MAX - 1);
            if !spellings.is_empty() || key.as_bytes() != spelled {
                spellings.push(spelled.to_vec());
            }
            let weight = weight + spellings.iter().map(Vec::len).sum::<usize>();
            self.keys.insert(key, (weight, spellings));
            self.bytes += weight;
        }
    }

    fn insert(&mut self, entry: Entry) {
        self.note_id(entry.context().to_owned(), entry.id);
        for handle in entry.handles() {
            self.index.insert((handle, entry.place()), ());
        }
        self.versions.insert(entry.place(), Arc::new(entry));
    }

    fn remove(&mut self, place: &Place) {
        if let Some((_, entry)) = self.versions.remove(place) {
            for handle in entry.handles() {
                self.index.remove(&(handle, place.clone()));
            }
        }
    }

    fn note_id(&mut self, context: String, id: i32) {
        let highest = self.highest_ids.entry(context).or_default();
        *highest = id.max(*highest);
    }

    /// The keys under which a record replaces what the topic has. A tombstone needs every spelling, or compaction would
    /// leave an older record to come back.
    pub(crate) fn keys_of(&self, record: &Record) -> Vec<Vec<u8>> {
        let key = record.key();
        match self.keys.get(&key).map_or(&[][..], |(_, spellings)| spellings) {
            [] => vec![key.into_bytes()],
            [.., last] if record.value().is_some() => vec![last.clone()],
            all => all.to_vec(),
        }
    }

    /// The highest id that a context has ever given.
    pub(crate) fn highest_id(&self, context: &str) -> i32 {
        self.highest_ids.get(context).copied().unwrap_or(0)
    }

    /// By subject and version. Here and below, what is soft deleted is among them.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<Entry>> {
        self.versions.iter().map(|(_, entry)| entry)
    }

    pub(crate) fn versions<'a>(
        &'a self,
        subject: &str,
    ) -> impl DoubleEndedIterator<Item = &'a Arc<Entry>> + use<'a> {
        let [first, last] = [1, i32::MAX].map(|version| (subject.to_owned(), version));
        self.versions.between(&first, &last).map(|(_, entry)| entry)
    }

    /// Those that are not deleted.
    pub(crate) fn live<'a>(
        &'a self,
        subject: &str,
    ) -> impl DoubleEndedIterator<Item = &'a Arc<Entry>> + use<'a> {
        self.versions(subject).filter(|it| !it.deleted)
    }

    pub(crate) fn version(&self, subject: &str, version: i32) -> Option<&Arc<Entry>> {
        match version {
            LATEST => self.live(subject).next_back(),
            _ => self.versions.get(&(subject.to_owned(), version)),
        }
    }

    /// Of all contexts.
    pub(crate) fn with_id(&self, id: i32) -> impl Iterator<Item = &Arc<Entry>> {
        self.found_by(Handle::Id(id))
    }

    pub(crate) fn with_guid(&self, guid: u128) -> impl Iterator<Item = &Arc<Entry>> {
        self.found_by(Handle::Guid(guid))
    }

    pub(crate) fn referrers<'a>(&'a self, entry: &Entry) -> impl Iterator<Item = &'a Arc<Entry>> + use<'a> {
        self.found_by(Handle::Needs(entry.place()))
    }

    fn found_by(&self, handle: Handle) -> impl Iterator<Item = &Arc<Entry>> {
        let first = handle.clone();
        let from = self
            .index
            .iter_after(move |(it, _)| *it < first)
            .map(|(key, ())| key);
        let found = from.take_while(move |(it, _)| *it == handle);
        found.filter_map(|(_, place)| self.versions.get(place))
    }

    /// The subjects of all versions that need this one, directly or not.
    pub(crate) fn dependents(&self, entry: &Entry) -> BTreeSet<&str> {
        let mut found = BTreeSet::new();
        let mut next: VecDeque<_> = self.referrers(entry).collect();
        while let Some(entry) = next.pop_front() {
            if found.insert((&*entry.subject, entry.version)) {
                next.extend(self.referrers(entry));
            }
        }
        found.into_iter().map(|(subject, _)| subject).collect()
    }

    /// A schema of a context with all that it needs.
    pub(crate) fn resolve(&self, context: &str, content: &Content) -> Result<Resolved, Fault> {
        let (mut imports, mut names) = (Vec::new(), BTreeSet::new());
        let mut bytes = 0;
        let mut path = vec![(context, content.references.iter(), None)];
        while let Some((context, references, _)) = path.last_mut() {
            let Some(reference) = references.next() else {
                imports.extend(path.pop().and_then(|(_, _, import)| import));
                continue;
            };
            if !names.insert(&reference.name) {
                continue;
            }
            let subject = subject::within(context, &reference.subject);
            let entry = self.version(&subject, reference.version);
            let entry = entry.ok_or_else(|| Fault::no_reference(&subject, reference.version))?;
            bytes += entry.content.schema.len();
            if names.len() > IMPORTS_MAX || path.len() > DEPTH_MAX || bytes > IMPORTED_BYTES_MAX {
                return Err(Fault::invalid_schema(
                    "the references are too many, too deep or too large",
                ));
            }
            let import = (reference.name.clone(), entry.content.schema.clone());
            path.push((entry.context(), entry.content.references.iter(), Some(import)));
        }
        Ok(Resolved {
            schema_type: content.schema_type,
            text: content.schema.clone(),
            imports,
        })
    }

    /// The settings that hold for a subject: each is its own, else its context's, else that of all contexts.
    pub(crate) fn config(&self, subject: &str) -> Config {
        let mut config = Config::from_iter([("compatibilityLevel".to_owned(), Value::from("BACKWARD"))]);
        for scope in scopes(subject).iter().rev() {
            config.remove("alias");
            config.extend(self.configs.get(scope).cloned().unwrap_or_default());
        }
        config
    }

    /// The mode that holds for a subject.
    pub(crate) fn mode(&self, subject: &str) -> Mode {
        let scopes = scopes(subject);
        let mut modes = scopes.iter().filter_map(|scope| self.modes.get(scope).copied());
        let overriding = modes.clone().find(|mode| *mode == Mode::ReadonlyOverride);
        overriding.or_else(|| modes.next()).unwrap_or_default()
    }
}

/// Where the settings of a subject come from, the nearest first.
fn scopes(subject: &str) -> [String; 3] {
    let context = match subject {
        ALL_CONTEXTS => subject.to_owned(),
        _ => subject::join(subject::context(subject), ""),
    };
    [subject.to_owned(), context, ALL_CONTEXTS.to_owned()]
}
