//! Which records `gracchus consume` prints: by key, value, headers, and fields of JSON values.

use clap::Args;
use console::messages::{Decoder, Filter as Expression};
use regex::bytes::{Regex, RegexBuilder};
use serde_json::Value;

use super::filter_report::{FieldCounts, OPERATORS, Seen};
use crate::json_path;
use crate::schema::decoding::Message;

#[derive(Debug, Default, Args)]
pub(crate) struct FilterArgs {
    /// Only records whose key, value or a header matches this regular expression
    #[arg(short = 'G', long, value_name = "REGEX")]
    grep: Option<String>,
    /// Only records with exactly this key, or whose key matches a regular expression after `~`, as in
    /// '~^user-'
    #[arg(long, value_name = "TEXT|~REGEX")]
    key: Option<String>,
    /// Only records with this header, optionally with a matching value; repeatable
    #[arg(long, value_name = "NAME[=REGEX]")]
    header: Vec<String>,
    /// Only records for which a filter in the console's language is true, as in `value.total > 100 &&
    /// key.startsWith('c-')`, or whose value has a matching field: `user.id=7`, `items[0].name~^a`, `error`; repeatable
    #[arg(long = "where", value_name = "FILTER", alias = "filter")]
    fields: Vec<String>,
    /// Match case-insensitively, except in the console's filter language
    #[arg(short, long)]
    ignore_case: bool,
}

/// What records have to have.
#[derive(Debug, Default)]
pub(crate) struct Filter {
    anywhere: Option<Regex>,
    key: Option<Regex>,
    headers: Vec<(String, Option<Regex>)>,
    fields: Vec<Field>,
    expressions: Vec<Expression>,
    pub(super) seen: Seen,
}

/// A field of a JSON value.
#[derive(Debug)]
struct Field {
    path: Vec<Step>,
    wanted: Wanted,
}

#[derive(Debug, PartialEq, Eq)]
enum Step {
    Name(String),
    Index(usize),
}

#[derive(Debug)]
enum Wanted {
    Anything,
    Text(String),
    Match(Regex),
}

impl FilterArgs {
    pub(crate) async fn filter(&self) -> Result<Filter, String> {
        let (mut expressions, mut paths) = (Vec::new(), Vec::new());
        for text in &self.fields {
            match expression(text).await? {
                Some(expression) => expressions.push(expression),
                None => paths.push(text),
            }
        }
        Ok(Filter {
            expressions,
            ..self.matching(paths)?
        })
    }

    fn matching(&self, paths: Vec<&String>) -> Result<Filter, String> {
        let regex = |text: &str| {
            let built = RegexBuilder::new(text).case_insensitive(self.ignore_case).build();
            built.map_err(|error| format!("invalid regular expression `{text}`: {error}"))
        };
        let exactly = |text: &str| regex(&format!("^{}$", regex::escape(text)));
        let key = |text: &str| match text.strip_prefix('~') {
            Some(pattern) => regex(pattern),
            None => exactly(text),
        };
        let header = |text: &String| {
            let (name, wanted) = match text.split_once('=') {
                Some((name, wanted)) => (name, Some(regex(wanted)?)),
                None => (text.as_str(), None),
            };
            Ok::<_, String>((name.to_owned(), wanted))
        };
        let field = |text: &String| {
            let (path, rest) = split_condition(text);
            let wanted = match rest.split_at_checked(1) {
                Some(("=", text)) if self.ignore_case && text.contains(char::is_alphabetic) => {
                    Wanted::Match(exactly(text)?)
                }
                Some(("=", text)) => Wanted::Text(text.to_owned()),
                Some((_, text)) => Wanted::Match(regex(text)?),
                None => Wanted::Anything,
            };
            let counts = FieldCounts::new(path, rest);
            let path = steps(path)?;
            Ok::<_, String>((Field { path, wanted }, counts))
        };
        let (fields, counts) = paths.into_iter().map(field).collect::<Result<_, _>>()?;
        Ok(Filter {
            anywhere: self.grep.as_deref().map(regex).transpose()?,
            key: self.key.as_deref().map(key).transpose()?,
            headers: self.header.iter().map(header).collect::<Result<_, _>>()?,
            fields,
            expressions: Vec::new(),
            seen: Seen::new(counts),
        })
    }
}

fn split_condition(text: &str) -> (&str, &str) {
    text.split_at(text.find(['=', '~']).unwrap_or(text.len()))
}

