//! The words of a `.proto` text, and what they must keep to before a parser that recurses and copies sees them.

use std::borrow::Cow;

use crate::dynamic::NAME_BYTES_MAX;

pub(super) const NESTING_MAX: usize = 32;
const TOKENS_MAX: usize = 200_000;

/// Splits `.proto` text into identifiers, numbers, string literals and punctuation, without comments. Dots
/// are part of identifiers.
pub fn proto_tokens(text: &str) -> Result<Vec<&str>, String> {
    let (mut tokens, mut rest) = (Vec::new(), text.trim_start_matches('\u{feff}').trim_start());
    let line_end = if rest.trim_end().contains('\n') {
        '\n'
    } else {
        '\r'
    };
    while let Some(first) = rest.chars().next() {
        let is_word = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '_' | '.');
        let (length, is_token) = match first {
            _ if first == '#' || rest.starts_with("//") => (rest.find(line_end).unwrap_or(rest.len()), false),
            _ if rest.starts_with("/*") => (rest[2..].find("*/").ok_or("unterminated comment")? + 4, false),
            '"' | '\'' => (quoted(rest.as_bytes()).ok_or("unterminated string")?, true),
            _ if is_word(first) => (rest.find(|letter| !is_word(letter)).unwrap_or(rest.len()), true),
            _ => (first.len_utf8(), true),
        };
        tokens.extend(is_token.then_some(&rest[..length]));
        if tokens.len() > TOKENS_MAX {
            return Err(format!("a file exceeds the limit of {TOKENS_MAX} tokens"));
        }
        rest = rest[length..].trim_start();
    }
    Ok(tokens)
}

fn quoted(bytes: &[u8]) -> Option<usize> {
    let mut is_escaped = false;
    for (index, byte) in bytes.iter().enumerate().skip(1) {
        match byte {
            b'\n' => return None,
            0 if is_escaped => return None,
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            _ if *byte == bytes[0] => return Some(index + 1),
            _ => {}
        }
    }
    None
}

/// The text with its comments blanked, so that the parser cannot take for code what was taken for a comment here. A list as
/// the value of an option, which only Confluent's parser knows, is passed through as `{= [..]}`.
fn blanked(text: &str) -> Result<String, String> {
    let (mut blanked, mut end, mut last, mut lists) = (String::with_capacity(text.len()), 0, "", 0);
    let tokens = proto_tokens(text)?;
    for (index, &token) in tokens.iter().enumerate() {
        let start = token.as_ptr().addr() - text.as_ptr().addr();
        blanked.extend(
            text[end..start]
                .bytes()
                .map(|byte| if byte == b'\n' { '\n' } else { ' ' }),
        );
        let (written, open) = match (token, lists) {
            ("[", 0) if last == "=" => ("{=[", 1),
            ("]", 1) => ("]}", 0),
            ("[", 1..) => (token, lists + 1),
            ("]", 2..) => (token, lists - 1),
            _ => (token, lists),
        };
        blanked.push_str(&parsable(
            written,
            &tokens[..index],
            tokens.get(index + 1).copied(),
        ));
        (end, last, lists) = (start + token.len(), token, open);
    }
    Ok(blanked)
}

/// A value as Confluent's registry stores it, in a spelling that the parser accepts.
fn parsable<'a>(token: &'a str, before: &[&str], next: Option<&str>) -> Cow<'a, str> {
    let is_name = |word: &str| word.starts_with(|first: char| first.is_ascii_alphabetic());
    let is_whole = !token.starts_with('0') && token.bytes().all(|byte| byte.is_ascii_digit());
    match before {
        _ if token.starts_with(['"', '\'']) => token.replace('\0', "\\000").into(),
        // The parser expects options only after a range.
        [.., "extensions" | ","] if is_whole && next == Some("[") => format!("{token} to {token}").into(),
        // Confluent prints the default of bytes without quotes.
        [.., "bytes", _, "=", _, "[", "default", "="] if token == "]" => "\"\"]".into(),
        [.., "bytes", _, "=", _, "[", "default", "="] if is_name(token) || is_whole => {
            format!("\"{token}\"").into()
        }
        // Its normal form of a large double has neither an exponent nor a point.
        [.., "-"] if is_whole && format!("-{token}").parse::<i64>().is_err() => format!("{token}.0").into(),
        _ if is_whole && token.parse::<u64>().is_err() => format!("{token}.0").into(),
        [.., "default", "="] | [.., "default", "=", "-"] => token.into(),
        // `Kind.ONE` and `-inf` are passed through as lists are.
        [.., "="] if is_name(token) && token.contains('.') => format!("{{={token}}}").into(),
        [.., "="] if token == "-" && next.is_some_and(is_name) => "{=-".into(),
        [.., "=", "-"] if is_name(token) => format!("{token}}}").into(),
        _ => token.into(),
    }
}

/// The text as the parser may be given it, line for line.
pub(super) fn screened(text: &str) -> Result<String, String> {
    let blanked = blanked(text)?;
    let tokens = proto_tokens(&blanked)?;
    let (mut depth, mut copied) = (0_usize, 0_usize);
    for (index, token) in tokens.iter().enumerate() {
        match *token {
            "{" => depth += 1,
            "}" => depth = depth.saturating_sub(1),
            "extensions" => copied = copied.saturating_add(copied_options(&tokens[index + 1..])),
            // The parser copies this name for each field.
            _ if token.split('.').next() == Some("extend") => {
                let is_word = |word: &&&str| {
                    word.starts_with(|first: char| first.is_alphabetic() || "._".contains(first))
                };
                let name = tokens[index..].iter().take_while(is_word).map(|word| word.len());
                if name.sum::<usize>() > NAME_BYTES_MAX {
                    return Err(format!("a name is longer than {NAME_BYTES_MAX} bytes"));
                }
            }
            _ => {}
        }
        if depth > NESTING_MAX {
            return Err(format!("the schema nests deeper than {NESTING_MAX}"));
        }
        if copied > 1 << 20 {
            return Err("too many extension ranges share their options".to_owned());
        }
    }
    Ok(blanked)
}

/// About the bytes that the parser copies after `extensions`: the options for each further range.
fn copied_options(tokens: &[&str]) -> usize {
    let is_range =
        |token: &&&str| matches!(**token, "," | "to" | "max" | "-") || token.as_bytes()[0].is_ascii_digit();
    let (ranges, rest) = tokens.split_at(tokens.iter().take_while(is_range).count());
    let further = ranges.iter().filter(|token| **token == ",").count();
    if further == 0 || rest.first() != Some(&"[") {
        return 0;
    }
    let mut depth = 0;
    let options = rest.iter().take_while(|token| {
        depth += i32::from(**token == "{") - i32::from(**token == "}");
        depth > 0 || **token != ";"
    });
    further.saturating_mul(options.map(|token| 100 + 30 * token.len()).sum())
}
