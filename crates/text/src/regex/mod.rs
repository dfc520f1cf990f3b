//! Regular expressions as Apache Kafka reads them: `java.util.regex` in configuration and tools, RE2/J in requests.
//!
//! Both are translated for Rust's engines, which give some of the same syntax another meaning. [`Pattern`] may backtrack, so it
//! is not for patterns from the network: compile the result of [`translate`] with the crate `regex` for those.

mod classes;
mod cost;
mod escapes;
mod loops;
mod sets;
mod translator;

use fancy_regex::{Captures, Expr, Regex, RegexBuilder};

pub use loops::with_backtracking_groups;
pub use translator::translate;

/// Whose syntax a pattern has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// `java.util.regex.Pattern`.
    Java,
    /// `com.google.re2j.Pattern`.
    Re2,
}

/// What a pattern will be matched against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alphabet {
    /// Any text.
    Unicode,
    /// UTF-8, by an engine with Unicode switched off: `.` and negated ASCII classes take one byte.
    Bytes,
    /// ASCII alone, such as topic names. Unicode classes then cost no memory.
    Ascii,
}

/// Why a pattern is invalid, or why a match was abandoned.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Error(String);

impl Error {
    fn new(cause: impl ToString) -> Error {
        Error(cause.to_string())
    }

    fn of_engine(error: fancy_regex::Error) -> Error {
        match error {
            // Its position is one in the translation.
            fancy_regex::Error::ParseError(_, cause) => Error::new(cause),
            other => Error::new(other),
        }
    }
}

/// Compiles a pattern of `java.util.regex`.
pub fn java(pattern: &str) -> Result<Pattern, Error> {
    Pattern::new(pattern, Dialect::Java)
}

/// Compiles a pattern of RE2/J.
pub fn re2(pattern: &str) -> Result<Pattern, Error> {
    Pattern::new(pattern, Dialect::Re2)
}

/// A compiled pattern. Matching fails only if it backtracks a million times.
#[derive(Clone, Debug)]
pub struct Pattern {
    whole: Box<Regex>,
    anywhere: Box<Regex>,
}

impl Pattern {
    fn new(pattern: &str, dialect: Dialect) -> Result<Pattern, Error> {
        let pattern = translate(pattern, dialect, Alphabet::Unicode)?;
        let tree = Expr::parse_tree(&pattern).map_err(Error::of_engine)?;
        cost::check(&tree.expr)?;
        let pattern = with_backtracking_groups(&pattern);
        let compile = |pattern: &str| {
            // The optimizer of 0.22 can duplicate a capturing group, which renumbers the later ones.
            let regex = RegexBuilder::new(pattern).optimize(false).build();
            regex.map(Box::new).map_err(Error::of_engine)
        };
        Ok(Pattern {
            anywhere: compile(&pattern)?,
            whole: compile(&format!("^(?:{pattern})$"))?,
        })
    }

    /// Whether it matches the whole text, as `Matcher.matches`.
    pub fn matches(&self, text: &str) -> Result<bool, Error> {
        self.whole.is_match(text).map_err(Error::of_engine)
    }

    /// The names of its groups by number, from group 0.
    pub fn group_names(&self) -> Vec<Option<&str>> {
        self.anywhere.capture_names().collect()
    }

    /// Replaces the first `limit` matches. In `replacement`, `${1}` is a group and `$$` a dollar sign.
    pub fn replace(&self, text: &str, replacement: &str, limit: usize) -> Result<String, Error> {
        let (mut result, mut copied) = (String::new(), 0);
        for found in self.find_all(text).take(limit) {
            let (start, end, groups) = found?;
            result += &text[copied..start];
            groups.expand(replacement, &mut result);
            copied = end;
        }
        Ok(result + &text[copied..])
    }

    /// The parts between its matches, as `Pattern.split`: without empty parts at the end.
    pub fn split<'t>(&self, text: &'t str) -> Result<Vec<&'t str>, Error> {
        let (mut parts, mut copied) = (Vec::new(), 0);
        for found in self.find_all(text) {
            let (start, end, _) = found?;
            if end > 0 {
                parts.push(&text[copied..start]);
                copied = end;
            }
        }
        parts.push(&text[copied..]);
        while copied > 0 && parts.pop_if(|last| last.is_empty()).is_some() {}
        Ok(parts)
    }

    /// Unlike Rust's engines, Java finds an empty match right behind another match.
    fn find_all<'t>(
        &self,
        text: &'t str,
    ) -> impl Iterator<Item = Result<(usize, usize, Captures<'t, str>), Error>> {
        let mut from = Some(0);
        std::iter::from_fn(move || {
            let groups = match self.anywhere.captures_from_pos(text, from.take()?) {
                Ok(groups) => groups?,
                Err(error) => return Some(Err(Error::of_engine(error))),
            };
            let found = groups.get(0)?.range();
            from = match found.is_empty() {
                true => text[found.end..]
                    .chars()
                    .next()
                    .map(|next| found.end + next.len_utf8()),
                false => Some(found.end),
            };
            Some(Ok((found.start, found.end, groups)))
        })
    }
}
