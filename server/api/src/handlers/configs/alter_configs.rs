//! `AlterConfigs` (KIP-133): the settings of a resource are replaced by others. Clients use `IncrementalAlterConfigs` since
//! version 2.3, for whoever forgets one here takes it away.

use std::sync::Arc;

use controller::{AlterConfigs as Change, ConfigChange};
use metadata::image::ConfigKind;
use model::acl::{Operation, ResourceType};
use wire::messages::alter_configs::{
    AlterConfigsRequest as Request, AlterConfigsResource, AlterConfigsResourceResponse,
    AlterConfigsResponse as Response,
};

use super::altering::{Altering, alter};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct AlterConfigs;

impl Handler for AlterConfigs {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler).by_broker_and_controller();
    const ACCESS: Access = Access::Each(&[
        (Operation::AlterConfigs, ResourceType::Topic),
        (Operation::AlterConfigs, ResourceType::Group),
        (Operation::AlterConfigs, ResourceType::Cluster),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        alter::<AlterConfigs>(node, context, request)
    }
}

impl Altering for AlterConfigs {
    fn changes(request: &Request) -> Vec<Change> {
        request.resources.iter().map(change).collect()
    }

    fn validates_only(request: &Request) -> bool {
        request.validate_only
    }

    fn leave_out(request: &mut Request, done: &[bool]) {
        let mut done = done.iter();
        request.resources.retain(|_| done.next() == Some(&false));
    }

    fn response(responses: Vec<AlterConfigsResourceResponse>) -> Response {
        Response {
            throttle_time_ms: 0,
            responses,
        }
    }

    fn results(response: Response) -> Vec<AlterConfigsResourceResponse> {
        response.responses
    }
}

fn change(resource: &AlterConfigsResource) -> Change {
    let configs = resource.configs.iter();
    let all = configs.map(|config| (Arc::from(&*config.name), config.value.as_deref().map(Arc::from)));
    Change {
        kind: ConfigKind(resource.resource_type),
        name: (&*resource.resource_name).into(),
        change: ConfigChange::Replace(all.collect()),
    }
}
