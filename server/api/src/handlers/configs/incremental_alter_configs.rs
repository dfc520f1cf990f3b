//! `IncrementalAlterConfigs` (KIP-339): single settings change, the others stay. Also what a broker logs (KIP-412).

use std::sync::Arc;

use controller::{AlterConfigs as Change, Amendment, ConfigChange, ConfigOperation};
use metadata::image::ConfigKind;
use model::acl::{Operation, ResourceType};
use wire::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterConfigsResourceResponse, IncrementalAlterConfigsRequest as Request,
    IncrementalAlterConfigsResponse as Response,
};

use super::altering::{Altering, alter};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct IncrementalAlterConfigs;

impl Handler for IncrementalAlterConfigs {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler).by_broker_and_controller();
    const ACCESS: Access = Access::Each(&[
        (Operation::AlterConfigs, ResourceType::Topic),
        (Operation::AlterConfigs, ResourceType::Group),
        (Operation::AlterConfigs, ResourceType::Cluster),
        (Operation::ClusterAction, ResourceType::Cluster),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        alter::<IncrementalAlterConfigs>(node, context, request)
    }
}

impl Altering for IncrementalAlterConfigs {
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
    let amendments = configs.map(|config| Amendment {
        name: (&*config.name).into(),
        operation: ConfigOperation::from_code(config.config_operation),
        value: config.value.as_deref().map(Arc::from),
    });
    Change {
        kind: ConfigKind(resource.resource_type),
        name: (&*resource.resource_name).into(),
        change: ConfigChange::Amend(amendments.collect()),
    }
}
