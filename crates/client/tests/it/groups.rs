//! Members of every kind of group, against real brokers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use gracchus_client::member::{
    ClassicEvent, ClassicMember, Endpoint, InternalTopic, MemberConfig, StatusCode, StreamsEvent,
    StreamsMember, StreamsMemberConfig, Subtopology, Task, Tasks, Topology,
};
use gracchus_client::{
    Acknowledge, AcknowledgementMode, Assignment, Bytes, Client, ClientConfig, Consumer, ConsumerConfig,
    ConsumerEvent, ErrorCode, GroupProtocol, Layout, Member, OffsetReset, PartitionAssignor, Producer,
    ProducerConfig, ProducerRecord, ShareConsumer, ShareConsumerConfig, TopicPartition, WhenMissing,
};
use test_cluster::TestCluster;

use crate::transacting::offsets as offset;

const PARTITIONS: usize = 4;
const MOMENT: Duration = Duration::from_millis(5);
/// The eager protocol twice, the cooperative one, and KIP-848.
const KINDS: [&str; 4] = ["range", "sticky", "cooperative-sticky", "consumer"];

fn cluster() -> (TestCluster, Client) {
    let mut settings = vec![
        ("num.partitions".to_owned(), "4"),
        ("group.streams.initial.rebalance.delay.ms".to_owned(), "0"),
    ];
    for kind in ["consumer", "share", "streams"] {
        settings.push((format!("group.{kind}.min.heartbeat.interval.ms"), "20"));
        settings.push((format!("group.{kind}.heartbeat.interval.ms"), "20"));
        settings.push((format!("group.{kind}.assignment.interval.ms"), "0"));
    }
    let settings: Vec<(&str, &str)> = settings
        .iter()
        .map(|(key, value)| (key.as_str(), *value))
        .collect();
    let cluster = TestCluster::start_with(1, &settings).unwrap();
    let config = ClientConfig::default().bootstrap_servers(cluster.bootstrap_servers());
    let client = Client::new(config.retry_backoff(MOMENT).retry_backoff_max(MOMENT * 10)).unwrap();
    (cluster, client)
}

async fn bounded<T>(test: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(60), test).await.unwrap()
}

/// So many more records in each partition.
async fn produce(client: &Client, topic: &str, each: usize) {
    let producer = Producer::new(client.clone(), ProducerConfig::default());
    for n in 0..each * PARTITIONS {
        let mut record = ProducerRecord::new(topic, n.to_string());
        record.partition = Some((n % PARTITIONS) as i32);
        producer.send(record).await.unwrap();
    }
    producer.close().await;
}

/// Of a group that is named as its kind.
fn config(kind: &str) -> ConsumerConfig {
    let config = ConsumerConfig::default()
        .group_id(kind)
        .auto_offset_reset(OffsetReset::Earliest)
        .enable_auto_commit(false)
        .heartbeat_interval(MOMENT * 4)
        .fetch_max_wait(MOMENT * 2)
        .max_poll_records(3);
    match kind {
        "consumer" => config.group_protocol(GroupProtocol::Consumer),
        _ => config.assignors(kind),
    }
}

fn subscribed(client: &Client, config: ConsumerConfig) -> Consumer {
    let mut consumer = Consumer::new(client.clone(), config).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    consumer
}

async fn next_change(consumer: &mut Consumer) -> ConsumerEvent {
    loop {
        match consumer.next_event(MOMENT).await.unwrap() {
            ConsumerEvent::Records(_) => {}
            change => return change,
        }
    }
}

fn all(topic: &str) -> Vec<TopicPartition> {
    (0..4).map(|index| TopicPartition::new(topic, index)).collect()
}

/// Consumers of one group, that read in turn. No record may come twice or out of turn, no partition have two owners.
#[derive(Default)]
struct Crowd {
    members: Vec<Consumer>,
    commits_by_hand: bool,
    next: BTreeMap<TopicPartition, i64>,
    owned: BTreeSet<TopicPartition>,
}

