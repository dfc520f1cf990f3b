//! What the rules of access must hold where it is not plain to see: claims in requests, sessions, patterns, topics made on
//! demand, and what exists. The client is anonymous, on the listener that brokers call each other by.

use model::acl::{CLUSTER_NAME, Operation, ResourceType};
use model::{ErrorCode, ProducerEpoch, ProducerId, Uuid};
use testkit::wait_until;
use wire::messages::consumer_group_describe::ConsumerGroupDescribeRequest;
use wire::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use wire::messages::create_acls::{AclCreation, CreateAclsRequest};
use wire::messages::create_topics::{CreatableTopic, CreatableTopicResult, CreateTopicsRequest};
use wire::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use wire::messages::describe_topic_partitions::DescribeTopicPartitionsRequest;
use wire::messages::describe_transactions::DescribeTransactionsRequest;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use wire::messages::find_coordinator::FindCoordinatorRequest;
use wire::messages::init_producer_id::InitProducerIdRequest;
use wire::messages::list_transactions::ListTransactionsRequest;
use wire::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponseTopic};
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use wire::messages::share_fetch::{self, ShareFetchRequest};
use wire::records::{BatchBuilder, Producer};

use crate::support::{Client, Node};

const TOPIC_REFUSED: i16 = ErrorCode::TopicAuthorizationFailed.code();
const DENY: i8 = 2;
const ALLOW: i8 = 3;

/// A node with an authorizer and the topic `t`, who may do everything there, and who may do nothing yet.
struct Stage {
    admin: Client,
    client: Client,
    topic_id: Uuid,
    _node: Node,
}

impl Stage {
    fn new() -> Stage {
        let node = Node::start(&[
            (
                "listeners",
                "PLAINTEXT://127.0.0.1:0,ADMINS://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
            ),
            (
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,ADMINS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            ),
            ("sasl.enabled.mechanisms", "PLAIN"),
            (
                "listener.name.admins.plain.sasl.jaas.config",
                "org.apache.kafka.common.security.plain.PlainLoginModule required user_admin=\"secret\";",
            ),
            (
                "authorizer.class.name",
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            ),
            ("super.users", "User:admin"),
            ("auto.create.topics.enable", "true"),
            ("offsets.topic.num.partitions", "1"),
            ("offsets.topic.replication.factor", "1"),
            ("transaction.state.log.num.partitions", "1"),
            ("transaction.state.log.replication.factor", "1"),
            ("transaction.state.log.min.isr", "1"),
        ]);
        let mut admin = Client::connect(node.address_of("ADMINS"));
        admin.log_in_plain("admin", "secret");
        Stage {
            topic_id: create(&mut admin, "t").topic_id,
            admin,
            client: node.connect(),
            _node: node,
        }
    }

    fn rule(&mut self, permission_type: i8, operation: Operation, kind: ResourceType, name: &str) {
        let creations = vec![AclCreation {
            resource_type: kind as i8,
            resource_name: name.into(),
            principal: "User:ANONYMOUS".into(),
            host: "*".into(),
            operation: operation as i8,
            permission_type,
            ..AclCreation::default()
        }];
        let answer = self.admin.call(3, &CreateAclsRequest { creations });
        assert_eq!(answer.results[0].error_code, 0);
    }

    fn allow(&mut self, operation: Operation, topic: &str) {
        self.rule(ALLOW, operation, ResourceType::Topic, topic);
    }

    /// The names of all topics, in order.
    fn topics(&mut self) -> Vec<String> {
        all_topics(&mut self.admin)
    }

    /// The producer of the transactional id `x`.
    fn producer(&mut self) -> Producer {
        let init = InitProducerIdRequest {
            transactional_id: Some("x".into()),
            transaction_timeout_ms: 600_000,
            ..InitProducerIdRequest::default()
        };
        wait_until(|| find_coordinator(&mut self.admin, 1, "x") == 0);
        let mut given = None;
        wait_until(|| given.insert(self.admin.call(4, &init)).error_code == 0);
        let given = given.unwrap();
        Producer {
            id: ProducerId(given.producer_id),
            epoch: ProducerEpoch(given.producer_epoch),
            base_sequence: 0,
        }
    }
}

