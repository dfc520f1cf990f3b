//! One share fetch, until it is answered: it goes through the partitions of its session and acquires what is free.
//!
//! Where nothing is, it leaves its bell with each share partition and each log. Whoever appends, frees records or moves a
//! start offset only rings; the connection that waits looks again (`docs/design/network.md`). Records are
//! acquired in the pass that answers, so that no lock runs while a fetch waits.

use std::ops::Range;
use std::sync::Arc;

use broker_replicas::{OutlineAsked, Reads, Watching};
use broker_runtime::clock::steady_ms;
use model::{ErrorCode, Offset};
use node::share::SessionOrder;
use replication::{FetchRefused, Seen};
use share::{Acquired, Ask, Content, Outline, PartitionId};
use storage::{FirstBatch, LogOutline};
use tokio::sync::Notify;
use wire::Records;

use super::led::LedShare;
use super::{GroupSettings, Refusal, SharePartitions, Turn};

/// The most partitions that a network thread goes through.
const INLINE_PARTITIONS_MAX: usize = 256;
/// How often one pass looks at a partition where others were quicker, or there was nothing to deliver.
const LOOKS_MAX: usize = 8;

/// What a share fetch asks for beside records.
#[derive(Clone, Copy, Debug)]
pub struct ShareLimits {
    /// By the steady clock.
    pub deadline_ms: i64,
    pub min_bytes: u64,
    pub max_bytes: usize,
    pub first_batch: FirstBatch,
}

/// What a member gets of a partition.
#[derive(Debug)]
pub struct Delivery {
    /// The batches that have what is acquired; a range of a file.
    pub records: Records,
    pub acquired: Vec<Acquired>,
}

/// See the module.
pub struct ShareRound {
    all: Arc<SharePartitions>,
    settings: GroupSettings,
    /// Its number of records is what is still lacking.
    ask: Ask,
    /// Its bytes are what is still allowed.
    limits: ShareLimits,
    turn: Turn,
    came: SessionOrder,
    shares: Vec<Arc<LedShare>>,
    found: Vec<(PartitionId, Result<Delivery, Refusal>)>,
    bell: Arc<Notify>,
    watches: Vec<Watching>,
}

/// What a log has at the offsets that a share partition would give.
struct Look {
    wanted: Range<i64>,
    outline: LogOutline,
    seen: Seen,
}

impl Look {
    /// For the share partition. What retention has taken is like a batch without records.
    fn batches(&self) -> Vec<Outline> {
        let gone = Outline {
            offsets: self.wanted.start..self.seen.log_start_offset.0,
            content: Content::Nothing,
        };
        let there = self.outline.batches.iter().map(|batch| Outline {
            offsets: batch.offsets.start.0..batch.offsets.end.0,
            content: match batch.has_records {
                true => Content::Records,
                false => Content::Nothing,
            },
        });
        let gone = Some(gone).filter(|gone| !gone.offsets.is_empty());
        gone.into_iter().chain(there).collect()
    }
}

impl ShareRound {
    /// Has the share partitions loaded that are not there yet, and may be read.
    pub fn new(
        all: &Arc<SharePartitions>,
        (group, settings): (&Arc<str>, GroupSettings),
        (ask, limits): (Ask, ShareLimits),
        turn: Turn,
        partitions: &[PartitionId],
        mut may_read: impl FnMut(PartitionId) -> Result<(), Refusal>,
    ) -> ShareRound {
        let came = *turn.borrow();
        let (mut shares, mut found) = (Vec::new(), Vec::new());
        for id in partitions {
            match may_read(*id).and_then(|()| all.get_or_load(group, *id)) {
                Ok(share) => shares.push(share),
                Err(why) => found.push((*id, Err(why))),
            }
        }
        ShareRound {
            all: all.clone(),
            settings,
            ask,
            limits,
            turn,
            came,
            shares,
            found,
            bell: Arc::default(),
            watches: Vec::new(),
        }
    }

    /// Where the next pass is to run.
    pub fn reads(&self) -> Reads {
        let is_cold = |share: &Arc<LedShare>| {
            let wanted = share.wanted(1, &self.settings.rules, self.came, &self.bell);
            matches!(wanted, Ok(Some(wanted)) if share.log.may_be_cold(Offset(wanted.start)))
        };
        match self.shares.len() > INLINE_PARTITIONS_MAX || self.shares.iter().any(is_cold) {
            true => Reads::Cold,
            false => Reads::Warm,
        }
    }

