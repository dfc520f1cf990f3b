//! What an image of the metadata says that a broker's replica is to be.

use metadata::Image;
use metadata::image::{ConfigKind, LeaderRecovery, Partition};
use model::BrokerId;
use planted::Plant;

use super::replica::{Following, Leadership, Member, Replica};
use super::waits::Woken;

/// The setting of a topic, and by the same name of all brokers.
const MIN_IN_SYNC: &str = "min.insync.replicas";

/// What a replica is to be, all of it from one image.
#[derive(Debug)]
pub enum RoleByImage {
    /// It leads.
    Leads(Leadership),
    /// It follows, and is in the ISR or an eligible leader replica.
    Follows(Following),
    /// It follows, and is neither.
    CatchesUp(Following),
    /// There is no leader.
    Waits,
}

impl RoleByImage {
    /// The role of `broker` in a partition of `topic` that it has a replica of. `own_minimum` is `min.insync.replicas` by the
    /// broker's own configuration.
    pub fn of(
        image: &Image,
        topic: &str,
        partition: &Partition,
        broker: BrokerId,
        own_minimum: usize,
    ) -> RoleByImage {
        match partition.leader {
            None => RoleByImage::Waits,
            Some(leader) if leader == broker => {
                let minimum = min_in_sync(image, topic).unwrap_or(own_minimum);
                RoleByImage::Leads(Leadership {
                    awaits_manifest: awaits_manifest(image, topic, partition),
                    ..leadership(image, partition, broker, minimum)
                })
            }
            Some(leader) => {
                let following = Following {
                    leader,
                    leader_epoch: partition.leader_epoch,
                };
                match partition.isr.contains(&broker) || partition.eligible_leader_replicas.contains(&broker)
                {
                    true => RoleByImage::Follows(following),
                    false => RoleByImage::CatchesUp(following),
                }
            }
        }
    }
}

impl<P, F: Clone> Replica<P, F> {
    /// Takes the role that the metadata gives it.
    pub fn take_role(&mut self, role: &RoleByImage, partition_epoch: i32, woken: &mut Vec<Woken<P, F>>) {
        match role {
            RoleByImage::Leads(leadership) => self.lead(leadership, woken),
            RoleByImage::Follows(following) => self.follow(*following, partition_epoch, woken),
            RoleByImage::CatchesUp(following) => self.follow_as(*following, partition_epoch, false, woken),
            RoleByImage::Waits => self.resign(partition_epoch, woken),
        }
    }
}

fn leadership(image: &Image, partition: &Partition, leader: BrokerId, min_in_sync: usize) -> Leadership {
    let member = |id: &BrokerId| {
        let registered = image.cluster.broker(*id);
        Member {
            id: *id,
            broker_epoch: registered.map(|broker| broker.epoch),
            in_sync: partition.isr.contains(id),
            is_active: registered
                .is_some_and(|broker| broker.is_active() && broker.has_directory_of(partition)),
        }
    };
    Leadership {
        leader,
        leader_epoch: partition.leader_epoch,
        partition_epoch: partition.partition_epoch,
        members: partition.replicas.iter().map(member).collect(),
        // As the controller reckons: what a reassignment adds does not raise it, or writes would stop until that is copied.
        min_in_sync: min_in_sync.min(partition.replication_factor().max(1)),
        is_recovering: partition.leader_recovery == LeaderRecovery::Recovering,
        awaits_manifest: false,
    }
}

/// A cleanly elected leader has all that the bucket has. A read replica's may be behind what consumers have read.
fn awaits_manifest(image: &Image, topic: &str, partition: &Partition) -> bool {
    let Some(tier) = image.tier(topic) else {
        return false;
    };
    let setting = image.configs.topic(topic).get("remote.unclean.recovery.wait");
    let waits = setting.is_none_or(|it| !it.trim().eq_ignore_ascii_case("false"))
        && !Plant::TierServesUnfenced.is_planted();
    tier.is_read_replica || waits && partition.leader_recovery == LeaderRecovery::Recovering
}

/// `min.insync.replicas` as the metadata log has it, for the topic or for all brokers. Where replicas can be eligible it
/// always has, so that no broker's own file counts: two opinions about it lose records there (KAFKA-16540).
fn min_in_sync(image: &Image, topic: &str) -> Option<usize> {
    let of_topic = image.configs.topic(topic).get(MIN_IN_SYNC);
    let given = of_topic.or_else(|| image.configs.of(ConfigKind::BROKER, "").get(MIN_IN_SYNC));
    given.and_then(|given| given.trim().parse().ok())
}
