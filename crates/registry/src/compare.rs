//! A schema beside those of a subject: is it one of them, and may it follow them? Parses, so it runs aside.

use std::sync::Arc;
use std::time::{Duration, Instant};

use schemas::SchemaType;
use schemas::dynamic::Resolved;

use crate::fault::Fault;
use crate::formats::Parsed;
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

/// How a schema is read: [`Parsed::new`] or [`Parsed::stored`].
pub(crate) type Reading = fn(&Resolved) -> Result<Parsed, String>;

/// An offer that is valid, in the text that would be stored.
pub(crate) struct Candidate<'a> {
    pub(crate) content: Content,
    pub(crate) config: Config,
    parsed: Parsed,
    state: &'a State,
    subject: &'a str,
    bytes_left: usize,
    began: Instant,
}

impl<'a> Candidate<'a> {
    pub(crate) fn new(
        state: &'a State,
        offer: &'a Offer,
        mut content: Content,
        read: Reading,
    ) -> Result<Self, Fault> {
        let (context, config) = (subject::context(&offer.subject), state.config(&offer.subject));
        if content.schema.trim().is_empty() {
            return Err(Fault::invalid_schema("Empty schema"));
        }
        for reference in content.references.iter_mut().filter(|it| it.version == LATEST) {
            let latest = state.version(&subject::within(context, &reference.subject), LATEST);
            reference.version = latest.map_or(LATEST, |it| it.version);
        }
        let parsed = read(&state.resolve(context, &content)?).map_err(Fault::invalid_schema)?;
        if offer.normalize || config.get("normalize").is_some_and(|it| it == true) {
            content.schema = parsed.normalized();
            content
                .references
                .sort_by(|a, b| (&a.subject, a.version, &a.name).cmp(&(&b.subject, b.version, &b.name)));
            content.references.dedup();
        } else {
            content.schema = parsed.canonical();
        }
        Ok(Candidate {
            content,
            config,
            parsed,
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
                "the versions of this subject are too large to compare with; delete old ones",
            )
        })?;
        Ok(Parsed::stored(&resolved))
    }

    /// The first of these that it is.
    pub(crate) fn find(&mut self, among: &[&'a Arc<Entry>]) -> Result<Option<&'a Arc<Entry>>, Fault> {
        if let Some(same) = among.iter().find(|it| it.content == self.content) {
            return Ok(Some(same));
        }
        // Another registry may have written the text, in a form of its own.
        for entry in among {
            let (own, stored) = (&self.content, &entry.content);
            let is_spelled_out = own.schema_type == SchemaType::Avro && own.references.is_empty();
            let format = match own.references == stored.references {
                true => "",
                false if is_spelled_out => "resolved",
                false => continue,
            };
            if own.schema_type == stored.schema_type
                && metadata::matches(own, stored)
                && self
                    .parse(entry)?
                    .is_ok_and(|it| it.formatted(format) == self.content.schema)
            {
                return Ok(Some(entry));
            }
        }
        Ok(None)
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

/// Which of these versions an offer is, as it stands or with what it would inherit.
pub(crate) fn look_up(
    state: &State,
    offer: &Offer,
    among: &[Arc<Entry>],
) -> Result<Option<Arc<Entry>>, Fault> {
    let among: Vec<_> = among.iter().collect();
    let mut candidate = Candidate::new(state, offer, offer.content.clone(), Parsed::stored)?;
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
    let mut candidate = Candidate::new(state, offer, offer.content.clone(), Parsed::new)?;
    let previous = earlier.first().map(|it| &it.content);
    metadata::inherit(&mut candidate.content, previous, &candidate.config);
    candidate.objections(&earlier.iter().collect::<Vec<_>>())
}
