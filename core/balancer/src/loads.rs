//! The facts as sums, by numbers instead of names, and kept up while steps are planned. A running move counts as ended.

use std::collections::{BTreeMap, BTreeSet};

use model::{BrokerId, TopicPartition};

use crate::facts::{Broker, Dir, Facts, Pace, Partition};
use crate::settings::Settings;
use crate::step::{Action, Purpose, Step};

/// No partition counts for more, whatever a broker says: products of sums then fit.
const BYTES_MAX: u64 = 1 << 48;
/// What is smaller than this needs no room to speak of, and differences between such sizes do not count.
const SMALL: i128 = 1 << 20;

/// A broker, and what it carries.
#[derive(Debug, Default)]
pub(crate) struct Node<'a> {
    pub(crate) id: BrokerId,
    pub(crate) rack: usize,
    pub(crate) is_up: bool,
    pub(crate) leaves: bool,
    pub(crate) pace: Pace,
    pub(crate) dirs: &'a [Dir],
    pub(crate) replicas: i128,
    pub(crate) bytes: i128,
    /// Of how many partitions it is the first replica.
    pub(crate) leaders: i128,
    /// What its open directories can take together; `None` where there is no telling.
    spare: Option<i128>,
    /// What the emptiest of them can.
    spare_in_one: i128,
    /// How much of `spare` is not for evenness. The controller chooses the directory, without knowing sizes, and several may
    /// share a disk: the fullest has to be able to take all that is on its way.
    reserved: i128,
    has_open_dir: bool,
}

impl<'a> Node<'a> {
    fn of(broker: &'a Broker, rack: usize) -> Node<'a> {
        let open = || broker.dirs.iter().filter(|dir| dir.is_open);
        let spares = || open().map(|dir| dir.room.map(|room| room.spare().max(0)));
        let ample = open().filter_map(Dir::ample).min().unwrap_or(0);
        Node {
            id: broker.id,
            rack,
            is_up: broker.is_up,
            leaves: broker.is_draining,
            pace: broker.pace,
            dirs: &broker.dirs,
            spare: spares().sum(),
            spare_in_one: spares().flatten().max().unwrap_or(0),
            reserved: spares().flatten().sum::<i128>() - ample,
            has_open_dir: open().next().is_some(),
            ..Node::default()
        }
    }

    /// Why it cannot take a replica of this size.
    pub(crate) fn refuses(&self, bytes: i128) -> Option<&'static str> {
        let is_full = |spare: i128| bytes > SMALL && bytes > spare.min(self.spare_in_one);
        [
            (self.leaves, "is draining"),
            (!self.is_up, "is offline"),
            (self.dirs.is_empty(), "is unreachable"),
            (!self.has_open_dir, "has only cordoned or failed log directories"),
            (self.spare.is_some_and(is_full), "has too little disk space"),
        ]
        .into_iter()
        .find_map(|(is_so, why)| is_so.then_some(why))
    }

    /// Whether it can take a replica of this size that could as well stay where it is.
    pub(crate) fn affords(&self, bytes: i128) -> bool {
        let is_tight = |spare: i128| bytes > SMALL && bytes > spare - self.reserved;
        self.refuses(bytes).is_none() && !self.spare.is_some_and(is_tight)
    }

    /// Whether it has a share of the replicas.
    pub(crate) fn shares(&self) -> bool {
        self.may_lead() && self.has_open_dir
    }

    /// Whether it has a share of the leaderships.
    pub(crate) fn may_lead(&self) -> bool {
        self.is_up && !self.leaves && self.pace != Pace::Slow
    }
}

/// A partition, and where it lies.
#[derive(Debug)]
pub(crate) struct Part<'a> {
    pub(crate) facts: &'a Partition,
    pub(crate) topic: usize,
    /// Its nodes, the preferred leader first.
    pub(crate) holders: Vec<usize>,
    pub(crate) bytes: i128,
    /// It moves, or has a step in this plan: the steps of a plan do not depend on each other.
    pub(crate) is_busy: bool,
    pub(crate) is_excluded: bool,
}

impl Part<'_> {
    /// Whether it may be touched for the sake of evenness.
    pub(crate) fn is_free(&self) -> bool {
        !self.is_busy && !self.is_excluded
    }
}

