//! What a person hears who waits, and that they need not.

use std::io::{BufRead as _, BufReader, Write as _};

use crate::gracchus::{Dev, Done, Server, TwoDisks, begin, run, terminate};

#[test]
fn a_topic_that_is_not_there_and_is_not_made_is_told_with_the_remedy() {
    let dev = Dev::start_with(&["--override", "auto.create.topics.enable=false"]);
    for line in [&["produce", "nope", "-v", "v"][..], &["perf", "produce", "nope"]] {
        let done = dev.run(line);
        assert_eq!(done.code, 1, "{done:?}");
        assert!(
            done.err.contains("create it with `gracchus topic create nope`"),
            "{done:?}"
        );
    }
}

#[test]
fn a_single_node_that_is_asked_for_three_copies_says_what_to_set() {
    // `dev` lowers what one node cannot keep; a server does what it is told.
    let (_, folder) = Dev::start().stop();
    let three = [
        "default.replication.factor=3",
        "offsets.topic.replication.factor=3",
    ];
    let server = Server::start(&folder, &three);
    let to = ["-b", &server.server];
    let done = run(&[&["produce", "nope", "-v", "v"], &to[..]].concat(), "");
    assert_eq!(done.code, 1, "{done:?}");
    for words in [
        "default.replication.factor",
        "only 1 broker(s)",
        "topic create nope -r 1",
    ] {
        assert!(done.err.contains(words), "{done:?}");
    }
    run(&[&["topic", "create", "t", "-r", "1"], &to[..]].concat(), "").ok();
    let mut consumer = begin(&[&["consume", "t", "-g", "g"], &to[..]].concat());
    let mut told = String::new();
    BufReader::new(consumer.stderr.take().unwrap())
        .read_line(&mut told)
        .unwrap();
    for words in [
        "still waiting: joining group `g`",
        "Set offsets.topic.replication.factor",
    ] {
        assert!(told.contains(words), "{told}");
    }
    terminate(&consumer);
    assert!(consumer.wait().unwrap().success());
}

#[test]
fn a_member_for_whom_nothing_is_left_is_told_and_so_is_its_turn() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "t"]).ok();
    // The topic of the groups is made first: who waits long for that says so too.
    dev.run(&[
        "group",
        "reset",
        "other",
        "-t",
        "t",
        "--to",
        "latest",
        "--execute",
    ])
    .ok();
    let mut members = [(); 2].map(|()| dev.begin(&["consume", "t", "-g", "g"]));
    let (told, heard) = std::sync::mpsc::channel();
    for (index, member) in members.iter_mut().enumerate() {
        let (told, errors) = (told.clone(), member.stderr.take().unwrap());
        std::thread::spawn(move || {
            for line in BufReader::new(errors).lines() {
                let _ = told.send((index, line.unwrap()));
            }
        });
    }
    let (idle, line) = heard.recv().unwrap();
    let words =
        "still waiting: partition assignment in group `g`: all partitions are assigned to other members";
    assert!(line.contains(words), "{line}");
    terminate(&members[1 - idle]);
    let (next, line) = heard.recv().unwrap();
    assert!(next == idle && line.contains("recovered after"), "{next}: {line}");
    terminate(&members[idle]);
    for member in &mut members {
        assert!(member.wait().unwrap().success());
    }
}

#[test]
fn the_first_signal_ends_a_producer_whose_broker_does_not_answer() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "t"]).ok();
    let mut producer = dev.begin(&["produce", "t"]);
    let mut input = producer.stdin.take().unwrap();
    input.write_all(b"one\n").unwrap();
    while dev.run(&["consume", "t", "-f", "-e"]).out != "one\n" {}
    dev.freeze();
    input.write_all(b"two\nthree\n").unwrap();
    let mut told = String::new();
    let mut errors = BufReader::new(producer.stderr.take().unwrap());
    errors.read_line(&mut told).unwrap();
    assert!(
        told.contains("still waiting: producing records: no response yet"),
        "{told}"
    );
    terminate(&producer);
    told.clear();
    errors.read_line(&mut told).unwrap();
    let expected = "wrote 1 record to t; 2 more unacknowledged, which may or may not have been written; resume with \
         --skip-lines 1\n";
    assert_eq!(told, expected);
    let done = Done::of(producer.wait_with_output().unwrap());
    assert_eq!(done.code, 143, "{done:?}");
}

#[test]
fn a_refused_line_is_told_before_the_next_one_is_typed() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "t", "-c", "max.message.bytes=100"])
        .ok();
    let mut producer = dev.begin(&["produce", "t"]);
    let mut input = producer.stdin.take().unwrap();
    input
        .write_all(format!("{}\n", "x".repeat(200)).as_bytes())
        .unwrap();
    // The input stays open.
    let done = Done::of(producer.wait_with_output().unwrap());
    assert!(done.code == 1 && done.err.contains("line 1: "), "{done:?}");
    drop(input);
}

