//! What fails, and when: now and then; and in half of the seeds, again and again, right after something of one kind has
//! happened, when a fault does the most harm.

use model::{BrokerId, Offset, Uuid, is_internal};
use planted::Plant;
use replication::Isolation;
use storage::{Random, SimDisk, SimFaults};

use super::super::node::Node;
use super::super::setup::{Setup, one_of};
use super::{Answer, Event, Traffic, World};
use crate::records::numbered;
use crate::report::Moment;
use crate::violation::Violation;

/// How a process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// With the machine.
    PowerCut,
    /// Alone: what was written stays in the cache.
    Kill,
    /// With the machine, which gets a new disk for its records.
    NewDisk,
    /// With the machine, which gets a new disk for the metadata log: to the quorum it is another node.
    NewMetadataDisk,
}

/// What is done to a node to which something has happened, or because of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Strike {
    Kill,
    PowerCut,
    /// Most nodes lose power.
    PowerCutOfMost,
    /// All others end.
    Isolate,
    /// The network takes it out.
    CutOff,
    /// It does not hear another node any more, or that one does not hear it.
    CutBetween,
    /// It stands still, or is slow.
    Slow,
    /// It is asked to stop in order: others lead at once, and it goes on until they know.
    Stop,
}

/// What a seed lies in wait for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ambush {
    moment: Moment,
    strike: Strike,
    /// It strikes once in so many times.
    one_in: u64,
    /// So soon after.
    within_ms: u64,
    /// It strikes any node, not only the one where the moment occurred.
    is_anywhere: bool,
}

impl Ambush {
    /// The moment after which alone a planted bug can show.
    pub(super) fn aim_for(plant: Plant) -> Option<Moment> {
        match plant {
            Plant::KeepEpochs => Some(Moment::Truncated),
            Plant::ServeUnrecovered => Some(Moment::Led),
            _ => None,
        }
    }

    /// In half of the seeds there is one: for this moment, or else for any.
    pub(super) fn draw(aim: Option<Moment>, random: &mut Random) -> Option<Ambush> {
        const MOMENTS: [Moment; 10] = [
            Moment::Joined,
            Moment::Led,
            Moment::Truncated,
            Moment::Proposed,
            Moment::Compacted,
            Moment::Altered,
            Moment::Acknowledged,
            Moment::Coordinates,
            Moment::Decided,
            Moment::Rebalanced,
        ];
        const STRIKES: [Strike; 8] = [
            Strike::Kill,
            Strike::PowerCut,
            Strike::PowerCutOfMost,
            Strike::Isolate,
            Strike::CutOff,
            Strike::CutBetween,
            Strike::Slow,
            Strike::Stop,
        ];
        let ambush = Ambush {
            moment: aim.unwrap_or(one_of(random, MOMENTS)),
            strike: one_of(random, STRIKES),
            one_in: one_of(random, [1, 3, 12]),
            within_ms: one_of(random, [5, 40, 400]),
            is_anywhere: random.one_in(3),
        };
        random.one_in(2).then_some(ambush)
    }
}

impl World {
    /// A fault, or the end of one.
    pub(super) fn disturb(&mut self) -> Result<(), Violation> {
        if self.rests {
            return Ok(());
        }
        let pause = if self.random.one_in(5) { 3_000 } else { 500 };
        let pause = i64::try_from(self.random.below(pause)).unwrap_or(0);
        self.post(pause, Event::Disturb);
        let Some(id) = self.any_node() else {
            return Ok(());
        };
        if self.config.setup == Setup::NewDisks && self.random.one_in(10) {
            self.harm(id, End::NewDisk);
            return Ok(());
        }
        let fault = self.random.below(100);
        self.tell(|| format!("fault {fault} at node {id}"));
        match fault {
            0..=19 if self.config.setup == Setup::Delays => self.cut_between(id),
            20..=34 | 85..=89 if self.config.setup == Setup::Delays => self.network.heal_links(),
            0..=14 => self.harm(id, End::Kill),
            15..=29 => self.harm(id, End::PowerCut),
            30..=34 => self.cut_power_of_most(),
            35..=44 => self
                .network
                .isolate(id.0, self.options.nodes, self.now_ms, &mut self.random),
            45..=54 => self.cut_between(id),
            55..=69 => self.network.heal_links(),
            70..=74 => self.network.toggle_loss(&mut self.random),
            75..=84 => self.slow_down(id),
            85..=89 => self.with_running(id, Node::shut_down)?,
            // A firewall that resets and refuses connections looks like a death.
            90 => self.report_death(id),
            _ => self.read(id)?,
        }
        Ok(())
    }

