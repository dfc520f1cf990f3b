//! A registry in memory, for tests. It answers the requests that a real one is sent, and parses no schema.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::http::{Answer, Request, unescape};
use crate::protocol::{Deletion, Registered, Schema};

#[derive(Clone, Default)]
pub(crate) struct Memory(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// The id is one more than the index.
    schemas: Vec<Schema>,
    /// In the order of their coming, each with whether it is softly deleted.
    versions: Vec<(Registered, bool)>,
    /// By subject; the registry's own under the empty name.
    levels: BTreeMap<String, Value>,
}

/// The registry's code, whose first three digits are the status, and its words.
type Refusal = (u16, &'static str);

const NO_SUBJECT: Refusal = (40401, "subject not found");
const NO_VERSION: Refusal = (40402, "version not found");
const NO_SCHEMA: Refusal = (40403, "schema not found");

impl Memory {
    /// The one of a name, which lives as long as the process.
    pub(crate) fn named(name: &str) -> Memory {
        static ALL: Mutex<BTreeMap<String, Memory>> = Mutex::new(BTreeMap::new());
        ALL.lock().entry(name.to_owned()).or_default().clone()
    }

    pub(crate) fn ask(&self, request: &Request<'_>) -> Answer {
        let (status, body) = match self.0.lock().answer(request) {
            Ok(body) => (200, body),
            Err((code, message)) => (code / 100, json!({ "error_code": code, "message": message })),
        };
        Answer {
            status,
            body: body.to_string().into_bytes(),
        }
    }
}

impl State {
    fn answer(&mut self, request: &Request<'_>) -> Result<Value, Refusal> {
        let (path, query) = request.path.split_once('?').unwrap_or((request.path, ""));
        let path: Vec<String> = path.split('/').skip(1).map(unescape).collect();
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        let schema = || serde_json::from_str::<Schema>(request.body).map_err(|_| (42201, "invalid schema"));
        let how = if query.contains("permanent=true") {
            Deletion::Permanent
        } else {
            Deletion::Soft
        };
        Ok(match (request.method, &path[..]) {
            ("GET", ["schemas", "ids", id]) => {
                let is_it = |(it, _): &&(Registered, bool)| id.parse() == Ok(it.id);
                json!(self.versions.iter().find(is_it).ok_or(NO_SCHEMA)?.0.schema)
            }
            ("GET", ["subjects"]) => {
                let live = self.versions.iter().filter(|(_, is_deleted)| !is_deleted);
                json!(
                    live.map(|(it, _)| &it.subject)
                        .collect::<std::collections::BTreeSet<_>>()
                )
            }
            ("GET", ["subjects", subject, "versions"]) => {
                self.find(subject, "latest", query)?;
                self.of(subject, query).map(|it| it.version).collect()
            }
            ("GET", ["subjects", subject, "versions", version]) => json!(self.find(subject, version, query)?),
            ("POST", ["subjects", subject, "versions"]) => {
                json!({ "id": self.register(subject, schema()?)? })
            }
            ("POST", ["subjects", subject]) => {
                self.find(subject, "latest", query)?;
                let schema = schema()?;
                json!(
                    self.of(subject, query)
                        .find(|it| it.schema == schema)
                        .ok_or(NO_SCHEMA)?
                )
            }
            ("DELETE", ["subjects", subject]) => json!(self.delete(subject, None, how)?),
            ("DELETE", ["subjects", subject, "versions", version]) => {
                let query = if how == Deletion::Permanent {
                    "deleted=true"
                } else {
                    ""
                };
                let version = self.find(subject, version, query)?.version;
                self.delete(subject, Some(version), how)?;
                json!(version)
            }
            (method, ["config", subject @ ..]) => self.configure(method, subject.concat(), request.body),
            _ => {
                return Err((
                    50100,
                    "the in-memory registry does not check compatibility; use a real registry",
                ));
            }
        })
    }

    fn of<'a>(&'a self, subject: &str, query: &str) -> impl Iterator<Item = &'a Registered> {
        let takes_deleted = query.contains("deleted=true");
        let versions = self.versions.iter();
        versions
            .filter(move |(it, is_deleted)| it.subject == subject && (takes_deleted || !is_deleted))
            .map(|(it, _)| it)
    }

    fn find(&self, subject: &str, version: &str, query: &str) -> Result<&Registered, Refusal> {
        let latest = self.of(subject, query).last().ok_or(NO_SUBJECT)?;
        let number = version.parse().unwrap_or(latest.version);
        self.of(subject, query)
            .find(|it| it.version == number)
            .ok_or(NO_VERSION)
    }

    fn register(&mut self, subject: &str, schema: Schema) -> Result<i32, Refusal> {
        if let Some(known) = self.of(subject, "").find(|it| it.schema == schema) {
            return Ok(known.id);
        }
        for reference in &schema.references {
            let found = self.find(&reference.subject, &reference.version.to_string(), "");
            found.map_err(|_| (42201, "a reference is not registered"))?;
        }
        let index = self
            .schemas
            .iter()
            .position(|known| *known == schema)
            .unwrap_or_else(|| {
                self.schemas.push(schema.clone());
                self.schemas.len() - 1
            });
        let id = i32::try_from(index + 1).map_err(|_| (50001, "schema ids exhausted"))?;
        let version = self
            .of(subject, "deleted=true")
            .last()
            .map_or(1, |last| last.version + 1);
        self.versions.push((
            Registered {
                subject: subject.to_owned(),
                version,
                id,
                schema,
            },
            false,
        ));
        Ok(id)
    }

    fn delete(&mut self, subject: &str, version: Option<i32>, how: Deletion) -> Result<Vec<i32>, Refusal> {
        let is_meant =
            |it: &Registered| it.subject == subject && version.is_none_or(|number| number == it.version);
        if how == Deletion::Permanent && self.of(subject, "").any(is_meant) {
            return Err((42205, "a soft delete is required before a permanent delete"));
        }
        let mut deleted = Vec::new();
        self.versions.retain_mut(|(it, is_deleted)| {
            if !is_meant(it) || (*is_deleted && how == Deletion::Soft) {
                return true;
            }
            deleted.push(it.version);
            *is_deleted = true;
            how == Deletion::Soft
        });
        if deleted.is_empty() {
            Err(NO_SUBJECT)
        } else {
            Ok(deleted)
        }
    }

    fn configure(&mut self, method: &str, subject: String, body: &str) -> Value {
        if method == "PUT" {
            let body: Value = serde_json::from_str(body).unwrap_or_default();
            self.levels.insert(subject, body["compatibility"].clone());
            return body;
        }
        let own = if method == "DELETE" {
            self.levels.remove(&subject)
        } else {
            self.levels.get(&subject).cloned()
        };
        let level = own.or_else(|| self.levels.get("").cloned());
        json!({ "compatibilityLevel": level.unwrap_or(json!("BACKWARD")) })
    }
}
