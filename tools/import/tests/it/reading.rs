//! From znodes to the report.

use import::{Report, Setting, Topic};
use serde_json::json;

use crate::report_with;

fn topic<'a>(report: &'a Report, name: &str) -> &'a Topic {
    report.topics.iter().find(|it| it.name == name).expect("a topic")
}

fn told(setting: &Setting) -> String {
    assert!(
        setting.verdict.taken || setting.verdict.reason.is_some(),
        "{setting:?}"
    );
    let value = setting.value.as_deref().unwrap_or("hidden");
    format!("{}={value} {}", setting.name, setting.verdict.taken)
}

#[test]
fn the_cluster_and_its_topics_are_told() {
    let report = report_with(&[]);
    assert_eq!(report.faults, []);
    assert_eq!(report.unknown, ["/kafka-manager", "/kafka-manager/configs"]);
    assert_eq!(report.cluster_id.as_deref(), Some("YTOaB0dFTxuJhC9IBIgJeQ"));
    assert_eq!((report.controller, report.controller_epoch), (Some(1), Some(1)));
    assert!(!report.migrated_to_kraft);
    assert_eq!(report.addresses(None, "SASL_PLAINTEXT"), ["127.0.0.1:36943"]);
    assert_eq!(report.addresses(Some("plaintext"), "SSL"), ["127.0.0.1:41239"]);
    assert!(report.addresses(None, "SSL").is_empty());
    let taken = report.topics.iter().filter(|it| it.verdict.taken);
    assert!(
        taken
            .map(|it| &it.name)
            .eq(["moving", "topic-1", "topic-2", "topic-5"])
    );
    assert!(topic(&report, "doomed").marked_for_deletion);
    let moving = json!({
        "name": "moving", "id": "OjRqAxWSRJa4VQpXanxEJQ", "marked_for_deletion": false, "being_reassigned": true,
        "partitions": [{ "index": 0, "replicas": [1, 99], "adding": [99], "removing": [], "leader": 1, "isr": [1] }],
        "settings": [], "taken": true, "reason": null,
    });
    assert_eq!(json!(topic(&report, "moving")), moving);
    let offset = &report.consumer_offsets[0];
    assert_eq!(
        (&*offset.group, offset.offset, offset.verdict.taken),
        ("ancient", 11, true)
    );
}

#[test]
fn a_setting_is_taken_over_or_says_why_not() {
    let report = report_with(&[]);
    let of_topic: Vec<_> = topic(&report, "topic-5").settings.iter().map(told).collect();
    let throttled = "leader.replication.throttled.replicas=0:1 false";
    assert_eq!(
        of_topic,
        [
            throttled,
            "retention.bytes=1000000000 true",
            "segment.bytes=100000 false"
        ]
    );
    let of_brokers: Vec<_> = report
        .broker_settings
        .iter()
        .map(|it| told(&it.setting))
        .collect();
    let expected = [
        "log.retention.ms=1209600000 true",
        "max.connections.per.ip=5000 true",
        "listener.name.sasl.ssl.key.password=hidden false",
        "log.cleaner.threads=1 false",
        "plugin.token=hidden false",
    ];
    assert_eq!(of_brokers, expected);
}

#[test]
fn names_are_decoded_and_the_default_is_no_name() {
    let report = report_with(&[]);
    let quotas = report.quotas.iter();
    let quotas: Vec<_> = quotas
        .map(|it| format!("{}: {}", it.whose(), it.value.unwrap()))
        .collect();
    assert_eq!(quotas.len(), 12);
    for quota in [
        "user CN=Zoë O'Neil,OU=a/b+c *100%: 7.25",
        "user <default>: 3000000",
        "default user: 2000000000",
        "default user, client-id an app/1: 8000000",
        "user alice, default client-id: 7000000",
        "user bob, client-id clients: 6000000",
        "ip 10.1.2.3: 90",
    ] {
        assert!(quotas.iter().any(|it| it == quota), "{quota} in {quotas:?}");
    }
    let alice = report.users.iter().filter(|it| it.name == "alice");
    assert!(alice.map(|it| it.iterations).eq([4096, 8192]));
    let token = &report.delegation_tokens[0];
    assert_eq!((&*token.owner, token.verdict.taken), ("User:alice", false));
}

