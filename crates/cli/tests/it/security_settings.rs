//! A security setting takes effect or is refused: it is never ignored.

use std::net::TcpListener;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use model::property_line;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DnType, IsCa, Issuer, KeyIdMethod,
    KeyPair, RevokedCertParams, date_time_ymd,
};
use tempfile::TempDir;
use testkit::Poll;

use crate::gracchus::{BINARY, Dev, Done, run, run_connected};

type Pairs<'a> = &'a [(&'a str, &'a str)];

const MAP: &str = "listener.security.protocol.map";
const INLINE: &str = "ssl.truststore.certificates";
const LOCATION: &str = "ssl.truststore.location";

fn pem(label: &str, der: &[u8]) -> String {
    let body = STANDARD.encode(der);
    format!("-----BEGIN {label}-----\n{body}\n-----END {label}-----\n")
}

/// A CA, and a directory for what it issues.
struct Ca {
    issuer: Issuer<'static, KeyPair>,
    certificate: String,
    directory: TempDir,
}

impl Ca {
    fn new(name: &str) -> Ca {
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Ca {
            certificate: pem("CERTIFICATE", params.self_signed(&key).unwrap().der()),
            issuer: Issuer::new(params, key),
            directory: tempfile::tempdir().unwrap(),
        }
    }

    /// Replaces a file in one step, and returns its path.
    fn write(&self, name: &str, content: &str) -> String {
        let [next, path] = ["next", name].map(|name| self.directory.path().join(name));
        std::fs::write(&next, content).unwrap();
        std::fs::rename(next, &path).unwrap();
        path.display().to_string()
    }

    fn truststore(&self) -> String {
        self.write("ca.pem", &self.certificate)
    }

    fn keystore(&self, name: &str, serial: u64) -> String {
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.serial_number = Some(serial.into());
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        let both = pem("PRIVATE KEY", &key.serialize_der()) + &pem("CERTIFICATE", certificate.der());
        self.write(name, &both)
    }

    fn crl(&self, revoked: u64, until_year: i32) -> String {
        let params = CertificateRevocationListParams {
            this_update: date_time_ymd(2020, 1, 1),
            next_update: date_time_ymd(until_year, 1, 1),
            crl_number: 1.into(),
            issuing_distribution_point: None,
            revoked_certs: vec![RevokedCertParams {
                serial_number: revoked.into(),
                revocation_time: date_time_ymd(2020, 1, 1),
                reason_code: None,
                invalidity_date: None,
            }],
            key_identifier_method: KeyIdMethod::Sha256,
        };
        let crl = params.signed_by(&self.issuer).unwrap();
        self.write("crl.pem", &pem("X509 CRL", crl.der()))
    }

    fn properties(&self, name: &str, settings: Pairs<'_>) -> String {
        let lines = settings.iter().map(|(key, value)| property_line(key, value));
        self.write(name, &lines.collect::<String>())
    }

    /// `config check` of a node with mutual TLS on both listeners.
    fn check(&self, settings: Pairs<'_>, variables: Pairs<'_>) -> Done {
        let keystore = self.keystore("node", 1);
        let tls = [
            (MAP, "PLAINTEXT:SSL,CONTROLLER:SSL"),
            ("ssl.keystore.location", &keystore),
            ("ssl.client.auth", "required"),
        ];
        self.check_plain(&[&tls[..], settings].concat(), variables)
    }

    fn check_plain(&self, settings: Pairs<'_>, variables: Pairs<'_>) -> Done {
        let all = testkit::settings_in(&self.directory.path().join("data"), settings);
        let all: Vec<_> = all.iter().map(|(key, value)| (&**key, &**value)).collect();
        let file = self.properties("server.properties", &all);
        run_in(variables, &["config", "check", &file])
    }

    /// A node with mutual TLS for its clients.
    fn node(&self, settings: Pairs<'_>) -> Dev {
        let keystore = self.keystore("node", 1);
        let tls = [
            (MAP, "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT"),
            ("ssl.keystore.location", &keystore),
            ("ssl.client.auth", "required"),
        ];
        let all = tls.iter().chain(settings);
        let overrides: Vec<_> = all
            .map(|(key, value)| format!("--override={key}={value}"))
            .collect();
        let arguments = overrides.iter().map(String::as_str).chain(["--no-console"]);
        Dev::start_with(&arguments.collect::<Vec<_>>())
    }

