//! JSON that remembers the order of its members and the digits of its numbers.
//!
//! A schema's text decides its id, so it has to be written as Jackson writes it for Confluent's
//! registry. `serde_json::Value` would sort the members and round the numbers.

use std::hash::{DefaultHasher, Hash, Hasher};

use schemas::dynamic::Resolved;

/// The bounds of a schema together with all that it refers to.
const MAX_BYTES: usize = 8 << 20;
const MAX_VALUES: usize = 500_000;
const MAX_DEPTH: usize = 256;

/// A value. Two objects are equal whatever the order of their members.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Json {
    Null,
    Bool(bool),
    Number(String),
    Text(String),
    List(Vec<Json>),
    Object(Members),
}

/// The members of an object, sorted by name.
#[derive(Clone)]
pub(super) struct Members {
    sorted: Vec<(String, Json)>,
    /// Where each stood in the text.
    places: Vec<usize>,
    /// Kept, so that hashing every level of a tree takes no longer than reading it.
    digest: u64,
}

/// The order in which members are written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    Written,
    Sorted,
}

/// Whose habits the reader follows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    /// Comments are allowed, and fractions are doubles.
    Avro,
    /// Fractions keep their digits.
    JsonSchema,
}

impl PartialEq for Members {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest && self.sorted == other.sorted
    }
}

impl Eq for Members {}

impl Hash for Members {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.digest.hash(state);
    }
}

impl Members {
    /// Of a name that comes twice, the first place and the last value count.
    fn new(written: Vec<(String, Json)>) -> Self {
        let mut placed: Vec<_> = written.into_iter().enumerate().collect();
        placed.sort_by(|(_, a), (_, b)| a.0.cmp(&b.0));
        placed.dedup_by(|(_, later), (_, first)| {
            let is_twice = later.0 == first.0;
            if is_twice {
                std::mem::swap(later, first);
            }
            is_twice
        });
        let (places, sorted): (Vec<_>, Vec<_>) = placed.into_iter().unzip();
        let mut hasher = DefaultHasher::new();
        sorted.hash(&mut hasher);
        Self {
            sorted,
            places,
            digest: hasher.finish(),
        }
    }
}

impl Json {
    pub(super) fn get(&self, name: &str) -> Option<&Self> {
        let Self::Object(Members { sorted, .. }) = self else {
            return None;
        };
        let index = sorted.binary_search_by(|(key, _)| key.as_str().cmp(name)).ok()?;
        Some(&sorted[index].1)
    }

    pub(super) fn text(&self) -> Option<&str> {
        if let Self::Text(text) = self {
            Some(text)
        } else {
            None
        }
    }

    pub(super) fn digits(&self) -> Option<&str> {
        if let Self::Number(digits) = self {
            Some(digits)
        } else {
            None
        }
    }

    pub(super) fn list(&self) -> Option<&[Self]> {
        if let Self::List(list) = self {
            Some(list)
        } else {
            None
        }
    }

    /// The strings of a list that has nothing else.
    pub(super) fn texts(&self) -> Option<Vec<&str>> {
        self.list()?.iter().map(Self::text).collect()
    }

    /// The members of an object; nothing of any other value.
    pub(super) fn members(&self, order: Order) -> Vec<(&str, &Self)> {
        let Self::Object(members) = self else {
            return Vec::new();
        };
        let mut placed: Vec<_> = members.places.iter().zip(&members.sorted).collect();
        if order == Order::Written {
            placed.sort_unstable_by_key(|(place, _)| **place);
        }
        placed
            .into_iter()
            .map(|(_, (name, value))| (name.as_str(), value))
            .collect()
    }

    /// An object with the same names and other values.
    pub(super) fn map_members<'a>(&'a self, change: impl Fn(&str, &'a Self) -> Self) -> Self {
        let members = self.members(Order::Written).into_iter();
        Self::Object(Members::new(
            members
                .map(|(name, value)| (name.to_owned(), change(name, value)))
                .collect(),
        ))
    }

    /// The text without white space.
    pub(super) fn compact(&self, order: Order) -> String {
        let mut out = String::new();
        self.write(order, &mut out);
        out
    }

    /// The beginning of the text, for an error.
    pub(super) fn glimpse(&self) -> String {
        shortened(&self.compact(Order::Written))
    }

