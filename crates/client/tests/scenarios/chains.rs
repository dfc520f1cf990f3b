//! franz-go's TestGroupETL and TestTxnEtl: numbers are fed into a topic, and two groups in a row copy them on, while
//! their members come and go.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use gracchus_client::*;
use tokio::task::JoinSet;

use crate::stage::*;

const MEMBERS: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Promise {
    AtLeastOnce,
    ExactlyOnce,
}

/// A group that copies one topic to the next.
struct Link {
    from: Log,
    to: Log,
    group: String,
    settings: Settings<'static>,
    promise: Promise,
    /// The records that were copied, and whose commit the group has refused: only so many may be there twice.
    in_doubt: AtomicUsize,
    is_over: AtomicBool,
}

impl Link {
    /// One member after the other, each for a few polls that bring records.
    async fn members(self: Arc<Link>, place: usize) {
        let id = format!("{}-{place}", self.group);
        while !self.is_over.load(Relaxed) {
            let own = [("group.id", &*self.group), ("max.poll.records", "100")];
            let mut consumer = consumer(&[&own, COMMITTED, self.settings].concat());
            let producer = match self.promise {
                Promise::AtLeastOnce => producer(&[]),
                Promise::ExactlyOnce => transactional(&id).await,
            };
            consumer.subscribe(&self.from.names()).unwrap();
            let mut polls = 2 + random(5 + scaled(2));
            while polls > 0 && !self.is_over.load(Relaxed) {
                let records = consumer.poll(TICK).await.unwrap();
                if records.is_empty() {
                    continue;
                }
                polls -= 1;
                match self.promise {
                    Promise::AtLeastOnce => self.copy(&mut consumer, &producer, &records).await,
                    // It dies in a transaction, which the next one with its id finds open.
                    Promise::ExactlyOnce if polls == 0 && random(2) == 0 => {
                        let _ = self.prepare(&consumer, &producer, &records).await;
                    }
                    Promise::ExactlyOnce => self.transact(&mut consumer, &producer, &records).await,
                }
            }
            consumer.close().await.unwrap();
        }
        if self.promise == Promise::ExactlyOnce {
            transactional(&id).await;
        }
    }

    async fn copy(&self, consumer: &mut Consumer, producer: &Producer, records: &[ConsumerRecord]) {
        let copies: Vec<_> = records.iter().map(|it| self.to.record(number(it))).collect();
        deliver(producer, copies).await;
        if let Err(error) = consumer.commit().await {
            let is_rebalance = error.is_fenced() || error.code() == Some(ErrorCode::RebalanceInProgress);
            assert!(is_rebalance, "{error}");
            self.in_doubt.fetch_add(records.len(), Relaxed);
        }
    }

    /// All of a transaction but its end.
    async fn prepare(
        &self,
        consumer: &Consumer,
        producer: &Producer,
        records: &[ConsumerRecord],
    ) -> Result<(), ClientError> {
        producer.begin_transaction()?;
        for record in records {
            producer.send(self.to.record(number(record))).await?;
        }
        let group = consumer.group_metadata().unwrap();
        producer
            .send_offsets_to_transaction(&behind(records), &group)
            .await
    }

    /// Every fifth is aborted for no reason.
    async fn transact(&self, consumer: &mut Consumer, producer: &Producer, records: &[ConsumerRecord]) {
        let outcome = match self.prepare(consumer, producer, records).await {
            Ok(()) if random(5) == 0 => Ok(false),
            Ok(()) => producer.commit_transaction().await.map(|()| true),
            Err(error) => Err(error),
        };
        match outcome {
            Ok(true) => return,
            Ok(false) => {}
            Err(error) => assert!(error.requires_abort(), "{error}"),
        }
        producer.abort_transaction().await.unwrap();
        for record in records.iter().rev() {
            consumer.seek(&record.partition, record.offset).unwrap();
        }
    }
}

