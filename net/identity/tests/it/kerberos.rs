//! GSSAPI with tickets of MIT's KDC, which runs on loopback out of a temporary folder.

use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use identity::LoginError;
use identity::gssapi::{Client, Server};
use security::ServerStep;
use tempfile::TempDir;

use crate::{POLL, converse, now_ms, settings};

const CONF: &str = "java.security.krb5.conf";
const KINDS: [&str; 4] = [
    "aes256-cts-hmac-sha1-96",
    "aes128-cts-hmac-sha1-96",
    "aes256-cts-hmac-sha384-192",
    "aes128-cts-hmac-sha256-128",
];

/// Two realms: HOME, and ABROAD, which trusts it.
struct Kdc {
    folder: TempDir,
    process: Option<Child>,
}

impl Kdc {
    fn start() -> Option<Kdc> {
        if !Path::new("/usr/sbin/krb5kdc").exists() {
            assert!(
                std::env::var_os("CI").is_none(),
                "CI needs krb5-kdc, krb5-admin-server and krb5-user"
            );
            eprintln!("skipped: install krb5-kdc, krb5-admin-server and krb5-user");
            return None;
        }
        let mut kdc = Kdc {
            folder: tempfile::tempdir().expect("there is room"),
            process: None,
        };
        kdc.configure("127.0.0.1:1");
        for realm in ["HOME", "ABROAD"] {
            kdc.run(
                "/usr/sbin/kdb5_util",
                &["-r", realm, "create", "-s", "-P", "master"],
            );
            kdc.admin(realm, "addprinc -pw trust krbtgt/ABROAD@HOME");
        }
        // The port may be taken between our look and the KDC's bind.
        POLL.until("the KDC listens", || kdc.listen());
        Some(kdc)
    }

    fn listen(&mut self) -> bool {
        let free = TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr());
        let address = free.expect("a port is free").to_string();
        self.configure(&address);
        let log = self.path("log");
        let process = self
            .command("/usr/sbin/krb5kdc")
            .args(["-n", "-r", "HOME", "-r", "ABROAD"])
            .stderr(Stdio::null())
            .spawn();
        let process = self.process.insert(process.expect("the KDC starts"));
        let mut has_ended = false;
        POLL.until("the KDC listens or ends", || {
            has_ended = process.try_wait().is_ok_and(|it| it.is_some());
            // Who takes a connection may be another: a child of the other test that has our socket until it runs its program.
            has_ended || std::fs::read_to_string(&log).is_ok_and(|it| it.contains("commencing operation"))
        });
        !has_ended
    }

    fn configure(&self, address: &str) {
        let realm = |name| {
            let files = self.path(name);
            format!(
                "{name} = {{\nkdc = {address}\ndatabase_name = {files}\nkey_stash_file = {files}.stash\n}}\n"
            )
        };
        let text = format!(
            "[libdefaults]\ndefault_realm = HOME\nudp_preference_limit = 1\ndns_canonicalize_hostname = false\n\
             dns_lookup_kdc = false\ndns_lookup_realm = false\nqualify_shortname = corp.test\n\
             [kdcdefaults]\nkdc_listen = {address}\nkdc_tcp_listen = {address}\n[logging]\ndefault = FILE:{}\n\
             [realms]\n{}{}[domain_realm]\n.abroad = ABROAD\n.unlisted = UNLISTED\n",
            self.path("log"),
            realm("HOME"),
            realm("ABROAD"),
        );
        std::fs::write(self.path("conf"), text).expect("there is room");
    }

    fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command
            .env("LC_ALL", "C")
            .env("KRB5_CONFIG", self.path("conf"))
            .env("KRB5_KDC_PROFILE", self.path("conf"));
        command.current_dir(&self.folder);
        command
    }

    fn run(&self, program: &str, arguments: &[&str]) {
        let output = self
            .command(program)
            .args(arguments)
            .output()
            .expect("it is installed");
        assert!(output.status.success(), "{program} {arguments:?}: {output:?}");
    }

    fn admin(&self, realm: &str, query: &str) {
        let words: Vec<&str> = ["-r", realm, "-p", "admin"]
            .into_iter()
            .chain(query.split(' '))
            .collect();
        self.run("/usr/sbin/kadmin.local", &words);
    }

    /// A principal whose key, of one type, goes into a keytab.
    fn add(&self, principal: &str, options: &str, kind: &str, keytab: &str) {
        let realm = principal.rsplit('@').next().unwrap_or_default();
        self.admin(realm, &format!("addprinc -randkey {options} {principal}"));
        self.admin(realm, &format!("ktadd -k {keytab} -e {kind}:normal {principal}"));
    }

    fn server(&self, principal: &str) -> Server {
        let keys = [(CONF, &*self.path("conf"))];
        Server::read(
            &settings(&keys),
            &settings(&[("keyTab", &self.path("servers")), ("principal", principal)]),
        )
        .expect("it has keys")
    }

    fn client(&self, principal: &str, option: &str, file: &str) -> Client {
        let keys = [(CONF, &*self.path("conf"))];
        Client::read(
            &settings(&keys),
            &settings(&[(option, &self.path(file)), ("principal", principal)]),
        )
        .expect("it has keys")
    }

    fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

impl Drop for Kdc {
    fn drop(&mut self) {
        self.stop();
    }
}

