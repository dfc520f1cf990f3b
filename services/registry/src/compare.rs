//! A schema beside those of a subject: is it one of them, and may it follow them? Parses, so it runs aside.

use std::sync::Arc;
use std::time::{Duration, Instant};

use schemas::dynamic::proto_tokens;
use schemas::{Reference, SchemaType};

use crate::fault::Fault;
use crate::formats::{Normalize, Parsed};
use crate::record::{Config, Content};
use crate::state::{Entry, LATEST, State};
use crate::{guid, metadata, subject};

/// The levels of compatibility.
pub(crate) const LEVELS: [&str; 7] = [
    "NONE",
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
];
/// How much of the earlier versions one request may have parsed.
const PARSED_BYTES_MAX: usize = 64 << 20;
/// After so long no further version is taken up: each comparison is bounded, but there may be thousands.
const PATIENCE: Duration = Duration::from_secs(10);

/// A schema as a request has it.
#[derive(Clone, Debug)]
pub(crate) struct Offer {
    pub(crate) subject: String,
    pub(crate) content: Content,
    pub(crate) normalize: bool,
    pub(crate) id: Option<i32>,
    /// 0 where none is named.
    pub(crate) version: i32,
}

/// An offer that is valid, in the text that would be stored.
pub(crate) struct Candidate<'a> {
    pub(crate) content: Content,
    pub(crate) config: Config,
    parsed: Parsed,
    normalize: Normalize,
    /// Computed on first use: most requests match a stored text exactly.
    wanted_keys: Option<Vec<String>>,
    state: &'a State,
    subject: &'a str,
    bytes_left: usize,
    began: Instant,
}

impl<'a> Candidate<'a> {
    pub(crate) fn new(state: &'a State, offer: &'a Offer, mut content: Content) -> Result<Self, Fault> {
        let (context, config) = (subject::context(&offer.subject), state.config(&offer.subject));
        if content.schema.trim().is_empty() {
            return Err(Fault::invalid_schema("Empty schema"));
        }
        content.references = pinned(state, context, &content.references);
        let parsed = Parsed::stored(&state.resolve(context, &content)?).map_err(Fault::invalid_schema)?;
        let normalize = if offer.normalize || config.get("normalize").is_some_and(|it| it == true) {
            content.schema = parsed.normalized();
            content
                .references
                .sort_by(|a, b| (&a.subject, a.version, &a.name).cmp(&(&b.subject, b.version, &b.name)));
            content.references.dedup();
            Normalize::Yes
        } else {
            content.schema = parsed.canonical();
            Normalize::No
        };
        Ok(Candidate {
            content,
            config,
            parsed,
            normalize,
            wanted_keys: None,
            state,
            subject: &offer.subject,
            bytes_left: PARSED_BYTES_MAX,
            began: Instant::now(),
        })
    }

    fn parse(&mut self, entry: &Entry) -> Result<Result<Parsed, String>, Fault> {
        let resolved = match self.state.resolve(entry.context(), &entry.content) {
            Ok(resolved) => resolved,
            Err(fault) => return Ok(Err(fault.message)),
        };
        let bytes = resolved.text.len() + resolved.imports.iter().map(|(_, text)| text.len()).sum::<usize>();
        let left = self
            .bytes_left
            .checked_sub(bytes)
            .filter(|_| self.began.elapsed() < PATIENCE);
        self.bytes_left = left.ok_or_else(|| {
            Fault::not_permitted(
                "the subject's versions are too large for a compatibility check; delete old versions",
            )
        })?;
        Ok(Parsed::stored(&resolved))
    }

    /// Applies the checks for a schema that is new to its subject.
    pub(crate) fn validate(&self) -> Result<(), Fault> {
        let is_lenient = self
            .config
            .get("validateNewSchemas")
            .is_some_and(|it| it == false);
        let read = if is_lenient { Parsed::stored } else { Parsed::new };
        let resolved = self
            .state
            .resolve(subject::context(self.subject), &self.content)?;
        read(&resolved).map(drop).map_err(Fault::invalid_schema)
    }

