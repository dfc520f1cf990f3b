//! Nodes that join: who may, under which epoch, and what becomes of the partitions that a broker held before (rules 80, 81
//! and 85).
//!
//! What a broker still has, only the broker knows: it says so, log by log. No setting of a topic tells it; a node of
//! Apache Kafka may have lost what a durable topic had, and a setting may be younger than the loss.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::image::{
    Broker, Controller, DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED, Endpoint, LevelRange, METADATA_VERSION,
    Partition, SupportedFeatures, Topic,
};
use model::{BrokerEpoch, BrokerId, Offset, Uuid};

use crate::brokers::BrokerError;
use crate::leadership::Presence;
use crate::sessions::BrokerSessions;
use crate::{Context, Decision};

/// The level of `metadata.version` from which on controllers register (KIP-919).
pub const CONTROLLER_REGISTRATION: i16 = 15;
/// The level of `metadata.version` from which on records name log directories (KIP-858).
pub const DIRECTORY_ASSIGNMENT: i16 = 17;
/// The first ids, which stand for something else than a directory (KIP-858).
const RESERVED_DIRECTORIES: u128 = 100;
/// What a node may say of itself. It is one record, which has to fit into a batch that followers fetch in time.
const REGISTRATION_BYTES_MAX: usize = 64 << 10;
/// What a listener, a feature or a directory takes beside its texts.
const ENTRY_BYTES: usize = 16;

/// What a broker's logs still have of all that ever counted: of what it told a leader, or acknowledged as one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeptLogs {
    /// The registration since which every log kept it; `None` as soon as one is in doubt. All that a broker of Apache
    /// Kafka says: there it stands for a clean end.
    pub previous_broker_epoch: Option<BrokerEpoch>,
    /// The registration since which all but the doubtful logs kept it.
    pub kept_broker_epoch: Option<BrokerEpoch>,
    /// The logs that may lack something: partitions by the ids of their topics.
    pub doubtful: BTreeMap<Uuid, BTreeSet<i32>>,
}

impl KeptLogs {
    /// Everything is there that was since a registration.
    pub fn since(epoch: Option<BrokerEpoch>) -> KeptLogs {
        KeptLogs {
            previous_broker_epoch: epoch,
            ..KeptLogs::default()
        }
    }

    /// `dirs` are the directories that it speaks of.
    fn keeps(&self, last: &Broker, dirs: &[Uuid], topic: Uuid, partition: i32) -> bool {
        let is_doubtful = self
            .doubtful
            .get(&topic)
            .is_some_and(|all| all.contains(&partition));
        let since = [self.previous_broker_epoch, self.kept_broker_epoch];
        // It names the newest registration that was committed when it had locked its directories. A later one for the same
        // was under way then, of a process that had ended: nothing has counted under that.
        let is_stillborn = self.kept_broker_epoch.is_some_and(|seen| seen < last.epoch)
            && !dirs.is_empty()
            && last.log_dirs == dirs;
        !is_doubtful && (since.contains(&Some(last.epoch)) || is_stillborn)
    }
}

/// A broker that wants to join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerRegistration {
    /// Its id.
    pub id: BrokerId,
    /// Drawn by its process.
    pub incarnation_id: Uuid,
    /// Where it listens.
    pub endpoints: Vec<Endpoint>,
    /// What it can work with.
    pub features: SupportedFeatures,
    /// Its rack.
    pub rack: Option<Arc<str>>,
    /// Its log directories.
    pub log_dirs: Vec<Uuid>,
    /// What they still have.
    pub kept: KeptLogs,
    /// The registration that this only amends (`docs/design/operations.md`); `None`
    /// from a process that starts, or that does not tell.
    pub amends: Option<BrokerEpoch>,
}

/// A controller that wants to join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControllerRegistration {
    /// Its id.
    pub id: i32,
    /// Drawn by its process.
    pub incarnation_id: Uuid,
    /// Where it listens.
    pub endpoints: Vec<Endpoint>,
    /// What it can work with.
    pub features: SupportedFeatures,
}

