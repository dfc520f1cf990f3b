//! A node without listeners: frames in, answers out, on the caller's thread. For what drives whole handlers by the
//! million, on a disk in memory.

use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::Thread;
use std::time::{Duration, Instant};

use broker_api::handlers::APIS;
use broker_api::service::ApiService;
use broker_config::{ListenerUse, NodeConfig};
use broker_network::Service as _;
use broker_network::request::{ConnectionInfo, ListenerInfo, Outcome, Pending, Proof};
use bytes::Bytes;
use storage::Disk;
use wire::Segment;

use crate::broker::{Parts, start_parts};
use crate::start_error::StartError;

/// The node, with connections that never end.
pub struct InProcess {
    parts: Parts,
    own: Connection,
    user: Connection,
    controller: Connection,
}

struct Connection {
    service: ApiService,
    info: Arc<ConnectionInfo>,
}

impl Connection {
    fn new(parts: &Parts, id: u64, used_by: ListenerUse, proof: Proof) -> Connection {
        let address = SocketAddr::from(([127, 0, 0, 1], 9092));
        let name = if used_by == ListenerUse::Broker {
            "PLAINTEXT"
        } else {
            "CONTROLLER"
        };
        let listener = ListenerInfo {
            name: name.to_owned(),
            used_by,
            protocol: security::SecurityProtocol::Plaintext,
            address,
        };
        Connection {
            service: ApiService::new(parts.node.clone(), APIS, used_by),
            info: Arc::new(ConnectionInfo {
                proof,
                ..ConnectionInfo::new(id, address, Arc::new(listener))
            }),
        }
    }

    fn serve(&self, frame: Bytes) -> Served {
        let outcome = match self.service.parse(frame) {
            Ok(request) => self.service.run(request, &self.info),
            Err(outcome) => outcome,
        };
        Served::of(outcome)
    }
}

impl InProcess {
    /// Starts a node on a disk that was formatted for it.
    pub fn start(disk: Arc<dyn Disk>, config: NodeConfig) -> Result<InProcess, StartError> {
        let parts = start_parts(disk, Arc::new(config), &[])?;
        Ok(InProcess {
            own: Connection::new(&parts, 1, ListenerUse::Broker, Proof::ThisNode),
            user: Connection::new(&parts, 2, ListenerUse::Broker, Proof::Own),
            controller: Connection::new(&parts, 3, ListenerUse::Controller, Proof::Own),
            parts,
        })
    }

    /// Serves a frame, its length field not included, until it is answered or has to wait.
    pub fn serve(&self, frame: Bytes) -> Served {
        self.own.serve(frame)
    }

    /// Like [`Self::serve`], but for an authenticated user: ACLs apply, and delegation tokens are allowed.
    pub fn serve_user(&self, frame: Bytes) -> Served {
        self.user.serve(frame)
    }

    /// Like [`Self::serve_user`], on the controller listener.
    pub fn serve_controller(&self, frame: Bytes) -> Served {
        self.controller.serve(frame)
    }

    /// Stops in order.
    pub fn stop(self) {
        self.parts.stop_all();
    }
}

/// What became of a frame.
pub enum Served {
    /// The frame of the answer.
    Answer(Vec<Segment>),
    /// The answer may come. Whoever drops this is a connection that has ended.
    Waiting(Waiting),
    /// There is no answer, or the connection would be closed.
    Nothing,
}

/// A request that waits: for a sync, a decision of the controller, other members, or records.
pub struct Waiting(Box<dyn Pending>);

impl Served {
    /// Does here what a request handler thread would.
    fn of(mut outcome: Outcome) -> Served {
        loop {
            outcome = match outcome {
                Outcome::Answer(frame) => return Served::Answer(frame),
                Outcome::Nothing | Outcome::Close(_) => return Served::Nothing,
                Outcome::Pending(pending) => return Served::Waiting(Waiting(pending)),
                Outcome::Blocking(work) => work(),
            };
        }
    }

    /// The answer, where there is one within `patience`. With none, this looks whether it has come.
    pub fn within(mut self, patience: Duration) -> Served {
        let deadline = Instant::now() + patience;
        let waker = Waker::from(Arc::new(Unpark(std::thread::current())));
        let mut context = Context::from_waker(&waker);
        while let Served::Waiting(Waiting(mut pending)) = self {
            self = match pending.poll(&mut context) {
                Poll::Ready(outcome) => Served::of(outcome),
                Poll::Pending => {
                    let waiting = Served::Waiting(Waiting(pending));
                    let left = deadline.saturating_duration_since(Instant::now());
                    if left.is_zero() {
                        return waiting;
                    }
                    std::thread::park_timeout(left);
                    waiting
                }
            };
        }
        self
    }
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

#[cfg(test)]
mod tests {
    use broker_config::format::{FormatOptions, format};
    use storage::SimDisk;
    use wire::api::ApiKey;
    use wire::header::RequestHeader;
    use wire::messages::metadata::{MetadataRequest, MetadataRequestTopic};
    use wire::{Message, Writer};

    use super::*;

    #[test]
    fn a_node_on_a_disk_in_memory_answers_on_the_callers_thread() {
        let settings = testkit::settings_in(std::path::Path::new("/data"), &[]);
        let config = NodeConfig::from_properties(settings).unwrap();
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(1));
        format(&disk, &config, &FormatOptions::standalone("test"), 0).unwrap();
        let node = InProcess::start(disk, config).unwrap();
        let header = RequestHeader {
            request_api_key: ApiKey::Metadata.key(),
            request_api_version: 9,
            ..RequestHeader::default()
        };
        let topic = MetadataRequestTopic {
            name: Some("made".into()),
            ..MetadataRequestTopic::default()
        };
        let request = MetadataRequest {
            topics: Some(vec![topic]),
            allow_auto_topic_creation: true,
            ..MetadataRequest::default()
        };
        let mut writer = Writer::new();
        let header_version = RequestHeader::version(ApiKey::Metadata, 9);
        header.encode(&mut writer, header_version).unwrap();
        request.encode(&mut writer, 9).unwrap();
        let frame = writer.into_bytes().unwrap();
        let waiting = node.serve(frame);
        assert!(matches!(waiting, Served::Waiting(_)), "the controller decides");
        assert!(matches!(
            waiting.within(Duration::from_secs(20)),
            Served::Answer(_)
        ));
        assert!(node.parts.node.metadata.image().topics.by_name("made").is_some());
        assert!(matches!(node.serve(Bytes::from_static(b"?")), Served::Nothing));
        // ControllerRegistration, version 0, with empty fields.
        let registration = Bytes::from([&[0, 70][..], &[0; 30], &[1, 1, 0]].concat());
        assert!(matches!(node.serve_user(registration.clone()), Served::Nothing));
        let response = node
            .serve_controller(registration)
            .within(Duration::from_secs(20));
        assert!(matches!(response, Served::Answer(_)));
        node.stop();
    }
}
