//! Settings that change over sockets while the node serves, and what they do at once.

use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock};

use broker::{LogLevels, install_log_levels};
use bytes::Bytes;
use model::ErrorCode;
use testkit::Poll;
use wire::messages::alter_configs::{self, AlterConfigsRequest};
use wire::messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use wire::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult,
};
use wire::messages::describe_log_dirs::DescribeLogDirsRequest;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use wire::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use wire::messages::list_config_resources::ListConfigResourcesRequest;
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use wire::records::{BatchBuilder, Codec, batches};

use crate::support::{Client, Node};

pub(crate) const TOPIC: i8 = 2;
pub(crate) const BROKER: i8 = 4;
const LOGGER: i8 = 8;
pub(crate) const METRICS: i8 = 16;
const GROUP: i8 = 32;

fn resource(kind: i8, name: &str, settings: &[(&str, Option<&str>)]) -> AlterConfigsResource {
    let config = |(name, value): &(&str, Option<&str>)| AlterableConfig {
        name: (*name).into(),
        config_operation: i8::from(value.is_none()),
        value: value.map(Into::into),
    };
    AlterConfigsResource {
        resource_type: kind,
        resource_name: name.into(),
        configs: settings.iter().map(config).collect(),
    }
}

/// The codes for resources whose settings change; `None` takes a setting back.
fn alter_all(client: &mut Client, resources: Vec<AlterConfigsResource>) -> Vec<(i16, String)> {
    let request = IncrementalAlterConfigsRequest {
        resources,
        validate_only: false,
    };
    let results = client.call(1, &request).responses.into_iter();
    let told = |message: Option<wire::Str>| message.map(|it| it.to_string()).unwrap_or_default();
    results
        .map(|result| (result.error_code, told(result.error_message)))
        .collect()
}

#[track_caller]
pub(crate) fn alter(client: &mut Client, kind: i8, name: &str, settings: &[(&str, Option<&str>)]) {
    let answered = alter_all(client, vec![resource(kind, name, settings)]);
    assert_eq!(answered, [(0, String::new())]);
}

#[track_caller]
pub(crate) fn refused(
    client: &mut Client,
    kind: i8,
    name: &str,
    setting: (&str, &str),
) -> (ErrorCode, String) {
    let change = resource(kind, name, &[(setting.0, Some(setting.1))]);
    let (code, text) = alter_all(client, vec![change]).remove(0);
    (ErrorCode::from_code(code).unwrap(), text)
}

fn describe(client: &mut Client, kind: i8, name: &str) -> BTreeMap<String, DescribeConfigsResourceResult> {
    let request = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type: kind,
            resource_name: name.into(),
            configuration_keys: None,
        }],
        include_synonyms: true,
        include_documentation: false,
    };
    let result = client.call(4, &request).results.remove(0);
    assert_eq!(result.error_code, 0, "{result:?}");
    let configs = result.configs.into_iter();
    configs.map(|config| (config.name.to_string(), config)).collect()
}

pub(crate) fn create(client: &mut Client, name: &str, settings: &[(&str, &str)]) {
    let config = |(name, value): &(&str, &str)| CreatableTopicConfig {
        name: (*name).into(),
        value: Some((*value).into()),
    };
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: name.into(),
            num_partitions: 1,
            replication_factor: 1,
            configs: settings.iter().map(config).collect(),
            ..CreatableTopic::default()
        }],
        timeout_ms: 20_000,
        ..CreateTopicsRequest::default()
    };
    assert_eq!(client.call(7, &request).topics[0].error_code, 0);
}

/// Writes one record of so many bytes, of which any codec makes few.
fn produce(client: &mut Client, topic: &str, bytes: usize) -> ErrorCode {
    let mut batch = BatchBuilder::new();
    let now = broker::dispatch::now_ms();
    batch.append(now, None, Some(&vec![b'x'; bytes]), &[]).unwrap();
    let records: Bytes = batch.build().unwrap();
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: 20_000,
        topic_data: vec![TopicProduceData {
            name: topic.into(),
            partition_data: vec![PartitionProduceData {
                index: 0,
                records: Some(records.into()),
                ..Default::default()
            }],
            ..TopicProduceData::default()
        }],
    };
    let code = client.call(9, &request).responses[0].partition_responses[0].error_code;
    ErrorCode::from_code(code).unwrap()
}

