//! What is never shown (`console.masks`). In doubt, more is masked: a mask that is written wrongly must not show a secret.

use serde_json::Value;

/// What stands in the place of something masked.
pub const STARS: &str = "******";

/// A longer pattern is cut and ends in `*`, so that its places fit the bits of a number.
const PATTERN_BYTES: usize = 120;

/// A text in which `*` stands for any text. It is matched piece by piece, by the set of places that were reached in it,
/// so that the cost is that of reading the text once.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Pattern(Vec<u8>);

impl Pattern {
    fn new(text: impl Iterator<Item = u8>) -> Pattern {
        let mut bytes: Vec<u8> = text.collect();
        if bytes.len() > PATTERN_BYTES {
            bytes.truncate(PATTERN_BYTES);
            bytes.push(b'*');
        }
        bytes.dedup_by(|next, before| *next == b'*' && *before == b'*');
        Pattern(bytes)
    }

    /// A place, and the one behind it where a star may stand for nothing.
    fn place(&self, at: usize) -> u128 {
        if self.0.get(at) == Some(&b'*') {
            3 << at
        } else {
            1 << at
        }
    }

    fn read(&self, mut places: u128, text: impl Iterator<Item = u8>) -> u128 {
        for byte in text {
            if places == 0 {
                break;
            }
            let mut left = std::mem::take(&mut places);
            while left != 0 {
                let at = left.trailing_zeros() as usize;
                left &= left - 1;
                match self.0.get(at) {
                    Some(b'*') => places |= self.place(at),
                    Some(wanted) if *wanted == byte => places |= self.place(at + 1),
                    _ => {}
                }
            }
        }
        places
    }

    fn ends(&self, places: u128) -> bool {
        places >> self.0.len() != 0
    }

    fn matches(&self, text: &[u8]) -> bool {
        self.ends(self.read(self.place(0), text.iter().copied()))
    }
}

/// `card_number` in a schema is `cardNumber` in its JSON, and headers are written in any case.
fn folded(name: &str) -> impl Iterator<Item = u8> {
    name.bytes()
        .filter(|it| *it != b'_')
        .map(|it| it.to_ascii_lowercase())
}

/// The masks of all topics.
#[derive(Clone, Debug, Default)]
pub struct Masks(Vec<(Pattern, Pattern)>);

impl Masks {
    /// From texts `TOPIC:FIELD`. A topic alone is masked altogether; a field that begins with neither `key`, `value` nor
    /// `header` is one of the value.
    pub fn new(texts: &[String]) -> Masks {
        let texts = texts.iter().map(|it| it.trim()).filter(|it| !it.is_empty());
        let masks = texts.map(|text| {
            let (topic, field) = text.split_once(':').unwrap_or((text, "*"));
            let field = field.trim().replace('[', ".").replace(']', "").replace("..", ".");
            let field = field.trim_matches('.').to_ascii_lowercase();
            let field = match field.split('.').next().unwrap_or_default() {
                "" => "*".to_owned(),
                "headers" => field.replacen("headers", "header", 1),
                "key" | "value" | "header" => field,
                root if root.starts_with('*') || matches!(root, "key*" | "value*" | "header*") => field,
                _ => format!("value.{field}"),
            };
            (Pattern::new(topic.trim().bytes()), Pattern::new(folded(&field)))
        });
        Masks(masks.collect())
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Those that hold for any of these topics.
    pub(super) fn of<'a>(&'a self, topics: &[&str]) -> Masking<'a> {
        let holds = |pattern: &Pattern| topics.iter().any(|topic| pattern.matches(topic.as_bytes()));
        let fields = self.0.iter().filter(|(topic, _)| holds(topic));
        Masking(fields.map(|(_, field)| (field, field.place(0))).collect())
    }
}

/// The masks that may still match, somewhere on the way down into a record.
#[derive(Clone, Debug)]
pub(super) struct Masking<'a>(Vec<(&'a Pattern, u128)>);

