//! What each request makes of a transaction: nothing here changes anything.

use std::collections::BTreeSet;

use model::{ProducerEpoch, ProducerId};

use super::{AddPartitions, EndTransaction, InitProducer, Transaction, TransactionError, TransactionState};
use crate::catalog::TransactionVersion;
use crate::record::ProducerIdentity;

/// The last epoch that a producer gets. One more is left to shut it out: that is in markers and in the log, but is never
/// given to a client nor taken from one, for nothing could shut that one out.
const LAST_EPOCH: ProducerEpoch = ProducerEpoch(i16::MAX - 1);

/// What a request comes to.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// This, once it is durable.
    Becomes(Transaction),
    /// It is so already.
    Stands(ProducerIdentity),
    /// The open transaction is aborted first: whoever asked comes again.
    Aborts(Transaction),
}

fn after(epoch: ProducerEpoch) -> ProducerEpoch {
    ProducerEpoch(epoch.0.saturating_add(1))
}

/// Refuses an epoch that no producer can have.
fn check_epoch(producer: ProducerIdentity) -> Result<(), TransactionError> {
    match producer.epoch > LAST_EPOCH {
        true => Err(TransactionError::Fenced),
        false => Ok(()),
    }
}

impl Transaction {
    /// An id that nobody has used.
    pub(super) fn unused(id: ProducerId) -> Transaction {
        Transaction {
            producer: ProducerIdentity {
                id,
                epoch: ProducerEpoch::NONE,
            },
            last_epoch: ProducerEpoch::NONE,
            previous_id: ProducerId::NONE,
            next_id: ProducerId::NONE,
            timeout_ms: 0,
            state: TransactionState::Empty,
            partitions: BTreeSet::new(),
            started_ms: -1,
            updated_ms: -1,
            version: TransactionVersion::V0,
        }
    }

    /// The producer in its next epoch.
    fn next_producer(&self) -> ProducerIdentity {
        ProducerIdentity {
            epoch: after(self.producer.epoch),
            ..self.producer
        }
    }

    /// The producer as its client gets to know it.
    pub(super) fn visible(&self) -> ProducerIdentity {
        match self.next_id {
            ProducerId::NONE => self.producer,
            id => ProducerIdentity {
                id,
                epoch: ProducerEpoch(0),
            },
        }
    }

    /// Whether somebody with this name may go on as this producer.
    fn is_continued_by(&self, expected: ProducerIdentity) -> bool {
        self.producer.epoch == ProducerEpoch::NONE
            || expected.id == self.producer.id
            || expected == self.visible()
            || (expected.id == self.previous_id && expected.epoch >= LAST_EPOCH)
    }

    /// `cluster` is the cluster's `transaction.version`.
    pub(super) fn init(
        &self,
        request: &InitProducer,
        cluster: TransactionVersion,
        now_ms: i64,
    ) -> Result<Verdict, TransactionError> {
        if let Some(expected) = request.expected {
            check_epoch(expected)?;
            if !self.is_continued_by(expected) {
                return Err(TransactionError::Fenced);
            }
        }
        match self.state {
            TransactionState::PrepareCommit | TransactionState::PrepareAbort => {
                return Err(TransactionError::Concurrent);
            }
            // A replaced producer, or a request that arrives after its own retry, must not fence the current one.
            TransactionState::Ongoing if request.expected.is_some_and(|it| it != self.producer) => {
                return Err(TransactionError::Fenced);
            }
            TransactionState::Ongoing => return Ok(Verdict::Aborts(self.fenced(cluster, now_ms))),
            TransactionState::Empty | TransactionState::CompleteCommit | TransactionState::CompleteAbort => {}
        }
        let epoch = self.producer.epoch;
        if let Some(expected) = request.expected
            && expected != self.producer
            && epoch != ProducerEpoch::NONE
        {
            // The answer got lost, or the coordinator has aborted its transaction.
            let is_last =
                expected.epoch == self.last_epoch && (expected.id == self.producer.id || epoch.0 == 0);
            return match is_last {
                true => self.stands(request.fresh_id, now_ms),
                false => Err(TransactionError::Fenced),
            };
        }
        let begun = Transaction {
            last_epoch: request.expected.map_or(ProducerEpoch::NONE, |_| epoch),
            next_id: ProducerId::NONE,
            timeout_ms: request.timeout_ms,
            state: TransactionState::Empty,
            partitions: BTreeSet::new(),
            started_ms: -1,
            updated_ms: now_ms,
            ..self.clone()
        };
        if epoch >= LAST_EPOCH {
            return begun.under_another_id(request.fresh_id, now_ms);
        }
        Ok(Verdict::Becomes(Transaction {
            producer: self.next_producer(),
            ..begun
        }))
    }

