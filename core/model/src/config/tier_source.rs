//! The settings by which a new topic attaches to data that is already in the bucket. They exist only in CreateTopics.

/// Restores a topic. The value is `LOCATION,TERM,LEADER_EPOCH`.
pub const RESTORE_FROM: &str = "remote.restore.from";
/// Creates a read replica. The value is a location.
pub const READ_REPLICA_OF: &str = "remote.read.replica.of";

/// Remote data that a new topic starts with. A location names a topic's directory in the bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TierSource {
    /// The topic takes the data over.
    Restore {
        /// Where the data is.
        location: String,
        /// Higher than that of every earlier owner.
        term: i32,
        /// Higher than every epoch in the data.
        leader_epoch: i32,
    },
    /// The topic only reads the data.
    ReadReplica {
        /// Where the data is.
        location: String,
    },
}

impl TierSource {
    /// The names of the settings.
    pub const NAMES: [&str; 2] = [RESTORE_FROM, READ_REPLICA_OF];

    /// Reads the source from the settings of a new topic.
    ///
    /// # Errors
    /// A message that names the invalid setting.
    pub fn of(setting: &dyn Fn(&str) -> Option<String>) -> Result<Option<TierSource>, String> {
        let (name, source) = match (setting(RESTORE_FROM), setting(READ_REPLICA_OF)) {
            (None, None) => return Ok(None),
            (Some(_), Some(_)) => return Err(format!("{RESTORE_FROM} conflicts with {READ_REPLICA_OF}.")),
            (Some(text), None) => (RESTORE_FROM, restore(&text)),
            (None, Some(text)) => (
                READ_REPLICA_OF,
                location(&text).map(|location| TierSource::ReadReplica { location }),
            ),
        };
        let invalid = || {
            format!("Invalid value for configuration {name}: use `gracchus topic restore`, which sets it.")
        };
        source.map(Some).ok_or_else(invalid)
    }

    /// The name and the value of its setting.
    pub fn setting(&self) -> (&'static str, String) {
        match self {
            TierSource::Restore {
                location,
                term,
                leader_epoch,
            } => (RESTORE_FROM, format!("{location},{term},{leader_epoch}")),
            TierSource::ReadReplica { location } => (READ_REPLICA_OF, location.clone()),
        }
    }
}

/// A topic id, a dot and a generation. Nothing else may become part of an object's key.
fn location(text: &str) -> Option<String> {
    let (id, generation) = text.trim().split_once('.')?;
    Some(format!(
        "{}.{}",
        id.parse::<crate::Uuid>().ok()?,
        generation.parse::<u64>().ok()?
    ))
}

fn restore(text: &str) -> Option<TierSource> {
    let [place, term, leader_epoch] = text.split(',').collect::<Vec<_>>()[..] else {
        return None;
    };
    let number = |text: &str| {
        text.trim()
            .parse()
            .ok()
            .filter(|it| (1..i32::MAX / 2).contains(it))
    };
    Some(TierSource::Restore {
        location: location(place)?,
        term: number(term)?,
        leader_epoch: number(leader_epoch)?,
    })
}
