//! Restarts, upgrades and a lost majority, on nodes that are processes of their own.

use std::fs::File;
use std::path::PathBuf;
use std::process::{Child, Command};

use tempfile::TempDir;

use crate::gracchus::{BINARY, Done, free_port, run, run_connected, terminate};

/// Nodes 1 to 3 are broker and controller, and named in `controller.quorum.voters`; node 4 is a broker.
struct Nodes {
    folder: TempDir,
    port: u16,
    children: [Option<Child>; 5],
}

impl Nodes {
    fn new() -> Nodes {
        Nodes {
            folder: tempfile::tempdir().unwrap(),
            port: free_port(),
            children: Default::default(),
        }
    }

    fn path(&self, id: u16, name: &str) -> PathBuf {
        self.folder.path().join(format!("{id}.{name}"))
    }

    fn file(&self, id: u16) -> String {
        self.path(id, "properties").display().to_string()
    }

    fn format(&self, id: u16, voters: u16, arguments: &[&str]) {
        let port = |id: u16| self.port + id - 1;
        let named: Vec<String> = (1..=voters)
            .map(|id| format!("{id}@127.0.0.1:{}", port(id) + 100))
            .collect();
        let (roles, more) = match id <= voters {
            true => (
                "broker,controller",
                format!(",CONTROLLER://127.0.0.1:{}", port(id) + 100),
            ),
            false => ("broker", String::new()),
        };
        let text = format!(
            "process.roles={roles}\nnode.id={id}\ncontroller.listener.names=CONTROLLER\ncontroller.quorum.voters={}\n\
             listeners=PLAINTEXT://127.0.0.1:{}{more}\nlog.dirs={}\n\
             listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT\n\
             broker.session.timeout.ms=10000\nbroker.heartbeat.interval.ms=200\n",
            named.join(","),
            port(id),
            self.path(id, "data").display()
        );
        let file = self.file(id);
        std::fs::write(&file, text).unwrap();
        run(
            &[
                &["storage", "format", "-t", "restarts", "-c", &file][..],
                arguments,
            ]
            .concat(),
            "",
        )
        .ok();
    }

    fn start(&mut self, id: u16) {
        let log = File::create(self.path(id, "log")).unwrap();
        let mut command = Command::new(BINARY);
        command.args(["server", &self.file(id)]);
        command.stdout(log.try_clone().unwrap()).stderr(log);
        self.children[usize::from(id)] = Some(command.spawn().unwrap());
    }

    fn log(&self, id: u16) -> String {
        std::fs::read_to_string(self.path(id, "log")).unwrap()
    }

    fn serves(&self, id: u16) {
        until(|| (self.log(id).contains("Kafka Server started"), self.log(id)));
    }