    /// Which of these it is: the closest match, and of equally close ones the first.
    pub(crate) fn find(&mut self, among: &[&'a Arc<Entry>]) -> Result<Option<&'a Arc<Entry>>, Fault> {
        if let Some(same) = among.iter().find(|it| it.content == self.content) {
            return Ok(Some(same));
        }
        let mut best: Option<(usize, &Arc<Entry>)> = None;
        for entry in among {
            match self.distance(entry) {
                Ok(Some(0)) => return Ok(Some(entry)),
                Ok(Some(distance)) if best.is_none_or(|(least, _)| distance < least) => {
                    best = Some((distance, entry))
                }
                Ok(_) => {}
                Err(_) if best.is_some() => break,
                Err(fault) => return Err(fault),
            }
        }
        Ok(best.map(|(_, entry)| entry))
    }

    /// The index of the first wanted key that a version has; `None` if it is another schema.
    fn distance(&mut self, entry: &Entry) -> Result<Option<usize>, Fault> {
        if !is_comparable(self.state, &self.content, entry) {
            return Ok(None);
        }
        let Ok(stored) = self.parse(entry)? else {
            return Ok(None);
        };
        let keys = self.parsed.keys_of(&stored, self.normalize);
        let wanted = self
            .wanted_keys
            .get_or_insert_with(|| self.parsed.wanted_keys(self.normalize));
        Ok(wanted.iter().position(|key| keys.contains(key)))
    }

    /// The id that it has in its context, under any subject.
    pub(crate) fn known_id(&self) -> Option<i32> {
        let same = self.state.with_guid(guid::of(&self.content));
        let context = subject::context(self.subject);
        // Other registries have given one id to two schemas; records with it would be misread.
        let is_clear = |id| {
            self.state
                .with_id(id)
                .all(|it| it.context() != context || it.content == self.content)
        };
        let mut ids = same
            .filter(|it| it.context() == context)
            .map(|it| it.id)
            .collect::<Vec<_>>();
        ids.dedup();
        ids.into_iter().find(|id| is_clear(*id))
    }

    /// Why it cannot follow these versions, the newest first; nothing if it can.
    pub(crate) fn objections(&mut self, earlier: &[&Arc<Entry>]) -> Result<Vec<String>, Fault> {
        let setting = |name: &str| {
            self.config
                .get(name)
                .and_then(|it| it.as_str())
                .map(str::to_owned)
        };
        let (level, group) = (
            setting("compatibilityLevel").unwrap_or_default(),
            setting("compatibilityGroup"),
        );
        let group_of = |content| metadata::property(content, group.as_ref()?).map(str::to_owned);
        let own_group = group_of(&self.content);
        let count = match &*level {
            "NONE" => 0,
            level if level.ends_with("_TRANSITIVE") => usize::MAX,
            _ => 1,
        };
        let peers: Vec<_> = earlier
            .iter()
            .filter(|it| group_of(&it.content) == own_group)
            .take(count)
            .collect();
        for entry in peers {
            let mut objections = Vec::new();
            match self.parse(entry)? {
                Ok(old) => {
                    if !level.starts_with("FORWARD") {
                        objections.extend(self.parsed.cannot_read(&old));
                    }
                    if !level.starts_with("BACKWARD") {
                        objections.extend(old.cannot_read(&self.parsed));
                    }
                }
                Err(why) => objections.push(format!("the earlier version cannot be parsed: {why}")),
            }
            if !objections.is_empty() {
                objections.dedup();
                objections.truncate(100);
                let old: String = entry.content.schema.chars().take(10 << 10).collect();
                objections.push(format!("{{oldSchemaVersion: {}}}", entry.version));
                objections.push(format!("{{oldSchema: '{old}'}}"));
                objections.push(format!("{{validateFields: 'false', compatibility: '{level}'}}"));
                return Ok(objections);
            }
        }
        Ok(Vec::new())
    }
}

/// References with the number of the latest version in place of -1.
fn pinned(state: &State, context: &str, references: &[Reference]) -> Vec<Reference> {
    let mut references = references.to_vec();
    for reference in references.iter_mut().filter(|it| it.version == LATEST) {
        let latest = state.version(&subject::within(context, &reference.subject), LATEST);
        reference.version = latest.map_or(LATEST, |it| it.version);
    }
    references
}

/// Whether all but the text matches. Avro's serializers send a schema with its references written out.
fn is_comparable(state: &State, own: &Content, entry: &Entry) -> bool {
    let is_spelled_out = own.schema_type == SchemaType::Avro && own.references.is_empty();
    own.schema_type == entry.content.schema_type
        && (is_spelled_out || own.references == pinned(state, entry.context(), &entry.content.references))
        && metadata::matches(own, &entry.content)
}

/// Finds a schema that cannot be parsed here, but that another registry has stored, by its text alone.
pub(crate) fn find_verbatim<'a>(offer: &Offer, among: &[&'a Arc<Entry>]) -> Option<&'a Arc<Entry>> {
    let own = &offer.content;
    let tokens = (own.schema_type == SchemaType::Protobuf)
        .then(|| proto_tokens(&own.schema).ok())
        .flatten();
    let mut bytes = 0;
    among.iter().copied().find(|entry| {
        let stored = &entry.content;
        bytes += stored.schema.len();
        let has_tokens =
            || tokens.is_some() && bytes <= PARSED_BYTES_MAX && tokens == proto_tokens(&stored.schema).ok();
        (own.schema_type, &own.references) == (stored.schema_type, &stored.references)
            && metadata::matches(own, stored)
            && (own.schema == stored.schema || has_tokens())
    })
}