pub(crate) fn try_create(client: &mut Client, name: &str) -> CreatableTopicResult {
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: name.into(),
            num_partitions: 1,
            replication_factor: 1,
            ..CreatableTopic::default()
        }],
        timeout_ms: 60_000,
        ..CreateTopicsRequest::default()
    };
    client.call(7, &request).topics.remove(0)
}

pub(crate) fn create(client: &mut Client, name: &str) -> CreatableTopicResult {
    let made = try_create(client, name);
    assert_eq!(made.error_code, 0);
    made
}

fn all_topics(client: &mut Client) -> Vec<String> {
    let request = MetadataRequest {
        topics: None,
        ..MetadataRequest::default()
    };
    let topics = client.call(12, &request).topics.into_iter();
    let mut names: Vec<String> = topics.map(|it| it.name.unwrap().to_string()).collect();
    names.sort();
    names
}

fn metadata(client: &mut Client, name: Option<&str>, topic_id: Uuid) -> MetadataResponseTopic {
    let name = name.map(Into::into);
    let request = MetadataRequest {
        topics: Some(vec![MetadataRequestTopic { topic_id, name }]),
        ..MetadataRequest::default()
    };
    client.call(12, &request).topics.remove(0)
}

fn find_coordinator(client: &mut Client, key_type: i8, key: &str) -> i16 {
    let request = FindCoordinatorRequest {
        key: key.into(),
        key_type,
        ..FindCoordinatorRequest::default()
    };
    client.call(3, &request).error_code
}

/// By version 12, whose partitions join a transaction by being written to.
fn produce(
    client: &mut Client,
    topic: &str,
    transactional_id: Option<&str>,
    producer: Option<Producer>,
) -> i16 {
    let mut batch = match producer {
        Some(producer) => BatchBuilder::new().transactional().with_producer(producer),
        None => BatchBuilder::new(),
    };
    batch
        .append(broker::dispatch::now_ms(), None, Some(b"value"), &[])
        .unwrap();
    let request = ProduceRequest {
        transactional_id: transactional_id.map(Into::into),
        acks: -1,
        timeout_ms: 60_000,
        topic_data: vec![TopicProduceData {
            name: topic.into(),
            partition_data: vec![PartitionProduceData {
                index: 0,
                records: Some(batch.build().unwrap().into()),
                ..Default::default()
            }],
            ..TopicProduceData::default()
        }],
    };
    client.call(12, &request).responses[0].partition_responses[0].error_code
}

/// Names the topic in both ways: the version decides.
fn fetch_request(topic: &str, topic_id: Uuid) -> FetchRequest {
    FetchRequest {
        topics: vec![FetchTopic {
            topic: topic.into(),
            topic_id,
            partitions: vec![FetchPartition {
                partition_max_bytes: 1 << 20,
                ..FetchPartition::default()
            }],
        }],
        ..FetchRequest::default()
    }
}

/// The error of the one partition, if it is told of, and the bytes of its records.
fn fetched(response: &FetchResponse) -> Option<(i16, usize)> {
    let data = response.responses.first()?.partitions.first()?;
    Some((data.error_code, data.records.as_ref().map_or(0, |it| it.len())))
}

