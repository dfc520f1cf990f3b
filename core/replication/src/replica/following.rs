//! A replica that follows: where it asks from, what it appends, where it has to cut, how far it may be read.
//!
//! Fetching is somebody else's; here is what the answers mean. The order of a new epoch is: ask, cut where the leader's log
//! has gone another way, ask again, and append once the logs agree.

use bytes::Bytes;
use model::{BrokerId, LeaderEpoch, Offset};
use planted::Plant;
use storage::{AppendError, Appended, EpochEnd};
use wire::records::{Entry, batches, entries};

use super::super::error::FollowRefused;
use super::super::waits::Woken;
use super::invariants::Breach;
use super::{Durability, Replica, Role, TierMarks};

/// Whom a replica follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Following {
    /// The leader's broker.
    pub leader: BrokerId,
    /// Its epoch.
    pub leader_epoch: LeaderEpoch,
}

/// What a follower says of its log when it fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerPosition {
    /// Whom it follows.
    pub following: Following,
    /// The end of its log: where it asks from.
    pub log_end_offset: Offset,
    /// The epoch of its last record; `None` where it has none.
    pub last_epoch: Option<LeaderEpoch>,
    /// Up to where its log counts: what is durable, unless the topic is content with the page cache.
    pub counted_end: Offset,
    /// The epoch of the last record that counts.
    pub last_counted_epoch: Option<LeaderEpoch>,
    /// The start of its log.
    pub log_start_offset: Offset,
    /// Up to where it knows records to be committed.
    pub high_watermark: Offset,
}

impl FollowerPosition {
    /// Whom a fetch from here asks, and from where.
    pub fn asked(&self) -> (Following, Offset) {
        (self.following, self.log_end_offset)
    }
}

/// What a leader says beside the records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeadersMarks {
    /// The leader's watermark.
    pub high_watermark: Offset,
    /// The start of its log.
    pub log_start_offset: Offset,
    /// The time since the fetch was sent: the response may be this old.
    pub age_ms: i64,
    /// Present if the partition is tiered.
    pub tier: Option<TierMarks>,
}

impl<P, F: Clone> Replica<P, F> {
    /// Whom it follows, if it does.
    pub fn following(&self) -> Option<Following> {
        match &self.role {
            Role::Follower(following) => Some(*following),
            _ => None,
        }
    }

    /// What to say in the next fetch; `None` for who does not follow.
    pub fn follower_position(&self) -> Option<FollowerPosition> {
        let following = self.following()?;
        let (end, counted) = (self.log.log_end_offset(), self.counted_end());
        Some(FollowerPosition {
            following,
            log_end_offset: end,
            last_epoch: self.epoch_before(end),
            counted_end: counted,
            last_counted_epoch: self.epoch_before(counted),
            log_start_offset: self.log.log_start_offset(),
            high_watermark: self.high_watermark,
        })
    }

    /// Up to where its own log counts for the watermark (rule 44).
    pub(super) fn counted_end(&self) -> Offset {
        match self.durability {
            Durability::Fsync => self.log.synced_offset(),
            Durability::PageCache => self.log.log_end_offset(),
        }
    }

    fn epoch_before(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.log.epoch_of(Offset(offset.0.saturating_sub(1)))
    }

    /// Whether an epoch is noted that begins at the end of the log: this replica led in it and wrote nothing. It is in nobody's
    /// way until records of an older epoch come, which are refused until it is cut.
    pub(super) fn has_empty_epoch(&self) -> bool {
        self.log.latest_epoch() != self.epoch_before(self.log.log_end_offset())
    }

    /// Where a log that has strayed is to be cut (rule 69): where the epoch ends that both know, by whose account that is
    /// earlier. The next fetch finds out whether that was enough.
    pub fn diverges_at(&self, leaders: EpochEnd) -> Offset {
        let own = self.log.end_offset_for_epoch(leaders.leader_epoch);
        let end = self.log.log_end_offset();
        own.map_or(end, |own| own.end_offset)
            .min(leaders.end_offset)
            .min(end)
    }

    /// Whether it still follows whom it has asked, and ends where it has asked from (rule 68). Otherwise the answer must change
    /// nothing, neither by an append nor by a cut.
    pub fn is_as_asked(&self, (following, asked_from): (Following, Offset)) -> bool {
        let is_own_epoch = || self.restartable_epoch() == Some(following.leader_epoch);
        (self.following() == Some(following) || is_own_epoch()) && self.log.log_end_offset() == asked_from
    }

