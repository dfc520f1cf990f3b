//! What a member says of records that it holds. All that it says of a partition in one request counts, or none of it.

use std::ops::Range;

use model::ErrorCode;

use crate::partition::{Cause, Rules, SharePartition, WriteId};
use crate::runs::{Change, State};

/// What is to become of a record, by the numbers of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// There is no record at this offset.
    Gap = 0,
    /// It is dealt with.
    Accept = 1,
    /// It is to be delivered again.
    Release = 2,
    /// It cannot be dealt with.
    Reject = 3,
    /// The member needs more time (KIP-1222).
    Renew = 4,
}

impl Verdict {
    /// Of its number.
    pub fn from_code(code: i8) -> Option<Verdict> {
        use Verdict::{Accept, Gap, Reject, Release, Renew};
        let all = [Gap, Accept, Release, Reject, Renew];
        all.into_iter().find(|verdict| *verdict as i8 == code)
    }
}

/// One verdict on some records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    /// Which.
    pub offsets: Range<i64>,
    /// What of them.
    pub verdict: Verdict,
}

/// Why acknowledgements do not count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AcknowledgeError {
    /// They overlap, or go backwards.
    #[error("acknowledgement batches must be in ascending offset order and must not overlap")]
    Disorder,
    /// Nobody can hold it.
    #[error("offset {0} has not been delivered yet")]
    NeverDelivered(i64),
    /// Somebody else holds it, or nobody.
    #[error(
        "offset {0} is not acquired by this member: its acquisition lock expired, or it was already \
         acknowledged"
    )]
    NotHeld(i64),
    /// The group does not allow it.
    #[error("lock renewal is disabled for this group (share.renew.acknowledge.enable=false)")]
    NoRenewals,
}

impl AcknowledgeError {
    /// What the client is told.
    pub fn code(self) -> ErrorCode {
        match self {
            AcknowledgeError::Disorder | AcknowledgeError::NeverDelivered(_) => ErrorCode::InvalidRequest,
            AcknowledgeError::NotHeld(_) | AcknowledgeError::NoRenewals => ErrorCode::InvalidRecordState,
        }
    }
}

impl SharePartition {
    /// Notes what a member says. Yields the write that has to be durable before it is told so; renewals need none, nor does
    /// what lies below the start offset, which is done with anyway.
    pub fn acknowledge(
        &mut self,
        now_ms: i64,
        member: &str,
        acknowledgements: &[Acknowledgement],
        rules: &Rules,
    ) -> Result<Option<WriteId>, AcknowledgeError> {
        let mut reached = i64::MIN;
        for acknowledgement in acknowledgements {
            if acknowledgement.offsets.start < reached || acknowledgement.offsets.is_empty() {
                return Err(AcknowledgeError::Disorder);
            }
            reached = acknowledgement.offsets.end;
            self.check(member, acknowledgement, rules)?;
        }
        let (write, mut has_to_wait) = (self.next_write, false);
        for Acknowledgement { offsets, verdict } in acknowledgements {
            for run in self.runs.exactly(offsets.clone()) {
                let to = match verdict {
                    Verdict::Gap => State::Archived,
                    Verdict::Accept => State::Acknowledged,
                    Verdict::Release => rules.given_back(run.deliveries),
                    Verdict::Reject => rules.given_up(Cause::Rejected),
                    Verdict::Renew => {
                        if let State::Acquired { until_ms, .. } = &mut run.state {
                            *until_ms = now_ms.saturating_add(rules.lock_ms);
                        }
                        continue;
                    }
                };
                run.change = Some(Change { to, write });
                has_to_wait = true;
            }
        }
        self.runs.tidy();
        #[cfg(test)]
        let has_to_wait = has_to_wait && !self.answers_before_durable;
        Ok(has_to_wait.then_some(write))
    }

    fn check(&self, asker: &str, said: &Acknowledgement, rules: &Rules) -> Result<(), AcknowledgeError> {
        if said.offsets.end > self.runs.end() {
            let offset = said.offsets.start.max(self.runs.end());
            // With nothing in flight it may well have been delivered, by the leader before.
            return Err(match self.runs.all() {
                [] => AcknowledgeError::NotHeld(offset),
                _ => AcknowledgeError::NeverDelivered(offset),
            });
        }
        for run in self.runs.touching(said.offsets.clone()) {
            let is_holder = matches!(&run.state, State::Acquired { member, .. } if **member == *asker);
            if !is_holder || run.change.is_some() {
                return Err(AcknowledgeError::NotHeld(
                    run.offsets.start.max(said.offsets.start),
                ));
            }
            if said.verdict == Verdict::Renew && !rules.renews {
                return Err(AcknowledgeError::NoRenewals);
            }
        }
        Ok(())
    }
}