    pub(super) fn write(&self, order: Order, out: &mut String) {
        match self {
            Self::Null => out.push_str("null"),
            Self::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
            Self::Number(digits) => out.push_str(digits),
            Self::Text(text) => quote(text, out),
            Self::List(list) => {
                out.push('[');
                for value in list {
                    separate(out);
                    value.write(order, out);
                }
                out.push(']');
            }
            Self::Object(_) => {
                out.push('{');
                for (name, value) in self.members(order) {
                    key(name, out);
                    value.write(order, out);
                }
                out.push('}');
            }
        }
    }
}

/// Writes a comma, unless a list or an object has just begun.
pub(super) fn separate(out: &mut String) {
    if !out.ends_with(['[', '{']) {
        out.push(',');
    }
}

/// Begins a member.
pub(super) fn key(name: &str, out: &mut String) {
    separate(out);
    quote(name, out);
    out.push(':');
}

pub(super) fn quote(text: &str, out: &mut String) {
    model::write_json_string(out, text).expect("a String accepts every write");
}

/// As much of a text as a message can bear.
pub(super) fn shortened(text: &str) -> String {
    match text.char_indices().nth(200) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

/// A number without its sign: `digits` times ten to the `exponent`.
#[derive(PartialEq, Eq)]
pub(super) struct Decimal {
    pub(super) digits: String,
    pub(super) exponent: i64,
}

impl Decimal {
    pub(super) fn new(number: &str) -> Self {
        let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let digits = format!("{whole}{fraction}");
        let digits = digits.trim_start_matches(['-', '0']);
        Self {
            digits: if digits.is_empty() { "0" } else { digits }.to_owned(),
            exponent: i64::from(exponent.parse::<i32>().unwrap_or(0)) - fraction.len() as i64,
        }
    }

    /// The one spelling of this value: no zeros at the end of the digits, and none at all for zero.
    pub(super) fn reduced(mut self) -> Self {
        let kept = self.digits.trim_end_matches('0').len();
        self.exponent = if kept == 0 {
            0
        } else {
            self.exponent + (self.digits.len() - kept) as i64
        };
        self.digits.truncate(kept);
        self
    }

    /// As Java's `BigDecimal` prints it.
    fn spelled(&self) -> String {
        let Self { digits, exponent } = self;
        let whole = digits.len() as i64 + exponent;
        if *exponent > 0 || whole < -5 {
            let (first, rest) = digits.split_at(1);
            format!(
                "{first}{}{rest}E{:+}",
                if rest.is_empty() { "" } else { "." },
                whole - 1
            )
        } else if *exponent == 0 {
            digits.clone()
        } else if whole > 0 {
            let (whole, fraction) = digits.split_at(whole as usize);
            format!("{whole}.{fraction}")
        } else {
            format!("0.{}{digits}", "0".repeat(-whole as usize))
        }
    }
}

/// A double as Java prints it.
pub(super) fn double(value: f64) -> Json {
    if value.is_nan() {
        Json::Text("NaN".to_owned())
    } else if value.is_infinite() {
        Json::Text(if value < 0.0 { "-Infinity" } else { "Infinity" }.to_owned())
    } else if value == 0.0 || (1e-3..1e7).contains(&value.abs()) {
        Json::Number(format!("{value:?}"))
    } else {
        let text = format!("{value:E}");
        Json::Number(if text.contains('.') {
            text
        } else {
            text.replace('E', ".0E")
        })
    }
}

/// Reads a schema's imports, in their order, and its own text.
pub(super) fn read(resolved: &Resolved, dialect: Dialect) -> Result<(Vec<Json>, Json), String> {
    let imported: usize = resolved
        .imports
        .iter()
        .map(|(name, text)| name.len() + text.len())
        .sum();
    if imported + resolved.text.len() > MAX_BYTES {
        return Err(format!(
            "the schema and its references exceed the limit of {MAX_BYTES} bytes"
        ));
    }
    let mut reader = Reader {
        text: "",
        at: 0,
        values: 0,
        dialect,
    };
    let mut imports = Vec::new();
    for (name, text) in &resolved.imports {
        imports.push(
            reader
                .whole(text)
                .map_err(|why| format!("in the reference {}: {why}", shortened(name)))?,
        );
    }
    Ok((imports, reader.whole(&resolved.text)?))
}

struct Reader<'a> {
    text: &'a str,
    at: usize,
    values: usize,
    dialect: Dialect,
}

