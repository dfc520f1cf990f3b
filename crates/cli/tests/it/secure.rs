//! `storage format --secure`, and what a new user does after it.

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use crate::gracchus::{BINARY, Done, free_port, run, run_connected};
use crate::web::ask;

/// A server whose log, of every level, goes to a file; until it is dropped.
struct Logged(Child);

impl Logged {
    fn start(file: &str) -> Logged {
        Logged::start_with(file, &[])
    }

    fn start_with(file: &str, more: &[&str]) -> Logged {
        let log = format!("{file}.log");
        let out = File::create(&log).unwrap();
        let mut command = Command::new(BINARY);
        command
            .args(["server", file])
            .args(more)
            .env("GRACCHUS_LOG", "trace");
        let mut server = Logged(
            command
                .stderr(out.try_clone().unwrap())
                .stdout(out)
                .spawn()
                .unwrap(),
        );
        let deadline = Instant::now() + Duration::from_secs(120);
        while !text(&log).contains("Kafka Server started") {
            assert!(
                Instant::now() < deadline && server.0.try_wait().unwrap().is_none(),
                "{}",
                text(&log)
            );
            std::thread::sleep(Duration::from_millis(100));
        }
        server
    }
}

impl Drop for Logged {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn text(file: &str) -> String {
    String::from_utf8_lossy(&fs::read(file).unwrap()).into_owned()
}

#[track_caller]
fn until(holds: impl Fn() -> bool) {
    testkit::Poll::new(120, 100).until("the condition never held", holds);
}

/// The file of a node whose controller is node 1, which is a broker too.
fn node_file(folder: &Path, id: u16, port: u16) -> String {
    let (clients, brokers, controller) = (port + id - 1, port + 100 + id, port + 100);
    let (roles, more) = match id {
        1 => (
            "broker,controller",
            format!(",CONTROLLER://127.0.0.1:{controller}"),
        ),
        _ => ("broker", String::new()),
    };
    let file = folder.join(format!("node-{id}")).display().to_string();
    let settings = format!(
        "# Mine\nprocess.roles={roles}\nnode.id={id}\ncontroller.listener.names=CONTROLLER\n\
         listeners=PLAINTEXT://127.0.0.1:{clients},INSIDE://127.0.0.1:{brokers}{more}\n\
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INSIDE:PLAINTEXT\ninter.broker.listener.name=INSIDE\n\
         controller.quorum.voters=1@127.0.0.1:{controller}\nlog.dirs={file}-data\n"
    );
    fs::write(&file, settings).unwrap();
    file
}

fn format(file: &str, more: &[&str]) -> Done {
    run(
        &[&["storage", "format", "--secure", "-c", file], more].concat(),
        "",
    )
}

fn assert_private(folder: &std::path::Path) {
    for file in fs::read_dir(folder).unwrap() {
        assert_eq!(
            file.unwrap().metadata().unwrap().permissions().mode() & 0o777,
            0o600
        );
    }
}

#[test]
fn a_secured_cluster_serves_its_admin_refuses_strangers_and_logs_no_password() {
    let (folder, port) = (tempfile::tempdir().unwrap(), free_port());
    let [first, second] = [1, 2].map(|id| node_file(folder.path(), id, port));
    let before = text(&first);
    // As a package leaves it.
    let data = format!("{first}-data");
    fs::create_dir(&data).unwrap();
    fs::set_permissions(&data, fs::Permissions::from_mode(0o755)).unwrap();
    assert!(
        run(&["config", "check", &first], "")
            .ok()
            .contains("unsecured (loopback only): no authorizer is configured")
    );
    let early = format(&second, &[]);
    assert!(
        early.code == 2 && early.err.contains("created when node 1 is formatted"),
        "{early:?}"
    );
    let made = format(
        &first,
        &["--add-scram", "SCRAM-SHA-512=[name=eve,password=of-eve]"],
    )
    .ok();
    let mut lines = made.lines().skip_while(|line| !line.starts_with("Password of"));
    let password = lines.nth(1).unwrap().trim();
    assert!(
        password.len() > 20 && !format(&second, &[]).ok().contains(password),
        "{made}"
    );
    let after = text(&first);
    assert!(
        before.lines().all(|line| after.contains(line)) && !after.contains(password),
        "{after}"
    );
    format(&first, &["--ignore-formatted"]).ok();
    assert_eq!(text(&first), after, "nothing is left to change");
    assert!(!run(&["config", "check", &first], "").ok().contains("unsecured"));
    let secrets = folder.path().join("secrets");
    assert_private(&secrets);

    let _servers = [Logged::start(&first), Logged::start(&second)];
    let server = format!("127.0.0.1:{}", port + 1);
    let of_admin = text(secrets.join("admin.properties").to_str().unwrap());
    let tool = |settings: &str, line: &[&str], input: &str| {
        let file = folder.path().join("client").display().to_string();
        fs::write(&file, settings).unwrap();
        run_connected(
            &[line, &["-b", &server, "--command-config", &file]].concat(),
            input,
        )
    };
    let create = ["topic", "create", "orders", "--replication-factor", "2"];
    tool(&of_admin, &create, "").ok();
    // It may have been made through the other broker.
    until(|| tool(&of_admin, &["topic", "list"], "").ok().contains("orders"));
    tool(&of_admin, &["produce", "orders"], "hello\n").ok();
    assert_eq!(
        tool(&of_admin, &["consume", "orders", "-f", "-n", "1"], "").ok(),
        "hello\n"
    );
    let of_eve = of_admin
        .replace("\"admin\"", "\"eve\"")
        .replace(password, "of-eve");
    assert!(!tool(&of_eve, &["topic", "list"], "").ok().contains("orders"));
    assert_ne!(tool(&of_eve, &["topic", "create", "mine"], "").code, 0);
    let guessed = of_admin.replace(password, "a-guess");
    assert_ne!(tool(&guessed, &["topic", "list"], "").code, 0);
    let logs = [first, second].map(|file| text(&format!("{file}.log"))).concat();
    for secret in [password, "of-eve", "a-guess", "PRIVATE KEY"] {
        assert!(!logs.contains(secret), "{secret}");
    }
}

#[test]
fn a_node_joins_a_secured_cluster_with_a_copy_of_its_secrets() {
    let (folder, port) = (tempfile::tempdir().unwrap(), free_port());
    let [first, second] = [1, 2].map(|id| node_file(folder.path(), id, port));
    format(&first, &[]).ok();
    let _first = Logged::start(&first);
    let whole = text(&second);
    let is_own = |line: &&str| !line.starts_with("node.id") && !line.starts_with("controller.");
    fs::write(
        &second,
        whole.lines().filter(is_own).collect::<Vec<_>>().join("\n"),
    )
    .unwrap();
    let server = format!("127.0.0.1:{port}");
    let admin = folder
        .path()
        .join("secrets/admin.properties")
        .display()
        .to_string();
    let _second = Logged::start_with(&second, &["--join", &server, "--command-config", &admin]);
    let joined = text(&second);
    assert!(
        joined.contains("node.id=2") && joined.contains("ssl.keystore.location"),
        "{joined}"
    );
    let info = ["cluster", "health", "-b", &server, "--command-config", &admin];
    until(|| run(&info, "").out.starts_with("healthy: 2 brokers"));
}

#[test]
fn a_node_that_does_not_fit_the_secrets_is_left_as_it_was() {
    let folder = tempfile::tempdir().unwrap();
    let [first, second] = [1, 2].map(|id| node_file(folder.path(), id, 9092));
    format(&first, &["--host", "*.example.com"]).ok();
    let elsewhere = |host: &str| {
        let told = format!("advertised.listeners=PLAINTEXT://{host}:1,INSIDE://{host}:2\n");
        fs::write(&second, text(&node_file(folder.path(), 2, 9092)) + &told).unwrap();
    };
    elsewhere("b.example.org");
    let before = text(&second);
    for (more, words) in [
        (&["-t", "other"][..], "not other"),
        (&[][..], "not for b.example.org"),
    ] {
        let refused = format(&second, more);
        assert!(refused.code == 2 && refused.err.contains(words), "{refused:?}");
    }
    assert!(text(&second) == before && !Path::new(&format!("{second}-data")).exists());
    elsewhere("b.example.com");
    format(&second, &[]).ok();
}

#[test]
fn over_http_a_secured_node_wants_a_sign_in_and_gives_nobody_its_own_rights() {
    let (folder, port) = (tempfile::tempdir().unwrap(), free_port());
    let (file, url) = (
        node_file(folder.path(), 1, port),
        format!("http://127.0.0.1:{}", port + 200),
    );
    let keys = ["console", "schema.registry", "rest"].map(|it| format!("{it}.listener={url}\n"));
    let alone = "transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n";
    fs::write(&file, text(&file) + &keys.concat() + alone).unwrap();
    let check = || run(&["config", "check", &file], "").ok();
    assert!(check().contains(&format!("rest.listener {url} has no authentication")));
    let users = ["admin2", "eve2"].map(|name| format!("SCRAM-SHA-512=[name={name},password=sesame]"));
    format(&file, &["--add-scram", &users[0], "--add-scram", &users[1]]).ok();
    assert!(check().contains("accepts passwords or tokens in plaintext"));
    fs::write(
        &file,
        text(&file).replace("super.users=", "super.users=User:admin2;"),
    )
    .unwrap();
    let _server = Logged::start(&file);
    // `admin2:sesame` and `eve2:sesame`.
    let [admin, eve] =
        ["YWRtaW4yOnNlc2FtZQ==", "ZXZlMjpzZXNhbWU="].map(|it| format!("Authorization: Basic {it}\r\n"));
    for path in ["GET /topics", "GET /subjects"] {
        assert_eq!(ask(&url, path, "", "").0, 401);
    }
    let (register, schema) = ("POST /subjects/a-value/versions", r#"{"schema": "\"int\""}"#);
    let made = ask(&url, register, &admin, schema);
    assert_eq!(made.0, 200, "{made:?}");
    assert_eq!(ask(&url, register, &eve, schema).0, 403);
    let cluster = ask(&url, "GET /v3/clusters", &admin, "").1["data"][0]["cluster_id"].clone();
    let create = format!("POST /v3/clusters/{}/topics", cluster.as_str().unwrap());
    assert_eq!(ask(&url, &create, &eve, r#"{"topic_name": "hers"}"#).0, 403);
    assert_eq!(ask(&url, &create, &admin, r#"{"topic_name": "orders"}"#).0, 201);
    assert_eq!(ask(&url, "GET /topics", &eve, ""), (200, serde_json::json!([])));
    assert!(!text(&format!("{file}.log")).contains("sesame"));
}
