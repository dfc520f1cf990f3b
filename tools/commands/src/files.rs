//! The limits on files that the tools read whole, and the check for unknown fields in JSON plans.

use std::path::Path;

use serde_json::Value;

/// Plans, offset files and progress files: enough for 300,000 partitions.
const PLAN_BYTES_MAX: usize = 32 << 20;
/// Seed and payload files.
const SAMPLE_BYTES_MAX: usize = 256 << 20;
/// A pipe has no size: it must be read up to the limit to be refused.
const PIPE_BYTES_MAX: usize = 8 << 20;

pub fn plan_bytes_max(path: impl AsRef<Path>) -> usize {
    if path.as_ref().is_file() {
        PLAN_BYTES_MAX
    } else {
        PIPE_BYTES_MAX
    }
}

pub fn sample_bytes_max(path: &Path) -> usize {
    if path.is_file() {
        SAMPLE_BYTES_MAX
    } else {
        PIPE_BYTES_MAX
    }
}

/// A syntax error of JSON, with its cause if that is a comment or the like.
pub fn json_error(json: &[u8], error: &serde_json::Error) -> String {
    let hint = web::json::hint(&String::from_utf8_lossy(json), error);
    format!("{error}{}", hint.unwrap_or_default())
}

/// The shape of Kafka's JSON files: `{"version": 1, LIST: [{FIELD: ..}]}`.
#[derive(Clone, Copy, Debug)]
pub struct Shape {
    list: &'static str,
    fields: &'static [&'static str],
}

impl Shape {
    pub const REASSIGNMENT: Shape = Shape::new("partitions", &["topic", "partition", "replicas", "log_dirs"]);
    pub const ELECTION: Shape = Shape::new("partitions", &["topic", "partition"]);
    pub const OFFSETS: Shape = Shape::new("partitions", &["topic", "partition", "offset"]);
    pub const TOPICS: Shape = Shape::new("topics", &["topic"]);

    const fn new(list: &'static str, fields: &'static [&'static str]) -> Shape {
        Shape { list, fields }
    }

    /// Describes the first unknown field. Other mistakes are left to the file's parser.
    pub fn unknown_field(self, json: &str) -> Option<String> {
        let plan: Value = serde_json::from_str(json).ok()?;
        unknown_field(&plan, &["version", self.list]).or_else(|| {
            let items = plan.get(self.list)?.as_array()?;
            items.iter().find_map(|item| unknown_field(item, self.fields))
        })
    }
}

/// Describes the first field of an object that is not among `known`.
pub(crate) fn unknown_field(object: &Value, known: &[&str]) -> Option<String> {
    let name = object
        .as_object()?
        .keys()
        .find(|name| !known.contains(&name.as_str()))?;
    Some(format!("unknown field {name:?}; expected {}", known.join(", ")))
}
