//! The messages of `Envelope`, API key 58.

use bytes::Bytes;
use wire_derive::Message;

/// Asks to handle another client's request, forwarded by a broker.
#[derive(Message, Clone, PartialEq)]
#[wire(api = Envelope, versions = "0", flexible = "0+")]
pub struct EnvelopeRequest {
    pub request_data: Bytes,
    #[wire(default = Some(Bytes::new()))]
    pub request_principal: Option<Bytes>,
    pub client_host_address: Bytes,
}

/// Answers [`EnvelopeRequest`]: the response to forward back.
#[derive(Message, Clone, PartialEq)]
#[wire(versions = "0", flexible = "0+")]
pub struct EnvelopeResponse {
    pub response_data: Option<Bytes>,
    pub error_code: i16,
    /// Ours alone: everything before this offset of the metadata log was committed when the answer was given.
    #[wire(tag = 1000)]
    pub committed_end: i64,
}
