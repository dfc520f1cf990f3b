//! A proxy for MinIO that acknowledges the pieces of segments and discards them. MinIO needs several times the CPU that a broker
//! spends on an upload, so this shows what uploads cost when the store is on another machine.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::thread;

const READ_BYTES: usize = 256 << 10;
const STORED: &[u8] = b"HTTP/1.1 200 OK\r\nETag: \"discarded\"\r\nContent-Length: 0\r\n\r\n";

/// Serves on loopback until the process ends.
pub(super) fn start(store: SocketAddr) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    thread::spawn(move || {
        for broker in listener.incoming().flatten() {
            thread::spawn(move || serve(&broker, &TcpStream::connect(store)?));
        }
    });
    Ok(address)
}

/// An error closes both connections, and the broker retries.
fn serve(broker: &TcpStream, store: &TcpStream) -> io::Result<()> {
    [broker, store].iter().try_for_each(|it| it.set_nodelay(true))?;
    thread::scope(|scope| {
        scope.spawn(|| io::copy(&mut { store }, &mut { broker }).and(broker.shutdown(Shutdown::Both)));
        forward_requests(broker, store).and(store.shutdown(Shutdown::Both))
    })
}

fn forward_requests(mut broker: &TcpStream, mut store: &TcpStream) -> io::Result<()> {
    let mut requests = BufReader::with_capacity(READ_BYTES, broker);
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if requests.read_line(&mut head)? == 0 {
                return Ok(());
            }
        }
        let length = head
            .lines()
            .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let mut body = requests.by_ref().take(length.unwrap_or(0));
        if piece_number(&head).is_some() {
            io::copy(&mut body, &mut io::sink())?;
            broker.write_all(STORED)?;
        } else {
            store.write_all(head.as_bytes())?;
            io::copy(&mut body, &mut store)?;
        }
    }
}

/// `None` unless the request uploads a piece.
fn piece_number(head: &str) -> Option<u32> {
    let (path, _) = head.strip_prefix("PUT ")?.split_once(' ')?;
    path.rsplit_once('.')?.1.parse().ok()
}
