//! Who votes: as the configuration says, or as the log itself says (KIP-853).

use std::sync::Arc;

use metadata::batch::ControlRecord;
use model::{BrokerId, Offset, Uuid};
use wire::internal::raft::{Endpoint, KRaftVersionRecord, VotersRecord, VotersRecordVoter};

use crate::changes::{Applicant, KRAFT_VERSIONS};
use crate::error::OpenError;
use crate::quorum_state::Form;
use crate::raft::{ENSEMBLE, History, Node, ReplicaKey, VoterNode, VoterSet};

/// This node as a voter.
#[derive(Clone, Debug, PartialEq)]
pub struct Voter {
    /// `node.id`.
    pub id: i32,
    /// The `directory.id` of the directory with the metadata log.
    pub directory_id: Uuid,
    /// Where it listens as a controller.
    pub endpoints: Vec<Endpoint>,
}

impl Voter {
    /// Its replica of the log.
    pub fn key(&self) -> ReplicaKey {
        ReplicaKey {
            id: BrokerId(self.id),
            directory_id: self.directory_id,
        }
    }

    /// The records that make this node the only voter.
    pub fn records(&self) -> [ControlRecord; 2] {
        records_of(std::slice::from_ref(self))
    }

    fn record(&self) -> VotersRecordVoter {
        Applicant::from(self.clone()).record()
    }
}

/// The replica that a record names.
pub(crate) fn key_of(voter: &VotersRecordVoter) -> ReplicaKey {
    ReplicaKey {
        id: BrokerId(voter.voter_id),
        directory_id: voter.voter_directory_id,
    }
}

/// The records that make these the voters.
pub(crate) fn records_of(voters: &[Voter]) -> [ControlRecord; 2] {
    [
        keeps_its_voters(),
        ControlRecord::Voters(VotersRecord {
            version: 0,
            voters: voters.iter().map(Voter::record).collect(),
        }),
    ]
}

/// The record that says that the quorum keeps its voters itself.
pub(crate) fn keeps_its_voters() -> ControlRecord {
    ControlRecord::KRaftVersion(KRaftVersionRecord {
        version: 0,
        kraft_version: 1,
    })
}

fn not_the_voter(only: ReplicaKey, me: &Voter) -> OpenError {
    OpenError::Voters(format!(
        "the only voter of this quorum is node {} with directory id {}, but this is node {} with directory \
         id {}: check node.id and metadata.log.dir",
        only.id, only.directory_id, me.id, me.directory_id
    ))
}

/// What the log says about the quorum so far.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Known {
    kraft_version: i16,
    voters: Option<VotersRecord>,
    /// Whether the voters stand in the log, not only in the snapshot that a format left.
    in_log: bool,
}

impl History<Known> {
    /// Takes note of control records that stand in the log at an offset; whether they change anything.
    pub(crate) fn note(&mut self, offset: Offset, records: &[ControlRecord]) -> bool {
        if records.is_empty() {
            return false;
        }
        let mut known = self.latest().clone();
        known.note(records, true);
        let is_news = known != *self.latest();
        if is_news {
            self.changed(offset, known);
        }
        is_news
    }
}

impl Known {
    /// Takes note of control records; those of the snapshot that a format left are not in the log yet.
    pub(crate) fn note(&mut self, records: &[ControlRecord], in_log: bool) {
        for record in records {
            match record {
                ControlRecord::KRaftVersion(record) => self.kraft_version = record.kraft_version,
                ControlRecord::Voters(record) => {
                    self.voters = Some(record.clone());
                    self.in_log = in_log;
                }
                ControlRecord::LeaderChange(_)
                | ControlRecord::SnapshotHeader(_)
                | ControlRecord::SnapshotFooter(_) => {}
            }
        }
    }

    /// What a format says to a node that is to join is a guess: the quorum keeps its voters once they are known.
    pub(crate) fn kraft_version(&self) -> i16 {
        self.kept().map_or(0, |_| self.kraft_version)
    }

