//! Reads `_schemas` when somebody asks, and never by itself.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use client::{
    Client, ClientError, ConfigDetail, ConfigResource, Consumer, ConsumerConfig, ConsumerRecord, CreateMode,
    ErrorCode, IsolationLevel, NewTopic, OffsetReset, OffsetSpec, TopicPartition, Uuid,
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};
use web::Cluster;

use crate::decide::STATE_BYTES_MAX;
use crate::fault::Fault;
use crate::state::State;

pub(crate) const TOPIC: &str = "_schemas";
/// How long a request waits for the topic. What was read by then is kept for the next.
const PATIENCE: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(100);

/// The topic, and what it held at the last look.
pub(crate) struct Topic {
    cluster: Cluster,
    known: Mutex<Known>,
    reader: tokio::sync::Mutex<Reader>,
    /// How many looks have begun.
    looks: AtomicU64,
}

#[derive(Default)]
struct Known {
    state: Arc<State>,
    looked: Option<Instant>,
    /// A record of this node's last transaction, and whether it was read: then that was committed.
    watched: Option<(i64, bool)>,
}

#[derive(Default)]
struct Reader {
    topic: Option<Uuid>,
    consumer: Option<Consumer>,
    position: i64,
    /// What a topic that is read from its start has added up to; nobody is shown that before its end.
    loading: Option<State>,
    /// The number of the last look that came to its end.
    finished: u64,
}

impl Topic {
    pub(crate) fn new(cluster: Cluster) -> Topic {
        Topic {
            cluster,
            known: Mutex::default(),
            reader: tokio::sync::Mutex::default(),
            looks: AtomicU64::new(0),
        }
    }

    pub(crate) fn client(&self) -> Client {
        self.cluster.own()
    }

    /// The state at the last look, and how long ago that was.
    pub(crate) fn remembered(&self) -> (Arc<State>, Duration) {
        let known = self.known.lock();
        (
            known.state.clone(),
            known.looked.map_or(Duration::MAX, |it| it.elapsed()),
        )
    }

    /// The state with every write that was acknowledged before this call, by any node.
    pub(crate) async fn current(&self) -> Result<Arc<State>, Fault> {
        let asked = self.looks.load(Ordering::SeqCst);
        self.read(asked, IsolationLevel::ReadCommitted).await
    }

    /// The same, once the transactions that are open now have ended.
    pub(crate) async fn settled(&self) -> Result<Arc<State>, Fault> {
        self.read(u64::MAX, IsolationLevel::ReadUncommitted).await
    }

    /// Has it noted whether a record that is not yet committed will be read.
    pub(crate) fn watch(&self, offset: Option<i64>) {
        self.known.lock().watched = offset.map(|offset| (offset, false));
    }

    pub(crate) fn has_read_watched(&self) -> bool {
        self.known.lock().watched.is_some_and(|(_, is_read)| is_read)
    }

    async fn read(&self, asked: u64, end: IsolationLevel) -> Result<Arc<State>, Fault> {
        let read = async {
            let mut reader = self.reader.lock().await;
            let mut failures = 0;
            // A look that began after the question answers it too.
            while reader.finished <= asked {
                let (number, began) = (self.looks.fetch_add(1, Ordering::SeqCst) + 1, Instant::now());
                match Box::pin(self.look(&mut reader, end)).await {
                    Ok(()) => {
                        reader.finished = number;
                        self.known.lock().looked = Some(began);
                        break;
                    }
                    Err(fault) if failures == 3 => return Err(fault),
                    Err(_) => (reader.consumer, failures) = (None, failures + 1),
                }
                sleep(PAUSE * failures).await;
            }
            Ok(self.remembered().0)
        };
        timeout(PATIENCE, read)
            .await
            .unwrap_or_else(|_| Err(Fault::timeout()))
    }

    async fn look(&self, reader: &mut Reader, end: IsolationLevel) -> Result<(), Fault> {
        let client = self.client();
        let mut id = identify(&client).await?;
        if id.is_none() && reader.topic.is_some() {
            // The broker may only lag.
            sleep(PAUSE * 3).await;
            id = identify(&client).await?;
        }
        let Some(id) = id else {
            *reader = Reader::default();
            self.known.lock().state = Arc::default();
            return Ok(());
        };
        let end = end_of(&client, end).await?;
        if reader.topic != Some(id) || end < reader.position && end < self.remembered().0.next_offset {
            *reader = Reader {
                topic: Some(id),
                loading: Some(State::of(id)),
                ..Reader::default()
            };
        }
        while reader.position < end {
            let consumer = match &mut reader.consumer {
                Some(consumer) => consumer,
                none => none.insert(open(&client, reader.position)?),
            };
            let records = consumer.poll(Duration::from_secs(2)).await?;
            let position = consumer.position(&partition()).unwrap_or(reader.position);
            let has_moved = std::mem::replace(&mut reader.position, position) < position;
            if let Err(fault) = self.apply(reader, &records) {
                *reader = Reader::default();
                return Err(fault);
            }
            if !has_moved && identify(&client).await? != Some(id) {
                return Err(Fault::store("deleted while being read"));
            }
        }
        if let Some(state) = reader.loading.take() {
            self.known.lock().state = Arc::new(state);
        }
        Ok(())
    }

