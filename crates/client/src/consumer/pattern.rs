//! The patterns that a consumer itself matches topic names against.

/// A pattern for whole names.
#[derive(Clone, Debug)]
pub(super) enum TopicPattern {
    Rust(regex::Regex),
    Java(text::regex::Pattern),
}

impl TopicPattern {
    pub(super) fn is_match(&self, topic: &str) -> bool {
        match self {
            TopicPattern::Rust(pattern) => pattern.is_match(topic),
            TopicPattern::Java(pattern) => pattern.matches(topic).unwrap_or_else(|error| {
                tracing::warn!("not subscribing to topic {topic}: matching the pattern failed: {error}");
                false
            }),
        }
    }
}
