//! Nodes that start from the variables of the apache/kafka, confluentinc/cp-kafka and bitnami/kafka images.

use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use broker::config::{Given, NodeConfig};
use broker::format::InitialControllers;
use security::jaas::PLAIN_MODULE;
use tempfile::TempDir;

use crate::gracchus::{BINARY, Done, free_port, run_connected};

const STORES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../net/transport/tests/stores");
const ID: &str = "AAECAwQFBgcICQoLDA0ODw";

pub(crate) const APACHE: &str = "
    KAFKA_NODE_ID=1
    KAFKA_PROCESS_ROLES=broker,controller
    KAFKA_LISTENERS=PLAINTEXT://$0,CONTROLLER://$1
    KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
    KAFKA_CONTROLLER_QUORUM_VOTERS=1@$1
    KAFKA_LOG_DIRS=volume
    CLUSTER_ID=AAECAwQFBgcICQoLDA0ODw";
const CONFLUENT: &str = "
    KAFKA_BROKER_ID=1
    KAFKA_PROCESS_ROLES=broker,controller
    KAFKA_LISTENERS=BROKER://$2,CONTROLLER://$1,ON_HOST://$0
    KAFKA_ADVERTISED_LISTENERS=BROKER://$2,ON_HOST://$0
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,BROKER:PLAINTEXT,ON_HOST:PLAINTEXT
    KAFKA_INTER_BROKER_LISTENER_NAME=BROKER
    KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
    KAFKA_CONTROLLER_QUORUM_VOTERS=1@$1
    KAFKA_JMX_PORT=9101
    KAFKA_LOG4J_ROOT_LOGLEVEL=WARN
    CLUSTER_ID=AAECAwQFBgcICQoLDA0ODw";
const BITNAMI: &str = "
    KAFKA_CFG_NODE_ID=0
    KAFKA_CFG_PROCESS_ROLES=controller,broker
    KAFKA_CFG_LISTENERS=PLAINTEXT://$0,CONTROLLER://$1
    KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
    KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=$1
    KAFKA_KRAFT_CLUSTER_ID=AAECAwQFBgcICQoLDA0ODw";
const BITNAMI_SASL: &str = "
    KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://$0
    KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN";
const SSL_FILES: &str = "
    KAFKA_SSL_KEYSTORE_FILENAME=openssl.p12
    KAFKA_SSL_KEYSTORE_CREDENTIALS=creds
    KAFKA_SSL_KEY_CREDENTIALS=creds
    KAFKA_SSL_TRUSTSTORE_FILENAME=trust.jks
    KAFKA_SSL_TRUSTSTORE_CREDENTIALS=creds
    KAFKA_SSL_CLIENT_AUTH=required";

/// The file system of a container. In texts, `$0` to `$3` are its addresses and `$PLAIN` begins a JAAS entry.
pub(crate) struct Container {
    root: TempDir,
    port: u16,
}

/// A process and what it has logged at its start. It is killed when dropped.
pub(crate) struct Running(Child, pub(crate) String);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Container {
    pub(crate) fn new() -> Container {
        Container {
            root: tempfile::tempdir().unwrap(),
            port: free_port(),
        }
    }