/// Which of these versions an offer is, as it stands or with what it would inherit.
pub(crate) fn look_up(
    state: &State,
    offer: &Offer,
    among: &[Arc<Entry>],
) -> Result<Option<Arc<Entry>>, Fault> {
    let among: Vec<_> = among.iter().collect();
    let mut candidate = match Candidate::new(state, offer, offer.content.clone()) {
        Ok(candidate) => candidate,
        Err(fault) => return find_verbatim(offer, &among).cloned().map(Some).ok_or(fault),
    };
    if let Some(found) = candidate.find(&among)? {
        return Ok(Some(found.clone()));
    }
    let before = candidate.content.clone();
    let previous = among.iter().find(|it| !it.deleted).map(|it| &it.content);
    metadata::inherit(&mut candidate.content, previous, &candidate.config);
    match candidate.content == before {
        true => Ok(None),
        false => Ok(candidate.find(&among)?.cloned()),
    }
}

/// Why an offer cannot follow these versions, the newest first.
pub(crate) fn test(state: &State, offer: &Offer, earlier: &[Arc<Entry>]) -> Result<Vec<String>, Fault> {
    let among: Vec<_> = earlier.iter().collect();
    let mut candidate = match Candidate::new(state, offer, offer.content.clone()) {
        Ok(candidate) => candidate,
        Err(fault) => return find_verbatim(offer, &among).map(|_| Vec::new()).ok_or(fault),
    };
    if let Err(fault) = candidate.validate() {
        // A registered schema stays valid, whatever is asked of new ones.
        let is_seen = !earlier.is_empty();
        let live: Vec<_> = state
            .live(&offer.subject)
            .rev()
            .filter(|_| is_seen)
            .cloned()
            .collect();
        look_up(state, offer, &live)?.ok_or(fault)?;
    }
    let previous = earlier.first().map(|it| &it.content);
    metadata::inherit(&mut candidate.content, previous, &candidate.config);
    candidate.objections(&among)
}
