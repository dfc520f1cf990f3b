//! `gracchus doctor`. `gather` asks the cluster and changes nothing; `checks` turns the `facts` into findings and asks nothing.

mod checks;
mod facts;
mod gather;
mod listeners;

use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use gracchus_commands::connect::ClusterArgs;
use gracchus_commands::units::{self, Unit};
use gracchus_terminal::exit::LEFT_TO_SEE_TO;
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output::{self, harmless};
use model::counted;
use serde_json::json;
use views::Severity;

use self::checks::Finding;
use self::facts::Facts;

/// The details of a finding that people are shown. JSON has all.
const DETAILS_MAX: usize = 8;

#[derive(Debug, Args)]
pub struct DoctorArgs {
    /// Also write the findings and the cluster's state to a new JSON file, without secrets or records
    /// [default: gracchus-bundle-TIME.json]
    #[arg(long, value_name = "FILE")]
    bundle: Option<Option<PathBuf>>,
    /// How long a lagging group is watched for a commit before it counts as stuck
    #[arg(long, value_name = "PERIOD", default_value = "12s", value_parser = units::amount::<u32>(Unit::Seconds, 1))]
    observe: u32,
    /// Exit with 3 for warnings too, and if a check was denied or timed out
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub async fn run(args: DoctorArgs) -> Result<()> {
    let client = args.cluster.connect.client().await?;
    let facts = gather::all(&client, Duration::from_secs(args.observe.into())).await?;
    let findings = checks::all(&facts);
    let bundled = args.bundle.map(|path| {
        let path = path.unwrap_or_else(|| {
            format!(
                "gracchus-bundle-{}.json",
                jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ")
            )
            .into()
        });
        write_bundle(&path, &facts, &findings)
            .with_context(|| format!("cannot write {}", path.display()))
            .map(|()| path)
    });
    let json =
        json!({ "cluster": facts.overview.cluster.cluster, "findings": findings, "skipped": facts.skipped });
    output::either(args.cluster.output, &report(&facts, &findings), &json)?;
    if let Some(path) = bundled.transpose()? {
        eprintln!(
            "wrote {}; it names hosts, paths, topics and groups",
            path.display()
        );
    }
    let tolerated = if args.strict {
        Severity::Info
    } else {
        Severity::Warning
    };
    let is_complete = facts.skipped.values().all(|cause| cause == gather::NOT_REPORTED);
    ensure!(
        findings.iter().all(|it| it.severity >= tolerated) && (is_complete || !args.strict),
        Exit(LEFT_TO_SEE_TO)
    );
    Ok(())
}

fn write_bundle(path: &Path, facts: &Facts, findings: &[Finding]) -> Result<()> {
    let created = jiff::Timestamp::now().to_string();
    let bundle = json!({ "created": created, "tool_version": env!("CARGO_PKG_VERSION"), "findings": findings, "state": facts });
    let mut file = std::fs::File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    Ok(file.write_all(format!("{bundle:#}\n").as_bytes())?)
}

fn report(facts: &Facts, findings: &[Finding]) -> String {
    let cluster = &facts.overview.cluster;
    let mut lines = vec![format!(
        "cluster {}: {}, {}",
        cluster.cluster,
        counted(cluster.brokers.len(), "broker"),
        counted(facts.overview.topics, "topic")
    )];
    for finding in findings {
        let label = match finding.severity {
            Severity::Error => "ERROR",
            Severity::Warning => "WARN ",
            Severity::Info => "NOTE ",
        };
        let more = finding
            .details
            .len()
            .checked_sub(DETAILS_MAX + 1)
            .map(|it| format!("and {} more; -o json lists all", it + 1));
        lines.extend([String::new(), format!("{label}  {}", finding.summary)]);
        lines.extend(
            finding
                .details
                .iter()
                .take(DETAILS_MAX)
                .chain(&more)
                .map(|it| format!("       - {it}")),
        );
        lines.push(format!("       {}", finding.advice));
    }
    lines.push(String::new());
    lines.extend(
        facts
            .skipped
            .iter()
            .map(|(part, cause)| format!("not checked: {part}: {cause}")),
    );
    lines.push(
        match [Severity::Error, Severity::Warning]
            .map(|severity| findings.iter().filter(|it| it.severity == severity).count())
        {
            [0, 0] if facts.skipped.is_empty() => "no problems found".to_owned(),
            [0, 0] => "no problems found in what could be checked".to_owned(),
            [errors, warnings] => format!("{}, {}", counted(errors, "error"), counted(warnings, "warning")),
        },
    );
    lines.iter().map(|line| harmless(line) + "\n").collect()
}