#[test]
fn cve_2018_1288_a_client_that_says_it_is_a_replica_gets_neither_records_nor_a_session() {
    let mut stage = Stage::new();
    assert_eq!(produce(&mut stage.admin, "t", None, None), 0);
    stage.allow(Operation::Read, "t");
    let mut request = fetch_request("t", stage.topic_id);
    assert!(matches!(
        fetched(&stage.client.call(12, &request)),
        Some((0, 1..))
    ));
    (
        request.replica_id,
        request.replica_state.replica_id,
        request.session_epoch,
    ) = (2, 2, 0);
    for version in [12, 17] {
        let answer = stage.client.call(version, &request);
        assert_eq!(
            (fetched(&answer), answer.session_id),
            (Some((TOPIC_REFUSED, 0)), 0)
        );
    }
    stage.rule(
        ALLOW,
        Operation::ClusterAction,
        ResourceType::Cluster,
        CLUSTER_NAME,
    );
    assert_ne!(stage.client.call(12, &request).session_id, 0);
}

#[test]
fn cve_2018_17196_a_transactional_batch_needs_the_right_to_its_transactional_id_whatever_the_request_says() {
    let mut stage = Stage::new();
    let producer = Some(stage.producer());
    create(&mut stage.admin, "other");
    stage.allow(Operation::Write, "t");
    for id in [None, Some("x")] {
        let code = produce(&mut stage.client, "t", id, producer);
        assert_eq!(code, ErrorCode::TransactionalIdAuthorizationFailed.code());
    }
    assert_eq!(produce(&mut stage.client, "t", Some("x"), None), 0);
    stage.rule(ALLOW, Operation::Write, ResourceType::TransactionalId, "x");
    assert_eq!(
        produce(&mut stage.client, "other", Some("x"), producer),
        TOPIC_REFUSED
    );
    assert_eq!(produce(&mut stage.client, "t", Some("x"), producer), 0);
    // Nor does an internal topic join, whoever asks: markers would be written there.
    assert_eq!(
        produce(&mut stage.admin, model::TRANSACTION_STATE, Some("x"), producer),
        ErrorCode::InvalidTopicException.code()
    );
    let describe = DescribeTransactionsRequest {
        transactional_ids: vec!["x".into()],
    };
    let joined = stage.admin.call(0, &describe).transaction_states.remove(0).topics;
    assert_eq!(Vec::from_iter(joined.iter().map(|it| &*it.topic)), ["t"]);
}

// Brokers abort what no coordinator lists.
#[test]
fn a_list_of_transactions_is_not_said_to_be_whole_where_the_rules_hide_any_of_it() {
    let mut stage = Stage::new();
    let producer = Some(stage.producer());
    assert_eq!(produce(&mut stage.admin, "t", Some("x"), producer), 0);
    let list = |client: &mut Client| {
        let request = ListTransactionsRequest {
            asks_for_searched: true,
            ..ListTransactionsRequest::default()
        };
        let listed = client.call(2, &request);
        (listed.transaction_states.len(), listed.searched.len())
    };
    stage.rule(
        ALLOW,
        Operation::ClusterAction,
        ResourceType::Cluster,
        CLUSTER_NAME,
    );
    assert_eq!(list(&mut stage.client), (0, 0));
    stage.rule(ALLOW, Operation::Describe, ResourceType::TransactionalId, "x");
    assert_eq!(list(&mut stage.client), (1, 0));
    stage.allow(Operation::Describe, "t");
    assert_eq!(list(&mut stage.client), (1, 1));
}

#[test]
fn a_fetch_session_is_its_owners_alone_and_ends_with_the_right_to_read() {
    let mut stage = Stage::new();
    stage.allow(Operation::Read, "t");
    let open = FetchRequest {
        session_epoch: 0,
        ..fetch_request("t", stage.topic_id)
    };
    let session_id = stage.client.call(17, &open).session_id;
    let round = |session_epoch| FetchRequest {
        session_id,
        session_epoch,
        ..FetchRequest::default()
    };
    let of_another = stage.admin.call(17, &round(1));
    assert_eq!(of_another.error_code, ErrorCode::FetchSessionIdNotFound.code());
    stage.admin.call(17, &round(-1));
    let idle = stage.client.call(17, &round(1));
    assert_eq!((idle.error_code, fetched(&idle)), (0, None));

    stage.rule(DENY, Operation::Read, ResourceType::Topic, "t");
    let mut epochs = 2..;
    let mut next = || fetched(&stage.client.call(17, &round(epochs.next().unwrap())));
    wait_until(|| next() == Some((TOPIC_REFUSED, 0)));
    assert_eq!(produce(&mut stage.admin, "t", None, None), 0);
    assert_eq!(next(), Some((TOPIC_REFUSED, 0)));
}