impl<'a> Masking<'a> {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// After some more of a path.
    pub(super) fn then(&self, text: &str) -> Masking<'a> {
        let read = self
            .0
            .iter()
            .map(|(it, places)| (*it, it.read(*places, folded(text))));
        Masking(read.filter(|(_, places)| *places != 0).collect())
    }

    /// Whether what the path has come to is masked.
    pub(super) fn hides_all(&self) -> bool {
        self.0.iter().any(|(pattern, places)| pattern.ends(*places))
    }

    /// Whether it is, or any field of it might be.
    pub(super) fn hides_any(&self) -> bool {
        self.hides_all() || !self.then(".").0.is_empty()
    }

    /// Whether a text is masked: as such, or because it may be JSON in a string, with masked fields in it.
    pub(super) fn hides_text(&self, text: &[u8]) -> bool {
        self.hides_all() || (matches!(text.trim_ascii_start(), [b'{' | b'[', ..]) && self.hides_any())
    }

    /// Whether these masks, at the top of a record, hide all that the others hide.
    pub(super) fn covers(&self, others: &Masking<'_>) -> bool {
        others.0.iter().all(|(Pattern(other), _)| {
            let dots = other.iter().enumerate().filter(|(_, byte)| **byte == b'.');
            let mut paths = dots.map(|(at, _)| &other[..at]).chain([&other[..]]);
            paths.any(|path| self.0.iter().any(|(own, _)| own.matches(path)))
        })
    }

    /// Puts stars in the place of what is masked; true if there was anything. Lists may be named with an index or without.
    pub(super) fn apply(&self, value: &mut Value) -> bool {
        let is_hidden = match value {
            Value::String(text) => self.hides_text(text.as_bytes()),
            _ => self.hides_all(),
        };
        if is_hidden {
            *value = Value::from(STARS);
            return true;
        }
        let (inner, mut has_masked) = (self.then("."), false);
        match value {
            _ if inner.0.is_empty() => {}
            Value::Object(fields) => {
                for (name, field) in fields {
                    has_masked |= inner.named(name).apply(field);
                }
            }
            Value::Array(items) => {
                for (index, item) in items.iter_mut().enumerate() {
                    has_masked |= self.or(&inner.then(&index.to_string())).apply(item);
                }
            }
            _ => {}
        }
        has_masked
    }

    /// After the name of a field or header. One with dots is a path: `card.number` is masked where `card` is.
    pub(super) fn named(&self, name: &str) -> Masking<'a> {
        let mut pieces = name.split('.');
        let mut masking = self.then(pieces.next().unwrap_or_default());
        for piece in pieces {
            if masking.0.is_empty() || masking.hides_all() {
                break;
            }
            masking = masking.then(".").then(piece);
        }
        masking
    }

    fn or(&self, other: &Masking<'a>) -> Masking<'a> {
        let mut both = self.clone();
        for (pattern, places) in &other.0 {
            match both.0.iter_mut().find(|(own, _)| std::ptr::eq(*own, *pattern)) {
                Some((_, own)) => *own |= places,
                None => both.0.push((pattern, *places)),
            }
        }
        both
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn masked(mask: &str, mut value: Value) -> Value {
        Masks::new(&[mask.to_owned()])
            .of(&["pay-eu"])
            .then("value")
            .apply(&mut value);
        value
    }

    #[test]
    fn a_field_is_masked_however_it_is_spelled_or_wrapped() {
        let card = "pay-*:value.card.holder_name";
        let cases = [
            (
                card,
                json!({"card": {"holderName": 1, "b": 2}}),
                json!({"card": {"holderName": STARS, "b": 2}}),
            ),
            (
                card,
                json!({"card": [{"holder_name": 1}]}),
                json!({"card": [{"holder_name": STARS}]}),
            ),
            (
                card,
                json!({"card": " {\"holder_name\": 1}"}),
                json!({"card": STARS}),
            ),
            (
                "*:value.card",
                json!({"card.number": 1, "cards": 2}),
                json!({"card.number": STARS, "cards": 2}),
            ),
            (
                "*:value.a.*.b",
                json!({"a": [{"b": 1}]}),
                json!({"a": [{"b": STARS}]}),
            ),
            ("*:value.a[1]", json!({"a": [1, 2]}), json!({"a": [1, STARS]})),
            (
                "*:*pin",
                json!({"a": {"b": {"pin": 1}}}),
                json!({"a": {"b": {"pin": STARS}}}),
            ),
            ("*:pin", json!({"pin": 1}), json!({"pin": STARS})),
            ("pay-eu", json!({"a": 1}), json!(STARS)),
            ("pay:value", json!({"a": 1}), json!({"a": 1})),
        ];
        for (mask, value, wanted) in cases {
            assert_eq!(masked(mask, value), wanted, "{mask}");
        }
    }

    #[test]
    fn masks_cover_others_only_if_they_hide_as_much() {
        let masks = ["a:value.card.number", "b:value.card", "c:value.*.number", "d:key"].map(str::to_owned);
        let masks = Masks::new(&masks);
        let covers = |target, source| masks.of(&[target]).covers(&masks.of(&[source]));
        assert!(covers("a", "a") && covers("b", "a") && covers("c", "a") && covers("a", "open"));
        assert!(!covers("a", "b") && !covers("a", "c") && !covers("d", "a") && !covers("open", "a"));
    }
}