    fn kill(&mut self, id: u16) {
        if let Some(mut child) = self.children[usize::from(id)].take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Waits until a node ends; whether it did so in order.
    fn ends(&mut self, id: u16) -> bool {
        let child = self.children[usize::from(id)].as_mut().unwrap();
        until(|| (child.try_wait().unwrap().is_some(), format!("node {id} runs on")));
        child.wait().unwrap().success()
    }

    fn ask(&self, id: u16, words: &str, input: &str) -> Done {
        let server = format!("127.0.0.1:{}", self.port + id - 1);
        let words: Vec<&str> = words.split(' ').chain(["-b", server.as_str()]).collect();
        run_connected(&words, input)
    }

    /// Asks a node until the answer is as wanted, and yields it.
    fn ask_until(&self, id: u16, words: &str, is_wanted: impl Fn(&Done) -> bool) -> String {
        let mut out = String::new();
        until(|| {
            let done = self.ask(id, words, "");
            out.clone_from(&done.out);
            (is_wanted(&done), format!("{words}: {done:?}"))
        });
        out
    }

    fn recover(&self, id: u16, more: &[&str]) -> Done {
        let file = self.file(id);
        run(&[&["quorum", "recover", "-c", &file][..], more].concat(), "")
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        (1..=4).for_each(|id| self.kill(id));
    }
}

/// Looks until something holds; a look also says what it has found.
fn until(mut look: impl FnMut() -> (bool, String)) {
    testkit::Poll::new(180, 100).retry(|| {
        let (holds, found) = look();
        holds.then_some(()).ok_or(found)
    });
}

fn is_done(done: &Done) -> bool {
    done.code == 0
}

#[test]
fn a_cluster_goes_on_without_its_majority_which_is_told_so_when_it_comes_back() {
    let mut nodes = Nodes::new();
    for id in 1..=3 {
        nodes.format(id, 3, &[]);
        nodes.start(id);
    }
    (1..=3).for_each(|id| nodes.serves(id));
    nodes.ask_until(
        1,
        "topic create kept --replication-factor 3 --if-not-exists",
        is_done,
    );
    nodes.ask(1, "produce kept", "before\n").ok();
    assert!(
        nodes
            .ask_until(1, "cluster can-restart 2 --wait 2m", is_done)
            .starts_with("yes")
    );
    assert_eq!(nodes.recover(1, &[]).code, 1, "it runs");

    // The metadata go on naming node 1 as in sync for some seconds.
    nodes.kill(1);
    let no = nodes.ask_until(2, "cluster can-restart 2", |done| done.code != 1);
    assert!(no.starts_with("no") && no.contains("node 1"), "{no}");
    nodes.ask_until(2, "cluster health", |done| {
        done.out.contains("brokers offline (id 1)")
    });
    nodes.ask_until(
        2,
        "topic create late --replication-factor 2 --if-not-exists",
        is_done,
    );
    nodes.ask(2, "produce late", "lost\n").ok();
    nodes.kill(2);
    nodes.kill(3);

    let copy = nodes.path(2, "data").display().to_string();
    let told = nodes.recover(1, &["--copy", &copy, "--from", "1"]).ok();
    assert!(
        told.contains("Node 2 has the most complete log") && told.contains("(1 in total): late"),
        "{told}"
    );
    let backup = nodes.path(1, "data").join("metadata-before-recovery.1");
    assert!(!backup.exists());
    let done = nodes.recover(1, &["--execute"]).ok();
    assert!(backup.exists());
    nodes.start(1);
    nodes.serves(1);
    nodes.ask(1, "produce kept", "after\n").ok();

    let mut words = done.split_whitespace().skip_while(|word| *word != "--join");
    the_lost_come_back(&mut nodes, words.nth(1).unwrap());
    // A new broker needs to know nothing of all that.
    nodes.format(4, 3, &[]);
    nodes.start(4);
    nodes.serves(4);
    let read = |done: &Done| done.out == "before\nafter\n";
    nodes.ask_until(4, "consume kept --from-beginning --until-end", read);
    assert!(
        nodes
            .ask(4, "upgrade undo", "")
            .err
            .contains("cannot be downgraded")
    );
}

fn the_lost_come_back(nodes: &mut Nodes, generation: &str) {
    // The second time they know it by themselves.
    for _ in 0..2 {
        nodes.start(2);
        nodes.start(3);
        for id in 2..=3 {
            assert!(!nodes.ends(id));
            assert!(
                nodes.log(id).contains(&format!("--join {generation}")),
                "{}",
                nodes.log(id)
            );
        }
    }
    assert!(
        nodes
            .recover(2, &["--execute"])
            .err
            .contains("was already recovered")
    );
    for id in 2..=3 {
        let joined = nodes.recover(id, &["--join", generation, "--execute"]).ok();
        assert!(joined.contains("is ahead of the recovered log"), "{joined}");
        nodes.start(id);
    }
    let is_stray = |name: String| name.starts_with("late-0.") && name.ends_with("-stray");
    let mut strays = 0;
    for id in 2..=3 {
        nodes.serves(id);
        let entries = std::fs::read_dir(nodes.path(id, "data")).unwrap();
        let mut names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        strays += usize::from(names.any(is_stray));
    }
    assert!(strays > 0);
    let is_well = |done: &Done| done.out == "healthy: 3 brokers, 1 partition\n";
    nodes.ask_until(1, "cluster health", is_well);
}

#[test]
fn an_upgrade_waits_to_be_finalised_and_says_what_can_be_undone() {
    let mut nodes = Nodes::new();
    nodes.format(1, 1, &["--release-version", "4.2"]);
    nodes.start(1);
    nodes.serves(1);
    let status = nodes.ask_until(1, "upgrade status", |done| done.out.contains("1      controller"));
    for words in [
        env!("CARGO_PKG_VERSION"),
        "finalized levels: gracchus.format 0, metadata.version 29",
        "metadata.version from 29 to 33: cannot be undone",
        "share.version from 1 to 2",
    ] {
        assert!(status.contains(words), "{words}: {status}");
    }
    let refused = nodes.ask_until(1, "upgrade finalize", |done| done.err.contains("--irreversible"));
    assert_eq!(refused, "");
    nodes.ask_until(1, "upgrade finalize --dry-run", is_done);
    nodes.ask_until(1, "upgrade status", |done| done.out == status);
    nodes.ask_until(1, "upgrade finalize --for-good", is_done);

    terminate(nodes.children[1].as_ref().unwrap());
    assert!(nodes.ends(1));
    nodes.start(1);
    nodes.serves(1);
    let status = nodes.ask_until(1, "upgrade status", is_done);
    assert!(
        status.contains("gracchus.format 2, metadata.version 33"),
        "{status}"
    );
    assert!(status.ends_with("nothing to finalize\n"), "{status}");
    nodes.ask_until(1, "upgrade undo", is_done);
    assert!(
        nodes
            .ask_until(1, "upgrade status", is_done)
            .contains("finalized levels: gracchus.format 0")
    );

    nodes.ask_until(1, "topic create single --if-not-exists", is_done);
    let no = nodes.ask_until(1, "cluster can-restart 1 --wait 2m", |done| done.code == 3);
    assert!(no.contains("only replica on this node: single-0"), "{no}");
    nodes.ask_until(1, "cluster can-restart 1 --allow-unavoidable", is_done);
}
