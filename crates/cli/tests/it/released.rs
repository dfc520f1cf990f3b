//! Command lines of released versions, and the data that they wrote: `tests/released/data`.

use std::process::Command;

use serde_json::Value;

use crate::gracchus::{Dev, Server, free_port, run};
use crate::share_groups::words;
use crate::web::ask;

/// Nothing expires or is compacted, however old the fixtures become.
const SETTINGS: &str = "log.retention.ms=-1\noffsets.retention.minutes=2147483647\nlog.cleaner.enable=false\n\
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS;User:admin\n\
    sasl.enabled.mechanisms=SCRAM-SHA-256\ngroup.initial.rebalance.delay.ms=0";

/// `admin:sesame`, a user of the fixtures.
const AS_ADMIN: &str = "Authorization: Basic YWRtaW46c2VzYW1l\r\n";

#[test]
fn group_reset_takes_dry_run() {
    let dev = Dev::start();
    dev.run(&words("topic create t -p 1")).ok();
    dev.run_with(&words("produce t"), "a\nb\n").ok();
    dev.run(&words("group reset g -t t --to 1 --execute")).ok();
    let plan = dev.run(&words("group reset g -t t --to earliest --dry-run")).ok();
    let plan: Vec<&str> = plan.split_whitespace().collect();
    assert_eq!(plan, words("TOPIC PARTITION OLD OFFSET PLANNED OFFSET t 0 1 0"));
    let both = dev.run(&words("group reset g -t t --to earliest --dry-run --execute"));
    assert_eq!(both.code, 2, "{both:?}");
    let group: Value = serde_json::from_str(&dev.run(&words("group describe g -o json")).ok()).unwrap();
    assert_eq!(group[0]["partitions"][0]["offset"], 1);
}

/// Whether `found` equals `expected`, apart from fields of objects that `expected` does not name.
fn matches(found: &Value, expected: &Value) -> bool {
    match (found, expected) {
        (Value::Object(found), Value::Object(expected)) => expected
            .iter()
            .all(|(name, value)| found.get(name).is_some_and(|it| matches(it, value))),
        (Value::Array(found), Value::Array(expected)) => {
            found.len() == expected.len() && found.iter().zip(expected).all(|(it, value)| matches(it, value))
        }
        _ => found == expected,
    }
}

fn unpack(name: &str) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let archive = format!(
        "{}/../../tests/released/data/{name}.tar.gz",
        env!("CARGO_MANIFEST_DIR")
    );
    let tar = Command::new("tar")
        .args(["-xzf", &archive, "-C"])
        .arg(directory.path())
        .status();
    assert!(tar.unwrap().success());
    directory
}

#[test]
fn a_cluster_is_restored_from_a_bucket_of_format_2() {
    let directory = unpack("format-2-killed");
    let bucket = format!("{}/bucket", directory.path().display());
    let authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let dev = Dev::start_with(&[
        "--tiered-storage",
        &bucket,
        "--override",
        authorizer,
        "--override",
        "super.users=User:ANONYMOUS",
        "--override",
        "log.retention.ms=-1",
    ]);
    let plan = dev
        .run(&words(&format!(
            "cluster restore --bucket file://{bucket} -o json"
        )))
        .ok();
    let plan: Value = serde_json::from_str(&plan).unwrap();
    for part in ["groups", "schema_records", "scram_credentials", "quotas", "acls"] {
        assert!(plan[part].as_u64() > Some(0), "{part}: {plan}");
    }
    let read = dev.run(&words("consume tiered --from-beginning -n 2 --committed"));
    assert_eq!(read.ok(), format!("{:0200}\n{:0200}\n", 0, 2));
}

/// Starts a node on a fixture, and makes the requests of its `expected.json` in order.
fn opens_whole(name: &str) {
    let directory = unpack(name);
    let path = directory.path().to_str().unwrap();
    let port = free_port();
    let [plain, sasl, registry] = [0, 1, 2].map(|step| format!("127.0.0.1:{}", port + step));
    let listeners = format!(
        "listeners=PLAINTEXT://{plain},SASL_PLAINTEXT://{sasl},CONTROLLER://127.0.0.1:0\n\
         schema.registry.listener=http://{registry}"
    );
    let bucket =
        format!("remote.log.storage.system.enable=true\nremote.log.storage.url=file://{path}/bucket");
    let bucket = if name.starts_with("format-2") {
        &*bucket
    } else {
        ""
    };
    let _node = Server::start(&directory, &[SETTINGS, &listeners, bucket]);
    let expected = std::fs::read_to_string(directory.path().join("expected.json")).unwrap();
    let checks: Vec<(String, Value)> = serde_json::from_str(&expected).unwrap();
    for (request, expected) in checks {
        let found = if request.starts_with("GET ") {
            ask(&registry, &request, AS_ADMIN, "").1
        } else {
            let server = if request.contains("sasl") { &sasl } else { &plain };
            let line = format!("{} -b {server} -o json", request.replace("DIRECTORY", path));
            let printed = run(&words(&line), "").ok();
            let values = serde_json::Deserializer::from_str(&printed).into_iter::<Value>();
            values.map(Result::unwrap).collect()
        };
        assert!(
            matches(&found, &expected),
            "{request}\n   found {found}\nexpected {expected}"
        );
    }
}

macro_rules! fixtures {
    ($($test:ident: $name:literal,)*) => {
        $(#[test]
        fn $test() {
            opens_whole($name);
        })*
    };
}

fixtures! {
    data_of_3553e042_opens_whole_after_a_clean_shutdown: "3553e042-stopped",
    data_of_3553e042_opens_whole_after_a_kill: "3553e042-killed",
    format_0_of_6e90ad78_opens_whole_after_a_clean_shutdown: "6e90ad78-format-0-stopped",
    format_0_of_6e90ad78_opens_whole_after_a_kill: "6e90ad78-format-0-killed",
    format_1_of_6e90ad78_opens_whole_after_a_clean_shutdown: "6e90ad78-format-1-stopped",
    format_1_of_6e90ad78_opens_whole_after_a_kill: "6e90ad78-format-1-killed",
    format_2_opens_whole_after_a_clean_shutdown: "format-2-stopped",
    format_2_opens_whole_after_a_kill: "format-2-killed",
}
