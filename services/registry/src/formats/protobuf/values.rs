//! The values of options, as a text has them.

use std::collections::HashMap;
use std::fmt::Write;

use prost_reflect::prost_types::UninterpretedOption;
use schemas::dynamic::proto_tokens;

const NESTING_MAX: usize = 24;

#[derive(Clone)]
pub(super) enum Literal {
    /// A number or a name.
    Word(String),
    Quoted(Vec<u8>),
    List(Vec<Literal>),
    Fields(Vec<(String, Literal)>),
}

impl Literal {
    pub(super) fn of(option: &UninterpretedOption) -> Result<Literal, String> {
        if let Some(text) = &option.aggregate_value {
            let tokens = proto_tokens(text)?;
            let mut rest = &tokens[..];
            let value = if skip(&mut rest, &["="]) {
                literal(&mut rest, 0)
            } else {
                fields(&mut rest, 0)
            };
            return value.filter(|_| rest.is_empty()).ok_or_else(|| {
                format!("an option value is not a valid message, or nests deeper than {NESTING_MAX}")
            });
        }
        let word = (option.identifier_value.clone())
            .or(option.positive_int_value.map(|number| number.to_string()))
            .or(option.negative_int_value.map(|number| number.to_string()))
            .or(option.double_value.map(|number| format!("{number:?}")));
        Ok(word.map_or_else(|| Literal::Quoted(option.string_value().to_vec()), Literal::Word))
    }

    /// The items of a list, or the value alone.
    pub(super) fn into_items(self) -> Vec<Literal> {
        match self {
            Literal::List(items) => items,
            one => vec![one],
        }
    }

    /// As the whole value of an option, where a list of one item stays on its line.
    pub(super) fn print_outermost(&self) -> String {
        match self {
            Literal::List(items) if items.len() == 1 => format!("[{}]", items[0].print()),
            other => other.print(),
        }
    }

    pub(super) fn print(&self) -> String {
        match self {
            Literal::Word(word) => word.clone(),
            Literal::Quoted(bytes) => quoted(bytes),
            Literal::List(items) => format!("[\n{}]", listed(items.iter().map(Literal::print))),
            Literal::Fields(fields) => {
                format!(
                    "{{\n{}}}",
                    listed(
                        fields
                            .iter()
                            .map(|(name, value)| format!("{name}: {}", value.print()))
                    )
                )
            }
        }
    }
}

/// The values of each name, in the order in which the names first appear.
pub(super) fn grouped(fields: Vec<(String, Literal)>) -> Vec<(String, Vec<Literal>)> {
    let (mut groups, mut places) = (Vec::new(), HashMap::new());
    for (name, value) in fields {
        let place = *places.entry(name.clone()).or_insert(groups.len());
        groups.extend((place == groups.len()).then(|| (name, Vec::new())));
        groups[place].1.push(value);
    }
    groups
}

/// How many tokens the word at the start has, with those that dots join to it.
fn dotted_length(tokens: &[&str]) -> usize {
    let pairs = tokens.get(1..).unwrap_or_default().chunks(2);
    1 + 2 * pairs
        .take_while(|pair| matches!(pair, [".", word] if is_word(word)))
        .count()
}

fn skip(rest: &mut &[&str], signs: &[&str]) -> bool {
    rest.first().is_some_and(|first| signs.contains(first)) && rest.split_off_first().is_some()
}

fn is_word(token: &str) -> bool {
    token.starts_with(|first: char| first.is_ascii_alphanumeric() || first == '_')
}

fn fields(rest: &mut &[&str], depth: usize) -> Option<Literal> {
    let mut fields = Vec::new();
    while rest.first().is_some_and(|first| !matches!(*first, "}" | ">")) {
        let length = if rest[0] == "[" {
            rest.iter().position(|token| *token == "]")? + 1
        } else {
            dotted_length(rest)
        };
        let name = rest.split_off(..length)?;
        let inner = if name[0] == "[" {
            &name[1..length - 1]
        } else {
            name
        };
        if !inner
            .iter()
            .all(|token| is_word(token) || matches!(*token, "." | "/"))
        {
            return None;
        }
        skip(rest, &[":"]);
        fields.push((name.concat(), literal(rest, depth + 1)?));
        skip(rest, &[",", ";"]);
    }
    // Confluent's parser makes a list of a field that is given several times.
    let fields = grouped(fields)
        .into_iter()
        .map(|(name, mut values)| match values.len() {
            1 => (name, values.remove(0)),
            _ => (
                name,
                Literal::List(values.into_iter().flat_map(Literal::into_items).collect()),
            ),
        });
    Some(Literal::Fields(fields.collect()))
}

fn literal(rest: &mut &[&str], depth: usize) -> Option<Literal> {
    if depth > NESTING_MAX {
        return None;
    }
    if skip(rest, &["{", "<"]) {
        return fields(rest, depth).filter(|_| skip(rest, &["}", ">"]));
    }
    if skip(rest, &["["]) {
        let mut items = Vec::new();
        while !skip(rest, &["]"]) {
            items.push(literal(rest, depth + 1)?);
            skip(rest, &[","]);
        }
        return Some(Literal::List(items));
    }
    let strings = rest
        .iter()
        .take_while(|token| token.starts_with(['"', '\'']))
        .count();
    if strings > 0 {
        let parts = rest
            .split_off(..strings)?
            .iter()
            .map(|token| unquoted(&token.as_bytes()[1..token.len() - 1]));
        return Some(Literal::Quoted(parts.collect::<Option<Vec<_>>>()?.concat()));
    }
    let sign = if skip(rest, &["-"]) { "-" } else { "" };
    let words = rest.split_off(..dotted_length(rest))?;
    is_word(words[0]).then(|| Literal::Word(format!("{sign}{}", words.concat())))
}

const ESCAPES: [(u8, u8); 10] = [
    (b'a', 7),
    (b'b', 8),
    (b'f', 12),
    (b'n', b'\n'),
    (b'r', b'\r'),
    (b't', b'\t'),
    (b'v', 11),
    (b'\\', b'\\'),
    (b'\'', b'\''),
    (b'"', b'"'),
];

/// The parser of files has written each byte as itself, by a letter, or in two hexadecimal digits.
fn unquoted(mut rest: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    while let Some(byte) = rest.split_off_first() {
        bytes.push(match (byte, rest.first()) {
            (b'\\', Some(b'x')) => {
                u8::from_str_radix(str::from_utf8(&rest.split_off(..3)?[1..]).ok()?, 16).ok()?
            }
            (b'\\', _) => {
                let letter = rest.split_off_first()?;
                ESCAPES.iter().find(|(own, _)| own == letter)?.1
            }
            _ => *byte,
        });
    }
    Some(bytes)
}

pub(super) fn quoted(bytes: &[u8]) -> String {
    let mut text = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match ESCAPES.iter().find(|(_, byte)| char::from(*byte) == letter) {
                Some((escape, _)) => text.extend(['\\', char::from(*escape)]),
                None if letter == '\0' => text.push_str("\\000"),
                None => text.push(letter),
            }
        }
        for byte in chunk.invalid() {
            let _ = write!(text, "\\{byte:03o}");
        }
    }
    text + "\""
}

pub(super) fn indented(text: &str) -> String {
    text.split_terminator('\n')
        .flat_map(|line| ["  ", line, "\n"])
        .collect()
}

/// Indented, one below the other, with commas between.
pub(super) fn listed(items: impl Iterator<Item = String>) -> String {
    indented(&items.collect::<Vec<_>>().join(",\n"))
}