    /// Appends what a leader sent in answer to a fetch from an offset (rules 18, 68, 71), and takes over
    /// its marks.
    pub fn append_fetched(
        &mut self,
        asked: (Following, Offset),
        records: &Bytes,
        marks: LeadersMarks,
        now_ms: i64,
        woken: &mut Vec<Woken<P, F>>,
    ) -> Result<Option<Appended>, FollowRefused> {
        if !self.is_as_asked(asked) || self.finish_full_truncation().map_err(AppendError::from)? {
            return Err(FollowRefused::Overtaken);
        }
        let following = asked.0.leader_epoch;
        if let Some(found) = highest_epoch(records).filter(|found| *found > following)
            && !Plant::AcceptLaterEpoch.is_planted()
        {
            return Err(FollowRefused::LaterEpoch { found, following });
        }
        if self.cannot_be_compared(asked.0, records, marks) {
            // A crash during the truncation leaves the log at its start, which must not be below committed offsets.
            self.log.set_log_start_offset(self.high_watermark);
            return Err(FollowRefused::Uncompared(self.log.log_end_offset()));
        }
        if self.may_have_missed_deletions(asked.0, records, marks, now_ms)
            && !Plant::MissDeletions.is_planted()
        {
            return Err(FollowRefused::CompactedPast(marks.log_start_offset));
        }
        let appended = match records.is_empty() {
            true => None,
            false => match self.append_as_follower(records, marks, now_ms) {
                Err(FollowRefused::Breach(breach)) => {
                    self.breached(breach, woken);
                    return Err(FollowRefused::Breach(breach));
                }
                appended => Some(appended?),
            },
        };
        if let Some(appended) = &appended {
            self.bytes.append(self.log.log_end_offset(), appended.bytes);
        }
        self.raise_watermark(marks.high_watermark.min(self.log.log_end_offset()), woken);
        if let Some(tier) = marks.tier {
            self.take_tier_marks(tier, marks.log_start_offset);
        }
        let start = marks.log_start_offset.min(self.high_watermark);
        if self.log.set_log_start_offset(start) {
            self.watches.notify(|_| Some(0), woken);
        }
        self.check_marks(self.last_stable_offset(), woken);
        Ok(appended)
    }

    /// Whether the log ends where the leader's begins, with records that may be others than were committed: a transaction that
    /// the leader's log has ended there would stay open here. Where that is inside of a batch, appending it tells.
    fn cannot_be_compared(&self, following: Following, records: &Bytes, marks: LeadersMarks) -> bool {
        let end = self.log.log_end_offset();
        let mut sent = batches(records).map_while(Result::ok);
        // An unclean election replaces committed records too. That matters only if a transaction among them blocks consumers.
        let may_differ = || {
            self.high_watermark < end
                || self.log.latest_epoch() != Some(following.leader_epoch)
                    && !self.log.open_transactions().is_empty()
        };
        // After an interrupted restart, this log may start later than the next leader's.
        end == marks.log_start_offset.max(self.log.earliest_offset())
            && may_differ()
            && self.epoch_before(end) != Some(following.leader_epoch)
            && sent.next().is_none_or(|first| first.header().base_offset >= end)
    }

    fn append_as_follower(
        &mut self,
        records: &Bytes,
        marks: LeadersMarks,
        now_ms: i64,
    ) -> Result<Appended, FollowRefused> {
        let mut newest = self.epoch_before(self.log.log_end_offset());
        let mut empty = self.log.latest_epoch().filter(|_| self.has_empty_epoch());
        for entry in entries(records).map_while(Result::ok) {
            let epoch = match entry {
                Entry::Batch(batch) if batch.header().leader_epoch != LeaderEpoch::NONE => {
                    Some(batch.header().leader_epoch).filter(|epoch| epoch.0 >= 0)
                }
                // Messages of old formats, and the batches that compaction has made of them, go with what is before them.
                _ => newest,
            };
            if let Some(noted) = empty.take()
                && epoch < Some(noted)
                && epoch >= newest
            {
                let found = epoch.unwrap_or(LeaderEpoch::NONE);
                return Err(FollowRefused::EmptyEpoch { found, noted });
            }
            if epoch < newest {
                return Err(FollowRefused::Breach(Breach::OlderEpoch {
                    found: epoch.unwrap_or(LeaderEpoch::NONE),
                    newest: newest.unwrap_or(LeaderEpoch::NONE),
                }));
            }
            newest = epoch;
        }
        if self.durability == super::Durability::Fsync {
            self.log.allow_deferral();
        }
        match self.log.append_as_follower(records, now_ms) {
            Err(AppendError::Offline) => Err(FollowRefused::Offline),
            Err(AppendError::OffsetOrder {
                found,
                log_end_offset,
            }) if log_end_offset <= self.log.log_start_offset().max(marks.log_start_offset)
                && (Offset::ZERO..log_end_offset).contains(&found) =>
            {
                Err(FollowRefused::InsideOfBatch(found))
            }
            appended => Ok(appended?),
        }
    }
}

fn highest_epoch(records: &Bytes) -> Option<LeaderEpoch> {
    let epochs = entries(records)
        .map_while(Result::ok)
        .filter_map(|entry| match entry {
            Entry::Batch(batch) => Some(batch.header().leader_epoch),
            _ => None,
        });
    epochs.max()
}