    /// The file of a client with a certificate of this CA, which trusts `server`.
    fn client(&self, name: &str, serial: u64, server: &Ca) -> String {
        let keystore = self.keystore(name, serial);
        let settings = [
            ("security.protocol", "SSL"),
            ("ssl.keystore.location", &keystore),
            (INLINE, &server.certificate),
        ];
        self.properties(&format!("{name}.properties"), &settings)
    }
}

fn run_in(variables: Pairs<'_>, arguments: &[&str]) -> Done {
    let mut command = Command::new(BINARY);
    command.env_clear().envs(variables.iter().copied());
    Done::of(command.args(arguments).output().unwrap())
}

fn run_as(node: &Dev, client: &str, arguments: &[&str]) -> Done {
    run_connected(
        &[arguments, &["-b", &node.server, "--command-config", client]].concat(),
        "",
    )
}

#[track_caller]
fn until_refused(node: &Dev, client: &str) {
    Poll::new(60, 100).until(&format!("{client} is still accepted"), || {
        run_as(node, client, &["topic", "list"])
            .err
            .contains("authentication with")
    });
}

#[track_caller]
fn assert_refused(done: &Done, words: &[&str]) {
    let all = format!("{}{}", done.out, done.err);
    let is_named = words.iter().all(|word| all.contains(word));
    assert!(
        done.code != 0 && is_named && !all.contains("hush"),
        "{words:?}: {done:?}"
    );
}

#[test]
fn config_check_lists_the_issuers_of_the_most_specific_trust_store() {
    let (clients, nodes) = (Ca::new("clients"), Ca::new("nodes"));
    let (inline, file) = ((INLINE, &*clients.certificate), nodes.truststore());
    let own = ("listener.name.controller.ssl.truststore.location", &*file);
    let report = clients.check(&[inline, own], &[]).ok();
    for line in [
        "listener PLAINTEXT accepts client certificates issued by: CN=clients\n",
        "listener CONTROLLER accepts client certificates issued by: CN=nodes\n",
        "connections to listener CONTROLLER accept server certificates issued by: CN=nodes\n",
    ] {
        assert!(report.contains(line), "{report}");
    }
    let report = clients
        .check(&[inline], &[("KAFKA_SSL_TRUSTSTORE_LOCATION", &file)])
        .ok();
    assert!(
        report.contains("CN=nodes") && !report.contains("CN=clients"),
        "{report}"
    );
    let report = clients.check(&[(LOCATION, &nodes.keystore("pin", 2))], &[]).ok();
    assert!(report.contains("issued by: no CA; pinned: CN=pin\n"), "{report}");
}

#[test]
fn config_check_refuses_two_trust_stores_at_one_level() {
    let ca = Ca::new("ca");
    let both = [(INLINE, &*ca.certificate), (LOCATION, &ca.truststore())];
    assert_refused(&ca.check(&both, &[]), &[INLINE, LOCATION]);
}

#[test]
fn a_dynamic_trust_store_replaces_inline_certificates_and_a_second_one_is_refused() {
    let (old, new) = (Ca::new("old"), Ca::new("new"));
    let own = |key: &str| format!("listener.name.plaintext.{key}");
    let both = format!("{}{}", old.certificate, new.certificate);
    let node = old.node(&[(&own(INLINE), &both)]);
    let (admin, leaving) = (old.client("admin", 2, &old), new.client("leaving", 2, &old));
    let set = |key: &str, value: &str| {
        let setting = format!("{}={value}", own(key));
        run_as(&node, &admin, &["config", "set", "--broker", "1", &setting])
    };
    run_as(&node, &leaving, &["topic", "list"]).ok();
    set(LOCATION, &old.truststore()).ok();
    until_refused(&node, &leaving);
    assert_refused(&set(INLINE, &both), &[INLINE, LOCATION]);
    let added = old.properties("added", &[(&own(INLINE), &both)]);
    let script = [
        "kafka-configs",
        "--bootstrap-server",
        &node.server,
        "--command-config",
        &admin,
    ];
    let exchange = [
        "--alter",
        "--broker",
        "1",
        "--add-config-file",
        &added,
        "--delete-config",
        &own(LOCATION),
    ];
    run(&[&script[..], &exchange].concat(), "").ok();
}