/// The codecs of a topic's batches.
fn codecs(client: &mut Client, topic: &str) -> Vec<Codec> {
    let request = FetchRequest {
        min_bytes: 1,
        topics: vec![FetchTopic {
            topic: topic.into(),
            partitions: vec![FetchPartition {
                partition_max_bytes: 10 << 20,
                ..FetchPartition::default()
            }],
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    };
    let response = client.call(12, &request);
    let records = response.responses[0].partitions[0].records.as_ref().unwrap();
    let bytes = records.to_bytes().unwrap();
    batches(&bytes)
        .map(|batch| batch.unwrap().header().attributes.codec().unwrap())
        .collect()
}

fn log_start(client: &mut Client, topic: &str) -> i64 {
    const EARLIEST: i64 = -2;
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![ListOffsetsTopic {
            name: topic.into(),
            partitions: vec![ListOffsetsPartition {
                timestamp: EARLIEST,
                ..ListOffsetsPartition::default()
            }],
        }],
        ..ListOffsetsRequest::default()
    };
    client.call(7, &request).topics[0].partitions[0].offset
}

#[test]
fn what_is_set_for_a_topic_holds_for_the_next_request() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    create(&mut client, "t", &[]);
    assert_eq!(produce(&mut client, "t", 5_000), ErrorCode::None);

    alter(&mut client, TOPIC, "t", &[("max.message.bytes", Some("1000"))]);
    assert_eq!(produce(&mut client, "t", 5_000), ErrorCode::MessageTooLarge);
    alter(
        &mut client,
        TOPIC,
        "t",
        &[("max.message.bytes", None), ("compression.type", Some("zstd"))],
    );
    assert_eq!(produce(&mut client, "t", 5_000), ErrorCode::None);
    assert_eq!(codecs(&mut client, "t"), [Codec::None, Codec::Zstd]);

    // All its other settings go with that.
    let replaced = AlterConfigsRequest {
        resources: vec![alter_configs::AlterConfigsResource {
            resource_type: TOPIC,
            resource_name: "t".into(),
            configs: vec![alter_configs::AlterableConfig {
                name: "retention.ms".into(),
                value: Some("-1".into()),
            }],
        }],
        validate_only: false,
    };
    for version in 0..=2 {
        assert_eq!(client.call(version, &replaced).responses[0].error_code, 0);
    }
    let own = describe(&mut client, TOPIC, "t").into_values();
    let own: Vec<_> = own
        .filter(|config| config.config_source == 1)
        .map(|it| it.name)
        .collect();
    assert_eq!(own, ["retention.ms"]);
}