async fn chain(promise: Promise, settings: Settings<'static>) {
    let count = scaled(2000);
    let logs = [Log::new(6).await, Log::new(6).await, Log::new(6).await];
    let links = [0, 1].map(|step| {
        Arc::new(Link {
            from: logs[step].clone(),
            to: logs[step + 1].clone(),
            group: unique("chain"),
            settings,
            promise,
            in_doubt: AtomicUsize::new(0),
            is_over: AtomicBool::new(false),
        })
    });
    let mut tasks = JoinSet::new();
    for (link, place) in links
        .iter()
        .flat_map(|link| (0..MEMBERS).map(move |it| (link, it)))
    {
        tasks.spawn(link.clone().members(place));
    }
    let source = logs[0].clone();
    tasks.spawn(async move {
        let producer = producer(&[("batch.size", "1000")]);
        for round in 0..count / 500 {
            source.write(&producer, round * 500..(round + 1) * 500).await;
        }
    });
    let (mut end, mut arrived, mut bound) = (
        reader(&logs[2].partitions, COMMITTED),
        BTreeSet::new(),
        Bound::new(),
    );
    while arrived.len() < count as usize {
        bound.check((arrived.len(), "of", count, &links[0].group, &links[1].group));
        tasks.try_join_next().transpose().unwrap();
        for record in end.poll(TICK).await.unwrap() {
            if arrived.insert(number(&record)) {
                bound = Bound::new();
            }
        }
    }
    links.iter().for_each(|link| link.is_over.store(true, Relaxed));
    tasks.join_all().await;
    let mut before = logs[0].all(COMMITTED).await;
    assert_once_in_order(&before, 0..count);
    for link in links {
        let (copied, mut seen) = (link.to.all(COMMITTED).await, BTreeSet::new());
        let most = before.len() + link.in_doubt.load(Relaxed);
        assert!(
            copied.len() <= most,
            "{} records, of {most} at most",
            copied.len()
        );
        let first: Vec<_> = copied
            .iter()
            .filter(|it| seen.insert(number(it)))
            .cloned()
            .collect();
        assert_once_in_order(&first, 0..count);
        before = copied;
    }
}

const STRATEGY: &str = "partition.assignment.strategy";
const PROTOCOL: (&str, &str) = ("group.protocol", "consumer");

/// franz-go's TestGroupETL, range.
#[tokio::test]
async fn range_copies_at_least_once() {
    chain(Promise::AtLeastOnce, &[(STRATEGY, "range")]).await;
}

/// franz-go's TestGroupETL, roundrobin.
#[tokio::test]
async fn round_robin_copies_at_least_once() {
    chain(Promise::AtLeastOnce, &[(STRATEGY, "roundrobin")]).await;
}

/// franz-go's TestGroupETL, sticky.
#[tokio::test]
async fn sticky_copies_at_least_once() {
    chain(Promise::AtLeastOnce, &[(STRATEGY, "sticky")]).await;
}

/// franz-go's TestGroupETL, cooperative-sticky.
#[tokio::test]
async fn cooperative_sticky_copies_at_least_once() {
    chain(Promise::AtLeastOnce, &[(STRATEGY, "cooperative-sticky")]).await;
}

/// franz-go's TestGroupETL, KIP-848.
#[tokio::test]
async fn the_brokers_assignor_copies_at_least_once() {
    chain(Promise::AtLeastOnce, &[PROTOCOL]).await;
}

/// franz-go's TestTxnEtl, range.
#[tokio::test]
async fn range_copies_exactly_once() {
    chain(Promise::ExactlyOnce, &[(STRATEGY, "range")]).await;
}

/// franz-go's TestTxnEtl, cooperative-sticky.
#[tokio::test]
async fn cooperative_sticky_copies_exactly_once() {
    chain(Promise::ExactlyOnce, &[(STRATEGY, "cooperative-sticky")]).await;
}

/// franz-go's TestTxnEtl, KIP-848.
#[tokio::test]
async fn the_brokers_assignor_copies_exactly_once() {
    chain(
        Promise::ExactlyOnce,
        &[PROTOCOL, ("group.remote.assignor", "range")],
    )
    .await;
}
