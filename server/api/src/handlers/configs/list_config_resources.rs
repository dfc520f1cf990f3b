//! `ListConfigResources` (KIP-1142): the resources of a kind that have settings, or can have some.
//!
//! - v0 was ListClientMetricsResources and lists subscriptions to client metrics.
//! - Of topics and brokers all are listed; of groups and subscriptions those that somebody gave settings.

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::Image;
use metadata::image::ConfigKind;
use model::ErrorCode;
use model::acl::Operation;
use wire::messages::list_config_resources::{
    ConfigResource, ListConfigResourcesRequest as Request, ListConfigResourcesResponse as Response,
};

use super::BROKER_LOGGER;
use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::{Refusable, Refusal};

const KINDS: [ConfigKind; 5] = [
    ConfigKind::TOPIC,
    ConfigKind::BROKER,
    BROKER_LOGGER,
    ConfigKind::CLIENT_METRICS,
    ConfigKind::GROUP,
];

/// What the name of a resource takes, about.
const NAME: usize = 50;

/// The handler.
pub struct ListConfigResources;

impl Handler for ListConfigResources {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Cluster(Operation::DescribeConfigs);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let mut kinds: BTreeSet<ConfigKind> = request.resource_types.into_iter().map(ConfigKind).collect();
        if context.api_version == 0 {
            kinds = [ConfigKind::CLIENT_METRICS].into();
        } else if kinds.is_empty() {
            kinds = KINDS.into();
        }
        match list(&node.metadata.image(), &kinds) {
            Ok(config_resources) => Reply::Now(Response {
                config_resources,
                ..Response::default()
            }),
            Err(error) => Reply::refused(error),
        }
    }
}

fn list(image: &Image, kinds: &BTreeSet<ConfigKind>) -> Result<Vec<ConfigResource>, ErrorCode> {
    if !kinds.iter().all(|kind| KINDS.contains(kind)) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let mut budget = AnswerBudget::default();
    let mut resources = Vec::new();
    for kind in kinds {
        let names: Box<dyn Iterator<Item = wire::Str>> = match *kind {
            ConfigKind::TOPIC => Box::new(image.topics.iter().map(|topic| (&*topic.name).into())),
            ConfigKind::BROKER | BROKER_LOGGER => {
                let serving = image.cluster.brokers().filter(|broker| !broker.fenced);
                Box::new(serving.map(|broker| broker.id.to_string().into()))
            }
            kind => Box::new(image.configs.resources(kind).map(|(name, _)| (&**name).into())),
        };
        for resource_name in names {
            budget.check().map_err(|full| full.code())?;
            let resource = ConfigResource {
                resource_name,
                resource_type: kind.0,
            };
            budget.take(std::slice::from_ref(&resource), NAME);
            resources.push(resource);
        }
    }
    Ok(resources)
}
