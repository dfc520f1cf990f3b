//! Tells "no record matched" from "the filter does not apply to this data", by counting what `gracchus consume` has read.

use std::collections::BTreeSet;

use gracchus_terminal::output::{harmless, joined};
use model::counted;
use serde_json::Value;

pub(super) const OPERATORS: &str = "--where accepts PATH, PATH=TEXT or PATH~REGEX, without quotes or spaces \
     around the parts, or a filter such as `value.total > 100 && value.status == 'PAID'`";

/// How many field names a message suggests.
const NAMES_MAX: usize = 20;

/// What a filter has met.
#[derive(Debug, Default)]
pub(super) struct Seen {
    pub(super) records: u64,
    /// One for each `--where`.
    pub(super) fields: Vec<FieldCounts>,
    null_keys: u64,
    binary_keys: u64,
    json_values: u64,
    other_values: u64,
    has_schema_ids: bool,
    names: BTreeSet<String>,
    /// Records on which the expressions had a result, those on which one failed, and the first cause.
    evaluated: u64,
    failed: u64,
    failure: Option<String>,
}

/// How many records had the field of a `--where`, and how many met the condition.
#[derive(Debug)]
pub(super) struct FieldCounts {
    path: String,
    /// The operator and what follows it.
    condition: String,
    pub(super) present: u64,
    /// Of those, arrays and objects.
    pub(super) nested: u64,
    pub(super) matched: u64,
}

/// Something that the user should know about a result.
#[derive(Debug)]
pub(super) struct Finding {
    pub(super) message: String,
    /// Whether an empty result says nothing about the data.
    pub(super) is_error: bool,
}

impl FieldCounts {
    pub(super) fn new(path: &str, condition: &str) -> FieldCounts {
        FieldCounts {
            path: path.to_owned(),
            condition: condition.to_owned(),
            present: 0,
            nested: 0,
            matched: 0,
        }
    }

    fn finding(&self, names: &BTreeSet<String>) -> Option<Finding> {
        let path = &self.path;
        if self.present == 0 {
            let is_plain = path
                .chars()
                .all(|it| it.is_alphanumeric() || "._-[]@".contains(it));
            let hint = match path.strip_prefix("value.").or(path.strip_prefix("$.")) {
                Some(rest) => format!(
                    "write `{rest}{}`, or a filter with `value.{rest} ==`",
                    self.condition
                ),
                None if ["key", "partition", "offset"].contains(&&**path) => {
                    format!("for the record's {path}, use --{path}")
                }
                None if !is_plain => OPERATORS.to_owned(),
                None if names.is_empty() => "the values have no named fields".to_owned(),
                None => format!("top-level fields include {}", joined(names, ", ")),
            };
            return Some(Finding {
                message: format!("field `{path}` not found in any record read; {hint}"),
                // `--where error` asks whether the field exists.
                is_error: !(is_plain && self.condition.is_empty()),
            });
        }
        // These are valid text, so they are taken for another language's syntax only if nothing matches.
        let operand = self.condition.get(1..).filter(|_| self.matched == 0)?;
        if self.nested == self.present && self.condition.starts_with('=') && !operand.starts_with(['[', '{'])
        {
            return Some(Finding {
                message: format!(
                    "`{path}` is an array or an object; specify an element or field of it, or search it \
                     with `{path}~{operand}`"
                ),
                is_error: true,
            });
        }
        let lowercase = operand.to_lowercase();
        let has_second = operand.contains(['=', '<', '>', '~'])
            && [" and ", " or ", "&&", "||", ","]
                .iter()
                .any(|it| lowercase.contains(it));
        (has_second || operand.starts_with(['=', '~', '<', '>', '!', ' ', '"', '\''])).then(|| Finding {
            message: format!("`{path}` never matches `{operand}`, which was read as one value; {OPERATORS}"),
            is_error: true,
        })
    }
}

impl Seen {
    pub(super) fn new(fields: Vec<FieldCounts>) -> Seen {
        Seen {
            fields,
            ..Seen::default()
        }
    }

    pub(super) fn lacks_a_field(&self) -> bool {
        self.fields.iter().any(|field| field.present == 0)
    }

    /// Returns whether the record passes.
    pub(super) fn add_evaluation(&mut self, outcome: Result<bool, String>) -> bool {
        self.evaluated += u64::from(outcome.is_ok());
        outcome.unwrap_or_else(|cause| {
            self.failed += 1;
            self.failure.get_or_insert(cause);
            false
        })
    }

    pub(super) fn add_rejected_key(&mut self, key: Option<&[u8]>) {
        let is_control = |it: char| it.is_control() && !it.is_whitespace();
        match key {
            None => self.null_keys += 1,
            Some(key) if str::from_utf8(key).is_ok_and(|key| !key.contains(is_control)) => {}
            Some(key) => {
                self.binary_keys += 1;
                self.has_schema_ids |= has_schema_id(key);
            }
        }
    }

    /// The JSON of a value. A tombstone has none, and is not counted.
    pub(super) fn parse_value(&mut self, bytes: Option<&[u8]>) -> Option<Value> {
        let bytes = bytes?;
        let Ok(value) = serde_json::from_slice::<Value>(bytes) else {
            self.other_values += 1;
            self.has_schema_ids |= has_schema_id(bytes);
            return None;
        };
        self.json_values += 1;
        if let Some(object) = value.as_object().filter(|_| self.lacks_a_field()) {
            let names = object.keys().take(NAMES_MAX - self.names.len());
            self.names
                .extend(names.map(|name| harmless(&format!("{name:.60}"))));
        }
        Some(value)
    }

    pub(super) fn findings(&self) -> Vec<Finding> {
        let hint = match self.has_schema_ids {
            true => {
                "; the data looks encoded with a registry schema (Avro, Protobuf or JSON Schema), and was not decoded"
            }
            false => "; --grep searches the bytes",
        };
        let mut findings = Vec::new();
        let mut add = |message, is_error| findings.push(Finding { message, is_error });
        let has_no_text_key = self.null_keys + self.binary_keys == self.records;
        if self.binary_keys > 0 {
            let records = counted(self.binary_keys, "record");
            add(
                format!("--key did not match {records} whose key is binary, not text{hint}"),
                has_no_text_key,
            );
        } else if self.null_keys > 0 && has_no_text_key {
            add(
                "--key cannot match: every record read has a null key".to_owned(),
                false,
            );
        }
        if self.other_values > 0 {
            let records = counted(self.other_values, "record");
            add(
                format!("--where skipped {records} whose value is not JSON{hint}"),
                self.json_values == 0,
            );
        }
        if let Some(cause) = &self.failure {
            add(
                format!(
                    "--where failed on {}: {}",
                    counted(self.failed, "record"),
                    harmless(cause)
                ),
                self.evaluated == 0,
            );
        }
        if self.json_values > 0 {
            findings.extend(self.fields.iter().filter_map(|field| field.finding(&self.names)));
        }
        findings
    }
}

/// The registry's wire format: a zero byte and a schema id, here a small one, before the data.
fn has_schema_id(bytes: &[u8]) -> bool {
    matches!(bytes, [0, 0, high, middle, low, _, ..] if high | middle | low != 0)
}
