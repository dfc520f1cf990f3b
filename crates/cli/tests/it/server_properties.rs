//! A node's configuration as people write and save it, and its references to `config.providers`.

use broker::config::Given;

use crate::environment::{APACHE, Container, secured};

const NODE: &str = "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@$1\n\
    controller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://$0,CONTROLLER://$1\nlog.dirs=data\n";
const PROVIDERS: &str = "
    KAFKA_CONFIG_PROVIDERS=env,file
    KAFKA_CONFIG_PROVIDERS_ENV_CLASS=org.apache.kafka.common.config.provider.EnvVarConfigProvider
    KAFKA_CONFIG_PROVIDERS_FILE_CLASS=org.apache.kafka.common.config.provider.FileConfigProvider
    SECRET=hush
    NUMBER=77777";

/// With the text as the file `f`.
fn with_file(text: &str) -> Container {
    let container = Container::new();
    container.mount("f", container.expand(text));
    container
}

#[test]
fn a_fix_keeps_what_the_file_meant() {
    for (text, key, value) in [
        (
            "broker.id=0\nhost.name=localhost\nport=23092\nlog.dirs=data\n",
            "listeners",
            "PLAINTEXT://localhost:23092,CONTROLLER://localhost:9093",
        ),
        (
            "host.name=::1\nzookeeper.connect=$3",
            "listeners",
            "PLAINTEXT://[::1]:9092",
        ),
        (
            "port=7\nadvertised.host.name=a.\\\r  org",
            "advertised.listeners",
            "PLAINTEXT://a.org:7",
        ),
        (
            "listeners=CONTROLLER://localhost:1",
            "listeners",
            "PLAINTEXT://localhost:9092,CONTROLLER://localhost:1",
        ),
        ("node.id=\"5\"", "node.id", "5"),
        ("log.retention.hours=720 # a month", "log.retention.hours", "720"),
    ] {
        let container = with_file(text);
        container.run("config check --fix f", &[]).ok();
        let fixed = Given::in_file(&container.path("f")).unwrap();
        assert_eq!(
            (fixed.get(key), fixed.review().unknown),
            (Some(value), Vec::new())
        );
    }
    let left = with_file("log.retention.hours=30d").run("config check --fix f", &[]);
    assert!(
        left.code == 2 && left.out.contains("fix manually: f:1"),
        "{left:?}"
    );
}

#[test]
fn a_check_warns_of_what_is_not_read_as_it_was_meant() {
    for (line, words) in [
        (
            "log.dirs=data # fast disk",
            "f:7: log.dirs: `#` does not start a comment here",
        ),
        ("log.dirs=data # fast disk", "log directories data # fast disk\n"),
        ("broker.rack=\"north\"", "the quotes are part of the value"),
        ("broker.rack=süd", "read as ISO 8859-1"),
        ("\u{a0}broker.rack=north", "no-break space"),
        ("broker.rack=${env:RACK}", "the reference is not resolved"),
        (
            "controller.quorum.voters=\nzookeeper.connect=$3",
            "groups are unavailable until 3 brokers are running",
        ),
    ] {
        let report = with_file(&format!("{NODE}{line}"))
            .run("config check f", &[])
            .ok();
        assert!(report.contains(words), "{report}");
    }
}

#[test]
fn a_file_gives_the_same_node_however_it_was_saved() {
    let container = with_file(NODE);
    let (text, clean) = (container.expand(NODE), container.run("config check f", &[]).ok());
    let windows = format!("\u{feff}{}\r\n", text.replace('\n', " \r\n"));
    for content in [
        windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        text.replace('\n', "\r").into_bytes(),
        [b"# caf\xe9\n", windows.as_bytes()].concat(),
    ] {
        container.mount("f", content);
        assert_eq!(container.run("config check f", &[]).ok(), clean);
    }
}

#[test]
fn fifty_thousand_unknown_keys_are_refused_with_the_limit() {
    let keys: String = (0..50_000).map(|n| format!("unknown.{n}=1\n")).collect();
    with_file(&keys).assert_refused("config check f", &[], "limit of 2000 keys");
}

#[test]
fn a_format_needs_no_credentials_but_a_start_does() {
    let sasl = [
        &*secured("SASL_PLAINTEXT"),
        "KAFKA_SASL_ENABLED_MECHANISMS=PLAIN",
        PROVIDERS,
    ];
    let container = with_file(&format!("{NODE}ssl.key.password=${{env:OF_THE_SERVICE}}"));
    container.run("storage format -t id -c f", &sasl).ok();
    container.run("storage info -c f", &sasl).ok();
    container.assert_refused("server f", &sasl, "must define the users");
    container.assert_refused("server f", &sasl, "cannot resolve ${env:OF_THE_SERVICE}");
}

