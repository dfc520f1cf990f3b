//! The names of subjects: `orders-value` in the default context, `:.test:orders-value` in another.
//!
//! A name without its last part (`:.test:`, or the empty one) stands for its whole context.

use crate::fault::Fault;

/// The context of names that name none.
pub(crate) const DEFAULT_CONTEXT: &str = ".";
/// Holds the settings that all contexts fall back on, and no subjects.
pub(crate) const ALL_CONTEXTS: &str = ":.__GLOBAL:";
const LENGTH_MAX: usize = 1024;

/// The context and the name within it.
pub(crate) fn split(subject: &str) -> (&str, &str) {
    match subject.strip_prefix(':').filter(|rest| rest.starts_with('.')) {
        Some(rest) => rest.split_once(':').unwrap_or((rest, "")),
        None => (DEFAULT_CONTEXT, subject),
    }
}

pub(crate) fn context(subject: &str) -> &str {
    split(subject).0
}

pub(crate) fn join(context: &str, name: &str) -> String {
    // Without its context, such a name would be taken for one of another.
    match context == DEFAULT_CONTEXT && !name.starts_with(":.") {
        true => name.to_owned(),
        false => format!(":{context}:{name}"),
    }
}

/// The one spelling of a name.
pub(crate) fn normal(subject: &str) -> String {
    let (context, name) = split(subject);
    join(context, name)
}

/// What a name means where `context` is understood.
pub(crate) fn within(context: &str, subject: &str) -> String {
    match subject.starts_with(":.") {
        true => normal(subject),
        false => join(context, subject),
    }
}

/// Whether a subject is `scope`, or in the context that `scope` stands for.
pub(crate) fn is_in(scope: &str, subject: &str) -> bool {
    scope == subject || scope == ALL_CONTEXTS || split(scope) == (context(subject), "")
}

/// Whether `subjectPrefix` means a subject; `:*:` stands for any context.
pub(crate) fn has_prefix(subject: &str, prefix: &str) -> bool {
    let (context, name) = split(subject);
    let (wanted, beginning) = prefix
        .strip_prefix(":*:")
        .map_or(split(prefix), |rest| (context, rest));
    context == wanted && name.starts_with(beginning)
}

/// The topic whose keys or values a subject describes.
pub(crate) fn topic(subject: &str) -> Option<&str> {
    let name = split(subject).1;
    let topic = name
        .strip_suffix("-key")
        .or_else(|| name.strip_suffix("-value"))?;
    model::validate_topic_name(topic).is_ok().then_some(topic)
}

/// Refuses what cannot have settings.
pub(crate) fn check_scope(subject: &str) -> Result<(), Fault> {
    let is_reserved = matches!(split(subject).1, "__GLOBAL" | "__EMPTY") || subject.starts_with(":*:");
    match is_reserved || subject.len() > LENGTH_MAX || subject.contains(char::is_control) {
        true => Err(Fault::invalid_subject(subject)),
        false => Ok(()),
    }
}

/// Refuses what cannot have versions.
pub(crate) fn check(subject: &str) -> Result<(), Fault> {
    match split(subject).1.is_empty() || subject.starts_with(ALL_CONTEXTS) {
        true => Err(Fault::invalid_subject(subject)),
        false => check_scope(subject),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_one_spelling_and_keeps_its_context() {
        for (given, spelled) in [
            (":.:a", "a"),
            (":.c", ":.c:"),
            (":.c:a:b", ":.c:a:b"),
            (":.:", ""),
        ] {
            assert_eq!(normal(given), spelled);
        }
        assert_eq!(context(&normal(":.::.c:a")), ".");
        assert_eq!(within(".c", "a"), ":.c:a");
        assert_eq!(within(".c", ":.:a"), "a");
        assert_eq!(topic(":.c:a-value-key"), Some("a-value"));
        assert_eq!(topic("a b-key"), None);
    }
}
