//! `gracchus server`: run a node from a server.properties file, or from the environment.

use std::ffi::OsString;
use std::io::IsTerminal as _;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use broker::config::{Given, NodeConfig, Opening, Origin, Review, UnknownKey};
use broker::{Exit, StartError};
use clap::Args;
use gracchus_terminal::failure::{self, Usage};
use gracchus_terminal::log_fields::TextFields;
use gracchus_terminal::log_levels::{Printer, env_filter, log_filter};
use gracchus_terminal::log_line::OneLine;
use gracchus_terminal::{exit, log_json};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{fmt, reload};

use super::setup::SetupArgs;
use super::web::{Beside, Ports};
use crate::connect::key_value;

#[derive(Debug, Args)]
pub struct ServerArgs {
    /// The node's configuration, in Kafka's server.properties format; --join adds missing keys to it. Without
    /// a file, --data-dir or --join, the node is configured and formatted from the environment variables of
    /// the Apache, Confluent and Bitnami images
    file: Option<PathBuf>,
    /// Override a configuration key of the file; repeatable
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = key_value)]
    overrides: Vec<(String, String)>,
    #[command(flatten)]
    setup: SetupArgs,
}

impl ServerArgs {
    pub fn has_file(&self) -> bool {
        self.file.is_some() || self.setup.writes_file()
    }
}

pub fn run(args: &ServerArgs) -> anyhow::Result<()> {
    log_to_stdout("info");
    let file = args
        .has_file()
        .then(|| args.setup.prepare(args.file.as_deref(), &args.overrides))
        .transpose()?;
    let file = file.as_deref();
    let given = file_or_environment(file, &args.overrides)?;
    let config = node_of(file, &given)?;
    if file.is_none() {
        args.setup.format_from_environment(&given, &config)?;
    }
    log_what_is_open(file, &given.openings(&config));
    let (ports, mut failure) = (Ports::of(&config.web)?, None);
    let mut exit = broker::serve_and(config, async |broker| {
        let lines = ports.lines();
        match Beside::start(ports, broker.inside()) {
            Ok(beside) => {
                lines.iter().for_each(|line| tracing::info!("{line}"));
                beside.run().await
            }
            Err(error) => {
                failure = Some(error);
                ControlFlow::Break(())
            }
        }
    });
    if let Err(StartError::Directories(error)) = &mut exit
        && let Some(file) = file
    {
        error.name_file(file);
    }
    ended(exit)?;
    failure.map_or(Ok(()), Err)
}

/// What a node is told: by the command line before the environment (`KAFKA_` names, as the apache/kafka image has them)
/// before the file.
pub(crate) fn given(file: &Path, overrides: &[(String, String)]) -> anyhow::Result<Given> {
    let mut given = Given::in_file(file)?;
    given.add_variables(variables());
    given.add_overrides(overrides.iter().cloned());
    Ok(given)
}

/// The same, or without a file what the container images make of the environment.
pub(super) fn file_or_environment(
    file: Option<&Path>,
    overrides: &[(String, String)],
) -> anyhow::Result<Given> {
    match file {
        Some(file) => given(file, overrides),
        None => Ok(Given::in_container(variables(), overrides)?),
    }
}

/// What messages call the source of a configuration.
pub(super) fn source_name(file: Option<&Path>) -> String {
    file.map_or_else(|| "the environment".to_owned(), |file| file.display().to_string())
}

/// A value that is not UTF-8 is read as ISO 8859-1, as Kafka would: dropping it might drop a security setting.
pub(super) fn variables() -> impl Iterator<Item = (String, String)> {
    let latin1 = |value: OsString| value.into_encoded_bytes().into_iter().map(char::from).collect();
    std::env::vars_os().filter_map(move |(key, value)| {
        Some((
            key.into_string().ok()?,
            value.into_string().unwrap_or_else(latin1),
        ))
    })
}

/// As [`node_config`] for a tool that does not start the node, and so needs none of its credentials.
pub(super) fn storage_config(path: &Path) -> anyhow::Result<NodeConfig> {
    let given = given(path, &[])?;
    node_of(Some(path), &given).or_else(|error| given.node_for_storage().ok_or(error))
}

/// The node that a file describes, with the environment and the command line; settings that do nothing are logged.
pub(crate) fn node_config(path: &Path, overrides: &[(String, String)]) -> anyhow::Result<NodeConfig> {
    node_of(Some(path), &given(path, overrides)?)
}

/// The node that settings describe, or each mistake in them behind its place.
pub(super) fn described(given: &Given) -> Result<NodeConfig, Usage> {
    given.review().config.map_err(|mistakes| {
        let lines: Vec<_> = mistakes.iter().map(|mistake| given.located(mistake)).collect();
        Usage(lines.join("\n  "))
    })
}

