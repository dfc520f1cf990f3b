//! Chooses the engine for a JSON Schema's patterns. `jsonschema`'s default, `fancy-regex` with its optimizer, rewrites some
//! patterns wrongly. So patterns use `regex` where it supports them, and otherwise `fancy-regex` without the optimizer.

mod optimizer;
mod size;

use std::cell::Cell;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use fancy_regex::{Expr, Regex, RegexBuilder};
use jsonschema::{Keyword, PatternOptions, ValidationError, ValidationOptions, Validator};
use parking_lot::Mutex;
use serde_json::{Value, json};
use text::regex::with_backtracking_groups;

use size::Budget;

thread_local! {
    /// Why a match was abandoned. A keyword can only fail, which `not` would turn into a success.
    static ABANDONED: Cell<Option<String>> = const { Cell::new(None) };
}

/// Runs a validation, and fails if a match in it reached the backtrack limit.
pub(crate) fn completed<T>(validation: impl FnOnce() -> T) -> Result<T, String> {
    ABANDONED.take();
    let result = validation();
    ABANDONED.take().map_or(Ok(result), Err)
}

/// The limits of one pattern.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) compiled_bytes: usize,
    pub(crate) backtracks: usize,
}

impl Limits {
    fn shared_by(self, automata: usize) -> Limits {
        Limits {
            compiled_bytes: self.compiled_bytes / automata.max(1),
            ..self
        }
    }

    fn linear(self, options: ValidationOptions<'_>) -> ValidationOptions<'_> {
        options.with_pattern_options(
            PatternOptions::regex()
                .size_limit(self.compiled_bytes)
                .dfa_size_limit(self.compiled_bytes),
        )
    }

    fn backtracking(self, translated: &str) -> Result<Regex, String> {
        RegexBuilder::new(&with_backtracking_groups(translated))
            .optimize(false)
            .backtrack_limit(self.backtracks)
            .delegate_size_limit(self.compiled_bytes)
            .delegate_dfa_size_limit(self.compiled_bytes)
            .build()
            .map_err(|error| format!("a pattern is invalid or too large: {error}"))
    }
}

/// The patterns of a schema and its imports.
#[derive(Default)]
pub(crate) struct Patterns {
    of_values: BTreeSet<String>,
    of_names: BTreeSet<String>,
}

impl Patterns {
    /// Looks everywhere, because a `$ref` can make a schema of any part.
    pub(crate) fn add(&mut self, part: &Value) {
        match part {
            Value::Array(items) => items.iter().for_each(|item| self.add(item)),
            Value::Object(members) => {
                self.of_values.extend(part["pattern"].as_str().map(str::to_owned));
                let names = part["patternProperties"].as_object().into_iter().flatten();
                self.of_names.extend(names.map(|(name, _)| name.clone()));
                members.values().for_each(|member| self.add(member));
            }
            _ => {}
        }
    }

    /// Sets the engine, or fails if the patterns are too large. The validator must run within [`completed`].
    pub(crate) fn configure<'a>(
        &self,
        options: ValidationOptions<'a>,
        limits: Limits,
    ) -> Result<ValidationOptions<'a>, String> {
        let mut all = self.of_values.iter().chain(&self.of_names);
        all.try_for_each(|it| size::check_classes(it))?;
        let names_need_fancy = self.of_names.iter().any(|it| needs_fancy(it));
        if !names_need_fancy && !self.of_values.iter().any(|it| needs_fancy(it)) {
            return Ok(limits.linear(options));
        }
        let mut budget = Budget::default();
        // `patternProperties` cannot be replaced as `pattern` can, because `additionalProperties` shares its matches.
        let options = match names_need_fancy {
            true => {
                let mut bytes = limits.compiled_bytes;
                for pattern in &self.of_names {
                    bytes = bytes.min(budget.admit(pattern, limits)?.compiled_bytes);
                    optimizer::check_key(pattern)?;
                }
                let engine = PatternOptions::fancy_regex().backtrack_limit(limits.backtracks);
                options.with_pattern_options(engine.size_limit(bytes).dfa_size_limit(bytes))
            }
            false => limits.linear(options),
        };
        let compiler = Mutex::new(Compiler {
            limits,
            budget,
            compiled: HashMap::new(),
        });
        Ok(options.with_keyword("pattern", move |_, pattern, _| {
            let text = pattern.as_str();
            let text = text.ok_or_else(|| ValidationError::custom("`pattern` must be a string"))?;
            let pattern = compiler.lock().compile(text).map_err(ValidationError::custom)?;
            Ok(Box::new(pattern))
        }))
    }
}

