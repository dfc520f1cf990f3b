//! The end of a seed: nothing fails any more, and everything has to come to rest, and to be the same everywhere.

use super::super::witness::bytes_from;
use super::faults::End;
use super::{Producer, World};
use crate::violation::{Violation, must};

/// How long everything may take to come to rest once nothing fails any more: a share group may have thousands of records left.
const REST_MS: i64 = 120_000;

impl World {
    pub(super) fn come_to_rest(&mut self) -> Result<(), Violation> {
        self.rests = true;
        self.network.heal();
        self.store.set_down(false);
        // What failed may come to light later.
        let faulty = self.hosts.iter().filter(|(_, host)| host.faults.is_some());
        for id in faulty.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.lose(id, End::PowerCut);
        }
        self.run_without_faults(World::unrest)?;
        self.check_everything()?;
        self.check_places()?;
        self.check_crowd()
    }

    /// The beginning of most seeds: the nodes start, and have their topics.
    pub(super) fn come_up(&mut self) -> Result<(), Violation> {
        let ambush = self.ambush.take();
        self.run_without_faults(|world| match world.has_topic {
            true => world.unrest_of_nodes(),
            false => Some("there are no topics".to_owned()),
        })?;
        self.ambush = ambush;
        Ok(())
    }

    /// Goes on, with no node slow, for as long as there is a reason.
    fn run_without_faults(&mut self, unrest: fn(&World) -> Option<String>) -> Result<(), Violation> {
        for host in self.hosts.values_mut() {
            // A pause runs to its end: what has arrived during it must come before what arrives later.
            host.hung_until = 0;
            (host.disk_ms, host.loader_ms) = (self.pace.disk_ms, self.pace.loader_ms);
        }
        let until = self.now_ms + REST_MS;
        while let Some(why) = unrest(self) {
            must!(
                self.now_ms < until,
                "the cluster did not settle after the faults stopped: {why}"
            );
            for _ in 0..30 {
                self.next()?;
            }
        }
        Ok(())
    }

    /// What is not as it should be when nothing fails.
    fn unrest(&self) -> Option<String> {
        let all_are_served = self.producers.iter().all(Producer::is_idle);
        let of_nodes = self.unrest_of_nodes().or_else(|| self.unrest_of_voters());
        of_nodes.or_else(|| match all_are_served {
            true => self.crowd_unrest().or_else(|| self.unrest_of_bucket()),
            false => Some("a producer waits".to_owned()),
        })
    }

    fn unrest_of_nodes(&self) -> Option<String> {
        for (id, host) in &self.hosts {
            let Some(node) = host.node.as_ref().filter(|node| node.serves()) else {
                return Some(format!("node {id} does not serve"));
            };
            if node.image.position.offset < self.metadata.position.offset {
                return Some(format!("node {id} lacks metadata that is committed"));
            }
            for (topic, index, partition) in node.image.topics.partitions() {
                let is_whole = partition.leader.is_some() && partition.isr.len() == partition.replicas.len();
                if !is_whole || partition.is_moving() {
                    return Some(format!("{}-{index} is {partition:?} to node {id}", topic.name));
                }
            }
            if let Some(why) = node.unsettled() {
                return Some(why);
            }
            for (tp, hosted) in &node.logs.partitions {
                let (end, committed) = (
                    hosted.replica.log().log_end_offset(),
                    hosted.replica.high_watermark(),
                );
                if committed < end {
                    return Some(format!(
                        "{tp} ends at {end}, and is committed up to {committed} at node {id}"
                    ));
                }
            }
        }
        None
    }

    /// Every log has what was committed and nothing else, and every node the same metadata.
    fn check_everything(&mut self) -> Result<(), Violation> {
        self.witness.check_order()?;
        let nodes = || self.hosts.values().filter_map(|host| host.node.as_ref());
        for (node, other) in nodes().zip(nodes().skip(1)) {
            must!(
                node.image == other.image,
                "nodes {} and {} have other metadata: {:?}, and {:?}",
                node.id,
                other.id,
                node.image,
                other.image
            );
        }
        for (node, life) in self
            .hosts
            .values()
            .filter_map(|host| Some((host.node.as_ref()?, host.life)))
        {
            for (tp, hosted) in &node.logs.partitions {
                self.witness
                    .check_replica((node.id, life), hosted, &self.store.objects)?;
                let log = hosted.replica.log();
                let next = nodes()
                    .filter(|other| other.id > node.id)
                    .find_map(|it| it.logs.partitions.get(tp));
                if let Some(other) = next
                    .map(|it| it.replica.log())
                    .filter(|_| !log.config().cleanup.compact)
                {
                    let from = log.log_start_offset().max(other.log_start_offset());
                    must!(
                        bytes_from(log, from)? == bytes_from(other, from)?,
                        "the replicas of {tp} differ in their bytes"
                    );
                }
            }
        }
        Ok(())
    }
}
