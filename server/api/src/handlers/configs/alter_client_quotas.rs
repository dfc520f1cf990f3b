//! `AlterClientQuotas` (KIP-546): how much clients may use; each entity succeeds or fails by itself.

use std::sync::Arc;

use controller::{QuotaAlteration, alter_client_quotas};
use model::acl::Operation;
use wire::messages::alter_client_quotas::{
    AlterClientQuotasRequest as Request, AlterClientQuotasRequestEntryData,
    AlterClientQuotasResponse as Response, AlterClientQuotasResponseEntryData,
};

use super::wrong;
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::deciding::{mode, submit};
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct AlterClientQuotas;

impl Handler for AlterClientQuotas {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::AlterConfigs);

    fn refusal(request: Request) -> Option<Response> {
        Some(respond(request, std::iter::repeat(Err(Refusal::CLUSTER))))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let mode = mode(request.validate_only);
        let alterations: Vec<QuotaAlteration> = request.entries.iter().map(alteration).collect();
        let decided = submit(node, None, move |context, _| {
            alter_client_quotas(context, &alterations, mode)
        });
        Reply::after(decided, Keeps::Request, move |reply| {
            Reply::Now(match reply {
                Ok(results) => respond(request, results.into_iter().map(|result| result.map_err(wrong))),
                Err(error) => respond(request, std::iter::repeat(Err(error.into()))),
            })
        })
    }
}

/// `results` are in the order of the request.
fn respond(request: Request, results: impl Iterator<Item = Result<(), Refusal>>) -> Response {
    let entries = request.entries.into_iter().zip(results);
    let entries = entries.map(|(entry, result)| AlterClientQuotasResponseEntryData {
        entity: entry.entity,
        ..AlterClientQuotasResponseEntryData::telling(result)
    });
    Response {
        entries: entries.collect(),
        ..Response::default()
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
