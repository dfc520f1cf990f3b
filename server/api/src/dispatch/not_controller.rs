//! Recognizes a response that failed because this node resigned as the controller, so that its request is sent to the next one.
//! Kafka: `RequestChannel.Request.shouldReturnNotController`.

use bytes::{Bytes, BytesMut};
use model::{ErrorCode, LeaderEpoch};
use wire::header::ResponseHeader;
use wire::{ApiKey, Message, Reader, Request, Segment, Value};

use super::{ApiTable, Handler, Node};

/// What a frame has before its header.
const LENGTH_BYTES: usize = 4;

/// A request that this node runs as the active controller.
#[derive(Clone, Copy)]
pub(crate) struct ControllerCall {
    key: ApiKey,
    version: i16,
    /// The epoch in which the node was active when the request began.
    epoch: Option<LeaderEpoch>,
}

impl ControllerCall {
    pub(crate) fn begin(node: &Node, key: ApiKey, version: i16) -> ControllerCall {
        let epoch = node.controller.active_epoch();
        ControllerCall { key, version, epoch }
    }

    /// The node may have been elected again by now.
    fn has_resigned(&self, active_epoch: Option<LeaderEpoch>) -> bool {
        active_epoch.is_none() || active_epoch != self.epoch
    }
}

impl ApiTable {
    /// Whether a response of this node has the error `NOT_CONTROLLER`. It is decoded only if the node has resigned.
    pub(crate) fn is_not_controller(&self, node: &Node, call: ControllerCall, frame: &[Segment]) -> bool {
        call.has_resigned(node.controller.active_epoch())
            && self
                .get(call.key)
                .is_some_and(|api| (api.has_not_controller)(call.version, payload(frame)))
    }
}

/// The header and the body of a response that holds no records.
pub(crate) fn payload(frame: &[Segment]) -> Bytes {
    let mut bytes = BytesMut::new();
    for segment in frame {
        if let Segment::Bytes(part) = segment {
            bytes.extend_from_slice(part);
        }
    }
    bytes.freeze().slice(LENGTH_BYTES..)
}

pub(super) fn has_not_controller<H: Handler>(version: i16, payload: Bytes) -> bool {
    // Keeps the other APIs' decoders out of the binary.
    if const { !H::SPEC.by_controller } {
        return false;
    }
    let error = match H::SPEC.key {
        ApiKey::DescribeQuorum => ErrorCode::NotLeaderOrFollower,
        _ => ErrorCode::NotController,
    };
    let mut reader = Reader::new(payload);
    ResponseHeader::decode(&mut reader, ResponseHeader::version(H::SPEC.key, version))
        .and_then(|_| <H::Request as Request>::Response::decode(&mut reader, version))
        .is_ok_and(|response| has_error(&response.to_value(version), error))
}

fn has_error(value: &Value, error: ErrorCode) -> bool {
    match value {
        Value::Array(elements) => elements.iter().any(|it| has_error(it, error)),
        Value::Struct(members) => members.iter().any(|member| match member.name {
            "error_code" => member.value == Value::Int(error.code().into()),
            _ => has_error(&member.value, error),
        }),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_controller_that_was_elected_again_during_a_request_has_resigned() {
        let call = ControllerCall {
            key: ApiKey::CreateTopics,
            version: 7,
            epoch: Some(LeaderEpoch(3)),
        };
        let resigned = [Some(3), Some(4), None].map(|it| call.has_resigned(it.map(LeaderEpoch)));
        assert_eq!(resigned, [false, true, true]);
    }
}
