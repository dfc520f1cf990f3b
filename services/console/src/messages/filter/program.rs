//! An expression that was measured before it was parsed, and looked through after: its names exist, its patterns are small.

use std::collections::BTreeMap;

use cel::common::ast::{CallExpr, EntryExpr, Expr, IdedExpr, LiteralValue, operators};
use cel::parser::Parser;
use regex::{Regex, RegexBuilder};

use super::functions::NAMES;

/// Brackets within brackets.
const NESTING: usize = 12;
/// Brackets and question marks in all, quoted ones too: a bound that holds however the parser reads the quotes.
const OPENINGS: usize = 128;
/// Levels of the tree, which chains of operators and fields make without brackets.
const DEPTH: usize = 64;
const PATTERNS: usize = 8;
/// Classes in patterns with flags: to ignore the case of a wide one takes milliseconds.
const CLASSES: usize = 16;
/// The memory of a compiled pattern.
const PATTERN_BYTES: usize = 256 << 10;

const VARIABLES: [&str; 7] = [
    "key",
    "value",
    "headers",
    "partition",
    "offset",
    "timestamp",
    "now",
];
/// What `type(..)` is compared with.
pub(super) const TYPES: [&str; 7] = ["bool", "int", "double", "string", "list", "map", "null_type"];

#[derive(Debug)]
pub(super) struct Program {
    pub(super) tree: IdedExpr,
    /// By their text, each with the steps that a byte may take in it.
    pub(super) patterns: BTreeMap<String, (Regex, usize)>,
}

impl Program {
    pub(super) fn new(source: &str) -> Result<Program, String> {
        measure(source).map_err(|(at, what)| placed(source, at, &what))?;
        let parser = Parser::new().max_recursion_depth(32).error_recovery_limit(2);
        let parsed = parser
            .enable_ident_escape_syntax(true)
            .parse_with_source_info(source);
        let (tree, places) = parsed.map_err(|errors| match errors.errors.first() {
            Some(error) => {
                let what = error.msg.trim_start_matches("Syntax error: ");
                let what = what.split(" expecting {").next().unwrap_or(what);
                let what = if what.contains("Recursion limit") {
                    "expression is nested too deeply; simplify it"
                } else {
                    what
                };
                format!(
                    "line {}, column {}: {what}",
                    error.pos.0.max(1),
                    error.pos.1.max(1)
                )
            }
            None => placed(source, 0, "invalid expression"),
        })?;
        let mut check = Check {
            names: VARIABLES.iter().chain(&TYPES).copied().collect(),
            patterns: BTreeMap::new(),
            classes: 0,
        };
        check.node(&tree, 0).map_err(|(id, what)| {
            placed(
                source,
                places.offset_for(id).map_or(0, |(at, _)| at as usize),
                &what,
            )
        })?;
        let patterns = check.patterns;
        Ok(Program { tree, patterns })
    }
}

fn placed(source: &str, at: usize, what: &str) -> String {
    let before = source.char_indices().take_while(|(index, _)| *index < at);
    let (line, column) = before.fold((1, 1), |(line, column), (_, it)| match it {
        '\n' => (line + 1, 1),
        _ => (line, column + 1),
    });
    format!("line {line}, column {column}: {what}")
}

fn measure(source: &str) -> Result<(), (usize, String)> {
    let (mut depth, mut openings, mut signs, mut quote, mut is_escaped) = (0usize, 0, 0, None, false);
    for (at, byte) in source.bytes().enumerate() {
        openings += usize::from(matches!(byte, b'(' | b'[' | b'{' | b'?'));
        match (quote, byte) {
            (Some(_), _) if is_escaped => is_escaped = false,
            (Some(_), b'\\') => is_escaped = true,
            (Some(open), _) if open == byte => quote = None,
            (Some(_), _) | (None, b' ' | b'\t' | b'\r' | b'\n') => {}
            (None, b'"' | b'\'') => quote = Some(byte),
            (None, b'(' | b'[' | b'{') => depth += 1,
            (None, b')' | b']' | b'}') => depth = depth.saturating_sub(1),
            (None, b'!' | b'-') => signs += 1,
            (None, _) => signs = 0,
        }
        if depth.max(signs) > NESTING {
            return Err((
                at,
                format!("nesting exceeds the limit of {NESTING} levels; simplify the expression"),
            ));
        }
        if openings > OPENINGS {
            return Err((
                at,
                format!("more than {OPENINGS} brackets; simplify the expression"),
            ));
        }
    }
    Ok(())
}

struct Check<'a> {
    names: Vec<&'a str>,
    classes: usize,
    patterns: BTreeMap<String, (Regex, usize)>,
}

