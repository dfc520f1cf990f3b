//! Groups of every kind with very many members and topics, on one node.
//!
//! Each has to let in as many as `docs/reference/bounds.md` says, to refuse the others with GROUP_MAX_SIZE_REACHED, and to
//! settle with every partition given out. All groups are in one shard, and so is a neighbour whose heartbeats are timed.

mod assigned;
mod classic;

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, ensure};
use clap::Args;
use harness::node::{Node, fresh_dir};
use harness::raw::{Answer, Line};
use harness::requests;

use crate::bench::process::{peak_resident_mb, raise_open_files, tree_resident_mb};

/// How large, and which.
#[derive(Args)]
pub struct Options {
    /// So many ask to join each group.
    #[arg(long, default_value_t = 10_000)]
    members: usize,
    /// So many topics of one partition are subscribed to; at most as many as members.
    #[arg(long, default_value_t = 5_000)]
    topics: usize,
    /// Only the cases whose names contain this.
    #[arg(long, default_value = "")]
    only: String,
    /// The seconds that one case may take.
    #[arg(long, default_value_t = 600)]
    patience: u64,
}

/// GROUP_MAX_SIZE_REACHED.
const FULL: i16 = 81;
/// What the members of one classic group may say together.
const GROUP_BYTES: usize = 60 << 20;

/// Members here speak in rounds, not by a clock: no session may end meanwhile.
const SETTINGS: [&str; 9] = [
    "offsets.topic.num.partitions=1",
    "group.consumer.session.timeout.ms=1800000",
    "group.consumer.max.session.timeout.ms=1800000",
    "group.share.session.timeout.ms=1800000",
    "group.share.max.session.timeout.ms=1800000",
    "group.streams.session.timeout.ms=1800000",
    "group.streams.max.session.timeout.ms=1800000",
    "connections.max.idle.ms=1800000",
    // Thousands connect in a row, and each that finds the queue full waits a second.
    "socket.listen.backlog.size=4096",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Classic,
    Consumer,
    Share,
    Streams,
}

/// What the members subscribe to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reads {
    /// Each names every topic.
    All,
    /// Each names one.
    One,
    /// The first half name one each, and the others match all by a pattern.
    OneOrPattern,
}

/// A name, a kind, what its members read, and the most members that the node is to let in.
type Case = (&'static str, Kind, Reads, usize);

const BY_DEFAULT: [Case; 2] = [
    ("classic-default", Kind::Classic, Reads::One, 5_000),
    ("share-default", Kind::Share, Reads::All, 200),
];

/// A share group has no more members in Apache Kafka, whatever is set.
const RAISED: [&str; 2] = ["group.max.size=20000", "group.share.max.size=1000"];
const WHEN_RAISED: [Case; 8] = [
    ("classic-one", Kind::Classic, Reads::One, 20_000),
    ("classic-all", Kind::Classic, Reads::All, 20_000),
    ("consumer-one", Kind::Consumer, Reads::One, 20_000),
    ("consumer-pattern", Kind::Consumer, Reads::OneOrPattern, 20_000),
    ("consumer-all", Kind::Consumer, Reads::All, 20_000),
    ("share-one", Kind::Share, Reads::One, 1_000),
    ("share-all", Kind::Share, Reads::All, 1_000),
    ("streams", Kind::Streams, Reads::All, 20_000),
];

/// One group and those who want in.
struct Crowd<'a> {
    bootstrap: &'a str,
    group: &'a str,
    kind: Kind,
    reads: Reads,
    members: usize,
    topics: &'a [String],
    deadline: Instant,
}

impl Crowd<'_> {
    /// The topics that a member names.
    fn named_by(&self, member: usize) -> &[String] {
        match self.reads {
            Reads::All => self.topics,
            Reads::OneOrPattern if member >= self.members / 2 => &[],
            Reads::One | Reads::OneOrPattern => &self.topics[member % self.topics.len()..][..1],
        }
    }

    fn connect(&self) -> Result<Line> {
        Line::to(self.bootstrap, self.deadline)
    }
}

