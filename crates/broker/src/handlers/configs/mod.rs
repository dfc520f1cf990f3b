//! Reading and changing the configuration of topics, brokers, groups and subscriptions.

pub mod alter_client_quotas;
pub mod alter_configs;
mod altering;
pub mod describe_client_quotas;
pub mod describe_configs;
pub mod incremental_alter_configs;
pub mod list_config_resources;

use metadata::image::ConfigKind;
use model::ErrorCode;

use crate::dispatch::RequestContext;

/// The kind of a broker's loggers, which are no part of the metadata.
const BROKER_LOGGER: ConfigKind = ConfigKind(8);

/// Why something about one resource is refused: the code, and the words.
type Refusal = (ErrorCode, String);

/// What somebody wants of a resource's settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Access {
    /// See them.
    Describe,
    /// Change them.
    Alter,
}

/// Whether who asks may. Nobody is refused in this version, which has no authorizer. It is asked before anything that a
/// request says of a resource is looked at: what is wrong with a value tells of the value, and of what is there.
fn authorize(_: &RequestContext, _: ConfigKind, _: &str, _: Access) -> Result<(), Refusal> {
    Ok(())
}