impl Crowd {
    async fn step(&mut self) {
        for member in &mut self.members {
            // Dropped sooner than it would end.
            let Ok(event) = tokio::time::timeout(MOMENT, member.next_event(Duration::MAX)).await else {
                continue;
            };
            match event.unwrap() {
                ConsumerEvent::Records(records) => {
                    for record in records {
                        let next = self.next.entry(record.partition.clone()).or_default();
                        assert_eq!(record.offset, *next, "{}", record.partition);
                        *next += 1;
                    }
                }
                ConsumerEvent::Revoking(partitions) => {
                    assert!(
                        partitions
                            .iter()
                            .all(|it| member.assignment().contains(it) && self.owned.remove(it))
                    );
                    if self.commits_by_hand {
                        member.commit().await.unwrap();
                    }
                }
                ConsumerEvent::Assigned(partitions) => {
                    assert!(partitions.into_iter().all(|it| self.owned.insert(it)))
                }
                ConsumerEvent::Lost(partitions) => panic!("{partitions:?} were lost"),
            }
        }
    }

    async fn settle(&mut self) {
        let each = PARTITIONS / self.members.len();
        while self.owned.len() < PARTITIONS || self.members.iter().any(|it| it.assignment().len() < each) {
            self.step().await;
        }
    }

    async fn read(&mut self, count: i64) {
        while self.next.values().sum::<i64>() < count {
            self.step().await;
        }
    }

