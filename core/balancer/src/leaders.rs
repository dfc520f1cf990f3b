//! Who leads: not a slow broker, and all others alike.
//!
//! What is counted is who is first in the list of replicas, for the controller gives leaderships back to that one.

use crate::facts::Pace;
use crate::loads::Loads;
use crate::plan::Aim;
use crate::step::{Purpose, Step};

/// Which changes a pass over the partitions makes. The first passes leave the later ones little to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pass {
    /// From above the mean to below it, where that evens out the topic too.
    Topics,
    /// From above the mean to below it.
    Mean,
    /// Any that helps.
    Rest,
}

impl Loads<'_> {
    /// The replicas of a partition that could be elected, and are wanted as leaders.
    fn candidates(&self, part: usize) -> impl Iterator<Item = usize> {
        let part = &self.parts[part];
        part.holders.iter().copied().filter(move |at| {
            let node = &self.nodes[*at];
            node.may_lead() && part.facts.leader.is_some() && part.facts.in_sync.contains(&node.id)
        })
    }

    /// Takes from slow brokers what they lead, and what the controller would give them.
    pub(crate) fn relieve(&mut self, most: usize, steps: &mut Vec<Step>) {
        for at in 0..self.parts.len() {
            let part = &self.parts[at];
            if steps.len() >= most {
                return;
            }
            let leader = part.facts.leader.and_then(|id| self.node(id));
            let mut in_front = leader.into_iter().chain(part.holders.first().copied());
            let slow = in_front.find(|it| self.nodes[*it].pace == Pace::Slow);
            let Some(slow) = slow.filter(|_| !part.is_busy) else {
                continue;
            };
            let candidates = self.candidates(at);
            if let Some(to) = candidates.min_by_key(|it| (Some(*it) != leader, self.nodes[*it].leaders)) {
                let reason = format!("broker {} has a slow disk", self.nodes[slow].id);
                let action = self.led(at, to);
                steps.push(self.step(at, action, Purpose::Pace, reason));
            }
        }
    }

    /// Evens out leaderships; short of that aim, only by giving some to brokers that were slow.
    pub(crate) fn even_leaders(&mut self, aim: Aim, most: usize, steps: &mut Vec<Step>) {
        let leading = self.nodes_that(|node| node.may_lead());
        let mean = self.mean(&leading, |at| self.nodes[at].leaders);
        let order = self.mixed();
        for pass in [Pass::Topics, Pass::Mean, Pass::Rest] {
            for part in order.iter().copied() {
                if steps.len() >= most {
                    return;
                }
                let Some((from, to)) = self.better_leader(part, aim, pass, mean) else {
                    continue;
                };
                let (from, node) = (&self.nodes[from], &self.nodes[to]);
                let (purpose, again) = match node.pace {
                    Pace::Recovered => (Purpose::Pace, ", and its disk has recovered"),
                    Pace::Usual | Pace::Slow => (Purpose::Evenness, ""),
                };
                let reason = format!(
                    "broker {} leads {} partitions, broker {} leads {}{again}",
                    from.id, from.leaders, node.id, node.leaders
                );
                let action = self.led(part, to);
                steps.push(self.step(part, action, purpose, reason));
            }
        }
    }

    fn better_leader(&self, at: usize, aim: Aim, pass: Pass, mean: i128) -> Option<(usize, usize)> {
        let part = &self.parts[at];
        let from = *part.holders.first()?;
        let is_wanted = |to: &usize| match self.nodes[*to].pace {
            // What was taken from it comes back, of whatever topic.
            Pace::Recovered => !part.is_busy,
            Pace::Usual | Pace::Slow => aim == Aim::Evenness && part.is_free(),
        };
        let to = self
            .candidates(at)
            .filter(is_wanted)
            .min_by_key(|it| self.nodes[*it].leaders)?;
        let (more, fewer) = (self.nodes[from].leaders, self.nodes[to].leaders);
        let crosses_mean = more > mean && fewer < mean;
        let is_its_turn = match pass {
            Pass::Topics => crosses_mean && self.led_of_topic(at, from) - self.led_of_topic(at, to) > 1,
            Pass::Mean => crosses_mean,
            Pass::Rest => true,
        };
        (more - fewer > 1 && is_its_turn).then_some((from, to))
    }

    /// Elects first replicas that do not lead.
    pub(crate) fn elect_preferred(&mut self, most: usize, steps: &mut Vec<Step>) {
        for at in 0..self.parts.len() {
            let part = &self.parts[at];
            let first = self
                .candidates(at)
                .next()
                .filter(|it| part.holders.first() == Some(it));
            if let Some(first) = first
                && steps.len() < most
                && part.is_free()
                && part.facts.leader != Some(self.nodes[first].id)
            {
                let action = self.led(at, first);
                let reason = "the preferred leader is in the ISR".to_owned();
                steps.push(self.step(at, action, Purpose::Evenness, reason));
            }
        }
    }
}
