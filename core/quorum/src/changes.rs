//! Changes of who votes (KIP-853), as the leader decides them: one at a time, so that a majority before and a majority
//! after always share a voter (rule 91). Nothing is written here, and nothing waits: who is refused asks again.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use metadata::batch::ControlRecord;
use model::{BrokerId, ErrorCode, Uuid};
use wire::internal::raft::{KRaftVersionFeature, VotersRecord, VotersRecordVoter};

use crate::raft::{Raft, ReplicaKey};
use crate::voters::{Known, Voter, keeps_its_voters, key_of};

/// The levels of `kraft.version` that this version works with.
pub const KRAFT_VERSIONS: RangeInclusive<i16> = 0..=1;

/// What a controller says of itself.
#[derive(Clone, Debug, PartialEq)]
pub struct Applicant {
    /// Who it is, and where it listens.
    pub voter: Voter,
    /// The levels of `kraft.version` that it works with.
    pub kraft_versions: RangeInclusive<i16>,
}

impl From<Voter> for Applicant {
    /// A node of this version.
    fn from(voter: Voter) -> Applicant {
        Applicant {
            voter,
            kraft_versions: KRAFT_VERSIONS,
        }
    }
}

impl Applicant {
    pub(crate) fn record(&self) -> VotersRecordVoter {
        VotersRecordVoter {
            voter_id: self.voter.id,
            voter_directory_id: self.voter.directory_id,
            endpoints: self.voter.endpoints.clone(),
            kraft_version_feature: KRaftVersionFeature {
                min_supported_version: *self.kraft_versions.start(),
                max_supported_version: *self.kraft_versions.end(),
            },
        }
    }

    fn keeps_voters(&self) -> Result<(), Unchanged> {
        match self.kraft_versions.contains(&1) {
            true => Ok(()),
            false => Err(Unchanged::TooOld(BrokerId(self.voter.id))),
        }
    }
}

/// What a leader is asked for.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// AddRaftVoter: a node that follows the log is to vote.
    Add(Applicant),
    /// RemoveRaftVoter: a voter is to vote no more; it may be the leader.
    Remove(ReplicaKey),
    /// UpdateRaftVoter: a voter says where it listens. Where the configuration names the voters, that is kept in mind for
    /// [`Change::Upgrade`].
    Update(Applicant),
    /// `kraft.version` 1: the voters of the configuration go into the log, each with its directory.
    Upgrade,
}

/// Why the voters stay as they are.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unchanged {
    /// Another node leads, or none.
    #[error("this node is not the quorum leader")]
    NotLeader,
    /// Two changes side by side could leave two majorities that share nobody.
    #[error("the previous voter change or leader election is not committed yet")]
    Busy,
    /// `kraft.version` 0.
    #[error(
        "the quorum is static (controller.quorum.voters, kraft.version 0); make it dynamic with `gracchus \
         quorum add` or `kafka-features upgrade --feature kraft.version=1`"
    )]
    Configured,
    /// There are none.
    #[error(
        "this cluster has no voters: its controller is elected through ZooKeeper among all eligible nodes"
    )]
    Ensemble,
    /// No id, or no directory.
    #[error("a voter requires a node.id and a metadata directory id")]
    Unnamed,
    /// Its id votes already, with this directory or another.
    #[error("node {} is already a voter, with directory id {}", .0.id, .0.directory_id)]
    Duplicate(ReplicaKey),
    /// No such voter.
    #[error("node {} with directory id {} is not a voter", .0.id, .0.directory_id)]
    NotFound(ReplicaKey),
    /// A quorum needs one.
    #[error("node {0} is the last voter: add another first")]
    Last(BrokerId),
    /// It does not know `kraft.version` 1.
    #[error("node {0} does not support kraft.version 1: upgrade it first")]
    TooOld(BrokerId),
    /// What is meant for it would reach another.
    #[error("voter {0} has the same address; give each controller a unique address in advertised.listeners")]
    SameAddress(BrokerId),
    /// It does not fetch.
    #[error(
        "node {} with directory id {} is not fetching the metadata log; start it with this cluster's \
         controllers in controller.quorum.bootstrap.servers", .0.id, .0.directory_id
    )]
    Unheard(ReplicaKey),
    /// Commits would wait for it.
    #[error("node {id} is still catching up with the metadata log: it is {lacks} records behind")]
    Behind {
        /// The node.
        id: BrokerId,
        /// How many offsets.
        lacks: i64,
    },
    /// The change would be the last thing that the quorum does.
    #[error("a majority of the remaining voters would not be online: start node {0}, or remove it first")]
    NoMajority(BrokerId),
    /// Its directory is not known.
    #[error(
        "voter {0} has not reported its directory id to the leader; all voters must be online and run a \
         version that reports it"
    )]
    Untold(BrokerId),
}

impl Unchanged {
    /// The code in a response. What time may mend is a timeout, as Apache Kafka has it.
    pub fn code(&self) -> ErrorCode {
        match self {
            Unchanged::NotLeader => ErrorCode::NotLeaderOrFollower,
            Unchanged::Configured | Unchanged::Ensemble => ErrorCode::UnsupportedVersion,
            Unchanged::Duplicate(_) => ErrorCode::DuplicateVoter,
            Unchanged::NotFound(_) | Unchanged::Last(_) => ErrorCode::VoterNotFound,
            Unchanged::Unnamed | Unchanged::TooOld(_) | Unchanged::SameAddress(_) => {
                ErrorCode::InvalidRequest
            }
            Unchanged::Busy
            | Unchanged::Unheard(_)
            | Unchanged::Behind { .. }
            | Unchanged::NoMajority(_)
            | Unchanged::Untold(_) => ErrorCode::RequestTimedOut,
        }
    }
}

