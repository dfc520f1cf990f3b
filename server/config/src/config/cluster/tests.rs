//! Tests of what a node is in its cluster.

use testkit::settings;

use super::*;
use crate::config::NodeConfig;

fn read(more: &[(&str, &str)]) -> Result<NodeConfig, String> {
    NodeConfig::from_properties(settings(more)).map_err(|errors| errors.to_string())
}

const BROKER: [(&str, &str); 2] = [
    ("process.roles", "broker"),
    ("listeners", "PLAINTEXT://127.0.0.1:0"),
];
const CONTROLLER: [(&str, &str); 2] = [
    ("process.roles", "controller"),
    ("listeners", "CONTROLLER://127.0.0.1:0"),
];

fn with<'a>(role: &[(&'a str, &'a str)], more: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
    role.iter().chain(more).copied().collect()
}

#[test]
fn a_quorum_of_several_is_read_as_it_is_written() {
    let node = read(&[("controller.quorum.voters", "1@a:9093, 2@[::1]:9094,3@c:0")]).unwrap();
    let voters = node.quorum.voters.iter();
    let voters: Vec<_> = voters
        .map(|voter| format!("{}@{}", voter.id, voter.address))
        .collect();
    assert_eq!(voters, ["1@a:9093", "2@[::1]:9094", "3@c:0"]);
    assert_eq!(node.roles, Roles::Both);
}

#[test]
fn a_node_of_one_role_needs_the_other_somewhere() {
    let others = ("controller.quorum.voters", "2@a:1,3@b:1");
    let broker = read(&with(&BROKER, &[others])).unwrap();
    assert_eq!(broker.roles, Roles::Broker);
    assert_eq!(broker.inter_broker_listener, "PLAINTEXT");
    assert_eq!(broker.controller_listeners, ["CONTROLLER"]);
    assert!(broker.advertised_controllers.is_empty());
    let asks = read(&with(&BROKER, &[("controller.quorum.bootstrap.servers", "a:1")])).unwrap();
    assert_eq!(asks.quorum.bootstrap_servers[0].to_string(), "a:1");

    let controller = read(&with(&CONTROLLER, &[("controller.quorum.voters", "1@a:1,2@b:1")])).unwrap();
    assert_eq!(controller.roles, Roles::Controller);
    assert!(controller.advertised.is_empty());
    assert_eq!(
        controller.advertised_controllers[0].to_string(),
        "CONTROLLER://127.0.0.1:0"
    );
}

#[test]
fn what_the_roles_do_not_allow_is_refused() {
    let voters = "controller.quorum.voters";
    for (settings, words) in [
        (
            with(&BROKER, &[]),
            "a broker needs the addresses of the controllers",
        ),
        (with(&BROKER, &[(voters, "1@a:1")]), "node 1 is only a broker"),
        (
            with(&CONTROLLER, &[(voters, "2@a:1")]),
            "must be listed, as 1@host:port",
        ),
        (vec![(voters, "1@a:1,1@b:1")], "node 1 is listed twice"),
        (vec![(voters, "1@a")], "id@host:port"),
        (vec![(voters, "-1@a:1")], "id@host:port"),
        (
            vec![("controller.quorum.bootstrap.servers", "a")],
            "each entry must be host:port",
        ),
    ] {
        let error = read(&settings).unwrap_err();
        assert!(error.contains(words), "{settings:?}: {error}");
    }
}

#[test]
fn followers_wait_no_longer_than_their_leaders_bear() {
    for (key, words) in [
        ("replica.socket.timeout.ms", "fetch requests would time out"),
        ("replica.lag.time.max.ms", "removed from the ISR"),
    ] {
        let error = read(&[("replica.fetch.wait.max.ms", "1001"), (key, "1000")]).unwrap_err();
        assert!(error.contains(&format!("must not exceed {key}=1000")), "{error}");
        assert!(error.contains(words), "{error}");
        assert!(read(&[("replica.fetch.wait.max.ms", "1000"), (key, "1000")]).is_ok());
    }
}

#[test]
fn kafkas_own_selectors_are_known_by_their_classes() {
    let selector =
        |class: &str| read(&[("replica.selector.class", class)]).map(|node| node.replication.selector);
    let package = "org.apache.kafka.common.replica";
    assert_eq!(selector(""), Ok(ReplicaSelector::Leader));
    assert_eq!(
        selector(&format!("{package}.LeaderSelector")),
        Ok(ReplicaSelector::Leader)
    );
    let rack_aware = format!("{package}.RackAwareReplicaSelector");
    assert_eq!(selector(&rack_aware), Ok(ReplicaSelector::RackAware));
    assert!(selector("org.example.Nearest").unwrap_err().contains(&rack_aware));
}
