//! `gracchus config check`: what a configuration comes to, before a node starts from it. Beside it stand the commands that
//! ask a running cluster.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use broker::config::{Given, NodeConfig, Review, read_file};
use broker::format::Recipe;
use clap::{Args, Subcommand};
use gracchus_terminal::failure::Exit;
use gracchus_terminal::runtime::with_runtime;
use gracchus_terminal::{exit, output};

use super::settings;
use crate::node_config::{can_mend, file_or_environment, source_name};
use crate::replace_file::replace;
use crate::units;

#[derive(Debug, Subcommand)]
pub enum ConfigCommand {
    /// Validate a configuration: report errors, ignored keys and unsecured listeners
    Check(CheckArgs),
    /// Show the effective configuration in a running cluster
    Describe(settings::DescribeArgs),
    /// Set dynamic configuration overrides
    Set(settings::SetArgs),
    /// Delete dynamic configuration overrides
    Unset(settings::UnsetArgs),
    /// Explain a configuration key: its purpose, valid values, source and update mode
    Explain(settings::ExplainArgs),
}

#[derive(Debug, Args)]
pub struct CheckArgs {
    /// The node's server.properties, combined with `KAFKA_*` variables as in `gracchus server` [default: the
    /// environment only]
    file: Option<PathBuf>,
    /// Override a configuration key of the file; repeatable
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = units::config)]
    overrides: Vec<(String, String)>,
    /// Fix the file so that a node can start from it; replaced lines are kept as comments
    #[arg(long, requires = "file")]
    fix: bool,
}

pub fn run(command: ConfigCommand) -> anyhow::Result<()> {
    match command {
        ConfigCommand::Check(args) => check(&args),
        ConfigCommand::Describe(args) => with_runtime(settings::describe(args)),
        ConfigCommand::Set(args) => with_runtime(settings::set(args)),
        ConfigCommand::Unset(args) => with_runtime(settings::unset(args)),
        ConfigCommand::Explain(args) => with_runtime(settings::explain(args)),
    }
}

fn check(args: &CheckArgs) -> anyhow::Result<()> {
    let file = args.file.as_deref();
    let given = file_or_environment(file, &args.overrides)?;
    if let Some(file) = file.filter(|_| args.fix) {
        return fix(file, &given);
    }
    let review = given.review().with_stores();
    output::text(&report(file, &given, &review))?;
    match review.config {
        Ok(config) => Ok(broker::check_logins(&config)?),
        Err(_) => Err(Exit(exit::USAGE).into()),
    }
}

fn report(path: Option<&Path>, given: &Given, review: &Review) -> String {
    let mut report = String::new();
    let mut say = |line: String| report += &(line + "\n");
    if let Err(mistakes) = &review.config {
        for mistake in mistakes.iter() {
            say(given.located(mistake));
        }
    }
    for repeated in given.repeated() {
        say(repeated.to_string());
    }
    for unknown in &review.unknown {
        say(unknown.to_string());
    }
    if !review.idle.is_empty() {
        say(format!("no effect in this version: {}", review.idle.join(", ")));
    }
    review.doubtful.iter().cloned().for_each(&mut say);
    for lonely in &review.lonely {
        say(lonely.to_string());
    }
    if let Ok(config) = &review.config {
        config.certificate_issuers().into_iter().for_each(&mut say);
        for opening in given.openings(config) {
            say(opening.to_string());
        }
    }
    let file = source_name(path);
    say(match &review.config {
        Ok(config) => {
            let dirs = output::joined(config.log_dirs.iter().map(|dir| dir.display()), ", ");
            let (id, told) = (config.node_id, output::joined(&config.advertised, ", "));
            format!("{file} is valid: node {id}, advertised listeners {told}, log directories {dirs}")
        }
        Err(_) if path.is_some_and(|path| can_mend(path, given)) => {
            format!("{file} is not a valid configuration; --fix corrects some errors")
        }
        Err(_) => format!("{file} is not a valid configuration"),
    });
    if let Ok(config) = &review.config
        && let Some(path) = path
    {
        not_formatted(path, config).into_iter().for_each(say);
    }
    report
}

/// What is still to be done to the directories before a node starts from them.
fn not_formatted(file: &Path, config: &NodeConfig) -> Option<String> {
    let is_formatted = |dir: &&PathBuf| dir.join("meta.properties").exists();
    let (formatted, others): (Vec<_>, Vec<_>) = config.log_dirs.iter().partition(is_formatted);
    let names = output::joined(others.iter().map(|dir| dir.display()), ", ");
    match (others.is_empty(), formatted.is_empty()) {
        (true, _) => None,
        (false, true) => Some(format!(
            "not formatted yet: {names}; run {}",
            Recipe::of(config).words(file)
        )),
        (false, false) => Some(format!(
            "not formatted, unlike the other log directories: {names}; check for a missing or unmounted disk"
        )),
    }
}

fn fix(file: &Path, given: &Given) -> anyhow::Result<()> {
    let content = read_file(file)?;
    let mended = given.mend(&content);
    if mended.content != content {
        replace(file, &mended.content).with_context(|| format!("cannot write {}", file.display()))?;
    }
    for change in &mended.changes {
        output::line(&match change.contains('=') {
            true => format!("set {change}"),
            false => format!("removed {change}"),
        })?;
    }
    if mended.left.is_empty() {
        eprintln!(
            "run `gracchus config check {}` to see ignored keys and unformatted directories",
            file.display()
        );
        return output::line(&format!("{} is valid", file.display()));
    }
    for mistake in &mended.left {
        output::line(&format!("fix manually: {}", given.located(mistake)))?;
    }
    Err(Exit(exit::USAGE).into())
}
