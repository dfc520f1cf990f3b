//! What the rules for the names in certificates and those for principals of Kerberos have in common: Java's patterns and
//! replacements, and the flag behind them. Their grammars differ, and nothing is matched here.

/// What the flag at the end of a rule does to a name; `None` for what is no flag.
pub fn case(flag: &str) -> Option<fn(&str) -> String> {
    match flag {
        "" => Some(str::to_owned),
        "L" => Some(str::to_lowercase),
        "U" => Some(str::to_uppercase),
        _ => None,
    }
}

/// A pattern of Java or RE2/J in the words of the crate `regex`, which has no `\Q` and `\E`, takes the dash of `[\w-.]` for a
/// range, and `\<` and `\>` for the ends of a word. It covers these cases alone; `gracchus-text` translates the whole syntax.
pub fn pattern(mut rest: &str) -> String {
    let mut text = String::new();
    while let Some((before, after)) = rest.split_once('\\') {
        text += before;
        let mut letters = after.chars();
        let escaped = letters.next();
        rest = letters.as_str();
        match escaped {
            Some('Q') => {
                let quoted;
                (quoted, rest) = rest.split_once(r"\E").unwrap_or((rest, ""));
                quoted.chars().for_each(|letter| push_plain(&mut text, letter));
            }
            Some(sign @ ('<' | '>')) => text.push(sign),
            Some(class @ ('d' | 'D' | 's' | 'S' | 'w' | 'W')) if rest.starts_with('-') => {
                text.extend(['\\', class, '\\']);
            }
            other => {
                text.push('\\');
                text.extend(other);
            }
        }
    }
    text + rest
}

/// Adds a letter that is to stand for itself.
fn push_plain(pattern: &mut String, letter: char) {
    if r"\.+*?()|[]{}^$#&-~".contains(letter) {
        pattern.push('\\');
    }
    pattern.push(letter);
}

/// A replacement in the words of the crate `regex`, where `$1x` would name a group `1x`.
pub struct Replacement {
    /// A `$` that names no group stands for itself in it.
    pub text: String,
    /// Whether there was no such `$`, and no `\` at the end.
    pub is_sound: bool,
}

impl Replacement {
    /// Of Java's: `$1`, `${name}`, and `\` before what stands for itself. `groups` has the names of all groups by their numbers.
    pub fn of_java(java: &str, groups: &[Option<&str>]) -> Replacement {
        let (mut text, mut is_sound, mut letters) = (String::new(), true, java.chars());
        while let Some(letter) = letters.next() {
            if letter == '$'
                && let Some((number, rest)) = group(letters.as_str(), groups)
            {
                text += &format!("${{{number}}}");
                letters = rest.chars();
                continue;
            }
            let plain = if letter == '\\' {
                letters.next()
            } else {
                Some(letter)
            };
            is_sound &= letter != '$' && plain.is_some();
            match plain {
                Some('$') => text += "$$",
                other => text.extend(other),
            }
        }
        Replacement { text, is_sound }
    }
}

/// The group that a text begins with, and what follows. As many digits count as name a group.
fn group<'t>(text: &'t str, groups: &[Option<&str>]) -> Option<(usize, &'t str)> {
    if let Some((name, rest)) = text.strip_prefix('{').and_then(|rest| rest.split_once('}')) {
        return Some((groups.iter().position(|it| *it == Some(name))?, rest));
    }
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    (1..=digits).rev().find_map(|length| {
        let number: usize = text[..length].parse().ok()?;
        (number < groups.len()).then(|| (number, &text[length..]))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_means_what_it_does_in_java() {
        for (java, text) in [
            (r"[\w-.][\d-]\s-", r"[\w\-.][\d\-]\s\-"),
            (r"[\\w-z]\.-\w", r"[\\w-z]\.-\w"),
            (r"\<a\>", "<a>"),
            (r"\Qa.\w-<\E.\Q(", r"a\.\\w\-<.\("),
            (r"\ü\", r"\ü\"),
        ] {
            assert_eq!(pattern(java), text, "{java}");
        }
    }

    #[test]
    fn a_replacement_names_only_groups_that_there_are() {
        for (java, text, is_sound) in [
            ("$1x$10", "${1}x${1}0", true),
            (r"${user}\$1\\", r"${1}$$1\", true),
            ("$2", "$$2", false),
            ("${other}", "$${other}", false),
            (r"a\", "a", false),
        ] {
            let made = Replacement::of_java(java, &[None, Some("user")]);
            assert_eq!((made.text.as_str(), made.is_sound), (text, is_sound), "{java}");
        }
    }
}
