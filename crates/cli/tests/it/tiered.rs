//! Tiered storage from end to end: three nodes on MinIO, and `gracchus dev` on a directory.

use std::fs;
use std::path::{Path, PathBuf};

use harness::minio::Minio;
use serde_json::Value;

use crate::gracchus::{Dev, Done, run, run_connected};
use crate::growing::{Site, until};
use crate::share_groups::words;
use crate::three_nodes::{Cluster, IDS};
use crate::web::{ask, ask_for_text};

/// Segments of some 70 records, none of which stays local once it is uploaded.
const TIERED: &str =
    "-c remote.storage.enable=true -c internal.segment.bytes=1024 -c local.retention.bytes=1";
const SMALL_BATCHES: &str = "-X batch.size=200";
const PROMPT: &str = "log.retention.check.interval.ms=200\nlog.initial.task.delay.ms=0\nremote.backup.interval.ms=200\n\
    remote.log.manager.task.interval.ms=200\nlog.segment.delete.delay.ms=200";

fn numbers(range: std::ops::Range<i64>) -> String {
    range.map(|number| format!("{number}\n")).collect()
}

fn json(done: Done) -> Value {
    serde_json::from_str(&done.ok()).unwrap()
}

/// The commands of a test, against one broker.
struct Shell(String);

impl Shell {
    fn feed(&self, line: &str, input: &str) -> Done {
        run_connected(&words(&format!("{line} --bootstrap-server {}", self.0)), input)
    }

    fn run(&self, line: &str) -> Done {
        self.feed(line, "")
    }

    fn produce(&self, topic: &str, range: std::ops::Range<i64>) {
        self.feed(&format!("produce {topic} {SMALL_BATCHES}"), &numbers(range))
            .ok();
    }

    fn consume(&self, topic: &str) -> String {
        self.run(&format!("consume {topic} --until-end")).ok()
    }

    /// -1 for none.
    fn offset(&self, topic: &str, time: &str) -> i64 {
        let printed = self
            .run(&format!("kafka-get-offsets --topic {topic} --time {time}"))
            .out;
        printed.trim().rsplit(':').next().unwrap().parse().unwrap_or(-1)
    }

    fn upload_lag(&self, topic: &str) -> u64 {
        let described = json(self.run(&format!("topic describe {topic} -o json")));
        described[0]["partitions"][0]["upload_lag_bytes"]
            .as_u64()
            .unwrap()
    }

    /// Waits until the records up to an offset are only in the bucket.
    fn offloaded(&self, topic: &str, offset: i64) {
        until(|| self.offset(topic, "earliest-local") > offset);
    }
}

#[test]
fn three_nodes_on_minio_outlast_an_outage_and_a_new_cluster_is_restored_from_the_bucket() {
    if !Minio::is_installed() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let mut minio = Minio::start(dir.path(), testkit::free_address().to_string()).unwrap();
    let settings = format!(
        "{}\n{PROMPT}\noffsets.topic.num.partitions=2\nsuper.users=User:ANONYMOUS\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        minio.properties()
    );
    let old = Cluster::start(&settings);
    let shell = Shell(old.addresses[2].clone());
    run(
        &["bucket", "check", "--node-config", &old.path(1, "properties")],
        "",
    )
    .ok();
    let configs = TIERED.replace("-c", "--config");
    shell
        .run(&format!(
            "kafka-topics --create --topic t --replica-assignment 1:2:3 {configs}"
        ))
        .ok();
    old.nodes.borrow_mut()[1] = None;
    shell.produce("t", 0..400);
    shell.offloaded("t", 300);

    // Broker 2 starts behind the remote records, and leads without having had them.
    old.launch(2);
    until(|| shell.run("cluster health").code == 0);
    shell.run("partition verify t").ok();
    check_follower_offsets(&shell.0);
    minio.kill();
    old.nodes.borrow_mut()[0] = None;
    shell.produce("t", 400..800);
    assert_eq!(
        shell.run("consume t --offset 400 --until-end").ok(),
        numbers(400..800)
    );
    until(|| {
        shell.run("cluster health").out.contains("Connection refused")
            && old.has_logged("tiered storage failed")
    });
    assert!(shell.upload_lag("t") > 0);
    minio.resume().unwrap();
    old.launch(1);
    shell.offloaded("t", 700);
    assert_eq!(shell.consume("t"), numbers(0..800));
    check_restore(old, &settings);
}

