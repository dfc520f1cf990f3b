//! Kafka's scripts on our own broker: their flags, their lines, their exit codes.

use crate::gracchus::{Dev, TwoDisks, run};

#[test]
fn topics_are_created_described_and_refused_in_the_scripts_words() {
    let dev = Dev::start();
    let create = ["kafka-topics.sh", "--create", "--topic", "t", "--partitions", "2"];
    assert_eq!(dev.script(&create, "").ok(), "Created topic t.\n");
    let again = dev.script(&create, "");
    assert_eq!(again.code, 1);
    assert_eq!(
        again.out,
        "Error while executing topic command : Topic 't' already exists.\n"
    );
    assert!(again.err.contains("TopicExistsException"), "{again:?}");
    let described = dev
        .script(&["kafka-topics", "--describe", "--topic", "t"], "")
        .ok();
    let lines: Vec<&str> = described.lines().collect();
    assert!(lines[0].starts_with("Topic: t\tTopicId: "), "{described}");
    assert!(
        lines[0].contains("\tPartitionCount: 2\tReplicationFactor: 1\tConfigs: "),
        "{described}"
    );
    let partition = "\tTopic: t\tPartition: 1\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: \tLastKnownElr: ";
    assert_eq!(lines[2], partition);
    let missing = dev.script(&["kafka-topics", "--delete", "--topic", "nope"], "");
    assert_eq!(
        (missing.code, missing.out.contains("does not exist as expected")),
        (1, true)
    );
}

#[test]
fn the_console_clients_write_and_read_keys_and_headers() {
    let dev = Dev::start();
    let reader = ["kafka-console-producer", "--topic", "t", "--timeout", "1"];
    let parse = ["--property", "parse.key=true", "--property", "parse.headers=true"];
    let produced = dev.script(&[&reader[..], &parse].concat(), "a:1,b:2\tk\tv\nc:3\tk2\tv2\n");
    assert_eq!(produced.code, 0, "{produced:?}");
    assert!(produced.out.contains("--property is deprecated"), "{produced:?}");
    let print = [
        "--formatter-property",
        "print.key=true",
        "--formatter-property",
        "print.headers=true",
    ];
    let read = [
        "kafka-console-consumer",
        "--topic",
        "t",
        "--from-beginning",
        "--max-messages",
        "2",
        "--group",
        "g",
    ];
    let consumed = dev.script(&[&read[..], &print].concat(), "");
    assert_eq!(consumed.out, "a:1,b:2\tk\tv\nc:3\tk2\tv2\n");
    assert!(
        consumed.err.ends_with("Processed a total of 2 messages\n"),
        "{consumed:?}"
    );
    let state = dev
        .script(&["kafka-consumer-groups", "--describe", "--group", "g"], "")
        .ok();
    let header =
        "GROUP           TOPIC           PARTITION  CURRENT-OFFSET  LOG-END-OFFSET  LAG             ";
    let row = "g               t               0          2               2               0               ";
    let lines: Vec<&str> = state.lines().collect();
    assert!(
        lines[1].starts_with(header) && lines[2].starts_with(row),
        "{state}"
    );
    let idle = dev.script(
        &[
            "kafka-console-consumer",
            "--topic",
            "t",
            "--group",
            "g",
            "--timeout-ms",
            "300",
        ],
        "",
    );
    assert_eq!(idle.code, 0);
    assert!(
        idle.err
            .contains("TimeoutException\nProcessed a total of 0 messages"),
        "{idle:?}"
    );
}

#[test]
fn a_group_is_moved_and_unknown_ones_are_told_with_exit_code_0() {
    let dev = Dev::start();
    dev.run_with(&["produce", "t"], "1\n2\n3\n").ok();
    let to = [
        "kafka-consumer-groups",
        "--reset-offsets",
        "--group",
        "g",
        "--topic",
        "t",
    ];
    let moved = dev
        .script(&[&to[..], &["--to-offset", "2", "--execute"]].concat(), "")
        .ok();
    assert_eq!(
        moved.lines().last(),
        Some("g               t               0          2")
    );
    let exported = dev
        .script(
            &[&to[..], &["--to-current", "--dry-run", "--export"]].concat(),
            "",
        )
        .ok();
    assert_eq!(exported, "t,0,2\n\n");
    let beyond = dev.script(&[&to[..], &["--shift-by", "99", "--dry-run"]].concat(), "");
    assert!(
        beyond
            .err
            .contains("New offset (101) is higher than latest offset"),
        "{beyond:?}"
    );
    let unknown = dev
        .script(&["kafka-consumer-groups", "--describe", "--group", "nope"], "")
        .ok();
    assert!(
        unknown.contains("GroupIdNotFoundException: Group nope not found."),
        "{unknown}"
    );
}

