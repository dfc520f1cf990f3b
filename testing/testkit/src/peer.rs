//! A node that answers what a test tells it to: the other side of the connections that our own code opens.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use bytes::Bytes;
use wire::header::{RequestHeader, ResponseHeader};
use wire::messages::api_versions::{ApiVersion, ApiVersionsRequest, ApiVersionsResponse};
use wire::{ApiKey, Message, Reader, Request, Writer};

use crate::framed;

/// What a [`Peer`] does about a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// Sends these bytes.
    Bytes(Vec<u8>),
    /// Says nothing, and reads on.
    Silence,
    /// Closes the connection.
    Close,
}

/// A request that came to a [`Peer`].
#[derive(Clone, Debug)]
pub struct Asked {
    /// Its API.
    pub api: ApiKey,
    /// Its header.
    pub header: RequestHeader,
    /// The connection it came on, counted from 0.
    pub connection: usize,
    body: Bytes,
}

impl Asked {
    fn read(frame: Bytes, connection: usize) -> Asked {
        let mut reader = Reader::new(frame.clone());
        let (api, header) = RequestHeader::read_any(&mut reader).unwrap();
        let body = frame.slice(frame.len() - reader.remaining()..);
        Asked {
            api,
            header,
            connection,
            body,
        }
    }

    /// The message.
    #[track_caller]
    pub fn request<R: Request>(&self) -> R {
        R::decode_all(self.body.clone(), self.header.request_api_version).unwrap()
    }

    /// A response, in the version of the request.
    #[track_caller]
    pub fn answer<R: Request>(&self, response: &R::Response) -> Answer {
        self.answer_at::<R>(self.header.request_api_version, response)
    }

    /// A response in a version of its own, as ApiVersions has it for requests of an unknown version.
    #[track_caller]
    pub fn answer_at<R: Request>(&self, version: i16, response: &R::Response) -> Answer {
        let mut writer = Writer::new();
        let header = ResponseHeader {
            correlation_id: self.header.correlation_id,
        };
        let header_version = ResponseHeader::version(R::API_KEY, version);
        header.encode(&mut writer, header_version).unwrap();
        response.encode(&mut writer, version).unwrap();
        Answer::Bytes(framed(&writer.into_bytes().unwrap()))
    }

    /// The answer to ApiVersions: every API at every version, but those that `highest` holds back.
    #[track_caller]
    pub fn answer_versions(&self, highest: &[(ApiKey, i16)]) -> Answer {
        let api_keys = ApiKey::ALL.iter().map(|api| {
            let (min_version, max_version) = api.versions();
            let held_back = highest.iter().find(|(held_back, _)| held_back == api);
            ApiVersion {
                api_key: api.key(),
                min_version,
                max_version: held_back.map_or(max_version, |(_, highest)| *highest),
            }
        });
        self.answer::<ApiVersionsRequest>(&ApiVersionsResponse {
            api_keys: api_keys.collect(),
            ..ApiVersionsResponse::default()
        })
    }
}

/// A node on loopback. Dropped, it closes everything, and panics if its answers did.
#[derive(Debug)]
pub struct Peer {
    /// Where it listens.
    pub address: SocketAddr,
    shared: Arc<Shared>,
    acceptor: Option<JoinHandle<Vec<JoinHandle<()>>>>,
}

#[derive(Debug, Default)]
struct Shared {
    is_closing: AtomicBool,
    sockets: Mutex<Vec<TcpStream>>,
}

impl Peer {
    /// Listens on a port that the system chooses. `answer` is called on a thread of each connection.
    pub fn start(answer: impl Fn(&Asked) -> Answer + Send + Sync + 'static) -> Peer {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let (shared, answer) = (Arc::<Shared>::default(), Arc::new(answer));
        let accepting = shared.clone();
        let acceptor = std::thread::spawn(move || {
            let mut connections = Vec::new();
            loop {
                let (socket, _) = listener.accept().unwrap();
                if accepting.is_closing.load(Ordering::Acquire) {
                    return connections;
                }
                accepting
                    .sockets
                    .lock()
                    .unwrap()
                    .push(socket.try_clone().unwrap());
                let (answer, number) = (answer.clone(), connections.len());
                connections.push(std::thread::spawn(move || serve(socket, number, &*answer)));
            }
        });
        Peer {
            address,
            shared,
            acceptor: Some(acceptor),
        }
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        self.shared.is_closing.store(true, Ordering::Release);
        // Wakes the acceptor.
        let _ = TcpStream::connect(self.address);
        let acceptor = self.acceptor.take().map(JoinHandle::join);
        for socket in self.shared.sockets.lock().unwrap().drain(..) {
            let _ = socket.shutdown(Shutdown::Both);
        }
        let connections = acceptor.and_then(Result::ok).unwrap_or_default();
        let panicked = connections
            .into_iter()
            .map(|connection| connection.join().is_err())
            .filter(|is_err| *is_err)
            .count();
        assert!(
            panicked == 0 || std::thread::panicking(),
            "the answers of a peer panicked"
        );
    }
}

fn serve(mut socket: TcpStream, connection: usize, answer: &dyn Fn(&Asked) -> Answer) {
    while let Some(frame) = read_frame(&mut socket) {
        match answer(&Asked::read(frame, connection)) {
            Answer::Bytes(bytes) if socket.write_all(&bytes).is_err() => return,
            Answer::Bytes(_) | Answer::Silence => {}
            Answer::Close => {
                let _ = socket.shutdown(Shutdown::Both);
                return;
            }
        }
    }
}

/// The next frame without its length; `None` at the end of the connection.
fn read_frame(socket: &mut TcpStream) -> Option<Bytes> {
    let mut length = [0; 4];
    socket.read_exact(&mut length).ok()?;
    let mut frame = vec![0; usize::try_from(i32::from_be_bytes(length)).unwrap()];
    socket.read_exact(&mut frame).ok()?;
    Some(frame.into())
}
