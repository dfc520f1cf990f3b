//! State directories that released versions wrote, in `tests/released/data`: those of the example `counter`.

use std::fmt::Write as _;
use std::ops::{Bound, ControlFlow};
use std::process::Command;
use std::sync::Arc;

use super::local::{Local, Role};
use super::marks::Checkpoint;
use crate::processor::TaskId;
use crate::state::Order;
use crate::topology::Plan;
use crate::{KeyValue, Materialized, Record, StreamsBuilder, StreamsConfig, from_fn};

/// The sub-topologies and the store of `counter`.
fn plan() -> Plan {
    let builder = StreamsBuilder::new();
    let counts = builder.add_store(Materialized::new("counts"), KeyValue::<String, i64>::new());
    builder
        .stream::<String, String>("in")
        .repartition("by-key")
        .process_values(&[counts.id()], |_| {
            Ok(from_fn(|record: Record<String, String>, context| {
                context.forward(record)
            }))
        })
        .to("out");
    Plan::new(&builder.build(), "counter").unwrap()
}

/// Compares the state with the changelog that its writer left in the cluster.
fn opens_whole(name: &str) {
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
    let config = StreamsConfig::new("counter", "unused:1").state_dir(directory.path().join("state"));
    let mut local = Local::open(&Arc::new(plan()), &config).unwrap();
    let mut found = format!("process {}\n", local.process_id);
    for partition in 0..2 {
        let task = TaskId {
            subtopology: 1,
            partition,
        };
        for store in local.claim(task, Role::Active).unwrap().unwrap().values() {
            let checkpoint = Checkpoint::of(store).unwrap();
            writeln!(
                found,
                "task {task} changelog {} {:?}",
                checkpoint.topic_id, checkpoint.offsets
            )
            .unwrap();
            let all = (Bound::Unbounded, Bound::Unbounded);
            let scanned = store.read().scan(all, Order::Ascending, |key, count| {
                let (key, value) = (str::from_utf8(key).unwrap(), count.value.try_into().unwrap());
                writeln!(
                    found,
                    "{key} {} at {}",
                    i64::from_be_bytes(value),
                    count.timestamp
                )
                .unwrap();
                ControlFlow::Continue(())
            });
            scanned.unwrap();
        }
    }
    assert_eq!(
        found,
        std::fs::read_to_string(directory.path().join("expected.txt")).unwrap()
    );
}

#[test]
fn the_state_of_6e90ad78_opens_whole_after_a_clean_shutdown() {
    opens_whole("6e90ad78-streams-stopped");
}

#[test]
fn the_state_of_6e90ad78_opens_whole_after_a_kill() {
    opens_whole("6e90ad78-streams-killed");
}
