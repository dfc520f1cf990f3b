//! How TLS and the mechanisms of SASL are given their settings, and how they say that one is wrong.

/// The value of a key, or of an option of the JAAS entry, where it is set.
pub type Settings<'a> = &'a dyn Fn(&str) -> Option<String>;

/// A setting that cannot be used. It holds no secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{key}: {problem}")]
pub struct SettingError {
    /// Which.
    pub key: String,
    /// What is wrong, and what would be right.
    pub problem: String,
}

/// The mistake in a key.
pub fn wrong(key: &str, problem: impl Into<String>) -> SettingError {
    SettingError {
        key: key.to_owned(),
        problem: problem.into(),
    }
}

/// A setting without the blanks around it; an empty one is none.
pub fn text(settings: Settings<'_>, key: &str) -> Option<String> {
    settings(key)
        .map(|it| it.trim().to_owned())
        .filter(|it| !it.is_empty())
}
