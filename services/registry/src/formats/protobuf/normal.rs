//! Confluent's normal form of options. It goes by their text: only the name of an option is resolved, never its type.

use std::collections::HashSet;

use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::uninterpreted_option::NamePart;

use super::options::{Setting, extension};
use super::values::{Literal, grouped};

/// Gives declared options their full names, and joins those that are set part by part. The printer sorts them.
pub(super) fn settings(all: Vec<Setting>, pool: &DescriptorPool, scope: &str) -> Vec<Setting> {
    let (mut settings, mut singular) = (Vec::new(), Vec::new());
    for mut setting in all {
        if let Some((full_name, is_repeated)) = declaration(&setting.name[0], pool, scope) {
            setting = setting.nested(1);
            if !is_repeated && setting.name.len() == 1 {
                singular.push((full_name, setting.value));
                continue;
            }
            setting.name[0].name_part = full_name;
        }
        settings.push(setting);
    }
    settings.extend(grouped(singular).into_iter().map(|(name_part, parts)| Setting {
        name: vec![NamePart {
            name_part,
            is_extension: true,
        }],
        value: joined(parts),
    }));
    let qualify = |name: &str| {
        let field = extension(pool, name.strip_prefix('[')?.trim_end_matches(']'), scope)?;
        Some(format!("[{}]", field.full_name()))
    };
    for setting in &mut settings {
        match &mut setting.value {
            Literal::List(items) => items.iter_mut().for_each(|item| normalize(item, &qualify)),
            value => normalize(value, &qualify),
        }
    }
    settings
}

/// The full name of a custom option, and whether it is repeated. Confluent's own need no import.
fn declaration(name: &NamePart, pool: &DescriptorPool, scope: &str) -> Option<(String, bool)> {
    let name = name.is_extension.then_some(&name.name_part)?;
    if let Some(field) = extension(pool, name, scope) {
        return Some((field.full_name().to_owned(), field.is_list()));
    }
    let name = name.trim_start_matches('.');
    let part = name.strip_prefix("confluent.")?.strip_suffix("_meta")?;
    matches!(part, "file" | "message" | "field" | "enum" | "enum_value").then(|| (name.to_owned(), false))
}

/// A field that several parts set becomes a list of their distinct values, even if it is not repeated.
fn joined(parts: Vec<Literal>) -> Literal {
    let (mut fields, mut scalar) = (Vec::new(), None);
    for part in parts {
        match part {
            Literal::Fields(more) => fields.extend(more),
            other => scalar = Some(other),
        }
    }
    let fields = grouped(fields).into_iter().map(|(name, values)| {
        let (is_alone, mut seen) = (values.len() == 1, HashSet::new());
        let items = values.into_iter().flat_map(Literal::into_items);
        (
            name,
            Literal::List(items.filter(|it| is_alone || seen.insert(it.print())).collect()),
        )
    });
    scalar.unwrap_or_else(|| Literal::Fields(fields.collect()))
}

/// Renames and sorts fields, drops empty lists, unwraps lists of one item, and writes numbers without exponents.
pub(super) fn normalize(value: &mut Literal, rename: &dyn Fn(&str) -> Option<String>) {
    match value {
        Literal::Word(word) => {
            if let Some(number) = fraction(word) {
                *word = number.to_string();
            }
        }
        Literal::Quoted(_) => {}
        Literal::List(items) => {
            items.iter_mut().for_each(|item| normalize(item, rename));
            if items.len() == 1 {
                *value = items.remove(0);
            }
        }
        Literal::Fields(fields) => {
            fields.retain(|(_, value)| !matches!(value, Literal::List(items) if items.is_empty()));
            for (name, value) in fields.iter_mut() {
                *name = rename(name).unwrap_or_else(|| name.clone());
                normalize(value, rename);
            }
            fields.sort_by(|(a, _), (b, _)| a.cmp(b));
        }
    }
}

/// A number that is written with a point or an exponent.
pub(super) fn fraction(word: &str) -> Option<f64> {
    word.parse().ok().filter(|_| word.contains(['.', 'e']))
}
