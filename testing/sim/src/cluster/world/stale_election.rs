//! The unclean election of a replica that is behind the bucket. Random faults almost never arrange it: the replica has to
//! stay unfenced without catching up, and the quorum has to outlive the whole ISR.

use metadata::image::Partition;
use model::TopicPartition;

use super::World;
use crate::records::DATA;
use crate::violation::Violation;

/// The longest wait for each stage. The seed continues without it, because other faults may be in the way.
const STAGE_MS: i64 = 12_000;
/// The same in acknowledged records: fast producers would otherwise leave a slow bucket minutes of uploads.
const STAGE_RECORDS: usize = 300;

impl World {
    pub(crate) fn has_stale_election(&self) -> bool {
        self.config.tiered.is_some_and(|it| it.has_stale_election)
    }

    /// Returns at the election. Until the head start is over, only ambushes and failed bucket requests disturb the adoption.
    pub(super) fn elect_stale_replica(&mut self) -> Result<(), Violation> {
        let from_ms = self.now_ms + self.within(1_500);
        self.run_stage(|world| world.now_ms >= from_ms)?;
        let follower = |it: &Partition| it.replicas.iter().copied().find(|id| it.leader != Some(*id));
        let Some(stale) = self.busiest_partition().and_then(follower) else {
            return Ok(());
        };
        self.tell(|| format!("node {stale} cannot fetch until it is elected"));
        self.network.drops_fetches_of = Some(stale.0);
        let tp = TopicPartition::new(DATA, 0);
        self.run_stage(|world| {
            let hosted = world.node(stale).and_then(|node| node.logs.partitions.get(&tp));
            hosted.is_some_and(|it| world.witness.is_behind_bucket(it))
        })?;
        for other in self.ids().into_iter().filter(|id| *id != stale) {
            let stall_ms = 1_000 + self.within(2_000);
            self.with_running(other, |node, now_ms| node.withdraw(stall_ms, now_ms))?;
        }
        self.run_stage(|world| {
            world
                .busiest_partition()
                .is_some_and(|it| it.leader == Some(stale))
        })?;
        self.network.drops_fetches_of = None;
        Ok(())
    }

    fn busiest_partition(&self) -> Option<&Partition> {
        Some(self.metadata.topics.by_name(DATA)?.partition(0)?)
    }

    fn run_stage(&mut self, is_done: impl Fn(&World) -> bool) -> Result<(), Violation> {
        let until_ms = self.now_ms + STAGE_MS;
        let until_records = self.report.acknowledged + STAGE_RECORDS;
        while self.now_ms < until_ms && self.report.acknowledged < until_records && !is_done(self) {
            self.next()?;
        }
        Ok(())
    }
}