#[test]
fn a_dynamic_security_setting_that_would_have_no_effect_is_refused() {
    let node = Dev::start_with(&["--no-console"]);
    for key in [
        "ssl.client.auht",
        "ssl.ca.location",
        "ssl.principal.mapping.rules",
        "oauthbearer.sasl.oauthbearer.expected.audience",
    ] {
        let setting = format!("listener.name.plaintext.{key}=hush");
        let line = [
            "kafka-configs",
            "--alter",
            "--broker",
            "1",
            "--add-config",
            &setting,
        ];
        assert_refused(&node.script(&line, ""), &[key]);
    }
}

#[test]
fn a_trust_store_on_the_command_line_replaces_that_of_the_file() {
    let (ca, other) = (Ca::new("ca"), Ca::new("other"));
    let node = ca.node(&[(LOCATION, &ca.truststore())]);
    let (right, wrong) = (ca.client("right", 2, &ca), ca.client("wrong", 3, &other));
    let setting = format!("ssl.ca.location={}", other.truststore());
    let refused = run_as(&node, &right, &["topic", "list", "-X", &setting]);
    assert_refused(&refused, &["UnknownIssuer"]);
    let setting = format!("{LOCATION}={}", ca.truststore());
    run_as(&node, &wrong, &["topic", "list", "-X", &setting]).ok();
}

#[test]
fn a_client_refuses_a_security_key_that_it_does_not_know() {
    // Nothing listens there, so a client that accepts its settings fails for another reason.
    let server = testkit::free_address().to_string();
    for setting in [
        "ssl.truststore.locaton=hush",
        "sasl.mechansim=hush",
        "ssl.engine.factory.class=org.example.Strict",
        "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required \
         \"ssl.truststore.locaton\"=\"hush\";",
    ] {
        let login = ["-Xsecurity.protocol=SASL_SSL", "-Xsasl.mechanism=OAUTHBEARER"];
        let done = run(
            &[&["topic", "list", "-b", &server, "-X", setting][..], &login].concat(),
            "",
        );
        let key = setting.rsplit_once('=').unwrap().0;
        assert_refused(&done, &[key.split('"').nth(1).unwrap_or(key)]);
    }
}

#[test]
fn a_node_refuses_a_security_key_that_it_does_not_read() {
    let ca = Ca::new("ca");
    let trust = (INLINE, &*ca.certificate);
    for key in [
        "ssl.client.auht",
        "ssl.ca.location",
        "listener.name.controller.ssl.truststore.locaton",
        "listener.name.controller.ssl.ca.pem",
    ] {
        assert_refused(&ca.check(&[trust, (key, "hush")], &[]), &[key]);
        ca.check_plain(&[(key, "hush")], &[]).ok();
    }
    let harmless = [
        trust,
        ("ssl.protocol", "TLSv1.2"),
        ("listener.name.controller.ssl.keymanager.algorithm", "PKIX"),
        ("sasl.mechanism", "PLAIN"),
        ("listener.name.controler.ssl.client.auth", "required"),
    ];
    let report = ca.check(&harmless, &[]).ok();
    assert!(report.contains("listener CONTROLER does not exist"), "{report}");
}

#[test]
fn a_listener_reloads_its_revocation_list() {
    let ca = Ca::new("ca");
    let node = ca.node(&[
        (LOCATION, &ca.truststore()),
        ("ssl.crl.location", &ca.crl(2, 2100)),
    ]);
    let (first, second) = (ca.client("first", 2, &ca), ca.client("second", 3, &ca));
    assert_refused(
        &run_as(&node, &first, &["topic", "list"]),
        &["authentication with"],
    );
    run_as(&node, &second, &["topic", "list"]).ok();
    ca.crl(3, 2100);
    until_refused(&node, &second);
    run_as(&node, &first, &["topic", "list"]).ok();
}