#[test]
fn what_is_set_for_brokers_holds_for_every_topic_without_a_setting_of_its_own() {
    let mut node = Node::start(&[
        ("log.retention.check.interval.ms", "50"),
        ("log.initial.task.delay.ms", "0"),
    ]);
    let mut client = node.connect();
    let small = ("internal.segment.bytes", "2000");
    create(&mut client, "kept", &[small, ("retention.bytes", "-1")]);
    create(&mut client, "follows", &[small]);
    for topic in ["kept", "follows"] {
        for _ in 0..5 {
            assert_eq!(produce(&mut client, topic, 1_500), ErrorCode::None);
        }
    }
    alter(&mut client, BROKER, "", &[("log.retention.bytes", Some("2000"))]);
    Poll::new(20, 5).until("old segments have to go", || {
        log_start(&mut client, "follows") != 0
    });
    assert_eq!(log_start(&mut client, "kept"), 0);

    alter(&mut client, BROKER, "1", &[("message.max.bytes", Some("1000"))]);
    alter(&mut client, BROKER, "", &[("message.max.bytes", Some("9000"))]);
    assert_eq!(produce(&mut client, "follows", 1_500), ErrorCode::MessageTooLarge);
    let sources = |client: &mut Client| -> Vec<(String, i8)> {
        let shown = describe(client, TOPIC, "follows")
            .remove("max.message.bytes")
            .unwrap();
        let value = |value: Option<wire::Str>| value.unwrap().to_string();
        assert_eq!(shown.value.as_deref(), Some("1000"));
        shown
            .synonyms
            .into_iter()
            .map(|it| (value(it.value), it.source))
            .collect()
    };
    let expected =
        [("1000", 2), ("9000", 3), ("1048588", 5)].map(|(value, source)| (value.to_owned(), source));
    assert_eq!(sources(&mut client), expected);
    // They are the cluster's, and outlive the process.
    drop(client);
    node.restart();
    let mut client = node.connect();
    assert_eq!(sources(&mut client), expected);
    assert_eq!(produce(&mut client, "follows", 1_500), ErrorCode::MessageTooLarge);
}

#[test]
fn connections_and_threads_follow_their_settings() {
    let node = Node::start(&[("num.network.threads", "4")]);
    let mut client = node.connect();
    alter(&mut client, BROKER, "1", &[("max.connections.per.ip", Some("1"))]);
    node.connect().assert_closed();
    alter(&mut client, BROKER, "1", &[("max.connections.per.ip", None)]);
    node.assert_alive();
    for (threads, expected) in [("1", "at least half"), ("9", "not greater than double")] {
        let (code, text) = refused(&mut client, BROKER, "1", ("num.network.threads", threads));
        assert_eq!(code, ErrorCode::InvalidRequest);
        assert!(text.contains(expected), "{threads}: {text}");
    }
    // Whoever is with a thread that is one too many has its answer, and comes again.
    for threads in ["8", "4", "2", "1"] {
        let settings = ["num.network.threads", "num.io.threads"].map(|name| (name, Some(threads)));
        alter(&mut node.connect(), BROKER, "1", &settings);
        let mut clients: Vec<Client> = (0..8).map(|_| node.connect()).collect();
        for client in &mut clients {
            assert_eq!(client.api_versions().error_code, 0);
        }
    }
}

// KAFKA-17584.
#[test]
fn a_retention_in_hours_outlasts_a_dynamic_change_of_another_key() {
    let node = Node::start(&[("log.retention.hours", "2")]);
    let mut client = node.connect();
    create(&mut client, "t", &[]);
    for name in ["", "1"] {
        alter(&mut client, BROKER, name, &[("message.max.bytes", Some("9000"))]);
        let shown = describe(&mut client, TOPIC, "t");
        assert_eq!(shown["retention.ms"].value.as_deref(), Some("7200000"));
    }
}

#[test]
fn a_broker_answers_for_itself() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    for (name, setting, code, words) in [
        (
            "1",
            ("node.id", "7"),
            ErrorCode::InvalidRequest,
            "Cannot update these configs dynamically: [node.id]",
        ),
        (
            "1",
            ("log.retention.ms", "${file:/etc/passwd:x}"),
            ErrorCode::InvalidRequest,
            "${file:/etc/passwd:x}",
        ),
        (
            "7",
            ("log.retention.ms", "1"),
            ErrorCode::InvalidRequest,
            "Unexpected broker id, expected 1, but received 7",
        ),
        (
            "x",
            ("log.retention.ms", "1"),
            ErrorCode::InvalidRequest,
            "Node id must be an integer, but it is: x",
        ),
        (
            "1",
            ("listeners", "PLAINTEXT://:1"),
            ErrorCode::InvalidRequest,
            "cannot be changed dynamically",
        ),
        (
            "1",
            ("cordoned.log.dirs", "/nowhere"),
            ErrorCode::InvalidRequest,
            "each entry must be one of log.dirs",
        ),
    ] {
        let (told, text) = refused(&mut client, BROKER, name, setting);
        assert!(
            told == code && text.contains(words),
            "{setting:?}: {told:?} {text}"
        );
    }
}

