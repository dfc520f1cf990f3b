//! Who leads a partition, who is in sync and who stays eligible, once a decision holds (rules 53, 76 to 79; KIP-966).
//!
//! Every decision that touches a partition goes through [`Change`], so that what must hold of its sets is made to hold in
//! one place. Where we differ from Apache Kafka: the last known leader is elected only when it is there (rule 79).

use metadata::MetadataRecord;
use metadata::image::{LeaderRecovery, NO_LEADER_CHANGE, Partition, Topic};
use model::{BrokerId, Uuid};
use wire::internal::metadata_log::PartitionChangeRecord;

use crate::Context;

/// The level of `metadata.version` from which on a smaller in-sync set needs no new leader epoch (KAFKA-15021).
const NO_EPOCH_FOR_SMALLER_ISR: i16 = 12;

/// What is otherwise, once the decision holds, than the image says of brokers.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Presence<'a> {
    /// A broker that may lead from now on.
    pub(crate) came: Option<BrokerId>,
    /// Brokers that may neither lead nor be in sync any more.
    pub(crate) gone: &'a [BrokerId],
    /// Log directories that are offline.
    pub(crate) failed_dirs: &'a [Uuid],
}

impl Presence<'_> {
    /// Whether a replica is lost to its partition with what happened.
    fn takes(&self, partition: &Partition, broker: BrokerId) -> bool {
        let directory = partition.directory_of(broker);
        self.gone.contains(&broker)
            || directory.is_some_and(|directory| self.failed_dirs.contains(&directory))
    }

    /// Whether a replica is there: its broker serves, and its directory is online.
    pub(crate) fn has(&self, context: &Context<'_>, partition: &Partition, broker: BrokerId) -> bool {
        let cluster = &context.image.cluster;
        let serves = self.came == Some(broker) || cluster.is_active(broker);
        let registered = cluster.broker(broker);
        let on_disk = registered.is_some_and(|broker| broker.has_directory_of(partition));
        serves && on_disk && !self.takes(partition, broker)
    }
}

/// Which leader is wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Election {
    /// The one there is, as long as it can; else any that may, and uncleanly where the topic allows it.
    Online,
    /// The first replica; else as before, but never uncleanly.
    Preferred,
    /// As [`Election::Online`], uncleanly whatever the topic says.
    Unclean,
}

/// A partition on the way to its new state.
pub(crate) struct Change<'a> {
    context: &'a Context<'a>,
    presence: Presence<'a>,
    topic: &'a Topic,
    index: i32,
    was: &'a Partition,
    /// What it shall become. The in-sync set may be set; who is eligible and who leads follows from it.
    pub(crate) target: Partition,
    /// A replica that may lack records that were acknowledged: it is not eligible.
    pub(crate) doubtful: Option<BrokerId>,
    /// Which leader is wanted.
    pub(crate) election: Election,
}

