//! Servers and proxies on loopback that record what they receive.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::LazyLock;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use rustls::{ServerConnection, StreamOwned};
use transport::tls::{Acceptor, SelfMade, self_made};

/// The TLS settings of both sides.
pub(crate) fn tls_setting(key: &str) -> Option<String> {
    static MADE: LazyLock<SelfMade> = LazyLock::new(|| self_made(&["127.0.0.1".to_owned()]).unwrap());
    match key {
        "ssl.ca.pem" => Some(MADE.authority_pem.clone()),
        "ssl.certificate.pem" => Some(MADE.certificate_pem.clone()),
        "ssl.key.pem" => Some(MADE.key_pem.clone()),
        "ssl.client.auth" => Some("requested".to_owned()),
        _ => None,
    }
}

pub(crate) struct Mock {
    pub(crate) url: String,
    pub(crate) address: SocketAddr,
    requests: Receiver<String>,
}

impl Mock {
    fn start(
        scheme: &str,
        mut serve: impl FnMut(TcpStream, &Sender<String>) -> io::Result<()> + Send + 'static,
    ) -> Mock {
        let (listener, (log, requests)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
        let address = listener.local_addr().unwrap();
        // Some clients are meant to give up.
        thread::spawn(move || listener.incoming().flatten().for_each(|it| drop(serve(it, &log))));
        Mock {
            url: format!("{scheme}://{address}"),
            address,
            requests,
        }
    }

    /// Sends the responses in turn, and starts over after the last.
    pub(crate) fn server(scheme: &str, responses: Vec<String>) -> Mock {
        let tls = (scheme == "https").then(|| Acceptor::read(&tls_setting).unwrap().server_config());
        let mut responses = responses.into_iter().cycle();
        Mock::start(scheme, move |mut socket, log| {
            let response = responses.next().unwrap();
            let Some(tls) = tls.clone() else {
                log.send(read_head(&socket)?).unwrap();
                return socket.write_all(response.as_bytes());
            };
            let mut stream = StreamOwned::new(ServerConnection::new(tls).unwrap(), socket);
            let head = read_head(&mut stream)?;
            let note = stream
                .conn
                .peer_certificates()
                .map_or("", |_| "client certificate");
            log.send(head + note).unwrap();
            stream.write_all(response.as_bytes())
        })
    }

    /// An HTTP proxy that connects every tunnel to `server`.
    pub(crate) fn tunnel(server: SocketAddr) -> Mock {
        Mock::start("http", move |mut socket, log| {
            log.send(read_head(&socket)?).unwrap();
            socket.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n")?;
            relay(&socket, &TcpStream::connect(server)?)
        })
    }

    /// A SOCKS5 proxy that does the same, and records the requested port.
    pub(crate) fn socks(server: SocketAddr) -> Mock {
        Mock::start("socks5", move |mut socket, log| {
            socket.read_exact(&mut [0; 3])?;
            socket.write_all(&[5, 0])?;
            let mut request = [0; 10];
            socket.read_exact(&mut request)?;
            log.send(u16::from_be_bytes([request[8], request[9]]).to_string())
                .unwrap();
            socket.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0])?;
            relay(&socket, &TcpStream::connect(server)?)
        })
    }

    /// The request heads since the last call.
    pub(crate) fn requests(&self) -> Vec<String> {
        self.requests.try_iter().collect()
    }
}

fn read_head(stream: impl Read) -> io::Result<String> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut head)? > 2 {}
    Ok(head)
}

fn relay(client: &TcpStream, server: &TcpStream) -> io::Result<()> {
    let copy = |mut from: &TcpStream, mut to: &TcpStream| {
        io::copy(&mut from, &mut to)?;
        to.shutdown(Shutdown::Write)
    };
    thread::scope(|scope| {
        scope.spawn(|| copy(client, server));
        copy(server, client)
    })
}
