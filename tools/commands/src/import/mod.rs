//! `gracchus import zookeeper`: a cluster of Apache Kafka on ZooKeeper is reported, or made on the target and copied.

mod pages;

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{anyhow, bail};
use clap::{Args, Subcommand};
use client::Client;
use gracchus_terminal::bar::{Bar, Unit};
use gracchus_terminal::exit;
use gracchus_terminal::failure::{Exit, Usage};
use gracchus_terminal::output::{self, Format};
use gracchus_terminal::signals::{StopSignals, until_signal};
use import::{Import, Login, Report, Znodes};
use mirror::{Notice, Progress};
use model::counted;
use security::Secret;
use serde_json::json;
use views::quoted;

use crate::connect::Connect;

const PASSWORD: &str = "GRACCHUS_ZOOKEEPER_PASSWORD";

#[derive(Debug, Subcommand)]
pub enum ImportCommand {
    /// Import a ZooKeeper-based cluster: metadata, records and group offsets. ZooKeeper is only read
    Zookeeper(Box<ZookeeperArgs>),
}

#[derive(Debug, Args)]
pub struct ZookeeperArgs {
    /// The source cluster's zookeeper.connect: HOST:PORT,HOST:PORT/CHROOT
    #[arg(value_name = "ZOOKEEPER")]
    servers: String,
    /// Only report what ZooKeeper holds and what would be imported; contacts no broker
    #[arg(long)]
    report: bool,
    /// Keep mirroring until Ctrl-C
    #[arg(long, conflicts_with_all = ["report", "no_records"])]
    follow: bool,
    /// Create empty topics without contacting the source brokers
    #[arg(long)]
    no_records: bool,
    /// Skip ACLs; imported records are then open to any client that the target admits
    #[arg(long, conflicts_with = "report")]
    no_acls: bool,
    /// Import even if some znodes cannot be read or parsed
    #[arg(long = "ignore-errors", alias = "ignore-faults")]
    ignore_faults: bool,
    /// User for SASL (DIGEST-MD5) authentication to ZooKeeper; set the password in
    /// GRACCHUS_ZOOKEEPER_PASSWORD
    #[arg(long, value_name = "NAME")]
    zookeeper_user: Option<String>,
    /// Authenticate with ZooKeeper's `digest` scheme instead of SASL
    #[arg(long, requires = "zookeeper_user")]
    zookeeper_digest: bool,
    /// Source brokers, as comma-separated host:port [default: those registered in ZooKeeper]
    #[arg(long, value_name = "SERVERS")]
    from: Option<String>,
    /// Source listener to connect to [default: the first with the security.protocol of --from-config]
    #[arg(long, value_name = "NAME", conflicts_with = "from")]
    from_listener: Option<String>,
    /// Kafka client configuration file for the source brokers
    #[arg(long, value_name = "FILE")]
    from_config: Option<PathBuf>,
    /// Output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
    #[command(flatten)]
    target: Connect,
}

pub async fn run(ImportCommand::Zookeeper(args): ImportCommand) -> anyhow::Result<()> {
    let mut report = Report::of(&Znodes::read(&args.servers, &args.login()?).await?);
    if args.no_acls {
        report.acls.clear();
    }
    let is_whole = match args.report {
        true => {
            let json = json!(report);
            output::either(args.output, &pages::report(&report, &json), &json)?;
            report.faults.is_empty()
        }
        false => make(&args, &report).await?,
    };
    is_whole.then_some(()).ok_or(Exit(exit::LEFT_TO_SEE_TO).into())
}

/// Whether nothing is left to see to.
async fn make(args: &ZookeeperArgs, report: &Report) -> anyhow::Result<bool> {
    if let Some(fault) = report.faults.first().filter(|_| !args.ignore_faults) {
        bail!(
            "nothing was imported: {} could not be read or parsed, such as {}: {}\n  hint: list them with \
             --report, authenticate with --zookeeper-user, or import the rest with --ignore-errors",
            counted(report.faults.len(), "znode"),
            output::harmless(&fault.path),
            output::harmless(&fault.why)
        );
    }
    if report.migrated_to_kraft {
        eprintln!("warning: {}", pages::MIGRATED);
    }
    let import = Import {
        report,
        target: args.target.client().await?,
        source: args.source(report).await?,
    };
    let mut bar = Bar::new(args.output, "copying", Unit::Count("offsets"));
    let mut show = |progress: &Progress| {
        let copied = progress.partitions.values().filter_map(|ends| ends.target);
        let copied = copied.fold(0, i64::saturating_add).unsigned_abs();
        bar.set(copied, copied.saturating_add(progress.lag().unsigned_abs()));
    };
    let running = async { Ok(import.run(&mut show).await?) };
    let summary = until_signal(running, "interrupted; run the same command to resume").await;
    bar.clear();
    let summary = summary?;
    let promote = import
        .source
        .as_ref()
        .map(|source| args.promote(report, source, &import.target));
    let mut signals = StopSignals::listen()?;
    let (page, json) = pages::summary(report, &summary, promote.as_deref());
    output::either(args.output, &page, &json)?;
    let mut quotas = report
        .quotas
        .iter()
        .filter(|it| it.verdict.taken && promote.is_some());
    if let Some(quota) =
        quotas.find(|it| it.name == "producer_byte_rate" && it.entity.values().all(Option::is_none))
    {
        eprintln!(
            "warning: the producer_byte_rate quota of {} also throttles the rest of the import; give the \
             importing user a higher one with `gracchus quota` until the topics are promoted",
            quota.whose()
        );
    }
    if args.follow {
        let told = summary.copied.iter().flat_map(|it| it.notices.clone()).collect();
        tokio::select! {
            followed = follow(&import, args.output, told) => followed?,
            _ = signals.stopped() => {}
        }
    }
    Ok(summary.is_whole() && report.faults.is_empty())
}

