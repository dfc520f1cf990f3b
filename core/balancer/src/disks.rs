//! Evening out the log directories of each broker, each by the size of its file system.
//!
//! A replica goes to another directory only if that is then no further above its share than the one it left: nothing
//! comes back.

use crate::facts::Dir;
use crate::loads::Loads;
use crate::step::{Action, Purpose, Step, amount};

/// An open directory of a broker that has several.
#[derive(Debug)]
pub(crate) struct Disk<'a> {
    pub(crate) dir: &'a Dir,
    pub(crate) bytes: i128,
    /// What it would hold if all were equally full.
    pub(crate) share: i128,
    spare: i128,
    /// The partitions that may leave it, the smallest first.
    parts: Vec<usize>,
}

impl Disk<'_> {
    fn excess(&self) -> i128 {
        self.bytes - self.share
    }
}

impl<'a> Loads<'a> {
    /// The directories of a node that can be compared; none while a replica is on its way between them.
    pub(crate) fn disks(&self, at: usize) -> Vec<Disk<'a>> {
        let node = &self.nodes[at];
        let dirs: &'a [Dir] = node.dirs;
        if dirs.len() < 2 || !node.shares() || dirs.iter().any(|dir| !dir.arriving.is_empty()) {
            return Vec::new();
        }
        let open = dirs.iter().filter(|dir| dir.is_open);
        let (mut disks, mut sizes) = (Vec::new(), Vec::new());
        for (dir, room) in open.filter_map(|dir| Some((dir, dir.room?))) {
            let known = dir.replicas.keys().filter_map(|name| self.by_name.get(name));
            let mut parts: Vec<usize> = known.copied().collect();
            parts.retain(|part| self.parts[*part].holders.contains(&at));
            let bytes = parts.iter().map(|part| self.parts[*part].bytes).sum();
            parts.retain(|part| self.parts[*part].is_free() && self.parts[*part].bytes > 0);
            parts.sort_by_key(|part| self.parts[*part].bytes);
            // In MiB, so that products fit.
            sizes.push(i128::from(room.total >> 20).max(1));
            disks.push(Disk {
                dir,
                bytes,
                share: 0,
                spare: dir.ample().unwrap_or(0),
                parts,
            });
        }
        let bytes: i128 = disks.iter().map(|disk| disk.bytes).sum();
        let size: i128 = sizes.iter().sum();
        for (disk, own) in disks.iter_mut().zip(sizes) {
            disk.share = bytes * own / size;
        }
        disks
    }

    /// Moves replicas from directories above their share to those below it.
    pub(crate) fn even_disks(&mut self, most: usize, steps: &mut Vec<Step>) {
        for node in 0..self.nodes.len() {
            let mut disks = self.disks(node);
            while steps.len() < most {
                disks.sort_by_key(Disk::excess);
                let Some((to, others)) = disks.split_first_mut() else {
                    break;
                };
                let Some(step) = others
                    .iter_mut()
                    .rev()
                    .find_map(|from| self.shift(node, from, to))
                else {
                    break;
                };
                steps.push(step);
            }
        }
    }

    fn shift(&mut self, node: usize, from: &mut Disk<'_>, to: &mut Disk<'_>) -> Option<Step> {
        let gap = from.excess() - to.excess();
        if gap <= self.settings.slack_in_bytes(from.share.min(to.share)) / 2 {
            return None;
        }
        // The largest that takes neither past the other.
        let largest = (gap / 2).min(to.spare);
        let fitting = from
            .parts
            .partition_point(|part| self.parts[*part].bytes <= largest);
        let part = from.parts.remove(fitting.checked_sub(1)?);
        let reason = format!(
            "{} holds {} (target {}), {} holds {}",
            from.dir.path,
            amount(from.bytes),
            amount(from.share),
            to.dir.path,
            amount(to.bytes)
        );
        let action = Action::Shift {
            broker: self.nodes[node].id,
            from: from.dir.path.clone(),
            to: to.dir.path.clone(),
        };
        let bytes = self.parts[part].bytes;
        from.bytes -= bytes;
        to.bytes += bytes;
        to.spare -= bytes;
        // Its replicas on other brokers wait for the next plan.
        self.parts[part].is_busy = true;
        Some(self.step(part, action, Purpose::Evenness, reason))
    }
}
