//! What the share coordinator keeps of a share partition. Who holds a record is not among it: locks end with their leader.

use std::ops::Range;

/// What became of records, by the numbers of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoredState {
    /// To be delivered.
    Available = 0,
    /// A member has accepted them.
    Acknowledged = 2,
    /// Given up, and on their way to the dead-letter topic.
    Archiving = 3,
    /// Given up, or no records at all.
    Archived = 4,
}

impl StoredState {
    /// Of its number. What is not known is delivered again rather than lost.
    pub fn from_code(code: i8) -> StoredState {
        match code {
            2 => StoredState::Acknowledged,
            3 => StoredState::Archiving,
            4 => StoredState::Archived,
            _ => StoredState::Available,
        }
    }
}

/// Offsets that fare alike.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateBatch {
    /// Which.
    pub offsets: Range<i64>,
    /// What became of them.
    pub state: StoredState,
    /// How often they were delivered.
    pub deliveries: i16,
}

/// What is to be added to what the coordinator has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Write {
    /// Everything below is done with, by earlier writes: this one may arrive and yet be taken for failed.
    pub start_offset: i64,
    /// The offsets from there on that are done with once this is written, for the group's lag (KIP-1226).
    pub delivery_complete_count: i32,
    /// What changes, by ascending offsets.
    pub batches: Vec<StateBatch>,
}
