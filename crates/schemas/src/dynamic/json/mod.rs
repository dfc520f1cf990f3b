//! JSON with a schema. A validator cannot be stopped, so the most that it could do with a value is counted before it runs.

mod defaults;

use std::error::Error;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use jsonschema::{Draft, Registry, Retrieve, Uri, Validator};
use serde_json::{Map, Value};

use super::row::{Cells, Column};
use super::{Budget, MEMBER_BYTES, OBJECT_BYTES, Resolved, TEXT_BYTES_MAX, VALUE_BYTES, pattern};
use crate::json_patterns::{Limits, Patterns, completed};

const BASE: &str = "json-schema:///";
/// About a second of a validator's work, and how deep it may recurse.
const STEPS_MAX: usize = 10_000_000;
const RECURSION_MAX: usize = 400;
/// Finding out why a value is invalid may copy it at each step: so many values in all.
const COPIES_MAX: usize = 1_000_000;
/// What all patterns of a schema share once they are compiled.
const PATTERN_BYTES_MAX: usize = 32 << 20;
const ONE_PATTERN_BYTES_MAX: usize = 1 << 20;
const VALIDATOR_BYTES_MAX: usize = 96 << 20;

pub(super) struct Rules {
    resolved: Arc<Resolved>,
    root: Value,
    /// Made when it is first needed: reading does without.
    compiled: OnceLock<Result<Compiled, String>>,
}

struct Compiled {
    draft: Draft,
    registry: Registry<'static>,
    validator: Validator,
    has_defaults: bool,
    longest_path: usize,
}

/// Of a schema with its imports.
#[derive(Default)]
struct Size {
    patterns: usize,
    /// Of a validator, in which each part has its whole path.
    bytes: usize,
    longest_path: usize,
}

impl Size {
    fn add(&mut self, part: &Value, path: usize) {
        self.bytes += 3 * path + if part.is_object() { 1500 } else { 100 };
        self.longest_path = self.longest_path.max(path);
        match part {
            Value::Array(items) => items.iter().for_each(|item| self.add(item, path + 4)),
            Value::Object(members) => members
                .iter()
                .for_each(|(name, it)| self.add(it, path + 1 + name.len())),
            _ => {}
        }
    }
}

/// With the bytes that it gave so far: any number of URLs may mean the same import.
struct Imports(Arc<Resolved>, AtomicUsize);

impl Retrieve for Imports {
    fn retrieve(&self, uri: &Uri<String>) -> Result<Value, Box<dyn Error + Send + Sync>> {
        let imports = self
            .0
            .imports
            .iter()
            .map(|(name, text)| (name.as_str(), text.as_str()));
        let text = crate::json::referred(uri, imports)?;
        // A pattern is compiled anew under each URL, beyond the share that it was given.
        let bytes = text.len() + 1000;
        let once: usize = self.0.imports.iter().map(|(_, text)| text.len() + 1000).sum();
        if self.1.fetch_add(bytes, Ordering::Relaxed) + bytes > (4 * once).min(2 * TEXT_BYTES_MAX) {
            return Err("the schema's references are resolved under too many URLs".into());
        }
        Ok(decode(text.as_bytes())?)
    }
}

/// Estimates the memory, in bytes, that parsing this JSON into a tree needs.
pub fn json_weight(bytes: &[u8]) -> usize {
    let (mut cost, mut is_quoted, mut is_escaped) = (bytes.len(), false, false);
    for byte in bytes {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            b'{' => cost += OBJECT_BYTES,
            b':' | b'[' => cost += MEMBER_BYTES - VALUE_BYTES,
            b',' => cost += VALUE_BYTES,
            _ => {}
        }
    }
    cost
}

pub(super) fn decode(bytes: &[u8]) -> Result<Value, String> {
    Budget(Budget::MOST).spend(json_weight(bytes))?;
    serde_json::from_slice(bytes).map_err(|error| format!("invalid JSON: {error}"))
}

pub(super) fn without_white_space(json: &[u8]) -> Vec<u8> {
    let (mut is_string, mut is_escaped) = (false, false);
    let kept = json.iter().copied().filter(|byte| {
        is_string ^= *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        is_string || !byte.is_ascii_whitespace()
    });
    kept.collect()
}

