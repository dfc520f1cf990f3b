//! The network between nodes and clients: links that are cut, lossy, paused or slow, and connections that stall.

use std::collections::BTreeMap;

use storage::Random;

use super::messages::Question;
use super::setup::one_of;

/// A node's id, or 0 for all clients.
pub(super) type Place = i32;

/// The longest that a link pauses or a connection stalls.
const STALL_MS: u64 = 8_000;

/// What is wrong with one direction of a link.
#[derive(Clone, Copy, Debug)]
enum Fault {
    Cut,
    /// Messages are held until this time.
    Paused(i64),
    Slow,
}

/// The kinds of requests, for seeds in which the connections of some kinds stall.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Traffic {
    Isr,
    Lifecycle,
    Fetch,
    Produce,
    Coordinators,
    Other,
}

impl Traffic {
    pub(super) fn of(question: &Question) -> Traffic {
        match question {
            Question::Alter { .. } => Traffic::Isr,
            Question::Register(_) | Question::Beat(_) | Question::Place { .. } => Traffic::Lifecycle,
            Question::Fetch(_) | Question::Bounds(..) => Traffic::Fetch,
            Question::Produce { .. } | Question::Transact(_) => Traffic::Produce,
            Question::Transaction(_) | Question::Mark(..) | Question::State(..) => Traffic::Coordinators,
            _ => Traffic::Other,
        }
    }
}

/// See the module.
#[derive(Debug)]
pub(super) struct Network {
    /// The longest delay without faults.
    usual_ms: u64,
    faults: BTreeMap<(Place, Place), Fault>,
    /// One message in so many is lost, and others are late.
    lossy: Option<u64>,
    /// One message of each kind in so many stalls, while newer connections work.
    stalls: Vec<(Traffic, u64)>,
    /// Fetches and fetch responses from this node are lost, while its other connections work.
    pub(super) drops_fetches_of: Option<Place>,
}

impl Network {
    pub(super) fn new(usual_ms: u64) -> Network {
        Network {
            usual_ms,
            faults: BTreeMap::new(),
            lossy: None,
            stalls: Vec::new(),
            drops_fetches_of: None,
        }
    }

    /// Draws the kinds of connections that stall from now on.
    pub(super) fn draw_stalls(&mut self, one_in: u64, random: &mut Random) {
        let kinds = [
            (Traffic::Isr, 2),
            (Traffic::Lifecycle, 12),
            (Traffic::Fetch, one_of(random, [5, 12, 50])),
            (Traffic::Produce, 20),
            (Traffic::Coordinators, 20),
        ];
        self.stalls = kinds.into_iter().filter(|_| random.one_in(one_in)).collect();
    }

    /// The delay of a message; `None` if it is lost.
    pub(super) fn delay_ms(
        &self,
        link: (Place, Place),
        traffic: Traffic,
        now_ms: i64,
        random: &mut Random,
    ) -> Option<i64> {
        if link.0 == link.1 {
            return Some(0);
        }
        if traffic == Traffic::Fetch && self.drops_fetches_of == Some(link.0) {
            return None;
        }
        if self.lossy.is_some_and(|one_in| random.one_in(one_in)) {
            return None;
        }
        let stalls = self.stalls.iter().find(|(kind, _)| *kind == traffic);
        let (held_ms, most_ms) = match self.faults.get(&link) {
            Some(Fault::Cut) => return None,
            Some(Fault::Paused(until_ms)) if now_ms < *until_ms => (until_ms - now_ms, self.usual_ms),
            Some(Fault::Slow) => (0, 1_200),
            _ if stalls.is_some_and(|(_, one_in)| random.one_in(*one_in)) => {
                (0, one_of(random, [STALL_MS / 4, STALL_MS, STALL_MS]))
            }
            _ if self.lossy.is_some() && random.one_in(20) => (0, 3_000),
            _ => (0, self.usual_ms),
        };
        Some(held_ms + 1 + i64::try_from(random.below(most_ms)).unwrap_or(0))
    }

    /// Cuts, pauses or slows these links.
    pub(super) fn disturb(
        &mut self,
        links: impl IntoIterator<Item = (Place, Place)>,
        now_ms: i64,
        random: &mut Random,
    ) {
        let paused = Fault::Paused(now_ms + i64::try_from(random.below(STALL_MS)).unwrap_or(0));
        let fault = one_of(random, [Fault::Cut, Fault::Cut, paused, paused, Fault::Slow]);
        self.faults.extend(links.into_iter().map(|link| (link, fault)));
    }

    /// The same for all links of a node, in one direction or both.
    pub(super) fn isolate(&mut self, place: Place, nodes: i32, now_ms: i64, random: &mut Random) {
        let ways = random.below(3);
        let others = (0..=nodes).filter(|other| *other != place);
        let links = others.flat_map(|other| {
            [
                (ways != 0).then_some((place, other)),
                (ways != 1).then_some((other, place)),
            ]
        });
        self.disturb(links.flatten(), now_ms, random);
    }

    pub(super) fn toggle_loss(&mut self, random: &mut Random) {
        self.lossy = self.lossy.is_none().then(|| random.between(5, 40));
    }

    pub(super) fn heal_links(&mut self) {
        self.faults.clear();
    }

    pub(super) fn heal(&mut self) {
        *self = Network::new(self.usual_ms);
    }
}
