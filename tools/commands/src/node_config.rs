//! Reads a node's configuration from its file, the environment and the command line, for every command that needs it.

use std::ffi::OsString;
use std::path::Path;

use broker::config::{Given, NodeConfig, Origin, Review, UnknownKey, read_file};
use broker::format::FormatError;
use gracchus_terminal::failure::Usage;
use storage::MetaProperties;

/// Log filters and alerts know these warnings as the server's.
const LOGGER: &str = "gracchus_commands::server";

/// Reads a configuration. Overrides take precedence over `KAFKA_` environment variables, and those over the file.
pub(crate) fn given(file: &Path, overrides: &[(String, String)]) -> anyhow::Result<Given> {
    let mut given = Given::in_file(file)?;
    given.add_variables(variables());
    given.add_overrides(overrides.iter().cloned());
    Ok(given)
}

/// Like [`given`], but without a file it reads the environment as the container images do.
pub(crate) fn file_or_environment(
    file: Option<&Path>,
    overrides: &[(String, String)],
) -> anyhow::Result<Given> {
    match file {
        Some(file) => given(file, overrides),
        None => Ok(Given::in_container(variables(), overrides)?),
    }
}

/// The name of a configuration's source in messages.
pub(crate) fn source_name(file: Option<&Path>) -> String {
    file.map_or_else(|| "the environment".to_owned(), |file| file.display().to_string())
}

/// A value that is not UTF-8 is read as ISO 8859-1, as Kafka would: dropping it might drop a security setting.
pub(crate) fn variables() -> impl Iterator<Item = (String, String)> {
    let latin1 = |value: OsString| value.into_encoded_bytes().into_iter().map(char::from).collect();
    std::env::vars_os().filter_map(move |(key, value)| {
        Some((
            key.into_string().ok()?,
            value.into_string().unwrap_or_else(latin1),
        ))
    })
}

/// Like [`node_config`], for a tool that does not start the node and so needs no credentials.
pub(crate) fn storage_config(path: &Path) -> anyhow::Result<NodeConfig> {
    let given = given(path, &[])?;
    node_of(Some(path), &given).or_else(|error| given.node_for_storage().ok_or(error))
}

/// Reads and validates a configuration, and logs the keys that have no effect.
pub(crate) fn node_config(path: &Path, overrides: &[(String, String)]) -> anyhow::Result<NodeConfig> {
    node_of(Some(path), &given(path, overrides)?)
}

/// Validates a configuration, and reports each error with its location.
pub(crate) fn described(given: &Given) -> Result<NodeConfig, Usage> {
    given.review().config.map_err(|mistakes| {
        let lines: Vec<_> = mistakes.iter().map(|mistake| given.located(mistake)).collect();
        Usage(lines.join("\n  "))
    })
}

pub(crate) fn node_of(path: Option<&Path>, given: &Given) -> anyhow::Result<NodeConfig> {
    // Without a file the node may be formatted next, which must not happen if it cannot start.
    let review = if path.is_some() {
        given.review()
    } else {
        given.review().with_stores()
    };
    log_what_does_nothing(&review);
    let config = review.config.map_err(|mistakes| {
        let file = source_name(path);
        let mut text = format!("{file} is not a valid configuration:");
        for mistake in mistakes.iter() {
            text += &format!("\n  {}", given.located(mistake));
        }
        if path.is_some_and(|path| can_mend(path, given)) {
            text += &format!("\n  hint: `gracchus config check --fix {file}` corrects some errors");
        }
        Usage(text)
    })?;
    let has_groups = config
        .log_dirs
        .iter()
        .any(|dir| dir.join("__consumer_offsets-0").exists());
    for lonely in &review.lonely {
        // The key applies only when `__consumer_offsets` is created.
        if !(has_groups && lonely.name == "offsets.topic.replication.factor") {
            tracing::warn!(target: LOGGER, "{lonely}");
        }
    }
    Ok(config)
}

/// Logs each unknown key, and in one line the keys that have no effect in this version.
pub(crate) fn log_what_does_nothing(review: &Review) {
    // Other programs have variables that begin with KAFKA_ too.
    let is_foreign =
        |key: &&UnknownKey| key.hint.is_none() && matches!(key.origin, Some(Origin::Variable(_)));
    let (foreign, unknown): (Vec<_>, Vec<_>) = review.unknown.iter().partition(is_foreign);
    for key in unknown {
        tracing::warn!(target: LOGGER, "{key}");
    }
    let foreign: Vec<_> = foreign.iter().filter_map(|key| key.origin.as_ref()).collect();
    if !foreign.is_empty() {
        let names: Vec<_> = foreign.iter().map(ToString::to_string).collect();
        tracing::warn!(
            target: LOGGER,
            "ignoring environment variables that match no configuration key: {}",
            names.join(", ")
        );
    }
    for doubtful in &review.doubtful {
        tracing::warn!(target: LOGGER, "{doubtful}");
    }
    if !review.idle.is_empty() {
        tracing::warn!(
            target: LOGGER,
            "configuration keys with no effect in this version: {}",
            review.idle.join(", ")
        );
    }
}

/// Whether `--fix` would change anything.
pub(crate) fn can_mend(file: &Path, given: &Given) -> bool {
    read_file(file).is_ok_and(|content| given.mend(&content).content != content)
}

/// The replication factor and minimum ISR keys, which must be 1 on a single node.
pub(crate) const COPIES: [&str; 7] = [
    "default.replication.factor",
    "min.insync.replicas",
    "offsets.topic.replication.factor",
    "transaction.state.log.replication.factor",
    "transaction.state.log.min.isr",
    "share.coordinator.state.topic.replication.factor",
    "share.coordinator.state.topic.min.isr",
];

/// The `meta.properties` of a directory, if it is formatted.
pub(crate) fn identity(folder: &Path) -> Option<MetaProperties> {
    MetaProperties::parse(&std::fs::read(folder.join("meta.properties")).ok()?).ok()
}

/// Converts a format error, with the usage exit code if the command line was wrong.
pub(crate) fn not_formatted(error: FormatError) -> anyhow::Error {
    match error {
        FormatError::ClusterId
        | FormatError::Voters(_)
        | FormatError::Feature(_)
        | FormatError::Option(_) => Usage(error.to_string()).into(),
        error => anyhow::Error::from(error),
    }
}
