//! `apply` and `export`.

use super::Shell;
use crate::gracchus::Dev;

const SHOP: &str = r#"x-defaults: &defaults {partitions: 2, replication_factor: 3}
topics:
  - name: shop.orders
    <<: *defaults
    config: {retention.ms: 7d, cleanup.policy: [compact, delete], min.cleanable.dirty.ratio: 0.50}
  - {name: "007", <<: *defaults}
configs:
  - {broker: all, config: {log.segment.bytes: 512MiB}}
  - {group: billing, config: {consumer.session.timeout.ms: 50s}}
users:
  - {name: ann, password_file: password}
acls:
  - {principal: ann, resource: topic, name: shop., pattern: prefixed, operations: [read, write]}
quotas:
  - {user: ann, client_id: <default>, producer_byte_rate: 1MB}
schemas:
  - subject: z-money
    version: 7
    schema: '{"type": "fixed", "name": "Money", "size": 1}'
  - subject: shop.orders-value
    compatibility: FULL
    schema: '{"type": "record", "name": "Sale", "fields": [{"name": "total", "type": "Money"}]}'
    references: [{name: Money, subject: z-money, version: 7}]
"#;

const STRIMZI: &str = "apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata: {name: audit, labels: {strimzi.io/cluster: shop}}
spec: {topicName: Audit_Log, partitions: 3, replicas: 2, config: {segment.ms: 3600000}}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata: {name: bob}
spec:
  authentication: {type: scram-sha-512, password: {valueFrom: {secretKeyRef: {name: bob, key: password}}}}
  authorization:
    type: simple
    acls:
      - {resource: {type: topic, name: Audit, patternType: prefix}, operations: [DescribeConfigs, Read]}
      - {resource: {type: transactionalId, name: t}, operation: Write, type: deny, host: 127.0.0.2}
  quotas: {consumerByteRate: 2097152}
---
{kind: List, items: [{kind: Secret, metadata: {name: bob}, data: {password: b2YtYm9i}}]}
";

pub(super) fn scenario(shell: &Shell) {
    shell.write("shop.yaml", format!("\u{feff}{}", SHOP.replace('\n', "\r\n")));
    shell.write("strimzi.yaml", STRIMZI);
    shell.write("password", "of-ann\n");
    let before = shell.ok("gracchus export");
    let plan = shell
        .says(
            "gracchus apply shop.yaml strimzi.yaml --check",
            3,
            "+ topic shop.orders\n    partitions: 2\n",
        )
        .out;
    assert!(
        plan.contains("+ acl deny User:bob write on transactional-id t from 127.0.0.2")
            && !plan.contains("of-"),
        "{plan}"
    );
    assert_eq!(shell.ok("gracchus export"), before);
    shell.says("gracchus apply shop.yaml strimzi.yaml", 0, "applied 17 changes");
    shell.eventually("gracchus apply shop.yaml strimzi.yaml --check", "no changes");
    shell.says("gracchus topic describe shop.orders", 0, "retention.ms=604800000");
    shell.says("gracchus quota list -o json", 0, "\"producer_byte_rate\":1000000");
    let exported = shell.ok("gracchus export | tee all.yaml");
    shell.says(
        "gracchus apply all.yaml --check --prune topics,configs,users,acls,quotas,schemas",
        0,
        "no changes",
    );
    assert_eq!(
        shell.ok("gracchus export --topic 007 | xargs"),
        "topics: - name: 007 partitions: 2 replication_factor: 3\n"
    );
    mistakes(shell);
    assert_eq!(shell.ok("gracchus export"), exported);
    pruning(shell);
}

