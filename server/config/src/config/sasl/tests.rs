//! What listeners offer, and what is refused at the start.

use security::SecurityProtocol;

use super::super::listeners::{Endpoint, ListenerUse};
use super::super::reader::{ConfigErrors, Mistakes};
use super::*;

const OF_PLAIN: &str = "listener.name.outside.plain.sasl.jaas.config";

fn read(settings: &[(&str, &str)], file: &str) -> Result<SaslConfig, ConfigErrors> {
    let (properties, mistakes) = (testkit::settings(settings), Mistakes::default());
    let reader = Reader {
        properties: &properties,
        mistakes: &mistakes,
    };
    let listeners = ["INSIDE", "OUTSIDE"].map(|name| Listener {
        endpoint: Endpoint {
            name: name.to_owned(),
            host: String::new(),
            port: 0,
        },
        protocol: SecurityProtocol::SaslPlaintext,
        used_by: ListenerUse::Broker,
    });
    let config = SaslConfig::read_with(&reader, &listeners, Arc::new(Ok(Sections::parse(file).unwrap())));
    mistakes.or(config)
}

fn plain(user: &str) -> String {
    format!("{} required user_{user}=sesame;", jaas::PLAIN_MODULE)
}

#[test]
fn what_is_set_for_a_mechanism_comes_before_that_of_its_listener_and_of_the_node() {
    let settings = [
        (ENABLED, "SCRAM-SHA-512"),
        (
            "listener.name.outside.sasl.enabled.mechanisms",
            "PLAIN, SCRAM-SHA-256,PLAIN",
        ),
        (OF_PLAIN, &plain("a")),
        (MAX_REAUTH, "1"),
        ("listener.name.outside.connections.max.reauth.ms", "2"),
        ("listener.name.outside.plain.connections.max.reauth.ms", "0"),
    ];
    let config = read(&settings, "").unwrap();
    let of = |listener: &str| -> Vec<(&str, Option<i64>)> {
        config.listeners[listener]
            .iter()
            .map(|it| (it.name.as_str(), it.max_reauth_ms))
            .collect()
    };
    assert_eq!(of("INSIDE"), [("SCRAM-SHA-512", Some(1))]);
    assert_eq!(of("OUTSIDE"), [("PLAIN", None), ("SCRAM-SHA-256", Some(2))]);
    assert_eq!(config.frame_max, 65_536);
    assert!(!format!("{config:?}").contains("sesame"));
}

#[test]
fn a_mechanism_changes_only_with_the_keys_that_it_reads() {
    let file = format!("KafkaServer {{ {} }};", plain("a"));
    let of = |more: (&str, &str)| {
        let mut config = read(&[(ENABLED, "PLAIN"), more], &file).unwrap();
        config.listeners.remove("OUTSIDE").unwrap()
    };
    assert_eq!(
        of(("sasl.kerberos.service.name", "other")),
        of(("listener.name.outside.sasl.enabled.mechanisms", "PLAIN,PLAIN"))
    );
    assert!(is_read_by("OAUTHBEARER", "sasl.oauthbearer.expected.issuer"));
    assert!(is_read_by("GSSAPI", "sasl.kerberos.principal.to.local.rules"));
    for key in [
        ENABLED,
        JAAS,
        "sasl.login.refresh.window.factor",
        "sasl.kerberos.service.name",
    ] {
        assert!(!is_read_by("OAUTHBEARER", key), "{key}");
    }
}

#[test]
fn a_file_has_a_section_for_a_listener_or_one_for_all() {
    let file = format!(
        "KafkaServer {{ {} }}; inside.KafkaServer {{ {} }};",
        plain("all"),
        plain("inside")
    );
    let config = read(&[(ENABLED, "PLAIN")], &file).unwrap();
    for (listener, option) in [("INSIDE", "user_inside"), ("OUTSIDE", "user_all")] {
        assert_eq!(
            config.listeners[listener][0].entries[0].option(option),
            Some("sesame")
        );
    }
}

#[test]
fn all_mistakes_are_told_at_once_and_without_a_password() {
    let handler = "listener.name.outside.plain.sasl.server.callback.handler.class";
    let settings = [
        (ENABLED, "PLAIN,DIGEST-MD5"),
        (OF_PLAIN, "m required user_a sesame;"),
        (handler, "org.example.Ldap"),
        ("principal.builder.class", "org.example.Groups"),
        (
            "sasl.login.class",
            "org.apache.kafka.common.security.authenticator.DefaultLogin",
        ),
    ];
    let mistakes = read(&settings, "").unwrap_err();
    let mut keys: Vec<&str> = mistakes.iter().filter_map(|mistake| mistake.key()).collect();
    keys.sort_unstable();
    let unset = "listener.name.inside.plain.sasl.jaas.config";
    assert_eq!(
        keys,
        [unset, OF_PLAIN, handler, "principal.builder.class", ENABLED]
    );
    assert!(!mistakes.to_string().contains("sesame"), "{mistakes}");
    assert!(
        read(&[], "")
            .unwrap_err()
            .to_string()
            .contains("remove GSSAPI, the default")
    );
    assert!(read(&[(ENABLED, "")], "").is_err());
}

#[test]
fn cve_2025_27819_a_listener_takes_no_other_login_module() {
    let settings = [
        (ENABLED, "SCRAM-SHA-256"),
        (
            "listener.name.inside.scram-sha-256.sasl.jaas.config",
            "com.sun.security.auth.module.JndiLoginModule required user.provider.url=\"ldap://x\";",
        ),
    ];
    assert!(
        read(&settings, "")
            .unwrap_err()
            .to_string()
            .contains(jaas::SCRAM_MODULE)
    );
}