/// The console gets the lag of a replica in this way. Broker 2 follows, and has the last of 400 records.
fn check_follower_offsets(address: &str) {
    use client::OffsetSpec::{Earliest, EarliestLocal, Latest};
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.unwrap().block_on(async {
        let client = client::Client::new(client::ClientConfig::default().bootstrap_servers(address)).unwrap();
        let partition = model::TopicPartition::new("t", 0);
        for (spec, expected) in [(Earliest, 0..=0), (EarliestLocal, 301..=400), (Latest, 400..=400)] {
            let wanted = [(partition.clone(), spec)].into();
            let found = client.list_replica_offsets(2, &wanted).await.unwrap();
            let offset = found[&partition].clone().unwrap().offset.unwrap();
            assert!(expected.contains(&offset), "{spec:?}: {offset}");
        }
    });
}

/// `old` has the topic `t` with 800 records, most of them uploaded.
fn check_restore(old: Cluster, settings: &str) {
    let shell = Shell(old.addresses[2].clone());
    for line in [
        "topic create plain -p 2 -c retention.ms=777777",
        "group reset-offsets early -t t --to 5 --execute",
        "group reset-offsets late -t t --to 800 --execute",
        "user add alice",
        "acl add alice --topic secret --operation read",
        "quota set --user alice producer_byte_rate=4321",
        "config set --all-brokers log.cleaner.min.cleanable.ratio=0.25",
    ] {
        shell.run(line).ok();
    }
    let new = Cluster::start_as("cmVzdG9yZWQtY2x1c3Rlcg", settings);
    let restore = format!(
        "cluster restore --node-config {} -o json",
        new.path(1, "properties")
    );
    let shell = Shell(new.addresses[0].clone());
    testkit::Poll::new(180, 200).retry(|| {
        let plan = json(shell.run(&format!("{restore} --dry-run")));
        let counts = ["groups", "acls", "quotas", "other_configurations"].map(|name| &plan[name]);
        let logs = || IDS.map(|id| old.log(id)).join("\n");
        (counts == [2, 1, 1, 1])
            .then_some(())
            .ok_or_else(|| format!("{plan}\n{}", logs()))
    });
    assert!(
        !shell.run("topic list").ok().contains("plain"),
        "a dry run changes nothing"
    );
    drop(old);
    let restored = shell.run(&restore);
    assert!(
        restored.code == 0
            && ["/2] topic plain", "[2/2] group"]
                .iter()
                .all(|it| restored.err.contains(it)),
        "{restored:?}"
    );
    let end = shell.offset("t", "latest");
    assert!((700..800).contains(&end));
    shell.produce("t", end..900);
    assert_eq!(shell.consume("t"), numbers(0..900));
    shell.run(&restore).ok();
    let committed = |group| {
        json(shell.run(&format!("group describe {group} -o json")))[0]["partitions"][0]["offset"].clone()
    };
    assert_eq!([committed("early"), committed("late")], [5, end]);
    for (line, expected) in [
        ("topic describe plain", "777777"),
        ("user list", "alice"),
        ("acl list", "secret"),
        ("quota list", "4321"),
        ("config describe --all-brokers", "0.25"),
    ] {
        assert!(shell.run(line).ok().contains(expected), "{line}");
    }
}

/// A node with its bucket in a directory that outlives it.
fn dev(bucket: &Path, more: &[&str]) -> (Dev, Shell) {
    dev_in(tempfile::tempdir().unwrap(), bucket, more)
}

fn dev_in(data: tempfile::TempDir, bucket: &Path, more: &[&str]) -> (Dev, Shell) {
    let mut arguments = vec!["--tiered-storage", bucket.to_str().unwrap()];
    arguments.extend(
        PROMPT
            .lines()
            .flat_map(|setting| ["--override", setting])
            .chain(more.iter().copied()),
    );
    let dev = Dev::start_again(data, &arguments);
    let shell = Shell(dev.server.clone());
    (dev, shell)
}

/// The first pieces of the segments in a directory, oldest first.
fn pieces(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir)
        .into_iter()
        .flatten()
        .flatten()
        .map(|it| it.path());
    let mut all: Vec<_> = paths
        .flat_map(|path| if path.is_dir() { pieces(&path) } else { vec![path] })
        .collect();
    all.retain(|path| path.extension().is_some_and(|it| it == "0"));
    all.sort();
    all
}