impl<'a> Change<'a> {
    /// A partition that loses the replicas that are gone, and nothing else.
    pub(crate) fn new(
        context: &'a Context<'a>,
        presence: Presence<'a>,
        (topic, index, was): (&'a Topic, i32, &'a Partition),
    ) -> Change<'a> {
        let mut target = was.clone();
        target.isr.retain(|member| !presence.takes(was, *member));
        Change {
            context,
            presence,
            topic,
            index,
            was,
            target,
            doubtful: None,
            election: Election::Online,
        }
    }

    /// The record that makes the partition what it becomes; `None` when it stays as it is.
    pub(crate) fn decide(mut self) -> Option<PartitionChangeRecord> {
        self.complete_reassignment();
        self.choose_eligible();
        self.elect();
        self.keep_last_known();
        self.record()
    }

    fn elr_enabled(&self) -> bool {
        self.context.image.features.elr_enabled()
    }

    fn enough_in_sync(&self) -> bool {
        self.target.isr.len() >= self.context.min_insync_replicas(&self.topic.name, &self.target)
    }

    /// A reassignment ends when all that it adds are in sync, enough would be without those that it removes, and one of
    /// them is there to lead. One that lowers the replication factor waits for all that stay: else it would delete a copy
    /// that is in sync, and keep one that is not (KAFKA-15665, KAFKA-19975).
    fn complete_reassignment(&mut self) {
        let target = &self.target;
        if !target.is_moving() {
            return;
        }
        let mut completed = target.clone();
        completed.remove_replicas(&target.removing_replicas);
        completed.adding_replicas.clear();
        let enough = match target.adding_replicas.len() < target.removing_replicas.len() {
            true => completed.replicas.len(),
            false => self.context.min_insync_replicas(&self.topic.name, &completed),
        };
        let (isr, mut added) = (&completed.isr, target.adding_replicas.iter());
        if isr.len() >= enough
            && added.all(|broker| isr.contains(broker))
            && isr.iter().any(|member| self.is_there(*member))
        {
            self.target = completed;
        }
    }

    /// While too few are in sync for a write to count, who leaves the in-sync set stays eligible: nothing can be
    /// acknowledged without it (KIP-966).
    fn choose_eligible(&mut self) {
        if !self.elr_enabled() || self.enough_in_sync() {
            self.target.eligible_leader_replicas.clear();
            return;
        }
        let was_eligible = &self.was.eligible_leader_replicas;
        let were_in_sync = self
            .was
            .isr
            .iter()
            .filter(|member| !was_eligible.contains(member));
        let mut eligible: Vec<BrokerId> = was_eligible.iter().chain(were_in_sync).copied().collect();
        eligible.retain(|member| {
            let is_held = self.target.replicas.contains(member) && Some(*member) != self.doubtful;
            is_held && !self.target.isr.contains(member)
        });
        self.target.eligible_leader_replicas = eligible;
    }

    fn is_there(&self, broker: BrokerId) -> bool {
        self.presence.has(self.context, &self.target, broker)
    }

    fn may_lead(&self, broker: BrokerId) -> bool {
        let target = &self.target;
        let eligible = target.isr.contains(&broker)
            || (target.isr.is_empty() && target.eligible_leader_replicas.contains(&broker));
        eligible && self.is_there(broker)
    }

    /// The leader stays if it can; else the first replica that may lead does; else, not cleanly, who led last, or where
    /// it is allowed any replica.
    fn elect(&mut self) {
        let replicas = || self.target.replicas.iter().copied();
        let preferred = replicas()
            .next()
            .filter(|broker| self.election == Election::Preferred && self.may_lead(*broker));
        let stays = || self.was.leader.filter(|leader| self.may_lead(*leader));
        let first = || replicas().find(|broker| self.may_lead(*broker));
        if let Some(leader) = preferred.or_else(stays).or_else(first) {
            self.lead_cleanly(leader);
            return;
        }
        let allowed = match self.election {
            Election::Online => self.context.unclean_leader_election(&self.topic.name),
            Election::Preferred => false,
            Election::Unclean => true,
        };
        let any = || {
            allowed
                .then(|| replicas().find(|broker| self.is_there(*broker)))
                .flatten()
        };
        let unclean = self.last_known().or_else(any);
        let target = &mut self.target;
        target.leader = unclean;
        if let Some(leader) = unclean {
            target.isr = vec![leader];
            target.eligible_leader_replicas.clear();
            target.leader_recovery = LeaderRecovery::Recovering;
        } else if (target.isr.is_empty() || self.was.leader.is_none())
            && !self.context.image.features.elr_enabled()
        {
            // Without eligible replicas the in-sync set says who may lead again. While nobody leads nothing is committed: only
            // who may lack records leaves it, and it never becomes empty.
            target.isr.clone_from(&self.was.isr);
            target.isr.retain(|member| target.replicas.contains(member));
            if target.isr.len() > 1 {
                target.isr.retain(|member| Some(*member) != self.doubtful);
            } else if self.doubtful.is_some_and(|it| target.isr == [it])
                && self.context.image.tier(&self.topic.name).is_some()
            {
                // The bucket may have more than it has now.
                target.leader_recovery = LeaderRecovery::Recovering;
            }
        }
    }

    fn lead_cleanly(&mut self, leader: BrokerId) {
        self.target.leader = Some(leader);
        if self.target.isr.is_empty() {
            self.target.isr = vec![leader];
            // Where one is enough it commits alone from now on, and the others fall behind.
            let enough = self.enough_in_sync();
            let eligible = &mut self.target.eligible_leader_replicas;
            eligible.retain(|member| !enough && *member != leader);
        } else if self.was.leader.is_none() && !self.elr_enabled() {
            // The others were kept only to say who may lead, and may never come.
            let there: Vec<BrokerId> = self
                .target
                .isr
                .iter()
                .copied()
                .filter(|member| self.is_there(*member))
                .collect();
            self.target.isr = there;
        }
    }

    fn last_known(&self) -> Option<BrokerId> {
        let nobody = self.target.isr.is_empty() && self.target.eligible_leader_replicas.is_empty();
        match self.target.last_known_elr.as_slice() {
            [last] if self.elr_enabled() && nobody => self.is_there(*last).then_some(*last),
            _ => None,
        }
    }

    fn keep_last_known(&mut self) {
        if !self.elr_enabled() || self.target.leader.is_some() {
            self.target.last_known_elr.clear();
        } else if self.target.isr.is_empty() && !self.was.isr.is_empty() {
            // A partition that lost its leader before ELR was enabled has kept that replica in its ISR.
            let last = self.was.leader.or(self.was.isr.last().copied());
            let held = last.filter(|leader| self.target.replicas.contains(leader));
            self.target.last_known_elr = held.into_iter().collect();
        }
    }

    /// Whether the leader's epoch rises though the leader stays: who follows must notice that a replica is gone.
    fn needs_epoch(&self) -> bool {
        let lacks = |now: &[BrokerId], before: &[BrokerId]| before.iter().any(|broker| !now.contains(broker));
        let level = self.context.image.features.metadata_version();
        let old_rule = level.is_some_and(|level| level < NO_EPOCH_FOR_SMALLER_ISR);
        lacks(&self.target.replicas, &self.was.replicas)
            || (old_rule && lacks(&self.target.isr, &self.was.isr))
    }

    fn record(self) -> Option<PartitionChangeRecord> {
        let (was, now) = (self.was, &self.target);
        let changed = |now: &[BrokerId], before: &[BrokerId]| {
            (now != before).then(|| now.iter().map(|broker| broker.0).collect::<Vec<i32>>())
        };
        let leader = if now.leader != was.leader || self.needs_epoch() {
            now.leader.unwrap_or(BrokerId::NONE).0
        } else {
            NO_LEADER_CHANGE
        };
        let recovers_anew = now.leader_recovery != was.leader_recovery;
        let nothing = PartitionChangeRecord {
            partition_id: self.index,
            topic_id: self.topic.id,
            ..PartitionChangeRecord::default()
        };
        let record = PartitionChangeRecord {
            isr: changed(&now.isr, &was.isr),
            leader,
            replicas: changed(&now.replicas, &was.replicas),
            removing_replicas: changed(&now.removing_replicas, &was.removing_replicas),
            adding_replicas: changed(&now.adding_replicas, &was.adding_replicas),
            leader_recovery_state: if recovers_anew {
                now.leader_recovery.code()
            } else {
                -1
            },
            directories: (now.directories != was.directories).then(|| now.directories.clone()),
            eligible_leader_replicas: changed(&now.eligible_leader_replicas, &was.eligible_leader_replicas),
            last_known_elr: changed(&now.last_known_elr, &was.last_known_elr),
            ..nothing.clone()
        };
        (record != nothing).then_some(record)
    }
}

