//! `gracchus produce --transaction`: readers of what is committed get the whole input, or nothing of it.

use std::io::Write as _;
use std::process::Child;

use serde_json::Value;

use crate::gracchus::{Dev, Done, run, terminate};
use crate::share_groups::words;

/// A transaction whose first record has arrived, and whose input goes on.
fn half_done(dev: &Dev, line: &str) -> Child {
    dev.run(&words("topic create t -p 1")).ok();
    let mut child = dev.begin(&words(line));
    child.stdin.as_mut().unwrap().write_all(b"half\n").unwrap();
    assert_eq!(dev.run(&words("consume t -f -n 1 -t 60")).ok(), "half\n");
    child
}

/// Nothing is left open before what comes next, and nothing of it is read.
fn assert_aborted(dev: &Dev) {
    dev.run(&words("produce t -v next")).ok();
    assert_eq!(
        dev.run(&words("consume t -f -n 1 -t 30 --committed")).ok(),
        "next\n"
    );
}

#[test]
fn the_input_is_committed_at_its_end() {
    let dev = Dev::start();
    let mut child = half_done(&dev, "produce t --transaction");
    assert_eq!(dev.run(&words("consume t -e --committed")).ok(), "");
    child.stdin.take().unwrap().write_all(b"whole\n").unwrap();
    let done = Done::of(child.wait_with_output().unwrap());
    assert_eq!(
        (done.code, done.err.as_str()),
        (0, "wrote 2 records to t in one transaction\n")
    );
    assert_eq!(
        dev.run(&words("consume t -f -n 2 -t 30 --committed")).ok(),
        "half\nwhole\n"
    );
    let refused = dev.run(&words("produce t -X transactional.id=x --resume progress"));
    assert_eq!(refused.code, 2, "{refused:?}");
}

#[test]
fn a_line_that_fails_takes_the_others_with_it() {
    let dev = Dev::start();
    dev.run(&words("topic create t -p 1 -c max.message.bytes=200"))
        .ok();
    let done = dev.run_with(
        &words("produce t --transaction -i json"),
        "{\"value\":\"a\"}\nno json\n",
    );
    assert_eq!(done.code, 1, "{done:?}");
    assert!(
        done.err.contains("the transaction was aborted") && done.err.contains("line 2"),
        "{done:?}"
    );
    let lines = format!("a\n{}\nb\n", "x".repeat(500));
    let done = dev.run_with(&words("produce t -X transactional.id=x -o json"), &lines);
    let told: Value = serde_json::from_str(done.out.lines().next().unwrap()).unwrap();
    assert_eq!(
        (done.code, &told["records"], &told["transaction"]),
        (1, &0.into(), &"aborted".into()),
        "{done:?}"
    );
    assert_aborted(&dev);
}

#[test]
fn a_signal_aborts() {
    let dev = Dev::start();
    let mut child = half_done(&dev, "produce t --transaction");
    let _input = child.stdin.take();
    terminate(&child);
    let done = Done::of(child.wait_with_output().unwrap());
    assert_eq!(done.code, 143, "{done:?}");
    assert!(done.err.starts_with("committed nothing to t"), "{done:?}");
    assert_aborted(&dev);
}

#[test]
fn a_producer_that_was_shut_out_does_not_end_well() {
    let dev = Dev::start();
    let child = half_done(&dev, "produce t -X transactional.id=x");
    let line = format!(
        "kafka-transactions --bootstrap-server {} forceTerminateTransaction --transactionalId x",
        dev.server
    );
    run(&words(&line), "").ok();
    let done = Done::of(child.wait_with_output().unwrap());
    assert_eq!(done.code, 1, "{done:?}");
    assert!(
        done.err
            .contains("another producer uses the same transactional id"),
        "{done:?}"
    );
    assert_aborted(&dev);
}
