//! Failed sign-ins behind a reverse proxy, which the test plays itself.

use base64::prelude::{BASE64_STANDARD, Engine as _};

use crate::gracchus::{Dev, run};
use crate::web::ask;

#[test]
fn guesses_through_a_trusted_proxy_lock_out_only_their_client() {
    let dev = Dev::start_with(&[
        "--override=listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "--override=sasl.enabled.mechanisms=PLAIN",
        "--override=sasl.mechanism.inter.broker.protocol=PLAIN",
        "--override=listener.name.plaintext.plain.sasl.jaas.config=\
         org.apache.kafka.common.security.plain.PlainLoginModule required username=ann password=a user_ann=a;",
        "--override=web.trusted.proxies=::1,127.0.0.0/8",
    ]);
    let mut words = dev.greeting.iter().flat_map(|line| line.split([' ', ';']));
    let url = words.find(|word| word.starts_with("http://")).unwrap();
    let status = |client: &str, password: &str| {
        let basic = BASE64_STANDARD.encode(format!("ann:{password}"));
        let headers = format!("Authorization: Basic {basic}\r\nX-Forwarded-For: {client}\r\n");
        ask(url, "GET /topics", &headers, "").0
    };
    // What the client puts before the proxy's entry does not count.
    assert!((0..90).any(|n| status(&format!("198.51.100.{n}, 192.0.2.1"), &n.to_string()) == 429));
    assert_eq!(status("192.0.2.2", "a"), 200);
}

#[test]
fn a_trusted_proxy_is_an_address_or_a_range() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "web.trusted.proxies=nginx").unwrap();
    for line in [
        ["config", "check", file.path().to_str().unwrap()],
        ["console", "--trusted-proxy", "*"],
    ] {
        let done = run(&line, "");
        assert!(
            done.code != 0 && format!("{done:?}").contains("CIDR range"),
            "{done:?}"
        );
    }
}