/// Runs the campaign; `true` when all was as it should be.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    ensure!(
        (1..=options.members).contains(&options.topics),
        "no more topics than members"
    );
    // A member of a classic group waits on a connection of its own.
    raise_open_files()?;
    let home = fresh_dir(&work.join("crowds"))?;
    let topics: Vec<String> = (0..options.topics).map(|it| format!("t{it:04}")).collect();
    let mut is_clean = true;
    for (more, cases) in [(&[][..], &BY_DEFAULT[..]), (&RAISED, &WHEN_RAISED)] {
        let mut cases = cases
            .iter()
            .filter(|case| case.0.contains(&options.only))
            .peekable();
        if cases.peek().is_none() {
            continue;
        }
        let mut node =
            Node::new(binary, &home, &home.join("data"), &[&SETTINGS, more].concat())?.serving()?;
        for &(group, kind, reads, most) in cases {
            let crowd = Crowd {
                bootstrap: node.bootstrap(),
                group,
                kind,
                reads,
                members: options.members,
                topics: &topics,
                deadline: Instant::now() + Duration::from_secs(options.patience),
            };
            let played = play(&crowd, most, node.pid().context("the broker is not running")?);
            is_clean &= played.is_ok();
            println!(
                "\t{group}: {}",
                played.unwrap_or_else(|error| format!("FAILED: {error:#}"))
            );
        }
        ensure!(node.stop()?.success(), "the broker did not stop in order");
    }
    Ok(is_clean)
}

/// Yields the figures.
fn play(crowd: &Crowd<'_>, most: usize, pid: u32) -> Result<String> {
    prepare(crowd)?;
    let mut neighbour = assigned::Neighbour::join(crowd)?;
    let (is_over, began) = (AtomicBool::new(false), Instant::now());
    let mut settled = (0.0, 0.0);
    let (admitted, worst) = std::thread::scope(|scope| {
        let watch = scope.spawn(|| neighbour.watch(&is_over));
        let mut note = || {
            settled = (
                began.elapsed().as_secs_f64(),
                tree_resident_mb(pid).unwrap_or(0.0),
            )
        };
        let admitted = match crowd.kind {
            Kind::Classic => classic::gather(crowd, &mut note),
            _ => assigned::gather(crowd, &mut note),
        };
        is_over.store(true, Ordering::Relaxed);
        (
            admitted,
            watch.join().map_err(|_| anyhow!("the neighbour has panicked")),
        )
    });
    let (admitted, worst) = (admitted?, worst??);
    let mut expected = crowd.members.min(most);
    if crowd.kind == Kind::Classic {
        // Names of protocol and client count too.
        expected = expected.min(GROUP_BYTES / (classic::subscription(crowd, 0).len() + 11));
    }
    ensure!(
        admitted == expected,
        "{admitted} members were let in, not {expected}"
    );
    Ok(format!(
        "{admitted} members, {} refused, settled in {:.1} s, {:.0} MiB resident ({:.0} at most since the start), \
         another group's heartbeat {} ms at worst",
        crowd.members - admitted,
        settled.0,
        settled.1,
        peak_resident_mb(pid),
        worst.as_millis()
    ))
}

/// Sees to it that the topics are there, and that of the groups.
fn prepare(crowd: &Crowd<'_>) -> Result<()> {
    const EXISTS: i16 = 36;
    let mut line = crowd.connect()?;
    for names in crowd.topics.chunks(500) {
        let answer = line.call(requests::create_topics(names))?;
        let mut answer = Answer::new(&answer);
        let (_throttle, _count, name) = (answer.i32()?, answer.length()?, answer.string()?);
        let code = answer.i16()?;
        ensure!(
            code == 0 || code == EXISTS,
            "topic {name} is not made: error {code}"
        );
    }
    line.call(requests::find_coordinator(crowd.group)).map(drop)
}