    pub(crate) fn expand(&self, text: &str) -> String {
        let text = text.replace("$PLAIN", &format!("{PLAIN_MODULE} required"));
        (0..4).fold(text, |text, n| {
            text.replace(&format!("${n}"), &format!("127.0.0.1:{}", self.port + n))
        })
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    pub(crate) fn mount(&self, name: &str, content: impl AsRef<[u8]>) {
        std::fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        std::fs::write(self.path(name), content).unwrap();
    }

    fn mount_store(&self, name: &str, store: &str) {
        self.mount(name, std::fs::read(Path::new(STORES).join(store)).unwrap());
    }

    fn variables(&self, blocks: &[&str]) -> Vec<(String, String)> {
        let lines = blocks.iter().flat_map(|block| block.lines());
        let pairs = lines.filter_map(|line| line.trim().split_once('='));
        let own = ["GRACCHUS_CONTAINER_ROOT", "HOME"].map(|name| (name, self.root.path().to_str().unwrap()));
        pairs
            .chain(own)
            .map(|(name, value)| (name.to_owned(), self.expand(value)))
            .collect()
    }

    fn command(&self, line: &str, blocks: &[&str]) -> Command {
        let mut command = Command::new(BINARY);
        command.env_clear().envs(self.variables(blocks));
        command.current_dir(&self.root).args(line.split(' '));
        command
    }

    pub(crate) fn run(&self, line: &str, blocks: &[&str]) -> Done {
        Done::of(self.command(line, blocks).output().unwrap())
    }

    /// A node that serves, or the output of one that has refused to.
    pub(crate) fn start(&self, line: &str, blocks: &[&str]) -> Result<Running, String> {
        let (reader, writer) = std::io::pipe().unwrap();
        let child = self
            .command(line, blocks)
            .stdout(writer.try_clone().unwrap())
            .stderr(writer)
            .spawn();
        let mut node = Running(child.unwrap(), String::new());
        let mut lines = BufReader::new(reader).lines().map_while(Result::ok);
        while !node.1.contains("Kafka Server started") && !node.1.contains("--from-beginning") {
            let line = lines.next().ok_or_else(|| node.1.clone())?;
            node.1 += &(line + "\n");
        }
        std::thread::spawn(move || lines.count());
        assert!(!node.1.contains("hush"), "{}", node.1);
        Ok(node)
    }

    #[track_caller]
    pub(crate) fn assert_refused(&self, line: &str, blocks: &[&str], words: &str) {
        let Err(output) = self.start(line, blocks) else {
            panic!("{line} starts with {blocks:?}");
        };
        assert!(
            output.contains(words) && !output.to_lowercase().contains("hush"),
            "{words}: {output}"
        );
    }

    fn node(&self, blocks: &[&str]) -> (Given, NodeConfig) {
        let given = Given::in_container(self.variables(blocks), &[]).unwrap();
        let config = given.review().config.unwrap();
        (given, config)
    }

    pub(crate) fn client(&self, line: &str) -> Done {
        let line = self.expand(&format!("{line} -b $0"));
        let words: Vec<_> = line
            .split_whitespace()
            .map(|it| it.replace("$STORES", STORES))
            .collect();
        run_connected(&words.iter().map(String::as_str).collect::<Vec<_>>(), "one\n")
    }

    #[track_caller]
    fn assert_serves(&self, settings: &str) {
        self.client(&format!("topic create t --if-not-exists {settings}"))
            .ok();
        self.client(&format!("produce t {settings}")).ok();
        assert!(
            self.client(&format!("consume t --until-end {settings}"))
                .ok()
                .starts_with("one\n")
        );
    }

    #[track_caller]
    fn assert_rejects(&self, settings: &str, words: &str) {
        let done = self.client(&format!("topic list {settings}"));
        assert!(done.code != 0 && done.err.contains(words), "{done:?}");
    }

    #[track_caller]
    pub(crate) fn assert_needs_password(&self, mechanism: &str) {
        let login = format!("-Xsecurity.protocol=SASL_PLAINTEXT -Xsasl.mechanism={mechanism}");
        self.assert_serves(&format!("{login} -Xsasl.username=alice -Xsasl.password=hush"));
        self.assert_rejects(
            &format!("{login} -Xsasl.username=user -Xsasl.password=bitnami"),
            "authentication",
        );
        self.assert_rejects("", "SASL");
    }

    #[track_caller]
    fn assert_needs_certificate(&self) {
        let tls = "-Xsecurity.protocol=SSL -Xssl.ca.location=$STORES/authority.pem";
        self.assert_serves(&format!(
            "{tls} -Xssl.key.location=$STORES/alice.key.pem -Xssl.certificate.location=$STORES/alice.pem"
        ));
        self.assert_rejects(tls, "authentication");
    }
}

/// Gives the clients' listener of each block a protocol.
pub(crate) fn secured(protocol: &str) -> String {
    format!(
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,BROKER:PLAINTEXT,PLAINTEXT:{protocol},ON_HOST:{protocol}"
    )
}

#[test]
fn a_plaintext_block_of_each_image_formats_once_and_keeps_its_records() {
    for (block, dir) in [
        (APACHE, "volume"),
        (CONFLUENT, "var/lib/kafka/data"),
        (BITNAMI, "bitnami/kafka/data"),
    ] {
        let container = Container::new();
        let node = container.start("server", &[block]).unwrap();
        assert!(node.1.contains("Transitioning from RECOVERY to RUNNING"));
        assert_eq!(
            node.1.contains("INFO formatted"),
            block != CONFLUENT,
            "{}",
            node.1
        );
        container.assert_serves("");
        drop(node);
        container.assert_refused(
            "server",
            &[&block.replace(ID, "other")],
            &format!("{dir} belongs to cluster {ID}"),
        );
        let node = container.start("server", &[block]).unwrap();
        assert_eq!(container.client("consume t --until-end").ok(), "one\n");
        drop(node);
        std::fs::remove_file(container.path(dir).join("meta.properties")).unwrap();
        container.assert_refused("server", &[block], "but no meta.properties");
    }
}

#[test]
fn a_sasl_block_of_each_image_admits_only_its_users() {
    let plain = "KAFKA_SASL_ENABLED_MECHANISMS=PLAIN";
    let users = "KAFKA_CLIENT_USERS=bob,alice\nKAFKA_CLIENT_PASSWORDS_FILE=passwords";
    for (blocks, mechanism) in [
        (
            [
                APACHE,
                plain,
                "KAFKA_OPTS=-Djava.security.auth.login.config=conf/kafka_jaas.conf",
            ],
            "PLAIN",
        ),
        (
            [
                CONFLUENT,
                plain,
                r#"KAFKA_LISTENER_NAME_ON_HOST_PLAIN_SASL_JAAS_CONFIG=$PLAIN \ user_alice="hush";"#,
            ],
            "PLAIN",
        ),
        ([BITNAMI, "", "KAFKA_MOUNTED_CONF_DIR=conf"], "PLAIN"),
        ([BITNAMI, users, "ALLOW_PLAINTEXT_LISTENER=no"], "PLAIN"),
        ([BITNAMI, users, ""], "SCRAM-SHA-512"),
    ] {
        let container = Container::new();
        container.mount(
            "conf/kafka_jaas.conf",
            container.expand("KafkaServer { $PLAIN user_alice=hush; };"),
        );
        container.mount("passwords", "a\"b]=,hush\r\n");
        let _node = container
            .start("server", &[&blocks.join("\n"), &secured("SASL_PLAINTEXT")])
            .unwrap();
        container.assert_needs_password(mechanism);
    }
}

#[test]
fn an_ssl_block_of_each_image_demands_a_client_certificate() {
    for (line, block, tls) in [
        ("server", APACHE, SSL_FILES),
        ("server", CONFLUENT, SSL_FILES),
        ("server", BITNAMI, "KAFKA_CERTIFICATE_PASSWORD=store-secret"),
        (
            "server",
            BITNAMI,
            "KAFKA_TLS_TYPE=PEM\nKAFKA_TLS_CLIENT_AUTH=none\nKAFKA_TLS_PLAINTEXT_CLIENT_AUTH=required",
        ),
        ("dev --no-console", APACHE, SSL_FILES),
    ] {
        let container = Container::new();
        container.mount("etc/kafka/secrets/creds", "\u{feff}store-secret\r\n");
        for (name, store) in [
            ("keystore.jks", "openssl.p12"),
            ("truststore.jks", "trust.jks"),
            ("keystore.pem", "node.pem"),
            ("keystore.key", "node.key.pem"),
            ("truststore.pem", "authority.pem"),
        ] {
            container.mount_store(&format!("etc/kafka/secrets/{store}"), store);
            container.mount_store(&format!("opt/bitnami/kafka/config/certs/kafka.{name}"), store);
        }
        let _node = container.start(line, &[block, tls, &secured("SSL")]).unwrap();
        container.assert_needs_certificate();
    }
}

#[test]
fn a_security_variable_that_cannot_be_honoured_stops_the_start_before_the_format() {
    let container = Container::new();
    for (protocol, more, words) in [
        (
            "PLAINTEXT",
            "KAFKA_CLIENT_PASSWORDS=hush",
            "KAFKA_CLIENT_PASSWORDS",
        ),
        ("PLAINTEXT", SSL_FILES, "KAFKA_SSL_KEYSTORE_FILENAME"),
        (
            "PLAINTEXT",
            "KAFKA_CLUSTER_ID=other",
            "specifies a different cluster id",
        ),
        (
            "PLAINTEXT",
            "ALLOW_PLAINTEXT_LISTENER=no",
            "every client listener",
        ),
        (
            "PLAINTEXT",
            "KAFKA_ZOOKEEPER_PROTOCOL=SSL",
            "KAFKA_ZOOKEEPER_PROTOCOL",
        ),
        (
            "SSL",
            "KAFKA_SSL_KEY_CREDENTIALS=hush",
            "etc/kafka/secrets: no such file",
        ),
        (
            "SSL",
            "KAFKA_TLS_CLIENT_AUTH=required\nKAFKA_CFG_SSL_CLIENT_AUTH=none",
            "a different value",
        ),
        (
            "SSL",
            "KAFKA_TLS_OTHER_CLIENT_AUTH=required",
            "KAFKA_TLS_OTHER_CLIENT_AUTH",
        ),
        (
            "SASL_PLAINTEXT",
            "KAFKA_CLIENT_USERS=a,b\nKAFKA_CLIENT_PASSWORDS=hush",
            "one password for each",
        ),
        (
            "SASL_PLAINTEXT",
            "EXTRA_ARGS=-Djava.security.auth.login.config=gone",
            "EXTRA_ARGS",
        ),
    ] {
        for line in ["server", "dev --no-console"] {
            container.assert_refused(line, &[APACHE, &secured(protocol), more], words);
        }
    }
    assert!(!container.path("volume").exists());
}

#[test]
fn dev_honours_the_cluster_id_and_the_users_of_the_environment() {
    let container = Container::new();
    let line = format!(
        "dev --no-console --host 127.0.0.1 --port {} --metrics-port {}",
        container.port,
        container.port + 2
    );
    let node = container.start(&line, &[APACHE]).unwrap();
    assert!(container.client("cluster info").ok().contains(ID));
    assert!(node.1.contains(&container.expand("http://$2/metrics")));
    std::net::TcpStream::connect(container.expand("$2")).unwrap();
    drop(node);
    container.assert_refused("dev --no-console", &[BITNAMI_SASL], "KAFKA_CLIENT_PASSWORDS");
    let more = "KAFKA_CLIENT_USERS=alice\nKAFKA_CLIENT_PASSWORDS=hush\nKAFKA_CFG_ZOOKEEPER_CONNECT=$3";
    let _node = container
        .start("dev --no-console", &[BITNAMI_SASL, more])
        .unwrap();
    container.assert_needs_password("PLAIN");
}

#[test]
fn listeners_are_derived_as_each_image_does() {
    for (block, bound) in [
        ("", "PLAINTEXT://localhost:9092"),
        ("KAFKA_PORT=7", "PLAINTEXT://localhost:7"),
        (
            "GRACCHUS_IN_IMAGE=1\nKAFKA_VERSION=3\nKAFKA_PORT=tcp://10.0.0.1:1",
            "PLAINTEXT://0.0.0.0:9092",
        ),
        (
            "CLUSTER_ID=a\nKAFKA_PORT=tcp://10.0.0.1:1",
            "PLAINTEXT://0.0.0.0:9092",
        ),
        (
            "KAFKA_LISTENERS=\nKAFKA_ADVERTISED_LISTENERS=PLAINTEXT://[::1]:7",
            "PLAINTEXT://0.0.0.0:7",
        ),
        (
            "KAFKA_ZOOKEEPER_CONNECT=$3\nKAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k:7",
            "PLAINTEXT://0.0.0.0:7",
        ),
        (
            "KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://k:7",
            "PLAINTEXT://:9092",
        ),
        (
            "KAFKA_HOST_NAME=localhost\nKAFKA_PORT=7",
            "PLAINTEXT://localhost:7",
        ),
    ] {
        assert_eq!(
            Container::new().node(&[block]).1.listeners[0]
                .endpoint
                .to_string(),
            bound,
            "{block}"
        );
    }
}

#[test]
fn data_in_tmp_is_used_only_with_container_variables_and_only_if_it_is_the_only_data() {
    let container = Container::new();
    let dirs = |block: &str| container.node(&[block]).1.log_dirs;
    container.mount("tmp/kafka-logs/meta.properties", "");
    assert_eq!(dirs("KAFKA_HOME=kafka"), [container.path("var/lib/kafka/data")]);
    assert_eq!(dirs(CONFLUENT), [container.path("tmp/kafka-logs")]);
    container.mount("bitnami/kafka/data/meta.properties", "");
    container.assert_refused("server", &[CONFLUENT], "choose with KAFKA_LOG_DIRS");
    assert_eq!(dirs(APACHE), [PathBuf::from("volume")]);
}

#[test]
fn in_the_image_a_volume_at_a_default_path_of_kafka_comes_before_the_anonymous_one() {
    let container = Container::new();
    let dirs = |block: &str| container.node(&["GRACCHUS_IN_IMAGE=1", block]).1.log_dirs;
    container.mount("var/lib/kafka/data/.keep", "");
    assert_eq!(dirs(""), [container.path("var/lib/kafka/data")]);
    container.mount("tmp/kafka-logs/.keep", "");
    assert_eq!(dirs("KAFKA_LOG_DIRS="), [container.path("tmp/kafka-logs")]);
    container.mount(
        "mnt/shared/config/server.properties",
        "\u{feff}\tlog.dirs=chosen\r\n",
    );
    assert_eq!(dirs(""), [PathBuf::from("chosen")]);
}

#[test]
fn a_volume_or_a_file_that_cannot_be_read_is_not_ignored() {
    let container = Container::new();
    container.mount("var/lib/kafka/data/.keep", "");
    container.mount("bitnami/kafka/data/.keep", "");
    // A loop of links stops root too, unlike permissions.
    symlink("data", container.path("data")).unwrap();
    assert_eq!(
        container.node(&[CONFLUENT]).1.log_dirs,
        [container.path("var/lib/kafka/data")]
    );
    symlink(
        "meta.properties",
        container.path("bitnami/kafka/data/meta.properties"),
    )
    .unwrap();
    container.assert_refused("server", &[CONFLUENT], "bitnami/kafka/data");

    container.mount("mnt/shared/config/.keep", "");
    symlink("gone", container.path("mnt/shared/config/server.properties")).unwrap();
    container.assert_refused("server", &[APACHE], "mnt/shared/config/server.properties");
}

#[test]
fn values_that_no_shell_has_expanded_are_named() {
    for (block, words) in [
        (
            "CLUSTER_ID='a'",
            "cluster id 'a': the quotes are part of the value",
        ),
        (
            "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://${HOST}:7",
            "is not expanded",
        ),
    ] {
        let warnings = Container::new().node(&[block]).0.review().doubtful;
        assert!(warnings.iter().any(|it| it.contains(words)), "{warnings:?}");
    }
    let block = "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:99999";
    Container::new().assert_refused("server", &[block], "KAFKA_ADVERTISED_LISTENERS");
}

#[test]
fn only_a_controller_that_names_no_other_founds_a_quorum() {
    for (more, expected) in [
        ("", InitialControllers::Standalone),
        (
            "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=$2",
            InitialControllers::None,
        ),
        (
            "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=$1,$2",
            InitialControllers::None,
        ),
        (
            "KAFKA_INITIAL_CONTROLLERS=list",
            InitialControllers::Given("list".to_owned()),
        ),
    ] {
        let (given, config) = Container::new().node(&[BITNAMI, more]);
        assert_eq!(
            given
                .format_options(&config)
                .unwrap()
                .unwrap()
                .initial_controllers,
            expected
        );
    }
}

#[test]
fn variables_override_a_mounted_file_which_dev_does_not_pass_over() {
    let container = Container::new();
    container.mount(
        "mnt/shared/config/server.properties",
        "node.id=7\nbroker.rack=north",
    );
    let (_, config) = container.node(&[APACHE]);
    assert_eq!((config.node_id.0, config.rack.as_deref()), (1, Some("north")));
    container.assert_refused("dev --no-console", &[APACHE], "would ignore the mounted");
}

#[test]
fn a_zookeeper_block_starts_with_its_users_and_a_secured_controller() {
    const JAR: &str = "/usr/share/java/zookeeper.jar";
    let container = Container::new();
    let block = "
        KAFKA_CFG_ZOOKEEPER_CONNECT=$3
        KAFKA_CFG_ZOOKEEPER_CONNECTION_TIMEOUT_MS=120000
        KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://$0
        KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
        KAFKA_CFG_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer
        KAFKA_CFG_SUPER_USERS=User:alice;User:user
        KAFKA_INTER_BROKER_PASSWORD=hush2
        KAFKA_CLIENT_USERS=alice
        KAFKA_CLIENT_PASSWORDS=hush";
    let (_, config) = container.node(&[block]);
    assert!(config.authorizer.is_some() && config.listeners.iter().all(|it| it.protocol.has_sasl()));
    assert_eq!((config.node_id.0, config.listeners.len()), (1001, 2));
    if !Path::new(JAR).exists() {
        return assert!(std::env::var_os("CI").is_none(), "CI needs zookeeper");
    }
    let settings = "dataDir=./zk\nadmin.enableServer=false\npreAllocSize=64\nclientPortAddress=127.0.0.1";
    container.mount(
        "zoo.cfg",
        format!("{settings}\nclientPort={}", container.port + 3),
    );
    let mut java = Command::new("java");
    java.args([
        "-Xmx128m",
        "-XX:TieredStopAtLevel=1",
        "-cp",
        JAR,
        "org.apache.zookeeper.server.ZooKeeperServerMain",
        "./zoo.cfg",
    ]);
    let _zookeeper = Running(
        java.current_dir(&container.root)
            .stderr(Stdio::null())
            .spawn()
            .unwrap(),
        String::new(),
    );
    let _node = container.start("server", &[block]).unwrap();
    container.assert_needs_password("SCRAM-SHA-256");
}

#[test]
fn an_empty_volume_is_used_wherever_an_image_has_it() {
    for dir in ["tmp/kraft-combined-logs", "data"] {
        let container = Container::new();
        std::fs::create_dir_all(container.path(dir).join("lost+found")).unwrap();
        assert_eq!(container.node(&[CONFLUENT]).1.log_dirs, [container.path(dir)]);
    }
}

#[test]
fn a_mounted_file_does_not_get_bitnamis_single_replicas() {
    let container = Container::new();
    let replicas = |given: &Given| given.get("offsets.topic.replication.factor").map(str::to_owned);
    assert_eq!(replicas(&container.node(&[BITNAMI]).0).as_deref(), Some("1"));
    container.mount("bitnami/kafka/config/server.properties", "node.id=7");
    let (given, _) = container.node(&[BITNAMI]);
    assert_eq!(replicas(&given), None);
    assert!(given.review().doubtful.concat().contains("overrides node.id"));
}

#[test]
fn options_in_a_file_and_a_password_for_an_unnamed_controller_are_refused() {
    for variable in ["KAFKA_OPTS_FILE", "KAFKA_CONTROLLER_PASSWORD"] {
        let more = format!("KAFKA_CLIENT_PASSWORDS=hush\n{variable}=options");
        let container = Container::new();
        container.mount("options", "-Djavax.net.ssl.trustStore=x");
        container.assert_refused("server", &[BITNAMI_SASL, &more], variable);
    }
}

#[test]
fn client_users_are_refused_if_only_the_controller_uses_sasl() {
    let more = "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT
        KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
        KAFKA_CONTROLLER_PASSWORD=hush
        KAFKA_CLIENT_PASSWORDS=hush";
    Container::new().assert_refused("server", &[BITNAMI, more], "no client listener uses SASL");
}

#[test]
fn a_mounted_file_keeps_the_data_and_the_demand_for_client_certificates() {
    let container = Container::new();
    container.mount("mnt/shared/config/server.properties", "num.partitions=3");
    container.mount("tmp/kafka-logs/meta.properties", "");
    assert_eq!(container.node(&[]).1.log_dirs, [container.path("tmp/kafka-logs")]);
    let given = Given::in_container(container.variables(&[BITNAMI, &secured("SSL")]), &[]).unwrap();
    assert_eq!(given.get("ssl.client.auth"), Some("required"));
}
