//! `gracchus storage`: format data directories, say what they are. The flags are those of kafka-storage.

use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::Arc;

use broker::Repairs;
use broker::format::{FormatOptions, IfFormatted, InitialControllers, format, new_id};
use clap::{Args, Subcommand};
use gracchus_terminal::exit::LEFT_TO_SEE_TO;
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output;
use model::counted;
use security::Secret;
use storage::{Disk, MetaProperties, RealDisk, Shutdown, has_journal, is_left_in_order};

use crate::clock::now_ms;
use crate::node_config::{node_config, not_formatted, storage_config};

#[derive(Debug, Subcommand)]
pub enum StorageCommand {
    /// Format a node's log directories
    Format(FormatArgs),
    /// Show a node's log directories and whether they are formatted
    Info(InfoArgs),
    /// Recover log directories after an unclean shutdown, so that Apache Kafka can use them
    ///
    /// Exits with 0 on success, and 3 if the directories were recovered but data is missing or needs
    /// attention.
    Recover(RecoverArgs),
    /// Print a random UUID for a cluster id or directory id
    RandomUuid,
}

#[derive(Debug, Args)]
pub struct FormatArgs {
    /// The node's server.properties
    #[arg(short, long, value_name = "FILE")]
    config: PathBuf,
    /// Cluster id, the same on all nodes; --secure generates one and stores it with the secrets
    #[arg(short = 't', long, value_name = "ID", required_unless_present = "secure")]
    cluster_id: Option<String>,
    /// Skip directories that are already formatted
    #[arg(short = 'g', long)]
    ignore_formatted: bool,
    /// Create a quorum with this node as the only voter
    #[arg(short, long, conflicts_with_all = ["no_initial_controllers", "initial_controllers"])]
    standalone: bool,
    /// Format this node to join an existing quorum
    #[arg(short = 'N', long)]
    no_initial_controllers: bool,
    /// Initial voters, as comma-separated id@host:port:directory-id
    #[arg(
        short = 'I',
        long,
        value_name = "LIST",
        conflicts_with = "no_initial_controllers"
    )]
    initial_controllers: Option<String>,
    /// Release version that sets the initial feature levels [default: 4.4-IV2]
    #[arg(short, long, value_name = "RELEASE")]
    release_version: Option<String>,
    /// Initial level of a feature; repeatable
    #[arg(short, long, value_name = "FEATURE=LEVEL")]
    feature: Vec<String>,
    /// Initial SCRAM credential, the same on every controller: `SCRAM-SHA-256=[name=alice,password=secret]`
    /// or `SCRAM-SHA-512=[name=alice,iterations=8192,salt="N3E=",saltedpassword="YCE="]`; repeatable
    #[arg(short = 'S', long, value_name = "CREDENTIAL", value_parser = secret)]
    add_scram: Vec<Secret>,
    /// Secure the node with TLS, SCRAM and an authorizer: creates a certificate and the user admin, and
    /// updates the configuration file. Format additional nodes the same way, with a copy of the first node's
    /// secrets
    #[arg(long)]
    secure: bool,
    /// Directory for the cluster's secrets [default: `secrets` next to the configuration file]
    #[arg(long, value_name = "DIR", requires = "secure")]
    secrets: Option<PathBuf>,
    /// Additional host name for the certificate, such as a future broker or `*.example.com`; repeatable
    #[arg(long, value_name = "NAME", requires = "secure")]
    host: Vec<String>,
}

fn secret(text: &str) -> Result<Secret, Infallible> {
    Ok(Secret::new(text))
}

#[derive(Debug, Args)]
pub struct InfoArgs {
    /// The node's server.properties
    #[arg(short, long, value_name = "FILE")]
    config: PathBuf,
}

#[derive(Debug, Args)]
pub struct RecoverArgs {
    /// The node's server.properties
    #[arg(short, long, value_name = "FILE")]
    config: PathBuf,
}

pub fn run(command: StorageCommand) -> anyhow::Result<()> {
    match command {
        StorageCommand::Format(args) => run_format(args),
        StorageCommand::Info(args) => run_info(&args),
        StorageCommand::Recover(args) => run_recover(&args),
        StorageCommand::RandomUuid => output::line(&new_id()?.to_string()),
    }
}