#[test]
fn a_share_session_is_refused_the_partitions_that_it_may_not_read_any_more() {
    let mut stage = Stage::new();
    let mut request = ShareFetchRequest {
        group_id: Some("g".into()),
        member_id: Some("m".into()),
        max_bytes: 1 << 20,
        topics: vec![share_fetch::FetchTopic {
            topic_id: stage.topic_id,
            partitions: vec![share_fetch::FetchPartition::default()],
        }],
        ..ShareFetchRequest::default()
    };
    let answer = stage.client.call(1, &request);
    assert_eq!(answer.error_code, ErrorCode::GroupAuthorizationFailed.code());
    stage.rule(ALLOW, Operation::Read, ResourceType::Group, "g");
    stage.allow(Operation::Read, "t");
    assert_eq!(stage.client.call(1, &request).error_code, 0);
    stage.rule(DENY, Operation::Read, ResourceType::Topic, "t");
    (request.share_session_epoch, request.max_records, request.topics) = (1, 10, Vec::new());
    let answer = stage.client.call(1, &request);
    assert_eq!(answer.responses[0].partitions[0].error_code, TOPIC_REFUSED);
}

#[test]
fn a_pattern_gives_a_member_the_topics_that_it_may_describe_and_follows_the_rules() {
    let mut stage = Stage::new();
    let other = create(&mut stage.admin, "t2").topic_id;
    stage.rule(ALLOW, Operation::Read, ResourceType::Group, "g");
    stage.allow(Operation::Describe, "t");
    wait_until(|| find_coordinator(&mut stage.client, 0, "g") == 0);
    let mut beat = ConsumerGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "m".into(),
        rebalance_timeout_ms: 600_000,
        subscribed_topic_regex: Some("t.*".into()),
        topic_partitions: Some(Vec::new()),
        ..ConsumerGroupHeartbeatRequest::default()
    };
    let mut assigned = |client: &mut Client| {
        let told = client.call(1, &beat);
        beat.member_epoch = told.member_epoch;
        let topics = told.assignment.into_iter().flat_map(|it| it.topic_partitions);
        Vec::from_iter(topics.map(|it| it.topic_id))
    };
    let mut first = Vec::new();
    wait_until(|| {
        first = assigned(&mut stage.client);
        !first.is_empty()
    });
    assert_eq!(first, [stage.topic_id]);
    stage.allow(Operation::Describe, "t2");
    wait_until(|| assigned(&mut stage.client).len() == 2);
    stage.rule(DENY, Operation::Describe, ResourceType::Topic, "t");
    wait_until(|| assigned(&mut stage.client) == [other]);
}

#[test]
fn cve_2026_41115_a_group_is_described_to_who_may_describe_it_and_all_its_topics() {
    let mut stage = Stage::new();
    wait_until(|| find_coordinator(&mut stage.admin, 0, "g") == 0);
    let join = ConsumerGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "m".into(),
        rebalance_timeout_ms: 600_000,
        subscribed_topic_names: Some(vec!["t".into()]),
        topic_partitions: Some(Vec::new()),
        ..ConsumerGroupHeartbeatRequest::default()
    };
    wait_until(|| stage.admin.call(1, &join).error_code == 0);
    let describe = |client: &mut Client| {
        let request = ConsumerGroupDescribeRequest {
            group_ids: vec!["g".into()],
            include_authorized_operations: true,
        };
        let group = client.call(1, &request).groups.remove(0);
        (group.error_code, group.members.len(), group.authorized_operations)
    };
    assert_eq!(
        describe(&mut stage.client),
        (ErrorCode::GroupAuthorizationFailed.code(), 0, i32::MIN)
    );
    stage.rule(ALLOW, Operation::Describe, ResourceType::Group, "g");
    assert_eq!(describe(&mut stage.client), (TOPIC_REFUSED, 0, i32::MIN));
    stage.allow(Operation::Describe, "t");
    assert_eq!(
        describe(&mut stage.client),
        (0, 1, 1 << (Operation::Describe as i8))
    );
}

