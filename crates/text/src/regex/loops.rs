//! Works around `fancy-regex` 0.22, which does not backtrack into a repeated group if nothing in it can start the next element.
//! `(?:a|ab)?c` then misses `abc`.

/// Matches only the empty string, and has no first character for the engine to compare.
const SEPARATOR: &str = "a{0}";

/// An equivalent of a pattern in the syntax of `fancy-regex`, whose repeated groups that engine backtracks into.
pub fn with_backtracking_groups(pattern: &str) -> String {
    let (mut output, mut rest, mut open_classes) = (String::new(), pattern, 0_usize);
    while let Some(first) = rest.chars().next() {
        let after = &rest[first.len_utf8()..];
        let more = match first {
            '\\' => after.chars().next().map_or(0, char::len_utf8),
            '[' => {
                open_classes += 1;
                // A bracket at the start of a class is a literal.
                ["]", "^]"]
                    .into_iter()
                    .find(|it| after.starts_with(it))
                    .map_or(0, str::len)
            }
            ']' => {
                open_classes = open_classes.saturating_sub(1);
                0
            }
            ')' if open_classes == 0 => after.len() - skip_quantifiers(after).len(),
            _ => 0,
        };
        let taken;
        (taken, rest) = rest.split_at(first.len_utf8() + more);
        output += taken;
        if first == ')' && more > 0 && !rest.is_empty() {
            output += SEPARATOR;
        }
    }
    output
}

fn skip_quantifiers(mut text: &str) -> &str {
    loop {
        text = text.trim_start_matches(['?', '*', '+']);
        let counts = text
            .strip_prefix('{')
            .map(|it| it.trim_start_matches(|it: char| it.is_ascii_digit() || it == ','));
        match counts.and_then(|it| it.strip_prefix('}')) {
            Some(rest) => text = rest,
            None => return text,
        }
    }
}