#[test]
fn records_are_deleted_up_to_the_offsets_of_a_file() {
    let dev = Dev::start();
    dev.run_with(&["produce", "t"], "1\n2\n3\n").ok();
    let file = dev.folder.path().join("offsets.json");
    let partition = |index: i32| format!(r#"{{"topic": "t", "partition": {index}, "offset": 1}}"#);
    let offsets = format!(
        r#"{{"partitions": [{}, {}], "version": 1}}"#,
        partition(0),
        partition(9)
    );
    std::fs::write(&file, offsets).unwrap();
    let delete = [
        "kafka-delete-records.sh",
        "--offset-json-file",
        file.to_str().unwrap(),
    ];
    let deleted = dev.script(&delete, "").ok();
    let expected = "Executing records delete operation\nRecords delete operation completed:\npartition: t-0\tlow_watermark: \
                    1\npartition: t-9\terror: org.apache.kafka.common.errors.UnknownTopicOrPartitionException: ";
    assert!(deleted.starts_with(expected), "{deleted}");
}

#[test]
fn storage_and_dump_work_on_the_same_folder() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let properties = folder.path().join("server.properties");
    let text = format!(
        "process.roles=broker,controller\nnode.id=4\nlisteners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0\n\
         controller.listener.names=CONTROLLER\nlog.dirs={}\n",
        data.display()
    );
    std::fs::write(&properties, text).unwrap();
    let file = properties.to_str().unwrap();
    let id = run(&["kafka-storage", "random-uuid"], "").ok();
    let format = [
        "kafka-storage.sh",
        "format",
        "--standalone",
        "-t",
        id.trim(),
        "-c",
        file,
    ];
    let formatted = run(&format, "").ok();
    assert!(
        formatted.starts_with("Formatting dynamic metadata voter directory "),
        "{formatted}"
    );
    let again = run(&format, "");
    assert_eq!(again.code, 1);
    assert!(again.err.contains("is already formatted"), "{again:?}");
    let info = run(&["kafka-storage", "info", "-c", file], "").ok();
    assert!(
        info.contains(&format!("{{cluster.id={}, directory.id=", id.trim())),
        "{info}"
    );
    let first = data.join("__cluster_metadata-0/00000000000000000000-0000000000.checkpoint");
    let files = [
        "kafka-dump-log",
        "--cluster-metadata-decoder",
        "--files",
        first.to_str().unwrap(),
    ];
    let dumped = run(&files, "").ok();
    assert!(dumped.contains("Snapshot end offset: 0, epoch: 0\n"), "{dumped}");
    assert!(dumped.contains("\"name\":\"metadata.version\""), "{dumped}");
}

#[test]
fn a_recovery_tells_by_its_words_and_its_end_what_it_came_upon() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let properties = folder.path().join("server.properties");
    let text = format!(
        "process.roles=broker,controller\nnode.id=4\nlisteners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0\n\
         controller.listener.names=CONTROLLER\nlog.dirs={}\n",
        data.display()
    );
    std::fs::write(&properties, text).unwrap();
    let file = properties.to_str().unwrap();
    let id = run(&["storage", "random-uuid"], "").ok();
    run(
        &["storage", "format", "--standalone", "-t", id.trim(), "-c", file],
        "",
    )
    .ok();
    let recover = || run(&["storage", "recover", "-c", file], "");
    assert!(recover().ok().contains(": unclean shutdown; nothing to recover"));
    assert!(recover().ok().contains(": clean shutdown; nothing to recover"));
    std::fs::write(data.join("gracchus-journal"), "not what was there").unwrap();
    let damaged = recover();
    assert_eq!(damaged.code, 3, "{damaged:?}");
    assert!(damaged.out.contains("gracchus-journal is corrupt"), "{damaged:?}");
    assert!(
        damaged.out.contains("is now in a clean shutdown state"),
        "{damaged:?}"
    );
    assert!(data.join("gracchus-journal.damaged").exists());
    recover().ok();
}

#[test]
fn a_recovery_without_one_of_its_directories_does_not_end_well() {
    let disks = TwoDisks::format();
    let file = disks.folder.path().join("format.properties");
    let recover = || run(&["storage", "recover", "-c", file.to_str().unwrap()], "");
    recover().ok();
    std::fs::remove_dir_all(disks.second()).unwrap();
    let done = recover();
    let missing = format!("{} could not be opened: see above", disks.second().display());
    assert!(done.code == 1 && done.err.contains(&missing), "{done:?}");
    assert!(done.out.contains("missing or not mounted"), "{done:?}");
    assert!(
        done.out.contains("data is now in a clean shutdown state"),
        "{done:?}"
    );
}

