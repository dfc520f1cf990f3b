//! Where a transactional producer stands. Under the lock of the batches, so that a record is in a transaction or refused,
//! and its failure is the transaction's.
//!
//! Every step is noted before its request is sent and taken off when it is answered: a call that was dropped or timed out
//! is taken up by the next one.

use std::collections::{BTreeMap, BTreeSet};

use model::{ErrorCode, TopicPartition};

use super::Accumulator;
use crate::error::ClientError;
use crate::group_offsets::{GroupMetadata, Offsets, TopicIds};
use crate::producer::batch::Identity;

/// How partitions become part of a transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Protocol {
    /// The producer tells the coordinator before it writes; the epoch stays.
    #[default]
    V1,
    /// Brokers tell the coordinator, and each transaction has an epoch of its own (KIP-890).
    V2,
}

/// Who the producer is to its coordinator.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Standing {
    pub(crate) identity: Identity,
    pub(crate) protocol: Protocol,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Phase {
    #[default]
    Uninitialized,
    Ready,
    Open,
    /// A commit waits for the records; it can still be given up.
    Flushing,
    /// The coordinator may have been told to commit.
    Committing,
    Aborting,
}

#[derive(Debug, Default)]
pub(crate) struct Transaction {
    pub(crate) phase: Phase,
    pub(crate) standing: Option<Standing>,
    /// Why it cannot be committed, with its class.
    failure: Option<ClientError>,
    /// Whether the coordinator may know of it.
    pub(crate) is_started: bool,
    /// Whether sequence numbers are in doubt, or a request may still be on its way: a new epoch settles both (KIP-360).
    pub(crate) needs_epoch: bool,
    /// The groups that the coordinator was told of.
    pub(crate) groups: BTreeSet<String>,
    /// Offsets that their group has not confirmed yet.
    pub(crate) offsets: BTreeMap<String, (GroupMetadata, Offsets, TopicIds)>,
    /// While partitions are being added: the id under which that is waited for, as a batch is.
    adding: Option<u64>,
}

impl Transaction {
    /// Who the producer is, if nothing has failed and it is in one of these phases.
    #[inline]
    pub(crate) fn require(&self, phases: &[Phase]) -> Result<Standing, ClientError> {
        match (&self.failure, self.standing) {
            (None, Some(standing)) if phases.contains(&self.phase) => Ok(standing),
            _ => Err(self.refusal()),
        }
    }

    /// Why a call does not fit now.
    #[cold]
    pub(crate) fn refusal(&self) -> ClientError {
        self.failure.clone().unwrap_or_else(|| {
            ClientError::refused(match self.phase {
                Phase::Uninitialized => "transactional.id is set; call init_transactions first",
                Phase::Ready => "no transaction is in progress; call begin_transaction",
                Phase::Open => "a transaction is in progress; commit or abort it first",
                Phase::Flushing | Phase::Committing => {
                    "the transaction is being committed; retry commit_transaction until it completes"
                }
                Phase::Aborting => {
                    "the transaction is being aborted; retry abort_transaction until it succeeds"
                }
            })
        })
    }

    pub(crate) fn is_fatal(&self) -> bool {
        self.failure.as_ref().is_some_and(ClientError::is_fatal)
    }

    /// Whether none of its records is sent any more.
    pub(super) fn is_doomed(&self) -> bool {
        self.failure.is_some() || self.phase == Phase::Aborting
    }

    pub(super) fn protocol(&self) -> Protocol {
        self.standing
            .map(|standing| standing.protocol)
            .unwrap_or_default()
    }

    /// Notes a failure and gives it its class. The first one stands, unless a later one is fatal.
    pub(crate) fn fail(&mut self, error: &ClientError) -> ClientError {
        let classed = match error {
            ClientError::MustAbort(_) | ClientError::Fatal(_) => error.clone(),
            _ if ends_the_producer(error) => error.clone().fatal(),
            _ => ClientError::MustAbort(error.clone().into()),
        };
        if self.failure.is_none() || (classed.is_fatal() && !self.is_fatal()) {
            self.failure = Some(classed.clone());
        }
        self.needs_epoch = true;
        classed
    }
}

