//! Carries out what transactions' coordinators have decided: a marker in each partition, for as long as it takes
//! (rule 127). On a thread of its own: markers for this broker are appended here, which may wait for a disk.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_network::peers::Lane;
use broker_runtime::halt::Halt;
use coordinator::{Ending, TransactionError, TransactionPartition};
use metadata::Image;
use model::{BrokerId, ErrorCode};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::sleep;
use wire::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};

use super::hanging;
use super::kind::Waiter;
use super::marking::{FIRST_PAUSE, Leaders, Partitions, Route, longer, mark};
use super::transactions::{Endings, MarkerChannel};

/// For how long a broker is waited for.
const PATIENCE: Duration = Duration::from_secs(30);

/// Takes endings up as they are decided, and looks for transactions that hang, until the node stops.
pub fn carry_out_all(channel: MarkerChannel, endings: Endings, halt: &Arc<Halt>) -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()?;
    let (transactions, own) = (channel.transactions.clone(), Arc::new(channel));
    transactions.spawn("txn-markers", halt, move || {
        runtime.block_on(async {
            tokio::select! {
                () = take_up(endings, |ending| carry_out(own.clone(), ending)) => {}
                () = hanging::watch(&own) => {}
                () = own.transactions.stopped.notified() => {}
            }
        });
    })
}

/// One ending of an id at a time. A shard that is loaded again tells of its endings again: of two tasks for the same, one
/// could still be writing markers when the other has let the next transaction begin.
async fn take_up<F: Future<Output = ()> + Send + 'static>(
    mut endings: Endings,
    carry_out: impl Fn(Ending) -> F,
) {
    // The ids that have a task, with the newest ending that came since.
    let mut next = BTreeMap::<Arc<str>, Option<Ending>>::new();
    let mut tasks = JoinSet::<Arc<str>>::new();
    loop {
        let ending = tokio::select! {
            Some(ending) = endings.recv() => Some(ending),
            Some(id) = tasks.join_next() => id.ok().and_then(|id| next.remove(&id)?),
            else => return,
        };
        let Some(ending) = ending else { continue };
        if let Some(waiting) = next.get_mut(&ending.id) {
            *waiting = Some(ending);
            continue;
        }
        let id = ending.id.clone();
        next.insert(id.clone(), None);
        // A task of its own: one that panics gives its id back too.
        let task = tokio::spawn(carry_out(ending));
        tasks.spawn(async move {
            drop(task.await);
            id
        });
    }
}

async fn carry_out(channel: Arc<MarkerChannel>, ending: Ending) {
    let errand = Arc::new(Errand { channel, ending });
    let (mut is_marked, mut pause) = (false, FIRST_PAUSE);
    while errand.is_wanted() {
        is_marked = is_marked || mark(&errand, errand.ending.partitions.clone()).await;
        if is_marked && !must_try_again(&errand.channel, &errand.ending).await {
            return;
        }
        sleep(pause).await;
        pause = longer(pause);
    }
}

/// An ending, and the channel that carries it out.
struct Errand {
    channel: Arc<MarkerChannel>,
    ending: Ending,
}

impl Leaders for Errand {
    fn is_wanted(&self) -> bool {
        let ending = &self.ending;
        self.channel
            .transactions
            .look(&ending.id, |shard, _| shard.awaits(ending))
            == Ok(true)
    }

    fn route(&self, partition: &TransactionPartition) -> Option<Route> {
        route(&self.channel.cluster.metadata.image(), partition)
    }

    async fn rerouted(&self, partitions: &Partitions, before: Route) {
        let has_moved = |image: &Image| partitions.iter().any(|it| route(image, it) != Some(before));
        self.channel.cluster.metadata.wait_for(has_moved).await;
    }

    async fn write(&self, (leader, lane): (BrokerId, Lane), partitions: &Partitions) -> Partitions {
        let (request, mut left) = (request(&self.ending, partitions), partitions.clone());
        match self
            .channel
            .cluster
            .ask_broker(leader, lane, PATIENCE, |_| request)
            .await
        {
            Ok(response) => take(&self.ending, &response, &mut left),
            Err(error) => tracing::debug!("WriteTxnMarkers request to broker {leader} failed: {error}"),
        }
        left
    }
}

