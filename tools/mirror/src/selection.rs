//! What is copied: topics and groups by their names, and whether ACLs are.

use std::collections::BTreeSet;
use std::time::Duration;

use regex::Regex;

use crate::MirrorError;

/// What a mirror copies. The default is everything but the brokers' own topics.
#[derive(Clone, Debug)]
pub struct Selection {
    /// The topics. One whose name begins with `__` has to be named; the brokers' own are never copied.
    pub topics: Names,
    /// The groups whose offsets in those topics are copied.
    pub groups: Names,
    /// Whether rules of access are copied.
    pub copies_acls: bool,
    /// The copies of each new partition; else as many as the source has, and the target has brokers.
    pub replication_factor: Option<i16>,
    /// How often the source is looked at for new topics, settings, group offsets and rules; and how long it has to stand still
    /// before copies are promoted.
    pub interval: Duration,
}

impl Default for Selection {
    fn default() -> Selection {
        Selection {
            topics: Names::all(),
            groups: Names::all(),
            copies_acls: true,
            replication_factor: None,
            interval: Duration::from_secs(5),
        }
    }
}

impl Selection {
    pub(crate) fn has_topic(&self, name: &str) -> bool {
        self.topics.has(name) && (!name.starts_with("__") || self.topics.named.contains(name))
    }
}

/// A set of names: those that are named or included, without those that are excluded.
#[derive(Clone, Debug)]
pub struct Names {
    is_open: bool,
    pub(crate) named: BTreeSet<String>,
    included: Vec<Regex>,
    excluded: Vec<Regex>,
}

impl Names {
    /// Every name.
    pub fn all() -> Names {
        Names {
            is_open: true,
            ..Names::none()
        }
    }

    /// No name.
    pub fn none() -> Names {
        Names::of(&[])
    }

    /// These names.
    pub fn of(names: &[String]) -> Names {
        Names {
            is_open: false,
            named: names.iter().cloned().collect(),
            included: Vec::new(),
            excluded: Vec::new(),
        }
    }

    /// These, and the names that an expression matches as a whole.
    pub fn including(mut self, pattern: &str) -> Result<Names, MirrorError> {
        self.included.push(whole(pattern)?);
        Ok(self)
    }

    /// These without the names that an expression matches as a whole.
    pub fn excluding(mut self, pattern: &str) -> Result<Names, MirrorError> {
        self.excluded.push(whole(pattern)?);
        Ok(self)
    }

    /// Whether a name is among them.
    pub fn has(&self, name: &str) -> bool {
        let matches = |patterns: &[Regex]| patterns.iter().any(|pattern| pattern.is_match(name));
        (self.is_open || self.named.contains(name) || matches(&self.included)) && !matches(&self.excluded)
    }

    /// Whether no name can be among them.
    pub(crate) fn is_none(&self) -> bool {
        !self.is_open && self.named.is_empty() && self.included.is_empty()
    }

    /// Whether all are that are not excluded.
    pub(crate) fn is_open(&self) -> bool {
        self.is_open
    }
}

fn whole(pattern: &str) -> Result<Regex, MirrorError> {
    // By itself first: `a)(b` is none, though it would be one in brackets.
    Regex::new(pattern)
        .and_then(|_| Regex::new(&format!("^(?:{pattern})$")))
        .map_err(|error| MirrorError::Refused(format!("invalid regular expression `{pattern}`: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expression_matches_whole_names_and_an_exclusion_wins() {
        let names = Names::of(&["one".to_owned(), "__own".to_owned()]);
        let selection = Selection {
            topics: names.including("a|b.*|_.*").unwrap().excluding("bad").unwrap(),
            ..Selection::default()
        };
        let asked = ["one", "a", "ab", "bee", "bad", "_schemas", "__other", "__own"];
        let had: Vec<_> = asked.into_iter().filter(|it| selection.has_topic(it)).collect();
        assert_eq!(had, ["one", "a", "bee", "_schemas", "__own"]);
        assert!(Names::all().including("a)(b").is_err());
    }
}
