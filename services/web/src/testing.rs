//! For the tests of services: a router behind the real server, and a client that panics where HTTP fails.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::http::{HeaderMap, Request, Response, StatusCode};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::{Address, Cluster, Listener, Server, Service, Settings, Site};

const PATIENCE: Duration = Duration::from_secs(90);

/// A server on a free port of the loopback, until the last clone is dropped.
#[derive(Clone, Debug)]
pub struct Served {
    _server: Arc<Server>,
    address: Address,
    authorization: Option<String>,
}

/// A whole answer.
#[derive(Clone, Debug)]
pub struct Answer {
    /// Its status.
    pub status: StatusCode,
    /// Its headers.
    pub headers: HeaderMap,
    /// Its body.
    pub body: Bytes,
}

impl Answer {
    /// The body as JSON; null where it is none.
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// The body as a text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// A header; empty where there is none.
    pub fn header(&self, name: &str) -> &str {
        self.headers
            .get(name)
            .and_then(|it| it.to_str().ok())
            .unwrap_or_default()
    }
}

impl Served {
    /// Serves a router, and `/api/session`.
    pub fn start(cluster: Cluster, router: Router) -> Served {
        Served::start_with(Settings::default(), cluster, vec![(Service::Console, router)])
    }

    /// Serves several on one port.
    pub fn start_with(settings: Settings, cluster: Cluster, services: Vec<(Service, Router)>) -> Served {
        let listener = "127.0.0.1:0".parse().and_then(|any| Listener::bind(&any));
        let listener = listener.expect("a port is free");
        let address = listener.address().clone();
        let server = Server::start(settings, cluster, vec![Site { listener, services }]);
        Served {
            _server: Arc::new(server.expect("the server starts")),
            address,
            authorization: None,
        }
    }

    /// `http://127.0.0.1:PORT`.
    pub fn url(&self) -> String {
        self.address.to_string()
    }

    /// `127.0.0.1:PORT`.
    pub fn authority(&self) -> String {
        format!("{}:{}", self.address.host, self.address.port)
    }

    /// The same server, asked with a name and a password.
    #[must_use]
    pub fn as_user(&self, name: &str, password: &str) -> Served {
        let authorization = Some(format!("Basic {}", STANDARD.encode(format!("{name}:{password}"))));
        Served {
            authorization,
            ..self.clone()
        }
    }

    /// One request, on a connection of its own.
    pub async fn send(
        &self,
        method: impl AsRef<str>,
        path: &str,
        headers: &[(&str, &str)],
        body: impl Into<Bytes>,
    ) -> Answer {
        let (head, body) = self
            .ask(method.as_ref(), path, headers, body.into())
            .await
            .into_parts();
        let body = timeout(PATIENCE, body.collect())
            .await
            .expect("the answer ends in time");
        Answer {
            status: head.status,
            headers: head.headers,
            body: body.expect("the answer is whole").to_bytes(),
        }
    }

    /// One request with a body of JSON, or with none for null.
    pub async fn json(&self, method: impl AsRef<str>, path: &str, body: Value) -> Answer {
        match body {
            Value::Null => self.send(method, path, &[], "").await,
            body => {
                self.send(
                    method,
                    path,
                    &[("content-type", "application/json")],
                    body.to_string(),
                )
                .await
            }
        }
    }

    /// A `GET` that is answered with server-sent events.
    pub async fn events(&self, path: &str) -> Events {
        self.events_with(path, &[]).await
    }

    /// The same with headers, such as `Last-Event-ID`.
    pub async fn events_with(&self, path: &str, headers: &[(&str, &str)]) -> Events {
        let headers = [&[("accept", "text/event-stream")], headers].concat();
        let (head, body) = self.ask("GET", path, &headers, Bytes::new()).await.into_parts();
        Events {
            status: head.status,
            body,
            read: Vec::new(),
        }
    }

    async fn ask(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> Response<Incoming> {
        let socket = TcpStream::connect(self.authority())
            .await
            .expect("the server listens");
        let opened = hyper::client::conn::http1::handshake(TokioIo::new(socket)).await;
        let (mut sender, connection) = opened.expect("HTTP/1 has no handshake that could fail");
        tokio::spawn(connection);
        let mut request = Request::builder().method(method).uri(path);
        for (name, value) in [
            ("host", Some(self.authority())),
            ("authorization", self.authorization.clone()),
        ] {
            if let Some(value) = value.filter(|_| !headers.iter().any(|it| it.0.eq_ignore_ascii_case(name))) {
                request = request.header(name, value);
            }
        }
        for (name, value) in headers {
            request = request.header(*name, value.as_bytes());
        }
        let request = request.body(Full::new(body)).expect("the request is HTTP");
        let answered = timeout(PATIENCE, sender.send_request(request)).await;
        answered
            .expect("an answer comes in time")
            .expect("the request is answered")
    }
}

/// Server-sent events as they come; the connection ends when this is dropped.
#[derive(Debug)]
pub struct Events {
    /// The status of the answer.
    pub status: StatusCode,
    body: Incoming,
    read: Vec<u8>,
}

/// One of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Event {
    /// Its `event`; empty where it has none.
    pub name: String,
    /// Its `id`.
    pub id: Option<String>,
    /// Its lines of `data`.
    pub data: String,
}

impl Event {
    /// The data as JSON; null where it is none.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.data).unwrap_or_default()
    }

    /// `None` for one of comments alone.
    fn read(text: &str) -> Option<Event> {
        let (mut event, mut data) = (Event::default(), Vec::new());
        for (field, value) in text.lines().filter_map(|line| line.split_once(':')) {
            let value = value.strip_prefix(' ').unwrap_or(value);
            match field {
                "event" => event.name = value.to_owned(),
                "id" => event.id = Some(value.to_owned()),
                "data" => data.push(value),
                _ => {}
            }
        }
        event.data = data.join("\n");
        (event != Event::default()).then_some(event)
    }
}

impl Events {
    /// The next event; `None` at the end of the answer.
    pub async fn next(&mut self) -> Option<Event> {
        timeout(PATIENCE, self.wait())
            .await
            .expect("an event comes in time")
    }

    async fn wait(&mut self) -> Option<Event> {
        loop {
            while let Some(end) = self.read.windows(2).position(|it| it == b"\n\n") {
                let text: Vec<u8> = self.read.drain(..end + 2).collect();
                if let Some(event) = Event::read(&String::from_utf8_lossy(&text)) {
                    return Some(event);
                }
            }
            let frame = self.body.frame().await?.ok()?;
            self.read.extend(frame.data_ref().into_iter().flatten());
        }
    }
}