impl Context<'_> {
    fn check_features(&self, features: &SupportedFeatures) -> Result<(), BrokerError> {
        for (feature, level) in self.image.features.iter() {
            let none = LevelRange { min: 0, max: 0 };
            let supported = features.get(feature).copied().unwrap_or(none);
            if !(supported.min..=supported.max).contains(&level) {
                return Err(BrokerError::Feature {
                    feature: feature.clone(),
                    level,
                    supported,
                });
            }
        }
        Ok(())
    }

    fn check_directories(&self, registration: &BrokerRegistration) -> Result<(), BrokerError> {
        let wrong = |text: String| Err(BrokerError::Directories(text));
        let distinct: BTreeSet<Uuid> = registration.log_dirs.iter().copied().collect();
        if registration.log_dirs.is_empty() {
            return wrong("a broker must have at least one log directory".to_owned());
        }
        if distinct.len() < registration.log_dirs.len() {
            return wrong("two log directories have the same directory.id".to_owned());
        }
        if let Some(reserved) = distinct
            .iter()
            .find(|id| u128::from_be_bytes(id.0) < RESERVED_DIRECTORIES)
        {
            return wrong(format!("directory id {reserved} is reserved"));
        }
        let mut others = self
            .image
            .cluster
            .brokers()
            .filter(|broker| broker.id != registration.id);
        let shared = others.find_map(|other| {
            let shared = other
                .log_dirs
                .iter()
                .find(|directory| distinct.contains(directory))?;
            Some((other.id, *shared))
        });
        match shared {
            Some((other, shared)) => wrong(format!("directory {shared} belongs to broker {other}")),
            None => Ok(()),
        }
    }

    /// In the order of Apache Kafka, whose brokers are told one thing at a time.
    fn check_registration(&self, registration: &BrokerRegistration) -> Result<(), BrokerError> {
        let features = &registration.features;
        check_size(&registration.endpoints, features, &registration.log_dirs)?;
        if self.names_directories() {
            self.check_directories(registration)?;
        }
        if !features.contains_key(METADATA_VERSION) {
            return Err(BrokerError::WithoutLevels);
        }
        self.check_features(features)
    }

    pub(crate) fn names_directories(&self) -> bool {
        let level = self.image.features.metadata_version();
        level.is_none_or(|level| level >= DIRECTORY_ASSIGNMENT)
    }
}

fn check_size(
    endpoints: &[Endpoint],
    features: &SupportedFeatures,
    dirs: &[Uuid],
) -> Result<(), BrokerError> {
    let listeners = endpoints.iter().map(|it| it.name.len() + it.host.len());
    let texts: usize = listeners.chain(features.keys().map(|name| name.len())).sum();
    match texts + ENTRY_BYTES * (endpoints.len() + features.len() + dirs.len()) {
        ..=REGISTRATION_BYTES_MAX => Ok(()),
        bytes => Err(BrokerError::TooLarge(bytes)),
    }
}

/// Decides on a broker that joins: fenced until it asks to serve, under an epoch that is the offset of its registration.
/// It leaves every in-sync set, and stays eligible only where it says that it kept everything. Another process with its id
/// is refused as long as the session of the first one lasts, unless it has one of its directories: a process locks those as
/// long as it lives. The same process, whose answer was lost or whose directories are others by now, gets its epoch
/// again.
///
/// Brokers that ended together leave together, so that all stay eligible: one after the other they would leave everything to
/// the last, which may never come. So a broker waits while it would leave a partition to those alone that this controller
/// has not heard yet: until they are heard, come back as well, or are fenced with it.
pub fn register_broker(
    context: &Context<'_>,
    sessions: &mut BrokerSessions,
    now_ms: i64,
    registration: &BrokerRegistration,
) -> Decision<Result<BrokerEpoch, BrokerError>> {
    let id = registration.id;
    let existing = context.image.cluster.broker(id);
    let is_same = existing.is_some_and(|existing| existing.incarnation_id == registration.incarnation_id);
    // It may come late, from a process that has ended: as a registration it would put its successor out.
    if let Some(epoch) = registration.amends.filter(|_| !is_same) {
        return Decision::refused(BrokerError::StaleEpoch { id, epoch });
    }
    let has_its_lock = |existing: &Broker| {
        let mut dirs = existing.log_dirs.iter();
        dirs.any(|dir| registration.log_dirs.contains(dir))
    };
    // Another one has registered since this one locked the directories: one of the two has ended, and its request came
    // late. The session tells which. Who lives asks again, whereas who is put out halts.
    let has_come_after = |existing: &Broker| {
        let seen = registration.kept.kept_broker_epoch;
        seen.is_some_and(|seen| seen < existing.epoch)
    };
    let is_taken = existing.is_some_and(|existing| {
        (!has_its_lock(existing) || has_come_after(existing)) && sessions.is_live(existing, now_ms)
    });
    if !is_same && is_taken {
        return Decision::refused(BrokerError::Duplicate(id));
    }
    if let Err(error) = context.check_registration(registration) {
        return Decision::refused(error);
    }
    let amended = existing.filter(|_| is_same);
    let epoch = amended.map_or(BrokerEpoch(context.next_offset.0), |existing| existing.epoch);
    let broker = Broker {
        id,
        epoch,
        incarnation_id: registration.incarnation_id,
        endpoints: sorted(&registration.endpoints),
        features: registration.features.clone(),
        rack: registration.rack.clone(),
        fenced: amended.is_none_or(|existing| existing.fenced),
        in_controlled_shutdown: amended.is_some_and(|existing| existing.in_controlled_shutdown),
        is_migrating_zk_broker: false,
        log_dirs: if context.names_directories() {
            registration.log_dirs.clone()
        } else {
            Vec::new()
        },
        cordoned_log_dirs: amended.map_or_else(Vec::new, |existing| existing.cordoned_log_dirs.clone()),
    };
    if let Some(existing) = amended {
        return Decision::granted(context.amend(existing, &broker, &registration.kept), epoch);
    }
    let mut records = match context.ended_with(sessions, id) {
        Ok(others) => context.leave_in_sync_sets(registration, existing, &others),
        Err(error) => return Decision::refused(error),
    };
    sessions.heard(id, epoch, Offset::NONE, now_ms);
    records.push(broker.to_record().into());
    Decision::granted(records, epoch)
}