    /// Something happened to a node.
    pub(super) fn lie_in_wait(&mut self, id: BrokerId, moment: Moment) {
        let Some(ambush) = self.ambush.filter(|ambush| ambush.moment == moment) else {
            return;
        };
        if !self.rests && self.random.one_in(ambush.one_in) {
            let after_ms = i64::try_from(self.random.below(ambush.within_ms)).unwrap_or(0);
            let target = self.any_node().filter(|_| ambush.is_anywhere);
            self.post(after_ms, Event::Strike(target.unwrap_or(id)));
        }
    }

    pub(super) fn strike(&mut self, id: BrokerId) -> Result<(), Violation> {
        let Some(ambush) = self.ambush.filter(|_| !self.rests) else {
            return Ok(());
        };
        self.tell(|| format!("{ambush:?} strikes at node {id}"));
        match ambush.strike {
            Strike::Kill | Strike::PowerCut | Strike::PowerCutOfMost | Strike::Isolate
                if self.config.setup == Setup::Delays =>
            {
                self.cut_between(id)
            }
            Strike::Kill => self.harm(id, End::Kill),
            Strike::PowerCut => self.harm(id, End::PowerCut),
            Strike::PowerCutOfMost => self.cut_power_of_most(),
            Strike::Isolate => {
                for other in self.ids().into_iter().filter(|other| *other != id) {
                    self.harm(other, End::PowerCut);
                }
            }
            Strike::CutOff => self
                .network
                .isolate(id.0, self.options.nodes, self.now_ms, &mut self.random),
            Strike::CutBetween => self.cut_between(id),
            Strike::Slow => self.slow_down(id),
            Strike::Stop => self.with_running(id, Node::shut_down)?,
        }
        Ok(())
    }

    pub(super) fn ids(&self) -> Vec<BrokerId> {
        self.hosts.keys().copied().collect()
    }

    fn cut_power_of_most(&mut self) {
        for id in self.ids() {
            if !self.random.one_in(4) {
                self.harm(id, End::PowerCut);
            }
        }
    }

    /// One node does not hear another any more.
    fn cut_between(&mut self, id: BrokerId) {
        if let Some(other) = self.any_node() {
            let link = one_of(&mut self.random, [(id.0, other.0), (other.0, id.0)]);
            self.network.disturb([link], self.now_ms, &mut self.random);
        }
    }

    /// Has a process end, where the cluster promises to outlive that.
    pub(super) fn harm(&mut self, id: BrokerId, end: End) {
        let takes_records = self.config.setup == Setup::PageCache || end == End::NewDisk;
        if !takes_records || self.can_spare(id) {
            self.lose(id, end);
        }
    }

    /// Whether somebody else has every record that a node has and that was committed, and the newest metadata knows: those that
    /// may lead run, as the processes that are registered, with their directories, and there is another one.
    pub(super) fn can_spare(&self, id: BrokerId) -> bool {
        let newest = &self.metadata;
        newest.topics.partitions().all(|(topic, index, partition)| {
            let serves = |id: &BrokerId| {
                let node = self.node(*id);
                node.is_some_and(|node| {
                    node.serves_in(newest) && !node.logs.lacks_dir((topic.id, index), partition)
                })
            };
            let may_lead = || partition.isr.iter().chain(&partition.eligible_leader_replicas);
            // Who has just lost its records, and is not fenced yet, may still be proposed for what it had fetched.
            let may_join = partition
                .replicas
                .iter()
                .filter(|it| newest.cluster.is_active(**it));
            // Any of them may be the last to stay eligible.
            let others = || may_lead().filter(|other| **other != id);
            may_lead().chain(may_join).all(serves)
                && others().next().is_some()
                && others().all(|other| self.would_vouch(*other))
        })
    }

    /// A broker that restarts with a directory that missed its last registration vouches for no replica.
    fn would_vouch(&self, id: BrokerId) -> bool {
        let registered = self.metadata.cluster.broker(id).map(|it| it.log_dirs.len());
        registered == self.hosts.get(&id).map(|host| host.disks.len())
    }

