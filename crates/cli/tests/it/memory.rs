//! What a broker has of the system's memory, in a process of its own.

use std::io::Write as _;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use crate::gracchus::Dev;

const CONNECTIONS: usize = 150;
/// What each sends of a request that never ends.
const SENT: usize = 1_900_000;

// An allocator keeps what is freed, and an idle broker frees nothing that would remind it.
#[test]
fn an_idle_broker_gives_back_what_a_burst_took() {
    let dev = Dev::start();
    let mut part = 2_000_000_u32.to_be_bytes().to_vec();
    part.extend([0, 0, 0, 9]); // A Produce request.
    part.resize(SENT, 0);
    let send = |_| {
        let mut socket = TcpStream::connect(&dev.server).unwrap();
        socket.write_all(&part).unwrap();
        socket
    };
    let burst = CONNECTIONS * SENT / 1_000_000;
    let idle = dev.resident_megabytes();
    // Without being asked it keeps about four fifths, each time. On a busy machine once may take too long.
    let gave_back = (0..3).any(|_| {
        let sockets: Vec<TcpStream> = (0..CONNECTIONS).map(send).collect();
        assert!(comes_to(|| dev.resident_megabytes() > burst), "there is no burst");
        drop(sockets);
        comes_to(|| dev.resident_megabytes() < idle + burst / 2)
    });
    assert!(gave_back, "{} MB are kept", dev.resident_megabytes());
}

fn comes_to(is_so: impl Fn() -> bool) -> bool {
    let began = Instant::now();
    while !is_so() {
        if began.elapsed() > Duration::from_secs(60) {
            return false;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    true
}