fn log_in(client: &Client, host: &str, server: &Server) -> Result<String, String> {
    let exchange = client.exchange(host).map_err(|error| error.to_string())?;
    converse(exchange, server.exchange())
        .map(|who| who.name)
        .map_err(|it| it.reason)
}

#[test]
fn keys_of_every_type_log_in_at_home_and_abroad() {
    let Some(kdc) = Kdc::start() else { return };
    for (number, kind) in KINDS.into_iter().enumerate() {
        let (user, host) = (format!("user{number}"), format!("host{number}"));
        kdc.add(&format!("{user}@HOME"), "+requires_preauth", kind, "clients");
        kdc.add(
            &format!("kafka/{host}@HOME"),
            "-requires_preauth",
            kind,
            "servers",
        );
        kdc.admin("HOME", &format!("setstr kafka/{host} session_enctypes {kind}"));
        let (client, server) = (
            kdc.client(&user, "keyTab", "clients"),
            kdc.server(&format!("kafka/{host}")),
        );
        assert_eq!(log_in(&client, &host.to_uppercase(), &server), Ok(user));
    }
    kdc.add("plain/host@HOME", "-requires_preauth", KINDS[0], "clients");
    kdc.add(
        "kafka/far.abroad@ABROAD",
        "-requires_preauth",
        KINDS[0],
        "servers",
    );
    let client = kdc.client("plain/host", "keyTab", "clients");
    assert_eq!(
        log_in(&client, "far.abroad", &kdc.server("*")).as_deref(),
        Ok("plain")
    );
    assert!(
        log_in(&client, "host1", &kdc.server("kafka/host0"))
            .unwrap_err()
            .contains("this listener has no key")
    );
    assert!(
        log_in(&client, "nowhere", &kdc.server("*"))
            .unwrap_err()
            .contains("server not found in the Kerberos database")
    );
}

#[test]
fn tickets_are_kept_and_keys_can_be_replaced() {
    let Some(mut kdc) = Kdc::start() else { return };
    kdc.add("alice@HOME", "+requires_preauth", KINDS[0], "clients");
    kdc.add("kafka/host@HOME", "-requires_preauth", KINDS[0], "servers");
    kdc.run("kinit", &["-k", "-t", "clients", "-c", "cache", "alice"]);
    kdc.run(
        "kinit",
        &[
            "-k",
            "-t",
            "clients",
            "-c",
            "service",
            "-S",
            "kafka/host",
            "alice",
        ],
    );
    let (client, server) = (kdc.client("alice", "keyTab", "clients"), kdc.server("kafka/host"));
    for cache in ["cache", "service"] {
        assert_eq!(
            log_in(&kdc.client("", "ticketCache", cache), "host", &server).as_deref(),
            Ok("alice")
        );
        assert!(
            log_in(&kdc.client("bob", "ticketCache", cache), "host", &server)
                .unwrap_err()
                .contains("run kinit")
        );
    }

    // The proof for one request is none for the next.
    let (mut one, mut other) = (client.exchange("host").unwrap(), client.exchange("host").unwrap());
    let Ok(ServerStep::Challenge(proof)) = server.exchange().step(&one.begin(), now_ms()) else {
        panic!("no proof")
    };
    other.begin();
    assert!(other.step(&proof).is_err());
    assert_eq!(one.step(&proof), Ok(Some(Vec::new())));

    kdc.admin("HOME", "ktadd -k next kafka/host");
    std::fs::rename(kdc.path("next"), kdc.path("servers")).unwrap();
    let newcomer = kdc.client("alice", "keyTab", "clients");
    POLL.until("the server has the new key", || {
        log_in(&newcomer, "host", &server).is_ok()
    });
    assert!(log_in(&client, "host", &server).is_err());
    assert!(log_in(&client, "host", &server).is_ok());

    kdc.admin("HOME", "cpw -randkey alice");
    assert!(
        log_in(&kdc.client("alice", "keyTab", "clients"), "host", &server)
            .unwrap_err()
            .contains("out of date")
    );

    kdc.stop();
    assert!(log_in(&client, "host", &server).is_ok());
    assert!(matches!(
        client.exchange("other"),
        Err(LoginError::Unreachable(_))
    ));
}

#[test]
fn a_short_host_name_and_a_keytab_in_another_case_log_in() {
    let Some(kdc) = Kdc::start() else { return };
    kdc.add("alice@HOME", "+requires_preauth", KINDS[0], "clients");
    kdc.add(
        "kafka/broker1.corp.test@HOME",
        "-requires_preauth",
        KINDS[0],
        "servers",
    );
    for (keytab, name) in [("clients", &b"alice"[..]), ("servers", b"broker1")] {
        let mut bytes = std::fs::read(kdc.path(keytab)).unwrap();
        let at = bytes.windows(name.len()).position(|it| it == name).unwrap();
        bytes[at..at + name.len()].make_ascii_uppercase();
        std::fs::write(kdc.path(keytab), bytes).unwrap();
    }
    let (client, server) = (
        kdc.client("alice", "keyTab", "clients"),
        kdc.server("kafka/broker1.corp.test"),
    );
    assert_eq!(log_in(&client, "broker1", &server).as_deref(), Ok("alice"));

    kdc.admin("HOME", "addprinc -randkey krbtgt/UNLISTED@HOME");
    let error = log_in(&client, "host.unlisted", &server).unwrap_err();
    assert!(
        error.contains("UNLISTED under [realms], and DNS SRV lookup is not supported"),
        "{error}"
    );
}