impl<'a> Check<'a> {
    /// A mistake comes with the id of its node.
    fn node(&mut self, node: &'a IdedExpr, depth: usize) -> Result<(), (u64, String)> {
        let mistake = |what: String| Err((node.id, what));
        if depth > DEPTH {
            return mistake("expression chain is too long; simplify it".to_owned());
        }
        let known = self.names.len();
        let children: Vec<&IdedExpr> = match &node.expr {
            Expr::Ident(name) if !self.names.contains(&name.as_str()) => {
                let known = VARIABLES.join(", ");
                return mistake(format!(
                    "unknown variable `{name}`; expected one of {known}, or a quoted string"
                ));
            }
            Expr::Ident(_) | Expr::Literal(_) => Vec::new(),
            Expr::Select(select) => vec![&select.operand],
            Expr::List(list) => list.elements.iter().collect(),
            Expr::Map(map) => {
                let entries = map.entries.iter().flat_map(|entry| match &entry.expr {
                    EntryExpr::MapEntry(entry) => vec![&entry.key, &entry.value],
                    EntryExpr::StructField(field) => vec![&field.value],
                });
                entries.collect()
            }
            Expr::Call(call) => {
                self.call(call).or_else(mistake)?;
                call.target.as_deref().into_iter().chain(&call.args).collect()
            }
            Expr::Comprehension(it) => {
                self.node(&it.iter_range, depth + 1)?;
                self.names.extend([it.iter_var.as_str(), it.accu_var.as_str()]);
                vec![&it.accu_init, &it.loop_cond, &it.loop_step, &it.result]
            }
            Expr::Struct(_) | Expr::Unspecified => {
                return mistake("message literals are unsupported; use a map".to_owned());
            }
        };
        children
            .into_iter()
            .try_for_each(|child| self.node(child, depth + 1))?;
        self.names.truncate(known);
        Ok(())
    }

    fn call(&mut self, call: &CallExpr) -> Result<(), String> {
        let name = call.func_name.as_str();
        let is_operator = name.starts_with(['_', '@', '!', '-']) && !name.contains(char::is_alphanumeric);
        if !(is_operator
            || [operators::IN, operators::NOT_STRICTLY_FALSE].contains(&name)
            || NAMES.contains(&name))
        {
            let known = NAMES.join(", ");
            return Err(format!(
                "unknown function `{name}`; available: has, exists, all, exists_one, filter, map, {known}"
            ));
        }
        if name != "matches" {
            return Ok(());
        }
        let Some(Expr::Literal(LiteralValue::String(text))) = call.args.last().map(|it| &it.expr) else {
            return Err("`matches` requires a string literal as its pattern".to_owned());
        };
        if self.patterns.len() >= PATTERNS {
            return Err(format!(
                "the filter exceeds the limit of {PATTERNS} patterns; join them with `|`"
            ));
        }
        if text.contains("(?") {
            self.classes += ["[", "\\p", "\\P"]
                .iter()
                .map(|it| text.matches(it).count())
                .sum::<usize>();
        }
        if self.classes > CLASSES {
            return Err(format!(
                "patterns with flags are limited to {CLASSES} character classes; \
                 use lowerAscii() instead of (?i)"
            ));
        }
        self.patterns
            .insert(text.inner().to_owned(), compile(text.inner())?);
        Ok(())
    }
}

/// A search takes the length of the text times the states that are alive at once. Those are told by the size of the pattern
/// in ASCII: a class of Unicode has many states, of which one is alive.
fn compile(text: &str) -> Result<(Regex, usize), String> {
    let mut builder = RegexBuilder::new(text);
    let built = builder
        .size_limit(PATTERN_BYTES)
        .dfa_size_limit(PATTERN_BYTES)
        .nest_limit(32)
        .build();
    let regex = built.map_err(|error| match error {
        regex::Error::Syntax(lines) => {
            let what = lines
                .lines()
                .last()
                .unwrap_or_default()
                .trim_start_matches("error: ");
            format!("invalid pattern: {what}")
        }
        _ => "pattern is too large; use fewer repetitions, or [a-z0-9] instead of \\w".to_owned(),
    })?;
    let fits = |bytes: &usize| {
        let mut ascii = regex::bytes::RegexBuilder::new(text);
        !matches!(
            ascii.unicode(false).size_limit(*bytes).build(),
            Err(regex::Error::CompiledTooBig(_))
        )
    };
    let is_ascii = regex::bytes::RegexBuilder::new(text)
        .unicode(false)
        .size_limit(PATTERN_BYTES)
        .build()
        .is_ok();
    let fits_as_it_is = |bytes: &usize| RegexBuilder::new(text).size_limit(*bytes).build().is_ok();
    let mut sizes = (0..8).map(|power| 1024usize << power);
    let bytes = if is_ascii {
        sizes.find(fits)
    } else {
        sizes.find(fits_as_it_is)
    };
    Ok((regex, bytes.unwrap_or(PATTERN_BYTES) / 128))
}