/// See the module.
#[derive(Debug)]
pub(crate) struct Loads<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) nodes: Vec<Node<'a>>,
    pub(crate) parts: Vec<Part<'a>>,
    pub(crate) by_name: BTreeMap<&'a TopicPartition, usize>,
    by_id: BTreeMap<BrokerId, usize>,
    /// For each topic, the replicas and the leaders on each node.
    of_topics: Vec<(i32, i32)>,
    /// The bytes that weigh as much as one replica more: those of a mean one. No step changes that.
    pub(crate) unit: i128,
}

impl<'a> Loads<'a> {
    pub(crate) fn of(facts: &'a Facts, settings: &'a Settings) -> Loads<'a> {
        let nodes = nodes(facts);
        let mut loads = Loads {
            settings,
            by_id: nodes.iter().enumerate().map(|(at, node)| (node.id, at)).collect(),
            nodes,
            parts: Vec::new(),
            by_name: BTreeMap::new(),
            of_topics: Vec::new(),
            unit: SMALL,
        };
        let mut topics = BTreeMap::new();
        for partition in &facts.partitions {
            let next = topics.len();
            loads.by_name.insert(&partition.name, loads.parts.len());
            loads.parts.push(Part {
                facts: partition,
                topic: *topics.entry(&partition.name.topic).or_insert(next),
                holders: partition.target().filter_map(|id| loads.node(id)).collect(),
                bytes: 0,
                is_busy: partition.is_moving(),
                is_excluded: settings.excludes(&partition.name.topic),
            });
        }
        loads.of_topics = vec![(0, 0); topics.len() * loads.nodes.len()];
        loads.take_sizes();
        (0..loads.parts.len()).for_each(|part| loads.count(part, 1));
        let replicas: i128 = loads.nodes.iter().map(|node| node.replicas).sum();
        let bytes: i128 = loads.nodes.iter().map(|node| node.bytes).sum();
        loads.unit = (bytes / replicas.max(1)).max(SMALL);
        loads
    }

    /// Afterwards the room of a node is what it would have without its replicas, which are counted next: so what has not
    /// arrived yet, or not when the broker was asked, takes its room too.
    fn take_sizes(&mut self) {
        for (at, node) in self.nodes.iter_mut().enumerate() {
            for dir in node.dirs {
                for (name, bytes) in &dir.replicas {
                    let Some(part) = self.by_name.get(name).map(|part| &mut self.parts[*part]) else {
                        continue;
                    };
                    let bytes = i128::from(BYTES_MAX.min(*bytes));
                    part.bytes = part.bytes.max(bytes);
                    if part.holders.contains(&at) {
                        node.spare = node.spare.map(|spare| spare + bytes);
                    }
                }
                for part in dir.arriving.iter().filter_map(|name| self.by_name.get(name)) {
                    self.parts[*part].is_busy = true;
                }
            }
        }
    }

    /// Adds a partition to the sums, or with -1 takes it out.
    fn count(&mut self, part: usize, sign: i32) {
        let (part, width) = (&self.parts[part], self.nodes.len());
        for (place, holder) in part.holders.iter().enumerate() {
            let leads = if place == 0 { sign } else { 0 };
            let node = &mut self.nodes[*holder];
            node.replicas += i128::from(sign);
            node.leaders += i128::from(leads);
            node.bytes += i128::from(sign) * part.bytes;
            node.spare = node.spare.map(|spare| spare - i128::from(sign) * part.bytes);
            let of_topic = &mut self.of_topics[part.topic * width + holder];
            *of_topic = (of_topic.0 + sign, of_topic.1 + leads);
        }
    }

    pub(crate) fn node(&self, id: BrokerId) -> Option<usize> {
        self.by_id.get(&id).copied()
    }

    /// The nodes of which something holds.
    pub(crate) fn nodes_that(&self, holds: impl Fn(&Node<'a>) -> bool) -> Vec<usize> {
        (0..self.nodes.len())
            .filter(|at| holds(&self.nodes[*at]))
            .collect()
    }

    /// The mean of something over some nodes.
    pub(crate) fn mean(&self, nodes: &[usize], of: impl Fn(usize) -> i128) -> i128 {
        nodes.iter().map(|at| of(*at)).sum::<i128>() / nodes.len().max(1) as i128
    }

    /// The replicas that a node has of the topic of a partition.
    pub(crate) fn of_topic(&self, part: usize, node: usize) -> i128 {
        self.of_topics[self.parts[part].topic * self.nodes.len() + node]
            .0
            .into()
    }

    /// The leaderships that it has of that topic.
    pub(crate) fn led_of_topic(&self, part: usize, node: usize) -> i128 {
        self.of_topics[self.parts[part].topic * self.nodes.len() + node]
            .1
            .into()
    }

    /// In how many racks some nodes are.
    pub(crate) fn racks_of(&self, nodes: impl Iterator<Item = usize> + Clone) -> usize {
        let racks = nodes.map(|at| self.nodes[at].rack);
        let is_first = |(place, rack): &(usize, usize)| !racks.clone().take(*place).any(|it| it == *rack);
        racks.clone().enumerate().filter(is_first).count()
    }

    /// In how many racks a partition lies.
    pub(crate) fn spread(&self, part: usize) -> usize {
        self.racks_of(self.parts[part].holders.iter().copied())
    }

    /// In how many it would after a move.
    pub(crate) fn spread_after(&self, part: usize, from: usize, to: usize) -> usize {
        let holders = self.parts[part].holders.iter();
        self.racks_of(holders.map(|at| if *at == from { to } else { *at }))
    }

    /// What one more replica of a partition adds to the unevenness of a node; see `replicas`.
    pub(crate) fn cost(&self, part: usize, node: usize) -> i128 {
        let counts = self.nodes[node].replicas + self.of_topic(part, node);
        counts * self.unit * self.unit + self.parts[part].bytes * self.nodes[node].bytes
    }

    /// All partitions in an order that is always the same, and mixes topics and sizes.
    pub(crate) fn mixed(&self) -> Vec<usize> {
        let mut order: Vec<usize> = (0..self.parts.len()).collect();
        order.sort_by_cached_key(|at| (*at as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15));
        order
    }

    /// Counts a replica at another node, in the same place of the list.
    pub(crate) fn moved(&mut self, part: usize, from: usize, to: usize) -> Action {
        let holders = self.parts[part].holders.iter();
        let holders = holders.map(|at| if *at == from { to } else { *at }).collect();
        Action::Move {
            from: self.nodes[from].id,
            to: self.nodes[to].id,
            replicas: self.hold(part, holders),
        }
    }

    /// Counts a replica as the first.
    pub(crate) fn led(&mut self, part: usize, by: usize) -> Action {
        let others = self.parts[part].holders.iter().copied().filter(|at| *at != by);
        let mut holders: Vec<usize> = std::iter::once(by).chain(others).collect();
        // When the leader stops, the controller takes the next in the list.
        holders.sort_by_key(|at| self.nodes[*at].pace == Pace::Slow);
        Action::Lead {
            to: self.nodes[by].id,
            replicas: self.hold(part, holders),
        }
    }

    fn hold(&mut self, part: usize, holders: Vec<usize>) -> Vec<BrokerId> {
        self.count(part, -1);
        let ids = holders.iter().map(|at| self.nodes[*at].id).collect();
        self.parts[part].holders = holders;
        self.parts[part].is_busy = true;
        self.count(part, 1);
        ids
    }

    pub(crate) fn step(&self, part: usize, action: Action, purpose: Purpose, reason: String) -> Step {
        let part = &self.parts[part];
        let copies = matches!(action, Action::Move { .. } | Action::Shift { .. });
        Step {
            partition: part.facts.name.clone(),
            bytes: u64::try_from(part.bytes).ok().filter(|_| copies).unwrap_or(0),
            action,
            purpose,
            reason,
        }
    }
}

/// The registered brokers, and behind them those that are gone and still named.
fn nodes(facts: &Facts) -> Vec<Node<'_>> {
    let mut racks = BTreeMap::new();
    let mut nodes = Vec::new();
    for broker in &facts.brokers {
        let next = racks.len();
        nodes.push(Node::of(broker, *racks.entry(&broker.rack).or_insert(next)));
    }
    let registered: BTreeSet<BrokerId> = nodes.iter().map(|node| node.id).collect();
    let named = facts.partitions.iter().flat_map(|partition| &partition.replicas);
    let gone: BTreeSet<_> = named.filter(|id| !registered.contains(*id)).collect();
    nodes.extend(gone.into_iter().map(|id| Node {
        id: *id,
        rack: racks.len(),
        leaves: true,
        ..Node::default()
    }));
    nodes
}
