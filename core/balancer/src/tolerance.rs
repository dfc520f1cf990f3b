//! Whether a cluster is uneven enough for the balancer to begin by itself. Once begun it goes much further.

use crate::facts::Facts;
use crate::loads::Loads;
use crate::settings::Settings;
use crate::step::amount;

/// The first thing that is beyond the tolerance, in words.
pub fn unevenness(facts: &Facts, settings: &Settings) -> Option<String> {
    let loads = Loads::of(facts, settings);
    let sharing = loads.nodes_that(|node| node.shares());
    let leading = loads.nodes_that(|node| node.may_lead());
    let bytes = || {
        let share = loads.mean(&sharing, |at| loads.nodes[at].bytes);
        let mut nodes = sharing.iter().map(|at| &loads.nodes[*at]);
        let node = nodes.find(|node| (node.bytes - share).abs() > settings.slack_in_bytes(share))?;
        let (id, has, share) = (node.id, amount(node.bytes), amount(share));
        Some(format!("broker {id} has {has} (target {share})"))
    };
    let counted = loads.count_beyond(&sharing, "replicas", |at| loads.nodes[at].replicas);
    counted
        .or_else(bytes)
        .or_else(|| loads.count_beyond(&leading, "leaderships", |at| loads.nodes[at].leaders))
        .or_else(|| loads.racks_beyond(&sharing))
        .or_else(|| loads.topic_beyond(&sharing))
        .or_else(|| sharing.iter().find_map(|at| loads.disk_beyond(*at)))
}

impl Loads<'_> {
    fn count_beyond(&self, nodes: &[usize], what: &str, of: impl Fn(usize) -> i128) -> Option<String> {
        let share = self.mean(nodes, &of);
        let furthest = nodes.iter().copied().max_by_key(|at| (of(*at) - share).abs())?;
        let (id, has) = (self.nodes[furthest].id, of(furthest));
        ((has - share).abs() > self.settings.slack_in_replicas(share))
            .then(|| format!("broker {id} has {has} {what} (target {share})"))
    }

    fn racks_beyond(&self, sharing: &[usize]) -> Option<String> {
        let narrow = (0..self.parts.len()).filter(|part| self.wider(*part, sharing).is_some());
        let count = narrow.count() as u64;
        (count > self.settings.tolerance_replicas)
            .then(|| format!("{count} partitions could span more racks"))
    }

    fn topic_beyond(&self, sharing: &[usize]) -> Option<String> {
        let is_first = |at: &usize| self.parts[*at].facts.name.partition == 0 && !self.parts[*at].is_excluded;
        (0..self.parts.len()).filter(is_first).find_map(|part| {
            let what = format!("replicas of {}", self.parts[part].facts.name.topic);
            self.count_beyond(sharing, &what, |node| self.of_topic(part, node))
        })
    }

    fn disk_beyond(&self, node: usize) -> Option<String> {
        let mut disks = self.disks(node).into_iter();
        let disk = disks.find(|it| (it.bytes - it.share).abs() > self.settings.slack_in_bytes(it.share))?;
        Some(format!(
            "{} on broker {} holds {} (target {})",
            disk.dir.path,
            self.nodes[node].id,
            amount(disk.bytes),
            amount(disk.share)
        ))
    }
}