    /// Tells who comes with the epoch before this one who it is now. Where an abort has taken the very last, that is
    /// somebody else.
    fn stands(&self, fresh_id: Option<ProducerId>, now_ms: i64) -> Result<Verdict, TransactionError> {
        match self.producer.epoch > LAST_EPOCH {
            true => self.clone().under_another_id(fresh_id, now_ms),
            false => Ok(Verdict::Stands(self.producer)),
        }
    }

    fn under_another_id(
        self,
        fresh_id: Option<ProducerId>,
        now_ms: i64,
    ) -> Result<Verdict, TransactionError> {
        Ok(Verdict::Becomes(Transaction {
            producer: ProducerIdentity {
                id: fresh_id.ok_or(TransactionError::NeedsProducerId)?,
                epoch: ProducerEpoch(0),
            },
            previous_id: self.producer.id,
            updated_ms: now_ms,
            ..self
        }))
    }

    /// Aborted by the coordinator: its producer is shut out by a new epoch. In a cluster of the second protocol it may
    /// ask for that one, however it speaks itself.
    pub(super) fn fenced(&self, cluster: TransactionVersion, now_ms: i64) -> Transaction {
        let version = match cluster {
            TransactionVersion::V2 => TransactionVersion::V2,
            TransactionVersion::V0 | TransactionVersion::V1 => self.version,
        };
        Transaction {
            producer: self.next_producer(),
            last_epoch: match version {
                TransactionVersion::V2 => self.producer.epoch,
                TransactionVersion::V0 | TransactionVersion::V1 => ProducerEpoch::NONE,
            },
            state: TransactionState::PrepareAbort,
            updated_ms: now_ms,
            version,
            ..self.clone()
        }
    }

    /// Whether this is the producer as the end of its transaction has named it, while the markers are still written.
    fn is_early(&self, producer: ProducerIdentity) -> bool {
        self.state.is_prepared() && producer == self.visible()
    }

    /// Whether this is the producer, and may write.
    fn check(&self, producer: ProducerIdentity) -> Result<(), TransactionError> {
        check_epoch(producer)?;
        if self.is_early(producer) {
            return Err(TransactionError::Concurrent);
        }
        match (
            producer.id == self.producer.id,
            producer.epoch == self.producer.epoch,
        ) {
            (false, _) => Err(TransactionError::InvalidMapping),
            (true, false) => Err(TransactionError::Fenced),
            (true, true) if self.state.is_prepared() => Err(TransactionError::Concurrent),
            (true, true) => Ok(()),
        }
    }

    /// Whether a partition is part of the open transaction.
    pub(super) fn verify(&self, request: &AddPartitions) -> Result<Vec<bool>, TransactionError> {
        self.check(request.producer)?;
        let is_in = |place| self.state == TransactionState::Ongoing && self.partitions.contains(place);
        Ok(request.partitions.iter().map(is_in).collect())
    }

    pub(super) fn add(&self, request: &AddPartitions, now_ms: i64) -> Result<Verdict, TransactionError> {
        self.check(request.producer)?;
        let is_ongoing = self.state == TransactionState::Ongoing;
        let is_known = |place| self.partitions.contains(place);
        if is_ongoing && request.partitions.iter().all(is_known) {
            return Ok(Verdict::Stands(self.producer));
        }
        let mut partitions = match is_ongoing {
            true => self.partitions.clone(),
            false => BTreeSet::new(),
        };
        partitions.extend(request.partitions.iter().cloned());
        Ok(Verdict::Becomes(Transaction {
            state: TransactionState::Ongoing,
            partitions,
            started_ms: if is_ongoing { self.started_ms } else { now_ms },
            updated_ms: now_ms,
            version: request.version,
            ..self.clone()
        }))
    }

