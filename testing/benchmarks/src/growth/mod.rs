//! What bends first when one node has ever more partitions, topics, connections, groups, ACLs or schemas.
//!
//! Each kind is doubled on a node of its own, until a step takes too long or the node refuses it. At each size the costs of
//! an item are taken, and small requests are timed that concern none of the items. A kind fails if it ends before ten
//! times the first size, or if a figure has grown by `--factor`.

mod asking;
mod registry;

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, ensure};
use clap::{Args, ValueEnum};
use harness::node::{Node, fresh_dir};
use harness::raw::Line;
use harness::requests;
use rustix::net::{AddressFamily, SocketType, bind, connect, socket};

use crate::bench::process::{raise_open_files, tree_cpu, tree_resident_mb};
use asking::{PROBED, PROBES, WIDE};
use registry::Registry;

/// How far, and what.
#[derive(Args)]
pub struct Options {
    /// The first size, a multiple of 100.
    #[arg(long, default_value_t = 1_000)]
    first: usize,
    /// No size is larger.
    #[arg(long, default_value_t = 64_000)]
    up_to: usize,
    /// Only this kind.
    #[arg(long, value_name = "KIND")]
    only: Option<Kind>,
    /// The seconds that one step may take.
    #[arg(long, default_value_t = 30)]
    patience: u64,
    /// What has grown by more than this since the first size bends.
    #[arg(long, default_value_t = 4.0)]
    factor: f64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Kind {
    /// Of one topic.
    Partitions,
    /// Of one partition each.
    Topics,
    /// Each has asked for metadata, and is silent since.
    Connections,
    /// Consumer groups, each with a member and an offset.
    Groups,
    /// Each for its own user and topic; every other one is prefixed.
    Acls,
    /// Avro schemas, each under its own subject.
    Schemas,
}

/// Partitions or topics of one request; every size is a multiple of it.
const BATCH: usize = 100;
/// So many groups are made at a time: each waits for syncs.
const LINES: usize = 16;
/// Connections from one address, well below the ports that it has.
const PER_ADDRESS: usize = 10_000;
/// How often each probe is timed.
const ROUNDS: usize = 100;
/// One writing of the watermarks falls into it.
const IDLE: Duration = Duration::from_secs(5);
/// For what is no step: the probes of one size, and the wait until a node answers them.
const PATIENCE: Duration = Duration::from_secs(120);

impl Kind {
    fn is_on_disk(self) -> bool {
        !matches!(self, Kind::Connections | Kind::Groups)
    }

    /// What is not as by default.
    fn settings(self) -> &'static [&'static str] {
        match self {
            // Else half of the open files are kept for connections.
            Kind::Partitions | Kind::Topics => &["max.connections=100"],
            Kind::Connections => &["connections.max.idle.ms=1800000"],
            // The probes are no super user's, so each of them searches the ACLs.
            Kind::Acls => &[
                "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "allow.everyone.if.no.acl.found=true",
            ],
            Kind::Schemas => &[],
            // Members send one heartbeat only.
            Kind::Groups => &[
                "group.consumer.session.timeout.ms=1800000",
                "group.consumer.max.session.timeout.ms=1800000",
            ],
        }
    }
}

/// A column's name, its value, and the least value that is more than noise; infinite where it is not judged.
type Figure = (String, f64, f64);

/// Runs the campaign; `true` when no figure bends.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    ensure!(
        (1..=options.up_to).contains(&options.first) && options.first.is_multiple_of(BATCH),
        "--first must be a multiple of {BATCH}, and at most --up-to"
    );
    raise_open_files()?;
    println!("us, cpu-us: of an item of this step; KiB: of an item; probes: ms; restart-us: of an item");
    let mut is_clean = true;
    for &kind in Kind::value_variants() {
        if options.only.is_some_and(|only| only != kind) {
            continue;
        }
        let name = format!("{kind:?}").to_lowercase();
        println!("{name}, with {}", kind.settings().join(" "));
        let home = fresh_dir(&work.join("growth").join(&name))?;
        let registry = (kind == Kind::Schemas).then(Registry::on_free_port).transpose()?;
        let own = registry.map(Registry::listener).unwrap_or_default();
        let settings = [kind.settings(), &[&own]].concat();
        let mut node = Node::new(binary, &home, &home.join("data"), &settings)?.serving()?;
        let (is_straight, told) = double(&mut node, kind, registry, options)
            .unwrap_or_else(|error| (false, format!("FAILED: {error:#}")));
        is_clean &= is_straight;
        println!("\t{name}: {told}");
    }
    Ok(is_clean)
}