    /// A process ends, alone or with its machine; the node is started again some time.
    pub(super) fn lose(&mut self, id: BrokerId, end: End) {
        self.tell(|| format!("node {id} is lost: {end:?}"));
        if end == End::Kill {
            self.report_death(id);
        }
        let Some(host) = self.hosts.get_mut(&id).filter(|host| host.node.is_some()) else {
            return;
        };
        (host.node, host.paused_until, host.hung_until) = (None, 0, 0);
        host.is_up = end == End::Kill;
        host.heal();
        match end {
            End::PowerCut | End::NewDisk | End::NewMetadataDisk => {
                host.disks().for_each(SimDisk::crash);
                self.report.power_cuts += 1;
            }
            End::Kill => {
                host.disks().for_each(SimDisk::restart);
                self.report.kills += 1;
                // Whoever waits for it hears that the connection is gone.
                let waits = self
                    .asked
                    .iter()
                    .filter(|(_, asked)| asked.to == id && !asked.is_on_its_way);
                for ticket in waits.map(|(ticket, _)| *ticket).collect::<Vec<_>>() {
                    self.post(1, Event::Answer(ticket, None::<Box<Answer>>));
                }
            }
        }
        if let (End::NewDisk | End::NewMetadataDisk, Some(host)) = (end, self.hosts.get_mut(&id)) {
            let disk = SimDisk::new(self.random.bits());
            self.report.new_disks += 1;
            if end == End::NewDisk {
                let slot = usize::try_from(self.random.below(host.disks.len() as u64)).unwrap_or(0);
                host.disks.splice(slot..=slot, [disk]);
            } else {
                host.metadata_disk = Some(disk);
                host.key.directory_id = Uuid((u128::from(self.random.bits()) << 64 | 1).to_be_bytes());
            }
        }
        self.start_later(id);
    }

    /// The controller sees a broker's connection close and its listener refuse another, unless the network is in the way.
    fn report_death(&mut self, id: BrokerId) {
        let epoch = self.node(id).and_then(|node| node.epoch);
        let controller = self
            .witness
            .newest_controller()
            .filter(|it| *it != id && Some(*it) != self.kafkas);
        if let Some((epoch, controller)) = epoch.zip(controller)
            && let Some(life) = self.hosts.get(&controller).map(|host| host.life)
            && let Some(delay_ms) = self.delay_ms((id.0, controller.0), Traffic::Lifecycle)
        {
            self.post(delay_ms, Event::Died(controller, life, (id, epoch)));
        }
    }

    /// A node gets slow in one way, or its disk fails; or it is as fast as it was.
    fn slow_down(&mut self, id: BrokerId) {
        let Some(host) = self.hosts.get_mut(&id) else {
            return;
        };
        match self.random.below(6) {
            4 => self.break_disks(id),
            5 => host.hung_until = self.now_ms + i64::try_from(self.random.below(8_000)).unwrap_or(0),
            0 => {
                host.paused_until = host
                    .paused_until
                    .max(self.now_ms + i64::try_from(self.random.below(5_000)).unwrap_or(0))
            }
            1 => host.disk_ms = 3_000,
            2 => host.loader_ms = 5_000,
            _ => (host.disk_ms, host.loader_ms) = host.usual_ms,
        }
    }

    /// From now on the log disks of a node fail now and then, and may fill up. That ends the process and with it the page cache.
    pub(super) fn break_disks(&mut self, id: BrokerId) {
        let Some(host) = self
            .hosts
            .get_mut(&id)
            .filter(|_| self.config.setup != Setup::PageCache)
        else {
            return;
        };
        let mut rate = || u32::try_from(self.random.below(10_000)).unwrap_or(0);
        let mut faults = SimFaults {
            read_errors: rate(),
            write_errors: rate(),
            sync_errors: rate(),
            ..SimFaults::default()
        };
        if self.random.one_in(4) {
            faults.capacity =
                host.disks.iter().map(SimDisk::used).max().unwrap_or(0) + self.random.below(20_000);
        }
        host.faults = Some(faults);
        host.set_faults(faults);
    }

    /// A reader reads a little from any replica, from anywhere.
    fn read(&mut self, id: BrokerId) -> Result<(), Violation> {
        let Some(node) = self.hosts.get(&id).and_then(|host| host.node.as_ref()) else {
            return Ok(());
        };
        for (tp, hosted) in node
            .logs
            .partitions
            .iter()
            .filter(|(tp, _)| !is_internal(&tp.topic))
        {
            let end = hosted.replica.high_watermark().0.unsigned_abs();
            let from = Offset(i64::try_from(self.random.below(end + 1)).unwrap_or(0));
            if let Some((records, _)) = node.read(tp, from, Isolation::ReadUncommitted) {
                self.witness.read(&hosted.journal_key(), &numbered(&records))?;
            }
        }
        Ok(())
    }
}
