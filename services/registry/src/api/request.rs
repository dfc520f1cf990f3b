//! What a request says: its path, its query and its body.

use std::str::FromStr;

use percent_encoding::percent_decode_str;
use serde::Deserialize;
use serde_json::Value;

use crate::compare::Offer;
use crate::fault::Fault;
use crate::metadata;
use crate::record::Content;
use crate::state::{IMPORTS_MAX, LATEST};
use crate::subject::{self, DEFAULT_CONTEXT};

/// A schema of this length may still shrink to fit a record.
const SCHEMA_BYTES_MAX: usize = 2 << 20;

pub(crate) struct Request {
    pub(crate) method: String,
    /// Without `/contexts/NAME` before it.
    pub(crate) path: Vec<String>,
    /// The one that the path named.
    pub(crate) context: Option<String>,
    query: Vec<(String, String)>,
    body: Value,
}

impl Request {
    pub(crate) fn new(method: &str, path_and_query: &str, mut body: Value) -> Result<Request, Fault> {
        let (path, query) = path_and_query.split_once('?').unwrap_or((path_and_query, ""));
        let path = path.trim_matches('/').split('/').map(decode);
        let mut path: Vec<String> = path.collect::<Result<_, _>>()?;
        let mut context = None;
        if path.len() > 2 && path[0] == "contexts" {
            context = path
                .drain(..2)
                .next_back()
                .map(|it| context_named(&it))
                .transpose()?;
        }
        let mut pairs = Vec::new();
        for pair in query.replace('+', " ").split('&').take(200) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            pairs.push((decode(name)?, decode(value)?));
        }
        refuse_misspelt_fields(&body)?;
        unquote_numbers(&mut body);
        if let Some(Value::Array(references)) = body.get_mut("references") {
            references.iter_mut().for_each(unquote_numbers);
        }
        Ok(Request {
            method: method.to_owned(),
            path,
            context,
            query: pairs,
            body,
        })
    }

    pub(crate) fn texts<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.query
            .iter()
            .filter(move |(it, _)| it == name)
            .map(|(_, value)| &**value)
    }

    pub(crate) fn text<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        self.texts(name).find(|it| !it.is_empty())
    }

    pub(crate) fn flag(&self, name: &str) -> bool {
        self.text(name).is_some_and(|it| it.eq_ignore_ascii_case("true"))
    }

    /// What `offset` and `limit` leave of a list.
    pub(crate) fn page<T>(&self, all: impl IntoIterator<Item = T>, most: usize) -> Result<Vec<T>, Fault> {
        let count = |name| {
            let count = self.text(name).map(number::<i64>).transpose()?;
            Ok::<_, Fault>(count.and_then(|it| usize::try_from(it).ok()))
        };
        let limit = count("limit")?.filter(|it| *it > 0).unwrap_or(most).min(most);
        Ok(all
            .into_iter()
            .skip(count("offset")?.unwrap_or(0))
            .take(limit)
            .collect())
    }

    /// A name, in the context of the path.
    pub(crate) fn subject(&self, given: &str) -> String {
        subject::within(self.context.as_deref().unwrap_or(DEFAULT_CONTEXT), given)
    }

    pub(crate) fn prefix(&self) -> String {
        match (self.texts("subjectPrefix").next(), &self.context) {
            (Some(prefix), _) if prefix.starts_with(":*:") => prefix.to_owned(),
            (None, None) => ":*:".to_owned(),
            (prefix, _) => self.subject(prefix.unwrap_or_default()),
        }
    }

    pub(crate) fn body(&self) -> Result<&serde_json::Map<String, Value>, Fault> {
        self.body
            .as_object()
            .ok_or_else(|| Fault::new(422, "the body must be a JSON object"))
    }

    /// The schema of the body.
    pub(crate) fn offer(&self, subject: &str) -> Result<Offer, Fault> {
        let body = self.body()?;
        if ["schemaTagsToAdd", "schemaTagsToRemove"]
            .iter()
            .any(|it| !self.body[it][0].is_null())
        {
            return Err(Fault::not_permitted(
                "editing tags is not supported; include them in the schema",
            ));
        }
        let mut content = Content::deserialize(&self.body).map_err(Fault::invalid_schema)?;
        if content.schema.len() > SCHEMA_BYTES_MAX || content.references.len() > IMPORTS_MAX {
            return Err(Fault::too_large());
        }
        content.metadata = content
            .metadata
            .as_ref()
            .map(metadata::tidy_metadata)
            .transpose()?;
        content.rule_set = content
            .rule_set
            .as_ref()
            .map(metadata::tidy_rule_set)
            .transpose()?;
        let integer = |name: &str| {
            let given = body
                .get(name)
                .filter(|it| !it.is_null())
                .map(i32::deserialize)
                .transpose();
            given.map_err(|_| Fault::new(400, format!("`{name}` must be a 32-bit integer")))
        };
        Ok(Offer {
            subject: subject.to_owned(),
            content,
            normalize: self.flag("normalize"),
            id: integer("id")?.filter(|it| *it >= 0),
            version: integer("version")?.unwrap_or(0).max(LATEST),
        })
    }
}

