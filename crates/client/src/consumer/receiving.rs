//! Other ways to read than `poll`: whole batches, one record at a time, a stream.
//!
//! None has a buffer of its own. A record stays with the fetcher until the call that returns it, so seeks, pauses,
//! rebalances and commits need not know which way is used.

use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_core::Stream;

use super::gathering::UpTo;
use super::{Consumer, ConsumerBatch, ConsumerRecord};
use crate::error::ClientError;

impl Consumer {
    /// Like [`Consumer::poll`], but returns whole batches with borrowed records. This is the cheapest way to
    /// consume.
    ///
    /// Batches are added until they hold `max.poll.records` records or 64 MiB, so the last one may exceed the
    /// limit. On return, positions and therefore commits are past all returned batches. Transaction markers,
    /// aborted transactions with `read_committed`, and records before the position are skipped. A batch that
    /// decompresses to more than `max.decompressed.batch.bytes` is an error.
    ///
    /// ```no_run
    /// # async fn count(consumer: &mut gracchus_client::Consumer) -> Result<(), gracchus_client::ClientError> {
    /// for batch in consumer.poll_batches(std::time::Duration::from_secs(1)).await? {
    ///     for record in &batch {
    ///         println!("{} {}: {:?}", batch.partition(), record.offset, record.value);
    ///     }
    /// }
    /// # Ok(()) }
    /// ```
    pub async fn poll_batches(&mut self, timeout: Duration) -> Result<Vec<ConsumerBatch>, ClientError> {
        let mut batches = UpTo::new(self.config.max_poll_records);
        self.poll_into(&mut batches, timeout).await?;
        Ok(batches.items)
    }

    /// Waits for the next record, without a timeout. Counts as a poll, and returns the same errors.
    ///
    /// The position advances past this record only, so a commit never covers a record that the caller has not
    /// received. Cancel safe.
    pub async fn recv(&mut self) -> Result<ConsumerRecord, ClientError> {
        let mut next = self.fetcher.next_at_hand(&mut self.positions);
        loop {
            if let Some(record) = next {
                return Ok(record);
            }
            self.poll_into(&mut next, Duration::MAX).await?;
        }
    }

    /// Returns an endless stream that calls [`Consumer::recv`] repeatedly. The stream continues after an
    /// error.
    ///
    /// Creating the stream is free and dropping it loses no records, so drop it to commit manually or to
    /// seek.
    pub fn stream(&mut self) -> RecordStream<'_> {
        RecordStream {
            consumer: Some(self),
            receiving: None,
        }
    }
}

type Received = Result<ConsumerRecord, ClientError>;
type Receiving<'a> = Pin<Box<dyn Future<Output = (&'a mut Consumer, Received)> + Send + 'a>>;

/// A stream of a consumer's records. See [`Consumer::stream`].
#[must_use = "streams do nothing unless polled"]
pub struct RecordStream<'a> {
    /// Here between two records, and with `receiving` while one is waited for.
    consumer: Option<&'a mut Consumer>,
    receiving: Option<Receiving<'a>>,
}

impl Stream for RecordStream<'_> {
    type Item = Received;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Received>> {
        if let Some(consumer) = self.consumer.take() {
            if let Some(record) = consumer.fetcher.next_at_hand(&mut consumer.positions) {
                self.consumer = Some(consumer);
                return Poll::Ready(Some(Ok(record)));
            }
            self.receiving = Some(Box::pin(async move {
                let received = consumer.recv().await;
                (consumer, received)
            }));
        }
        let Some(receiving) = &mut self.receiving else {
            return Poll::Ready(None);
        };
        let (consumer, received) = ready!(receiving.as_mut().poll(context));
        (self.consumer, self.receiving) = (Some(consumer), None);
        Poll::Ready(Some(received))
    }
}

impl fmt::Debug for RecordStream<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RecordStream").finish_non_exhaustive()
    }
}
