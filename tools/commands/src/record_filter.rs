//! Which records `gracchus consume` prints: by key, value, headers, and fields of JSON values.

use clap::Args;
use client::ConsumerRecord;
use regex::bytes::{Regex, RegexBuilder};
use serde_json::Value;

use super::filter_report::{FieldCounts, OPERATORS, Seen};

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
    /// Only records whose JSON value has a matching field, as in `user.id=7`, `items[0].name~^a` or `error`;
    /// repeatable
    #[arg(long = "where", value_name = "PATH[=TEXT|~REGEX]")]
    fields: Vec<String>,
    /// Match case-insensitively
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
    /// Whether nothing is asked for.
    pub(crate) fn is_empty(&self) -> bool {
        self.grep.is_none() && self.key.is_none() && self.header.is_empty() && self.fields.is_empty()
    }

    pub(crate) fn filter(&self) -> Result<Filter, String> {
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
            let end = text.find(['=', '~']).unwrap_or(text.len());
            let (path, rest) = text.split_at(end);
            if let Some(at) = path
                .find(['<', '>', '!'])
                .or(rest.starts_with("==").then_some(end))
            {
                let operator: String = text[at..]
                    .chars()
                    .take_while(|it| "<>!=~".contains(*it))
                    .collect();
                return Err(format!("unknown operator `{operator}` in `{text}`; {OPERATORS}"));
            }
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
        let (fields, counts) = self.fields.iter().map(field).collect::<Result<_, _>>()?;
        Ok(Filter {
            anywhere: self.grep.as_deref().map(regex).transpose()?,
            key: self.key.as_deref().map(key).transpose()?,
            headers: self.header.iter().map(header).collect::<Result<_, _>>()?,
            fields,
            seen: Seen::new(counts),
        })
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
    pub(crate) fn fits(&mut self, record: &ConsumerRecord) -> bool {
        let matches = |regex: &Regex, bytes: Option<&[u8]>| regex.is_match(bytes.unwrap_or_default());
        let is_somewhere = |regex: &Regex| {
            let has = |header: wire::records::RecordHeader| {
                regex.is_match(&header.key) || matches(regex, header.value.as_deref())
            };
            matches(regex, record.key.as_deref())
                || matches(regex, record.value.as_deref())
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
            let is_match = record.key.as_deref().is_some_and(|key| regex.is_match(key));
            if !is_match {
                self.seen.add_rejected_key(record.key.as_deref());
            }
            is_match
        });
        let fits =
            has_key && self.anywhere.as_ref().is_none_or(is_somewhere) && self.headers.iter().all(has_header);
        // Records that other conditions reject still show that a field exists.
        if self.fields.is_empty() || !(fits || self.seen.lacks_a_field()) {
            return fits;
        }
        let Some(value) = self.seen.parse_value(record.value.as_deref()) else {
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
    use model::TopicPartition;
    use wire::records::{RecordHeader, RecordHeaders};

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: FilterArgs,
    }

    fn filter(line: &[&str]) -> Result<Filter, String> {
        Line::parse_from([&["consume"], line].concat()).args.filter()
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
        let fits = |line: &[&str]| filter(line).unwrap().fits(&record());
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
            filter(&["--key", wanted]).unwrap().fits(&record)
        };
        assert!(fits("a+b@x.com", Some("a+b@x.com")) && fits("~user-1", Some("user-10")));
        assert!(!fits("user-1", Some("user-10")) && !fits("", None));
    }
}
