//! Fields of JSON text, with their order and all their digits: `19.90` and a 20-digit id stay as they were written.

use std::borrow::Cow;
use std::fmt;

use serde::Deserializer as _;
use serde::de::{MapAccess, Visitor};
use serde_json::value::RawValue;

/// Follows the string literals of JSON text, a byte at a time.
#[derive(Default)]
pub(crate) struct Strings {
    is_open: bool,
    is_escaped: bool,
}

impl Strings {
    /// Whether the next byte belongs to a string, including its quotes.
    pub(crate) fn contain(&mut self, byte: u8) -> bool {
        let was_open = self.is_open;
        match byte {
            _ if self.is_escaped => self.is_escaped = false,
            b'\\' => self.is_escaped = self.is_open,
            b'"' => self.is_open = !self.is_open,
            _ => {}
        }
        was_open || self.is_open
    }
}

pub(crate) type Members<'a> = Vec<(String, &'a RawValue)>;

struct InOrder;

impl<'a> Visitor<'a> for InOrder {
    type Value = Members<'a>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<M: MapAccess<'a>>(self, mut map: M) -> Result<Members<'a>, M::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect()
    }
}

/// The members of an object.
pub(crate) fn members(json: &[u8]) -> serde_json::Result<Members<'_>> {
    let mut parser = serde_json::Deserializer::from_slice(json);
    let members = parser.deserialize_map(InOrder)?;
    parser.end().map(|()| members)
}

/// The member of this name, or else the one that `a.b` leads to.
pub(crate) fn field<'a>(object: &Members<'a>, path: &str) -> Option<&'a RawValue> {
    let named = |name: &str| object.iter().rfind(|it| it.0 == name).map(|it| it.1);
    named(path).or_else(|| {
        let (first, rest) = path.split_once('.')?;
        field(&members(named(first)?.get().as_bytes()).ok()?, rest)
    })
}

/// A string without its quotes, any other value as JSON, and `None` for null.
pub(crate) fn text(json: &str) -> Option<Cow<'_, str>> {
    match json.as_bytes() {
        b"null" => None,
        [b'"', ..] => Some(serde_json::from_str(json).map_or(Cow::Borrowed(json), Cow::Owned)),
        _ => Some(Cow::Borrowed(json)),
    }
}
