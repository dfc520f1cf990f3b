//! A connection with blocking calls, for what no client would send.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use bytes::Bytes;
use wire::header::{RequestHeader, ResponseHeader};
use wire::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use wire::messages::sasl_authenticate::SaslAuthenticateRequest;
use wire::messages::sasl_handshake::SaslHandshakeRequest;
use wire::{ApiKey, Message, Reader, Request, Writer};

/// How long an answer may take: enough for a busy machine, short enough for a test that fails.
pub const PATIENCE: Duration = Duration::from_secs(20);

/// A connection to a broker.
#[derive(Debug)]
pub struct Client {
    /// For bytes that are no request.
    pub socket: TcpStream,
    correlation_id: i32,
}

impl Client {
    /// Connects, or panics.
    #[track_caller]
    pub fn connect(address: SocketAddr) -> Client {
        let socket = TcpStream::connect(address).unwrap();
        socket.set_read_timeout(Some(PATIENCE)).unwrap();
        socket.set_write_timeout(Some(PATIENCE)).unwrap();
        socket.set_nodelay(true).unwrap();
        Client {
            socket,
            correlation_id: 0,
        }
    }

    /// Sends bytes as they are.
    #[track_caller]
    pub fn send_bytes(&mut self, bytes: &[u8]) {
        self.socket.write_all(bytes).unwrap();
    }

    /// Sends a request and returns its correlation id.
    #[track_caller]
    pub fn send<R: Request>(&mut self, version: i16, request: &R) -> i32 {
        self.correlation_id += 1;
        self.send_bytes(&frame(R::API_KEY, version, self.correlation_id, request));
        self.correlation_id
    }

    /// The next frame without its length; `None` when the broker closed the connection.
    #[track_caller]
    pub fn read_frame(&mut self) -> Option<Bytes> {
        let mut length = [0; 4];
        if !self.read_or_closed(&mut length) {
            return None;
        }
        let mut frame = vec![0; usize::try_from(i32::from_be_bytes(length)).unwrap()];
        assert!(self.read_or_closed(&mut frame), "closed in the middle of a frame");
        Some(frame.into())
    }

    #[track_caller]
    fn read_or_closed(&mut self, buffer: &mut [u8]) -> bool {
        match self.socket.read_exact(buffer) {
            Ok(()) => true,
            Err(error)
                if matches!(
                    error.kind(),
                    ErrorKind::ConnectionReset | ErrorKind::UnexpectedEof
                ) =>
            {
                false
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                panic!("no answer and not closed within {PATIENCE:?}")
            }
            Err(error) => panic!("{error}"),
        }
    }

    /// The answer to a request of this type, which must be the next.
    #[track_caller]
    pub fn receive<R: Request>(&mut self, version: i16, correlation_id: i32) -> R::Response {
        let mut reader = Reader::new(self.read_frame().expect("an answer"));
        let header_version = ResponseHeader::version(R::API_KEY, version);
        let header = ResponseHeader::decode(&mut reader, header_version).unwrap();
        assert_eq!(header.correlation_id, correlation_id);
        let response = R::Response::decode(&mut reader, version).unwrap();
        assert_eq!(reader.remaining(), 0);
        response
    }

    /// Sends a request and waits for its answer.
    #[track_caller]
    pub fn call<R: Request>(&mut self, version: i16, request: &R) -> R::Response {
        let correlation_id = self.send(version, request);
        self.receive::<R>(version, correlation_id)
    }

    /// Asks for what the broker serves.
    #[track_caller]
    pub fn api_versions(&mut self) -> ApiVersionsResponse {
        self.call(4, &api_versions_request())
    }

    /// Logs in by PLAIN, or panics.
    #[track_caller]
    pub fn log_in_plain(&mut self, user: &str, password: &str) {
        let handshake = SaslHandshakeRequest {
            mechanism: "PLAIN".into(),
        };
        assert_eq!(self.call(1, &handshake).error_code, 0, "PLAIN is not enabled");
        let request = SaslAuthenticateRequest {
            auth_bytes: format!("\0{user}\0{password}").into(),
        };
        let answer = self.call(2, &request);
        assert_eq!(answer.error_code, 0, "{user}: {:?}", answer.error_message);
    }

    /// The correlation id of the next answer, whatever it is; `None` when the broker closed the connection.
    #[track_caller]
    pub fn next_answered(&mut self) -> Option<i32> {
        let frame = self.read_frame()?;
        Some(
            ResponseHeader::decode(&mut Reader::new(frame), 0)
                .unwrap()
                .correlation_id,
        )
    }

    /// The broker closes the connection without another byte.
    #[track_caller]
    pub fn assert_closed(&mut self) {
        assert_eq!(self.read_frame(), None);
    }

    /// The broker has nothing to say for a moment.
    #[track_caller]
    pub fn assert_silent(&mut self) {
        let moment = Some(Duration::from_millis(50));
        self.socket.set_read_timeout(moment).unwrap();
        let error = self.socket.read(&mut [0]).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::WouldBlock);
        self.socket.set_read_timeout(Some(PATIENCE)).unwrap();
    }
}

/// The least that a client says of itself.
pub fn api_versions_request() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: "test".into(),
        client_software_version: "1.0".into(),
        ..ApiVersionsRequest::default()
    }
}

/// A request as bytes, its length included.
pub fn frame<M: Message>(key: ApiKey, version: i16, correlation_id: i32, body: &M) -> Vec<u8> {
    let mut writer = Writer::new();
    let header = RequestHeader {
        request_api_key: key.key(),
        request_api_version: version,
        correlation_id,
        client_id: Some("test-client".into()),
    };
    let header_version = RequestHeader::version(key, version);
    header.encode(&mut writer, header_version).unwrap();
    body.encode(&mut writer, version).unwrap();
    framed(&writer.into_bytes().unwrap())
}

/// A body with its length in front.
pub fn framed(body: &[u8]) -> Vec<u8> {
    let mut frame = i32::try_from(body.len()).unwrap().to_be_bytes().to_vec();
    frame.extend_from_slice(body);
    frame
}
