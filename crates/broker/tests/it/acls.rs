//! Rules of access as an operator makes them, what they keep from whom, and what the audit log says of it.

use broker::config::STANDARD_AUTHORIZER;
use broker::dispatch::Access;
use broker::handlers::APIS;
use bytes::Bytes;
use model::ErrorCode;
use model::acl::{ANY_CODE, CLUSTER_NAME, Operation, Permission, Resource};
use testkit::Poll;
use wire::ApiKey;
use wire::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasRequestEntryData, EntityData, OpData,
};
use wire::messages::api_versions::ApiVersionsRequest;
use wire::messages::broker_heartbeat::BrokerHeartbeatRequest;
use wire::messages::create_acls::{AclCreation, CreateAclsRequest};
use wire::messages::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use wire::messages::describe_acls::DescribeAclsRequest;
use wire::messages::describe_cluster::DescribeClusterRequest;
use wire::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use wire::messages::envelope::EnvelopeRequest;
use wire::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use wire::messages::vote::VoteRequest;

use crate::support::{Client, Node, frame};

const REFUSED: i16 = ErrorCode::ClusterAuthorizationFailed.code();
/// Kinds of resources that have settings.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const GROUP: i8 = 32;

const GUARDED: [(&str, &str); 5] = [
    (
        "listener.security.protocol.map",
        "PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    ),
    ("sasl.enabled.mechanisms", "PLAIN"),
    (
        "listener.name.users.plain.sasl.jaas.config",
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_admin=\"secret\" \
         user_alice=\"secret\" user_bob=\"secret\";",
    ),
    ("authorizer.class.name", STANDARD_AUTHORIZER),
    ("super.users", "User:admin"),
];

fn guarded(more: &[(&str, &str)]) -> Node {
    let listeners = [(
        "listeners",
        "PLAINTEXT://127.0.0.1:0,USERS://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
    )];
    Node::start(&[&GUARDED[..], &listeners[..], more].concat())
}

fn log_in(node: &Node, user: &str) -> Client {
    let mut client = Client::connect(node.address_of("USERS"));
    client.log_in_plain(user, "secret");
    client
}

fn allowing(user: &str, operation: Operation, resource: Resource<'_>) -> AclCreation {
    AclCreation {
        resource_type: resource.kind.code(),
        resource_name: resource.name.into(),
        principal: format!("User:{user}").into(),
        host: "*".into(),
        operation: operation.code(),
        permission_type: Permission::Allow.code(),
        ..AclCreation::default()
    }
}

fn create(client: &mut Client, creations: Vec<AclCreation>) -> Vec<i16> {
    let answer = client.call(3, &CreateAclsRequest { creations });
    answer.results.iter().map(|result| result.error_code).collect()
}

/// The error, and the names of the resources that have rules.
fn describe(client: &mut Client) -> (i16, String) {
    let request = DescribeAclsRequest {
        resource_type_filter: ANY_CODE,
        resource_name_filter: None,
        pattern_type_filter: ANY_CODE,
        principal_filter: None,
        host_filter: None,
        operation: ANY_CODE,
        permission_type: ANY_CODE,
    };
    let answer = client.call(3, &request);
    let names: Vec<&str> = answer.resources.iter().map(|it| &*it.resource_name).collect();
    (answer.error_code, names.join(" "))
}

/// The error, and how many rules of a user went.
fn delete(client: &mut Client, user: &str) -> (i16, usize) {
    let filters = vec![DeleteAclsFilter {
        resource_type_filter: ANY_CODE,
        resource_name_filter: None,
        pattern_type_filter: ANY_CODE,
        principal_filter: Some(format!("User:{user}").into()),
        host_filter: None,
        operation: ANY_CODE,
        permission_type: ANY_CODE,
    }];
    let answer = client.call(3, &DeleteAclsRequest { filters });
    let result = &answer.filter_results[0];
    (result.error_code, result.matching_acls.len())
}

fn operations(client: &mut Client) -> i32 {
    let request = DescribeClusterRequest {
        include_cluster_authorized_operations: true,
        endpoint_type: 1,
        ..DescribeClusterRequest::default()
    };
    client.call(2, &request).cluster_authorized_operations
}

fn describe_configs(client: &mut Client, resource_type: i8, name: &str) -> i16 {
    let request = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type,
            resource_name: name.into(),
            configuration_keys: None,
        }],
        ..DescribeConfigsRequest::default()
    };
    client.call(4, &request).results[0].error_code
}

fn set(
    client: &mut Client,
    resource_type: i8,
    name: &str,
    (key, value): (&str, &str),
) -> (i16, Option<String>) {
    let request = IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type,
            resource_name: name.into(),
            configs: vec![AlterableConfig {
                name: key.into(),
                config_operation: 0,
                value: Some(value.into()),
            }],
        }],
        validate_only: false,
    };
    let answer = client.call(1, &request);
    let result = &answer.responses[0];
    (
        result.error_code,
        result.error_message.as_deref().map(str::to_owned),
    )
}