/// `None` for `PATH`, `PATH=TEXT` and `PATH~REGEX`.
async fn expression(text: &str) -> Result<Option<Expression>, String> {
    let (path, rest) = split_condition(text);
    let has_operator = path.contains(['<', '>', '!']) || rest.starts_with("==");
    // A field's name may have these too, as in `price (EUR)=5`.
    if !has_operator
        && !["(", "&&", "||", " in ", "['", "[\""]
            .iter()
            .any(|it| path.contains(it))
    {
        return Ok(None);
    }
    let error = match Expression::new("", "", text).await {
        Ok(expression) => return Ok(Some(expression)),
        Err(error) => error.message,
    };
    // `total>390` starts inside the value, as a path does.
    if let Ok(expression) = Expression::new("", "", &format!("value.{text}")).await {
        return Ok(Some(expression));
    }
    match has_operator
        || ["value", "key", "headers", "has("]
            .iter()
            .any(|it| text.starts_with(it))
            && rest.is_empty()
    {
        true => Err(format!("invalid filter `{text:.200}`: {error}; {OPERATORS}")),
        false => Ok(None),
    }
}

/// Reads `a.b[0].c`.
fn steps(path: &str) -> Result<Vec<Step>, String> {
    let wrong = || format!("invalid field path `{path}`; expected a path such as user.id or items[0].name");
    let mut steps = Vec::new();
    for part in path.split('.') {
        let (name, mut rest) = part.split_at(part.find('[').unwrap_or(part.len()));
        if name.is_empty() && rest.is_empty() {
            return Err(wrong());
        }
        if !name.is_empty() {
            steps.push(Step::Name(name.to_owned()));
        }
        while let Some((index, left)) = rest.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            steps.push(Step::Index(index.parse().map_err(|_| wrong())?));
            rest = left;
        }
        if !rest.is_empty() {
            return Err(wrong());
        }
    }
    Ok(steps)
}

impl Field {
    /// `None` if the value has no such field.
    fn fits(&self, value: &Value, counts: &mut FieldCounts) -> Option<bool> {
        let step = |value, step: &Step| match step {
            Step::Name(name) => Value::get(value, name),
            Step::Index(index) => value.get(index),
        };
        let found = self.path.iter().try_fold(value, step)?;
        counts.nested += u64::from(found.is_array() || found.is_object());
        let text = match found {
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        Some(match &self.wanted {
            Wanted::Anything => true,
            // Parsing has turned 19.90 into 19.9.
            Wanted::Text(wanted) if found.is_f64() => found.as_f64() == wanted.parse().ok(),
            Wanted::Text(wanted) => text == *wanted,
            Wanted::Match(regex) => regex.is_match(text.as_bytes()),
        })
    }
}

impl Filter {
    /// Whether a record has all that is asked for.
    pub(crate) fn fits(&mut self, message: &Message<'_>, decoder: &Decoder) -> bool {
        let fits = self.matches(message);
        if !fits || self.expressions.is_empty() {
            return fits;
        }
        let record = decoder.decode(message.record);
        let outcome = self
            .expressions
            .iter()
            .map(|it| it.passes(&record))
            .find(|it| *it != Ok(true));
        self.seen.add_evaluation(outcome.unwrap_or(Ok(true)))
    }

    /// Whether every record passes.
    pub(crate) fn is_empty(&self) -> bool {
        self.anywhere.is_none() && self.key.is_none() && self.headers.is_empty() && !self.reads_fields()
    }

    pub(crate) fn reads_fields(&self) -> bool {
        !self.fields.is_empty() || self.has_expressions()
    }

    pub(crate) fn has_expressions(&self) -> bool {
        !self.expressions.is_empty()
    }

