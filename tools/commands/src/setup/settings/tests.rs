//! The settings of a first node and of those that join.

use std::collections::{BTreeMap, BTreeSet};

use broker::config::Origin;
use client::{ConfigEntry, ConfigSource};

use super::*;

/// Node 1 serves, and node 4 is away.
fn cluster(protocols: &str) -> Joined {
    let entry = |(name, value): (&str, &str)| {
        let entry = ConfigEntry {
            name: name.to_owned(),
            value: Some(value.to_owned()),
            source: ConfigSource::File,
            is_sensitive: false,
            is_read_only: true,
            synonyms: Vec::new(),
            documentation: None,
        };
        (name.to_owned(), entry)
    };
    let settings = [
        ("listeners", "OUT://:1,QUORUM://:2,IN://:3"),
        (CONTROLLER_NAMES, "QUORUM"),
        ("inter.broker.listener.name", "IN"),
        (PROTOCOLS, protocols),
        ("offsets.topic.replication.factor", "2"),
    ];
    Joined {
        known_ids: BTreeSet::from([1, 4]),
        serving_ids: BTreeSet::from([1]),
        controllers: vec!["a:2".to_owned()],
        own_host: "fd00::5".to_owned(),
        settings: BTreeMap::from(settings.map(entry)),
        ..Joined::default()
    }
}

fn joining() -> SetupArgs {
    SetupArgs {
        join: Some("a:1".to_owned()),
        voter: true,
        ..SetupArgs::default()
    }
}

/// What is given afterwards, which must describe a node.
fn filled(args: &SetupArgs, mut given: Given, own_id: Option<i32>, joined: Option<&Joined>) -> Given {
    for (key, value) in changes(args, &given, Path::new("/d"), own_id, joined).unwrap() {
        given.set(&key, value.unwrap(), Origin::Chosen);
    }
    assert!(given.review().config.is_ok(), "{:?}", given.properties());
    given
}

#[test]
fn a_node_that_joins_is_like_the_others_and_has_nothing_to_change_at_its_next_start() {
    let joined = cluster("OUT:PLAINTEXT,IN:PLAINTEXT,SSL:SSL");
    let given = filled(&joining(), Given::default(), None, Some(&joined));
    for (key, value) in [
        ("node.id", "5"),
        ("listeners", "OUT://:9092,IN://:9292,QUORUM://:9192"),
        (
            "advertised.listeners",
            "OUT://[fd00::5]:9092,IN://[fd00::5]:9292,QUORUM://[fd00::5]:9192",
        ),
        (BOOTSTRAP_SERVERS, "a:2"),
        ("controller.quorum.auto.join.enable", "true"),
        ("offsets.topic.replication.factor", "2"),
    ] {
        assert_eq!(given.get(key), Some(value));
    }
    assert!(
        changes(&joining(), &given, Path::new("/d"), Some(5), None)
            .unwrap()
            .is_empty()
    );
}

#[test]
fn a_first_node_is_opened_to_other_machines_by_its_host() {
    let first = filled(&SetupArgs::default(), Given::default(), Some(7), None);
    assert_eq!(first.get("node.id"), Some("7"));
    assert_eq!(
        first.get("listeners"),
        Some("PLAINTEXT://localhost:9092,CONTROLLER://localhost:9192")
    );
    let named = SetupArgs {
        host: Some("a".to_owned()),
        ..SetupArgs::default()
    };
    let opened = filled(&named, first, Some(7), None);
    assert_eq!(
        opened.get("listeners"),
        Some("PLAINTEXT://:9092,CONTROLLER://:9192")
    );
    assert_eq!(
        opened.get("advertised.listeners"),
        Some("PLAINTEXT://a:9092,CONTROLLER://a:9192")
    );
    assert!(
        changes(&named, &opened, Path::new("/d"), Some(7), None)
            .unwrap()
            .is_empty()
    );
}

#[test]
fn a_node_that_could_not_belong_to_the_cluster_is_not_made() {
    let refused = |args: &SetupArgs, own_id, joined: Option<&Joined>| {
        let outcome = changes(args, &Given::default(), Path::new("/d"), own_id, joined);
        outcome.unwrap_err().to_string()
    };
    assert!(refused(&joining(), Some(1), None).contains("already has its own cluster"));
    assert!(refused(&joining(), None, Some(&cluster("IN:SSL"))).contains("--secrets"));
    let twin = SetupArgs {
        node_id: Some(1),
        ..joining()
    };
    assert!(refused(&twin, None, Some(&cluster(""))).contains("broker 1 is already active"));
}

#[test]
fn a_voter_does_not_take_over_the_fixed_voters_that_it_is_not_among() {
    let fixed = Joined {
        fixed_voters: Some("1@a:2".to_owned()),
        ..cluster("")
    };
    let given = filled(&joining(), Given::default(), None, Some(&fixed));
    assert_eq!(given.get(VOTERS), None);
    assert_eq!(given.get(BOOTSTRAP_SERVERS), Some("a:2"));
}