fn run_format(args: FormatArgs) -> anyhow::Result<()> {
    let config = match args.secure {
        true => node_config(&args.config, &[])?,
        false => storage_config(&args.config)?,
    };
    let options = FormatOptions {
        cluster_id: args.cluster_id.unwrap_or_default(),
        if_formatted: if args.ignore_formatted {
            IfFormatted::Skip
        } else {
            IfFormatted::Refuse
        },
        release_version: args.release_version,
        features: args.feature,
        initial_controllers: match args.initial_controllers {
            Some(list) => InitialControllers::Given(list),
            None if args.standalone => InitialControllers::Standalone,
            None if args.no_initial_controllers => InitialControllers::None,
            None => InitialControllers::Configured,
        },
        scram: args.add_scram,
    };
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    if args.secure {
        let securing = super::secure::securing(&args.config, args.secrets, args.host)?;
        return super::secure::run(&disk, &args.config, &config, options, &securing);
    }
    let formatted = format(&disk, &config, &options, now_ms()).map_err(not_formatted)?;
    output::line(&formatted.to_string())
}

/// Starts the node behind its listeners, which replays the journals, and stops it in order.
fn run_recover(args: &RecoverArgs) -> anyhow::Result<()> {
    let config = node_config(&args.config, &[])?;
    super::server::log_to_stdout("warn");
    let wanted = config.log_dirs.clone();
    let repairs = broker::recover(config)?;
    let mut out_of_order = Vec::new();
    for repairs in &repairs {
        let dir = &repairs.dir;
        output::text(&report(repairs))?;
        if !is_left_in_order(&RealDisk, dir)? {
            out_of_order.push(format!("{} could not be shut down cleanly", dir.display()));
        } else if has_journal(&RealDisk, dir)? {
            out_of_order.push(format!(
                "the journal in {} still has records for partitions that could not be opened",
                dir.display()
            ));
        } else {
            output::line(&format!("{} is now in a clean shutdown state", dir.display()))?;
        }
    }
    // Of a directory that could not be opened nothing is known, least of all that it is in order.
    let is_missing = |dir: &&PathBuf| repairs.iter().all(|repairs| repairs.dir != **dir);
    let missing = wanted.iter().filter(is_missing);
    out_of_order.extend(missing.map(|dir| format!("{} could not be opened", dir.display())));
    if !out_of_order.is_empty() {
        anyhow::bail!("{}: see above", out_of_order.join("; "));
    }
    let is_well = repairs.iter().all(|repairs| repairs.left.is_empty());
    anyhow::ensure!(is_well, Exit(LEFT_TO_SEE_TO));
    Ok(())
}

/// What was found in a directory, what was done, and what is left to do.
fn report(repairs: &Repairs) -> String {
    let dir = repairs.dir.display();
    let found = match repairs.shutdown {
        Shutdown::Clean => "clean shutdown",
        Shutdown::Unclean => "unclean shutdown",
    };
    let done = match repairs.logs {
        0 => "nothing to recover".to_owned(),
        logs => format!(
            "recovered {}, truncated {} after the last valid batch, replayed {} bytes from the journal",
            counted(logs, "log"),
            counted(repairs.cut_bytes, "byte"),
            repairs.replayed_bytes
        ),
    };
    let left: String = repairs.left.iter().map(|line| format!("  {line}\n")).collect();
    match left.is_empty() {
        true => format!("{dir}: {found}; {done}\n"),
        false => format!("{dir}: {found}; {done}; needs attention:\n{left}"),
    }
}

fn run_info(args: &InfoArgs) -> anyhow::Result<()> {
    let config = storage_config(&args.config)?;
    let mut dirs: Vec<&PathBuf> = config.log_dirs.iter().collect();
    if !dirs.contains(&&config.metadata_log_dir) {
        dirs.push(&config.metadata_log_dir);
    }
    dirs.sort();
    let (report, is_sound) = info(&dirs);
    output::text(&report)?;
    if is_sound { Ok(()) } else { Err(Exit(1).into()) }
}

