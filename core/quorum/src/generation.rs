//! Which quorum a node belongs to, once one was recovered (`docs/design/quorum.md`).
//!
//! A recovery begins a new history of the metadata log. No epoch could keep it apart from the old one, which the lost voters
//! may go on with: a higher epoch would be followed, and a lower one overtaken. So the nodes of a quorum speak with those of
//! their own generation only. This file has the name of a generation, and the marks beside the log.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use model::{LeaderEpoch, Offset, Uuid};
use storage::Disk;

use crate::error::{LogError, OpenError, disk, log_disk};
use crate::format::folder;
use crate::raft::LogPoint;
use crate::{Voter, VoterEndpoint};

/// The generation of the log beside it.
pub(crate) const GENERATION: &str = "gracchus-generation";
/// A later one that this node has heard of.
const SUPERSEDED: &str = "gracchus-superseded";
/// Where the voters before listened: a line each, port and host.
pub(crate) const LOST_VOTERS: &str = "gracchus-lost-voters";
/// No name is longer. It may come from anybody, and is printed.
const NAME_MAX: usize = 512;

/// One recovery. Its name says all that a node needs to join it.
#[derive(Clone, Debug, PartialEq)]
pub struct Generation {
    /// How many recoveries there were, with this one.
    pub number: u32,
    /// Tells it from another one of the same number.
    pub id: Uuid,
    /// The end of the copy that it was made from.
    pub from: LogPoint,
    /// Its first voter, with one listener.
    pub voter: Voter,
}

impl Generation {
    /// Whether it takes the place of another one, or of a quorum that was never recovered.
    pub fn supersedes(&self, other: Option<&Generation>) -> bool {
        other.is_none_or(|other| other.number < self.number)
    }
}

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (from, voter) = (self.from, &self.voter);
        write!(f, "{}/{}/{}/{}", self.number, self.id, from.epoch, from.offset)?;
        write!(f, "/{}/{}", voter.id, voter.directory_id)?;
        match voter.endpoints.first() {
            Some(at) => write!(f, "/{}/{}/{}", at.name, at.host, at.port),
            None => Ok(()),
        }
    }
}

/// A text is not the name of a generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid generation; use the complete value printed by `gracchus quorum recover`")]
pub struct NoGeneration;

impl FromStr for Generation {
    type Err = NoGeneration;

    fn from_str(text: &str) -> Result<Generation, NoGeneration> {
        fn part<T: FromStr>(text: &str) -> Result<T, NoGeneration> {
            text.parse().map_err(|_| NoGeneration)
        }
        if text.len() > NAME_MAX || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(NoGeneration);
        }
        let parts: Vec<&str> = text.split('/').collect();
        let [number, id, epoch, offset, voter, directory, listener, host, port] = parts[..] else {
            return Err(NoGeneration);
        };
        Ok(Generation {
            number: part(number)?,
            id: part(id)?,
            from: LogPoint {
                epoch: LeaderEpoch(part(epoch)?),
                offset: Offset(part(offset)?),
            },
            voter: Voter {
                id: part(voter)?,
                directory_id: part(directory)?,
                endpoints: vec![VoterEndpoint {
                    name: listener.into(),
                    host: host.into(),
                    port: part(port)?,
                }],
            },
        })
    }
}

/// What stands beside a metadata log about recoveries. Nothing, in a cluster that never had one.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Marks {
    /// The generation that the log is of.
    pub generation: Option<Generation>,
    /// A later one: this log must not be used any more.
    pub superseded_by: Option<Generation>,
    /// Where the voters before listened, host and port; on the node that was recovered.
    pub lost_voters: Vec<(String, u16)>,
}

impl Marks {
    /// Those of the metadata log in a log directory.
    pub fn read(disk_of: &dyn Disk, log_dir: &Path) -> Result<Marks, OpenError> {
        Marks::in_folder(disk_of, &log_dir.join(folder()))
    }

    pub(crate) fn in_folder(disk_of: &dyn Disk, dir: &Path) -> Result<Marks, OpenError> {
        let text = |path: &Path| -> Result<Option<String>, OpenError> {
            let content = disk_of.read_if_there(path).map_err(disk(path))?;
            Ok(content.map(|content| String::from_utf8_lossy(&content).into_owned()))
        };
        // Taken for missing, a damaged one would let the lost voters in again.
        let generation = |path: PathBuf| -> Result<Option<Generation>, OpenError> {
            let parsed = text(&path)?.map(|text| text.trim().parse()).transpose();
            parsed.map_err(|NoGeneration| OpenError::File {
                path,
                what: format!(
                    "invalid generation; replace its content with that of {GENERATION} on another node"
                ),
            })
        };
        let address = |line: &str| {
            let (port, host) = line.split_once(' ')?;
            Some((host.to_owned(), port.parse().ok()?))
        };
        let lost = text(&dir.join(LOST_VOTERS))?.unwrap_or_default();
        Ok(Marks {
            generation: generation(dir.join(GENERATION))?,
            superseded_by: generation(dir.join(SUPERSEDED))?,
            lost_voters: lost.lines().filter_map(address).collect(),
        })
    }

    /// Notes, durably, that a log which is still empty is of a generation.
    pub fn adopt(disk: &dyn Disk, log_dir: &Path, generation: &Generation) -> Result<(), LogError> {
        write(disk, &log_dir.join(folder()).join(GENERATION), generation)
    }

    /// Notes, durably, that a later generation has taken the place of this log.
    pub fn supersede(disk: &dyn Disk, log_dir: &Path, by: &Generation) -> Result<(), LogError> {
        write(disk, &log_dir.join(folder()).join(SUPERSEDED), by)
    }
}

pub(crate) fn write(disk: &dyn Disk, path: &Path, generation: &Generation) -> Result<(), LogError> {
    let written = disk.replace(path, format!("{generation}\n").as_bytes());
    written.map_err(log_disk(path))
}
