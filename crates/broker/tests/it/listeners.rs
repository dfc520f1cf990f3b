//! Listeners that come and go while a node runs, and what each has for itself.

use std::net::{SocketAddr, TcpListener, TcpStream};

use testkit::Poll;

use crate::configs::{BROKER, alter};
use crate::support::{Client, Node, api_versions_request};

const MAP: (&str, &str) = (
    "listener.security.protocol.map",
    "PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT",
);

fn listeners(outside: &str) -> String {
    format!("PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0,OUTSIDE://{outside}")
}

fn served(address: SocketAddr) -> Client {
    Poll::new(20, 10).until("nobody listens", || TcpStream::connect(address).is_ok());
    let mut client = Client::connect(address);
    assert_eq!(client.api_versions().error_code, 0);
    client
}

#[test]
fn a_listener_is_added_outlasts_a_restart_and_is_removed_with_its_connections() {
    // While the port is held at one address of the loopback, nobody gets it for all addresses.
    let held = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = SocketAddr::from(([127, 0, 0, 77], held.local_addr().unwrap().port()));
    let mut node = Node::start(&[]);
    let listeners = listeners(&address.to_string());
    alter(
        &mut node.connect(),
        BROKER,
        "1",
        &[("listeners", Some(&listeners)), (MAP.0, Some(MAP.1))],
    );
    served(address);
    node.restart();
    let (mut outside, mut inside) = (served(address), node.connect());
    alter(&mut inside, BROKER, "1", &[("listeners", None)]);
    outside.assert_closed();
    assert_eq!(inside.api_versions().error_code, 0);
}

#[test]
fn a_full_listener_or_broker_keeps_no_other_broker_out() {
    for limit in ["listener.name.outside.max.connections", "max.connections"] {
        let node = Node::start(&[("listeners", &listeners("127.0.0.1:0")), MAP]);
        let (mut first, mut admin) = (Client::connect(node.address_of("OUTSIDE")), node.connect());
        first.api_versions();
        alter(&mut admin, BROKER, "1", &[(limit, Some("1"))]);
        let mut second = Client::connect(node.address_of("OUTSIDE"));
        let asked = second.send(4, &api_versions_request());
        second.assert_silent();
        node.assert_alive();
        drop((first, admin));
        assert_eq!(second.next_answered(), Some(asked), "{limit}");
    }
}

#[test]
fn limits_that_keep_everybody_out_are_taken_back_at_the_controller() {
    for (limit, value) in [
        ("max.connections", "0"),
        ("max.connections.per.ip.overrides", "127.0.0.1:0"),
    ] {
        let mut node = Node::start(&[]);
        alter(&mut node.connect(), BROKER, "", &[(limit, Some(value))]);
        node.restart_loading();
        let mut controller = Client::connect(node.address_of("CONTROLLER"));
        alter(&mut controller, BROKER, "", &[(limit, None)]);
        node.restart();
        node.assert_alive();
    }
}

#[test]
fn a_listener_gets_threads_of_its_own_and_loses_them() {
    const THREADS: &str = "listener.name.plaintext.num.network.threads";
    let node = Node::start(&[]);
    let mut on_shared = node.connect();
    alter(&mut on_shared, BROKER, "1", &[(THREADS, Some("2"))]);
    let mut on_own = served(node.address());
    alter(&mut on_shared, BROKER, "1", &[(THREADS, None)]);
    on_own.assert_closed();
    node.assert_alive();
}