/// What kafka-storage says of directories, and whether all are formatted, for one cluster.
fn info(dirs: &[&PathBuf]) -> (String, bool) {
    let mut found = Vec::new();
    let mut problems = Vec::new();
    let mut metadata: Option<(MetaProperties, String)> = None;
    for dir in dirs {
        let name = dir.display();
        if !dir.is_dir() {
            problems.push(format!("{name} does not exist"));
            continue;
        }
        found.push(name.to_string());
        let content = match RealDisk.read(&dir.join("meta.properties")) {
            Ok(content) => content,
            Err(_) => {
                problems.push(format!("{name} is not formatted."));
                continue;
            }
        };
        match (MetaProperties::parse(&content), &metadata) {
            (Ok(properties), None) => {
                metadata = Some((properties, String::from_utf8_lossy(&content).into_owned()))
            }
            (Ok(properties), Some((first, _))) => {
                if (&properties.cluster_id, properties.node_id) != (&first.cluster_id, first.node_id) {
                    problems.push(format!("{name} belongs to another node or cluster."));
                }
            }
            (Err(error), _) => problems.push(format!("{name}: {error}")),
        }
    }
    let mut report = section("Found log director", "y", "ies", &found);
    if let Some((_, text)) = metadata {
        report += &format!("Found metadata: {{{}}}\n\n", properties_line(&text));
    }
    report += &section("Found problem", "", "s", &problems);
    (report, problems.is_empty())
}

fn section(title: &str, one: &str, many: &str, lines: &[String]) -> String {
    if lines.is_empty() {
        return String::new();
    }
    let ending = if lines.len() == 1 { one } else { many };
    let lines: String = lines.iter().map(|line| format!("  {line}\n")).collect();
    format!("{title}{ending}:\n{lines}\n")
}

/// `key=value, key=value`, by key.
fn properties_line(text: &str) -> String {
    let mut pairs: Vec<&str> = text
        .lines()
        .filter(|line| line.contains('=') && !line.starts_with('#'))
        .collect();
    pairs.sort_unstable();
    pairs.join(", ")
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_recovery_says_what_it_found_did_and_leaves() {
        let mut repairs = Repairs {
            dir: PathBuf::from("/data"),
            shutdown: Shutdown::Clean,
            logs: 0,
            cut_bytes: 0,
            replayed_bytes: 0,
            left: Vec::new(),
            lacking: Vec::new(),
        };
        assert_eq!(report(&repairs), "/data: clean shutdown; nothing to recover\n");
        repairs.shutdown = Shutdown::Unclean;
        (repairs.logs, repairs.cut_bytes, repairs.replayed_bytes) = (3, 70, 500);
        repairs.left.push("t-0 is offline".to_owned());
        assert_eq!(
            report(&repairs),
            "/data: unclean shutdown; recovered 3 logs, truncated 70 bytes after the last valid batch, \
             replayed 500 bytes from the journal; needs attention:\n  t-0 is offline\n"
        );
    }

    #[test]
    fn directories_are_reported_as_kafka_storage_reports_them() {
        let folder = tempfile::tempdir().unwrap();
        let dirs = ["formatted", "empty", "missing"].map(|name| folder.path().join(name));
        let [formatted, empty, missing] = &dirs;
        fs::create_dir(formatted).unwrap();
        fs::create_dir(empty).unwrap();
        let meta = "#\n#Sun Nov 29 21:49:11 UTC 2026\nnode.id=1\ndirectory.id=Jtflsnh6DUEpc2Xx0hyhLw\nversion=1\n\
                    cluster.id=1vR05W1yRTm40ArhIWTDng\n";
        fs::write(formatted.join("meta.properties"), meta).unwrap();
        let (report, is_sound) = info(&[formatted]);
        let metadata =
            "{cluster.id=1vR05W1yRTm40ArhIWTDng, directory.id=Jtflsnh6DUEpc2Xx0hyhLw, node.id=1, version=1}";
        let expected = format!(
            "Found log directory:\n  {}\n\nFound metadata: {metadata}\n\n",
            formatted.display()
        );
        assert_eq!((report, is_sound), (expected, true));
        let (report, is_sound) = info(&[empty, missing]);
        let expected = format!(
            "Found log directory:\n  {empty}\n\nFound problems:\n  {empty} is not formatted.\n  {missing} does not exist\n\n",
            empty = empty.display(),
            missing = missing.display()
        );
        assert_eq!((report, is_sound), (expected, false));
    }
}