/// Prints the table of one kind. Yields whether no figure bends, and what was found in words.
fn double(
    node: &mut Node,
    kind: Kind,
    registry: Option<Registry>,
    options: &Options,
) -> Result<(bool, String)> {
    let mut line = Line::to(node.bootstrap(), Instant::now() + PATIENCE)?;
    asking::create(&mut line, &[PROBED.to_owned(), WIDE.to_owned()])?;
    asking::await_service(&mut line)?;
    registry.map_or(Ok(()), Registry::await_service)?;
    let empty_mb = tree_resident_mb(pid(node)?)?;
    let (mut rows, mut held) = (Vec::<Vec<Figure>>::new(), Vec::new());
    let (mut size, mut end) = (0, String::new());
    while options.first.max(size * 2) <= options.up_to {
        let items = size..options.first.max(size * 2);
        let (began, cpu) = (Instant::now(), tree_cpu(pid(node)?)?);
        line.1 = began + Duration::from_secs(options.patience);
        if let Err(error) = add(kind, registry, items.clone(), &mut line, &mut held) {
            ensure!(node.is_running(), "the broker has ended: {error:#}");
            end = format!(
                "; the step to {} ends after {:.0?}: {error:#}",
                items.end,
                began.elapsed()
            );
            break;
        }
        let (seconds, each) = (began.elapsed().as_secs_f64(), 1e6 / items.len() as f64);
        size = items.end;
        let mut row = vec![
            ("size".to_owned(), size as f64, f64::INFINITY),
            ("step-s".to_owned(), seconds, f64::INFINITY),
            ("us".to_owned(), seconds * each, 100.0),
            ("cpu-us".to_owned(), (tree_cpu(pid(node)?)? - cpu) * each, 50.0),
        ];
        row.extend(at_rest(pid(node)?, empty_mb, size)?);
        row.extend(probe(&mut line, size)?);
        if kind.is_on_disk() {
            let seconds = restart(node, registry, &mut line)?;
            row.push(("restart-s".to_owned(), seconds, f64::INFINITY));
            row.push(("restart-us".to_owned(), seconds * 1e6 / size as f64, 100.0));
        }
        print(&row, rows.is_empty());
        rows.push(row);
    }
    let (first, last) = rows
        .first()
        .zip(rows.last())
        .with_context(|| format!("no size is reached{end}"))?;
    let bent = bends(first, last, options.factor);
    let found = match bent.is_empty() {
        true => "no figure bends".to_owned(),
        false => format!("BENDS: {}", bent.join(", ")),
    };
    let is_large_enough = size >= 10 * options.first;
    Ok((
        bent.is_empty() && is_large_enough,
        format!("from {} to {size} {found}{end}", options.first),
    ))
}

fn pid(node: &Node) -> Result<u32> {
    node.pid().context("the broker is not running")
}

/// One step, by the deadline of `line`. Connections stay open in `held`.
fn add(
    kind: Kind,
    registry: Option<Registry>,
    items: Range<usize>,
    line: &mut Line,
    held: &mut Vec<Line>,
) -> Result<()> {
    let (address, deadline) = (line.0.peer_addr()?, line.1);
    let mut batches = items.clone().step_by(BATCH);
    match kind {
        // The topic began with one.
        Kind::Partitions => batches.try_for_each(|from| asking::widen(line, 1 + from + BATCH)),
        Kind::Topics => batches.try_for_each(|from| {
            let names: Vec<String> = (from..from + BATCH).map(|it| format!("t{it}")).collect();
            asking::create(line, &names)
        }),
        Kind::Connections => {
            for number in items {
                let opened = open(address, number, deadline);
                held.push(opened.with_context(|| format!("connection {number} is not served"))?);
            }
            Ok(())
        }
        Kind::Acls => batches.try_for_each(|from| asking::create_acls(line, from..from + BATCH)),
        Kind::Schemas => registry
            .context("the node has no registry")?
            .register(items, deadline),
        Kind::Groups => add_groups(&address.to_string(), &items, deadline),
    }
}