fn node_of(path: Option<&Path>, given: &Given) -> anyhow::Result<NodeConfig> {
    // Without a file a format may follow, which must not happen for a node that cannot start.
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
        if path.is_some_and(|path| super::config::can_mend(path, given)) {
            text += &format!("\n  hint: `gracchus config check --fix {file}` corrects some errors");
        }
        Usage(text)
    })?;
    let has_groups = config
        .log_dirs
        .iter()
        .any(|dir| dir.join("__consumer_offsets-0").exists());
    for lonely in &review.lonely {
        // It says how many copies the topic of the groups is made with, and nothing of one that is there.
        if !(has_groups && lonely.name == "offsets.topic.replication.factor") {
            tracing::warn!("{lonely}");
        }
    }
    Ok(config)
}

/// Names in one line where the node is open; a warning where that is so to other machines.
fn log_what_is_open(file: Option<&Path>, openings: &[Opening]) {
    let all: Vec<_> = openings.iter().map(|opening| opening.what.as_str()).collect();
    let line = format!(
        "{}; run `gracchus config check{}` for details",
        all.join("; "),
        file.map(|file| format!(" {}", file.display()))
            .unwrap_or_default()
    );
    if openings.iter().any(|opening| !opening.is_local) {
        tracing::warn!("unsecured: {line}");
    } else if !openings.is_empty() {
        tracing::info!("unsecured (loopback only): {line}");
    }
}

/// Names the settings that do nothing: each that nobody knows, and in one line those that this version does not act on.
pub(super) fn log_what_does_nothing(review: &Review) {
    // Other programs have variables that begin with KAFKA_ too.
    let is_foreign =
        |key: &&UnknownKey| key.hint.is_none() && matches!(key.origin, Some(Origin::Variable(_)));
    let (foreign, unknown): (Vec<_>, Vec<_>) = review.unknown.iter().partition(is_foreign);
    for key in unknown {
        tracing::warn!("{key}");
    }
    let foreign: Vec<_> = foreign.iter().filter_map(|key| key.origin.as_ref()).collect();
    if !foreign.is_empty() {
        let names: Vec<_> = foreign.iter().map(ToString::to_string).collect();
        tracing::warn!(
            "ignoring environment variables that match no configuration key: {}",
            names.join(", ")
        );
    }
    for doubtful in &review.doubtful {
        tracing::warn!("{doubtful}");
    }
    if !review.idle.is_empty() {
        tracing::warn!(
            "configuration keys with no effect in this version: {}",
            review.idle.join(", ")
        );
    }
}

/// How a node ended, as the end of its process.
pub(crate) fn ended(exit: Result<Exit, StartError>) -> anyhow::Result<()> {
    match exit {
        Ok(Exit::Clean) => Ok(()),
        Ok(Exit::AtOnce { signal }) | Err(StartError::Interrupted { signal }) => {
            Err(failure::Exit(exit::by_signal(signal)).into())
        }
        Err(error) => Err(error.into()),
    }
}

/// The filter for the images' `KAFKA_LOG4J_ROOT_LOGLEVEL`. As there, the lines that announce the start are always logged.
fn log4j_level() -> Option<String> {
    const VARIABLE: &str = "KAFKA_LOG4J_ROOT_LOGLEVEL";
    let level = std::env::var(VARIABLE).ok()?.trim().to_lowercase();
    match &*level.replace("fatal", "error").replace("all", "trace") {
        level @ ("off" | "error" | "warn") => Some(format!("{level},broker::broker=info")),
        level @ ("info" | "debug" | "trace") => Some(level.to_owned()),
        "" => None,
        _ => {
            eprintln!("ignoring {VARIABLE}={level}: expected OFF, FATAL, ERROR, WARN, INFO, DEBUG or TRACE");
            None
        }
    }
}

/// What a server does goes to the standard output, as with Kafka; `GRACCHUS_LOG` chooses what instead of `level`
/// (`debug`, `broker=trace`), and clients change that while it runs.
pub(crate) fn log_to_stdout(level: &str) {
    let filter = log_filter(&log4j_level().unwrap_or_else(|| level.to_owned()));
    let (levels, handle) = reload::Layer::new(env_filter(&filter));
    let log = tracing_subscriber::registry().with(levels);
    if log_json::is_chosen() {
        log.with(log_json::layer()).init();
    } else {
        let text = fmt::layer().with_ansi(std::io::stdout().is_terminal());
        let text = text.with_writer(|| OneLine(std::io::stdout()));
        log.with(text.with_target(false).fmt_fields(TextFields)).init();
    }
    // It fails only where nothing is printed any more.
    let reload = move |filter| drop(handle.reload(filter));
    broker::install_log_levels(Box::new(Printer::new(&filter, Box::new(reload))));
}
