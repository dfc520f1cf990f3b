//! What the flags mean, and what is printed.

use client::ConfigSynonym;

use super::*;

fn parsed(line: &str) -> Parsed {
    let arguments: Vec<String> = line.split('|').map(str::to_owned).collect();
    SCRIPT.parse(&arguments).unwrap()
}

#[test]
fn entities_are_named_in_two_ways() {
    let entity = |line: &str| check(&parsed(&format!("--bootstrap-server|h:1|{line}")));
    let named = |kind: &str, name: Option<&str>| {
        Ok(Entity {
            kind: kind.to_owned(),
            name: name.map(str::to_owned),
            with: None,
        })
    };
    for (line, expected) in [
        ("--describe|--topic|t", named("topics", Some("t"))),
        (
            "--describe|--entity-type|topics|--entity-name|t",
            named("topics", Some("t")),
        ),
        ("--describe|--entity-type|topics", named("topics", None)),
        ("--describe|--broker-defaults", named("brokers", Some(""))),
        (
            "--describe|--entity-type|brokers|--entity-default",
            named("brokers", Some("")),
        ),
        (
            "--alter|--broker-logger|1|--add-config|root=INFO",
            named("broker-loggers", Some("1")),
        ),
        ("--alter|--group|g|--delete-config|a", named("groups", Some("g"))),
    ] {
        assert_eq!(entity(line), expected, "{line}");
    }
}

#[test]
fn a_users_clients_have_quotas_of_their_own() {
    let pair = |line: &str| check(&parsed(&format!("--bootstrap-server|h:1|{line}")));
    let expected = |kind: &str, name: &str, other: &str, its: Option<&str>| {
        Ok(Entity {
            kind: kind.to_owned(),
            name: Some(name.to_owned()),
            with: Some((other.to_owned(), its.map(str::to_owned))),
        })
    };
    let described = "--describe|--entity-type|users|--entity-name|u|--entity-type|clients";
    assert_eq!(pair(described), expected("users", "u", "clients", None));
    let altered = "--alter|--client|c|--user-defaults|--delete-config|request_percentage";
    assert_eq!(pair(altered), expected("clients", "c", "users", Some("")));
    let unnamed = "--alter|--entity-type|users|--entity-name|u|--entity-type|clients|--add-config|a=1";
    let error = pair(unnamed).unwrap_err().to_string();
    assert_eq!(error, "An entity name must be specified for every entity type");
}

#[test]
fn mistakes_have_the_scripts_words() {
    for (line, words) in [
        ("--topic|t", "exactly one action: --describe, --alter"),
        ("--describe", "At least one entity type must be specified"),
        (
            "--describe|--entity-type|topic",
            "Invalid entity type topic, the entity type must be one of broker-loggers,",
        ),
        (
            "--describe|--topic|t|--entity-type|topics",
            "Duplicate entity type(s) specified: topics",
        ),
        (
            "--describe|--topic|t|--broker|1",
            "Only 'users' and 'clients' entity types may",
        ),
        (
            "--describe|--topic|t|--entity-name|u",
            "should not be used in conjunction with specific",
        ),
        (
            "--describe|--entity-type|topics|--entity-default",
            "must not be specified with --describe of topics",
        ),
        (
            "--describe|--broker|x",
            "must be a valid integer broker id, but it is: x",
        ),
        (
            "--describe|--entity-type|broker-loggers",
            "An entity name must be specified with --describe of broker-l",
        ),
        (
            "--describe|--topic|t|--add-config|a=1",
            "Option \"[describe]\" can't be used with option \"[add-config]\"",
        ),
        (
            "--alter|--entity-type|topics|--add-config|a=1",
            "must be specified with --alter of topics",
        ),
        (
            "--alter|--entity-type|brokers|--add-config|a=1",
            "An entity-name or default entity must be",
        ),
        (
            "--alter|--topic|t",
            "At least one of --add-config, --add-config-file, or --delete-config must",
        ),
        (
            "--alter|--topic|t|--add-config|a=1|--add-config-file|f",
            "Only one of --add-config or",
        ),
        (
            "--alter|--topic|t|--add-config|a=1|--bootstrap-controller|h:2",
            "Only one of --bootstrap-server or",
        ),
    ] {
        let error = check(&parsed(&format!("--bootstrap-server|h:1|{line}")))
            .unwrap_err()
            .to_string();
        assert!(error.contains(words), "{line}: {error}");
    }
    assert!(
        check(&parsed("--describe|--topic|t"))
            .unwrap_err()
            .to_string()
            .starts_with("Either --boot")
    );
}

#[test]
fn values_with_commas_stand_in_brackets() {
    let changes = |line: &str| changes(&parsed(line)).map_err(|error| error.to_string());
    let set = |name: &str, value: &str| (name.to_owned(), ConfigChange::Set(value.to_owned()));
    assert_eq!(
        changes("--add-config|b=[x,y], a = 1,c=|--delete-config|d, e").unwrap(),
        [
            set("a", "1"),
            set("b", "x,y"),
            set("c", ""),
            ("d".to_owned(), ConfigChange::Delete),
            ("e".to_owned(), ConfigChange::Delete)
        ]
    );
    assert!(
        changes("--add-config|a")
            .unwrap_err()
            .starts_with("Invalid entity config: ")
    );
    assert_eq!(
        changes("--add-config|a b=1").unwrap_err(),
        "Invalid character found for config key: a b"
    );
}

#[test]
fn settings_are_shown_with_what_they_hide() {
    let synonym = |name: &str, value: &str, source| ConfigSynonym {
        name: name.to_owned(),
        value: Some(value.to_owned()),
        source,
    };
    let entry = |name: &str, value: Option<&str>, source, synonyms| ConfigEntry {
        name: name.to_owned(),
        value: value.map(str::to_owned),
        source,
        is_sensitive: value.is_none(),
        is_read_only: false,
        synonyms,
        documentation: None,
    };
    let entries = [
        entry(
            "retention.ms",
            Some("7"),
            ConfigSource::Topic,
            vec![
                synonym("retention.ms", "7", ConfigSource::Topic),
                synonym("log.retention.hours", "168", ConfigSource::Default),
            ],
        ),
        entry("segment.ms", None, ConfigSource::Default, Vec::new()),
    ];
    let topic = ConfigResource::Topic("t".to_owned());
    let own = "  retention.ms=7 sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:retention.ms=7, \
               DEFAULT_CONFIG:log.retention.hours=168}\n";
    assert_eq!(
        description("topics", &topic, &entries, false),
        format!("Dynamic configs for topic t are:\n{own}")
    );
    assert_eq!(
        description("topics", &topic, &entries, true),
        format!("All configs for topic t are:\n{own}  segment.ms=null sensitive=true synonyms={{}}\n")
    );
}