impl Rules {
    /// How a column fills the property of its name, if the schema gives that a type.
    pub(super) fn column(&self, name: &str) -> Option<Column> {
        let property = self.local(self.local(&self.root)["properties"].get(name)?);
        let branches = ["oneOf", "anyOf"]
            .into_iter()
            .filter_map(|it| property[it].as_array())
            .flatten();
        let types = branches
            .chain([property])
            .filter_map(|it| self.local(it).get("type"));
        let types = Vec::from_iter(
            types.flat_map(|it| it.as_array().map_or(std::slice::from_ref(it), Vec::as_slice)),
        );
        let has = |name: &str| types.iter().any(|it| *it == name);
        let symbols = property["enum"].as_array().map_or(&[][..], Vec::as_slice);
        (!types.is_empty() || !symbols.is_empty()).then(|| Column {
            cells: if has("string") || symbols.iter().any(Value::is_string) {
                Cells::Text
            } else {
                Cells::Json
            },
            is_nullable: has("null") || symbols.contains(&Value::Null),
        })
    }

    /// Follows one `$ref` within the schema.
    fn local<'a>(&'a self, part: &'a Value) -> &'a Value {
        part["$ref"]
            .as_str()
            .and_then(|it| self.root.pointer(it.strip_prefix('#')?))
            .unwrap_or(part)
    }

    pub(super) fn new(resolved: &Resolved) -> Result<Rules, String> {
        Ok(Rules {
            root: decode(resolved.text.as_bytes())?,
            resolved: Arc::new(resolved.clone()),
            compiled: OnceLock::new(),
        })
    }

    fn size(&self) -> Size {
        let mut size = Size::default();
        for schema in self
            .resolved
            .texts()
            .filter_map(|text| decode(text.as_bytes()).ok())
        {
            size.patterns += count_patterns(&schema);
            size.add(&schema, 0);
        }
        size
    }

    /// About what its validator will take.
    pub(super) fn weight(&self) -> usize {
        let size = self.size();
        size.bytes.min(VALIDATOR_BYTES_MAX) + (size.patterns * ONE_PATTERN_BYTES_MAX).min(PATTERN_BYTES_MAX)
    }

    fn compile(&self) -> Result<Compiled, Box<dyn Error>> {
        let size = self.size();
        if size.bytes > VALIDATOR_BYTES_MAX {
            return Err("too many subschemas, or their paths are too long".into());
        }
        let imports = || Imports(self.resolved.clone(), AtomicUsize::new(0));
        let draft = Draft::Draft7.detect(&self.root);
        let registry = Registry::new().retriever(imports()).draft(draft);
        let registry = registry.add(BASE, self.root.clone())?.prepare()?;
        let limits = Limits {
            compiled_bytes: (PATTERN_BYTES_MAX / (1 + size.patterns)).min(ONE_PATTERN_BYTES_MAX),
            backtracks: 20_000,
        };
        let mut patterns = Patterns::default();
        for text in self.resolved.texts() {
            patterns.add(&decode(text.as_bytes()).unwrap_or_default());
        }
        let options = jsonschema::options().with_retriever(imports()).with_draft(draft);
        let options = patterns.configure(options, limits)?;
        let validator = options.build(&self.root).map_err(|error| error.to_string())?;
        Ok(Compiled {
            draft,
            registry,
            validator,
            has_defaults: self.resolved.texts().any(|text| text.contains("\"default\"")),
            longest_path: size.longest_path,
        })
    }

    fn compiled(&self) -> Result<&Compiled, String> {
        self.compiled
            .get_or_init(|| self.compile().map_err(|error| error.to_string()))
            .as_ref()
            .map_err(|error| format!("unusable schema: {error}"))
    }

    pub(super) fn with_defaults(&self, value: &Value) -> Option<Value> {
        self.compiled().ok()?.with_defaults(value)
    }