/// `None` for an invalid pattern, which the engine reports if the schema uses it.
fn parse(pattern: &str) -> Option<Expr> {
    let translated = jsonschema_regex::to_rust_regex(pattern).ok()?;
    Some(Expr::parse_tree(&translated).ok()?.expr)
}

/// Whether it can be matched without backtracking.
fn is_plain(tree: &Expr) -> bool {
    match tree {
        Expr::Empty
        | Expr::Any { .. }
        | Expr::Assertion(_)
        | Expr::Literal { .. }
        | Expr::Delegate { .. } => true,
        Expr::Concat(_) | Expr::Alt(_) | Expr::Group(_) | Expr::Repeat { .. } => {
            tree.children_iter().all(is_plain)
        }
        _ => false,
    }
}

/// `regex` also lacks Java's classes, such as `\p{Alnum}`.
fn needs_fancy(pattern: &str) -> bool {
    let is_supported =
        || jsonschema_regex::to_standard_regex(pattern).is_ok_and(|it| regex_syntax::parse(&it).is_ok());
    parse(pattern).is_some_and(|tree| !is_plain(&tree) || !is_supported())
}

/// Compiles the `pattern` keywords of a schema that needs `fancy-regex`.
struct Compiler {
    limits: Limits,
    budget: Budget,
    compiled: HashMap<Arc<str>, Pattern>,
}

impl Compiler {
    fn compile(&mut self, text: &str) -> Result<Pattern, String> {
        if let Some(pattern) = self.compiled.get(text) {
            return Ok(pattern.clone());
        }
        let pattern = Pattern {
            engine: Arc::new(self.engine(text)?),
            text: text.into(),
        };
        self.compiled.insert(pattern.text.clone(), pattern.clone());
        Ok(pattern)
    }

    fn engine(&mut self, text: &str) -> Result<Engine, String> {
        let translated = match jsonschema_regex::to_rust_regex(text) {
            Ok(translated) if needs_fancy(text) => translated,
            _ => return self.all_of(&[text.to_owned()]),
        };
        if let Some(parts) = jsonschema_regex::split_leading_lookaheads(text) {
            self.budget.spend(parts.len())?;
            if let Ok(engine) = self.all_of(&parts) {
                return Ok(engine);
            }
        }
        let limits = self.budget.admit(text, self.limits)?;
        limits.backtracking(&translated).map(Engine::Backtracking)
    }

    fn all_of(&self, patterns: &[String]) -> Result<Engine, String> {
        let schemas: Vec<_> = patterns.iter().map(|it| json!({"pattern": it})).collect();
        let options = self
            .limits
            .shared_by(patterns.len())
            .linear(jsonschema::options());
        let validator = options.build(&json!({"allOf": schemas}));
        validator.map(Engine::Linear).map_err(|error| error.to_string())
    }
}

#[derive(Clone)]
struct Pattern {
    text: Arc<str>,
    engine: Arc<Engine>,
}

enum Engine {
    /// A validator of `pattern` keywords alone, which matches a counted class without an automaton.
    Linear(Validator),
    Backtracking(Regex),
}

impl<'i> Keyword<'i> for Pattern {
    fn validate(&self, value: &'i Value) -> Result<(), ValidationError<'i>> {
        match self.is_valid(value) {
            true => Ok(()),
            false => Err(ValidationError::custom(format!(
                "value does not match \"{}\"",
                self.text
            ))),
        }
    }

    fn is_valid(&self, value: &'i Value) -> bool {
        match (&*self.engine, value.as_str()) {
            (Engine::Linear(validator), _) => validator.is_valid(value),
            (Engine::Backtracking(_), None) => true,
            (Engine::Backtracking(regex), Some(text)) => regex.is_match(text).unwrap_or_else(|error| {
                ABANDONED.set(Some(format!(
                    "cannot match the pattern \"{}\": {error}",
                    self.text
                )));
                false
            }),
        }
    }
}