#[test]
fn a_restart_keeps_the_start_and_a_broker_without_its_bucket_does_not_start() {
    let bucket = tempfile::tempdir().unwrap();
    let (node, shell) = dev(bucket.path(), &[]);
    shell.run("topic create plain").ok();
    assert_eq!(
        fs::read_dir(bucket.path()).unwrap().count(),
        0,
        "no topic is tiered yet"
    );
    assert!(!node.has_thread("remote-"));
    shell.run(&format!("topic create t -p 1 {TIERED}")).ok();
    shell.produce("t", 0..400);
    shell.offloaded("t", 300);
    assert!(node.has_thread("remote-"));
    shell.run("records delete t:0 --before 150").ok();
    let (_, data) = node.stop();
    let dir = data.path().join("data");
    let refused = run(
        &[
            "dev",
            "--host",
            "127.0.0.1",
            "--port",
            "0",
            "--data-dir",
            dir.to_str().unwrap(),
        ],
        "",
    );
    assert!(
        refused.code != 0 && refused.err.contains("topic t uses tiered storage"),
        "{refused:?}"
    );
    let (_node, shell) = dev_in(data, bucket.path(), &[]);
    assert_eq!(
        (shell.offset("t", "earliest"), shell.offset("t", "1")),
        (150, 150)
    );
    assert_eq!(shell.consume("t"), numbers(150..400));
    let described = json(shell.run("topic describe t -o json"));
    assert!(
        described[0]["partitions"][0]["remote_bytes"].as_u64() > Some(1_000),
        "{described}"
    );
    shell
        .run("topic alter t -c remote.storage.enable=false -c remote.log.delete.on.disable=true")
        .ok();
    until(|| pieces(bucket.path()).is_empty());
    assert_eq!(shell.offset("t", "earliest"), shell.offset("t", "earliest-local"));
}

#[test]
fn a_backup_that_a_delayed_write_has_replaced_is_written_again() {
    let bucket = tempfile::tempdir().unwrap();
    let (_node, shell) = dev(bucket.path(), &[]);
    shell.run(&format!("topic create t -p 1 {TIERED}")).ok();
    let backup_with = |topic: &str| {
        testkit::Poll::new(60, 50).retry(|| {
            let cluster = fs::read_dir(bucket.path().join("clusters"))
                .ok()
                .and_then(|mut it| it.next());
            let path = cluster.ok_or("no cluster")?.unwrap().path().join("metadata");
            let bytes = fs::read(&path).unwrap_or_default();
            match String::from_utf8_lossy(&bytes).contains(topic) {
                true => Ok((path, bytes)),
                false => Err(format!("the backup lacks {topic}")),
            }
        })
    };
    shell.run("topic create first-topic -p 1").ok();
    let (path, stale) = backup_with("first-topic");
    shell.run("topic create second-topic -p 1").ok();
    backup_with("second-topic");

    let delayed = bucket.path().join("delayed");
    fs::write(&delayed, stale).unwrap();
    fs::rename(delayed, path).unwrap();
    backup_with("second-topic");
}

/// KAFKA-16711.
#[test]
fn local_retention_goes_on_after_a_move_to_another_log_directory() {
    let site = Site::new();
    let [first, second, bucket] = ["1", "more", "bucket"].map(|name| site.path(name));
    let settings = format!(
        "{PROMPT}\nlog.dirs={first},{second}\nremote.log.storage.system.enable=true\nremote.log.storage.url=file://{bucket}"
    );
    let overrides: String = settings.lines().map(|it| format!(" --override {it}")).collect();
    let (_node, shell) = (site.start_with(1, &overrides, &[]), Shell(site.server()));
    shell.run(&format!("topic create t -p 1 {TIERED}")).ok();
    for (dir, end) in [(&first, 200), (&second, 400), (&first, 600)] {
        shell.run(&format!("partition move t --log-dir 1:{dir}")).ok();
        assert!(Path::new(dir).join("t-0").exists());
        shell.produce("t", end - 200..end);
        shell.offloaded("t", end - 100);
        assert_eq!(shell.consume("t"), numbers(0..end));
    }
}

