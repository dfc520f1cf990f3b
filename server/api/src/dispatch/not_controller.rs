//! Recognizes a response that failed because this node resigned as the controller, so that its request is sent to the next one.
//! Kafka: `RequestChannel.Request.shouldReturnNotController`.

use bytes::{Bytes, BytesMut};
use model::ErrorCode;
use wire::header::ResponseHeader;
use wire::{ApiKey, Message, Reader, Request, Segment, Value};

use super::{ApiTable, Handler, Node};

/// What a frame has before its header.
const LENGTH_BYTES: usize = 4;

impl ApiTable {
    /// Whether a response of this node has the error `NOT_CONTROLLER`. It is decoded only if the node is not active.
    pub(crate) fn is_not_controller(
        &self,
        node: &Node,
        (key, version): (ApiKey, i16),
        frame: &[Segment],
    ) -> bool {
        !node.controller.is_active()
            && self
                .get(key)
                .is_some_and(|api| (api.has_not_controller)(version, payload(frame)))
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
