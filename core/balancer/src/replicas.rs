//! Evening out replicas between brokers.
//!
//! One number says how uneven a cluster is: over all brokers, the sum of the squares of their replicas, of their replicas
//! of each topic, and of their bytes in mean replicas. A move is made only if it puts a partition into one more rack, or
//! makes that number smaller and keeps the racks. So no sequence of moves comes back to where it was.

use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};

use crate::loads::Loads;
use crate::step::{Purpose, Step, amount};

/// Of so many replicas that could make a move the best is taken: looking at all would cost their square.
const CHOICE: usize = 48;

/// What one broker has more than another.
#[derive(Clone, Copy, Debug)]
struct Gap {
    from: usize,
    to: usize,
    replicas: i128,
    bytes: i128,
    /// Whether the bytes alone are worth a move.
    is_heavy: bool,
}

impl Loads<'_> {
    /// Moves replicas that share a rack to racks that their partition lacks.
    pub(crate) fn spread_over_racks(&mut self, most: usize, steps: &mut Vec<Step>) {
        let sharing = self.nodes_that(|node| node.shares());
        for part in 0..self.parts.len() {
            if steps.len() >= most {
                return;
            }
            if let Some((from, to)) = self.wider(part, &sharing) {
                let reason = format!(
                    "broker {} shares a rack with another replica; broker {} is in a rack with none",
                    self.nodes[from].id, self.nodes[to].id
                );
                let action = self.moved(part, from, to);
                steps.push(self.step(part, action, Purpose::Evenness, reason));
            }
        }
    }

    /// The best move that puts a partition into one more rack.
    pub(crate) fn wider(&self, at: usize, sharing: &[usize]) -> Option<(usize, usize)> {
        let part = &self.parts[at];
        if !part.is_free() {
            return None;
        }
        let in_rack_of = |node: usize| {
            let holders = part.holders.iter();
            holders
                .filter(|it| self.nodes[**it].rack == self.nodes[node].rack)
                .count()
        };
        let crowded = part.holders.iter().copied().filter(|it| in_rack_of(*it) > 1);
        let from = crowded.max_by_key(|it| self.cost(at, *it))?;
        let fits = |to: &usize| in_rack_of(*to) == 0 && self.nodes[*to].affords(part.bytes);
        let to = sharing
            .iter()
            .copied()
            .filter(fits)
            .min_by_key(|it| self.cost(at, *it))?;
        Some((from, to))
    }

    /// Moves replicas from the fullest brokers to the emptiest while that helps.
    pub(crate) fn even_replicas(&mut self, most: usize, steps: &mut Vec<Step>) {
        let mut sharing = self.nodes_that(|node| node.shares());
        // Half of what makes the balancer begin, so that it does not begin again soon.
        let slack = self
            .settings
            .slack_in_bytes(self.mean(&sharing, |at| self.nodes[at].bytes))
            / 2;
        let mut held = vec![VecDeque::new(); self.nodes.len()];
        for part in self.mixed() {
            for holder in &self.parts[part].holders {
                held[*holder].push_back(part);
            }
        }
        // A pair that has nothing to move may have later: the next plan looks again.
        let mut spent = BTreeSet::new();
        while steps.len() < most {
            sharing.sort_by_key(|at| self.nodes[*at].replicas * self.unit + self.nodes[*at].bytes);
            let fullest_first = sharing.iter().rev();
            let mut pairs = fullest_first.flat_map(|from| sharing.iter().map(move |to| (*from, *to)));
            let found = pairs.find_map(|(from, to)| {
                if from == to || spent.contains(&(from, to)) {
                    return None;
                }
                let gap = self.gap(from, to, slack);
                let part = self.best_for(gap, &mut held[from]);
                if part.is_none() {
                    spent.insert((from, to));
                }
                Some((gap, part?))
            });
            let Some((gap, part)) = found else { return };
            let reason = self.why_moved(gap, part);
            let action = self.moved(part, gap.from, gap.to);
            steps.push(self.step(part, action, Purpose::Evenness, reason));
        }
    }

    fn gap(&self, from: usize, to: usize, slack: i128) -> Gap {
        let bytes = self.nodes[from].bytes - self.nodes[to].bytes;
        Gap {
            from,
            to,
            replicas: self.nodes[from].replicas - self.nodes[to].replicas,
            bytes,
            is_heavy: bytes > slack,
        }
    }

    /// The replica to move over a gap: one of a topic that is uneven there too, and of the size that closes the gap in bytes
    /// together with that in replicas, so that no byte has to go back. Where bytes are even that is the smallest.
    fn best_for(&self, gap: Gap, held: &mut VecDeque<usize>) -> Option<usize> {
        let wanted = gap.bytes.max(0) / gap.replicas.max(2);
        let mut choice = Vec::new();
        // Each search goes on where the last one ended.
        for _ in 0..held.len() {
            let part = held.pop_front()?;
            if self.parts[part].is_free() {
                held.push_back(part);
                choice.extend(self.helps(gap, part).then_some(part));
            }
            if choice.len() == CHOICE {
                break;
            }
        }
        choice.into_iter().min_by_key(|part| {
            let of_topic = self.gap_in_topic(gap, *part);
            let off = (self.parts[*part].bytes - wanted).abs();
            (
                Reverse(of_topic.min(2)),
                off * 4 / self.unit,
                Reverse(of_topic),
                off,
            )
        })
    }

    fn gap_in_topic(&self, gap: Gap, part: usize) -> i128 {
        self.of_topic(part, gap.from) - self.of_topic(part, gap.to)
    }

    fn helps(&self, gap: Gap, at: usize) -> bool {
        let (part, of_topic) = (&self.parts[at], self.gap_in_topic(gap, at));
        let is_worth_it = gap.replicas > 1 || of_topic > 2 || (gap.is_heavy && part.bytes > 0);
        // Half of what the sum of squares loses.
        let gain =
            || (gap.replicas + of_topic - 2) * self.unit * self.unit + part.bytes * (gap.bytes - part.bytes);
        is_worth_it
            && !part.holders.contains(&gap.to)
            && gain() > 0
            && self.nodes[gap.to].affords(part.bytes)
            && self.spread_after(at, gap.from, gap.to) >= self.spread(at)
    }

    fn why_moved(&self, gap: Gap, part: usize) -> String {
        let (from, to) = (&self.nodes[gap.from], &self.nodes[gap.to]);
        let (more, less) = if gap.replicas > 1 {
            (format!("{} replicas", from.replicas), to.replicas.to_string())
        } else if gap.is_heavy {
            (amount(from.bytes), amount(to.bytes))
        } else {
            let more = format!("{} replicas of this topic", self.of_topic(part, gap.from));
            (more, self.of_topic(part, gap.to).to_string())
        };
        format!("broker {} has {more}, broker {} has {less}", from.id, to.id)
    }
}