    /// One pass. Yields the partitions that have something to tell, or `None` where the round is to wait.
    pub fn pass(&mut self) -> Option<Vec<(PartitionId, Result<Delivery, Refusal>)>> {
        self.watches.clear();
        // Nobody would hear of records that were acquired now.
        let is_overtaken = self.turn.has_changed().unwrap_or(true);
        let is_late = steady_ms() >= self.limits.deadline_ms;
        if !is_overtaken && (is_late || self.limits.min_bytes <= 1 || self.has_enough()) {
            self.acquire_all();
        }
        // Of another leader the client should hear at once; a partition that is gone would have it ask without a pause.
        let image = self.all.cluster.metadata.image();
        let ends_wait = |(id, found): &(PartitionId, Result<Delivery, Refusal>)| match found {
            Ok(_) => true,
            Err(why) => {
                why.code == ErrorCode::NotLeaderOrFollower && image.topics.by_id(id.topic_id).is_some()
            }
        };
        let is_over = is_overtaken || is_late || self.shares.is_empty() || self.found.iter().any(ends_wait);
        is_over.then(|| std::mem::take(&mut self.found))
    }

    /// Ready when another pass is worth it.
    pub async fn called(&self) {
        // A copy: the round's own has still to see the change.
        let mut turn = self.turn.clone();
        tokio::select! {
            () = self.bell.notified() => {}
            _ = turn.changed() => {}
            () = self.all.replicas.timers().reached(self.limits.deadline_ms) => {}
        }
    }

    /// Whether there are as many bytes as the member waits for, or no waiting would add to them.
    fn has_enough(&mut self) -> bool {
        let mut bytes = 0;
        for share in self.shares.clone() {
            match self.look(&share) {
                Ok(None) => {}
                Ok(Some(look)) if !look.outline.is_final => {
                    bytes += look.outline.bytes();
                    self.watch(&share, &look.seen);
                }
                Ok(Some(_)) | Err(_) => return true,
            }
        }
        bytes >= self.limits.min_bytes
    }

    fn acquire_all(&mut self) {
        for share in std::mem::take(&mut self.shares) {
            match self.acquire(&share) {
                Ok(delivery) => {
                    self.found
                        .extend(delivery.map(|delivery| (share.id, Ok(delivery))));
                    self.shares.push(share);
                }
                Err(why) => {
                    share.forget(&self.bell);
                    self.found.push((share.id, Err(why)));
                }
            }
        }
    }

    fn acquire(&mut self, share: &LedShare) -> Result<Option<Delivery>, Refusal> {
        for _ in 0..LOOKS_MAX {
            let Some(look) = self.look(share)? else {
                return Ok(None);
            };
            let batches = look.batches();
            // A start offset beyond the log's end finds batches that lie before it.
            if batches
                .last()
                .is_none_or(|last| last.offsets.end <= look.wanted.start)
            {
                self.watch(share, &look.seen);
                return Ok(None);
            }
            let acquired = share.with(|leader| {
                leader.acquire(
                    steady_ms(),
                    &self.ask,
                    (look.wanted.start, &batches),
                    &self.settings.rules,
                )
            })?;
            let Some((first, last)) = acquired.first().zip(acquired.last()) else {
                continue;
            };
            let records = look
                .outline
                .records(Offset(first.offsets.start)..Offset(last.offsets.end));
            let count: i64 = acquired.iter().map(|it| it.offsets.end - it.offsets.start).sum();
            self.ask.max_records -= count;
            self.limits.max_bytes = self.limits.max_bytes.saturating_sub(records.len());
            self.limits.first_batch = FirstBatch::Limited;
            share.log.count_sent(records.len());
            return Ok(Some(Delivery { records, acquired }));
        }
        self.bell.notify_one();
        Ok(None)
    }

    /// `None` while the share partition gives nothing, whatever the log has.
    fn look(&self, share: &LedShare) -> Result<Option<Look>, Refusal> {
        let rules = &self.settings.rules;
        let Some(wanted) = share.wanted(self.ask.max_records, rules, self.came, &self.bell)? else {
            return Ok(None);
        };
        let asked = OutlineAsked {
            offsets: Offset(wanted.start)..Offset(wanted.end),
            max_bytes: self.limits.max_bytes,
            first_batch: self.limits.first_batch,
            isolation: self.settings.isolation,
            leader_epoch: share.leader_epoch,
        };
        match share.log.outline(&asked, &self.bell) {
            Ok((outline, seen)) => Ok(Some(Look {
                wanted,
                outline,
                seen,
            })),
            Err(FetchRefused::Leader(_)) => {
                share.end(Refusal::NOT_LEADER);
                Err(Refusal::NOT_LEADER)
            }
            Err(refused) => Err(Refusal::new(refused.code(), refused)),
        }
    }

    fn watch(&mut self, share: &LedShare, seen: &Seen) {
        // A round that has records is about to be answered.
        if self.found.iter().rev().any(|(_, found)| found.is_ok()) {
            return;
        }
        match share
            .log
            .ring_on_change(seen, self.settings.isolation, &self.bell)
        {
            Some(watch) => self.watches.push(watch),
            None => self.bell.notify_one(),
        }
    }
}

impl Drop for ShareRound {
    fn drop(&mut self) {
        self.shares.iter().for_each(|share| share.forget(&self.bell));
    }
}