fn open(address: SocketAddr, number: usize, deadline: Instant) -> Result<Line> {
    let source = Ipv4Addr::new(127, 0, 0, u8::try_from(2 + number / PER_ADDRESS)?);
    let own = socket(AddressFamily::INET, SocketType::STREAM, None)?;
    bind(&own, &SocketAddr::from((source, 0)))?;
    connect(&own, &address)?;
    // A node that has half its open files as connections says nothing: it leaves the next one waiting.
    let soon = Instant::now() + Duration::from_secs(5);
    let mut line = Line(TcpStream::from(own), deadline.min(soon));
    line.call(requests::metadata(Some(PROBED)))?;
    Ok(line)
}

fn add_groups(address: &str, items: &Range<usize>, deadline: Instant) -> Result<()> {
    let share = |first: usize| -> Result<()> {
        let mut line = Line::to(address, deadline)?;
        let mut numbers = items.clone().skip(first).step_by(LINES);
        numbers.try_for_each(|number| asking::found_group(&mut line, &format!("g{number}")))
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..LINES)
            .map(|first| scope.spawn(move || share(first)))
            .collect();
        let mut ends = threads.into_iter().map(|thread| thread.join());
        ends.try_for_each(|end| end.map_err(|_| anyhow!("a member has panicked"))?)
    })
}

/// What a node takes while nobody asks for anything.
fn at_rest(pid: u32, empty_mb: f64, size: usize) -> Result<[Figure; 3]> {
    let before = tree_cpu(pid)?;
    std::thread::sleep(IDLE);
    let share = (tree_cpu(pid)? - before) / IDLE.as_secs_f64();
    let kilobytes = (tree_resident_mb(pid)? - empty_mb) * 1024.0;
    let files = fs::read_dir(format!("/proc/{pid}/fd"))?.count();
    Ok([
        ("KiB".to_owned(), kilobytes / size as f64, 2.0),
        ("idle-%".to_owned(), share * 100.0, 1.0),
        ("files".to_owned(), files as f64, f64::INFINITY),
    ])
}

/// The median and the 99th percentile of each probe.
fn probe(line: &mut Line, size: usize) -> Result<Vec<Figure>> {
    line.1 = Instant::now() + PATIENCE;
    let mut figures = Vec::new();
    for (name, ask) in PROBES {
        let mut times = Vec::new();
        for round in 0..ROUNDS {
            let began = Instant::now();
            ask(line, size + round).with_context(|| format!("{name} at {size}"))?;
            times.push(began.elapsed().as_secs_f64() * 1e3);
        }
        times.sort_by(f64::total_cmp);
        figures.push((name.to_owned(), times[ROUNDS / 2], 0.1));
        figures.push((format!("{name}-99"), times[ROUNDS * 99 / 100 - 1], 10.0));
    }
    Ok(figures)
}

/// The seconds from the signal to stop until records and offsets are taken again.
fn restart(node: &mut Node, registry: Option<Registry>, line: &mut Line) -> Result<f64> {
    let began = Instant::now();
    ensure!(node.stop()?.success(), "the broker did not stop in order");
    node.start()?;
    *line = Line::to(node.bootstrap(), Instant::now() + PATIENCE)?;
    asking::await_service(line)?;
    registry.map_or(Ok(()), Registry::await_service)?;
    Ok(began.elapsed().as_secs_f64())
}

fn print(row: &[Figure], is_first: bool) {
    let (mut head, mut cells) = (String::new(), String::new());
    for (name, value, _) in row {
        let (width, digits) = (name.len().max(6) + 1, if *value < 100.0 { 2 } else { 0 });
        head.push_str(&format!("{name:>width$}"));
        cells.push_str(&format!("{value:>width$.digits$}"));
    }
    if is_first {
        println!("{head}");
    }
    println!("{cells}");
}

/// The figures that have grown by more than `factor`.
fn bends(first: &[Figure], last: &[Figure], factor: f64) -> Vec<String> {
    let mut bent = Vec::new();
    for ((name, from, noise), (_, to, _)) in first.iter().zip(last) {
        if *to > from.max(*noise) * factor {
            bent.push(format!("{name} from {from:.2} to {to:.2}"));
        }
    }
    bent
}

#[cfg(test)]
mod tests {
    use super::bends;

    #[test]
    fn a_figure_bends_when_it_has_grown_by_the_factor_beyond_noise() {
        let row = |value: f64| {
            [("size", f64::INFINITY), ("quiet", 0.1), ("noisy", 2.0)]
                .map(|(name, noise)| (name.to_owned(), value, noise))
        };
        assert_eq!(bends(&row(1.0), &row(5.0), 4.0), ["quiet from 1.00 to 5.00"]);
        assert!(bends(&row(1.0), &row(4.0), 4.0).is_empty());
    }
}
