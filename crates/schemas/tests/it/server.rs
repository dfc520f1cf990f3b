//! A server of HTTP on the loopback that says what a test wants, and remembers what it was asked.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::Arc;

use gracchus_schemas::{Registry, RegistryConfig};
use parking_lot::Mutex;
use serde_json::Value;
use transport::tls::rustls::{ServerConfig, ServerConnection, StreamOwned};

#[derive(Clone, Debug)]
pub(crate) struct Asked {
    /// Method and path.
    pub(crate) line: String,
    pub(crate) head: String,
    pub(crate) body: Value,
}

pub(crate) struct Server {
    pub(crate) address: String,
    asked: Arc<Mutex<Vec<Asked>>>,
}

pub(crate) fn reply(status: u16, body: &Value) -> String {
    let body = body.to_string();
    format!(
        "HTTP/1.1 {status} So\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
}

impl Server {
    pub(crate) fn start(answer: impl Fn(&Asked) -> String + Send + 'static) -> Server {
        Server::start_with(None, answer)
    }

    pub(crate) fn start_with(
        tls: Option<Arc<ServerConfig>>,
        answer: impl Fn(&Asked) -> String + Send + 'static,
    ) -> Server {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = Server {
            address: listener.local_addr().unwrap().to_string(),
            asked: Arc::default(),
        };
        let all = server.asked.clone();
        let answer = move |asked: Asked| {
            all.lock().push(asked.clone());
            answer(&asked)
        };
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let _ = match tls.clone() {
                    Some(tls) => serve(
                        StreamOwned::new(ServerConnection::new(tls).unwrap(), socket),
                        &answer,
                    ),
                    None => serve(socket, &answer),
                };
            }
        });
        server
    }

    pub(crate) fn config(&self) -> RegistryConfig {
        RegistryConfig::default()
            .url(format!("http://{}", self.address))
            .max_retries(0_u32)
    }

    pub(crate) fn registry(&self) -> Registry {
        Registry::new(self.config()).unwrap()
    }

    pub(crate) fn asked(&self) -> Vec<Asked> {
        self.asked.lock().clone()
    }
}

fn serve(stream: impl Read + Write, answer: impl Fn(Asked) -> String) -> io::Result<()> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut head)? > 2 {}
    let length = head
        .lines()
        .find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.map_or(0, |it| it.parse().unwrap())];
    stream.read_exact(&mut body)?;
    let line = head
        .split_once(" HTTP/")
        .ok_or(io::ErrorKind::InvalidData)?
        .0
        .to_owned();
    let said = answer(Asked {
        line,
        head,
        body: serde_json::from_slice(&body).unwrap_or_default(),
    });
    stream.get_mut().write_all(said.as_bytes())?;
    stream.get_mut().flush()
}