    pub(super) fn encode(&self, value: &Value, out: &mut Vec<u8>) -> Result<(), String> {
        let compiled = self.compiled()?;
        let copies = compiled
            .foresee(value)
            .map_err(|error| format!("cannot validate the value: {error}"))?;
        serde_json::to_writer(&mut *out, value).map_err(|error| error.to_string())?;
        if completed(|| compiled.validator.is_valid(value))? {
            return Ok(());
        }
        Err(
            match (copies < COPIES_MAX).then(|| compiled.validator.validate(value)) {
                Some(Err(error)) => format!(
                    "schema violation at `{}`: {}",
                    error.instance_path(),
                    error.masked()
                ),
                _ => "schema violation; the value is too large to report the location".to_owned(),
            },
        )
    }
}

fn count_patterns(schema: &Value) -> usize {
    match schema {
        Value::Array(items) => items.iter().map(count_patterns).sum(),
        Value::Object(members) => {
            let own = usize::from(members.contains_key("pattern"))
                + schema["patternProperties"].as_object().map_or(0, Map::len);
            own + members.values().map(count_patterns).sum::<usize>()
        }
        _ => 0,
    }
}

impl Compiled {
    /// Fails if validation takes too many steps when it tries every branch. Gives what an explanation may copy.
    fn foresee(&self, value: &Value) -> Result<usize, Box<dyn Error>> {
        let root = self
            .registry
            .resolver(jsonschema::uri::from_str(BASE)?)
            .lookup("#")?;
        let (schema, resolver, _) = root.into_inner();
        let resolver = resolver.in_subresource(self.draft.create_resource_ref(schema))?;
        // The longest name of a member stands in for all of them, as what `propertyNames` is applied to.
        let name = Value::from(longest_name(value));
        // Each error has the path in the value and that in the schema.
        let paths = (longest_name(value).len() + self.longest_path) / 256;
        let (mut open, mut steps) = (vec![(schema, value, resolver, self.draft, 0, 1_usize)], 0_usize);
        let mut copies = 0_usize;
        while let Some((schema, value, resolver, draft, depth, mut times)) = open.pop() {
            let Some(keywords) = schema.as_object() else {
                continue;
            };
            if keywords.contains_key("unevaluatedProperties") || keywords.contains_key("unevaluatedItems") {
                // What was evaluated is found out by validating again.
                times = times.saturating_mul(3);
            }
            let mut own = 1;
            for (keyword, argument) in keywords {
                own += cost(keyword, argument, value);
                let target = match (keyword.as_str(), argument.as_str()) {
                    ("$ref", Some(to)) if !to.is_empty() => Some(resolver.lookup(to)?),
                    ("$dynamicRef", Some(to)) => Some(resolver.lookup_dynamic_ref(to)?),
                    ("$recursiveRef", Some(_)) => Some(resolver.lookup_recursive_ref()?),
                    _ => None,
                };
                if let Some((target, resolver, draft)) = target.map(|target| target.into_inner()) {
                    open.push((target, value, resolver, draft, depth + 1, times));
                }
                let mut applied = applied(keyword, argument, keywords, value);
                let mut times = times;
                if let ("propertyNames", Some(members)) = (keyword.as_str(), value.as_object()) {
                    applied.push((argument, &name));
                    times = times.saturating_mul(members.len().max(1));
                }
                own += applied.len();
                for (schema, value) in applied {
                    let draft = draft.detect(schema);
                    let resolver = resolver.in_subresource(draft.create_resource_ref(schema))?;
                    open.push((schema, value, resolver, draft, depth + 1, times));
                }
            }
            steps = steps.saturating_add(own.saturating_mul(times));
            if copies < COPIES_MAX {
                let errors: usize = keywords.iter().map(errors).sum();
                copies =
                    copies.saturating_add(errors.saturating_mul(2 + weight(value) + paths * (depth + 1)));
            }
            if steps > STEPS_MAX || depth > RECURSION_MAX || open.len() > 1_000_000 {
                return Err(
                    "the schema has too many branches, references or patterns for a value of this size"
                        .into(),
                );
            }
        }
        Ok(copies)
    }
}