#[test]
fn a_broker_tells_no_secret_and_where_a_value_comes_from() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    let secret = "listener.name.plaintext.ssl.keystore.password";
    alter(
        &mut client,
        BROKER,
        "1",
        &[
            (secret, Some("hush")),
            ("my.key", Some("hush")),
            ("log.retention.ms", Some("5")),
        ],
    );
    let shown = describe(&mut client, BROKER, "1");
    for name in [secret, "my.key"] {
        let shown = &shown[name];
        assert!(shown.is_sensitive && shown.value.is_none() && shown.synonyms[0].value.is_none());
    }
    let retention = &shown["log.retention.ms"];
    let behind: Vec<_> = retention
        .synonyms
        .iter()
        .map(|it| (it.name.to_string(), it.source))
        .collect();
    assert_eq!(
        behind,
        [
            ("log.retention.ms".to_owned(), 2),
            ("log.retention.hours".to_owned(), 5)
        ]
    );
}

#[test]
fn one_request_changes_all_kinds_and_each_is_listed() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    create(&mut client, "t", &[]);
    let changes = || {
        vec![
            resource(GROUP, "g", &[("consumer.session.timeout.ms", Some("50000"))]),
            resource(TOPIC, "none", &[("retention.ms", Some("1"))]),
            resource(METRICS, "m", &[("interval.ms", Some("1000"))]),
            resource(BROKER, "", &[("log.retention.ms", Some("1"))]),
            resource(BROKER, "", &[("log.retention.ms", Some("2"))]),
        ]
    };
    let (twice, unknown) = (
        ErrorCode::InvalidRequest.code(),
        ErrorCode::UnknownTopicOrPartition.code(),
    );
    let codes = |answered: Vec<(i16, String)>| answered.into_iter().map(|(code, _)| code).collect::<Vec<_>>();
    assert_eq!(
        codes(alter_all(&mut client, changes())),
        [0, unknown, 0, twice, twice]
    );
    let on_controller = &mut Client::connect(node.address_of("CONTROLLER"));
    assert_eq!(
        codes(alter_all(on_controller, changes())),
        [0, unknown, 0, twice, twice]
    );
    let mut list = |version, kinds: &[i8]| {
        let request = ListConfigResourcesRequest {
            resource_types: kinds.to_vec(),
        };
        let answer = client.call(version, &request);
        let listed = answer.config_resources.into_iter();
        let listed: Vec<_> = listed
            .map(|it| (it.resource_type, it.resource_name.to_string()))
            .collect();
        (answer.error_code, listed)
    };
    let named = |all: &[(i8, &str)]| {
        all.iter()
            .map(|(kind, name)| (*kind, (*name).to_owned()))
            .collect::<Vec<_>>()
    };
    assert_eq!(list(0, &[]), (0, named(&[(METRICS, "m")])));
    assert_eq!(
        list(1, &[GROUP, TOPIC]),
        (0, named(&[(TOPIC, "t"), (GROUP, "g")]))
    );
    let all = [
        (TOPIC, "t"),
        (BROKER, "1"),
        (LOGGER, "1"),
        (METRICS, "m"),
        (GROUP, "g"),
    ];
    assert_eq!(list(1, &[]), (0, named(&all)));
    assert_eq!(
        list(1, &[TOPIC, 3]),
        (ErrorCode::UnsupportedVersion.code(), Vec::new())
    );
}

/// A log with two parts that nobody prints.
struct Printer;

fn levels() -> &'static Mutex<BTreeMap<String, String>> {
    static LEVELS: OnceLock<Mutex<BTreeMap<String, String>>> = OnceLock::new();
    LEVELS.get_or_init(|| {
        let levels = ["root", "broker"].map(|part| (part.to_owned(), "INFO".to_owned()));
        Mutex::new(levels.into())
    })
}

