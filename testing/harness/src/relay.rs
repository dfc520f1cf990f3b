//! A way to some servers that can be cut, and nothing else with it.
//!
//! A cut is silent, as that of a cable, and what was sent into it arrives when it ends: the worst for who has moved on.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result};

/// A port for each server. They are closed with this.
pub struct Relay {
    addresses: Vec<SocketAddr>,
    state: Arc<State>,
}

#[derive(Default)]
struct State {
    is_cut: AtomicBool,
    is_over: AtomicBool,
}

impl State {
    fn wait_while_cut(&self) {
        while self.is_cut.load(Ordering::SeqCst) {
            thread::sleep(Duration::from_millis(20));
        }
    }
}

impl Relay {
    /// Listens on free ports of `host`.
    pub fn start(host: &str, servers: &[String]) -> Result<Relay> {
        let mut relay = Relay {
            addresses: Vec::new(),
            state: Arc::default(),
        };
        for server in servers {
            let listener =
                TcpListener::bind((host, 0)).with_context(|| format!("cannot listen on {host}"))?;
            relay.addresses.push(listener.local_addr()?);
            let (server, state) = (server.clone(), Arc::clone(&relay.state));
            thread::spawn(move || {
                let clients = listener.incoming().flatten();
                for client in clients.take_while(|_| !state.is_over.load(Ordering::SeqCst)) {
                    let (server, state) = (server.clone(), Arc::clone(&state));
                    thread::spawn(move || join(&client, &server, &state));
                }
            });
        }
        Ok(relay)
    }

    /// Where it listens, with commas between.
    pub fn addresses(&self) -> String {
        let each: Vec<_> = self.addresses.iter().map(SocketAddr::to_string).collect();
        each.join(",")
    }

    /// Nothing passes from now on, either way.
    pub fn cut(&self) {
        self.state.is_cut.store(true, Ordering::SeqCst);
    }

    /// Ends a cut.
    pub fn heal(&self) {
        self.state.is_cut.store(false, Ordering::SeqCst);
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.state.is_over.store(true, Ordering::SeqCst);
        self.heal();
        for address in &self.addresses {
            // Only to wake who listens.
            let _ = TcpStream::connect_timeout(address, Duration::from_secs(1));
        }
    }
}

fn join(client: &TcpStream, server: &str, state: &State) -> io::Result<()> {
    state.wait_while_cut();
    let server = TcpStream::connect(server)?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    thread::scope(|scope| {
        scope.spawn(|| pass(client, &server, state));
        pass(&server, client, state);
    });
    Ok(())
}

fn pass(mut from: &TcpStream, mut to: &TcpStream, state: &State) {
    let mut buffer = vec![0; 65_536];
    loop {
        let read = from.read(&mut buffer).unwrap_or(0);
        state.wait_while_cut();
        if read == 0 || to.write_all(&buffer[..read]).is_err() {
            // The other side may be gone already.
            let _ = to.shutdown(Shutdown::Both);
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_sent_into_a_cut_arrives_when_it_ends() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let relay = Relay::start("127.0.0.1", &[server.local_addr().unwrap().to_string()]).unwrap();
        let mut client = TcpStream::connect(relay.addresses()).unwrap();
        let (mut served, _) = server.accept().unwrap();
        relay.cut();
        client.write_all(b"late").unwrap();
        served.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
        let mut heard = [0; 4];
        assert!(served.read_exact(&mut heard).is_err());
        relay.heal();
        served.set_read_timeout(None).unwrap();
        served.read_exact(&mut heard).unwrap();
        assert_eq!(&heard, b"late");
    }
}