#[test]
fn mistakes_show_the_flags_and_end_with_1() {
    for line in [
        &["kafka-topics", "--frob"][..],
        &["kafka-topics", "--help"],
        &["kafka-console-consumer", "--topic", "t"],
        &["kafka-dump-log"],
        &["kafka-storage", "format"],
        &["kafka-server-start"],
    ] {
        let done = run(line, "");
        assert_eq!(done.code, 1, "{line:?}: {done:?}");
        assert!(!done.err.is_empty() && done.out.is_empty(), "{line:?}: {done:?}");
    }
    let not_served = run(&["kafka-jmx.sh", "--list"], "");
    assert_eq!((not_served.code, not_served.err.lines().count()), (1, 1));
    let words = "kafka-jmx is not supported yet; this version supports these Kafka scripts: kafka-topics, ";
    assert!(not_served.err.contains(words), "{not_served:?}");
    let newest = run(&["connect-internal-topics.sh"], "");
    assert!(newest.err.contains("is not supported yet"), "{newest:?}");
    let version = run(&["kafka-topics", "--version"], "").ok();
    assert!(version.starts_with("4.4.0"), "{version}");
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[test]
fn offsets_directories_and_versions_have_the_scripts_lines() {
    let dev = Dev::start();
    let script = |line: &str| dev.script(&words(line), "");
    dev.run(&words("topic create many -p 11")).ok();
    dev.run(&words("produce one -v x")).ok();
    for (flags, expected) in [
        ("--topic o.*", "one:0:1\n"),
        ("--topic one --time -2", "one:0:0\n"),
        ("--topic one --time 99999999999999", ""),
        ("--partitions 2,10", "many:10:0\nmany:2:0\n"),
        (
            "--topic-partitions many:3-4,:10-,one",
            "many:10:0\nmany:3:0\none:0:1\n",
        ),
    ] {
        assert_eq!(
            script(&format!("kafka-get-offsets {flags}")).ok(),
            expected,
            "{flags}"
        );
    }
    for (line, expected) in [
        (
            "kafka-get-offsets --topic none",
            "Error occurred: Could not match",
        ),
        (
            "kafka-get-offsets --topic-partitions a:b",
            "Invalid rule specification: a:b",
        ),
        (
            "kafka-log-dirs --describe --broker-list 1,7",
            ": 7. Current existent brokers: 1",
        ),
    ] {
        let done = script(line);
        assert!(done.code == 1 && done.err.contains(expected), "{done:?}");
    }
    let dirs = script("kafka-log-dirs --describe --topic-list one").ok();
    let dirs: serde_json::Value = serde_json::from_str(dirs.lines().nth(2).unwrap()).unwrap();
    let expected = serde_json::json!([{"partition": "one-0", "size": 69, "offsetLag": 0, "isFuture": false}]);
    assert_eq!(dirs["brokers"][0]["logDirs"][0]["partitions"], expected);
    let versions = script("kafka-broker-api-versions").ok();
    let first = " (id: 1 rack: null isFenced: false) -> (\n\tProduce(0): 0 to 13 [usable: 13],\n";
    assert!(
        versions.contains(first) && versions.contains("\tPushTelemetry(72): UNSUPPORTED,\n"),
        "{versions}"
    );
    assert_eq!(script("kafka-cluster api-versions").ok(), versions);
}

#[test]
fn a_subscription_is_made_shown_and_deleted() {
    let dev = Dev::start();
    let script = |flags: &str| dev.script(&words(&format!("kafka-client-metrics {flags}")), "");
    for (flags, expected) in [
        ("--describe", ""),
        (
            "--alter --name s --metrics a --metrics b --interval 500",
            "Altered client metrics config for s.\n",
        ),
        (
            "--alter --name s --interval=",
            "Altered client metrics config for s.\n",
        ),
        ("--list", "s\n"),
        (
            "--describe",
            "Client metrics configs for s are:\n  interval.ms=300000\n  match=\n  metrics=a,b\n",
        ),
        ("--delete --name s", "Deleted client metrics config for s.\n"),
        ("--list", "\n"),
    ] {
        assert_eq!(script(flags).ok(), expected, "{flags}");
    }
    let refused = script("--alter --generate-name --interval 1");
    assert!(
        refused.code == 1 && refused.out.starts_with("Error while executing"),
        "{refused:?}"
    );
}

#[test]
fn look_ups_need_no_cluster() {
    for (line, expected) in [
        (
            "kafka-storage version-mapping -r 3.9",
            "metadata.version=21 (3.9)\n",
        ),
        (
            "kafka-storage feature-dependencies -f group.version=1",
            "group.version=1 has no dependencies.\n",
        ),
        (
            "kafka-features feature-dependencies --feature eligible.leader.replicas.version=1",
            "=1 requires:\n    metadata.version=23 (4.0-IV1)\n",
        ),
        ("kafka-consumer-groups --validate-regex a.*", "`a.*` is valid.\n"),
        (
            "kafka-consumer-groups --validate-regex (",
            "`(` is invalid: missing closing ).\n",
        ),
    ] {
        let out = run(&words(line), "").ok();
        assert!(out.contains(expected), "{line}: {out}");
    }
}
