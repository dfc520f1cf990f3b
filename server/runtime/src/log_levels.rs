//! What of this process is logged, part by part, and how clients change that while it runs (KIP-412). Another start begins
//! anew.
//!
//! Who prints the log knows how; nodes in one process share it.

use std::sync::OnceLock;

/// The part that all others go by.
pub const ROOT: &str = "root";

/// From the fewest lines to the most. `FATAL` of Apache Kafka is an error here.
const LEVELS: [&str; 5] = ["ERROR", "WARN", "INFO", "DEBUG", "TRACE"];

/// Who prints the log.
pub trait LogLevels: Send + Sync {
    /// Each part with its level, in capitals; [`ROOT`] among them.
    fn levels(&self) -> Vec<(String, String)>;

    /// Whether there is such a part; more than are listed may be known.
    fn has(&self, part: &str) -> bool;

    /// Gives a part another level, or with `None` that of all others.
    fn set(&self, part: &str, level: Option<&'static str>);
}

static PRINTER: OnceLock<Box<dyn LogLevels>> = OnceLock::new();

/// Lets clients of this process's nodes see and change what is logged. The first one stays.
pub fn install_log_levels(printer: Box<dyn LogLevels>) {
    let _ = PRINTER.set(printer);
}

/// Why a level does not change.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LevelError {
    #[error("Logger {0} does not exist!")]
    Unknown(String),
    #[error("Cannot set the log level of {part} to {level} as it is not a supported log level. Valid log levels are {}", LEVELS.join(", "))]
    Level { part: String, level: String },
    #[error("Removing the log level of the root logger is not allowed")]
    Root,
}

/// All parts with their levels.
pub fn levels() -> Vec<(String, String)> {
    PRINTER.get().map(|printer| printer.levels()).unwrap_or_default()
}

/// Checks a change of levels; `None` takes a part's own level away.
pub fn check(part: &str, level: Option<&str>) -> Result<(), LevelError> {
    if level.is_none() && part == ROOT {
        return Err(LevelError::Root);
    }
    if !PRINTER.get().is_some_and(|printer| printer.has(part)) {
        return Err(LevelError::Unknown(part.to_owned()));
    }
    let wrong = level.filter(|level| named(level).is_none());
    wrong.map_or(Ok(()), |level| {
        Err(LevelError::Level {
            part: part.to_owned(),
            level: level.to_owned(),
        })
    })
}

/// Carries out a change that was checked.
pub fn set(part: &str, level: Option<&str>) {
    if let Some(printer) = PRINTER.get() {
        printer.set(part, level.and_then(named));
        // Told at any level but the lowest: who looks for missing lines finds where they ended.
        tracing::error!(
            "log level of {part} changed to {}",
            level.unwrap_or("the root logger's level")
        );
    }
}

fn named(level: &str) -> Option<&'static str> {
    let level = if level == "FATAL" { "ERROR" } else { level };
    LEVELS.into_iter().find(|known| *known == level)
}
