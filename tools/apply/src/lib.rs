//! `gracchus apply` and `gracchus export`. Files become a `spec`, its difference from the cluster's `state` a `plan` of `step`s, and
//! `execute` sends those. The cluster is the only state: nothing is remembered between runs.

mod compatibility;
mod execute;
mod export;
mod files;
mod plan;
mod spec;
mod state;
mod step;
mod strimzi;
mod yaml;

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Result, anyhow, ensure};
use clap::Args;
use gracchus_commands::confirm;
use gracchus_commands::connect::ClusterArgs;
use gracchus_commands::schema::locate::{RegistryArgs, sasl_login};
use gracchus_terminal::exit::LEFT_TO_SEE_TO;
use gracchus_terminal::failure::{Exit, Usage};
use gracchus_terminal::output::{self, Format};
use model::counted;
use serde_json::json;

use self::execute::Executor;
pub use self::export::{ExportArgs, export};
use self::plan::{Options, Plan};
use self::spec::{Kind, Spec};
use self::step::{Step, Verb};

const ERRORS_MAX: usize = 20;

#[derive(Debug, Args)]
pub struct ApplyArgs {
    /// YAML files or directories, or - for standard input: in the format of `gracchus export`, or Strimzi's
    /// KafkaTopic and KafkaUser
    #[arg(value_name = "FILE", required_unless_present = "file")]
    files: Vec<PathBuf>,
    /// Same as FILE
    #[arg(short, long, hide = true)]
    file: Vec<PathBuf>,
    /// Show and validate the changes without applying them
    #[arg(long)]
    dry_run: bool,
    /// Like --dry-run, but exit with 3 if there are changes
    #[arg(long)]
    check: bool,
    /// Do not ask for confirmation on a terminal
    #[arg(short, long, alias = "execute")]
    yes: bool,
    #[command(flatten)]
    options: Options,
    #[command(flatten)]
    registry: RegistryArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub async fn apply(args: ApplyArgs) -> Result<()> {
    let (
        spec,
        ClusterArgs {
            connect,
            output: format,
        },
    ) = (args.read()?, &args.cluster);
    let client = connect.client().await?;
    let registry = match spec.schemas.is_empty()
        && spec.levels.is_empty()
        && spec.global_level.is_none()
        && !args.options.prune.contains(&Kind::Schemas)
    {
        true => None,
        false => Some(args.registry.locator(connect)?.require(&client).await?),
    };
    let own_user = sasl_login(&connect.properties()?).map(|it| it.0);
    let mut plan = plan::plan(
        &client,
        registry.as_ref(),
        &spec,
        &args.options,
        own_user.as_deref(),
    )
    .await?;
    let executor = Executor {
        client: &client,
        registry: registry.as_ref(),
    };
    plan.errors.extend(executor.validate(&plan.steps).await?);
    ensure!(
        plan.errors.is_empty(),
        "nothing was changed:{}",
        listed(&plan.errors)
    );
    let is_dry = args.dry_run || args.check || plan.steps.is_empty();
    let asks = !is_dry && !args.yes && confirm::is_interactive();
    match format {
        Format::Table => output::text(&diff(&plan)).map_err(|error| {
            if is_dry {
                error
            } else {
                anyhow!("nothing was changed: cannot print the plan: {error}")
            }
        })?,
        Format::Json if asks => eprint!("{}", diff(&plan)),
        Format::Json => {}
    }
    let question = format!(
        "apply {} to {}?",
        counted(plan.steps.len(), "change"),
        client.config().bootstrap_servers.join(",")
    );
    ensure!(
        !asks || confirm::ask(&question)?,
        "nothing was changed; --yes skips the confirmation"
    );
    let errors = match is_dry {
        true => Vec::new(),
        false => executor
            .apply(&mut plan.steps, *format)
            .await
            .unwrap_or_else(|error| vec![format!("{error:#}")]),
    };
    report(&plan, &errors, *format)?;
    ensure!(!args.check || plan.steps.is_empty(), Exit(LEFT_TO_SEE_TO));
    Ok(())
}

impl ApplyArgs {
    fn read(&self) -> Result<Spec> {
        let spec = files::read(&[&self.files[..], &self.file].concat())?;
        for kind in self.options.prune.iter().filter(|it| **it != Kind::Configs) {
            let name = kind.name();
            ensure!(
                spec.kinds.contains(kind),
                Usage(format!(
                    "cannot prune {name}: the files declare none; `{name}: []` deletes all"
                ))
            );
        }
        Ok(spec)
    }
}

fn listed(errors: &[String]) -> String {
    let more = errors
        .len()
        .checked_sub(ERRORS_MAX + 1)
        .map(|it| format!("and {} more", it + 1));
    errors
        .iter()
        .take(ERRORS_MAX)
        .chain(&more)
        .map(|it| format!("\n  {it}"))
        .collect()
}

fn undeclared(plan: &Plan) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    plan.undeclared
        .iter()
        .for_each(|kind| *counts.entry(kind.name()).or_default() += 1);
    counts
}

fn diff(plan: &Plan) -> String {
    let mut text = String::from_iter(plan.steps.iter().map(Step::text));
    for (kind, count) in undeclared(plan) {
        text += &format!(
            "keeping {}; --prune {kind} deletes\n",
            counted(count, &format!("undeclared {}", kind.trim_end_matches('s')))
        );
    }
    let [create, update, delete] = [Verb::Create, Verb::Update, Verb::Delete]
        .map(|verb| plan.steps.iter().filter(|it| it.verb == verb).count());
    if !plan.steps.is_empty() {
        text += &format!("{create} to create, {update} to update, {delete} to delete\n");
    }
    text
}

fn report(plan: &Plan, errors: &[String], format: Format) -> Result<()> {
    let (applied, all) = (
        plan.steps.iter().filter(|it| it.is_applied).count(),
        counted(plan.steps.len(), "change"),
    );
    let sentence = match applied {
        _ if plan.steps.is_empty() => "no changes".to_owned(),
        _ if !errors.is_empty() => format!("applied {applied} of {all}"),
        0 => "dry run; nothing was changed".to_owned(),
        _ => format!("applied {all}"),
    };
    let json = json!({ "changes": Vec::from_iter(plan.steps.iter().map(Step::json)), "undeclared": undeclared(plan), "errors": errors });
    let printed = output::done(format, &sentence, &json);
    ensure!(
        errors.is_empty(),
        "stopped; running the command again applies the rest:{}",
        listed(errors)
    );
    printed
}
