//! `AlterClientQuotas` (KIP-546): how much clients may use; each entity succeeds or fails by itself.

use std::sync::Arc;

use controller::{Mode, QuotaAlteration, alter_client_quotas};
use model::ErrorCode;
use model::acl::Operation;
use tokio::sync::oneshot;
use wire::messages::alter_client_quotas::{
    AlterClientQuotasRequest as Request, AlterClientQuotasRequestEntryData,
    AlterClientQuotasResponse as Response, AlterClientQuotasResponseEntryData,
};

use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::CLUSTER_REFUSED;
use crate::handlers::topics::controller_code;

/// The handler.
pub struct AlterClientQuotas;

impl Handler for AlterClientQuotas {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::AlterConfigs);

    fn refusal(request: Request) -> Option<Response> {
        Some(Response {
            entries: request.entries.into_iter().map(refused).collect(),
            ..Response::default()
        })
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let (sender, receiver) = oneshot::channel();
        let mode = if request.validate_only {
            Mode::ValidateOnly
        } else {
            Mode::Commit
        };
        let alterations: Vec<QuotaAlteration> = request.entries.iter().map(alteration).collect();
        node.controller.submit(
            None,
            move |context, _| alter_client_quotas(context, &alterations, mode),
            // A connection that is gone waits for nothing.
            move |reply| drop(sender.send(reply)),
        );
        Reply::after(receiver, Keeps::Request, move |reply| {
            let outcomes: Vec<(ErrorCode, Option<String>)> = match reply {
                Ok(results) => results
                    .into_iter()
                    .map(|result| match result {
                        Ok(()) => (ErrorCode::None, None),
                        Err(error) => (ErrorCode::InvalidRequest, Some(error.to_string())),
                    })
                    .collect(),
                Err(error) => vec![(controller_code(error), Some(error.to_string())); request.entries.len()],
            };
            let entries = request.entries.into_iter().zip(outcomes);
            let entries = entries.map(|(entry, (error, message))| AlterClientQuotasResponseEntryData {
                error_code: error.code(),
                error_message: message.map(Into::into),
                entity: entry.entity,
            });
            Reply::Now(Response {
                entries: entries.collect(),
                ..Response::default()
            })
        })
    }
}

fn refused(entry: AlterClientQuotasRequestEntryData) -> AlterClientQuotasResponseEntryData {
    AlterClientQuotasResponseEntryData {
        error_code: ErrorCode::ClusterAuthorizationFailed.code(),
        error_message: Some(wire::Str::from_static(CLUSTER_REFUSED)),
        entity: entry.entity,
    }
}

fn alteration(entry: &AlterClientQuotasRequestEntryData) -> QuotaAlteration {
    let entity = entry.entity.iter().map(|part| {
        let name = part.entity_name.as_ref().map(|name| Arc::from(&**name));
        (Arc::from(&*part.entity_type), name)
    });
    let changes = entry.ops.iter();
    QuotaAlteration {
        entity: entity.collect(),
        changes: changes
            .map(|change| (Arc::from(&*change.key), (!change.remove).then_some(change.value)))
            .collect(),
    }
}