    pub(super) fn end(&self, request: &EndTransaction, now_ms: i64) -> Result<Verdict, TransactionError> {
        check_epoch(request.producer)?;
        let is_v2 = request.version == TransactionVersion::V2;
        if is_v2 && self.is_early(request.producer) {
            return Err(TransactionError::Concurrent);
        }
        let ProducerIdentity { id, epoch } = request.producer;
        // With V2 each end begins an epoch: who asks again for the same end comes with the one before.
        let begins_anew = id == self.previous_id && epoch == LAST_EPOCH && self.producer.epoch.0 == 0;
        // An end of the first protocol has begun none: that was somebody else's, who has taken over.
        let has_begun_epoch = self.version == TransactionVersion::V2;
        let asks_again = is_v2 && has_begun_epoch && (begins_anew || after(epoch) == self.producer.epoch);
        if id != self.producer.id && !(asks_again && begins_anew) {
            return Err(TransactionError::InvalidMapping);
        }
        let is_current = epoch == self.producer.epoch;
        let is_valid = match self.state {
            TransactionState::Empty | TransactionState::Ongoing => is_current,
            TransactionState::PrepareCommit | TransactionState::PrepareAbort if is_v2 => asks_again,
            _ => is_current || asks_again,
        };
        if !is_valid {
            return Err(TransactionError::Fenced);
        }
        match (self.state, request.commit) {
            (TransactionState::Ongoing, _) => self.ending(request, now_ms).map(Verdict::Becomes),
            (TransactionState::PrepareCommit, true) | (TransactionState::PrepareAbort, false) => {
                Err(TransactionError::Concurrent)
            }
            (TransactionState::CompleteCommit, true) | (TransactionState::CompleteAbort, false)
                if asks_again || !is_v2 =>
            {
                self.stands(request.fresh_id, now_ms)
            }
            // An abort by the coordinator has bumped the epoch. Clients recover from being fenced, but treat an invalid
            // state as fatal (KAFKA-20785).
            (TransactionState::PrepareAbort | TransactionState::CompleteAbort, true) if asks_again => {
                Err(TransactionError::Fenced)
            }
            // With V2 there may be nothing to abort: the client cannot know whether its first record arrived.
            (
                TransactionState::Empty | TransactionState::CompleteCommit | TransactionState::CompleteAbort,
                false,
            ) if is_v2 && !asks_again => {
                let nothing = Transaction {
                    partitions: BTreeSet::new(),
                    started_ms: now_ms,
                    ..self.clone()
                };
                nothing.ending(request, now_ms).map(Verdict::Becomes)
            }
            _ => Err(TransactionError::InvalidState),
        }
    }

    fn ending(&self, request: &EndTransaction, now_ms: i64) -> Result<Transaction, TransactionError> {
        let state = match request.commit {
            true => TransactionState::PrepareCommit,
            false => TransactionState::PrepareAbort,
        };
        let ending = Transaction {
            state,
            updated_ms: now_ms,
            version: request.version,
            ..self.clone()
        };
        if request.version != TransactionVersion::V2 {
            return Ok(ending);
        }
        let is_last = self.producer.epoch >= LAST_EPOCH;
        let next_id = match is_last {
            true => request.fresh_id.ok_or(TransactionError::NeedsProducerId)?,
            false => ProducerId::NONE,
        };
        Ok(Transaction {
            producer: self.next_producer(),
            last_epoch: self.producer.epoch,
            next_id,
            ..ending
        })
    }

    /// All markers are written.
    pub(super) fn completed(&self, now_ms: i64) -> Transaction {
        let previous_id = match self.next_id {
            ProducerId::NONE => self.previous_id,
            _ => self.producer.id,
        };
        Transaction {
            producer: self.visible(),
            previous_id,
            next_id: ProducerId::NONE,
            state: match self.state {
                TransactionState::PrepareCommit => TransactionState::CompleteCommit,
                _ => TransactionState::CompleteAbort,
            },
            partitions: BTreeSet::new(),
            updated_ms: now_ms,
            ..self.clone()
        }
    }
}
