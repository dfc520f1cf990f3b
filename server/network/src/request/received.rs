//! A request whose header has been decoded. Kafka: `RequestChannel.Request`.

use std::sync::Arc;

use bytes::Bytes;
use wire::Reader;
use wire::api::ApiKey;
use wire::header::RequestHeader;

use super::{ApiSpec, ConnectionInfo, Order, Place, RequestContext};

/// The largest request that is read and answered on a network thread, but for those that carry records: some
/// milliseconds of work.
const INLINE_BYTES_MAX: usize = 256 * 1024;

/// A request that has not been started.
pub struct Request {
    spec: &'static ApiSpec,
    header: RequestHeader,
    body: Reader,
    /// The whole frame, if the request may have to be forwarded to the controller.
    frame: Option<Bytes>,
}

impl Request {
    pub fn new(spec: &'static ApiSpec, header: RequestHeader, body: Reader, frame: Bytes) -> Request {
        Request {
            spec,
            header,
            body,
            frame: spec.by_controller.then_some(frame),
        }
    }

    pub fn api(&self) -> ApiKey {
        self.spec.key
    }

    pub fn version(&self) -> i16 {
        self.header.request_api_version
    }

    pub(crate) fn order(&self) -> Order {
        self.spec.order
    }

    /// Where it runs. A large request must not hold up a network thread.
    pub(crate) fn place(&self) -> Place {
        match self.spec.place {
            // Records are large but cheap; where they are not, the handler leaves the thread by itself.
            _ if self.body.remaining() > INLINE_BYTES_MAX && self.api() != ApiKey::Produce => {
                Place::RequestHandler
            }
            place => place,
        }
    }

    /// Whether its handler may append to a log on a network thread.
    pub(crate) fn writes(&self) -> bool {
        self.spec.place == Place::InlineWhileFast
    }

    /// Whether its response is dropped when the client disconnects.
    pub(crate) fn parks(&self) -> bool {
        self.spec.parks
    }

    /// Whether only the active controller can handle it.
    pub fn is_by_controller(&self) -> bool {
        self.spec.by_controller
    }

    /// Whether its handler runs on a broker too, and forwards what is left.
    pub fn has_part_of_broker(&self) -> bool {
        self.spec.has_part_of_broker
    }

    /// The whole frame, if the request needs the active controller.
    pub fn controller_frame(&self) -> Option<Bytes> {
        self.frame.clone()
    }

    /// Its context and its undecoded body.
    pub fn into_parts(self, connection: &Arc<ConnectionInfo>) -> (RequestContext, Reader) {
        let context = RequestContext {
            api_key: self.spec.key,
            api_version: self.header.request_api_version,
            correlation_id: self.header.correlation_id,
            client_id: self.header.client_id,
            connection: connection.clone(),
        };
        (context, self.body)
    }
}
