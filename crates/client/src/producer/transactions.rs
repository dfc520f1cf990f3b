//! The producer's calls for transactions: the order of their steps. Where a transaction stands is with the batches, and
//! what is said to brokers is the [`Coordinator`]'s matter.

use model::ErrorCode;
use tokio::time::timeout;

use super::accumulator::{Phase, Protocol, Standing, Transaction};
use super::coordinator::{Coordinator, End};
use super::{Hurry, Producer};
use crate::error::ClientError;
use crate::group_offsets::{GroupMetadata, Offsets, TopicIds};

impl Producer {
    /// Initializes transactions. Call it once, before the first transaction. Fences any previous producer
    /// with the same `transactional.id`, and completes or aborts the transaction that it left open. Uses the
    /// protocol of KIP-890 if the cluster's `transaction.version` is 2 or higher.
    ///
    /// All transactional calls retry for up to `max.block.ms`. A call that timed out
    /// ([`ClientError::is_retriable`]) or was dropped can be repeated. For other errors, check
    /// [`ClientError::requires_abort`] and [`ClientError::is_fatal`].
    ///
    /// ```no_run
    /// # use gracchus_client::*;
    /// # async fn pay(client: Client) -> Result<(), ClientError> {
    /// let producer = Producer::new(client, ProducerConfig::default().transactional_id("payments"));
    /// producer.init_transactions().await?;
    /// producer.begin_transaction()?;
    /// let paid = async {
    ///     producer.send(ProducerRecord::new("debits", "ada 5")).await?;
    ///     producer.send(ProducerRecord::new("credits", "bob 5")).await?;
    ///     producer.commit_transaction().await
    /// };
    /// match paid.await {
    ///     Err(error) if error.requires_abort() => producer.abort_transaction().await,
    ///     outcome => outcome,
    /// }
    /// # }
    /// ```
    pub async fn init_transactions(&self) -> Result<(), ClientError> {
        let coordinator = self.coordinator()?;
        if !self.config.enable_idempotence {
            return Err(ClientError::refused(
                "transactions require acks=all and enable.idempotence=true",
            ));
        }
        self.in_turn("initializing transactions", async {
            self.transaction(|it| match it.phase {
                Phase::Uninitialized if !it.is_fatal() => Ok(()),
                _ if it.is_fatal() => Err(it.refusal()),
                _ => Err(ClientError::refused("transactions are already initialized")),
            })?;
            let standing = coordinator.initialize().await;
            let standing = standing.map_err(|error| self.fail(&error.fatal()))?;
            self.shared.accumulator.lock().await_transaction(standing);
            Ok(())
        })
        .await
    }

    /// Begins a transaction, which includes all records sent until it is committed or aborted. Sends no
    /// request. A record that [`Producer::send`] itself rejects is not part of the transaction, and does not
    /// fail it.
    pub fn begin_transaction(&self) -> Result<(), ClientError> {
        self.transaction(|it| {
            it.require(&[Phase::Ready])?;
            it.phase = Phase::Open;
            Ok(())
        })
    }

    /// Adds a group's offsets, each the offset of the next record to consume, to the transaction. They are
    /// committed only if the transaction is. If the member is no longer in its group, the call fails
    /// ([`ClientError::is_fenced`]) and the transaction must be aborted.
    ///
    /// Takes one round trip, or two in the old transaction protocol. Records do not linger meanwhile, because
    /// a commit usually follows. Once the call has started, the offsets belong to the transaction: if the
    /// future is dropped, the commit sends them.
    pub async fn send_offsets_to_transaction(
        &self,
        offsets: &Offsets,
        group: &GroupMetadata,
    ) -> Result<(), ClientError> {
        self.send_offsets_with_ids(offsets, &TopicIds::new(), group).await
    }