/// In the order in which the image has them.
fn sorted(endpoints: &[Endpoint]) -> Vec<Endpoint> {
    let mut endpoints = endpoints.to_vec();
    endpoints.sort_by(|a, b| a.name.cmp(&b.name));
    endpoints
}

impl Context<'_> {
    /// The other brokers that have ended like this one, and wait to join again.
    fn ended_with(&self, sessions: &mut BrokerSessions, id: BrokerId) -> Result<Vec<BrokerId>, BrokerError> {
        let cluster = &self.image.cluster;
        let Some(serving) = cluster.broker(id).filter(|broker| !broker.fenced) else {
            return Ok(Vec::new());
        };
        sessions.succeed(serving);
        let mut ended = sessions.succeeded(cluster);
        if self.leaves_to_unheard(sessions, &ended) {
            return Err(BrokerError::OthersUnheard(id));
        }
        ended.retain(|other| *other != id);
        Ok(ended)
    }

    /// Whether fencing these brokers would leave a partition to those alone that this controller has not heard yet.
    pub fn leaves_to_unheard(&self, sessions: &BrokerSessions, ended: &[BrokerId]) -> bool {
        let cluster = &self.image.cluster;
        let is_unheard = |id: &BrokerId| cluster.broker(*id).is_some_and(|it| sessions.is_unheard(it));
        let is_left_to_unheard = |(topic, _, partition): (&Arc<Topic>, i32, &Arc<Partition>)| {
            let stay = || partition.isr.iter().filter(|member| !ended.contains(member));
            // Who leaves fewer than the minimum stays eligible all the same.
            let enough = || match self.image.features.elr_enabled() {
                true => self.min_insync_replicas(&topic.name, partition),
                false => 1,
            };
            stay().all(is_unheard) && (enough()..partition.isr.len()).contains(&stay().count())
        };
        self.image.topics.partitions().any(is_left_to_unheard)
    }

    /// `others` leave with it, and are fenced.
    fn leave_in_sync_sets(
        &self,
        registration: &BrokerRegistration,
        existing: Option<&Broker>,
        others: &[BrokerId],
    ) -> Vec<metadata::MetadataRecord> {
        let id = registration.id;
        let dirs_before = existing.map_or(&[][..], |existing| &existing.log_dirs);
        let all_dirs_are_back = dirs_before.iter().all(|dir| registration.log_dirs.contains(dir));
        let keeps = |topic: &Topic, index: i32, partition: &Partition| {
            let is_placed = match partition.directory_of(id) {
                // It may have been in any: in one that is missing too, and an empty one in its place is no replica.
                None | Some(DIRECTORY_MIGRATING | DIRECTORY_UNASSIGNED) => all_dirs_are_back,
                // What lies in a directory that is not there leads nowhere until it is back, or is made anew elsewhere.
                Some(_) => true,
            };
            is_placed
                && existing.is_some_and(|last| {
                    registration
                        .kept
                        .keeps(last, &registration.log_dirs, topic.id, index)
                })
        };
        let presence = Presence {
            gone: &[&[id], others].concat(),
            ..Presence::default()
        };
        let mut records = self.partition_changes(presence, &|topic, index, partition| {
            let holds = partition.replicas.contains(&id);
            (holds && !keeps(topic, index, partition)).then_some(id)
        });
        records.extend(others.iter().filter_map(|other| self.fence(*other)));
        records
    }
}

/// Decides on a controller that joins.
///
/// # Errors
/// Where the cluster's `metadata.version` does not know such records. Nothing is lost by that: such a cluster does without.
pub fn register_controller(
    context: &Context<'_>,
    registration: &ControllerRegistration,
) -> Decision<Result<(), BrokerError>> {
    let level = context.image.features.metadata_version();
    if let Some(level) = level.filter(|level| *level < CONTROLLER_REGISTRATION) {
        let needs = CONTROLLER_REGISTRATION;
        return Decision::refused(BrokerError::Level { level, needs });
    }
    if let Err(error) = check_size(&registration.endpoints, &registration.features, &[]) {
        return Decision::refused(error);
    }
    let controller = Controller {
        id: registration.id,
        incarnation_id: registration.incarnation_id,
        zk_migration_ready: false,
        endpoints: sorted(&registration.endpoints),
        features: registration.features.clone(),
    };
    let records = if context.image.cluster.controller(registration.id) == Some(&controller) {
        Vec::new()
    } else {
        vec![controller.to_record().into()]
    };
    Decision::granted(records, ())
}
