//! What a server logs: chosen by `GRACCHUS_LOG` at its start, and changed by clients while it runs.

use broker::{LogLevels, ROOT_LOGGER};
use parking_lot::Mutex;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

use crate::log_targets::with_crates;

/// The parts of this program that log.
pub const PARTS: [&str; 19] = [
    "broker",
    "client",
    "console",
    "controller",
    "coordinator",
    "gracchus",
    "import",
    "metadata",
    "metadata_zookeeper",
    "mirror",
    "model",
    "quorum",
    "registry",
    "replication",
    "rest",
    "storage",
    "transport",
    "web",
    "wire",
];

/// A choice of what is logged.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Choice {
    /// The level of a part; that of all others under [`ROOT_LOGGER`].
    Part(String, LevelFilter),
    /// One that goes by more than the part.
    Other(String),
}

impl Choice {
    fn of(text: &str) -> Choice {
        let level = |text: &str| text.parse::<LevelFilter>();
        match text.split_once('=') {
            _ if text.contains('[') => Choice::Other(text.to_owned()),
            Some((part, chosen)) => match level(chosen) {
                Ok(level) => Choice::Part(part.to_owned(), level),
                Err(_) => Choice::Other(text.to_owned()),
            },
            None => match level(text) {
                Ok(level) => Choice::Part(ROOT_LOGGER.to_owned(), level),
                Err(_) => Choice::Part(text.to_owned(), LevelFilter::TRACE),
            },
        }
    }

    fn directive(&self) -> String {
        match self {
            Choice::Part(part, level) if part == ROOT_LOGGER => level.to_string(),
            Choice::Part(part, level) => format!("{part}={level}"),
            Choice::Other(text) => text.clone(),
        }
    }
}

/// What is logged, as choices; the most exact one counts for each line.
#[derive(Clone, Debug)]
struct Choices(Vec<Choice>);

impl Choices {
    fn of(filter: &str) -> Choices {
        Choices(filter.split(',').map(str::trim).map(Choice::of).collect())
    }

    fn set(&mut self, part: &str, level: Option<LevelFilter>) {
        self.0
            .retain(|choice| !matches!(choice, Choice::Part(other, _) if other == part));
        self.0
            .extend(level.map(|level| Choice::Part(part.to_owned(), level)));
    }

    /// The level of a part: its own, that of the part it belongs to, or that of all others.
    fn level(&self, part: &str) -> LevelFilter {
        let of = |wanted: &str| {
            self.0.iter().find_map(|choice| match choice {
                Choice::Part(part, level) if part == wanted => Some(*level),
                _ => None,
            })
        };
        let outer = part.rsplit_once("::").map(|(outer, _)| outer);
        of(part)
            .or_else(|| outer.map(|outer| self.level(outer)))
            .or_else(|| of(ROOT_LOGGER))
            .unwrap_or(LevelFilter::OFF)
    }

    fn levels(&self) -> Vec<(String, String)> {
        let mut parts: Vec<&str> = vec![ROOT_LOGGER];
        parts.extend(PARTS);
        for choice in &self.0 {
            if let Choice::Part(part, _) = choice
                && !parts.contains(&part.as_str())
            {
                parts.push(part);
            }
        }
        let level = |part: &str| self.level(part).to_string().to_uppercase();
        parts
            .into_iter()
            .map(|part| (part.to_owned(), level(part)))
            .collect()
    }

    fn filter(&self) -> EnvFilter {
        let directives: Vec<String> = self.0.iter().map(Choice::directive).collect();
        env_filter(&directives.join(","))
    }
}

/// Whether it names a part of this program, or something within one.
fn is_part(name: &str) -> bool {
    let mut words = name.split("::");
    let is_word =
        |word: &str| !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    words.next().is_some_and(|part| PARTS.contains(&part)) && words.all(is_word)
}

/// The filter that some choices come to. ZooKeeper's library tells of each attempt at each server: that is for who debugs.
pub fn env_filter(choices: &str) -> EnvFilter {
    let choices = with_crates(choices);
    match choices
        .split(',')
        .any(|choice| matches!(choice, "debug" | "trace"))
    {
        true => EnvFilter::new(choices),
        false => EnvFilter::new(format!("zookeeper_client=off,{choices}")),
    }
}

