//! Brokers that fall silent or are gone for good, and why a node is refused (rules 81 to 84).

use std::sync::Arc;

use metadata::MetadataRecord;
use metadata::image::{Broker, LevelRange};
use model::{BrokerEpoch, BrokerId, ErrorCode};
use wire::internal::metadata_log::{BrokerRegistrationChangeRecord, UnregisterBrokerRecord};

use crate::leadership::{NO_DOUBT, Presence};
use crate::sessions::BrokerSessions;
use crate::{Context, Decision};

/// Why a node is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BrokerError {
    /// Another incarnation registered since, or none did.
    #[error("broker {id} is not registered with epoch {epoch}")]
    StaleEpoch {
        /// The broker.
        id: BrokerId,
        /// The epoch it claims.
        epoch: BrokerEpoch,
    },
    /// Another process serves under this id, or did until a moment ago.
    #[error(
        "another process is registered as broker {0}; if it has stopped, retry after its session expires"
    )]
    Duplicate(BrokerId),
    /// Its partitions would be left to brokers that may have ended with it.
    #[error(
        "broker {0} cannot register until the other ISR members of its partitions send a heartbeat or their \
         sessions expire"
    )]
    OthersUnheard(BrokerId),
    /// There is no such broker.
    #[error("broker {0} is not registered")]
    Unknown(BrokerId),
    /// It cannot work with what the cluster uses.
    #[error("the cluster uses {feature} level {level}, but this node supports levels {} to {}", supported.min, supported.max)]
    Feature {
        /// The feature.
        feature: Arc<str>,
        /// The cluster's level.
        level: i16,
        /// The node's.
        supported: LevelRange,
    },
    /// The cluster's level has no records for this.
    #[error("the operation requires metadata.version level {needs}, but the cluster is at level {level}")]
    Level {
        /// The cluster's level.
        level: i16,
        /// The level that does.
        needs: i16,
    },
    /// It does not say what it can work with.
    #[error("the registration does not list the broker's supported metadata.version levels")]
    WithoutLevels,
    /// Its directories are not its own, or not named right.
    #[error("{0}")]
    Directories(String),
    /// No node has so much to say of itself.
    #[error("the registration is too large: {0} bytes of listeners, features and directories")]
    TooLarge(usize),
}

impl BrokerError {
    /// The code in a response.
    pub fn code(&self) -> ErrorCode {
        match self {
            BrokerError::StaleEpoch { .. } => ErrorCode::StaleBrokerEpoch,
            BrokerError::Duplicate(_) | BrokerError::OthersUnheard(_) => {
                ErrorCode::DuplicateBrokerRegistration
            }
            BrokerError::Unknown(_) => ErrorCode::BrokerIdNotRegistered,
            BrokerError::Feature { .. } | BrokerError::Level { .. } => ErrorCode::UnsupportedVersion,
            BrokerError::WithoutLevels | BrokerError::Directories(_) | BrokerError::TooLarge(_) => {
                ErrorCode::InvalidRegistration
            }
        }
    }
}

impl Context<'_> {
    /// Only the incarnation that registered last may act (rule 81).
    pub(crate) fn registered(&self, id: BrokerId, epoch: BrokerEpoch) -> Result<&Broker, BrokerError> {
        let broker = self
            .image
            .cluster
            .broker(id)
            .filter(|broker| broker.epoch == epoch);
        broker.ok_or(BrokerError::StaleEpoch { id, epoch })
    }
}

/// A change of a registration that changes nothing yet.
pub(crate) fn registration_change(id: BrokerId, epoch: BrokerEpoch) -> BrokerRegistrationChangeRecord {
    BrokerRegistrationChangeRecord {
        broker_id: id.0,
        broker_epoch: epoch.0,
        ..Default::default()
    }
}

impl Context<'_> {
    /// The record that fences a broker, if it is registered.
    pub(crate) fn fence(&self, id: BrokerId) -> Option<MetadataRecord> {
        let fenced = BrokerRegistrationChangeRecord {
            fenced: 1,
            ..registration_change(id, self.image.cluster.broker(id)?.epoch)
        };
        Some(fenced.into())
    }

    /// What becomes of the partitions of brokers that leave with all their records.
    pub(crate) fn departures(&self, gone: &[BrokerId]) -> Vec<MetadataRecord> {
        let presence = Presence {
            gone,
            ..Presence::default()
        };
        self.partition_changes(presence, NO_DOUBT)
    }
}

/// Decides on the brokers whose sessions have run out: one batch fences them all and moves everything they lead
/// (rule 83). To be asked about once a second. The reply names them.
pub fn fence_expired_brokers(
    context: &Context<'_>,
    sessions: &mut BrokerSessions,
    now_ms: i64,
) -> Decision<Vec<BrokerId>> {
    let expired = sessions.expired(&context.image.cluster, now_ms);
    if expired.is_empty() {
        return Decision::without_records(expired);
    }
    let mut records = context.departures(&expired);
    records.extend(expired.iter().filter_map(|id| context.fence(*id)));
    Decision {
        records,
        reply: expired,
    }
}

/// Fences a broker whose process is known to be dead, without waiting for its session. The reply is whether it was unfenced. If
/// the process lives after all, its next heartbeat unfences it.
pub fn fence_dead_broker(
    context: &Context<'_>,
    sessions: &mut BrokerSessions,
    id: BrokerId,
    epoch: BrokerEpoch,
) -> Decision<bool> {
    if !context.registered(id, epoch).is_ok_and(|broker| !broker.fenced) {
        return Decision::without_records(false);
    }
    sessions.end(id, epoch);
    let mut records = context.departures(&[id]);
    records.extend(context.fence(id));
    Decision { records, reply: true }
}

/// Decides that a broker is forgotten. It stays in the assignment of its partitions, but is neither in sync nor eligible:
/// whoever comes with its id is another one, with empty disks.
pub fn unregister_broker(
    context: &Context<'_>,
    sessions: &mut BrokerSessions,
    id: BrokerId,
) -> Decision<Result<(), BrokerError>> {
    let Some(broker) = context.image.cluster.broker(id) else {
        return Decision::refused(BrokerError::Unknown(id));
    };
    let presence = Presence {
        gone: &[id],
        ..Presence::default()
    };
    let mut records = context.partition_changes(presence, &|_, _, _| Some(id));
    let unregister = UnregisterBrokerRecord {
        broker_id: id.0,
        broker_epoch: broker.epoch.0,
    };
    records.push(unregister.into());
    sessions.end(id, broker.epoch);
    Decision::granted(records, ())
}