/// Newer clients send fields that are unknown here, so only those that resemble a missing known one are refused.
fn refuse_misspelt_fields(body: &Value) -> Result<(), Fault> {
    const KNOWN: [&str; 7] = [
        "schemaType",
        "references",
        "metadata",
        "ruleSet",
        "compatibility",
        "compatibilityGroup",
        "normalize",
    ];
    let names = body.as_object().into_iter().flat_map(|it| it.keys());
    for name in names.filter(|it| it.len() < 32).take(100) {
        let resembles = |known: &&str| strsim::levenshtein(&name.to_lowercase(), &known.to_lowercase()) <= 2;
        if let Some(meant) = KNOWN
            .into_iter()
            .filter(|it| body.get(it).is_none())
            .find(resembles)
        {
            return Err(Fault::new(
                422,
                format!("unknown field `{name}`; did you mean `{meant}`?"),
            ));
        }
    }
    Ok(())
}

/// Confluent's registry reads `"1"` as 1, and templates of deployment tools rely on it.
fn unquote_numbers(object: &mut Value) {
    for name in ["id", "version"] {
        if let Some(value) = object.get_mut(name)
            && let Some(Ok(number)) = value.as_str().map(|it| it.trim().parse::<i32>())
        {
            *value = number.into();
        }
    }
}

/// A context, given as `test`, `.test` or `:.test:`.
pub(crate) fn context_named(name: &str) -> Result<String, Fault> {
    let bare = name.trim_matches(':');
    match bare.contains(':') {
        true => Err(Fault::invalid_subject(name)),
        false => Ok(format!(".{}", bare.strip_prefix('.').unwrap_or(bare))),
    }
}

/// What is no number names nothing.
pub(crate) fn number<T: FromStr>(text: &str) -> Result<T, Fault> {
    text.parse().map_err(|_| Fault::no_path())
}

pub(crate) fn version(text: &str) -> Result<i32, Fault> {
    match text.trim().parse() {
        Ok(version @ (LATEST | 1..)) => Ok(version),
        _ if text.trim().eq_ignore_ascii_case("latest") => Ok(LATEST),
        _ => Err(Fault::new(
            42202,
            format!(
                "The specified version '{text}' is not a valid version id. \
                 Allowed values are between [1, 2^31-1] and the string \"latest\""
            ),
        )),
    }
}

fn decode(text: &str) -> Result<String, Fault> {
    // The library keeps a stray `%`, which would name another subject than was meant.
    let is_escape = |rest: &str| rest.bytes().take_while(u8::is_ascii_hexdigit).nth(1).is_some();
    match percent_decode_str(text).decode_utf8() {
        Ok(decoded) if text.split('%').skip(1).all(is_escape) => Ok(decoded.into_owned()),
        _ => Err(Fault::new(400, "the URL is not valid percent-encoded UTF-8")),
    }
}
