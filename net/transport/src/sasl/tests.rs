//! What a login is read from.

use super::*;

fn read(settings: &[(&str, &str)], file: &str) -> Result<Login, SettingError> {
    let value = |key: &str| settings.iter().find(|it| it.0 == key).map(|it| it.1.to_owned());
    Login::read_with(&value, || Ok(Sections::parse(file).unwrap()))
}

fn named_in(options: &str) -> Result<Sections, SettingError> {
    jaas_file::named_in(&|name| (name == "KAFKA_OPTS").then(|| options.to_owned()))
}

fn first_message(login: Result<Login, SettingError>) -> String {
    let login = login.unwrap();
    assert!(!format!("{login:?}").contains("sesame"));
    String::from_utf8(login.start("host").unwrap().begin()).unwrap()
}

#[test]
fn credentials_come_from_javas_key_from_librdkafkas_or_from_a_file() {
    let entry = |module: &str, name: &str| {
        format!("{module} required username={name} password=sesame tokenauth=true;")
    };
    let (scram, plain) = (entry(jaas::SCRAM_MODULE, "s"), entry(jaas::PLAIN_MODULE, "p"));
    let file = format!("KafkaClient {{ {scram} {plain} }};");
    let own = entry(jaas::PLAIN_MODULE, "own");
    assert_eq!(
        first_message(read(&[(MECHANISM, "PLAIN"), (JAAS, &own)], &file)),
        "\0own\0sesame"
    );
    let of_librdkafka = [
        ("sasl.mechanisms", "plain"),
        ("sasl.username", "u"),
        ("sasl.password", "sesame"),
    ];
    assert_eq!(first_message(read(&of_librdkafka, &file)), "\0u\0sesame");
    assert_eq!(first_message(read(&[(MECHANISM, "PLAIN")], &file)), "\0p\0sesame");
    let [one, other] = [(); 2].map(|()| first_message(read(&[(MECHANISM, "SCRAM-SHA-512")], &file)));
    assert!(
        one.starts_with("n,,n=s,r=") && one.ends_with(",tokenauth=true"),
        "{one}"
    );
    assert_ne!(one, other);
}

#[test]
fn what_cannot_be_used_is_told_by_its_key_and_without_its_secret() {
    let plain = (MECHANISM, "PLAIN");
    for (settings, key) in [
        (&[(MECHANISM, "DIGEST-MD5")][..], MECHANISM),
        (&[plain], JAAS),
        (&[plain, ("sasl.password", "sesame")], JAAS),
        (&[plain, (JAAS, "m required password sesame;")], JAAS),
        (
            &[plain, ("sasl.login.class", "org.example.Login")],
            "sasl.login.class",
        ),
    ] {
        let error = read(settings, "").unwrap_err();
        assert_eq!(error.key, key);
        assert!(!error.problem.contains("sesame"), "{error}");
    }
}

#[test]
fn cve_2025_27818_no_other_login_module_is_taken() {
    let entry = "com.sun.security.auth.module.LdapLoginModule required username=u password=p;";
    let error = read(&[(MECHANISM, "PLAIN"), (JAAS, entry)], "").unwrap_err();
    assert!(error.problem.contains(jaas::PLAIN_MODULE), "{error}");
}

#[test]
fn the_file_is_the_last_that_the_options_of_java_name() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("jaas.conf");
    std::fs::write(&path, "KafkaClient { m required; };").unwrap();
    let gone = "-Djava.security.auth.login.config=/nowhere/jaas.conf";
    let options = format!(
        "{gone} -Djava.security.auth.login.config={} -Xmx1g",
        path.display()
    );
    assert!(named_in(&options).unwrap().section(SECTION).is_some());
    assert_eq!(named_in("-Xmx1g"), Ok(Sections::default()));
    assert!(named_in(gone).unwrap_err().problem.contains("/nowhere/jaas.conf"));
}

