//! `gracchus server`: run a node from a server.properties file, or from the environment.

use std::io::IsTerminal as _;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use broker::config::Opening;
use broker::{Exit, StartError};
use clap::Args;
use gracchus_terminal::failure;
use gracchus_terminal::log_fields::TextFields;
use gracchus_terminal::log_levels::{Printer, env_filter, log_filter};
use gracchus_terminal::log_line::OneLine;
use gracchus_terminal::{exit, log_json};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{fmt, reload};

use super::setup::SetupArgs;
use super::web::{Beside, Ports};
use crate::node_config::{file_or_environment, node_of};
use crate::units;

#[derive(Debug, Args)]
pub struct ServerArgs {
    /// The node's configuration, in Kafka's server.properties format; --join adds missing keys to it. Without
    /// a file, --data-dir or --join, the node is configured and formatted from the environment variables of
    /// the Apache, Confluent and Bitnami images
    file: Option<PathBuf>,
    /// Override a configuration key of the file; repeatable
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = units::config)]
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
                if let Err(error) = platform::notify_ready() {
                    tracing::warn!("cannot report readiness to the socket in NOTIFY_SOCKET: {error}");
                }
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
