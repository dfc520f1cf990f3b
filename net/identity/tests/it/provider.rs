//! A provider on loopback that answers what the test tells it to, and keeps what it was asked.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread::JoinHandle;

use parking_lot::Mutex;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore, ServerConfig, ServerConnection, StreamOwned};

/// Signs tokens, and is the key of the certificate, which is for `localhost` and lasts a century.
pub(crate) const RSA_KEY: &[u8] = include_bytes!("keys/rsa.der");
const CERTIFICATE: &[u8] = include_bytes!("keys/localhost.der");

#[expect(
    deprecated,
    reason = "for want of post-quantum key exchange, which would take a library in C"
)]
fn cryptography() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

pub(crate) fn trust() -> Result<Arc<ClientConfig>, String> {
    let mut roots = RootCertStore::empty();
    roots.add(CERTIFICATE.into()).map_err(|error| error.to_string())?;
    Ok(Arc::new(
        ClientConfig::builder_with_provider(cryptography())
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .with_root_certificates(roots)
            .with_no_client_auth(),
    ))
}

#[derive(Default)]
struct Desk {
    answer: String,
    asked: Vec<String>,
    is_closed: bool,
}

pub(crate) struct Provider {
    pub(crate) url: String,
    port: u16,
    desk: Arc<Mutex<Desk>>,
    thread: Option<JoinHandle<()>>,
}

impl Provider {
    pub(crate) fn start(scheme: &str, body: &str) -> Provider {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let port = listener.local_addr().expect("it is bound").port();
        let tls = (scheme == "https").then(|| {
            let key = PrivateKeyDer::Pkcs8(RSA_KEY.into());
            let config = ServerConfig::builder_with_provider(cryptography());
            let config = config
                .with_safe_default_protocol_versions()
                .expect("ring has them")
                .with_no_client_auth();
            Arc::new(
                config
                    .with_single_cert(vec![CertificateDer::from(CERTIFICATE)], key)
                    .expect("they fit"),
            )
        });
        let desk = Arc::new(Mutex::new(Desk::default()));
        let shared = Arc::clone(&desk);
        let thread = std::thread::spawn(move || {
            for stream in listener
                .incoming()
                .flatten()
                .take_while(|_| !shared.lock().is_closed)
            {
                // Some clients are meant to give up.
                let _ = match &tls {
                    None => serve(stream, &shared),
                    Some(config) => {
                        let tls =
                            ServerConnection::new(Arc::clone(config)).expect("the configuration is sound");
                        serve(StreamOwned::new(tls, stream), &shared)
                    }
                };
            }
        });
        let provider = Provider {
            url: format!("{scheme}://localhost:{port}/path?query"),
            port,
            desk,
            thread: Some(thread),
        };
        provider.answer("200 OK", body);
        provider
    }

    pub(crate) fn answer(&self, status: &str, body: &str) {
        self.desk.lock().answer = format!(
            "HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
    }

    pub(crate) fn asked(&self) -> Vec<String> {
        self.desk.lock().asked.clone()
    }
}

impl Drop for Provider {
    fn drop(&mut self) {
        self.desk.lock().is_closed = true;
        let _wakes = TcpStream::connect(("127.0.0.1", self.port));
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

fn serve(stream: impl Read + Write, desk: &Mutex<Desk>) -> io::Result<()> {
    let (mut stream, mut request) = (BufReader::new(stream), String::new());
    while !request.ends_with("\r\n\r\n") && stream.read_line(&mut request)? > 0 {}
    let length = request
        .lines()
        .find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
    stream
        .by_ref()
        .take(length.unwrap_or(0))
        .read_to_string(&mut request)?;
    let answer = {
        let mut desk = desk.lock();
        desk.asked.push(request);
        desk.answer.clone()
    };
    stream.get_mut().write_all(answer.as_bytes())?;
    stream.get_mut().flush()
}
