//! What the tools ask or refuse before a change that cannot be undone.

use std::io::{Read as _, Write as _};
use std::process::{Command, Stdio};

use crate::gracchus::{BINARY, Dev, Done, terminate};
use crate::saved_files::{assert_says, call};

/// Runs a command on a pseudo-terminal, by util-linux's `script`.
fn on_terminal(dev: &Dev, line: &str, typed: &str) -> Done {
    let line = format!("'{BINARY}' {line} --bootstrap-server {}", dev.server);
    let mut child = Command::new("script")
        .args(["-qec", &line, "/dev/null"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(typed.as_bytes()).unwrap();
    Done::of(child.wait_with_output().unwrap())
}

#[test]
fn deleting_asks_first_on_a_terminal() {
    let dev = Dev::start();
    let cases = [
        ("topic delete T", "\n", "v\n"),
        ("topic delete T", "y\n", ""),
        ("topic delete T --yes", "", ""),
        ("records delete T:0 --all", "n\n", "v\n"),
        ("records delete T:0 --before 1", "YES\n", ""),
        ("records delete T:0 --all -y", "", ""),
        ("kafka-topics --delete --topic T", "", ""),
    ];
    for (topic, (line, typed, left)) in cases.into_iter().enumerate() {
        call(&dev, &format!("produce {topic} -v v")).ok();
        let done = on_terminal(&dev, &line.replace('T', &topic.to_string()), typed);
        assert_eq!(done.out.contains("[y/N]"), !typed.is_empty(), "{done:?}");
        assert_eq!(done.code, i32::from(!left.is_empty()), "{done:?}");
        assert_eq!(call(&dev, &format!("consume {topic} -e")).out, left, "{line}");
    }
}

#[test]
fn a_reset_of_an_active_group_names_its_state_and_members() {
    let dev = Dev::start();
    call(&dev, "produce t -v v").ok();
    let mut member = dev.begin(&["consume", "t", "-f", "-g", "shipping"]);
    member.stdout.as_mut().unwrap().read_exact(&mut [0; 2]).unwrap();
    let done = call(&dev, "group reset-offsets shipping -t t --to earliest --execute");
    terminate(&member);
    member.wait().unwrap();
    assert_says(
        &done,
        1,
        "error: group shipping is Stable with 1 member; stop them first",
    );
}