fn route(image: &Image, (topic, index): &TransactionPartition) -> Option<Route> {
    let leader = image.topics.by_name(topic)?.partition(*index)?.leader;
    Some(leader.map(|leader| (leader, Lane::markers(topic, *index))))
}

/// Says that all markers are written. Whether that did not get into the log.
async fn must_try_again(channel: &MarkerChannel, ending: &Ending) -> bool {
    let (sender, receiver) = oneshot::channel();
    let waiter = Waiter::new(move |answer| {
        let _ = sender.send(answer);
    });
    let decided = channel
        .transactions
        .decide(&ending.id, |shard, now| shard.marked(now, ending, waiter));
    decided.is_ok()
        && matches!(
            receiver.await,
            Ok(Err(TransactionError::Write(_) | TransactionError::Concurrent))
        )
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

/// What is marked is left no more, nor where the producer has gone on. Where a newer coordinator has written, the marker is
/// still lacking: this one is about to hear that it has been replaced.
fn take(ending: &Ending, response: &WriteTxnMarkersResponse, left: &mut Partitions) {
    for topic in response.markers.iter().flat_map(|marker| &marker.topics) {
        for partition in &topic.partitions {
            let error = ErrorCode::from_code(partition.error_code);
            let is_fenced = matches!(
                error,
                Some(ErrorCode::InvalidProducerEpoch | ErrorCode::TransactionCoordinatorFenced)
            );
            if is_fenced {
                let index = partition.partition_index;
                tracing::warn!(
                    "{}-{index}: cannot write the transaction marker for transactional.id {:?}: {error:?}",
                    topic.name,
                    ending.id
                );
            }
            if matches!(error, Some(ErrorCode::None | ErrorCode::InvalidProducerEpoch)) {
                left.remove(&(Arc::from(&*topic.name), partition.partition_index));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use coordinator::{ProducerIdentity, TransactionVersion};
    use model::{ProducerEpoch, ProducerId};
    use tokio::sync::mpsc::unbounded_channel;
    use wire::messages::write_txn_markers::{
        WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
    };

    use super::*;

    fn ending(id: &str, decided_ms: i64) -> Ending {
        Ending {
            id: id.into(),
            producer: ProducerIdentity {
                id: ProducerId(1),
                epoch: ProducerEpoch(0),
            },
            commit: true,
            coordinator_epoch: 0,
            decided_ms,
            partitions: (0..4).map(|index| ("t".into(), index)).collect(),
            version: TransactionVersion::V0,
        }
    }

    #[tokio::test]
    async fn an_ending_waits_for_the_one_before_it_of_its_id_and_for_no_other() {
        let (decided, endings) = unbounded_channel();
        let (begins, mut begun) = unbounded_channel();
        for (id, decided_ms) in [("a", 1), ("a", 2), ("a", 3), ("b", 4)] {
            decided.send(ending(id, decided_ms)).unwrap();
        }
        tokio::spawn(take_up(endings, move |ending| {
            let (finish, finished) = oneshot::channel::<()>();
            begins.send((ending.decided_ms, finish)).unwrap();
            async { finished.await.unwrap_or_default() }
        }));
        let (first, finish) = begun.recv().await.unwrap();
        assert_eq!((first, begun.recv().await.unwrap().0), (1, 4));
        drop(finish);
        assert_eq!(begun.recv().await.unwrap().0, 3);
    }

    #[test]
    fn a_marker_that_is_late_or_of_a_fenced_coordinator_is_not_written() {
        let codes = [
            ErrorCode::None,
            ErrorCode::InvalidProducerEpoch,
            ErrorCode::TransactionCoordinatorFenced,
            ErrorCode::RequestTimedOut,
        ];
        let partitions =
            codes
                .into_iter()
                .zip(0..)
                .map(|(code, partition_index)| WritableTxnMarkerPartitionResult {
                    partition_index,
                    error_code: code.code(),
                });
        let topics = vec![WritableTxnMarkerTopicResult {
            name: "t".into(),
            partitions: partitions.collect(),
        }];
        let markers = vec![WritableTxnMarkerResult {
            producer_id: 1,
            topics,
        }];
        let ending = ending("a", 0);
        let mut left = ending.partitions.clone();
        take(&ending, &WriteTxnMarkersResponse { markers }, &mut left);
        assert_eq!(left, [("t".into(), 2), ("t".into(), 3)].into());
    }
}
