//! What a thread writes to the cluster: output, changelogs and offsets, with exactly once in one transaction.

use std::time::Duration;

use client::{Acks, Client, ClientError, ErrorCode, Offsets, Producer, ProducerConfig, TopicIds};
use tokio::time::{sleep, timeout};

use super::group::Group;
use super::running::Running;
use super::{Shared, topics};
use crate::error::Result;

/// How often offsets are committed again that have crossed a heartbeat with a new epoch.
const STALE_TRIES: usize = 10;
/// How long a failing thread tries to abort; after that the transaction's timeout does it.
const ABORT_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Writer {
    client: Client,
    config: ProducerConfig,
    pub(super) producer: Producer,
    is_in_transaction: bool,
}

impl Writer {
    pub(super) fn new(shared: &Shared, client: &Client, thread: usize) -> Writer {
        let mut config = shared.config.producer.clone();
        config.transactional_id = None;
        if shared.config.is_exactly_once() {
            // The same after a restart, which so ends its predecessor's transaction without waiting for a timeout.
            let id = format!(
                "{}-{}-{}",
                shared.config.application_id,
                shared.process_id,
                thread + 1
            );
            (config.transactional_id, config.acks, config.enable_idempotence) = (Some(id), Acks::All, true);
        }
        Writer {
            producer: Producer::new(client.clone(), config.clone()),
            client: client.clone(),
            config,
            is_in_transaction: false,
        }
    }

    fn is_transactional(&self) -> bool {
        self.config.transactional_id.is_some()
    }

    /// Drops what is not sent, and ends the last transaction of this id: one that was being committed is completed, any
    /// other is aborted. So afterwards the cluster can be asked what counts.
    pub(super) async fn begin_anew(&mut self) -> Result {
        self.is_in_transaction = false;
        let Writer { client, config, .. } = &*self;
        let made = topics::patiently(client, || async {
            let producer = Producer::new(client.clone(), config.clone());
            if config.transactional_id.is_some() {
                producer.init_transactions().await.map_err(cause)?;
            }
            Ok(producer)
        });
        self.producer = made.await?;
        Ok(())
    }

    fn begin(&mut self) -> Result<(), ClientError> {
        if self.is_transactional() && !self.is_in_transaction {
            self.producer.begin_transaction()?;
            self.is_in_transaction = true;
        }
        Ok(())
    }

    /// Hands a task's output to the producer; waits only for its memory.
    pub(super) async fn send(&mut self, running: &mut Running) -> Result<(), ClientError> {
        let output = &mut running.task.environment.output;
        if output.len() == 0 {
            return Ok(());
        }
        self.begin()?;
        running.has_sent = true;
        let mut headers = Vec::new();
        for place in 0..output.len() {
            // A failure comes out at the commit.
            drop(self.producer.send_view(&output.get(place, &mut headers)).await?);
        }
        output.clear();
        Ok(())
    }

    /// Waits until all that was sent is written, unless a transaction makes it count together with what follows.
    pub(super) async fn settle(&self) -> Result<(), ClientError> {
        match self.is_transactional() {
            true => Ok(()),
            false => self.producer.try_flush().await,
        }
    }

    /// Commits offsets behind all that was sent, and only if all of it was written.
    pub(super) async fn commit(
        &mut self,
        offsets: &Offsets,
        ids: &TopicIds,
        group: &Group,
    ) -> Result<(), ClientError> {
        if self.is_transactional() {
            self.begin()?;
            self.producer
                .send_offsets_with_ids(offsets, ids, &group.metadata())
                .await?;
            self.producer.commit_transaction().await?;
            self.is_in_transaction = false;
            return Ok(());
        }
        self.producer.try_flush().await?;
        for _ in 1..STALE_TRIES {
            match self
                .client
                .commit_offsets_with_ids(&group.metadata(), offsets, ids)
                .await
            {
                Err(error) if error.code() == Some(ErrorCode::StaleMemberEpoch) => {}
                outcome => return outcome,
            }
            sleep(self.client.config().retry_backoff).await;
        }
        self.client
            .commit_offsets_with_ids(&group.metadata(), offsets, ids)
            .await
    }

    /// So that readers need not wait for a thread that has failed.
    pub(super) async fn give_up(&mut self) {
        if self.is_in_transaction {
            let _ = timeout(ABORT_TIMEOUT, self.producer.abort_transaction()).await;
        }
    }
}

/// Why a transaction has failed, without the advice that is meant for who owns the producer.
pub(super) fn cause(error: ClientError) -> ClientError {
    match error {
        ClientError::MustAbort(cause) | ClientError::Fatal(cause) => ClientError::clone(&cause),
        error => error,
    }
}

/// Whether the same work may succeed when it is done again from the last commit. A record that is too large never will.
pub(super) fn may_pass(cause: &ClientError) -> bool {
    match cause.code() {
        Some(ErrorCode::FencedInstanceId) => false,
        Some(
            ErrorCode::RebalanceInProgress
            | ErrorCode::InvalidTxnState
            | ErrorCode::OutOfOrderSequenceNumber
            | ErrorCode::TransactionAbortable
            | ErrorCode::UnknownProducerId,
        ) => true,
        _ => cause.is_fenced() || cause.is_retriable(),
    }
}
