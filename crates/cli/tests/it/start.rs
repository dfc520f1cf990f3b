//! What a person meets who starts a node: a configuration that is wrong, folders that are not what they should be.

use std::fs;

use crate::gracchus::{Dev, Server, run};

#[test]
fn a_configuration_is_checked_and_mended_as_the_server_reads_it() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("server.properties");
    let path = file.to_str().unwrap();
    let old = "broker.id=0\nlisteners=PLAINTEXT://localhost:9092\nadvertised.host.name=localhost\nnum.io.threads=many\n";
    fs::write(&file, old).unwrap();
    let checked = run(&["config", "check", path], "");
    let served = run(&["server", path], "");
    assert_eq!((checked.code, served.code), (2, 2), "{checked:?} {served:?}");
    for words in [
        "process.roles is not set",
        "controller.listener.names is not set",
        ":4: num.io.threads=\"many\"",
    ] {
        assert!(checked.out.contains(words), "{checked:?}");
        assert!(served.err.contains(words), "{served:?}");
    }
    assert!(
        checked
            .out
            .contains(":3: unknown key advertised.host.name is ignored"),
        "{checked:?}"
    );
    // What a variable or a flag says wrong is told of them, and the file cannot mend it.
    let flag = ["config", "check", path, "--fix", "--override", "num.partitions=x"];
    let flagged = run(&flag, "");
    assert_eq!(flagged.code, 2, "{flagged:?}");
    assert!(
        flagged.out.contains("fix manually: --override: num.partitions"),
        "{flagged:?}"
    );
    assert!(
        run(&["config", "check", path], "")
            .ok()
            .contains("is valid: node 0")
    );
    let mended = fs::read_to_string(&file).unwrap();
    assert!(old.lines().all(|line| mended.contains(line)), "{mended}");
    assert!(
        run(&["config", "check", "--fix", path], "")
            .ok()
            .contains("server.properties is valid")
    );
    assert_eq!(
        fs::read_to_string(&file).unwrap(),
        mended,
        "nothing is left to mend"
    );
}

#[test]
fn what_dev_refuses_leaves_nothing_behind() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    let (data, more) = (path("data"), format!("log.dirs={}", path("more")));
    for line in [
        &["--override", &more][..],
        &["--host", "no-such-host.invalid"],
        &["--host", "192.0.2.1"],
        &["--override", "num.io.threads=many"],
    ] {
        let done = run(&[&["dev", "-d", &data], line].concat(), "");
        assert!(done.code > 0 && done.err.lines().count() == 1, "{done:?}");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0, "{line:?}");
    }
}

#[test]
fn a_folder_of_dev_opens_whatever_the_flags_of_the_next_start() {
    let voters = ["--override", "controller.quorum.voters=1@localhost:9093"];
    let mut dev = Dev::start_with(&voters);
    for more in [
        &[][..],
        &["--override", "offsets.topic.replication.factor=3"],
        &voters,
    ] {
        let written = dev.run(&["produce", "t", "-v", "v"]);
        assert_eq!(written.code, 0, "{written:?}");
        // The topic of committed offsets is there in spite of three copies that were asked for.
        assert_eq!(dev.run(&["consume", "t", "-g", "g", "-f", "-n", "1"]).ok(), "v\n");
        let (code, folder) = dev.stop();
        assert_eq!(code, 0);
        dev = Dev::start_again(folder, more);
        let words = "using 1 instead of offsets.topic.replication.factor=3";
        let is_told = dev.log.iter().any(|line| line.contains(words));
        assert_eq!(
            is_told,
            more.iter().any(|text| text.ends_with("=3")),
            "{:?}",
            dev.log
        );
    }
}

#[test]
fn a_start_says_who_it_is_where_it_serves_and_what_it_found() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "t", "-p", "3"]).ok();
    let (code, folder) = dev.stop();
    assert_eq!(code, 0);
    let data = folder.path().join("data");
    let start = |left: &str| {
        let server = Server::start(&folder, &[]);
        let log = server.log.join("\n");
        for words in [
            &format!("gracchus {}, node 1 of cluster ", env!("CARGO_PKG_VERSION")),
            &format!(" is listening on {0}, advertised as {0}", server.server),
            &format!("{}: 3 partitions, {left}", data.display()),
            "consumer groups are unavailable until more",
        ] {
            assert!(log.contains(words), "{words:?} is not in\n{log}");
        }
        server
    };
    drop(start("opened after a clean shutdown")); // It is killed.
    let server = start("recovered after an unclean shutdown");
    drop(server);
    // Once the groups have their topic it does not matter how many copies a new one would have.
    fs::create_dir(data.join("__consumer_offsets-0")).unwrap();
    let served = Server::start(&folder, &[]).log.join("\n");
    assert!(!served.contains("consumer groups are unavailable"), "{served}");
}

#[test]
fn a_seed_is_there_with_the_greeting_and_is_sown_once() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, r#"{"topic": "sown", "value": "grain"}"#).unwrap();
    let mut folder = tempfile::tempdir().unwrap();
    for _ in 0..2 {
        let dev = Dev::start_again(folder, &["--seed", file.path().to_str().unwrap()]);
        let read = dev.run(&["consume", "sown", "--from-beginning", "--until-end"]);
        assert_eq!(read.ok(), "grain\n");
        (_, folder) = dev.stop();
    }
}

#[test]
fn a_seed_that_is_refused_ends_the_broker_without_a_greeting() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let seed = file.path().to_str().unwrap();
    for (text, words) in [
        (
            r#"{"topic": "a", "configs": {"retention.ms": "soon"}}"#,
            "retention.ms",
        ),
        ("{\"topic\": \"a\"}\n{\"topic\": \"a\"}", "topic a already exists"),
    ] {
        std::fs::write(seed, text).unwrap();
        let done = run(&["dev", "--ephemeral", "--port", "0", "--seed", seed], "");
        assert!(done.code > 0 && done.err.contains(words), "{done:?}");
        assert!(!done.out.contains("serving"), "{done:?}");
    }
}

#[test]
fn kafkas_script_stops_the_node_that_it_is_told_to() {
    // No node of another test has it.
    let id = (1_000_000 + std::process::id()).to_string();
    let setting = format!("node.id={id}");
    let stop = || run(&["kafka-server-stop", "--node-id", &id], "");
    let (_, folder) = Dev::start_with(&["--override", &setting]).stop();
    assert_eq!(stop().code, 1);
    let mut server = Server::start(&folder, &[&setting]);
    stop().ok();
    while !server.logged().contains("stopping") {}
}