/// The end of a file, the exit code, and a part of the error.
const MISTAKES: &[(&str, i32, &str)] = &[
    (
        "- name: shop.orders\n  config:",
        2,
        "bad.yaml:4: expected `key: value`",
    ),
    ("---\nkind: List", 2, "missing field `items`"),
    (
        "acls: [{principal: a, resource: cluster, operation: all, host: db1}]",
        2,
        "expected an IP address",
    ),
    (
        "quotas: [{user: 'User:a', producer_byte_rate: 1}]",
        2,
        "without `User:`",
    ),
    (
        "---\n{kind: KafkaTopic, metadata: {name: a, labels: {strimzi.io/cluster: shop}}}\n\
         ---\n{kind: KafkaTopic, metadata: {name: b, labels: {strimzi.io/cluster: test}}}",
        2,
        "is for cluster test, but",
    ),
    (
        "- {name: x, partitons: 1}",
        2,
        "bad.yaml:3: unknown field `partitons`; did you mean `partitions`?",
    ),
    (
        "- name: new",
        2,
        "bad.yaml:3: topic new is already declared at bad.yaml:2",
    ),
    (
        "- {name: shop.orders, partitions: 1}",
        1,
        "bad.yaml:3: topic shop.orders has 2 partitions",
    ),
    (
        "- {name: shop.orders, replication_factor: 1}",
        1,
        "has replication factor 3",
    ),
    ("- {name: x, replication_factor: 9}", 1, "bad.yaml:3: topic x: "),
    (
        "- name: x\n  config:\n    retention.ms: 1M",
        2,
        "bad.yaml:5: invalid value `1M`",
    ),
    (
        "- name: shop.orders\n  config:\n    retension.ms: 1",
        1,
        "bad.yaml:5: topic shop.orders: ",
    ),
    (
        "users: [{name: eve, password_env: UNSET_PASSWORD}]",
        1,
        "bad.yaml:3: user eve: the environment",
    ),
    (
        "quotas: [{user: eve, client_id: , producer_byte_rate: 1}]",
        2,
        "bad.yaml:3: expected a value",
    ),
    (
        "schemas: [{subject: s, schema: '\"int\"'},\n {subject: s, schema: '\"string\"'}]",
        1,
        "bad.yaml:4: subject s: the schema is not BACKWARD",
    ),
];

/// Each file also has a valid new topic, which must not be created.
fn mistakes(shell: &Shell) {
    for &(rest, code, words) in MISTAKES {
        shell.write("bad.yaml", format!("topics:\n- name: new\n{rest}\n"));
        shell.says("gracchus apply bad.yaml", code, words);
    }
    shell.says(
        "printf 'users: []\\ntopics:\\n' | gracchus apply - --prune topics",
        2,
        "cannot prune topics",
    );
    shell.says(
        "echo n | script -qec 'gracchus apply shop.yaml --prune topics' /dev/null",
        1,
        "[y/N]",
    );
}

fn pruning(shell: &Shell) {
    shell.write(
        "shop.yaml",
        SHOP.replace("partitions: 2", "partitions: 4")
            .replace("7d, cleanup.policy: [compact, delete]", "1d"),
    );
    let done = shell.says(
        "gracchus apply shop.yaml",
        0,
        "retention.ms: 7d -> 1d  (may delete records)",
    );
    assert!(
        done.out.contains("3 to update, 0 to delete") && done.out.contains("keeping 1 undeclared config"),
        "{done:?}"
    );
    shell.eventually("gracchus apply shop.yaml --check", "no changes");
    let prune = "gracchus apply shop.yaml --prune topics,configs,acls,quotas,schemas --keep ^Audit";
    shell.says(prune, 0, "- topic avro\n");
    shell.eventually(&format!("{prune} --check"), "no changes");
    assert_eq!(
        shell.ok("gracchus topic list | cut -d' ' -f1"),
        "TOPIC\n007\nAudit_Log\n_schemas\nshop.orders\n"
    );
    assert_eq!(
        shell.ok("gracchus schema list | cut -d' ' -f1"),
        "SUBJECT\nshop.orders-value\nz-money\n"
    );
    let left = shell.ok("gracchus export");
    assert!(
        !["compact", "deny", "consumer_byte_rate"]
            .iter()
            .any(|it| left.contains(it)),
        "{left}"
    );
}

