//! `partition.metadata`: the topic id of a partition directory (rules 17, 105).

use std::io;
use std::path::Path;

use model::Uuid;

use crate::error::OpenError;
use disk::Disk;

pub(crate) const PARTITION_METADATA: &str = "partition.metadata";

/// The content of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionMetadata {
    /// The topic's id.
    pub topic_id: Uuid,
}

impl PartitionMetadata {
    /// Parses the content; `None` if it is invalid.
    pub fn parse(content: &[u8]) -> Option<PartitionMetadata> {
        let mut lines = std::str::from_utf8(content).ok()?.lines();
        let version = lines.next()?.strip_prefix("version:")?.trim();
        let topic_id = lines.next()?.strip_prefix("topic_id:")?.trim();
        let topic_id: Uuid = topic_id.parse().ok()?;
        (version == "0" && !topic_id.is_zero()).then_some(PartitionMetadata { topic_id })
    }

    /// The content.
    pub fn render(&self) -> String {
        format!("version: 0\ntopic_id: {}", self.topic_id)
    }

    /// Reads the file in a partition directory; `None` if it does not exist.
    pub fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<PartitionMetadata>, OpenError> {
        let path = dir.join(PARTITION_METADATA);
        let content = disk.read_if_there(&path).map_err(OpenError::at(&path))?;
        let Some(content) = content else { return Ok(None) };
        match PartitionMetadata::parse(&content) {
            Some(metadata) => Ok(Some(metadata)),
            None => Err(OpenError::Content {
                path: path.display().to_string(),
                what: "expected the lines `version: 0` and `topic_id: ` with an id".to_owned(),
            }),
        }
    }

    /// Writes the file without syncing it.
    pub(crate) fn write_lazily(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        disk.write(&dir.join(PARTITION_METADATA), self.render().as_bytes())
            .map(drop)
    }

    /// Writes the file, durably.
    pub(crate) fn write(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        disk.replace(&dir.join(PARTITION_METADATA), self.render().as_bytes())
    }
}
