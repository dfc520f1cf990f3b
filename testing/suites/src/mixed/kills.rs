//! Nodes of both kinds are killed while they lead, under a controller of either kind, and followers of the other kind go on.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use harness::program::note;
use harness::replicas::records;

use super::cluster::{Cluster, Kind};
use super::load::Load;
use super::quorum;

/// The topics whose leaders are coordinators.
const COORDINATORS: [&str; 3] = ["__consumer_offsets", "__transaction_state", "__share_group_state"];
/// With so many kills a side each node has been killed.
const KILLS_OF_ALL: usize = 6;
/// How long the load is busy before a kill, so that it meets requests under way.
const BUSY: Duration = Duration::from_millis(400);
/// On a busy machine a node may lose what it leads just before it is killed. That kill does not count.
const TRIES: usize = 5;

/// What the kills of one side have come to.
#[derive(Default)]
struct Side {
    kills: BTreeMap<i32, usize>,
    as_controller: usize,
    /// How many partitions with records the other kind took over, by topic.
    taken_over: BTreeMap<String, usize>,
}

/// Kills so many leaders of each kind; the figures.
pub(super) fn run(cluster: &mut Cluster, load: &mut Load, kills: usize) -> Result<String> {
    let mut sides = BTreeMap::from([Kind::Theirs, Kind::Ours].map(|kind| (kind, Side::default())));
    for pair in 0..kills {
        // Under a controller of each kind in turn: a node of the other kind, then one of its own, which is itself half the time.
        let ruling = if pair % 2 == 0 { Kind::Theirs } else { Kind::Ours };
        quorum::hand_to(cluster, ruling)?;
        for kind in [ruling.other(), ruling] {
            let (side, began) = (sides.entry(kind).or_default(), Instant::now());
            let controller = cluster.broker_of(quorum::status(cluster)?.leader);
            let spared = kind
                .ids()
                .into_iter()
                .filter(|id| (*id == controller) == (Kind::of(controller) == kind && pair % 4 < 2));
            let victim = spared
                .min_by_key(|id| side.kills.get(id).copied())
                .context("a side has nodes")?;
            let taken = kill_leader(cluster, load, victim).with_context(|| {
                format!(
                    "kill {} of {kind}, node {victim} under controller {controller}",
                    pair + 1
                )
            })?;
            println!(
                "kill {} of {kind}: node {victim} under controller {controller}; the other kind took over {} partitions; {:.1?}",
                pair + 1,
                taken.len(),
                began.elapsed()
            );
            *side.kills.entry(victim).or_default() += 1;
            side.as_controller += usize::from(victim == controller);
            taken
                .into_iter()
                .for_each(|topic| *side.taken_over.entry(topic).or_default() += 1);
        }
        if pair % 5 == 4 {
            load.wait_for_all()?;
        }
    }
    let mut figures = Vec::new();
    for (kind, side) in sides {
        let coordinators = COORDINATORS.map(|topic| side.taken_over.get(topic).copied().unwrap_or(0));
        ensure!(
            kills < KILLS_OF_ALL || !coordinators.contains(&0),
            "of {kind} the other kind took over {coordinators:?} of {COORDINATORS:?}"
        );
        let [groups, transactions, shares] = coordinators;
        figures.push(format!(
            "{kills} kills of {kind} ({} as the controller), after which the other kind led {} partitions, \
             {groups} of groups, {transactions} of transactions and {shares} of shares",
            side.as_controller,
            side.taken_over.values().sum::<usize>()
        ));
    }
    Ok(figures.join("; "))
}

/// The topic of each partition with records that it led, and that a node of the other kind leads now.
fn kill_leader(cluster: &mut Cluster, load: &mut Load, victim: i32) -> Result<Vec<String>> {
    for _ in 0..TRIES {
        let mut led = cluster.elect_preferred()?;
        let has_records = |name| records(&cluster.data(victim).join(name)).is_ok_and(|it| !it.is_empty());
        led.retain(|it| it.leader == victim && has_records(it.name()));
        load.wait_for_writes()?;
        kill(cluster, load, victim)?;
        let mut taken = cluster.wait_until_in_sync()?;
        taken.retain(|it| {
            Kind::of(it.leader) != Kind::of(victim) && led.iter().any(|was| was.name() == it.name())
        });
        if !taken.is_empty() {
            return Ok(taken.into_iter().map(|it| it.topic).collect());
        }
    }
    anyhow::bail!("no node of the other kind takes over")
}

/// Kills a node under a busy load, and starts it again at once: it is let in when its session has ended. Its dedicated
/// controller dies with it if that is the active one.
pub(super) fn kill(cluster: &mut Cluster, load: &mut Load, victim: i32) -> Result<()> {
    let active = quorum::status(cluster)?.leader;
    let controller = Some(active).filter(|it| *it != victim && cluster.broker_of(*it) == victim);
    let mut victims = controller.into_iter().chain([victim]);
    load.busy()?;
    std::thread::sleep(BUSY);
    victims.clone().try_for_each(|id| cluster.group_of(id).kill(id))?;
    load.calm()?;
    note(&cluster.nodes.home, &format!("node {victim} was killed"))?;
    victims.try_for_each(|id| cluster.group_of(id).resume(id))
}
