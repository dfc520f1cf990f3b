//! Decisions on a cluster that the tests build from decisions, as a node does.

// Helpers outside `#[test]` functions may unwrap as tests may.
#![cfg(test)]

mod acls;
mod brokers;
mod configs;
mod disks;
mod features;
mod liveness;
mod proposals;
mod quotas;
mod reassignments;
mod restarts;
mod stage;
mod tiers;
mod tokens;
mod topics;
mod users;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use controller::{
    BrokerHeartbeat, BrokerRegistration, BrokerSessions, BrokerWish, ChosenLevels, Context, Decision,
    KeptLogs, Settings, bootstrap_records, default_levels, format_records, heartbeat, register_broker,
};
use metadata::image::{Endpoint, Image, LogPosition, supported_features};
use metadata::{MetadataRecord, Replay};
use model::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, Uuid};

/// How a broker's process ended, as far as its logs tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ended {
    /// Everything is there.
    Whole,
    /// Any log may lack something.
    InDoubt,
}

/// A log and what it says.
pub(crate) struct Cluster {
    pub(crate) settings: Settings,
    pub(crate) sessions: BrokerSessions,
    replay: Replay,
    next_offset: Offset,
    draws: u64,
}

impl Cluster {
    /// A cluster formatted with all defaults, without brokers.
    pub(crate) fn empty() -> Cluster {
        Cluster::formatted(None)
    }

    pub(crate) fn formatted(release: Option<&str>) -> Cluster {
        let mut cluster = Cluster {
            settings: Settings {
                given: Arc::new([("node.id".to_owned(), "3".to_owned())].into()),
                ..Settings::default()
            },
            sessions: BrokerSessions::new(9000),
            replay: Replay::default(),
            next_offset: Offset(1),
            draws: 0,
        };
        let levels = default_levels(release, &ChosenLevels::new()).unwrap();
        cluster.write(bootstrap_records(&format_records(&levels), 1));
        cluster
    }

    /// A cluster of brokers 1 to `count`, each with one log directory, all serving.
    pub(crate) fn of(count: i32) -> Cluster {
        Cluster::of_release(None, count)
    }

    pub(crate) fn of_release(release: Option<&str>, count: i32) -> Cluster {
        let mut cluster = Cluster::formatted(release);
        for id in 1..=count {
            let epoch = cluster.register(id, Ended::Whole);
            cluster.start(id, epoch);
        }
        cluster
    }

    pub(crate) fn image(&self) -> &Image {
        self.replay.image()
    }

    /// Takes a decision and writes its records.
    pub(crate) fn decide<R>(
        &mut self,
        decide: impl FnOnce(&Context<'_>, &mut dyn FnMut() -> u64) -> Decision<R>,
    ) -> R {
        let mut draws = self.draws;
        let mut entropy = || {
            draws += 1;
            draws.wrapping_mul(0x9e37_79b9_7f4a_7c15)
        };
        let context = Context {
            image: self.replay.image(),
            settings: &self.settings,
            next_offset: self.next_offset,
        };
        let decision = decide(&context, &mut entropy);
        self.draws = draws;
        self.write(decision.records);
        decision.reply
    }

    pub(crate) fn context(&self) -> Context<'_> {
        Context {
            image: self.replay.image(),
            settings: &self.settings,
            next_offset: self.next_offset,
        }
    }

    /// Writes the records of one decision, which keep every invariant.
    pub(crate) fn write(&mut self, records: Vec<MetadataRecord>) {
        if records.is_empty() {
            return;
        }
        self.context().check_records(&records).unwrap();
        self.next_offset.0 += records.len() as i64;
        let position = LogPosition {
            offset: Offset(self.next_offset.0 - 1),
            epoch: LeaderEpoch(1),
            timestamp_ms: 0,
        };
        self.replay.apply_batch(&records, position).unwrap();
    }