/// How another filter takes effect.
type Reload = Box<dyn Fn(EnvFilter) + Send + Sync>;

/// The printer of the log, for the nodes of this process.
pub struct Printer {
    choices: Mutex<Choices>,
    reload: Reload,
}

impl Printer {
    /// `filter` is what holds at the start.
    pub fn new(filter: &str, reload: Reload) -> Printer {
        Printer {
            choices: Mutex::new(Choices::of(filter)),
            reload,
        }
    }
}

impl LogLevels for Printer {
    fn levels(&self) -> Vec<(String, String)> {
        self.choices.lock().levels()
    }

    fn has(&self, part: &str) -> bool {
        part == ROOT_LOGGER || is_part(part)
    }

    fn set(&self, part: &str, level: Option<&'static str>) {
        let mut choices = self.choices.lock();
        choices.set(part, level.and_then(|level| level.parse().ok()));
        (self.reload)(choices.filter());
    }
}

/// What `GRACCHUS_LOG` chooses, else what is at `level`. Of what it cannot mean the error output speaks.
pub fn log_filter(level: &str) -> String {
    let chosen = std::env::var("GRACCHUS_LOG").unwrap_or_default();
    let (meant, strange): (Vec<&str>, Vec<&str>) = chosen
        .split(',')
        .map(str::trim)
        .filter(|choice| !choice.is_empty())
        .partition(|choice| is_choice(choice));
    for choice in strange {
        eprintln!(
            "ignoring `{choice}` in GRACCHUS_LOG: expected a level (error, warn, info, debug, trace, off) \
             or a logger ({})",
            PARTS.join(", ")
        );
    }
    match meant.is_empty() {
        true => level.to_owned(),
        false => meant.join(","),
    }
}

/// Whether it is a level, or names a part of this program: any other word would choose lines that nobody writes, and by
/// that none at all.
fn is_choice(choice: &str) -> bool {
    let name = choice.split(['=', '[', ':']).next().unwrap_or_default();
    PARTS.contains(&name)
        || choice.starts_with('[')
        || !choice.contains('=') && choice.parse::<LevelFilter>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn level(choices: &Choices, part: &str) -> String {
        choices.level(part).to_string()
    }

    #[test]
    fn a_part_goes_by_the_most_exact_choice() {
        let mut choices = Choices::of("info,broker=debug,storage,client[x]=trace");
        let levels = |choices: &Choices| {
            ["root", "broker", "broker::network", "storage", "wire"].map(|part| level(choices, part))
        };
        assert_eq!(levels(&choices), ["info", "debug", "debug", "trace", "info"]);
        choices.set("broker::network", Some(LevelFilter::WARN));
        choices.set("broker", None);
        choices.set("root", Some(LevelFilter::ERROR));
        assert_eq!(levels(&choices), ["error", "error", "warn", "trace", "error"]);
        let filter = choices.filter().to_string();
        for directive in [
            "error",
            "broker::network=warn",
            "storage=trace",
            "client[x]=trace",
        ] {
            assert!(filter.contains(directive), "{filter}");
        }
        let listed = choices.levels();
        assert_eq!(listed[0], ("root".to_owned(), "ERROR".to_owned()));
        assert!(listed.contains(&("broker::network".to_owned(), "WARN".to_owned())));
    }

    #[test]
    fn only_parts_that_log_are_known() {
        let printer = Printer::new("info", Box::new(|_| {}));
        for known in ["root", "broker", "broker::replicas::syncer"] {
            assert!(printer.has(known), "{known}");
        }
        for unknown in ["", "kafka", "brokers", "broker::", "broker=debug", "broker,wire"] {
            assert!(!printer.has(unknown), "{unknown}");
        }
    }

    #[test]
    fn a_word_that_would_silence_the_log_is_no_choice() {
        for choice in [
            "info",
            "OFF",
            "broker::network=debug",
            "storage",
            "client[x]=trace",
        ] {
            assert!(is_choice(choice), "{choice}");
        }
        for typo in [
            "inof",
            "warn broker",
            "network=debug",
            "info=debug",
            "brokers",
            "=",
        ] {
            assert!(!is_choice(typo), "{typo}");
        }
    }
}