#[test]
fn a_measurement_ends_when_its_broker_answers_no_more() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "t"]).ok();
    let line = "perf produce t -n 1000000 --rate 100 -X request.timeout.ms=2000 -X delivery.timeout.ms=4000";
    let measuring = dev.begin(&line.split(' ').collect::<Vec<_>>());
    dev.run(&["consume", "t", "-f", "-n", "1"]).ok();
    dev.freeze();
    let done = Done::of(measuring.wait_with_output().unwrap());
    assert!(done.code == 1 && done.err.contains("records failed"), "{done:?}");
}

#[test]
fn a_partition_that_is_offline_keeps_nobody_from_the_others() {
    let disks = TwoDisks::format();
    let server = disks.start();
    let on = |server: &Server, line: &str, input: &str| {
        let words = line.split(' ').chain(["-b", &server.server]);
        run(&words.collect::<Vec<_>>(), input)
    };
    on(&server, "topic create a -p 4", "").ok();
    for partition in ["0", "1", "2", "3"] {
        on(&server, &format!("produce a -p {partition} -v v{partition}"), "").ok();
    }
    on(&server, "consume a -g any -f -n 4", "").ok();
    // Groups whose coordinator stays: by the hash of their names, as Java has it.
    let coordinator = |group: &String| {
        let hash = |hash: i32, byte| hash.wrapping_mul(31).wrapping_add(i32::from(byte));
        format!(
            "__consumer_offsets-{}",
            (group.bytes().fold(0, hash) & i32::MAX) % 50
        )
    };
    let stays = |group: &String| disks.folder.path().join("data").join(coordinator(group)).exists();
    let mut groups = (0..1000).map(|number| format!("g{number}")).filter(stays);
    let (before, after) = (groups.next().unwrap(), groups.next().unwrap());
    on(&server, &format!("consume a -g {before} -f -n 4"), "").ok();
    drop(server);
    let held = |partition: &&str| disks.second().join(format!("a-{partition}")).exists();
    let gone: Vec<&str> = ["0", "1", "2", "3"].into_iter().filter(held).collect();
    assert!((1..4).contains(&gone.len()), "{gone:?}");
    let healthy = 4 - gone.len();
    std::fs::remove_dir_all(disks.second()).unwrap();
    let server = disks.start();

    let read = on(&server, &format!("consume a -g {after} -f -n {healthy}"), "").ok();
    assert_eq!(read.lines().count(), healthy, "{read}");
    let all = on(&server, "consume a -f -e", "");
    assert!(
        all.code == 1 && all.err.contains("some partitions were not read: a-"),
        "{all:?}"
    );
    assert_eq!(all.out.lines().count(), healthy, "{all:?}");
    let described = on(&server, &format!("group describe {before}"), "").ok();
    let row = format!("a       {}           1        -            -", gone[0]);
    assert!(described.contains(&row), "{described}");
    let line = ["produce", "a", "-p", gone[0], "-v", "x", "-b", &server.server];
    let mut producer = begin(&line);
    let mut told = String::new();
    let mut errors = BufReader::new(producer.stderr.take().unwrap());
    errors.read_line(&mut told).unwrap();
    let words = format!(
        "still waiting: producing to a-{}: the partition has no leader",
        gone[0]
    );
    assert!(told.contains(&words), "{told}");
    producer.kill().unwrap();
    producer.wait().unwrap();
}

#[test]
fn a_move_that_crawls_names_its_throttle() {
    let disks = TwoDisks::format();
    let server = disks.start();
    let on = |line: &str| {
        let words = line.split(' ').chain(["-b", &server.server]);
        run(&words.collect::<Vec<_>>(), "")
    };
    on("topic create t").ok();
    on("perf produce t --records 5000 --size 1000").ok();
    let throttle = "replica.alter.log.dirs.io.max.bytes.per.second=1";
    on(&format!("config set --broker 1 {throttle}")).ok();
    let dirs = [disks.folder.path().join("data"), disks.second()];
    let other = dirs.iter().find(|dir| !dir.join("t-0").exists()).unwrap();
    on(&format!(
        "partition move t --log-dir 1:{} --no-wait",
        other.display()
    ))
    .ok();
    let hint = format!("a throttle may slow the reassignments: {throttle} on broker 1;");
    // A broker is waited for only some seconds.
    assert!((0..20).any(|_| on("partition moves").err.contains(&hint)));
}

#[test]
fn who_watches_a_cluster_is_told_of_each_change_until_a_signal() {
    let dev = Dev::start();
    let mut watch = dev.begin(&["cluster", "health", "--watch"]);
    let mut lines = BufReader::new(watch.stdout.take().unwrap())
        .lines()
        .map(Result::unwrap);
    assert_eq!(lines.next().unwrap(), "healthy: 1 broker, 0 partitions");
    dev.run(&["topic", "create", "t"]).ok();
    assert_eq!(lines.next().unwrap(), "healthy: 1 broker, 1 partition");
    terminate(&watch);
    assert_eq!(lines.next(), None);
    assert!(watch.wait().unwrap().success());
}