async fn follow(import: &Import<'_>, format: Format, mut told: BTreeSet<Notice>) -> anyhow::Result<()> {
    let (mut second, mut last) = (0_u64, None);
    let mut show = |progress: &Progress| {
        for notice in progress.notices.iter().filter(|it| told.insert((*it).clone())) {
            eprintln!(
                "{}",
                output::harmless(&format!("{}: {}", notice.about, notice.text))
            );
        }
        let (records, lag) = (progress.records, progress.lag());
        second += 1;
        if second % 5 == 0 && last.replace((records, lag)) != Some((records, lag)) {
            let sentence = format!("following: {} mirrored, lag {lag}", counted(records, "record"));
            // The copy goes on, though nobody reads of it.
            let _ = output::done(format, &sentence, &json!({ "records": records, "lag": lag }));
        }
    };
    Ok(import.follow(&mut show).await?)
}

impl ZookeeperArgs {
    fn login(&self) -> anyhow::Result<Login> {
        let Some(user) = self.zookeeper_user.clone() else {
            return Ok(Login::None);
        };
        let missing = |_| Usage(format!("--zookeeper-user requires the password in {PASSWORD}"));
        let password = Secret::new(std::env::var(PASSWORD).map_err(missing)?);
        Ok(match self.zookeeper_digest {
            true => Login::Digest(user, password),
            false => Login::Sasl(user, password),
        })
    }

    async fn source(&self, report: &Report) -> anyhow::Result<Option<Client>> {
        if self.no_records {
            return Ok(None);
        }
        let mut connect = Connect {
            bootstrap_server: self.from.clone(),
            command_config: self.from_config.clone(),
            ..Connect::default()
        };
        let in_file = connect.in_file()?;
        let given = |key| {
            in_file
                .iter()
                .find(|(name, _)| name == key)
                .map(|(_, value)| value.trim())
        };
        if self.from.is_none() && (self.from_listener.is_some() || given("bootstrap.servers").is_none()) {
            let protocol = given("security.protocol").unwrap_or("PLAINTEXT");
            let addresses = report.addresses(self.from_listener.as_deref(), protocol);
            if addresses.is_empty() {
                bail!(
                    "no running source broker has a {} listener\n  hint: list brokers and listeners with \
                     --report, configure the connection with --from-config, or skip the records with \
                     --no-records",
                    self.from_listener.as_deref().unwrap_or(protocol)
                );
            }
            connect.bootstrap_server = Some(addresses.join(","));
        }
        // The usual hints name the target's flags, so the cause is put into words.
        let told = |error| anyhow!("source cluster (--from, --from-listener, --from-config): {error:#}");
        connect.client().await.map(Some).map_err(told)
    }

    /// The command that ends the move. Settings of `-X` may be secrets, and are not repeated.
    fn promote(&self, report: &Report, source: &Client, target: &Client) -> String {
        let servers = |client: &Client| client.config().bootstrap_servers.join(",");
        let mut words = vec![("--from", servers(source)), ("-b", servers(target))];
        let files = [
            ("--from-config", &self.from_config),
            ("--command-config", &self.target.file().unwrap_or_default()),
        ];
        words.extend(
            files
                .iter()
                .filter_map(|(flag, file)| Some((*flag, file.as_ref()?.display().to_string()))),
        );
        let named = report.topics_to_name();
        if !named.is_empty() {
            words.push(("--include", ".*".to_owned()));
            words.extend(named.into_iter().map(|name| ("--topic", name)));
        }
        let doomed = report.topics.iter().filter(|it| it.marked_for_deletion);
        words.extend(doomed.map(|it| ("--exclude", it.name.replace('.', r"\."))));
        let words = words
            .iter()
            .map(|(flag, value)| format!("{flag} {}", quoted(value)));
        format!("gracchus mirror promote {} --no-acls", output::joined(words, " "))
    }
}
