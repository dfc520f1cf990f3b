//! The thread `txn-markers`: it sends the requests of a [`MarkerWriter`], which has the rules. Markers for this broker are
//! appended here, which may wait for a disk. Kafka: `TransactionMarkerChannelManager`.

use std::collections::BTreeMap;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use broker_network::peers::Lane;
use broker_runtime::clock::steady_ms;
use broker_runtime::halt::Halt;
use coordinator::{Ending, TransactionAnswer, TransactionPartition};
use metadata::Image;
use model::{BrokerId, ErrorCode};
use node::markers::{AttemptId, Command, MarkerWriter, Partitions};
use tokio::sync::oneshot;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;
use wire::messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest};

use super::hanging;
use super::kind::Waiter;
use super::transactions::{Endings, MarkerChannel};

/// The timeout of a WriteTxnMarkers request.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The result of a task.
enum Done {
    Written(AttemptId, Vec<(TransactionPartition, ErrorCode)>),
    Completed(AttemptId, Option<TransactionAnswer>),
}

/// Writes markers and looks for hanging transactions, until the node stops.
pub fn carry_out_all(channel: MarkerChannel, endings: Endings, halt: &Arc<Halt>) -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()?;
    let (transactions, own) = (channel.transactions.clone(), Arc::new(channel));
    transactions.spawn("txn-markers", halt, move || {
        runtime.block_on(async {
            tokio::select! {
                () = write_markers(&own, endings) => {}
                () = hanging::watch(&own) => {}
                () = own.transactions.stopped.notified() => {}
            }
        });
    })
}

async fn write_markers(channel: &Arc<MarkerChannel>, mut endings: Endings) {
    let (mut writer, mut tasks) = (MarkerWriter::new(Lane::markers), JoinSet::new());
    let mut requests = BTreeMap::<AttemptId, AbortHandle>::new();
    let (metadata, transactions) = (&channel.cluster.metadata, &channel.transactions);
    let is_awaited =
        |ending: &Ending| transactions.look(&ending.id, |shard, _| shard.awaits(ending)) == Ok(true);
    loop {
        let image = metadata.image();
        // Each request has two tasks, so that a panic in the inner one counts as a failure.
        for command in writer.poll(steady_ms(), &image, is_awaited) {
            match command {
                Command::Write(id, to, ending, partitions) => {
                    let task = tokio::spawn(write(channel.clone(), to, ending, partitions));
                    requests.insert(id.clone(), task.abort_handle());
                    tasks.spawn(async { Done::Written(id, task.await.unwrap_or_default()) });
                }
                Command::Cancel(id) => requests.get(&id).into_iter().for_each(AbortHandle::abort),
                Command::Complete(id, ending) => {
                    let task = tokio::spawn(complete(channel.clone(), ending));
                    tasks.spawn(async { Done::Completed(id, task.await.unwrap_or_default()) });
                }
            }
        }
        let (position, deadline_ms) = (image.position.offset, writer.next_deadline_ms());
        drop(image);
        tokio::select! {
            Some(ending) = endings.recv() => writer.add(ending),
            Some(Ok(done)) = tasks.join_next() => match done {
                Done::Written(id, results) => {
                    requests.remove(&id);
                    writer.written(&id, &results, steady_ms());
                }
                Done::Completed(id, response) => writer.completed(&id, response.as_ref(), steady_ms()),
            },
            _ = metadata.wait_for(|now: &Image| now.position.offset != position), if !writer.is_idle() => {}
            () = sleep_until(deadline_ms) => {}
        }
    }
}

async fn sleep_until(deadline_ms: Option<i64>) {
    let Some(deadline_ms) = deadline_ms else {
        return pending().await;
    };
    let wait_ms = u64::try_from(deadline_ms.saturating_sub(steady_ms())).unwrap_or(0);
    sleep(Duration::from_millis(wait_ms)).await;
}

async fn write(
    channel: Arc<MarkerChannel>,
    (leader, lane): (BrokerId, Lane),
    ending: Arc<Ending>,
    partitions: Partitions,
) -> Vec<(TransactionPartition, ErrorCode)> {
    let request = request(&ending, &partitions);
    let response = channel
        .cluster
        .ask_broker(leader, lane, TIMEOUT, |_| request)
        .await;
    let response = response
        .inspect_err(|error| tracing::debug!("WriteTxnMarkers request to broker {leader} failed: {error}"));
    let mut results = Vec::new();
    for topic in response
        .iter()
        .flat_map(|it| &it.markers)
        .flat_map(|marker| &marker.topics)
    {
        for partition in &topic.partitions {
            let (index, error) = (
                partition.partition_index,
                ErrorCode::from_code(partition.error_code),
            );
            if matches!(
                error,
                Some(ErrorCode::InvalidProducerEpoch | ErrorCode::TransactionCoordinatorFenced)
            ) {
                tracing::warn!(
                    "{}-{index}: cannot write the transaction marker for transactional.id {:?}: {error:?}",
                    topic.name,
                    ending.id
                );
            }
            results.extend(error.map(|code| ((Arc::from(&*topic.name), index), code)));
        }
    }
    results
}

async fn complete(channel: Arc<MarkerChannel>, ending: Arc<Ending>) -> Option<TransactionAnswer> {
    let (sender, receiver) = oneshot::channel();
    let waiter = Waiter::new(move |answer| {
        let _ = sender.send(answer);
    });
    let decided = (channel.transactions).decide(&ending.id, |shard, now| shard.marked(now, &ending, waiter));
    decided.ok()?;
    receiver.await.ok()
}

fn request(ending: &Ending, partitions: &Partitions) -> WriteTxnMarkersRequest {
    let mut topics = BTreeMap::<Arc<str>, Vec<i32>>::new();
    for (topic, index) in partitions {
        topics.entry(topic.clone()).or_default().push(*index);
    }
    let topics = topics
        .into_iter()
        .map(|(topic, partition_indexes)| WritableTxnMarkerTopic {
            name: (&*topic).into(),
            partition_indexes,
        });
    WriteTxnMarkersRequest {
        markers: vec![WritableTxnMarker {
            producer_id: ending.producer.id.0,
            producer_epoch: ending.producer.epoch.0,
            transaction_result: ending.commit,
            topics: topics.collect(),
            coordinator_epoch: ending.coordinator_epoch,
            transaction_version: i8::try_from(ending.version as i16).unwrap_or_default(),
        }],
    }
}