#[test]
fn quotas_delay_uploads_and_reads_and_the_metrics_show_both() {
    let (bucket, address) = (tempfile::tempdir().unwrap(), testkit::free_address().to_string());
    let (_node, shell) = dev(
        bucket.path(),
        &["--override", &format!("http.listener={address}")],
    );
    let page = || ask_for_text(&address, "GET /metrics", "", "").1;
    let is_positive = |sample: &str| {
        let page = page();
        let value = page.lines().find_map(|line| {
            line.split_once(&format!("{sample} "))
                .filter(|_| !line.starts_with('#'))
        });
        value.is_some_and(|(_, value)| value.parse::<f64>().unwrap() > 0.0)
    };
    let limit = |direction: &str, rate: u64| {
        shell
            .run(&format!(
                "config set --all-brokers remote.log.manager.{direction}.max.bytes.per.second={rate}"
            ))
            .ok();
    };
    limit("copy", 1);
    limit("fetch", 1);
    shell.run(&format!("topic create t -p 1 {TIERED}")).ok();
    shell.produce("t", 0..400);
    until(|| is_positive("throttle_seconds_total{direction=\"copy\"}"));
    assert!(shell.upload_lag("t") > 0 && shell.offset("t", "earliest-local") < 200);
    assert!(is_positive("remotecopylagbytes{topic=\"t\"}"));
    limit("copy", 1 << 30);
    shell.offloaded("t", 300);
    until(|| {
        assert_eq!(shell.run("consume t --from-beginning --timeout 1").out, "");
        is_positive("throttle_seconds_total{direction=\"fetch\"}")
    });
    limit("fetch", 1 << 30);
    assert_eq!(shell.consume("t"), numbers(0..400));
    for name in [
        "logsizebytes",
        "logmetadatacount",
        "copybytes_total",
        "fetchbytes_total",
    ] {
        assert!(is_positive(&format!("remote{name}{{topic=\"t\"}}")), "{name}");
    }
    let described = include_str!("../../../../docs/operations/metrics.md");
    for family in page().lines().filter_map(|line| line.strip_prefix("# TYPE ")) {
        let name = family.split(' ').next().unwrap();
        assert!(
            described.contains(&format!("`{name}`")),
            "{name} is not documented"
        );
    }
}

#[test]
fn a_store_that_fails_its_check_or_refuses_writes_is_named_and_nothing_local_is_deleted() {
    let bucket = tempfile::tempdir().unwrap();
    // Nothing can be written below a file.
    let blocked = ["checks", "topics"].map(|name| bucket.path().join(name));
    blocked.iter().for_each(|path| fs::write(path, "").unwrap());
    let url = format!("file://{}", bucket.path().display());
    let checked = run(&["bucket", "check", "--bucket", &url], "");
    assert!(
        checked.code == 1 && checked.err.contains("checks/"),
        "{checked:?}"
    );
    let (_node, shell) = dev(bucket.path(), &[]);
    shell.run(&format!("topic create t -p 1 {TIERED}")).ok();
    for (path, end) in blocked.iter().zip([200, 400]) {
        let name = format!("{}/", path.file_name().unwrap().display());
        until(|| shell.run("cluster health").out.contains(&name));
        shell.produce("t", end - 200..end);
        assert_eq!(shell.consume("t"), numbers(0..end));
        assert_eq!(shell.offset("t", "earliest-local"), 0);
        fs::remove_file(path).unwrap();
    }
    shell.offloaded("t", 300);
    until(|| shell.run("cluster health").code == 0);
}

#[test]
fn a_sole_replica_that_may_have_lost_records_waits_for_the_bucket_unless_told_not_to() {
    let dir = tempfile::tempdir().unwrap();
    let bucket = dir.path().join("bucket");
    let (node, shell) = dev(&bucket, &[]);
    shell
        .run(&format!("topic create t -p 1 {TIERED} -c durability=pagecache"))
        .ok();
    shell.produce("t", 0..200);
    shell.offloaded("t", 100);
    let data = node.kill();
    fs::rename(&bucket, dir.path().join("away")).unwrap();
    fs::write(&bucket, "").unwrap();
    let (_node, shell) = dev_in(data, &bucket, &[]);
    let briefly = "produce t -X delivery.timeout.ms=2000 -X request.timeout.ms=1000";
    assert_ne!(shell.feed(briefly, "refused\n").code, 0);
    shell
        .run("topic alter t -c remote.unclean.recovery.wait=false")
        .ok();
    shell.produce("t", 200..210);
    assert_eq!(
        shell.run("consume t --offset 200 --until-end").ok(),
        numbers(200..210)
    );
}