/// The steps of a keyword itself.
fn cost(keyword: &str, argument: &Value, value: &Value) -> usize {
    let names = || {
        value
            .as_object()
            .into_iter()
            .flat_map(Map::keys)
            .map(|name| 1 + name.len() / 8)
            .sum::<usize>()
    };
    match keyword {
        "$ref" | "$dynamicRef" | "$recursiveRef" | "$id" | "id" => 10 + weight(argument),
        "enum" | "const" | "required" | "dependentRequired" => weight(argument),
        "uniqueItems" => weight(value),
        "pattern" => match (argument.as_str(), value.as_str()) {
            (Some(pattern), Some(text)) => pattern::steps(pattern, text.len()).min(STEPS_MAX),
            _ => 1,
        },
        "format" | "minLength" | "maxLength" | "contentEncoding" | "contentMediaType" => {
            1 + value.as_str().map_or(0, str::len) / 2
        }
        "patternProperties" => {
            let mut steps = 1;
            for name in value.as_object().into_iter().flat_map(Map::keys) {
                for pattern in argument.as_object().into_iter().flat_map(Map::keys) {
                    steps += pattern::steps(pattern, name.len()).min(STEPS_MAX);
                    if steps > STEPS_MAX {
                        return steps;
                    }
                }
            }
            steps
        }
        "properties" | "additionalProperties" => names(),
        "dependencies" | "dependentSchemas" => weight(argument),
        _ => 1,
    }
}

fn longest_name(value: &Value) -> &str {
    let members = value.as_object().into_iter().flatten();
    let names = members.flat_map(|(name, member)| [name.as_str(), longest_name(member)]);
    let within = value.as_array().into_iter().flatten().map(longest_name);
    names
        .chain(within)
        .max_by_key(|name| name.len())
        .unwrap_or_default()
}

/// How many errors about the value itself a keyword may make.
fn errors((keyword, argument): (&String, &Value)) -> usize {
    match keyword.as_str() {
        "required" | "dependentRequired" | "dependencies" => weight(argument),
        "allOf" | "anyOf" | "oneOf" => argument.as_array().map_or(0, Vec::len),
        _ => 1,
    }
}

fn weight(value: &Value) -> usize {
    1 + match value {
        Value::String(text) => text.len() / 32,
        Value::Array(items) => items.iter().map(weight).sum(),
        Value::Object(members) => members
            .iter()
            .map(|(name, member)| name.len() / 32 + weight(member))
            .sum(),
        _ => 0,
    }
}

/// The schemas that a keyword may apply, each with the value that it is applied to.
fn applied<'s, 'v>(
    keyword: &str,
    argument: &'s Value,
    beside: &Map<String, Value>,
    value: &'v Value,
) -> Vec<(&'s Value, &'v Value)> {
    let members = value.as_object().into_iter().flatten();
    let items = value.as_array().into_iter().flatten();
    match (keyword, argument) {
        ("allOf" | "anyOf" | "oneOf", Value::Array(all)) => {
            all.iter().map(|schema| (schema, value)).collect()
        }
        ("not" | "if" | "then" | "else", _) => vec![(argument, value)],
        ("dependencies" | "dependentSchemas", Value::Object(all)) => {
            let present = all.iter().filter(|(name, _)| value.get(name).is_some());
            present.map(|(_, schema)| (schema, value)).collect()
        }
        ("properties", Value::Object(all)) => members
            .filter_map(|(name, member)| Some((all.get(name)?, member)))
            .collect(),
        ("patternProperties", Value::Object(all)) => {
            let pairs = members.flat_map(|(_, member)| all.values().map(move |schema| (schema, member)));
            pairs.take(1_000_001).collect()
        }
        ("additionalProperties" | "unevaluatedProperties", _) => {
            let is_other = |name: &str| {
                beside
                    .get("properties")
                    .is_none_or(|known| known.get(name).is_none())
            };
            members
                .filter(|(name, _)| is_other(name))
                .map(|(_, member)| (argument, member))
                .collect()
        }
        ("items" | "prefixItems", Value::Array(all)) => all.iter().zip(items).collect(),
        ("items" | "additionalItems" | "unevaluatedItems" | "contains", _) => {
            items.map(|item| (argument, item)).collect()
        }
        _ => Vec::new(),
    }
}