    fn apply(&self, reader: &mut Reader, records: &[ConsumerRecord]) -> Result<(), Fault> {
        if records.is_empty() {
            return Ok(());
        }
        let mut known = self.known.lock();
        if let Some((offset, is_read)) = &mut known.watched {
            *is_read |= records.iter().any(|it| it.offset == *offset);
        }
        let state = reader
            .loading
            .as_mut()
            .unwrap_or_else(|| Arc::make_mut(&mut known.state));
        for record in records {
            let key = record.key.as_deref().unwrap_or_default();
            if let Err(why) = state.apply(key, record.value.as_deref(), record.offset, record.timestamp) {
                tracing::warn!(offset = record.offset, why, "skipping a record of `{TOPIC}`");
            }
            if state.bytes > 2 * STATE_BYTES_MAX {
                return Err(Fault::store("contents exceed the registry's memory limit"));
            }
        }
        Ok(())
    }

    /// Makes the topic, unless it is there.
    pub(crate) async fn create(&self) -> Result<(), Fault> {
        let client = self.client();
        let nodes = client.describe_cluster().await?.nodes;
        let topic = NewTopic {
            name: TOPIC.to_owned(),
            partitions: Some(1),
            replication_factor: Some(nodes.iter().take(3).map(|_| 1).sum()),
            configs: vec![("cleanup.policy".to_owned(), "compact".to_owned())],
            ..NewTopic::default()
        };
        if let Some((_, Err(error))) = client.create_topics(&[topic], CreateMode::Create).await?.pop()
            && error.code != ErrorCode::TopicAlreadyExists
        {
            return Err(Fault::store(format!("creation failed: {error}")));
        }
        for _ in 0..100 {
            if identify(&client).await?.is_some() {
                return Ok(());
            }
            sleep(PAUSE).await;
        }
        Err(Fault::timeout())
    }

    /// Refuses a cluster that is too small to begin with transactions: its brokers only say that no coordinator is there yet.
    pub(crate) async fn check_transactions(&self) -> Result<(), Fault> {
        const SETTING: &str = "transaction.state.log.replication.factor";
        let client = self.client();
        let lacking = async {
            let log = client
                .describe_topics(&["__transaction_state".to_owned()], 1)
                .await
                .ok()?
                .pop()?
                .1;
            log.err()
                .filter(|it| it.code == ErrorCode::UnknownTopicOrPartition)?;
            let nodes = client.describe_cluster().await.ok()?.nodes;
            let broker = [ConfigResource::Broker(
                nodes.iter().find(|it| !it.is_fenced)?.broker.id,
            )];
            let settings = client
                .describe_configs(&broker, ConfigDetail::Values)
                .await
                .ok()?
                .pop()?
                .1
                .ok()?;
            let wanted: usize = settings
                .into_iter()
                .find(|it| it.name == SETTING)?
                .value?
                .parse()
                .ok()?;
            (wanted > nodes.len()).then_some((wanted, nodes.len()))
        };
        match lacking.await {
            Some((wanted, there)) => Err(Fault::store(format!(
                "writes use transactions, which need {wanted} brokers ({SETTING}={wanted}), but the cluster \
                 has {there}; start more brokers, or set that key and transaction.state.log.min.isr to \
                 {there}"
            ))),
            None => Ok(()),
        }
    }

    /// Refuses a topic that would lose schemas, such as one that a producer had made by naming it.
    pub(crate) async fn check_compacted(&self) -> Result<(), Fault> {
        let (client, topic) = (self.client(), [ConfigResource::Topic(TOPIC.to_owned())]);
        // Without the right to ask, it is taken on trust.
        let described = client
            .describe_configs(&topic, ConfigDetail::Values)
            .await
            .unwrap_or_default();
        let mut settings = described.into_iter().flat_map(|(_, it)| it.unwrap_or_default());
        match settings
            .find(|it| it.name == "cleanup.policy")
            .and_then(|it| it.value)
        {
            Some(policy) if policy != "compact" => Err(Fault::store(format!(
                "cleanup.policy={policy} would lose schemas; set it to `compact`"
            ))),
            _ => Ok(()),
        }
    }
}

fn partition() -> TopicPartition {
    TopicPartition::new(TOPIC, 0)
}

/// The id of the topic, if there is one.
async fn identify(client: &Client) -> Result<Option<Uuid>, Fault> {
    match client.describe_topics(&[TOPIC.to_owned()], 2000).await?.pop() {
        Some((_, Ok(topic))) if topic.partitions.len() == 1 => Ok(Some(topic.id)),
        Some((_, Ok(_))) => Err(Fault::store("must have exactly one partition; recreate it")),
        Some((_, Err(error))) if error.code != ErrorCode::UnknownTopicOrPartition => Err(Fault::store(error)),
        _ => Ok(None),
    }
}

async fn end_of(client: &Client, isolation: IsolationLevel) -> Result<i64, Fault> {
    let wanted = BTreeMap::from([(partition(), OffsetSpec::Latest)]);
    let found = client.list_offsets(&wanted, isolation).await?.pop_first();
    let found = found.map(|(_, it)| it).transpose().map_err(Fault::store)?;
    found
        .and_then(|it| it.offset)
        .ok_or_else(|| Fault::store("log end offset unavailable"))
}

fn open(client: &Client, position: i64) -> Result<Consumer, ClientError> {
    let config = ConsumerConfig::default()
        .isolation_level(IsolationLevel::ReadCommitted)
        .auto_offset_reset(OffsetReset::Earliest)
        .max_decompressed_bytes(64_usize << 20)
        .enable_auto_commit(false)
        .allow_auto_create_topics(false);
    let mut consumer = Consumer::new(client.clone(), config)?;
    consumer.assign(&[partition()]);
    consumer.seek(&partition(), position)?;
    Ok(consumer)
}
