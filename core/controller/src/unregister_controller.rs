//! UnregisterController: a controller that will not come back is forgotten, and holds back no level of a feature any more.
//! Whether it votes is the quorum's matter.

use model::{BrokerId, ErrorCode};
use wire::internal::metadata_log::UnregisterControllerRecord;

use crate::{Context, Decision};

/// The level of `metadata.version` that has the record.
const NEEDS: i16 = 33;

/// Why a controller stays registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnregisterControllerError {
    /// It is the one that decides.
    #[error("controller {0} is the active controller; stop it first")]
    Active(BrokerId),
    /// The cluster's level has no record for this.
    #[error(
        "unregistering a controller requires metadata.version level {NEEDS}, but the cluster is at level {0}"
    )]
    Level(i16),
    /// There is no such controller.
    #[error("controller {0} is not registered")]
    Unknown(BrokerId),
}

impl UnregisterControllerError {
    /// The code in a response.
    pub fn code(&self) -> ErrorCode {
        match self {
            UnregisterControllerError::Active(_) => ErrorCode::InvalidRequest,
            UnregisterControllerError::Level(_) => ErrorCode::UnsupportedVersion,
            UnregisterControllerError::Unknown(_) => ErrorCode::ControllerIdNotRegistered,
        }
    }
}

/// Forgets a controller; `active` is the one that decides.
pub fn unregister_controller(
    context: &Context<'_>,
    id: BrokerId,
    active: BrokerId,
) -> Decision<Result<(), UnregisterControllerError>> {
    let level = context.image.features.metadata_version().unwrap_or(0);
    let refusal = if id == active {
        UnregisterControllerError::Active(id)
    } else if level < NEEDS {
        UnregisterControllerError::Level(level)
    } else if context.image.cluster.controller(id.0).is_none() {
        UnregisterControllerError::Unknown(id)
    } else {
        return Decision::granted(
            vec![UnregisterControllerRecord { controller_id: id.0 }.into()],
            (),
        );
    };
    Decision::refused(refusal)
}