/// Whether no abort helps. A partition that refuses the epoch may only have seen the transaction time out: the
/// coordinator knows, and is asked by the abort (KIP-588).
fn ends_the_producer(error: &ClientError) -> bool {
    use ErrorCode::*;
    matches!(
        error.code(),
        Some(
            ProducerFenced
                | InvalidProducerIdMapping
                | TransactionalIdAuthorizationFailed
                | ClusterAuthorizationFailed
                | UnsupportedVersion
                | UnsupportedForMessageFormat
        )
    ) || matches!(
        error,
        ClientError::Authentication { .. } | ClientError::UnsupportedApi { .. }
    )
}

impl Accumulator {
    /// Whether partitions are to be added and nobody is at it. Who is told so must end with [`Accumulator::added`].
    pub(crate) fn begin_adding(&mut self) -> bool {
        let is_due = |it: &Transaction| it.protocol() == Protocol::V1 && it.adding.is_none();
        if !self.transaction.as_ref().is_some_and(is_due) || self.unadded().is_none() {
            return false;
        }
        let id = self.reserve();
        if let Some(transaction) = &mut self.transaction {
            transaction.adding = Some(id);
            transaction.is_started = true;
        }
        true
    }

    /// The partitions whose records wait for the coordinator to be told of them.
    pub(crate) fn unadded(&self) -> Option<(Identity, Vec<TopicPartition>)> {
        let standing = self.transaction.as_ref()?.standing?;
        let queues = self.queues.iter();
        let queues = queues.filter(|queue| !queue.is_added && !queue.waiting.is_empty());
        let partitions: Vec<_> = queues.map(|queue| queue.partition.clone()).collect();
        (!partitions.is_empty()).then_some((standing.identity, partitions))
    }

    /// Takes the partitions that the coordinator added, or why it did not.
    pub(crate) fn added(&mut self, outcome: Result<Vec<TopicPartition>, ClientError>) {
        let Some(transaction) = &mut self.transaction else {
            return;
        };
        let id = transaction.adding.take();
        match outcome {
            Ok(partitions) => {
                // Given up, with a request that may arrive yet.
                transaction.needs_epoch |= partitions.is_empty();
                for partition in partitions {
                    let place = self.place(&partition);
                    self.queues[place].is_added = true;
                }
            }
            Err(error) => drop(transaction.fail(&error)),
        }
        self.fail_doomed();
        if let Some(id) = id {
            self.done(id);
        }
    }

    /// Fails what waits in a transaction that will not be committed.
    pub(crate) fn fail_doomed(&mut self) {
        if let Some(transaction) = self.transaction.as_ref().filter(|it| it.is_doomed()) {
            let aborted =
                || ClientError::refused("the transaction was aborted before the record was delivered");
            let error = transaction.failure.clone().unwrap_or_else(aborted);
            self.fail_waiting(&error);
        }
    }

    /// Ready for the next transaction; with a new epoch, or after a failure, sequence numbers begin anew.
    pub(crate) fn await_transaction(&mut self, standing: Standing) {
        let Some(transaction) = &mut self.transaction else {
            return;
        };
        if transaction.phase == Phase::Aborting {
            self.first_failure = None;
        }
        *transaction = Transaction {
            phase: Phase::Ready,
            standing: Some(standing),
            ..Transaction::default()
        };
        self.identity = Some(standing.identity);
        for queue in &mut self.queues {
            queue.is_added = false;
            if queue.identity != self.identity {
                queue.is_known &= queue.identity.is_some_and(|old| old.id == standing.identity.id);
                queue.identity = self.identity;
                queue.next_sequence = 0;
            }
        }
    }
}