    /// The record of the voters, where the quorum keeps them itself.
    pub(crate) fn kept(&self) -> Option<&VotersRecord> {
        self.voters.as_ref().filter(|_| self.kraft_version > 0)
    }

    /// Whether it says of a node what the node would.
    pub(crate) fn describes(&self, me: &Voter) -> bool {
        let mut voters = self.kept().into_iter().flat_map(|kept| &kept.voters);
        voters.any(|voter| {
            let versions = &voter.kraft_version_feature;
            key_of(voter) == me.key()
                && voter.endpoints == me.endpoints
                && (versions.min_supported_version..=versions.max_supported_version) == KRAFT_VERSIONS
        })
    }

    pub(crate) fn form(&self) -> Form {
        if self.kraft_version > 0 {
            Form::Dynamic
        } else {
            Form::Static
        }
    }

    /// The control records a snapshot carries on.
    pub(crate) fn records(&self) -> Vec<ControlRecord> {
        match &self.voters {
            Some(voters) if self.kraft_version > 0 => vec![
                ControlRecord::KRaftVersion(KRaftVersionRecord {
                    version: 0,
                    kraft_version: self.kraft_version,
                }),
                ControlRecord::Voters(voters.clone()),
            ],
            _ => Vec::new(),
        }
    }

    fn check_version(&self) -> Result<(), OpenError> {
        match self.kraft_version {
            ..=1 => Ok(()),
            level => Err(OpenError::Voters(format!(
                "the quorum uses kraft.version {level}, but this version supports only 0 and 1"
            ))),
        }
    }

    /// Whether this node can find a leader, and is the voter that its id names.
    pub(crate) fn check_member(
        &self,
        me: &Voter,
        configured: &VoterSet,
        bootstrap: &[Node],
    ) -> Result<(), OpenError> {
        self.check_version()?;
        let voters = self.voters();
        if voters.is_some() && configured.has(ENSEMBLE) {
            return Err(OpenError::Voters(
                "this directory belongs to a KRaft cluster; remove zookeeper.connect".to_owned(),
            ));
        }
        let voters = voters.as_ref().unwrap_or(configured);
        // Who knows other controllers may have a new disk, and no more of the log yet than its beginning.
        if let [only] = voters.0.as_slice()
            && bootstrap.len() < 2
            && only.key.id.0 == me.id
            && !only.key.is_same(me.key())
        {
            return Err(not_the_voter(only.key, me));
        }
        if voters.0.is_empty() && bootstrap.is_empty() {
            return Err(OpenError::Voters(
                "no controller quorum is configured; format the directory with --standalone, or set \
                 controller.quorum.bootstrap.servers or controller.quorum.voters=ID@HOST:PORT"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    /// The voters that the quorum keeps itself; `None` where the configuration names them.
    pub(crate) fn voters(&self) -> Option<VoterSet> {
        let record = self.kept()?;
        let voter = |voter: &VotersRecordVoter| VoterNode {
            key: key_of(voter),
            node: Node {
                id: BrokerId(voter.voter_id),
                endpoints: Arc::from(voter.endpoints.as_slice()),
            },
        };
        Some(VoterSet(record.voters.iter().map(voter).collect()))
    }

    /// What a leader tells about voters when its epoch begins, with where it listens now: nothing when the log says it
    /// already.
    pub(crate) fn to_tell(&self, me: &Voter) -> Vec<ControlRecord> {
        let Some(said) = self.kept() else {
            return Vec::new();
        };
        let mut now = said.clone();
        let mine = now
            .voters
            .iter_mut()
            .find(|voter| key_of(voter).is_same(me.key()));
        if let Some(mine) = mine {
            *mine = me.record();
        }
        if self.in_log && now == *said {
            return Vec::new();
        }
        vec![keeps_its_voters(), ControlRecord::Voters(now)]
    }
}
