//! Checks that an ISR below its minimum grows only by followers that have caught up. The high watermark stands still then, while
//! `acks=1` producers go on, so reaching it shows nothing (KAFKA-19996).

use std::collections::BTreeMap;

use model::{BrokerId, LeaderEpoch, Offset};
use replication::{Fetched, FollowerFetch, InSyncProposal, Leadership, ToldEnd};

use crate::violation::{Violation, must};

/// What one leader has seen of the followers outside its ISR.
#[derive(Debug, Default)]
pub(crate) struct JoinCheck {
    leader_epoch: Option<LeaderEpoch>,
    isr: Vec<BrokerId>,
    is_below_minimum: bool,
    /// The leader's log end offset at a follower's first fetch, until the follower has reached it or was proposed.
    lacking: BTreeMap<BrokerId, Option<Offset>>,
}

impl JoinCheck {
    pub(crate) fn leads(&mut self, leadership: &Leadership) {
        let is_same_epoch =
            self.leader_epoch.replace(leadership.leader_epoch) == Some(leadership.leader_epoch);
        self.isr = leadership
            .members
            .iter()
            .filter(|it| it.in_sync)
            .map(|it| it.id)
            .collect();
        self.is_below_minimum = self.isr.len() < leadership.min_in_sync;
        self.lacking
            .retain(|id, _| is_same_epoch && !self.isr.contains(id));
    }

    pub(crate) fn fetched(&mut self, asked: &FollowerFetch, fetched: &Fetched) {
        if asked.end != ToldEnd::Durable && fetched.diverging.is_none() && !self.isr.contains(&asked.follower)
        {
            self.lacking
                .entry(asked.follower)
                .or_insert(Some(fetched.seen.log_end_offset));
        }
        if let Some(lacking) = self.lacking.get_mut(&asked.follower) {
            lacking.take_if(|end| *end <= asked.fetch.offset);
        }
    }

    pub(crate) fn check(&mut self, proposal: &InSyncProposal) -> Result<(), Violation> {
        for (id, _) in proposal.in_sync.iter().filter(|(id, _)| !self.isr.contains(id)) {
            let lacking = self
                .lacking
                .insert(*id, None)
                .flatten()
                .filter(|_| self.is_below_minimum);
            must!(
                lacking.is_none(),
                "node {id} is proposed for the ISR {:?} before it has reached {lacking:?}",
                self.isr
            );
        }
        Ok(())
    }
}
