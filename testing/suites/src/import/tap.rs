//! Stands between the import and ZooKeeper, notes what kinds of requests pass, and cuts the first long connection.

use std::collections::BTreeSet;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Result, ensure};

/// The end of a session, exists, data, children, sync, ping, children again, auth, watches (twice) and SASL.
const HARMLESS: [i32; 11] = [-11, 3, 4, 8, 9, 11, 12, 100, 101, 105, 102];
/// The request of all at which a connection is cut.
const CUT_AT: usize = 40;

#[derive(Default)]
struct Seen {
    kinds: BTreeSet<i32>,
    requests: usize,
}

/// Addresses that lead to the servers of ZooKeeper, for as long as this process lives.
pub(super) struct Tap {
    pub(super) connect: String,
    seen: Arc<Mutex<Seen>>,
}

impl Tap {
    pub(super) fn before(servers: &str) -> Result<Tap> {
        let (seen, mut addresses) = (Arc::new(Mutex::default()), Vec::new());
        for server in servers.split(',') {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
            addresses.push(listener.local_addr()?.to_string());
            let (server, seen) = (server.to_owned(), Arc::clone(&seen));
            std::thread::spawn(move || {
                for client in listener.incoming().flatten() {
                    let (server, seen) = (server.clone(), Arc::clone(&seen));
                    std::thread::spawn(move || pass(client, &server, &seen));
                }
            });
        }
        Ok(Tap {
            connect: addresses.join(","),
            seen,
        })
    }

    /// How many requests have passed; an error if one of them could change a znode.
    pub(super) fn only_reads(&self) -> Result<usize> {
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        ensure!(seen.requests > CUT_AT, "ZooKeeper was hardly asked");
        let others: Vec<_> = seen.kinds.iter().filter(|it| !HARMLESS.contains(it)).collect();
        ensure!(others.is_empty(), "ZooKeeper was sent requests {others:?}");
        Ok(seen.requests)
    }
}

fn pass(mut client: TcpStream, server: &str, seen: &Mutex<Seen>) -> io::Result<()> {
    let mut server = TcpStream::connect(server)?;
    server.set_nodelay(true)?;
    client.set_nodelay(true)?;
    let (mut answers, mut back) = (server.try_clone()?, client.try_clone()?);
    std::thread::spawn(move || {
        let _ended = io::copy(&mut answers, &mut back);
        back.shutdown(Shutdown::Both)
    });
    let _ended = pass_requests(&mut client, &mut server, seen);
    server.shutdown(Shutdown::Both)
}

fn pass_requests(client: &mut TcpStream, server: &mut TcpStream, seen: &Mutex<Seen>) -> io::Result<()> {
    // The first frame asks for a session, and has no kind.
    let mut has_session = false;
    loop {
        let mut length = [0; 4];
        client.read_exact(&mut length)?;
        let mut frame = length.to_vec();
        let mut body = (&*client).take(u32::from_be_bytes(length).into());
        body.read_to_end(&mut frame)?;
        if let Some(kind) = frame
            .get(8..)
            .and_then(<[u8]>::first_chunk)
            .filter(|_| has_session)
        {
            let mut seen = seen.lock().unwrap_or_else(PoisonError::into_inner);
            seen.kinds.insert(i32::from_be_bytes(*kind));
            seen.requests += 1;
            if seen.requests == CUT_AT {
                return Ok(());
            }
        }
        has_session = true;
        server.write_all(&frame)?;
    }
}