#[test]
fn a_corrupt_object_is_named_and_nothing_is_skipped() {
    let bucket = tempfile::tempdir().unwrap();
    let (_node, shell) = dev(bucket.path(), &[]);
    shell.run(&format!("topic create t -p 1 {TIERED}")).ok();
    shell.produce("t", 0..400);
    shell.offloaded("t", 300);
    let piece = &pieces(bucket.path())[1];
    let (name, sound) = (
        piece.file_name().unwrap().to_str().unwrap(),
        fs::read(piece).unwrap(),
    );
    fs::write(piece, [&[0xff], &sound[1..]].concat()).unwrap();
    let before: i64 = name[..20].parse().unwrap();
    until(|| shell.run("consume t --from-beginning --timeout 2").out == numbers(0..before));
    assert!(shell.run("cluster health").out.contains(name));
    fs::write(piece, sound).unwrap();
    assert_eq!(shell.consume("t"), numbers(0..400));
    shell.run("topic delete t").ok();
    until(|| pieces(bucket.path()).is_empty());
}

#[test]
fn consumers_and_share_groups_get_no_aborted_record_from_the_bucket() {
    let bucket = tempfile::tempdir().unwrap();
    let (_node, shell) = dev(bucket.path(), &[]);
    shell.run(&format!("topic create t -p 1 {TIERED}")).ok();
    let produce = format!("produce t --transaction -i json {SMALL_BATCHES}");
    let lines = |range: std::ops::Range<i64>| {
        range
            .map(|it| format!("{{\"value\":\"{it}\"}}\n"))
            .collect::<String>()
    };
    shell.feed(&produce, &lines(0..100)).ok();
    assert_ne!(
        shell.feed(&produce, &(lines(1_000..1_300) + "not JSON\n")).code,
        0
    );
    shell.feed(&produce, &lines(100..300)).ok();
    shell.offloaded("t", shell.offset("t", "latest") - 100);
    assert_eq!(
        shell.run("consume t --until-end --committed").ok(),
        numbers(0..300)
    );
    shell
        .run("config set -g s share.auto.offset.reset=earliest share.isolation.level=read_committed")
        .ok();
    assert_eq!(shell.run("consume t -g s --share -n 300").ok(), numbers(0..300));
}

#[test]
fn dead_letters_are_written_as_far_as_the_bucket_can_be_read() {
    let bucket = tempfile::tempdir().unwrap();
    let (node, shell) = dev(bucket.path(), &[]);
    shell.run(&format!("topic create t -p 1 {TIERED}")).ok();
    shell.produce("t", 0..400);
    shell.offloaded("t", 300);
    let settings = "share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.t \
                    errors.deadletterqueue.copy.record.enable=true";
    shell.run(&format!("config set -g s {settings}")).ok();
    shell.run("consume t -g s --share --reject -n 300").ok();
    let (_, data) = node.stop();
    fs::remove_file(&pieces(bucket.path())[1]).unwrap();

    let (_node, shell) = dev_in(data, bucket.path(), &[]);
    shell
        .run("topic create dlq.t -p 1 -c errors.deadletterqueue.group.enable=true")
        .ok();
    shell.run("consume t -g s --share -n 1").ok();
    until(|| shell.consume("dlq.t").starts_with(&numbers(0..10)));
}

#[test]
fn a_compacted_topic_is_compacted_in_the_bucket_and_mirrored_whole_after_an_outage() {
    let dir = tempfile::tempdir().unwrap();
    let (bucket, away) = (dir.path().join("bucket"), dir.path().join("away"));
    let (node, shell) = dev(&bucket, &[]);
    shell
        .run(&format!(
            "topic create t -p 1 {TIERED} -c cleanup.policy=compact -c min.cleanable.dirty.ratio=0"
        ))
        .ok();
    let lines: String = (0..600)
        .map(|it| format!("{}:{it}\n", if it < 5 { it + 10 } else { it % 3 }))
        .collect();
    shell
        .feed(&format!("produce t -K : {SMALL_BATCHES}"), &lines)
        .ok();
    until(|| shell.consume("t").lines().count() < 100);
    assert!(
        shell.consume("t").starts_with(&numbers(0..5)) && shell.consume("t").ends_with(&numbers(597..600))
    );

    // A new process has nothing in its cache, and finds a file where the bucket was.
    let (_, data) = node.stop();
    fs::rename(&bucket, &away).unwrap();
    fs::write(&bucket, "").unwrap();
    let ((_node, shell), target) = (dev_in(data, &bucket, &[]), Dev::start());
    let mut mirror =
        crate::growing::Node(target.begin(&["mirror", "run", "--from", &shell.0, "--topic", "t"]));
    until(|| target.run(&["topic", "describe", "t"]).code == 0);
    // Longer than the empty fetches after which the mirror passes over a gap.
    std::thread::sleep(std::time::Duration::from_secs(6));
    fs::remove_file(&bucket).unwrap();
    fs::rename(&away, &bucket).unwrap();
    let copied = || target.run(&words("consume t --until-end")).ok();
    until(|| copied().ends_with("599\n"));
    assert!(copied().starts_with(&numbers(0..5)) && mirror.0.try_wait().unwrap().is_none());
}