#[test]
fn rules_of_every_kind_are_found() {
    let rule = r#"{"version":1,"acls":[{"principal":"User:a","permissionType":"Deny","operation":"Read","host":"*"}]}"#;
    let report = report_with(&[("/kafka-acl/Group/a", ""), ("/kafka-acl/Group/a/b", rule)]);
    let rules: Vec<_> = report.acls.iter().map(|it| it.0.to_string()).collect();
    assert_eq!(rules.len(), 17);
    for rule in [
        "DENY User:CN=Zoë O'Neil,OU=a/b+c *100% from 10.1.2.3 WRITE on TOPIC:PREFIXED:topic-1",
        "DENY User:a from * READ on GROUP:LITERAL:a/b",
        "ALLOW User:alice from * IDEMPOTENT_WRITE on CLUSTER:LITERAL:kafka-cluster",
        "ALLOW User:alice from * ALL on TRANSACTIONAL_ID:PREFIXED:pay ments",
        "ALLOW User:bob from * DESCRIBE on DELEGATION_TOKEN:LITERAL:some-token",
        "ALLOW User:alice from * CREATE_TOKENS on USER:LITERAL:User:bob",
    ] {
        assert!(rules.iter().any(|it| it == rule), "{rule} in {rules:?}");
    }
}

#[test]
fn what_earlier_versions_wrote_is_understood() {
    let report = report_with(&[
        (
            "/brokers/ids/7",
            r#"{"version":1,"host":"old","port":9092,"jmx_port":-1}"#,
        ),
        (
            "/brokers/topics/aged",
            r#"{"version":1,"partitions":{"1":[7],"0":[7,1]}}"#,
        ),
        (
            "/admin/reassign_partitions",
            r#"{"version":1,"partitions":[{"topic":"aged","partition":0,"replicas":[1]}]}"#,
        ),
        ("/config/topics/gone", r#"{"version":1,"config":{}}"#),
    ]);
    assert_eq!(
        report.addresses(None, "PLAINTEXT"),
        ["127.0.0.1:41239", "old:9092"]
    );
    let aged = topic(&report, "aged");
    assert_eq!(
        (&aged.id, aged.being_reassigned, aged.replication_factor()),
        (&None, true, 2)
    );
    assert_eq!(report.unknown[0], "/config/topics/gone");
}

#[test]
fn what_is_malformed_is_a_fault_and_no_secret_is_told() {
    let wrong = [
        ("/brokers/ids/x", r#"{"endpoints":[]}"#),
        ("/brokers/topics/topic-1", r#"{"partitions":{"2000000000":[1]}}"#),
        ("/brokers/topics/topic-2/partitions/9/state", r#"{"leader":1}"#),
        ("/config/brokers/2", r#"{"config":"hush"}"#),
        ("/config/clients/100%", r#"{"config":{}}"#),
        ("/config/users/eve", r#"{"config":{"SCRAM-SHA-256":"salt=hush"}}"#),
        ("/consumers/ancient/offsets/topic-2/0", "hush"),
        ("/controller", "{hush"),
        ("/kafka-acl/Planet", ""),
        (
            "/kafka-acl/Topic/t",
            r#"{"acls":[{"principal":"User:a","host":"*","operation":"Fly"}]}"#,
        ),
    ];
    let report = report_with(&wrong);
    let faults: Vec<_> = report.faults.iter().map(|it| &it.path).collect();
    assert_eq!(faults, wrong.map(|(path, _)| path));
    let all = format!("{report:?} {}", json!(report));
    for secret in ["hush", "dGy5Pg5C", "stored_key", "encryptedPassword"] {
        assert!(!all.contains(secret), "{secret}");
    }
}