#[test]
fn a_topic_is_made_on_demand_only_for_who_may_make_it_and_those_of_coordinators_by_the_node() {
    let mut stage = Stage::new();
    stage.allow(Operation::Describe, "new");
    assert_eq!(
        metadata(&mut stage.client, Some("new"), Uuid::ZERO).error_code,
        TOPIC_REFUSED
    );
    assert_eq!(
        find_coordinator(&mut stage.client, 0, "g"),
        ErrorCode::GroupAuthorizationFailed.code()
    );
    assert_eq!(stage.topics(), ["t"]);
    stage.allow(Operation::Create, "new");
    stage.rule(ALLOW, Operation::Describe, ResourceType::Group, "g");
    assert_eq!(metadata(&mut stage.client, Some("new"), Uuid::ZERO).error_code, 0);
    assert_eq!(find_coordinator(&mut stage.client, 0, "g"), 0);
    assert_eq!(stage.topics(), ["__consumer_offsets", "new", "t"]);

    stage.allow(Operation::Create, "asked");
    let made = create(&mut stage.client, "asked");
    assert_eq!(
        (made.topic_config_error_code, made.configs),
        (TOPIC_REFUSED, Some(Vec::new()))
    );
}

#[test]
fn rule_148_a_refusal_is_the_same_for_a_topic_that_exists_and_one_that_does_not() {
    let mut stage = Stage::new();
    let (client, topic_id) = (&mut stage.client, stage.topic_id);
    let delete = |client: &mut Client, name: Option<&str>, topic_id| {
        let name = name.map(Into::into);
        let request = DeleteTopicsRequest {
            topics: vec![DeleteTopicState { name, topic_id }],
            ..DeleteTopicsRequest::default()
        };
        let told = client.call(6, &request).responses.remove(0);
        (told.error_code, told.name, told.topic_id)
    };
    for name in ["t", "none"] {
        let refused = (TOPIC_REFUSED, Some(name.into()), Uuid::ZERO);
        let told = metadata(client, Some(name), Uuid::ZERO);
        assert_eq!((told.error_code, told.name, told.topic_id), refused);
        assert_eq!(delete(client, Some(name), Uuid::ZERO), refused);
        assert_eq!(produce(client, name, None, None), TOPIC_REFUSED);
        let answer = client.call(12, &fetch_request(name, Uuid::ZERO));
        assert_eq!(fetched(&answer), Some((TOPIC_REFUSED, 0)));
    }
    // Who has an id does not get its name.
    let told = metadata(client, None, topic_id);
    assert_eq!((told.error_code, told.name), (TOPIC_REFUSED, None));
    assert_eq!(delete(client, None, topic_id), (TOPIC_REFUSED, None, topic_id));
    assert_eq!(
        fetched(&client.call(17, &fetch_request("", topic_id))),
        Some((TOPIC_REFUSED, 0))
    );

    create(&mut stage.admin, "seen");
    stage.allow(Operation::Describe, "seen");
    assert_eq!(all_topics(&mut stage.client), ["seen"]);
    let request = DescribeTopicPartitionsRequest {
        response_partition_limit: 1,
        ..DescribeTopicPartitionsRequest::default()
    };
    let page = stage.client.call(0, &request);
    assert_eq!((page.topics.len(), page.next_cursor), (1, None));
    assert_eq!(stage.topics(), ["seen", "t"]);
}
