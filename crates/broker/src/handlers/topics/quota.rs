//! `controller_mutation_rate` (KIP-599): a client pays for the partitions that are made or deleted for it, not for what it asks.
//!
//! While it owes, newer versions are refused. Older ones know no such error: they are served, and then not listened to.

use std::sync::Arc;

use bytes::Bytes;
use controller::{Context, Decision};
use metadata::MetadataRecord;
use wire::header::ResponseHeader;
use wire::{ApiKey, Message as _, Reader};

use crate::dispatch::{ConnectionInfo, Node, RequestContext};
use crate::quotas::{Exhausted, Mutations};

/// Whether a request counts for the quota, and cannot be refused for it.
fn is_paused_instead(api: ApiKey, version: i16) -> bool {
    match api {
        ApiKey::CreateTopics => version < 6,
        ApiKey::DeleteTopics => version < 5,
        ApiKey::CreatePartitions => version < 3,
        _ => false,
    }
}

/// A request that may go on to the controller.
#[derive(Clone)]
pub(super) struct Admitted {
    account: Mutations,
    to_pause: Option<Arc<ConnectionInfo>>,
}

pub(super) fn admit(node: &Node, context: &RequestContext, api: ApiKey) -> Result<Admitted, Exhausted> {
    let account = node.quotas.mutations(&node.metadata.image(), context);
    let to_pause = is_paused_instead(api, context.api_version).then(|| context.connection.clone());
    match account.owed_ms() {
        owed_ms @ 1.. if to_pause.is_none() => Err(Exhausted(owed_ms)),
        _ => Ok(Admitted { account, to_pause }),
    }
}

impl Admitted {
    /// Charges what is decided, where it is decided: also to a client that does not wait for its answer.
    pub(super) fn charge<R>(&self, context: &Context<'_>, decision: Decision<R>) -> Decision<R> {
        let partitions = decision.records.iter().map(|record| match record {
            MetadataRecord::Partition(_) => 1,
            MetadataRecord::RemoveTopic(removed) => {
                let topic = context.image.topics.by_id(removed.topic_id);
                topic.map_or(0, |topic| topic.partition_count())
            }
            _ => 0,
        });
        self.account.add(partitions.sum());
        decision
    }

    /// The throttle time of the answer; the connection is not read for so long.
    pub(super) fn pause(&self) -> i32 {
        self.to_pause.as_ref().map_or(0, |connection| {
            let owed_ms = self.account.owed_ms();
            connection.mute(owed_ms);
            owed_ms
        })
    }
}

/// The pause in an answer of the controller, which the broker that has the client's connection has to keep.
pub(crate) fn pause_in(api: ApiKey, version: i16, answer: &Bytes) -> i32 {
    if !is_paused_instead(api, version) {
        return 0;
    }
    // The throttle time comes first in all three.
    let mut reader = Reader::new(answer.clone());
    let header = ResponseHeader::decode(&mut reader, ResponseHeader::version(api, version));
    header.and_then(|_| reader.read_i32()).unwrap_or(0)
}
