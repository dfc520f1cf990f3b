//! EndTxn (key 26): commits a transaction, or aborts it. Answered when that is decided for good, before readers see it.
//!
//! - v2 knows PRODUCER_FENCED. v5 (KIP-890): each end begins an epoch, which the answer tells.

use std::sync::Arc;

use coordinator::{EndTransaction, ProducerIdentity, TransactionError, TransactionVersion};
use model::acl::{Operation, ResourceType};
use wire::messages::end_txn::{EndTxnRequest as Request, EndTxnResponse as Response};

use super::{Refused, ask, fresh_id, identity};
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::Refusable;

/// The handler.
pub struct EndTxn;

impl Handler for EndTxn {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::InlineWhileFast);
    const ACCESS: Access = Access::Each(&[(Operation::Write, ResourceType::TransactionalId)]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let rights = node.rights(context);
        if let Err(code) = rights.on_transaction(Operation::Write, &request.transactional_id) {
            return Reply::refused(code);
        }
        let version = context.api_version;
        let end = EndTransaction {
            id: (&*request.transactional_id).into(),
            producer: identity(request.producer_id, request.producer_epoch),
            commit: request.committed,
            version: match version {
                ..5 => TransactionVersion::V0,
                _ => TransactionVersion::V2,
            },
            fresh_id: None,
        };
        let node = node.clone();
        let answer = async move {
            Reply::Now(match carry_out(&node, end).await {
                Ok(producer) => Response {
                    producer_id: producer.id.0,
                    producer_epoch: producer.epoch.0,
                    ..Response::default()
                },
                Err(refused) => Response::refused(refused.code(version, 2)),
            })
        };
        Reply::of_future(answer, Keeps::Request)
    }
}

async fn carry_out(node: &Node, mut end: EndTransaction) -> Result<ProducerIdentity, Refused> {
    let (id, producer) = (end.id.clone(), Some(end.producer));
    let first = ask(node, &id, producer, |shard, now, waiter| {
        shard.end(now, &end, waiter)
    })
    .await;
    match first {
        Err(Refused::Rule(TransactionError::NeedsProducerId)) => {
            end.fresh_id = Some(fresh_id(node).await?);
            ask(node, &id, producer, |shard, now, waiter| {
                shard.end(now, &end, waiter)
            })
            .await
        }
        answered => answered,
    }
}