/// What a decision looks at.
pub(crate) struct Deciding<'a> {
    pub(crate) raft: &'a Raft,
    pub(crate) known: &'a Known,
    pub(crate) me: &'a Voter,
    /// What the voters of the configuration have said of themselves.
    pub(crate) told: &'a BTreeMap<BrokerId, Applicant>,
    /// Whether nothing is open that a change has to wait for.
    pub(crate) is_free: bool,
    pub(crate) now_ms: i64,
}

impl Deciding<'_> {
    /// The records of a change; none where the log has nothing to learn.
    pub(crate) fn decide(&self, change: &Change) -> Result<Vec<ControlRecord>, Unchanged> {
        if !self.raft.is_leader() {
            return Err(Unchanged::NotLeader);
        }
        if self.raft.is_of_ensemble() {
            return Err(Unchanged::Ensemble);
        }
        let named = match change {
            Change::Add(applicant) | Change::Update(applicant) => applicant.voter.key(),
            Change::Remove(key) => *key,
            Change::Upgrade => self.me.key(),
        };
        if named.id.0 < 0 || named.directory_id == Uuid::ZERO {
            return Err(Unchanged::Unnamed);
        }
        if !self.is_free {
            return Err(Unchanged::Busy);
        }
        let Some(before) = self.known.kept() else {
            return match change {
                Change::Upgrade => Ok(vec![keeps_its_voters(), record(self.of_configuration()?)]),
                Change::Update(_) if self.raft.voters().latest().has(named) => Ok(Vec::new()),
                Change::Update(_) => Err(Unchanged::NotFound(named)),
                Change::Add(_) | Change::Remove(_) => Err(Unchanged::Configured),
            };
        };
        let mut voters = before.voters.clone();
        match change {
            Change::Add(applicant) => self.add(&mut voters, applicant)?,
            Change::Remove(key) => self.remove(&mut voters, *key)?,
            Change::Update(applicant) => {
                applicant.keeps_voters()?;
                let own = voters.iter_mut().find(|voter| key_of(voter) == named);
                *own.ok_or(Unchanged::NotFound(named))? = applicant.record();
            }
            Change::Upgrade => {}
        }
        Ok(match voters == before.voters {
            true => Vec::new(),
            false => vec![record(voters)],
        })
    }

    fn add(&self, voters: &mut Vec<VotersRecordVoter>, applicant: &Applicant) -> Result<(), Unchanged> {
        let key = applicant.voter.key();
        if let Some(voter) = voters.iter().find(|voter| voter.voter_id == key.id.0) {
            return Err(Unchanged::Duplicate(key_of(voter)));
        }
        applicant.keeps_voters()?;
        let shares_address = |voter: &&VotersRecordVoter| {
            let mut own = applicant.voter.endpoints.iter();
            own.any(|own| (voter.endpoints.iter()).any(|it| it.host == own.host && it.port == own.port))
        };
        if let Some(voter) = voters.iter().find(shares_address) {
            return Err(Unchanged::SameAddress(BrokerId(voter.voter_id)));
        }
        match self.raft.lag_of(key, self.now_ms) {
            None => return Err(Unchanged::Unheard(key)),
            Some(0) => {}
            Some(lacks) => return Err(Unchanged::Behind { id: key.id, lacks }),
        }
        voters.push(applicant.record());
        voters.sort_by_key(|voter| voter.voter_id);
        Ok(())
    }

    fn remove(&self, voters: &mut Vec<VotersRecordVoter>, key: ReplicaKey) -> Result<(), Unchanged> {
        let place = voters.iter().position(|voter| key_of(voter) == key);
        voters.remove(place.ok_or(Unchanged::NotFound(key))?);
        if voters.is_empty() {
            return Err(Unchanged::Last(key.id));
        }
        let silent: Vec<ReplicaKey> = (voters.iter().map(key_of))
            .filter(|key| !self.is_heard(*key))
            .collect();
        match silent.first() {
            Some(first) if silent.len() * 2 >= voters.len() => Err(Unchanged::NoMajority(first.id)),
            _ => Ok(()),
        }
    }

    /// The voters of the configuration, as they have described themselves.
    fn of_configuration(&self) -> Result<Vec<VotersRecordVoter>, Unchanged> {
        let described = |id: BrokerId| {
            if id.0 == self.me.id {
                return Ok(Applicant::from(self.me.clone()).record());
            }
            // It may have come back with another disk since it told.
            let told = self.told.get(&id).filter(|told| self.is_heard(told.voter.key()));
            let told = told.ok_or(Unchanged::Untold(id))?;
            told.keeps_voters().map(|()| told.record())
        };
        let mut ids: Vec<BrokerId> = self.raft.voters().latest().0.iter().map(|it| it.key.id).collect();
        ids.sort_unstable();
        ids.into_iter().map(described).collect()
    }

    fn is_heard(&self, key: ReplicaKey) -> bool {
        self.raft.lag_of(key, self.now_ms).is_some()
    }
}

fn record(voters: Vec<VotersRecordVoter>) -> ControlRecord {
    ControlRecord::Voters(VotersRecord { version: 0, voters })
}
