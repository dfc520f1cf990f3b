//! In which lives of its broker a directory was there: only who was there in the last one can say that it kept what counted
//! then (KIP-966 asks for a clean end; with logs on stable storage any end will do).
//!
//! A life has two names: its process draws one before it registers, and the registration gives it the other. A process notes
//! the first before it asks, and the second before it acts. Whichever of the two it comes to, the next one knows. The first
//! names of several are kept: a registration may be committed when its process is long gone, and the next one too.

use std::io;

use model::{BrokerEpoch, Uuid};

use super::LogDir;
use crate::shutdown::LIVES;

/// A line for each partition: the id of its topic, and its index.
const LACKING: &str = "gracchus-lacking";

/// So many processes are remembered.
const INCARNATIONS: usize = 16;

/// The lives that a directory knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DirLives {
    /// The newest registration under which a process has acted.
    pub broker_epoch: Option<BrokerEpoch>,
    /// The incarnation ids of the last processes that were about to register, the newest first.
    pub incarnation_ids: Vec<Uuid>,
}

impl DirLives {
    /// Whether the directory was there in the life with this registration.
    pub fn know(&self, broker_epoch: BrokerEpoch, incarnation_id: Uuid) -> bool {
        self.broker_epoch == Some(broker_epoch) || self.incarnation_ids.contains(&incarnation_id)
    }

    fn parse(content: &[u8]) -> DirLives {
        let mut lines = std::str::from_utf8(content).unwrap_or_default().lines();
        DirLives {
            broker_epoch: lines
                .next()
                .and_then(|line| line.trim().parse().ok())
                .filter(|epoch| *epoch >= 0)
                .map(BrokerEpoch),
            incarnation_ids: lines.map_while(|line| line.trim().parse().ok()).collect(),
        }
    }

    fn render(&self) -> String {
        let epoch = self.broker_epoch.unwrap_or(BrokerEpoch(-1));
        let ids = self.incarnation_ids.iter().take(INCARNATIONS);
        ids.fold(format!("{epoch}\n"), |text, id| format!("{text}{id}\n"))
    }
}

impl LogDir {
    /// The lives that it knows; none where its note is missing or cannot be read.
    pub fn lives(&self) -> io::Result<DirLives> {
        let content = self.disk.read_if_there(&self.path.join(LIVES))?;
        Ok(DirLives::parse(&content.unwrap_or_default()))
    }

    /// Notes, durably, the newest registration that it knows, and a process that is about to register.
    pub fn note_lives(&self, broker_epoch: Option<BrokerEpoch>, registers: Option<Uuid>) -> io::Result<()> {
        let lives = DirLives {
            broker_epoch,
            incarnation_ids: registers
                .into_iter()
                .chain(self.lives()?.incarnation_ids)
                .collect(),
        };
        self.disk
            .replace(&self.path.join(LIVES), lives.render().as_bytes())
    }

    /// Partitions that a start found to lack records, and of which no registration has told yet.
    pub fn lacking(&self) -> io::Result<Vec<(Uuid, i32)>> {
        let content = self
            .disk
            .read_if_there(&self.path.join(LACKING))?
            .unwrap_or_default();
        let partition = |line: &str| {
            let (topic_id, index) = line.split_once(' ')?;
            Some((topic_id.parse().ok()?, index.parse().ok()?))
        };
        Ok(String::from_utf8_lossy(&content)
            .lines()
            .filter_map(partition)
            .collect())
    }

    /// Notes them, durably: a log that was repaired looks sound to the next start.
    pub fn note_lacking(&self, partitions: &[(Uuid, i32)]) -> io::Result<()> {
        let lines: String = partitions
            .iter()
            .map(|(topic_id, index)| format!("{topic_id} {index}\n"))
            .collect();
        self.disk.replace(&self.path.join(LACKING), lines.as_bytes())
    }

    /// Adds one partition to the note, durably.
    pub(super) fn add_lacking(&self, partition: (Uuid, i32)) -> io::Result<()> {
        let mut all = self.lacking()?;
        if !all.contains(&partition) {
            all.push(partition);
        }
        self.note_lacking(&all)
    }

    /// The controller knows of them. Durable with the next note of lives.
    pub fn forget_lacking(&self) -> io::Result<()> {
        self.disk.remove_file_if_there(&self.path.join(LACKING)).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use super::*;
    use disk::{Disk, SimDisk};

    #[test]
    fn a_directory_knows_the_life_that_has_acted_and_those_that_were_about_to() {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(1));
        let dir = LogDir::open(disk.clone(), Path::new("/data")).unwrap();
        let (acted, registers, other) = (BrokerEpoch(7), Uuid([3; 16]), Uuid([4; 16]));
        assert_eq!(dir.lives().unwrap(), DirLives::default());
        for process in [Some(registers), Some(Uuid([5; 16])), None] {
            dir.note_lives(Some(acted), process).unwrap();
        }
        let known = dir.lives().unwrap();
        assert!(known.know(acted, other) && known.know(BrokerEpoch(9), registers));
        assert!(!known.know(BrokerEpoch(9), other));
        disk.write(Path::new("/data/gracchus-broker-epoch"), b"\xffrubbish")
            .unwrap();
        assert_eq!(dir.lives().unwrap(), DirLives::default());
    }
}