    /// Like [`Producer::send_offsets_to_transaction`], for offsets read from the topics with the given ids
    /// ([`Consumer::topic_ids`](crate::Consumer::topic_ids)). If a topic has since been re-created, this
    /// fails with `UNKNOWN_TOPIC_ID` and the transaction must be aborted. If the broker accepts these offsets
    /// only by topic name, the ids are checked against the client's metadata.
    pub async fn send_offsets_with_ids(
        &self,
        offsets: &Offsets,
        ids: &TopicIds,
        group: &GroupMetadata,
    ) -> Result<(), ClientError> {
        self.in_turn("sending offsets to the transaction", async {
            let standing = self.transaction(|it| {
                let standing = it.require(&[Phase::Open])?;
                if !offsets.is_empty() {
                    let earlier = it.offsets.remove(&group.group_id);
                    let (mut all, mut all_ids) = earlier.map(|(_, all, ids)| (all, ids)).unwrap_or_default();
                    all.extend(offsets.clone());
                    all_ids.retain(|partition, _| !offsets.contains_key(partition));
                    all_ids.extend(ids.clone());
                    it.offsets
                        .insert(group.group_id.clone(), (group.clone(), all, all_ids));
                }
                Ok(standing)
            })?;
            let _hurry = Hurry::start(&self.shared);
            self.hand_over_offsets(standing).await
        })
        .await
    }

    /// Flushes the transaction's records and commits it. Takes one round trip after the flush, or none if the
    /// transaction is empty. Fails if any of its records failed, awaited or not.
    ///
    /// After a timeout, or if the future was dropped, the outcome is unknown: call this again. Aborting
    /// instead is possible only if the call was still flushing.
    pub async fn commit_transaction(&self) -> Result<(), ClientError> {
        let coordinator = self.coordinator()?;
        self.in_turn("committing the transaction", async {
            let mut standing = self.transaction(|it| {
                let standing = it.require(&[Phase::Open, Phase::Flushing, Phase::Committing])?;
                if it.phase == Phase::Open {
                    it.phase = Phase::Flushing;
                }
                Ok(standing)
            })?;
            let ((), offsets) = tokio::join!(self.flush(), self.hand_over_offsets(standing));
            offsets?;
            let is_started = self.transaction(|it| {
                it.require(&[Phase::Flushing, Phase::Committing])?;
                it.phase = Phase::Committing;
                Ok(it.is_started)
            })?;
            if is_started {
                let ended = coordinator.end(standing, End::Commit).await;
                standing.identity = ended.map_err(|error| match error.code() {
                    Some(ErrorCode::TransactionAbortable | ErrorCode::UnknownProducerId) => self.fail(&error),
                    // Nobody knows that it was not committed.
                    _ => self.fail(&error.fatal()),
                })?;
                // A repeated call must not end it again: the epoch may have moved by then.
                self.transaction(|it| {
                    it.is_started = false;
                    Ok(())
                })?;
            }
            if coordinator.has_unfenced_requests(standing.protocol) {
                match coordinator.next_epoch(Some(standing.identity)).await {
                    Ok(identity) => standing.identity = identity,
                    // The transaction is committed; the next call reports the error.
                    Err(error) => {
                        self.fail(&error.fatal());
                        return Ok(());
                    }
                }
            }
            self.shared.accumulator.lock().await_transaction(standing);
            Ok(())
        })
        .await
    }

    /// Aborts the transaction. Unsent records fail, in-flight records are awaited, and `read_committed`
    /// consumers see none of them. A new transaction can then begin, whatever caused this one to fail. Does
    /// nothing if no transaction is open.
    ///
    /// This does not rewind consumers. Seek back to the input of the aborted transaction, or the next one
    /// skips it (KAFKA-17582).
    pub async fn abort_transaction(&self) -> Result<(), ClientError> {
        self.in_turn("aborting the transaction", async {
            let standing = self.transaction(|it| match (it.phase, it.standing) {
                _ if it.is_fatal() => Err(it.refusal()),
                (Phase::Ready, _) => Ok(None),
                (Phase::Committing, _) if !it.refusal().requires_abort() => Err(it.refusal()),
                (_, Some(standing)) => {
                    it.phase = Phase::Aborting;
                    it.needs_epoch |= !std::mem::take(&mut it.offsets).is_empty();
                    Ok(Some(standing))
                }
                (_, None) => Err(it.refusal()),
            })?;
            let Some(standing) = standing else {
                return Ok(());
            };
            self.shared.accumulator.lock().fail_doomed();
            self.flush().await;
            let standing = self.abort_at_coordinator(standing).await;
            let standing = standing.map_err(|error| self.fail(&error.fatal()))?;
            self.shared.accumulator.lock().await_transaction(standing);
            Ok(())
        })
        .await
    }

