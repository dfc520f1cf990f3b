//! Deleting records below an offset (rule 123). The log of the leader begins later at once; followers take that over with the
//! answers to their fetches, and tell so with the next. Who asked waits until all have.

use model::Offset;

use super::super::error::DeletionRefused;
use super::super::waits::{ProduceOutcome, Woken};
use super::{Replica, Role};

/// What became of a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deleted {
    /// Where the log of every replica has to begin.
    pub required: Offset,
    /// Where the first of them begins by now.
    pub low_watermark: Offset,
}

impl Deleted {
    /// Whether nobody has to be waited for.
    pub fn is_everywhere(&self) -> bool {
        self.low_watermark >= self.required
    }
}

impl<P, F: Clone> Replica<P, F> {
    /// Has the log begin at an offset, or where records are not committed yet (`None`). One that begins later already stays as
    /// it is.
    pub fn delete_records(
        &mut self,
        upto: Option<Offset>,
        woken: &mut Vec<Woken<P, F>>,
    ) -> Result<Deleted, DeletionRefused> {
        self.leading(None)?;
        if self.is_read_replica() {
            return Err(DeletionRefused::ReadReplica);
        }
        let cleanup = self.log.config().cleanup;
        if cleanup.compact && !cleanup.delete {
            return Err(DeletionRefused::Policy);
        }
        let high_watermark = self.high_watermark;
        let required = upto.unwrap_or(high_watermark);
        if required < Offset::ZERO || required > high_watermark {
            return Err(DeletionRefused::OutOfRange {
                offset: required,
                high_watermark,
            });
        }
        if let Role::Leader(leading) = &mut self.role
            && self.log.config().tier.is_some()
        {
            leading.delete_upto = leading.delete_upto.max(required);
        } else if self.log.set_log_start_offset(required) {
            self.watches.notify(|_| Some(0), woken);
            self.check_marks(self.last_stable_offset(), woken);
        }
        Ok(Deleted {
            required,
            low_watermark: self.low_watermark().unwrap_or(Offset::NONE),
        })
    }

    /// Where the log of the replica begins that begins first; `None` for who does not lead. Who is not there is not asked: it
    /// takes the start over when it comes back.
    pub fn low_watermark(&self) -> Option<Offset> {
        let leading = self.as_leader()?;
        let followers = leading.followers.iter().filter(|it| it.member.is_active);
        let starts = followers.map(|it| it.told.map_or(Offset::NONE, |told| told.log_start_offset));
        Some(starts.fold(self.log.earliest_offset(), Offset::min))
    }

    /// Waits until the log of every replica begins at `required`. Called under the same lock as the deletion.
    pub fn park_deletion(&mut self, required: Offset, token: P) {
        self.deletions.park(required, token);
    }

    /// A follower has told where its log begins, or is not there any more.
    pub(super) fn release_deletions(&mut self, woken: &mut Vec<Woken<P, F>>) {
        if self.deletions.len() == 0 {
            return;
        }
        let Some(low_watermark) = self.low_watermark() else {
            return;
        };
        while let Some(token) = self.deletions.reached(low_watermark) {
            let outcome = ProduceOutcome::Replicated;
            woken.push(Woken::Produce { token, outcome });
        }
    }
}