#[test]
fn two_names_for_one_setting_must_agree() {
    let jaas = format!("{} required username=admin password=sesame;", jaas::PLAIN_MODULE);
    let with = |more| read(&[(MECHANISM, "PLAIN"), (JAAS, &jaas), more], "");
    for (more, other) in [
        (("sasl.username", "alice"), JAAS),
        (("sasl.password", "sesame-2"), JAAS),
        (("sasl.mechanisms", "SCRAM-SHA-512"), MECHANISM),
    ] {
        let told = with(more).unwrap_err().to_string();
        assert!(
            told.contains(more.0) && told.contains(other) && !told.contains("sesame"),
            "{told}"
        );
    }
    for more in [("sasl.username", "admin"), ("sasl.mechanisms", "plain")] {
        assert_eq!(first_message(with(more)), "\0admin\0sesame");
    }
}

#[test]
fn the_ca_of_the_token_endpoint_is_read_under_librdkafkas_name() {
    let settings = [
        (MECHANISM, "OAUTHBEARER"),
        ("sasl.oauthbearer.token.endpoint.url", "https://localhost:1/token"),
        ("sasl.oauthbearer.client.id", "id"),
        ("sasl.oauthbearer.client.secret", "sesame"),
    ];
    let with = |ca| read(&[&settings[..], &[("https.ca.location", ca)]].concat(), "");
    let told = with("/no/such/file").unwrap_err().to_string();
    assert!(told.contains("ca.location: cannot read the file"), "{told}");
    assert!(with("probe").is_ok());
}

#[test]
fn a_jaas_file_is_read_however_it_was_saved() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let options = format!("-Djava.security.auth.login.config=\"{}\"", file.path().display());
    let login = |bytes: &[u8]| {
        std::fs::write(&file, bytes).unwrap();
        Login::read_with(
            &|key| (key == MECHANISM).then(|| "SCRAM-SHA-256".to_owned()),
            || named_in(&options),
        )
    };
    let text = "\u{feff}KafkaClient {\n  org.apache.kafka.common.security.scram.ScramLoginModule required\n  \
                username=\"alice\"\n  password=\"example\";\n};\n";
    let utf16: Vec<u8> = text
        .replace('\n', "\r\n")
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    for bytes in [
        text.as_bytes(),
        &utf16,
        format!("Client {{}};\r{text}").as_bytes(),
    ] {
        assert!(first_message(login(bytes)).starts_with("n,,n=alice,r="));
    }
    assert!(
        login(b"\n\xe9")
            .unwrap_err()
            .problem
            .contains("line 2 is not valid UTF-8")
    );
    file.as_file().set_len(2 << 30).unwrap();
    assert!(
        named_in(&options)
            .unwrap_err()
            .problem
            .contains("limit of 16 MiB")
    );
}

#[test]
fn extension_options_of_the_jaas_entry_are_sent() {
    let with = |options: &str| {
        let entry = format!("{} required {options};", jaas::OAUTHBEARER_MODULE);
        let (token, extensions) = (
            ("sasl.oauthbearer.token", "t"),
            ("sasl.oauthbearer.extensions", "cluster=c"),
        );
        read(
            &[(MECHANISM, "OAUTHBEARER"), (JAAS, &entry), token, extensions],
            "",
        )
    };
    assert_eq!(
        first_message(with("extension_cluster=c extension_poolId='p1,p2' scope=s")),
        "n,,\x01auth=Bearer t\x01cluster=c\x01poolId=p1,p2\x01\x01"
    );
    for (name, value) in [
        ("auth", "x"),
        ("a1", "x"),
        ("a", "\\1"),
        ("a", ""),
        ("cluster", "other"),
    ] {
        let error = with(&format!("extension_{name}='{value}'")).unwrap_err();
        assert!(
            error.problem.starts_with(&format!("option extension_{name} ")),
            "{error}"
        );
    }
}
