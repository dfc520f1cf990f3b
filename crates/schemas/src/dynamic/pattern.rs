//! The most work that a regular expression may have with a text. Matching cannot be stopped, and it takes the length of
//! the text times the states of the expression; where that looks around, it does so again from each place.

use std::str::Chars;

/// More do not fit into what a pattern is given.
const STATES_MAX: usize = 50_000;
/// So many states are tried in about the time of a validator's step.
const STATES_A_STEP: usize = 32;

#[derive(Default)]
struct Group {
    states: usize,
    /// Those of what a count would repeat.
    last: usize,
    /// How many lookarounds it is, or is in, that may be tried from many places.
    looks: u32,
    /// What comes next in it may be tried from many places.
    is_loose: bool,
    is_look: bool,
}

/// In the steps of a validator.
pub(super) fn steps(pattern: &str, text_bytes: usize) -> usize {
    let (states, looks) = measure(pattern).unwrap_or((STATES_MAX, 1));
    let visits = (text_bytes + 1).saturating_pow(1 + looks);
    1 + pattern.len() / 16 + text_bytes / 2 + visits.saturating_mul(states) / STATES_A_STEP
}

/// Its states, and how deep its repeated lookarounds nest. `None` where its dialects differ in what a bracket is.
fn measure(pattern: &str) -> Option<(usize, u32)> {
    let (mut rest, mut outer, mut looks) = (pattern.chars(), Vec::new(), 0);
    let mut group = Group {
        is_loose: !pattern.starts_with('^'),
        ..Group::default()
    };
    while let Some(letter) = rest.next() {
        let mut states = 1;
        match letter {
            '\\' if matches!(rest.next()?, '1'..='9' | 'k' | 'g') => looks = looks.max(group.looks + 1),
            '[' => skip_class(&mut rest)?,
            '(' => {
                let inner = open(rest.as_str(), &group, outer.len())?;
                looks = looks.max(inner.looks);
                outer.push(std::mem::replace(&mut group, inner));
                rest = rest.as_str().trim_start_matches('?').chars();
                continue;
            }
            ')' => {
                let inner = std::mem::replace(&mut group, outer.pop()?);
                group.is_loose |= inner.is_loose && !inner.is_look;
                states += inner.states;
            }
            '{' | '*' | '+' | '?' | '|' => {
                let times = if letter == '{' { count(&mut rest) } else { 1 };
                group.is_loose = true;
                group.states -= group.last;
                states = group.last.saturating_mul(times).saturating_add(1);
            }
            _ => {}
        }
        group.last = states.min(STATES_MAX);
        group.states += group.last;
    }
    outer.is_empty().then_some((group.states.min(STATES_MAX), looks))
}

/// The group that begins before `rest`.
fn open(rest: &str, within: &Group, depth: usize) -> Option<Group> {
    let is_look = ["?=", "?!", "?<=", "?<!"].iter().any(|it| rest.starts_with(it));
    let is_plain = !rest.starts_with('?') || ["?:", "?<", "?P<"].iter().any(|it| rest.starts_with(it));
    (is_look || is_plain).then(|| Group {
        looks: within.looks + u32::from(is_look && (within.is_loose || depth > 0)),
        is_look,
        ..Group::default()
    })
}

fn skip_class(rest: &mut Chars<'_>) -> Option<()> {
    if rest.as_str().trim_start_matches('^').starts_with(']') {
        return None;
    }
    loop {
        match rest.next()? {
            '\\' => drop(rest.next()),
            '[' => return None,
            ']' => return Some(()),
            _ => {}
        }
    }
}

/// The larger number of `{2,7}`, behind its first sign.
fn count(rest: &mut Chars<'_>) -> usize {
    let text = rest.as_str();
    let after = text.trim_start_matches(|it: char| it.is_ascii_digit() || matches!(it, ',' | ' '));
    let numbers = text[..text.len() - after.len()].split(',');
    *rest = after.strip_prefix('}').unwrap_or(after).chars();
    numbers
        .filter_map(|it| it.trim().parse().ok())
        .fold(1, usize::max)
}
