//! The file `quorum-state`: the newest epoch, who leads in it and who has this node's vote; durable before anybody is told
//! (rule 89).

use std::path::Path;

use model::{BrokerId, LeaderEpoch, Uuid};
use storage::Disk;

use crate::error::{LogError, OpenError, log_disk};
use crate::raft::{ENSEMBLE, Remembered, ReplicaKey, VoterSet};

pub(crate) const QUORUM_STATE: &str = "quorum-state";

/// Whether the voters stand in the configuration, or in the log itself (KIP-853).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// `kraft.version` 0.
    Static,
    /// `kraft.version` 1.
    Dynamic,
}

/// What the file says; nothing where there is none.
pub(crate) fn read(disk: &dyn Disk, dir: &Path) -> Result<Remembered, OpenError> {
    let path = dir.join(QUORUM_STATE);
    let Some(content) = disk.read_if_there(&path).map_err(crate::error::disk(&path))? else {
        return Ok(Remembered::of(LeaderEpoch(0)));
    };
    parse(&content).ok_or_else(|| OpenError::File {
        path,
        what: "leaderEpoch is missing; delete the file if this is the only controller in the quorum"
            .to_owned(),
    })
}

/// Whether an ensemble was the voter when the file was written.
pub(crate) fn is_of_ensemble(disk: &dyn Disk, dir: &Path) -> Result<bool, OpenError> {
    let path = dir.join(QUORUM_STATE);
    let content = disk.read_if_there(&path).map_err(crate::error::disk(&path))?;
    let voter = content.and_then(|it| field(std::str::from_utf8(&it).ok()?, "voterId")?.parse().ok());
    Ok(voter == Some(ENSEMBLE.id.0))
}

pub(crate) fn write(
    disk: &dyn Disk,
    dir: &Path,
    form: Form,
    voters: &VoterSet,
    remembered: Remembered,
) -> Result<(), LogError> {
    let path = dir.join(QUORUM_STATE);
    let content = render(form, voters, remembered);
    disk.replace(&path, content.as_bytes()).map_err(log_disk(&path))
}

/// Either form is a flat object of numbers and texts without escapes, but for the list of voters.
fn parse(content: &[u8]) -> Option<Remembered> {
    let text = std::str::from_utf8(content).ok()?;
    let epoch: i32 = field(text, "leaderEpoch")?
        .parse()
        .ok()
        .filter(|epoch| *epoch >= 0)?;
    let id = |name: &str| -> Option<BrokerId> {
        let id: i32 = field(text, name)?.parse().ok()?;
        (id >= 0).then_some(BrokerId(id))
    };
    let directory = || field(text, "votedDirectoryId")?.trim_matches('"').parse().ok();
    Some(Remembered {
        epoch: LeaderEpoch(epoch),
        leader: id("leaderId"),
        voted: id("votedId").map(|id| ReplicaKey {
            id,
            directory_id: directory().unwrap_or(Uuid::ZERO),
        }),
    })
}

fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(&format!("\"{name}\""))?;
    let value = rest.trim_start().strip_prefix(':')?;
    let end = value.find([',', '}'])?;
    value.get(..end).map(str::trim)
}

fn render(form: Form, voters: &VoterSet, remembered: Remembered) -> String {
    let Remembered { epoch, leader, voted } = remembered;
    let leader = leader.unwrap_or(BrokerId::NONE);
    let voted_id = voted.map_or(BrokerId::NONE, |voted| voted.id);
    match form {
        Form::Static => {
            let ids = voters
                .0
                .iter()
                .map(|voter| format!("{{\"voterId\":{}}}", voter.key.id));
            let ids = ids.collect::<Vec<_>>().join(",");
            format!(
                "{{\"clusterId\":\"\",\"leaderId\":{leader},\"leaderEpoch\":{epoch},\"votedId\":{voted_id},\
                 \"appliedOffset\":0,\"currentVoters\":[{ids}],\"data_version\":0}}"
            )
        }
        Form::Dynamic => {
            let directory = voted.map_or(Uuid::ZERO, |voted| voted.directory_id);
            format!(
                "{{\"leaderId\":{leader},\"leaderEpoch\":{epoch},\"votedId\":{voted_id},\"votedDirectoryId\":\
                 \"{directory}\",\"data_version\":1}}"
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use crate::raft::{Node, VoterNode};

    use super::*;

    fn voters() -> VoterSet {
        let key = ReplicaKey {
            id: BrokerId(1),
            directory_id: Uuid::ZERO,
        };
        let node = Node {
            id: BrokerId(1),
            endpoints: Arc::new([]),
        };
        VoterSet(vec![VoterNode { key, node }])
    }

    fn led(epoch: i32) -> Remembered {
        Remembered {
            epoch: LeaderEpoch(epoch),
            leader: Some(BrokerId(1)),
            voted: None,
        }
    }

    #[test]
    fn the_file_is_the_one_apache_kafka_writes() {
        let golden = "{\"clusterId\":\"\",\"leaderId\":1,\"leaderEpoch\":1,\"votedId\":-1,\"appliedOffset\":0,\
                      \"currentVoters\":[{\"voterId\":1}],\"data_version\":0}";
        assert_eq!(render(Form::Static, &voters(), led(1)), golden);
        let golden = "{\"leaderId\":1,\"leaderEpoch\":3,\"votedId\":-1,\
                      \"votedDirectoryId\":\"AAAAAAAAAAAAAAAAAAAAAA\",\"data_version\":1}";
        assert_eq!(render(Form::Dynamic, &voters(), led(3)), golden);
    }

    #[test]
    fn what_was_remembered_reads_back_in_either_form() {
        let voted = Remembered {
            epoch: LeaderEpoch(42),
            leader: None,
            voted: Some(ReplicaKey {
                id: BrokerId(2),
                directory_id: Uuid([7; 16]),
            }),
        };
        for remembered in [led(7), voted] {
            let file = render(Form::Dynamic, &voters(), remembered);
            assert_eq!(parse(file.as_bytes()), Some(remembered));
            let file = render(Form::Static, &voters(), remembered);
            let found = parse(file.as_bytes()).unwrap();
            assert_eq!((found.epoch, found.leader), (remembered.epoch, remembered.leader));
            assert_eq!(found.voted.map(|key| key.id), remembered.voted.map(|key| key.id));
        }
        assert_eq!(
            parse(b"{ \"leaderEpoch\" : 5 }").map(|found| found.epoch),
            Some(LeaderEpoch(5))
        );
        for bad in [
            "",
            "{}",
            "{\"leaderEpoch\":-1}",
            "{\"leaderEpoch\":99999999999}",
            "{\"leaderEpoch\":1",
        ] {
            assert_eq!(parse(bad.as_bytes()), None, "{bad}");
        }
    }
}