    /// A new process of a broker registers, after the one before is known to be gone.
    pub(crate) fn register(&mut self, id: i32, ended: Ended) -> BrokerEpoch {
        let registration = self.registration(id, ended);
        self.join(&registration).unwrap()
    }

    pub(crate) fn registration(&self, id: i32, ended: Ended) -> BrokerRegistration {
        let last = self
            .image()
            .cluster
            .broker(BrokerId(id))
            .map(|broker| broker.epoch);
        BrokerRegistration {
            kept: KeptLogs::since(last.filter(|_| ended == Ended::Whole)),
            ..registration(id)
        }
    }

    pub(crate) fn join(
        &mut self,
        registration: &BrokerRegistration,
    ) -> Result<BrokerEpoch, controller::BrokerError> {
        if let Some(before) = self.replay.image().cluster.broker(registration.id) {
            self.sessions.end(before.id, before.epoch);
        }
        let mut sessions = self.sessions.clone();
        let joined = self.decide(|context, _| register_broker(context, &mut sessions, 0, registration));
        self.sessions = sessions;
        joined
    }

    /// A broker that serves says that directories have failed, whether it is heard or not.
    pub(crate) fn fail_dirs(&mut self, id: i32, epoch: BrokerEpoch, failed: &[Uuid]) {
        let beat = BrokerHeartbeat {
            id: BrokerId(id),
            epoch,
            applied: self.image().position.offset,
            wish: BrokerWish::Serve,
            offline_log_dirs: failed.to_vec(),
            cordoned_log_dirs: None,
        };
        let mut sessions = self.sessions.clone();
        let _ = self.decide(|context, _| heartbeat(context, &mut sessions, 0, &beat));
    }

    /// A broker that has caught up says what it wants to be; yields what is written for it.
    pub(crate) fn wish(
        &mut self,
        id: i32,
        epoch: BrokerEpoch,
        wish: BrokerWish,
    ) -> Result<Vec<MetadataRecord>, controller::BrokerError> {
        let beat = BrokerHeartbeat {
            id: BrokerId(id),
            epoch,
            applied: self.image().position.offset,
            wish,
            offline_log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        };
        let decision = heartbeat(&self.context(), &mut self.sessions.clone(), 0, &beat);
        self.write(decision.records.clone());
        decision.reply.map(|_| decision.records)
    }

    pub(crate) fn start(&mut self, id: i32, epoch: BrokerEpoch) {
        self.wish(id, epoch, BrokerWish::Serve).unwrap();
    }

    /// A broker stops in order, without waiting for the others; yields what is written for it.
    pub(crate) fn stop(&mut self, id: i32) -> Vec<MetadataRecord> {
        let epoch = self.image().cluster.broker(BrokerId(id)).unwrap().epoch;
        let wishes = [BrokerWish::ShutDown, BrokerWish::ShutDownNow];
        wishes.map(|wish| self.wish(id, epoch, wish).unwrap()).concat()
    }
}

pub(crate) fn directory(broker: i32) -> Uuid {
    Uuid([broker.unsigned_abs() as u8; 16])
}

/// A new process of a broker, which says nothing of its logs.
pub(crate) fn registration(id: i32) -> BrokerRegistration {
    static PROCESSES: AtomicU64 = AtomicU64::new(1);
    let process = PROCESSES.fetch_add(1, Ordering::Relaxed).to_be_bytes();
    let mut incarnation_id = Uuid([7; 16]);
    incarnation_id.0[..8].copy_from_slice(&process);
    BrokerRegistration {
        id: BrokerId(id),
        incarnation_id,
        endpoints: vec![Endpoint {
            name: Arc::from("PLAINTEXT"),
            host: Arc::from("localhost"),
            port: 9092,
            security_protocol: 0,
        }],
        features: supported_features(),
        rack: None,
        log_dirs: vec![directory(id)],
        kept: KeptLogs::default(),
        amends: None,
    }
}