#[test]
fn a_jvm_option_that_restricts_trust_needs_its_counterpart() {
    let ca = Ca::new("ca");
    let trust = (INLINE, &*ca.certificate);
    let option = "-Xmx1g -Dcom.sun.net.ssl.checkRevocation=true";
    for name in ["KAFKA_OPTS", "JAVA_TOOL_OPTIONS", "KAFKA_JVM_PERFORMANCE_OPTS"] {
        assert_refused(
            &ca.check(&[trust], &[(name, option)]),
            &[name, "ssl.crl.location"],
        );
    }
    let variables = [("KAFKA_OPTS", option)];
    ca.check_plain(&[], &variables).ok();
    let report = ca
        .check(&[trust, ("ssl.crl.location", &ca.crl(2, 2021))], &variables)
        .ok();
    assert!(
        report.contains("a CRL of listener CONTROLLER has expired"),
        "{report}"
    );
    let variables = [("KAFKA_OPTS", "-Djavax.net.ssl.trustStore=/ca.jks")];
    assert_refused(
        &ca.check(&[("ssl.client.auth", "none")], &variables),
        &["KAFKA_OPTS", LOCATION],
    );
}

#[test]
fn kafka_cfg_variables_are_synonyms() {
    let ca = Ca::new("ca");
    let id = ("KAFKA_CFG_NODE_ID", "7");
    assert!(ca.check_plain(&[], &[id]).ok().contains("is valid: node 7"));
    ca.check_plain(&[], &[id, ("KAFKA_NODE_ID", "7")]).ok();
    assert_refused(
        &ca.check_plain(&[], &[id, ("KAFKA_NODE_ID", "8")]),
        &[id.0, "KAFKA_NODE_ID"],
    );
}

#[test]
fn a_security_variable_that_is_not_read_stops_the_start() {
    let ca = Ca::new("ca");
    for (name, value) in [
        ("KAFKA_CLIENT_PASSWORDS", "hush"),
        ("KAFKA_INTER_BROKER_PASSWORD_FILE", "hush"),
        ("KAFKA_TLS_CLIENT_AUTH", "required"),
        ("KAFKA_ZOOKEEPER_PROTOCOL", "SASL"),
        ("KAFKA_SSL_KEYSTORE_FILENAME", "hush"),
        ("KAFKA_CFG_LISTENERS_FILE", "hush"),
        ("KAFKA_AUTHORIZER_CLASSNAME", "hush"),
        ("KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH", "required"),
        ("ALLOW_PLAINTEXT_LISTENER", "no"),
    ] {
        assert_refused(&ca.check_plain(&[], &[(name, value)]), &[name]);
    }
    let harmless = [
        ("KAFKA_CLIENT_USERS", ""),
        ("KAFKA_ZOOKEEPER_PROTOCOL", "PLAINTEXT"),
        ("ALLOW_PLAINTEXT_LISTENER", "yes"),
        ("KAFKA_SASL_USERNAME", "of-an-application"),
        ("KAFKA_TLS_SERVICE_HOST", "of-kubernetes"),
        ("KAFKA_SSL_PORT_9093_TCP", "of-kubernetes"),
    ];
    ca.check_plain(&[], &harmless).ok();
}

#[test]
fn dev_does_not_replace_a_secured_listener_with_a_plain_one() {
    // With its port taken, a node that accepts its settings fails for another reason.
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    let line = ["dev", "--ephemeral", "--host", "127.0.0.1", "--port", &port];
    let by_name = [("KAFKA_CFG_LISTENERS", "SASL_PLAINTEXT://127.0.0.1:0")];
    let by_map = [
        ("KAFKA_LISTENERS", "users://127.0.0.1:0"),
        (
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP",
            "USERS:SSL,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        ),
    ];
    for variables in [&by_name[..], &by_map] {
        assert_refused(&run_in(variables, &line), &[variables[0].0, "--host"]);
    }
}