    /// Yields who the producer is afterwards.
    async fn abort_at_coordinator(&self, mut standing: Standing) -> Result<Standing, ClientError> {
        let coordinator = self.coordinator()?;
        let (is_started, mut needs_epoch) = self.transaction(|it| match it.is_fatal() {
            true => Err(it.refusal()),
            false => Ok((it.is_started, it.needs_epoch)),
        })?;
        if is_started {
            match coordinator.end(standing, End::Abort).await {
                Ok(identity) if identity != standing.identity => {
                    return Ok(Standing { identity, ..standing });
                }
                Ok(_) => {}
                // What was to begin it has not arrived, or not yet.
                Err(error)
                    if matches!(
                        error.code(),
                        Some(ErrorCode::InvalidTxnState | ErrorCode::UnknownProducerId)
                    ) =>
                {
                    needs_epoch = true;
                }
                Err(error) => return Err(error),
            }
            self.transaction(|it| {
                (it.is_started, it.needs_epoch) = (false, needs_epoch);
                Ok(())
            })?;
        }
        if needs_epoch || coordinator.has_unfenced_requests(standing.protocol) {
            standing.identity = coordinator.next_epoch(Some(standing.identity)).await?;
        }
        Ok(standing)
    }

    /// Sends the offsets that their groups have not confirmed.
    async fn hand_over_offsets(&self, standing: Standing) -> Result<(), ClientError> {
        let coordinator = self.coordinator()?;
        let next = |it: &mut Transaction| {
            let (member, offsets, ids) = it.offsets.values().next()?.clone();
            it.is_started = true;
            let is_added = standing.protocol == Protocol::V2 || it.groups.contains(&member.group_id);
            Some((member, offsets, ids, is_added))
        };
        while let Some((member, offsets, ids, is_added)) = self.transaction(|it| Ok(next(it)))? {
            if !is_added {
                let added = coordinator.add_group(standing.identity, &member.group_id).await;
                added.map_err(|error| self.fail(&error))?;
            }
            let sent = coordinator
                .commit_offsets(standing, &member, &offsets, &ids)
                .await;
            sent.map_err(|error| self.fail(&error))?;
            self.transaction(|it| {
                it.offsets.remove(&member.group_id);
                it.groups.insert(member.group_id);
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Runs one call when no other is running, for `max.block.ms` at most.
    async fn in_turn(
        &self,
        what: &str,
        call: impl Future<Output = Result<(), ClientError>>,
    ) -> Result<(), ClientError> {
        let coordinator = self.coordinator()?;
        let after = self.config.max_block;
        let called = timeout(after, async {
            let _turn = coordinator.turn.lock().await;
            call.await
        });
        Box::pin(called).await.unwrap_or_else(|_| {
            let what = what.into();
            Err(ClientError::TimedOut { what, after })
        })
    }

    fn coordinator(&self) -> Result<&Coordinator, ClientError> {
        self.shared.coordinator.as_ref().ok_or_else(without_id)
    }

    fn transaction<T>(
        &self,
        step: impl FnOnce(&mut Transaction) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut accumulator = self.shared.accumulator.lock();
        step(accumulator.transaction.as_mut().ok_or_else(without_id)?)
    }

    /// Makes the transaction fail, with the records that wait; yields the error with its class.
    fn fail(&self, error: &ClientError) -> ClientError {
        let mut accumulator = self.shared.accumulator.lock();
        let classed = accumulator.transaction.as_mut().map(|it| it.fail(error));
        accumulator.fail_doomed();
        self.shared.wake.notify_one();
        classed.unwrap_or_else(without_id)
    }
}

fn without_id() -> ClientError {
    ClientError::refused("this producer is not transactional; set transactional.id")
}