#[test]
fn the_first_uploads_of_a_replicated_compacted_topic_leave_out_deleted_values() {
    if !Minio::is_installed() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let minio = Minio::start(dir.path(), testkit::free_address().to_string()).unwrap();
    let cluster = Cluster::start(&format!("{}\n{PROMPT}", minio.properties()));
    let shell = Shell(cluster.addresses[0].clone());
    // Nothing is ever dirty enough to be compacted. One leader has both partitions, which take turns to read ahead.
    let configs = "cleanup.policy=compact min.cleanable.dirty.ratio=1 delete.retention.ms=1 internal.segment.bytes=1024";
    let configs = configs.replace(' ', " --config ");
    shell
        .run(&format!(
            "kafka-topics --create --topic t --replica-assignment 1:2,1:3 --config {configs}"
        ))
        .ok();
    let others = |keys: std::ops::Range<i32>| String::from_iter(keys.map(|it| format!("{it}:kept\n")));
    let lines = format!("k:deleted\n{}k:NULL\n{}", others(0..200), others(200..400));
    for partition in 0..2 {
        let produce = format!("produce t -p {partition} -K : --null NULL {SMALL_BATCHES}");
        shell.feed(&produce, &lines).ok();
    }
    let count = |value| shell.consume("t").lines().filter(|it| *it == value).count();
    assert_eq!(count("deleted"), 2);
    shell
        .run("topic alter t -c remote.storage.enable=true -c local.retention.bytes=1")
        .ok();
    until(|| count("deleted") == 0);
    assert_eq!(count("kept"), 800);
}

#[test]
fn a_read_replica_follows_and_a_restore_takes_the_data_over() {
    let bucket = tempfile::tempdir().unwrap();
    let ((_first, owner), (_second, other)) = (dev(bucket.path(), &[]), dev(bucket.path(), &[]));
    owner.run(&format!("topic create t -p 1 {TIERED}")).ok();
    owner.produce("t", 0..200);
    owner.offloaded("t", 100);
    let restore = format!("topic restore t --bucket file://{}", bucket.path().display());
    let (_third, stranger) = dev(&bucket.path().join("another"), &[]);
    assert!(
        stranger
            .run(&restore)
            .err
            .contains("start the brokers with remote.log.storage.url")
    );
    other.run(&format!("{restore} --as copy --read-replica")).ok();
    assert!(other.feed("produce copy", "x\n").err.contains("read replica"));
    owner.produce("t", 200..400);
    until(|| other.consume("copy").starts_with(&numbers(0..300)));
    other.run(&restore).ok();
    owner.produce("t", 400..600);
    until(|| {
        owner
            .run("cluster health")
            .out
            .contains("taken over by a restore")
    });
    owner.run("topic delete t").ok();
    until(|| owner.run("cluster health").code == 0);
    assert!(other.consume("t").starts_with(&numbers(0..300)));
}

