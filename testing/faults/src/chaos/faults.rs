//! What happens to a cluster, chosen by a seed.

use anyhow::Result;
use harness::random::Random;

use super::cluster::{Cluster, NODES, SESSION_MS};
use super::damage;
use super::network::Peer;

/// The kinds of rounds, as the ledger names them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// SIGKILL of one, two or all.
    Kill,
    /// A stop in order: of one, of one after the other, or of all.
    Stop,
    /// One or two lose power.
    Power,
    /// All lose power at once.
    PowerOfAll,
    /// Links fail, one way or both.
    Cut,
    /// The link of a node is congested.
    SlowLink,
    /// Files of a node that does not run are damaged.
    Damage,
    /// A process stands still.
    Pause,
    /// A disk has no room.
    FullDisk,
    /// One or two disks take few writes a second.
    SlowDisk,
    /// A disk takes no write, and reports no error.
    HungDisk,
    /// Calendar clocks jump, each its own way.
    Clock,
    /// The bucket is killed or paused.
    Bucket,
    /// Two of the others at a time.
    Two,
    /// One node after the other dies, and nobody has the time to catch up.
    Series,
}

/// What happened.
pub(crate) struct Struck {
    /// For the reader of the log.
    pub(crate) what: String,
    /// How many nodes are gone without a word.
    pub(crate) dead: usize,
}

impl Kind {
    pub(crate) const ALL: [Kind; 15] = [
        Kind::Kill,
        Kind::Stop,
        Kind::Power,
        Kind::PowerOfAll,
        Kind::Cut,
        Kind::SlowLink,
        Kind::Damage,
        Kind::Pause,
        Kind::FullDisk,
        Kind::SlowDisk,
        Kind::HungDisk,
        Kind::Clock,
        Kind::Bucket,
        Kind::Two,
        Kind::Series,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Kind::Kill => "kill",
            Kind::Stop => "stop",
            Kind::Power => "power",
            Kind::PowerOfAll => "power-of-all",
            Kind::Cut => "cut",
            Kind::SlowLink => "slow-link",
            Kind::Damage => "damage",
            Kind::Pause => "pause",
            Kind::FullDisk => "full-disk",
            Kind::SlowDisk => "slow-disk",
            Kind::HungDisk => "hung-disk",
            Kind::Clock => "skewed-clock",
            Kind::Bucket => "bucket",
            Kind::Two => "two",
            Kind::Series => "series",
        }
    }

    /// Has it happen.
    pub(crate) fn strike(self, cluster: &mut Cluster, random: &mut Random) -> Result<Struck> {
        let mut dead = 0;
        let one = random.below(NODES);
        // Most failures are of one: what the others do without it is to be seen most.
        let count = random.of(&[1, 1, 2, NODES]);
        let some: Vec<usize> = (one..one + count).map(|number| number % NODES).collect();
        let at_most_two = some.get(..2).unwrap_or(&some);
        let what = match self {
            Kind::Kill => {
                cluster.kill(&some)?;
                dead = some.len();
                format!("killed {some:?}")
            }
            Kind::Stop if random.below(2) == 0 => {
                some.iter().try_for_each(|number| cluster.restart(*number))?;
                format!("restarted {some:?} in turn")
            }
            Kind::Stop => {
                cluster.stop(&some)?;
                format!("stopped {some:?}")
            }
            Kind::Power => {
                cluster.cut_power(at_most_two)?;
                dead = at_most_two.len();
                format!("no power at {at_most_two:?}")
            }
            Kind::PowerOfAll => {
                cluster.cut_power(&[0, 1, 2])?;
                "no power at all".to_owned()
            }
            Kind::Cut => cut(cluster, one, random)?,
            Kind::SlowLink => slow_link(cluster, one, random)?,
            Kind::Damage => damage::strike(cluster, one, random)?,
            Kind::Pause => {
                at_most_two.iter().try_for_each(|number| cluster.pause(*number))?;
                format!("paused {at_most_two:?}")
            }
            Kind::FullDisk => {
                cluster.fill_disk(one)?;
                format!("no room at {one}")
            }
            Kind::SlowDisk => slow_disks(cluster, at_most_two, random)?,
            Kind::HungDisk => cluster
                .hang_disk(one)
                .map(|()| format!("the disk of {one} hangs"))?,
            Kind::Clock => skew_clocks(cluster, &some, random)?,
            Kind::Bucket => format!(
                "{}{}",
                cluster.strike_bucket(random)?,
                perhaps_kill(cluster, one, random)?
            ),
            Kind::Two => {
                const LINKS_AND_CLOCKS: [Kind; 2] = [Kind::Cut, Kind::Pause];
                const NODES_AND_DISKS: [Kind; 4] =
                    [Kind::Kill, Kind::Power, Kind::PowerOfAll, Kind::FullDisk];
                let first = random.of(&LINKS_AND_CLOCKS).strike(cluster, random)?.what;
                std::thread::sleep(random.ms(0, SESSION_MS + 1000));
                let second = random.of(&NODES_AND_DISKS).strike(cluster, random)?.what;
                format!("{first}, then {second}")
            }
            Kind::Series => series(cluster, random)?,
        };
        Ok(Struck { what, dead })
    }
}