impl LogLevels for Printer {
    fn levels(&self) -> Vec<(String, String)> {
        levels().lock().unwrap().clone().into_iter().collect()
    }

    fn has(&self, part: &str) -> bool {
        levels().lock().unwrap().contains_key(part)
    }

    fn set(&self, part: &str, level: Option<&'static str>) {
        let level = level.unwrap_or("INFO").to_owned();
        levels().lock().unwrap().insert(part.to_owned(), level);
    }
}

#[test]
fn what_a_broker_logs_changes_until_it_starts_again() {
    install_log_levels(Box::new(Printer));
    let node = Node::start(&[]);
    let mut client = node.connect();
    alter(&mut client, LOGGER, "1", &[("broker", Some("DEBUG"))]);
    let shown = describe(&mut client, LOGGER, "1");
    let shown = |name: &str| {
        (
            shown[name].value.as_deref().unwrap().to_owned(),
            shown[name].config_source,
        )
    };
    assert_eq!(shown("broker"), ("DEBUG".to_owned(), 6));
    assert_eq!(shown("root"), ("INFO".to_owned(), 6));
    alter(&mut client, LOGGER, "1", &[("broker", None)]);
    assert_eq!(levels().lock().unwrap()["broker"], "INFO");
    for (name, setting, code, words) in [
        (
            "1",
            ("kafka", "DEBUG"),
            ErrorCode::InvalidConfig,
            "Logger kafka does not exist!",
        ),
        (
            "1",
            ("broker", "LOUD"),
            ErrorCode::InvalidConfig,
            "not a supported log level",
        ),
        (
            "7",
            ("broker", "DEBUG"),
            ErrorCode::InvalidRequest,
            "Unexpected node id. Expected 1, but received 7",
        ),
        (
            "",
            ("broker", "DEBUG"),
            ErrorCode::InvalidRequest,
            "Node id must be an integer, but it is: ",
        ),
    ] {
        let (told, text) = refused(&mut client, LOGGER, name, setting);
        assert!(
            told == code && text.contains(words),
            "{setting:?}: {told:?} {text}"
        );
    }
    let root = alter_all(&mut client, vec![resource(LOGGER, "1", &[("root", None)])]);
    assert_eq!(root[0].0, ErrorCode::InvalidRequest.code());
}

#[test]
fn cve_2024_31141_no_reference_to_a_file_is_resolved_for_a_client() {
    let class = "org.apache.kafka.common.config.provider.FileConfigProvider";
    let node = Node::start(&[
        ("config.providers", "file"),
        ("config.providers.file.class", class),
    ]);
    let file = node.dir().join("secrets");
    std::fs::write(&file, "key=top-secret\n").unwrap();
    let reference = format!("${{file:{}:key}}", file.display());
    let mut client = node.connect();
    create(&mut client, "t", &[]);
    for (kind, name, key) in [
        (TOPIC, "t", "retention.ms"),
        (BROKER, "1", "log.retention.ms"),
        (BROKER, "1", "listeners"),
        (BROKER, "", "max.connections.per.ip.overrides"),
        (GROUP, "g", "consumer.session.timeout.ms"),
        (METRICS, "m", "interval.ms"),
    ] {
        let (_, text) = refused(&mut client, kind, name, (key, &reference));
        assert!(
            text.contains(&reference) && !text.contains("top-secret"),
            "{key}: {text}"
        );
    }
    for (kind, name, key) in [(BROKER, "1", "metric.reporters"), (METRICS, "m", "metrics")] {
        alter(&mut client, kind, name, &[(key, Some(&reference))]);
        assert_eq!(
            describe(&mut client, kind, name)[key].value.as_deref(),
            Some(&*reference)
        );
    }
}

#[test]
fn a_directory_is_described_as_cordoned_while_it_is() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    for value in [Some("*"), None] {
        alter(&mut client, BROKER, "1", &[("cordoned.log.dirs", value)]);
        let described = client.call(5, &DescribeLogDirsRequest::default());
        assert_eq!(described.results[0].is_cordoned, value.is_some());
    }
}