#[test]
fn a_restore_has_the_committed_schemas_and_reports_a_topic_that_it_cannot_read() {
    let bucket = tempfile::tempdir().unwrap();
    let registries = [(); 2].map(|()| testkit::free_address().to_string());
    let listeners = registries
        .clone()
        .map(|it| format!("schema.registry.listener=http://{it}"));
    let (old, shell) = dev(bucket.path(), &["--override", &listeners[0]]);
    let header = "Content-Type: application/vnd.schemaregistry.v1+json\r\n";
    until(|| {
        ask(
            &registries[0],
            "POST /subjects/s/versions",
            header,
            r#"{"schema":"\"string\""}"#,
        )
        .1["id"]
            == 1
    });
    let aborted = (0..300)
        .map(|it| format!("{{\"key\":\"{it}\",\"value\":\"x\"}}\n"))
        .collect::<String>()
        + "not JSON\n";
    assert_ne!(
        shell
            .feed(
                &format!("produce _schemas --transaction -i json {SMALL_BATCHES}"),
                &aborted
            )
            .code,
        0
    );
    for topic in ["bad", "good"] {
        shell.run(&format!("topic create {topic} -p 1 {TIERED}")).ok();
        shell.produce(topic, 0..200);
        shell.offloaded(topic, 100);
    }
    let (_new, new) = dev(bucket.path(), &["--override", &listeners[1]]);
    let restore = format!(
        "cluster restore --bucket file://{} -o json",
        bucket.path().display()
    );
    let records = || {
        json(new.run(&format!("{restore} --dry-run")))["schema_records"]
            .as_u64()
            .unwrap()
    };
    until(|| records() > 0);
    assert!(records() < 5);
    drop(old);
    let url = format!("file://{}", bucket.path().display());
    let listed = json(run(
        &["bucket", "list", "--orphans", "-o", "json", "--bucket", &url],
        "",
    ));
    fs::write(
        bucket
            .path()
            .join("topics")
            .join(listed[0]["location"].as_str().unwrap())
            .join("topic"),
        "",
    )
    .unwrap();
    let done = new.run(&restore);
    assert!(
        done.code == 3 && done.err.contains("not restored: topic bad"),
        "{done:?}"
    );
    assert!(new.consume("good").starts_with(&numbers(0..100)) && !new.run("topic list").ok().contains("bad"));
    until(|| ask(&registries[1], "GET /schemas/ids/1", "", "").1["schema"] == "\"string\"");
}

#[test]
fn a_missing_manifest_segment_or_directory_is_named_before_anything_is_restored() {
    let bucket = tempfile::tempdir().unwrap();
    let (old, shell) = dev(bucket.path(), &[]);
    for topic in ["a", "b"] {
        shell.run(&format!("topic create {topic} -p 1 {TIERED}")).ok();
        shell.produce(topic, 0..200);
        shell.offloaded(topic, 100);
    }
    drop(old);
    let url = format!("file://{}", bucket.path().display());
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, format!("remote.log.storage.url={url}")).unwrap();
    let list = || {
        run(
            &[
                "bucket",
                "list",
                "-o",
                "json",
                "--node-config",
                file.path().to_str().unwrap(),
            ],
            "",
        )
    };
    let rows = json(list());
    let dir = |row: usize| {
        bucket
            .path()
            .join(format!("topics/{}/0", rows[row]["location"].as_str().unwrap()))
    };
    fs::remove_file(dir(0).join("manifest")).unwrap();
    let piece = pieces(&dir(1)).remove(0);
    fs::remove_file(&piece).unwrap();
    let listed = list();
    assert!(
        listed.code == 1 && listed.out.contains(r#""topic":"b""#),
        "{listed:?}"
    );
    assert!(listed.err.contains(piece.file_name().unwrap().to_str().unwrap()));
    let (_new, shell) = dev(bucket.path(), &[]);
    let restore = format!("topic restore a --bucket {url}");
    assert!(
        shell
            .run(&restore)
            .err
            .contains("0/manifest is corrupt: it does not exist")
    );
    assert!(
        shell
            .run(&format!("{restore}/typo"))
            .err
            .contains("cannot open the directory")
    );
    fs::remove_dir_all(dir(0)).unwrap();
    shell.run(&restore).ok();
}

#[test]
fn attaching_data_of_the_bucket_needs_alter_on_the_cluster() {
    let bucket = tempfile::tempdir().unwrap();
    let authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let (_node, shell) = dev(
        bucket.path(),
        &[
            "--override",
            authorizer,
            "--override",
            "allow.everyone.if.no.acl.found=true",
        ],
    );
    let create = "topic create copy --dry-run -c remote.storage.enable=true";
    let attach = format!("{create} -c remote.read.replica.of=OdOFZ_8iTdKX2wmPuietww.1");
    shell.run(&attach).ok();
    // Once the cluster has an ACL, everybody else is denied there. Topics stay open.
    shell.run("acl add admin --cluster --operation alter");
    until(|| shell.run(&attach).code != 0);
    assert!(shell.run(&attach).err.contains("AUTHORIZATION_FAILED"));
    shell.run(create).ok();
}
