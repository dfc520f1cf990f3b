//! Other ways to read than `poll`: whole batches, one record at a time, a stream.
//!
//! None has a buffer of its own. A record stays with the fetcher until the call that returns it, so seeks, pauses,
//! rebalances and commits need not know which way is used.

use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_core::Stream;

use crate::consumer::gathering::UpTo;
use crate::consumer::{Consumer, ConsumerBatch, ConsumerRecord};
use crate::error::ClientError;

impl Consumer {
    /// As [`Consumer::poll`], but gives whole batches whose records are borrowed: the cheapest way to read.
    ///
    /// Batches are added until there are `max.poll.records` records or 64 MiB, so the last one may go beyond that.
    /// Positions, and so commits, are behind all of them when this returns. Markers, aborted transactions under
    /// `read_committed` and records before the position are left out. A batch that decompresses to more than
    /// `max.decompressed.batch.bytes` is an error.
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

    /// Waits for the next record, however long that takes. Counts as a poll, and fails as one does.
    ///
    /// The position moves behind this record alone, so a commit covers no record that the caller has not had. Dropping the
    /// future loses nothing.
    pub async fn recv(&mut self) -> Result<ConsumerRecord, ClientError> {
        let mut next = self.fetcher.next_at_hand(&mut self.positions);
        loop {
            if let Some(record) = next {
                return Ok(record);
            }
            self.poll_into(&mut next, Duration::MAX).await?;
        }
    }

    /// The records as a stream that never ends, not after an error either: [`Consumer::recv`] again and again.
    ///
    /// Dropping it loses nothing, and making one costs nothing: drop it to commit by hand or to seek.
    pub fn stream(&mut self) -> RecordStream<'_> {
        RecordStream {
            consumer: Some(self),
            receiving: None,
        }
    }
}

type Received = Result<ConsumerRecord, ClientError>;
type Receiving<'a> = Pin<Box<dyn Future<Output = (&'a mut Consumer, Received)> + Send + 'a>>;

/// The records of a consumer; see [`Consumer::stream`].
#[must_use = "a stream does nothing unless it is polled"]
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
