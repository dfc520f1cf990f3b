//! What whoever restarts nodes in turn waits for.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use testkit::wait_until;

use super::scrubbing::fill;
use super::support::{Node, free_address};

#[test]
fn a_broker_that_starts_is_ready_once_its_copies_are_in_sync() {
    let unreachable = [("advertised.listeners", "PLAINTEXT://127.0.0.1:1")];
    for (of_leader, expected) in [
        (&unreachable[..], "\ncatching up: 1 partition is not in sync\n"),
        (&[], "\nready\n"),
    ] {
        let http = free_address();
        let leader = Node::start(of_leader);
        let mut follower = leader.another_broker("2", &[("http.listener", &http.to_string())]);
        follower.stop();
        fill(&leader, &[1, 2]);
        follower.restart();
        wait_until(|| {
            let (mut socket, mut answer) = (TcpStream::connect(http).unwrap(), String::new());
            socket.write_all(b"GET /readyz HTTP/1.0\r\n\r\n").unwrap();
            socket.read_to_string(&mut answer).unwrap();
            answer.ends_with(expected)
        });
    }
}
