//! Reading and changing the configuration of topics, brokers, groups and subscriptions.

pub mod alter_client_quotas;
pub mod alter_configs;
mod altering;
pub mod describe_client_quotas;
pub mod describe_configs;
pub mod incremental_alter_configs;
pub mod list_config_resources;

use broker_cluster::refusal::CLUSTER_REFUSED;
use metadata::image::ConfigKind;
use model::ErrorCode;
use model::acl::{Operation, Resource};

use super::{GROUP_REFUSED, TOPIC_REFUSED};
use crate::dispatch::Rights;
use crate::handlers::Refusal;

/// The kind of a broker's loggers, which are no part of the metadata.
const BROKER_LOGGER: ConfigKind = ConfigKind(8);

/// Whether who asks may. It is asked before anything that a request says of a resource is looked at: what is wrong with a
/// value tells of the value, and of what is there (CVE-2026-112375).
fn authorize(rights: &Rights, operation: Operation, kind: ConfigKind, name: &str) -> Result<(), Refusal> {
    let (resource, error, text) = match kind {
        ConfigKind::TOPIC => (
            Resource::topic(name),
            ErrorCode::TopicAuthorizationFailed,
            TOPIC_REFUSED,
        ),
        ConfigKind::GROUP => (
            Resource::group(name),
            ErrorCode::GroupAuthorizationFailed,
            GROUP_REFUSED,
        ),
        _ => (
            Resource::CLUSTER,
            ErrorCode::ClusterAuthorizationFailed,
            CLUSTER_REFUSED,
        ),
    };
    match rights.may(operation, resource) {
        true => Ok(()),
        false => Err(Refusal::fixed(error, text)),
    }
}

/// Of a request that makes no sense.
fn wrong(why: impl ToString) -> Refusal {
    Refusal::new(ErrorCode::InvalidRequest, why)
}
