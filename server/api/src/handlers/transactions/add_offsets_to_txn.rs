//! AddOffsetsToTxn (key 25): a group's offsets join a transaction. v2 knows PRODUCER_FENCED. Clients since KIP-890 do without:
//! TxnOffsetCommit adds them.

use std::sync::Arc;

use broker_cluster::auto_create;
use coordinator::{AddPartitions, TransactionVersion};
use model::acl::{Operation, ResourceType};
use model::{CONSUMER_OFFSETS, ErrorCode};
use wire::messages::add_offsets_to_txn::{
    AddOffsetsToTxnRequest as Request, AddOffsetsToTxnResponse as Response,
};

use super::{ask, identity, may_commit, offsets_partition};
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::Refusable;

/// The handler.
pub struct AddOffsetsToTxn;

impl Handler for AddOffsetsToTxn {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::InlineWhileFast);
    const ACCESS: Access = Access::Each(&[
        (Operation::Write, ResourceType::TransactionalId),
        (Operation::Read, ResourceType::Group),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let rights = node.rights(context);
        if let Err(code) = may_commit(&rights, &request.transactional_id, &request.group_id) {
            return Reply::refused(code);
        }
        if request.transactional_id.is_empty() {
            return Reply::refused(ErrorCode::InvalidRequest);
        }
        let (node, version) = (node.clone(), context.api_version);
        let added = async move {
            // A producer looks for the group's coordinator only after this: nobody else may ever have the topic made.
            if offsets_partition(&node, &request.group_id).is_none() {
                auto_create(&node.cluster, None, &[CONSUMER_OFFSETS.into()]).await;
            }
            let Some(partition) = offsets_partition(&node, &request.group_id) else {
                return Reply::refused(ErrorCode::CoordinatorNotAvailable);
            };
            let add = AddPartitions {
                id: (&*request.transactional_id).into(),
                producer: identity(request.producer_id, request.producer_epoch),
                partitions: vec![partition],
                version: TransactionVersion::V0,
            };
            let id = add.id.clone();
            let added = ask(&node, &id, Some(add.producer), move |shard, now, waiter| {
                shard.add(now, &add, waiter)
            })
            .await;
            let outcome = added.map(drop).map_err(|refused| refused.code(version, 2));
            Reply::Now(Response::telling(outcome))
        };
        Reply::of_future(added, Keeps::Request)
    }
}
