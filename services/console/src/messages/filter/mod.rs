//! Which records are wanted: by key, by a text anywhere, by an expression in CEL. Filters see records after the masks.
//!
//! The `cel` crate parses; the tree is walked here, because its interpreter cannot be stopped and cannot count.

mod evaluation;
mod functions;
mod program;
#[cfg(test)]
mod tests;

use web::Refusal;

use self::program::Program;
use super::record::{Part, Record};

/// The longest key, text or expression, in bytes.
const LENGTH: usize = 2048;

/// All that is asked of a record.
#[derive(Debug, Default)]
pub struct Filter {
    key: Option<String>,
    /// In small letters.
    text: Option<String>,
    program: Option<Program>,
}

/// `total > 100` is short for `value.total > 100`.
fn parse(source: &str) -> Result<Program, String> {
    let rest = source.trim_start_matches(|it: char| it.is_alphanumeric() || "_ ".contains(it));
    Program::new(source).or_else(|error| match rest.starts_with(['<', '>', '=', '!']) {
        true => Program::new(&format!("value.{source}")).map_err(|_| error),
        false => Err(error),
    })
}

impl Filter {
    /// Records with exactly this key as it is shown, this text anywhere in any case, and for which the expression is true.
    /// What is empty asks nothing. A mistake is refused with its line and column.
    pub async fn new(key: &str, text: &str, expression: &str) -> Result<Filter, Refusal> {
        if [key, text, expression].iter().any(|it| it.len() > LENGTH) {
            let message = format!("the filter exceeds the limit of {LENGTH} bytes");
            return Err(Refusal::bad_request(message));
        }
        let mut program = None;
        if !expression.trim().is_empty() {
            let source = expression.to_owned();
            let parsed = super::paced("", move || parse(&source)).await?;
            program = Some(parsed.map_err(Refusal::bad_request)?);
        }
        Ok(Filter {
            key: (!key.is_empty()).then(|| key.to_owned()),
            text: (!text.is_empty()).then(|| text.to_lowercase()),
            program,
        })
    }

    /// Whether every record passes.
    pub fn is_empty(&self) -> bool {
        self.key.is_none() && self.text.is_none() && self.program.is_none()
    }

    /// Whether a record passes; an error says why the expression has no answer for it. Needs the stack of [`web::aside`].
    pub fn passes(&self, record: &Record) -> Result<bool, String> {
        if let Some(key) = &self.key {
            let is_it =
                |part: &Part| part.text == *key || part.fields.as_ref().is_some_and(|it| it == key.as_str());
            if !record.key.as_ref().is_some_and(is_it) {
                return Ok(false);
            }
        }
        if let Some(text) = &self.text {
            let parts = [&record.key, &record.value].into_iter();
            let parts = parts.chain(record.headers.iter().map(|it| &it.value)).flatten();
            let names = record.headers.iter().map(|it| &it.name);
            let mut texts = parts.map(|part| &part.text).chain(names);
            if !texts.any(|it| it.to_lowercase().contains(text)) {
                return Ok(false);
            }
        }
        self.program
            .as_ref()
            .map_or(Ok(true), |it| evaluation::passes(it, record))
    }
}