/// How many partitions get a leader with some records that may lack what was acknowledged: to be told, whoever decided it.
pub fn unclean_elections(records: &[MetadataRecord]) -> usize {
    let is_unclean = |record: &&MetadataRecord| match record {
        MetadataRecord::PartitionChange(change) => {
            change.leader >= 0 && change.leader_recovery_state == LeaderRecovery::Recovering.code()
        }
        _ => false,
    };
    records.iter().filter(is_unclean).count()
}

/// Says of a partition which of its replicas may lack records, if one may.
pub(crate) type Doubts<'a> = &'a dyn Fn(&Topic, i32, &Partition) -> Option<BrokerId>;

/// No replica may.
pub(crate) const NO_DOUBT: Doubts<'static> = &|_, _, _| None;

impl Context<'_> {
    /// What becomes of all partitions when brokers come, go, fail or are in doubt.
    pub(crate) fn partition_changes(
        &self,
        presence: Presence<'_>,
        doubts: Doubts<'_>,
    ) -> Vec<MetadataRecord> {
        let mut records = Vec::new();
        for (topic, index, partition) in self.image.topics.partitions() {
            let loses = partition
                .isr
                .iter()
                .any(|member| presence.takes(partition, *member));
            let gains = presence.came.is_some() && partition.leader.is_none();
            let doubtful = doubts(topic, index, partition);
            let in_doubt = doubtful.is_some_and(|broker| {
                partition.isr.contains(&broker) || partition.eligible_leader_replicas.contains(&broker)
            });
            if loses || gains || in_doubt {
                let change = Change {
                    doubtful,
                    ..Change::new(self, presence, (&**topic, index, &**partition))
                };
                records.extend(change.decide().map(MetadataRecord::from));
            }
        }
        records
    }
}