    async fn close_first(&mut self) {
        let mut member = self.members.remove(0);
        // It may be in the midst of a rebalance, in which it has no say.
        while self.commits_by_hand && member.commit().await.is_err() {
            self.step().await;
        }
        self.owned.retain(|it| !member.assignment().contains(it));
        member.close().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_join_and_leave_while_they_read_and_each_record_comes_once() {
    let (_cluster, client) = cluster();
    produce(&client, "t", 600).await;
    let run = |kind: &'static str, commits_by_hand: bool| {
        let client = client.clone();
        let config = config(kind)
            .group_id(format!("{kind}-{commits_by_hand}"))
            .enable_auto_commit(!commits_by_hand);
        tokio::spawn(bounded(async move {
            let mut crowd = Crowd {
                commits_by_hand,
                ..Crowd::default()
            };
            for round in 1..=3 {
                crowd.members.push(subscribed(&client, config.clone()));
                crowd.settle().await;
                crowd.read(round * 30).await;
            }
            for _ in 0..2 {
                crowd.close_first().await;
                crowd.settle().await;
            }
            crowd.read(2400).await;
            crowd.close_first().await;
            let committed = client.committed_offsets(&config.group_id.unwrap()).await.unwrap();
            assert_eq!(
                committed.values().map(|it| it.offset).collect::<Vec<_>>(),
                [600; 4]
            );
        }))
    };
    let runs: Vec<_> = KINDS
        .iter()
        .flat_map(|kind| [run(kind, true), run(kind, false)])
        .collect();
    for run in runs {
        run.await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_keep_their_partitions_over_a_restart_of_their_coordinator() {
    let (mut cluster, client) = cluster();
    produce(&client, "t", 5).await;
    let mut crowds = ["cooperative-sticky", "consumer"].map(|kind| Crowd {
        members: vec![subscribed(&client, config(kind))],
        commits_by_hand: true,
        ..Crowd::default()
    });
    for crowd in &mut crowds {
        bounded(crowd.read(20)).await;
    }
    cluster.stop_broker(1).unwrap();
    let pending = crowds
        .each_mut()
        .map(|crowd| crowd.members[0].commit_in_background().unwrap());
    cluster.start_broker(1).unwrap();
    produce(&client, "t", 5).await;
    for ((crowd, commit), kind) in crowds.iter_mut().zip(pending).zip(&KINDS[2..]) {
        commit.await.unwrap();
        let committed = crowd.members[0].committed(&all("t")).await.unwrap();
        assert_eq!(committed.values().map(|it| it.offset).collect::<Vec<_>>(), [5; 4]);
        crowd.members.push(subscribed(&client, config(kind)));
        bounded(crowd.settle()).await;
        bounded(crowd.read(40)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_does_not_poll_loses_its_partitions_commits_nothing_and_joins_again() {
    let (_cluster, client) = cluster();
    produce(&client, "t", 5).await;
    for kind in ["range", "consumer"] {
        let mut consumer = subscribed(
            &client,
            config(kind).max_poll_interval(Duration::from_millis(700)),
        );
        bounded(async {
            while consumer.poll(MOMENT).await.unwrap().is_empty() {}
            while !client.describe_group(kind).await.unwrap().members.is_empty() {
                tokio::time::sleep(MOMENT * 4).await;
            }
            assert_eq!(
                consumer.commit().await.unwrap_err().code(),
                Some(ErrorCode::UnknownMemberId)
            );
            assert_eq!(next_change(&mut consumer).await, ConsumerEvent::Lost(all("t")));
            assert_eq!(
                next_change(&mut consumer).await,
                ConsumerEvent::Assigned(all("t"))
            );
            // Nothing is fetched before the application has had its say.
            all("t").iter().for_each(|it| consumer.seek(it, 4).unwrap());
            loop {
                if let Some(record) = consumer.poll(MOMENT).await.unwrap().first() {
                    break assert_eq!(record.offset, 4);
                }
            }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_static_member_comes_back_to_its_partitions_and_has_no_twin() {
    let (_cluster, client) = cluster();
    produce(&client, "t", 1).await;
    let named = |name: &str| subscribed(&client, config("consumer").group_instance_id(name));
    let mut crowd = Crowd {
        members: vec![named("a"), named("b")],
        ..Crowd::default()
    };
    bounded(crowd.settle()).await;
    let twin = bounded(named("a").poll(Duration::MAX)).await.unwrap_err();
    assert_eq!(twin.code(), Some(ErrorCode::UnreleasedInstanceId));
    let had = crowd.members[0].assignment();
    crowd.close_first().await;
    assert_eq!(client.describe_group("consumer").await.unwrap().members.len(), 2);
    assert_eq!(
        bounded(next_change(&mut named("a"))).await,
        ConsumerEvent::Assigned(had)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_broker_matches_topics_and_a_subscription_can_be_changed_and_ended() {
    let (_cluster, client) = cluster();
    produce(&client, "t", 1).await;
    // By another client: this one has to find the name behind the id.
    produce(&Client::new(client.config().clone()).unwrap(), "orders-1", 1).await;
    let mut consumer =
        Consumer::new(client.clone(), config("consumer").group_remote_assignor("range")).unwrap();
    bounded(async {
        consumer.subscribe_regex("orders-.*").unwrap();
        assert_eq!(
            next_change(&mut consumer).await,
            ConsumerEvent::Assigned(all("orders-1"))
        );
        consumer.subscribe(&["t".to_owned()]).unwrap();
        assert_eq!(
            next_change(&mut consumer).await,
            ConsumerEvent::Revoking(all("orders-1"))
        );
        assert_eq!(
            next_change(&mut consumer).await,
            ConsumerEvent::Assigned(all("t"))
        );
        consumer.unsubscribe().await.unwrap();
        assert_eq!(consumer.assignment(), []);
        assert!(
            client
                .describe_group("consumer")
                .await
                .unwrap()
                .members
                .is_empty()
        );
        consumer.subscribe_regex("(").unwrap();
        let error = consumer.poll(Duration::MAX).await.unwrap_err();
        assert_eq!(error.code(), Some(ErrorCode::InvalidRegularExpression));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_without_the_consumer_protocol_is_named_with_the_remedy() {
    let cluster =
        TestCluster::start_with(1, &[("group.coordinator.rebalance.protocols", "classic")]).unwrap();
    let client = Client::of(&cluster.bootstrap_servers()).unwrap();
    let mut consumer = subscribed(&client, config("consumer"));
    let error = bounded(consumer.poll(Duration::MAX)).await.unwrap_err();
    assert!(
        error.to_string().ends_with("set group.protocol=classic"),
        "{error}"
    );
}

/// Each member gets the partition whose number is how many rebalances it has seen.
#[derive(Debug)]
struct Rotating;

impl PartitionAssignor for Rotating {
    fn name(&self) -> &str {
        "rotating"
    }

    fn user_data(&self, last: &[TopicPartition], _: i32) -> Option<Bytes> {
        Some(vec![last.first().map_or(0, |it| it.partition as u8 + 1)].into())
    }

    fn assign(&self, members: &[Member], _: &Layout) -> Assignment {
        let wished = |it: &Member| TopicPartition::new("t", it.user_data.as_ref().unwrap()[0].into());
        members
            .iter()
            .map(|it| (it.id.clone(), vec![wished(it)]))
            .collect()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_assignor_of_the_application_divides_and_a_rebalance_can_be_asked_for() {
    let (_cluster, client) = cluster();
    let mut consumer = Consumer::new(client, config("range")).unwrap();
    consumer.set_assignors(vec![Arc::new(Rotating)]).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    for partition in all("t").chunks(1).take(2) {
        assert_eq!(
            bounded(next_change(&mut consumer)).await,
            ConsumerEvent::Assigned(partition.to_vec())
        );
        consumer.enforce_rebalance();
        assert_eq!(
            bounded(next_change(&mut consumer)).await,
            ConsumerEvent::Revoking(partition.to_vec())
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn classic_members_on_one_client_exchange_bytes_of_their_own() {
    let (_cluster, client) = cluster();
    produce(&client, "t", 1).await;
    let config = MemberConfig {
        group_id: "g".to_owned(),
        group_instance_id: None,
        protocol_type: "own".to_owned(),
        session_timeout: Duration::from_secs(45),
        heartbeat_interval: MOMENT,
        rebalance_timeout: Duration::from_secs(300),
    };
    let assign = |protocol: String, members: Vec<(String, Bytes)>| async move {
        let of = |said: &[u8]| format!("{protocol} {} of {}", said[0], members.len());
        Ok(members
            .iter()
            .map(|(id, said)| (id.clone(), of(said).into()))
            .collect())
    };
    let says = |number: u8| vec![("count".to_owned(), Bytes::from(vec![number]))];
    let assigned = async |member: &mut ClassicMember, expected: &str| match bounded(member.next()).await {
        ClassicEvent::Assigned { group, assignment } if assignment == expected => group,
        other => panic!("{other:?}"),
    };
    let [mut first, mut second] =
        [(); 2].map(|()| ClassicMember::start(client.clone(), config.clone(), assign));
    first.join(says(1));
    let before = assigned(&mut first, "count 1 of 1").await;
    second.join(says(2));
    assert!(matches!(
        bounded(first.next()).await,
        ClassicEvent::RebalanceNeeded
    ));
    client.commit_offsets(&before, &offset(1)).await.unwrap();
    first.join(says(1));
    assigned(&mut first, "count 1 of 2").await;
    assigned(&mut second, "count 2 of 2").await;
    let late = client.commit_offsets(&before, &offset(0)).await.unwrap_err();
    assert_eq!(late.code(), Some(ErrorCode::IllegalGeneration));
    first.leave().await;
    assert!(matches!(
        bounded(second.next()).await,
        ClassicEvent::RebalanceNeeded
    ));
}

fn streams_member(client: &Client, port: u16) -> StreamsMember {
    let internal = |name: &str| {
        vec![InternalTopic {
            name: name.to_owned(),
            ..InternalTopic::default()
        }]
    };
    let reading = Subtopology {
        id: "0".to_owned(),
        source_topics: vec!["t".to_owned()],
        repartition_sink_topics: vec!["app-r-repartition".to_owned()],
        ..Subtopology::default()
    };
    let counting = Subtopology {
        id: "1".to_owned(),
        repartition_source_topics: internal("app-r-repartition"),
        changelog_topics: internal("app-s-changelog"),
        copartition_groups: vec![vec!["app-r-repartition".to_owned()]],
        ..Subtopology::default()
    };
    let topology = Topology {
        epoch: 0,
        subtopologies: vec![counting, reading],
    };
    let mut config = StreamsMemberConfig::new("app", format!("process-{port}"), topology);
    config.endpoint = Some(Endpoint {
        host: "host".to_owned(),
        port,
    });
    StreamsMember::start(client.clone(), config)
}

/// Waits for so many active tasks, with partitions behind so many endpoints.
async fn tasks_of(member: &mut StreamsMember, count: usize, endpoints: usize) -> Tasks {
    loop {
        match bounded(member.next()).await {
            StreamsEvent::Assigned {
                active,
                partitions_by_endpoint,
                ..
            } => {
                let serving = partitions_by_endpoint.values().filter(|it| !it.active.is_empty());
                if active.len() == count && serving.count() == endpoints {
                    return active;
                }
            }
            StreamsEvent::Status(..) | StreamsEvent::StatusEnded(_) => {}
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_goes_to_a_second_streams_member_when_the_first_has_let_go() {
    let (_cluster, client) = cluster();
    let mut first = streams_member(&client, 1);
    while !matches!(
        bounded(first.next()).await,
        StreamsEvent::Status(StatusCode::MissingSourceTopics, _)
    ) {}
    produce(&client, "t", 1).await;
    let every = tasks_of(&mut first, 8, 1).await;
    first.owns(every.clone(), Tasks::new(), Tasks::new());
    let changelog = client.topic("app-s-changelog", WhenMissing::Fail).await.unwrap();
    assert_eq!(changelog.partitions.len(), PARTITIONS);
    let offsets = BTreeMap::from([(
        Task {
            subtopology: "1".to_owned(),
            partition: 0,
        },
        0,
    )]);
    first.task_offsets(offsets.clone(), offsets);

    let mut second = streams_member(&client, 2);
    let kept = tasks_of(&mut first, 4, 1).await;
    client
        .commit_offsets(&first.group_metadata(), &offset(1))
        .await
        .unwrap();
    tasks_of(&mut second, 0, 1).await;
    first.owns(kept.clone(), Tasks::new(), Tasks::new());
    assert_eq!(tasks_of(&mut second, 4, 2).await, &every - &kept);

    first.leave().await;
    assert_eq!(tasks_of(&mut second, 8, 1).await, every);
    second.shut_down_application();
    while !matches!(
        bounded(second.next()).await,
        StreamsEvent::Status(StatusCode::ShutdownApplication, _)
    ) {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_share_consumer_gets_again_what_it_released_and_hears_of_each_partition() {
    let (_cluster, client) = cluster();
    let config = ShareConsumerConfig::default()
        .group_id("shared")
        .fetch_max_wait(MOMENT * 2)
        .acknowledgement_mode(AcknowledgementMode::Explicit);
    let mut consumer = ShareConsumer::new(client.clone(), config).unwrap();
    consumer.subscribe(&["t".to_owned()]);
    bounded(async {
        // The group begins at the end, whenever that is.
        let records = loop {
            produce(&client, "t", 3).await;
            let records = consumer.poll(MOMENT * 20).await.unwrap();
            if !records.is_empty() {
                break records;
            }
        };
        assert_eq!(consumer.acquisition_lock_timeout(), Some(Duration::from_secs(30)));
        assert!(consumer.poll(MOMENT).await.is_err(), "nothing is acknowledged");
        records
            .iter()
            .for_each(|it| consumer.acknowledge(it, Acknowledge::Renew).unwrap());
        consumer.commit().await.unwrap();
        let verdicts = [Acknowledge::Release, Acknowledge::Reject].into_iter();
        for (record, verdict) in records
            .iter()
            .zip(verdicts.chain(std::iter::repeat(Acknowledge::Accept)))
        {
            consumer.acknowledge(record, verdict).unwrap();
        }
        let outcomes = consumer.commit_by_partition().await.unwrap();
        assert!(records.iter().all(|it| outcomes[&it.record.partition].is_ok()));
        let mut again = Vec::new();
        while again.is_empty() {
            for record in consumer.poll(MOMENT).await.unwrap() {
                consumer.acknowledge(&record, Acknowledge::Accept).unwrap();
                again.extend((record.delivery_count > 1).then_some(record.record));
            }
        }
        assert_eq!(again, [records[0].record.clone()]);
        consumer.unsubscribe().await.unwrap();
        assert!(consumer.poll(MOMENT).await.is_err(), "it is not subscribed");
    })
    .await;
}
