//! InitProducerId (key 22): gives a producer its id and epoch.
//!
//! - Without a transactional id every producer gets an id of its own, whatever it had before.
//! - v3 (KIP-360): a producer that names what it had goes on as it. v4 knows PRODUCER_FENCED, which was
//!   INVALID_PRODUCER_EPOCH before. v6 (KIP-939) is unstable, and can ask for two-phase commit: that is refused as where
//!   Apache Kafka has it switched off.

use std::sync::Arc;

use broker_replicas::Taken;
use coordinator::{InitProducer, ProducerIdentity, TransactionError};
use model::ErrorCode;
use model::acl::{Operation, Resource, ResourceType};
use wire::messages::init_producer_id::{
    InitProducerIdRequest as Request, InitProducerIdResponse as Response,
};

use super::{Refused, ask, fresh_id, identity};
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, Rights};

/// See the module.
pub struct InitProducerId;

impl Handler for InitProducerId {
    type Request = Request;

    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::InlineWhileFast);
    const ACCESS: Access = Access::Each(&[
        (Operation::Write, ResourceType::TransactionalId),
        (Operation::IdempotentWrite, ResourceType::Cluster),
        (Operation::Write, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        if let Err(code) = allowed(&node.rights(context), request.transactional_id.as_deref()) {
            return Reply::Now(answer(Err(code)));
        }
        // Both or neither: an epoch belongs to an id.
        if (request.producer_id == -1) != (request.producer_epoch == -1) {
            return Reply::Now(answer(Err(ErrorCode::InvalidRequest)));
        }
        let Some(id) = request.transactional_id.as_deref() else {
            return match node.producer_ids().take() {
                Taken::Now(id) => Reply::Now(answer(Ok(identity(id.0, 0)))),
                // Every client asks again after this error.
                Taken::Later(id) => Reply::after(id, Keeps::Bytes(0), |id| {
                    let id = id.ok_or(ErrorCode::CoordinatorLoadInProgress);
                    Reply::Now(answer(id.map(|id| identity(id.0, 0))))
                }),
            };
        };
        if request.enable2_pc {
            return Reply::Now(answer(Err(ErrorCode::TransactionalIdAuthorizationFailed)));
        }
        if request.keep_prepared_txn {
            return Reply::Now(answer(Err(ErrorCode::UnsupportedVersion)));
        }
        let expected = identity(request.producer_id, request.producer_epoch);
        let init = InitProducer {
            id: id.into(),
            timeout_ms: request.transaction_timeout_ms,
            expected: (request.producer_id != -1).then_some(expected),
            fresh_id: None,
        };
        let (node, version) = (node.clone(), context.api_version);
        let answer = async move {
            let initialized = initialize(&node, init).await;
            Reply::Now(answer(initialized.map_err(|refused| refused.code(version, 4))))
        };
        Reply::of_future(answer, Keeps::Request)
    }
}

/// Who may write to any topic may do so idempotently (KIP-679, rule 149).
fn allowed(rights: &Rights, transactional_id: Option<&str>) -> Result<(), ErrorCode> {
    match transactional_id {
        Some(id) => rights.on_transaction(Operation::Write, id),
        None if rights.could(Operation::IdempotentWrite, Resource::CLUSTER) => Ok(()),
        None if rights.may_some(Operation::Write, ResourceType::Topic) => Ok(()),
        None => Err(ErrorCode::ClusterAuthorizationFailed),
    }
}

async fn initialize(node: &Node, mut init: InitProducer) -> Result<ProducerIdentity, Refused> {
    let id = init.id.clone();
    let first = ask(node, &id, init.expected, |shard, now, waiter| {
        shard.init(now, &init, waiter)
    })
    .await;
    match first {
        Err(Refused::Rule(TransactionError::NeedsProducerId)) => {
            init.fresh_id = Some(fresh_id(node).await?);
            ask(node, &id, init.expected, |shard, now, waiter| {
                shard.init(now, &init, waiter)
            })
            .await
        }
        answered => answered,
    }
}

fn answer(producer: Result<ProducerIdentity, ErrorCode>) -> Response {
    match producer {
        Ok(producer) => Response {
            producer_id: producer.id.0,
            producer_epoch: producer.epoch.0,
            ..Response::default()
        },
        Err(code) => Response {
            error_code: code as i16,
            producer_epoch: -1,
            ..Response::default()
        },
    }
}