#[test]
fn without_an_authorizer_there_are_no_rules_and_everything_is_allowed() {
    let node = Node::start(&[]);
    let (mut client, disabled) = (node.connect(), ErrorCode::SecurityDisabled.code());
    let rule = allowing("alice", Operation::Read, Resource::topic("t"));
    assert_eq!(create(&mut client, vec![rule]), [disabled]);
    assert_eq!(describe(&mut client).0, disabled);
    assert_eq!(delete(&mut client, "alice").0, disabled);
    assert_eq!(operations(&mut client), 0b1_1111_1010_0000);
}

#[test]
fn rules_hold_from_their_answer_on_outlast_a_restart_and_are_audited() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("audit");
    let mut node = guarded(&[("audit.log.file", file.to_str().unwrap())]);
    let (mut admin, mut alice) = (log_in(&node, "admin"), log_in(&node, "alice"));
    let own = allowing("alice", Operation::Describe, Resource::CLUSTER);
    assert_eq!(create(&mut alice, vec![own.clone()]), [REFUSED]);
    assert_eq!((describe(&mut alice).0, operations(&mut alice)), (REFUSED, 0));

    let of_any = AclCreation {
        operation: ANY_CODE,
        ..own.clone()
    };
    let nameless = allowing("alice", Operation::Read, Resource::topic(""));
    let of_topic = allowing("bob", Operation::Read, Resource::topic("t"));
    let invalid = ErrorCode::InvalidRequest.code();
    assert_eq!(
        create(&mut admin, vec![of_any, own, nameless, of_topic]),
        [invalid, 0, invalid, 0]
    );
    assert_eq!(operations(&mut alice), Operation::Describe.bit());
    assert_eq!(delete(&mut alice, "bob"), (REFUSED, 0));

    node.restart();
    let (mut admin, mut alice) = (log_in(&node, "admin"), log_in(&node, "alice"));
    assert_eq!(describe(&mut alice), (0, format!("t {CLUSTER_NAME}")));
    assert_eq!(delete(&mut admin, "alice"), (0, 1));
    assert_eq!(describe(&mut alice).0, REFUSED);
    assert_eq!(describe(&mut admin), (0, "t".to_owned()));

    node.stop();
    let log = std::fs::read_to_string(file).unwrap();
    let lines = |parts: &[&str]| {
        log.lines()
            .filter(|line| parts.iter().all(|part| line.contains(part)))
            .count()
    };
    let by_alice = r#""principal":"User:alice","address":"127.0.0.1","listener":"USERS""#;
    let altering = r#""api":"CreateAcls","operation":"ALTER","resource_type":"CLUSTER""#;
    assert_eq!(lines(&[by_alice, altering, r#""outcome":"refused""#]), 1, "{log}");
    assert_eq!(
        lines(&["User:admin", altering, r#""outcome":"allowed""#]),
        1,
        "{log}"
    );
    assert_eq!(
        lines(&[
            "User:admin",
            "created ACL ALLOW User:bob from * READ on TOPIC:LITERAL:t"
        ]),
        1,
        "{log}"
    );
    assert_eq!(lines(&["User:admin", "deleted ACL ALLOW User:alice"]), 1, "{log}");
    assert_eq!(lines(&["DescribeAcls", r#""outcome":"allowed""#]), 0, "{log}");
}

#[test]
fn cve_2026_112375_settings_are_authorized_before_they_are_looked_at() {
    let node = guarded(&[]);
    let (mut admin, mut alice) = (log_in(&node, "admin"), log_in(&node, "alice"));
    let wrong = ("log.retention.ms", "${file:/etc/passwd:root}");
    assert_eq!(set(&mut alice, BROKER, "1", wrong), (REFUSED, None));
    let (error, message) = set(&mut admin, BROKER, "1", wrong);
    assert_eq!(error, ErrorCode::InvalidRequest.code());
    assert!(message.unwrap().contains(wrong.1));

    let (of_topic, of_group) = (
        ErrorCode::TopicAuthorizationFailed,
        ErrorCode::GroupAuthorizationFailed,
    );
    for (kind, name, error) in [
        (TOPIC, "t", of_topic.code()),
        (GROUP, "g", of_group.code()),
        (BROKER, "1", REFUSED),
    ] {
        assert_eq!(describe_configs(&mut alice, kind, name), error);
        assert_eq!(set(&mut alice, kind, name, ("no.such.key", "1")).0, error);
    }
    // Only who may see its settings learns that a topic is not there.
    let rule = allowing("alice", Operation::AlterConfigs, Resource::topic("t"));
    assert_eq!(create(&mut admin, vec![rule]), [0]);
    assert_eq!(
        describe_configs(&mut alice, TOPIC, "t"),
        ErrorCode::UnknownTopicOrPartition.code()
    );
}

#[test]
fn a_stranger_on_the_listener_of_controllers_is_no_node_and_speaks_for_nobody() {
    let node = guarded(&[]);
    let mut stranger = Client::connect(node.address_of("CONTROLLER"));
    assert_eq!(stranger.call(1, &VoteRequest::default()).error_code, REFUSED);
    assert_eq!(
        stranger.call(0, &BrokerHeartbeatRequest::default()).error_code,
        REFUSED
    );
    assert_eq!(describe(&mut stranger).0, REFUSED);
    assert_eq!(
        stranger.call(2, &DescribeClusterRequest::default()).error_code,
        REFUSED
    );
    let creations = vec![allowing("ANONYMOUS", Operation::All, Resource::CLUSTER)];
    let inner = frame(ApiKey::CreateAcls, 3, 1, &CreateAclsRequest { creations });
    let envelope = EnvelopeRequest {
        request_data: Bytes::from(inner).slice(4..),
        request_principal: Some(Bytes::from_static(b"\0\0\x05User\x06admin\0\0")),
        client_host_address: Bytes::from_static(&[127, 0, 0, 1]),
    };
    assert_eq!(stranger.call(0, &envelope).error_code, REFUSED);

    // The same from a broker is done.
    let mut admin = log_in(&node, "admin");
    assert_eq!(describe(&mut admin), (0, String::new()));
    let rule = allowing("ANONYMOUS", Operation::ClusterAction, Resource::CLUSTER);
    assert_eq!(create(&mut admin, vec![rule]), [0]);
    assert_eq!(stranger.call(0, &envelope).error_code, 0);
    assert_eq!(describe(&mut stranger), (0, CLUSTER_NAME.to_owned()));
}

#[test]
fn what_a_broker_passes_on_is_judged_by_who_asked_and_from_where() {
    let first = guarded(&[]);
    let from = |host: &str, user: &str| AclCreation {
        host: host.into(),
        ..allowing(user, Operation::All, Resource::CLUSTER)
    };
    // Nodes are anonymous here, and may do more than bob.
    let rules = vec![
        from("*", "ANONYMOUS"),
        from("127.0.0.0/8", "alice"),
        from("10.0.0.0/8", "bob"),
    ];
    assert_eq!(create(&mut log_in(&first, "admin"), rules), [0, 0, 0]);
    let listeners = [("listeners", "PLAINTEXT://127.0.0.1:0,USERS://127.0.0.1:0")];
    let second = first.another_broker("2", &[&GUARDED[..], &listeners[..]].concat());

    let (mut alice, mut bob) = (log_in(&second, "alice"), log_in(&second, "bob"));
    let rule = allowing("bob", Operation::Read, Resource::topic("t"));
    assert_eq!(create(&mut bob, vec![rule.clone()]), [REFUSED]);
    assert_eq!(create(&mut alice, vec![rule]), [0]);
    let expected = (0, format!("t {CLUSTER_NAME}"));
    Poll::new(60, 10).until("the rule has to reach every broker", || {
        describe(&mut alice) == expected
    });
    assert_eq!(set(&mut alice, BROKER, "", ("log.retention.ms", "9000000")).0, 0);
}

#[test]
fn the_quota_of_a_user_bounds_who_has_logged_in_as_that_user() {
    let node = guarded(&[]);
    let (mut alice, mut bob) = (log_in(&node, "alice"), log_in(&node, "bob"));
    let request = AlterClientQuotasRequest {
        entries: vec![AlterClientQuotasRequestEntryData {
            entity: vec![EntityData {
                entity_type: "user".into(),
                entity_name: Some("alice".into()),
            }],
            ops: vec![OpData {
                key: "request_percentage".into(),
                value: 0.000_1,
                remove: false,
            }],
        }],
        validate_only: false,
    };
    assert_eq!(bob.call(1, &request).entries[0].error_code, REFUSED);
    assert_eq!(log_in(&node, "admin").call(1, &request).entries[0].error_code, 0);
    let is_told_to_wait = |client: &mut Client| {
        (0..200).any(|_| client.call(2, &ApiVersionsRequest::default()).throttle_time_ms > 0)
    };
    assert!(is_told_to_wait(&mut alice));
    assert!(!is_told_to_wait(&mut bob));
}

#[test]
fn what_only_controllers_serve_is_for_nodes_alone() {
    for api in APIS
        .iter()
        .filter(|api| !api.spec.is_on(broker::config::ListenerUse::Broker))
    {
        let name = api.spec.key.name();
        assert_eq!(api.access, Access::Cluster(Operation::ClusterAction), "{name}");
    }
}