/// The passwords that `apply` has set log in, to the registry too, and the ACLs hold.
pub(super) fn as_an_ordinary_user(shell: &Shell) {
    for user in ["ann", "bob"] {
        shell.ok(&format!(
            "sed -E 's/\"admin\"/\"{user}\"/; s/password=\"[^\"]*\"/password=\"of-{user}\"/' client > {user}"
        ));
    }
    shell.says("gracchus topic list --command-config bob", 0, "Audit_Log");
    shell.ok(r#"gracchus produce shop.orders --encode -v '{"total": "AQ=="}' --command-config ann"#);
    assert_eq!(
        shell.ok("gracchus consume shop.orders -e --command-config <(cat ann)"),
        "{\"total\":\"AQ==\"}\n"
    );
    shell.says(
        "echo 'topics: []' | gracchus apply - --prune topics --command-config ann",
        1,
        "needs Delete on the topic",
    );
    assert_eq!(
        shell
            .says("gracchus export --command-config ann", 1, "cannot export")
            .out,
        ""
    );
    shell.says(
        "gracchus doctor --command-config ann",
        0,
        "not checked: disks: not authorized",
    );
    shell.says("gracchus doctor --strict --command-config bob", 3, "not checked");
    shell.ok("gracchus acl add ann --cluster --operation alter");
    shell.eventually(
        "echo 'acls: []' | gracchus apply - --prune acls --keep bob --command-config ann",
        "no changes",
    );
    let pruned = shell
        .says("gracchus apply shop.yaml --prune users", 0, "- user bob")
        .out;
    assert!(!pruned.contains("admin"), "{pruned}");
}

#[test]
fn an_export_builds_an_equal_cluster() {
    let nodes = [Dev::start(), Dev::start()];
    let [source, target] = nodes.each_ref().map(Shell::of_dev);
    source.write(
        "shop.yaml",
        SHOP.replace("factor: 3", "factor: 1").replace("acls:", "x-acls:"),
    );
    source.write("password", "of-ann");
    source.ok("gracchus apply shop.yaml");
    // A history that the subject's present level would reject.
    source.write("more.yaml", "schemas:\n- {subject: s, compatibility: NONE, schema: '\"int\"'}\n- {subject: s, schema: '\"string\"'}\n\
 - {subject: s, compatibility: DEFAULT}\n- {compatibility: FULL}\n\
         - {subject: ':.eu:z', schema: '{\"type\": \"fixed\", \"name\": \"Z\", \"size\": 1}'}\n\
         - {subject: ':.eu:a', schema: '[\"Z\"]', references: [{name: Z, subject: z, version: 1}]}");
    source.ok("gracchus apply more.yaml");
    source.says(
        "gracchus apply more.yaml --prune schemas --keep ^shop",
        0,
        "no changes",
    );
    let exported = source.ok("gracchus export");
    target.write("all.yaml", &exported);
    target.says(
        "gracchus apply -f all.yaml",
        0,
        "password of user ann (not shown again): ",
    );
    assert_eq!(target.ok("gracchus export"), exported);
}

#[test]
fn strimzi_users_keep_their_generated_passwords_and_paused_ones_are_left_alone() {
    let dev = Dev::start();
    let shell = Shell::of_dev(&dev);
    shell.write(
        "users.yaml",
        "kind: List\nitems:\n\
 - {kind: KafkaUser, metadata: {name: ann}, spec: {authentication: {type: scram-sha-512}}}\n\
 - {kind: Secret, metadata: {name: ann}, stringData: {password: secret}}\n\
 - {kind: KafkaUser, metadata: {name: bob, annotations: {strimzi.io/pause-reconciliation: true}}, spec: {}}",
    );
    shell.ok("gracchus quota set --user bob producer_byte_rate=1MB");
    shell.says(
        "gracchus apply users.yaml --prune quotas",
        0,
        "+ user ann\n    password for SCRAM-SHA-512\n1 to create, 0 to update, 0 to delete",
    );
}