    /// Patterns search both the bytes and their decoded form.
    fn matches(&mut self, message: &Message<'_>) -> bool {
        let record = message.record;
        let matches = |regex: &Regex, bytes: Option<&[u8]>| regex.is_match(bytes.unwrap_or_default());
        let is_somewhere = |regex: &Regex| {
            let has = |header: wire::records::RecordHeader| {
                regex.is_match(&header.key) || matches(regex, header.value.as_deref())
            };
            matches(regex, record.key.as_deref())
                || matches(regex, record.value.as_deref())
                || [&message.key, &message.value]
                    .into_iter()
                    .flatten()
                    .any(|it| regex.is_match(it.json.as_bytes()))
                || record.headers.iter().any(has)
        };
        let has_header = |(name, wanted): &(String, Option<Regex>)| {
            record.headers.iter().any(|header| {
                let fits = |regex: &Regex| matches(regex, header.value.as_deref());
                *header.key == *name.as_bytes() && wanted.as_ref().is_none_or(fits)
            })
        };
        self.seen.records += 1;
        let has_key = self.key.as_ref().is_none_or(|regex| {
            let decoded = message.key.as_ref().and_then(|it| json_path::text(&it.json));
            let is_match = [
                record.key.as_deref(),
                message.key(),
                decoded.as_deref().map(str::as_bytes),
            ]
            .into_iter()
            .flatten()
            .any(|key| regex.is_match(key));
            if !is_match {
                self.seen.add_rejected_key(message.key());
            }
            is_match
        });
        let fits =
            has_key && self.anywhere.as_ref().is_none_or(is_somewhere) && self.headers.iter().all(has_header);
        // Records that other conditions reject still show that a field exists.
        if self.fields.is_empty() || !(fits || self.seen.lacks_a_field()) {
            return fits;
        }
        let Some(value) = self.seen.parse_value(message.value()) else {
            return false;
        };
        let mut has_fields = true;
        for (field, counts) in self.fields.iter().zip(&mut self.seen.fields) {
            let outcome = field.fits(&value, counts);
            counts.present += u64::from(outcome.is_some());
            counts.matched += u64::from(outcome == Some(true));
            has_fields &= outcome == Some(true);
        }
        fits && has_fields
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use clap::Parser;
    use client::ConsumerRecord;
    use model::TopicPartition;
    use wire::records::{RecordHeader, RecordHeaders};

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: FilterArgs,
    }

    fn filter(line: &[&str]) -> Result<Filter, String> {
        let args = Line::parse_from([&["consume"], line].concat()).args;
        args.matching(args.fields.iter().collect())
    }

    fn record() -> ConsumerRecord {
        let value = br#"{"user":{"id":7,"name":"Ann"},"items":[{"name":"axe"}],"paid":true}"#;
        ConsumerRecord {
            partition: TopicPartition::new("t", 0),
            offset: 0,
            timestamp: 0,
            timestamp_type: None,
            leader_epoch: 0,
            key: Some(Bytes::from_static(b"order-12")),
            value: Some(Bytes::from_static(value)),
            headers: RecordHeaders::from_iter([RecordHeader {
                key: Bytes::from_static(b"trace"),
                value: Some(Bytes::from_static(b"abc")),
            }]),
        }
    }

    #[test]
    fn a_record_has_to_have_all_that_is_asked_for() {
        let fits = |line: &[&str]| filter(line).unwrap().matches(&(&record()).into());
        for line in [
            &[][..],
            &["--key", "~^order-1"],
            &["-G", "axe"],
            &["-G", "ANN", "-i"],
            &["-G", "^abc$"],
            &["--header", "trace"],
            &["--header", "trace=^a"],
            &["--where", "user.id=7"],
            &["--where", "items[0].name~^a", "--where", "paid=true"],
            &["--where", "user"],
        ] {
            assert!(fits(line), "{line:?}");
        }
        for line in [
            &["--key", "~^12"][..],
            &["-G", "ANN"],
            &["--header", "span"],
            &["--header", "trace=x"],
            &["--where", "user.id=8"],
            &["--where", "items[1]"],
            &["--where", "user.id=7", "--key", "x"],
        ] {
            assert!(!fits(line), "{line:?}");
        }
    }

    #[test]
    fn what_can_fit_nothing_is_refused() {
        for (line, words) in [
            (["--key", "~("], "invalid regular expression"),
            (["--where", "a..b=1"], "invalid field path"),
            (["--where", "a[x]"], "invalid field path"),
        ] {
            let error = filter(&line).unwrap_err();
            assert!(error.contains(words), "{error}");
        }
    }

    #[test]
    fn a_key_is_taken_as_it_is_written() {
        let fits = |wanted: &str, key: Option<&'static str>| {
            let record = ConsumerRecord {
                key: key.map(Bytes::from),
                ..record()
            };
            filter(&["--key", wanted]).unwrap().matches(&(&record).into())
        };
        assert!(fits("a+b@x.com", Some("a+b@x.com")) && fits("~user-1", Some("user-10")));
        assert!(!fits("user-1", Some("user-10")) && !fits("", None));
    }
}
