//! Names that have no table, taken from the string literals of the code outside tests.
//!
//! A running program would not do for metrics: it shows a family only once that has a sample.

use super::Names;
use crate::tidy::Source;

/// The metrics of the node and of the libraries.
pub(super) fn metrics(sources: &[Source]) -> Names {
    let places = [
        ("node", "server/"),
        ("node", "crates/broker/src/"),
        ("client", "crates/client/src/"),
        ("streams", "crates/streams/src/"),
    ];
    let prefixes = ["gracchus_", "kafka_", "process_"];
    matching(sources, &places, |text| {
        is_joined_by('_', text) && prefixes.iter().any(|prefix| text.starts_with(prefix))
    })
}

/// The configuration keys that libraries look up by name.
pub(super) fn keys(sources: &[Source]) -> Names {
    let places = [
        ("security", "net/transport/src/"),
        ("security", "net/identity/src/"),
        ("streams", "crates/streams/src/config"),
        ("schemas", "crates/schemas/src/config"),
    ];
    matching(sources, &places, |text| is_joined_by('.', text))
}

/// The literals in the files whose paths start with `place`.
pub(super) fn under<'a>(sources: &'a [Source], place: &str) -> Vec<&'a str> {
    let files = sources.iter().filter(|source| source.path.starts_with(place));
    files.flat_map(Source::strings).collect()
}

fn matching(sources: &[Source], places: &[(&str, &str)], is_name: impl Fn(&str) -> bool) -> Names {
    let mut names = Names::new();
    for (scope, place) in places {
        let found = under(sources, place).into_iter().filter(|text| is_name(text));
        names.extend(found.map(|name| format!("{scope} {name}")));
    }
    names
}

/// Whether a text is several lower-case words with this character between them.
fn is_joined_by(separator: char, text: &str) -> bool {
    let is_word =
        |word: &str| !word.is_empty() && word.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit());
    text.starts_with(char::is_alphabetic) && text.contains(separator) && text.split(separator).all(is_word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metric_that_is_left_only_in_a_comment_or_a_test_is_gone() {
        let text = r#"
// "kafka_in_a_comment"
fn write() { quote('"'); gauge("kafka_served", "Help with \"kafka_quoted\"."); }
#[cfg(test)]
mod tests { const NAME: &str = "kafka_in_a_test"; }
"#;
        let sources = [
            Source::new("crates/broker/src/metrics/mod.rs", text),
            Source::new(
                "crates/broker/src/metrics/tests.rs",
                r#"f("kafka_in_a_test_file");"#,
            ),
        ];
        assert_eq!(Vec::from_iter(metrics(&sources)), ["node kafka_served"]);
    }
}
