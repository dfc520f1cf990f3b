//! Reading keys through the table, so that a name, a default or a range cannot be made up where a key is used.
//!
//! A reader goes on when something is wrong: it notes that, gives the default, and whoever reads goes on as well, so that
//! all mistakes of a configuration are told at one time.

use std::cell::RefCell;

use model::config::{ConfigError, Value, broker_key};

use super::given::Properties;
use super::listeners::invalid;

/// The most threads of one kind: beyond that they only take memory, and a slip of the finger would take all of it.
pub(super) const THREADS_MAX: usize = 1024;

/// Everything that is wrong with a configuration; at least one thing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.lines().join("\n"))]
pub struct ConfigErrors(Vec<ConfigError>);

impl ConfigErrors {
    /// These, each once.
    pub fn of(all: Vec<ConfigError>) -> ConfigErrors {
        let mistakes = Mistakes::default();
        all.into_iter().for_each(|mistake| mistakes.add(mistake));
        ConfigErrors(mistakes.0.into_inner())
    }

    /// One after the other.
    pub fn iter(&self) -> impl Iterator<Item = &ConfigError> {
        self.0.iter()
    }

    fn lines(&self) -> Vec<String> {
        self.0.iter().map(ToString::to_string).collect()
    }
}

/// What was found to be wrong so far.
#[derive(Debug, Default)]
pub(super) struct Mistakes(RefCell<Vec<ConfigError>>);

impl Mistakes {
    pub(super) fn add(&self, mistake: ConfigError) {
        let mut all = self.0.borrow_mut();
        if !all.contains(&mistake) {
            all.push(mistake);
        }
    }

    /// What was read when nothing was wrong.
    pub(super) fn or<T>(self, read: T) -> Result<T, ConfigErrors> {
        match self.0.into_inner() {
            none if none.is_empty() => Ok(read),
            all => Err(ConfigErrors(all)),
        }
    }

    /// Replaces each mistake, or drops it.
    pub(super) fn filter_map(self, change: impl FnMut(ConfigError) -> Option<ConfigError>) -> Mistakes {
        Mistakes(RefCell::new(
            self.0.into_inner().into_iter().filter_map(change).collect(),
        ))
    }
}

/// Reads the keys of a node.
#[derive(Clone, Copy)]
pub(super) struct Reader<'a> {
    pub(super) properties: &'a Properties,
    pub(super) mistakes: &'a Mistakes,
}

impl Reader<'_> {
    /// Notes every text that is not a value of its key, also where nothing acts on the key yet: it would not be what
    /// somebody meant.
    pub(super) fn check_every_value(&self) {
        for (name, text) in self.properties {
            if let Some(Err(mistake)) = broker_key(name).map(|key| key.parse(text)) {
                self.mistakes.add(mistake);
            }
        }
    }

    /// The value that was given, else the default. A text that is no value was noted already, and counts as not given.
    pub(super) fn value(&self, name: &str) -> Option<Value> {
        let key = broker_key(name).expect("a key read here is in the table");
        debug_assert!(key.is_honoured(), "{name} is read, so its doc says what it does");
        let given = self.properties.get(name).and_then(|text| key.parse(text).ok());
        given.or_else(|| key.parse(key.default?).ok())
    }

    pub(super) fn wrong(&self, key: &str, value: &str, expected: impl Into<String>) {
        self.mistakes.add(invalid(key, value, expected));
    }

    /// Notes that a key must be set; unless it is, and wrong.
    pub(super) fn missing(&self, name: &'static str, expected: impl Into<String>) {
        let key = broker_key(name);
        let is_noted = self
            .properties
            .get(name)
            .is_some_and(|text| key.is_some_and(|key| key.parse(text).is_err()));
        if !is_noted {
            let expected = expected.into();
            self.mistakes.add(ConfigError::Missing { key: name, expected });
        }
    }

    pub(super) fn integer(&self, name: &str) -> Option<i64> {
        match self.value(name) {
            Some(Value::Integer(number)) => Some(number),
            _ => None,
        }
    }

    /// A number that has a default.
    pub(super) fn number<T: TryFrom<i64> + Default>(&self, name: &'static str) -> T {
        let number = self.integer(name).expect("a number read here has a default");
        T::try_from(number).unwrap_or_else(|_| {
            self.wrong(name, &number.to_string(), "it must not be negative");
            T::default()
        })
    }

    /// A time for which Apache Kafka takes any number, and a negative one means nothing.
    pub(super) fn time(&self, name: &'static str) -> i64 {
        let time: u32 = self.number(name);
        time.into()
    }

    pub(super) fn threads(&self, name: &'static str) -> usize {
        let number: usize = self.number(name);
        if number > THREADS_MAX {
            let what = format!("it must be at most {THREADS_MAX}");
            self.wrong(name, &number.to_string(), what);
        }
        number
    }

    /// A size for which a negative number means that there is none.
    pub(super) fn size(&self, name: &str) -> Option<usize> {
        self.integer(name).and_then(|number| usize::try_from(number).ok())
    }

    /// A size whose default is not acted on.
    pub(super) fn size_if_given(&self, name: &str) -> Option<usize> {
        self.properties.get(name).and_then(|_| self.size(name))
    }

    /// A number with a fraction that has a default.
    pub(super) fn fraction(&self, name: &str) -> f64 {
        match self.value(name) {
            Some(Value::Double(number)) => number,
            _ => 0.0,
        }
    }

    pub(super) fn flag(&self, name: &str) -> bool {
        self.value(name) == Some(Value::Boolean(true))
    }

    pub(super) fn text(&self, name: &str) -> Option<String> {
        match self.value(name) {
            Some(Value::Text(text)) if !text.is_empty() => Some(text),
            _ => None,
        }
    }

    pub(super) fn list(&self, name: &str) -> Option<Vec<String>> {
        match self.value(name) {
            Some(Value::List(items)) if !items.is_empty() => Some(items),
            _ => None,
        }
    }
}