#[test]
fn an_unreadable_jaas_file_does_not_mean_no_login_to_zookeeper() {
    let options = "KAFKA_OPTS=-Djava.security.auth.login.config=gone";
    with_file("broker.id=1\nzookeeper.connect=$3").assert_refused("config check f", &[options], "KAFKA_OPTS");
}

#[test]
fn securing_a_formatted_node_says_that_it_is_for_new_ones() {
    let container = with_file(NODE);
    container.run("storage format -t id -c f", &[]).ok();
    container.assert_refused("storage format --secure -c f", &[], "--secure is for new nodes");
    assert!(!container.path("secrets").exists());
}

#[test]
fn no_connections_per_address_needs_an_override() {
    const OVERRIDES: &str = "max.connections.per.ip.overrides";
    let container = Container::new();
    container.assert_refused("server", &[APACHE, "KAFKA_MAX_CONNECTIONS_PER_IP=0"], OVERRIDES);
    let _node = container.start("server", &[APACHE]).unwrap();
    let is_refused = |line: &str| container.client(line).err.contains("no client could connect");
    assert!(is_refused("config set --all-brokers max.connections.per.ip=0"));
    container
        .client(&format!(
            "config set --broker 1 max.connections.per.ip=0 {OVERRIDES}=127.0.0.1:99"
        ))
        .ok();
    assert!(is_refused(&format!("config unset --broker 1 {OVERRIDES}")));
}

#[test]
fn a_password_comes_from_a_provider() {
    let container = with_file("alice=hush");
    let users = r#"KAFKA_SASL_ENABLED_MECHANISMS=PLAIN
        KAFKA_LISTENER_NAME_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=$PLAIN user_alice="${file:f:alice}";"#;
    let _node = container
        .start("server", &[APACHE, PROVIDERS, &secured("SASL_PLAINTEXT"), users])
        .unwrap();
    container.assert_needs_password("PLAIN");
}

#[test]
fn a_resolved_secret_is_in_no_error_and_no_answer() {
    let container = Container::new();
    for name in [
        "NUM_IO_THREADS",
        "LISTENERS",
        "SSL_KEYSTORE_LOCATION",
        "LISTENER_NAME_PLAINTEXT_SSL_CLIENT_AUTH",
    ] {
        let wrong = format!("KAFKA_{name}=${{env:SECRET}}");
        container.assert_refused(
            "server",
            &[APACHE, PROVIDERS, &secured("SSL"), &wrong],
            "${env:SECRET}",
        );
    }
    let settings = "KAFKA_SSL_KEY_PASSWORD=${env:SECRET}
        KAFKA_SASL_OAUTHBEARER_EXPECTED_ISSUER=${env:SECRET}
        KAFKA_LOG_RETENTION_MS=${env:NUMBER}";
    let _node = container.start("server", &[APACHE, PROVIDERS, settings]).unwrap();
    for (line, words) in [
        ("describe --broker 1", "${env:SECRET}"),
        ("describe --broker 1", "77777"),
        ("set --broker 1 log.retention.ms=${env:SECRET}", "${env:SECRET}"),
        (
            "set --broker 1 listener.name.plaintext.ssl.key.password=${env:SECRET}",
            "do not apply to dynamic",
        ),
    ] {
        let answer = format!("{:?}", container.client(&format!("config {line}")));
        assert!(answer.contains(words) && !answer.contains("hush"), "{answer}");
    }
    container.client("config set --broker 1 num.io.threads=9").ok();
}

#[test]
fn a_scram_password_comes_from_a_provider() {
    let container = Container::new();
    let users = "KAFKA_CLIENT_USERS=alice\nKAFKA_CLIENT_PASSWORDS=${env:SECRET}";
    let _node = container
        .start("server", &[APACHE, PROVIDERS, &secured("SASL_PLAINTEXT"), users])
        .unwrap();
    container.assert_needs_password("SCRAM-SHA-256");
}

#[test]
fn a_fix_writes_no_listener_beside_a_misspelt_address() {
    for line in ["listener=PLAINTEXT://$0", "hostname=127.0.0.1"] {
        let container = with_file(line);
        let done = container.run("config check --fix f", &[]);
        assert!(
            done.code == 2 && done.out.contains("belongs in `listeners`"),
            "{done:?}"
        );
        assert_eq!(
            Given::in_file(&container.path("f")).unwrap().get("listeners"),
            None
        );
    }
}