fn slow_link(cluster: &mut Cluster, number: usize, random: &mut Random) -> Result<String> {
    let kilobits = random.of(&[16, 128, 1024]);
    cluster.network.slow_down(number, kilobits)?;
    // Until the queue has filled.
    std::thread::sleep(random.ms(2000, 3000));
    Ok(format!("{kilobits} kbit/s on the link of {number}"))
}

fn slow_disks(cluster: &mut Cluster, numbers: &[usize], random: &mut Random) -> Result<String> {
    let writes = random.of(&[1, 5, 20]);
    numbers
        .iter()
        .try_for_each(|number| cluster.slow_disk(*number, writes))?;
    let fast = (0..NODES).find(|number| !numbers.contains(number)).unwrap_or(0);
    Ok(format!(
        "{writes} writes a second at {numbers:?}{}",
        perhaps_kill(cluster, fast, random)?
    ))
}

fn skew_clocks(cluster: &mut Cluster, numbers: &[usize], random: &mut Random) -> Result<String> {
    // Records more than an hour ahead of a broker are rightly refused, and a producer is rightly forgotten after a day.
    const SECONDS: [i64; 6] = [-3000, -120, -7, 7, 120, 72_000];
    let skews: Vec<i64> = numbers.iter().map(|_| random.of(&SECONDS)).collect();
    for (number, seconds) in numbers.iter().zip(&skews) {
        cluster.skew_clock(*number, *seconds)?;
    }
    let then = perhaps_kill(cluster, random.below(NODES), random)?;
    Ok(format!("clocks of {numbers:?} off by {skews:?} s{then}"))
}

/// Lets a fault take hold; every other time the cluster has to get over a death in that state.
fn perhaps_kill(cluster: &mut Cluster, number: usize, random: &mut Random) -> Result<String> {
    std::thread::sleep(random.ms(2000, 3000));
    if random.below(2) == 0 {
        return Ok(String::new());
    }
    cluster.kill(&[number])?;
    Ok(format!(", then killed {number}"))
}

/// Nodes die by turns, some while they start or copy what they lack.
fn series(cluster: &mut Cluster, random: &mut Random) -> Result<String> {
    let mut what = Vec::new();
    for _ in 0..3 + random.below(6) {
        let one = random.below(NODES);
        if cluster.is_running(one) {
            match random.below(2) {
                0 => cluster.kill(&[one])?,
                _ => cluster.cut_power(&[one])?,
            }
            what.push(one);
        }
        std::thread::sleep(random.ms(0, 2500));
        if random.below(3) > 0 {
            cluster.launch_missing()?;
        }
        std::thread::sleep(random.ms(0, 2500));
    }
    Ok(format!("{what:?} died one after the other"))
}

/// Links that fail, of one node or between all.
fn cut(cluster: &mut Cluster, number: usize, random: &mut Random) -> Result<String> {
    let node = Peer::Node(number);
    let others: Vec<Peer> = (0..NODES)
        .map(Peer::Node)
        .filter(|other| *other != node)
        .collect();
    let (what, mute, deaf): (_, Vec<Peer>, Vec<Peer>) = match random.below(6) {
        0 => (
            "alone",
            [&*others, &[Peer::Clients]].concat(),
            [&*others, &[Peer::Clients]].concat(),
        ),
        1 => ("cut off from the others", others.clone(), others),
        2 => ("mute", others, Vec::new()),
        3 => ("deaf", Vec::new(), others),
        4 => (
            "cut off from one other",
            others[..1].to_vec(),
            others[..1].to_vec(),
        ),
        _ => ("cut off from clients", vec![Peer::Clients], vec![Peer::Clients]),
    };
    for peer in mute {
        cluster.network.cut(node, peer)?;
    }
    for peer in deaf {
        cluster.network.cut(peer, node)?;
    }
    Ok(format!("{number} is {what}"))
}