impl<'a> Reader<'a> {
    fn whole(&mut self, text: &'a str) -> Result<Json, String> {
        // The second is a mark that was read as Windows-1252.
        if text.starts_with('\u{feff}') || text.starts_with("ï»¿") {
            return Err(
                "the schema starts with a byte order mark (BOM); save it as UTF-8 without one".to_owned(),
            );
        }
        (self.text, self.at) = (text, 0);
        let value = self.value(0)?;
        if self.rest().is_empty() {
            Ok(value)
        } else {
            Err(self.expected("the end of the text"))
        }
    }

    fn expected(&self, what: &str) -> String {
        let before = &self.text[..self.at];
        let line = before.matches('\n').count() + 1;
        let column = before
            .chars()
            .rev()
            .take_while(|character| *character != '\n')
            .count()
            + 1;
        format!("invalid JSON: expected {what} at line {line}, column {column}")
    }

    /// What is left after white space and comments.
    fn rest(&mut self) -> &'a str {
        let mut rest = &self.text[self.at..];
        loop {
            rest = rest.trim_start_matches([' ', '\t', '\r', '\n']);
            let after_comment = match rest.as_bytes() {
                _ if self.dialect != Dialect::Avro => None,
                [b'/', b'/', ..] => Some(rest.split_once('\n').map_or("", |(_, after)| after)),
                [b'/', b'*', ..] => rest[2..].split_once("*/").map(|(_, after)| after),
                _ => None,
            };
            let Some(after) = after_comment else { break };
            rest = after;
        }
        self.at = self.text.len() - rest.len();
        rest
    }

    fn takes(&mut self, word: &str) -> bool {
        let is_next = self.rest().starts_with(word);
        self.at += if is_next { word.len() } else { 0 };
        is_next
    }

    /// Whether a list or an object of which `count` parts were read has another.
    fn goes_on(&mut self, count: usize, end: &str) -> Result<bool, String> {
        if self.takes(end) {
            Ok(false)
        } else if count == 0 || self.takes(",") {
            Ok(true)
        } else {
            Err(self.expected(&format!("`,` or `{end}`")))
        }
    }

    fn value(&mut self, depth: usize) -> Result<Json, String> {
        self.values += 1;
        if depth > MAX_DEPTH || self.values > MAX_VALUES {
            return Err(format!(
                "the schema exceeds the limit of {MAX_DEPTH} levels or {MAX_VALUES} values"
            ));
        }
        if self.takes("[") {
            let mut list = Vec::new();
            while self.goes_on(list.len(), "]")? {
                list.push(self.value(depth + 1)?);
            }
            Ok(Json::List(list))
        } else if self.takes("{") {
            let mut members = Vec::new();
            while self.goes_on(members.len(), "}")? {
                let name = self.string()?;
                if !self.takes(":") {
                    return Err(self.expected("`:`"));
                }
                members.push((name, self.value(depth + 1)?));
            }
            Ok(Json::Object(Members::new(members)))
        } else if self.takes("null") {
            Ok(Json::Null)
        } else if self.takes("true") {
            Ok(Json::Bool(true))
        } else if self.takes("false") {
            Ok(Json::Bool(false))
        } else if self.rest().starts_with('"') {
            self.string().map(Json::Text)
        } else {
            self.number()
        }
    }

    fn string(&mut self) -> Result<String, String> {
        let mut strings = serde_json::Deserializer::from_str(self.rest()).into_iter::<String>();
        let Some(Ok(text)) = strings.next() else {
            return Err(self.expected("a string"));
        };
        self.at += strings.byte_offset();
        Ok(text)
    }

    fn number(&mut self) -> Result<Json, String> {
        let rest = self.rest();
        let length = rest
            .bytes()
            .take_while(|byte| byte.is_ascii_digit() || b"+-.eE".contains(byte))
            .count();
        let number = &rest[..length];
        let is_number = length <= 1000 && serde_json::from_str::<f64>(number).is_ok();
        let Some(value) = number.parse::<f64>().ok().filter(|_| is_number) else {
            return Err(self.expected("a value"));
        };
        self.at += length;
        if self.dialect == Dialect::Avro && number.contains(['.', 'e', 'E']) {
            return Ok(double(value));
        }
        let sign = if value < 0.0 { "-" } else { "" };
        Ok(Json::Number(format!("{sign}{}", Decimal::new(number).spelled())))
    }
}
