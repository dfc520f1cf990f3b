//! `ApiVersions`: which versions of which APIs this listener serves, and the cluster's features.
//!
//! - v3 (KIP-511): the client names its software; a name that could not stand in a metric is INVALID_REQUEST.
//! - v3 (KIP-584): the features this node supports, and those the cluster has finalised.
//! - v4: supported features may begin at level 0; readers of v3 cannot take those (KAFKA-17011), so v3 leaves them out.
//! - v5 (KIP-1242): the client names the cluster and the node it means to reach, both or neither. A broker that is
//!   another one tells it to begin anew from its bootstrap servers; a controller does not mind.
//! - An unknown version is answered in the layout of version 0 with UNSUPPORTED_VERSION and the range of this API; the
//!   client asks again with a version of it. Every other API's unknown version closes the connection.

use std::sync::Arc;

use broker_config::ListenerUse;
use metadata::image::KRAFT_VERSION;
use model::ErrorCode;
use wire::api::ApiKey;
use wire::messages::api_versions::{
    ApiVersion, ApiVersionsRequest as Request, ApiVersionsResponse as Response,
};

use super::features;
use crate::dispatch::{
    Access, ApiSpec, ClientSoftware, Handler, Node, Place, Reply, RequestContext, Versions,
};
use crate::handlers::APIS;

/// The handler.
pub struct ApiVersions;

impl Handler for ApiVersions {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Open;

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        if let Some(error) = refusal(node, context, &request) {
            return Reply::refused(error);
        }
        if context.api_version >= 3 {
            context.connection.software.get_or_init(|| ClientSoftware {
                name: request.client_software_name.to_string(),
                version: request.client_software_version.to_string(),
            });
        }
        let used_by = context.listener().used_by;
        let served = APIS.iter().filter(|api| api.spec.is_on(used_by));
        let served = served.filter(|api| !api.spec.needs_collector || node.config.collector.is_some());
        let image = node.metadata.image();
        // The level of voters' changes stands in control records, outside the image.
        let kraft_version =
            Some((KRAFT_VERSION, node.controller.kraft_version())).filter(|(_, level)| *level > 0);
        let levels = image
            .features
            .iter()
            .map(|(name, level)| (&**name, level))
            .chain(kraft_version);
        Reply::Now(Response {
            api_keys: served
                .map(|api| advertised(&api.spec, node.config.network.versions))
                .collect(),
            supported_features: features::supported(context.api_version, &node.config, used_by),
            finalized_features_epoch: image.position.offset.0,
            finalized_features: features::finalized(levels),
            ..Response::default()
        })
    }
}

/// Why a request is answered with an error alone. The connection stays open.
fn refusal(node: &Node, context: &RequestContext, request: &Request) -> Option<ErrorCode> {
    let software = [&request.client_software_name, &request.client_software_version];
    if context.api_version >= 3 && !software.into_iter().all(|word| is_software_word(word)) {
        return Some(ErrorCode::InvalidRequest);
    }
    let is_meant = match (request.cluster_id.as_deref(), request.node_id) {
        (None, -1) => return None,
        (None, _) | (_, -1) => return Some(ErrorCode::InvalidRequest),
        (Some(cluster_id), node_id) => cluster_id == &*node.cluster_id && node_id == node.config.node_id.0,
    };
    let is_broker = context.listener().used_by == ListenerUse::Broker;
    (is_broker && !is_meant).then_some(ErrorCode::RebootstrapRequired)
}

fn advertised(spec: &ApiSpec, versions: Versions) -> ApiVersion {
    let (min_version, max_version) = spec.advertised(versions);
    ApiVersion {
        api_key: ApiKey::key(spec.key),
        min_version,
        max_version,
    }
}

/// Letters, digits, `-` and `.`, beginning and ending with a letter or digit (KIP-511).
fn is_software_word(word: &str) -> bool {
    let is_edge = |byte: Option<u8>| byte.is_some_and(|byte| byte.is_ascii_alphanumeric());
    is_edge(word.bytes().next())
        && is_edge(word.bytes().last())
        && word
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'))
}

#[cfg(test)]
mod tests {
    use super::is_software_word;

    #[test]
    fn software_names_are_words() {
        for good in ["librdkafka", "apache-kafka-java", "2.16.0", "a", "4.4.0-SNAPSHOT"] {
            assert!(is_software_word(good), "{good}");
        }
        for bad in ["", "-a", "a-", ".", "a b", "a\nb", "ü", "v1_2"] {
            assert!(!is_software_word(bad), "{bad}");
        }
    }
}
