//! Who may cut a log, and what has to be before: the end of a log is named in other places than its files, and would come
//! back from there, or be missing.
//!
//! - What the journal of the directory has of the log would be replayed. Its entries are declared void, but first the log is
//!   synced: they may be the only durable copy of what stays. No round is written from before that until the log is cut.
//! - A recovery point above the new end would leave what is appended then unread after a crash, and a log start above it
//!   would cost that altogether.
//! - A crash in a full truncation may leave no segment. The log then opens at its checkpointed start, so that must be current
//!   and no other checkpoint may be above it: the log would seem to have lost committed records.
//!
//! [`LogDir::begin_cut`](crate::LogDir::begin_cut) does that and gives a ticket, without which nothing is cut that is
//! durable.

use std::io;
use std::sync::Arc;

use model::{Offset, TopicPartition};

use super::{Log, ReadError, RemoteState, Unsynced};
use crate::journal::{Journal, JournalKey};

/// A log that is to be cut; see the module.
#[derive(Debug)]
pub struct AnnouncedCut {
    pub(crate) topic_partition: TopicPartition,
    /// Whose entries the journal has; `None` in a folder without an id, of which it has none.
    pub(crate) journal_key: Option<JournalKey>,
    offset: Offset,
    /// The log names no checkpoint above it as long as this is held.
    pub(crate) checkpoint_limit: Arc<Offset>,
    /// Whether every segment may be deleted. The limit is then the start of the log.
    pub(crate) is_full: bool,
    /// Whether the log restarts at its end. A crash may then leave compacted segments, whose gaps the cleaner's checkpoint excuses.
    pub(crate) keeps_end: bool,
    pub(crate) unsynced: Option<Unsynced>,
}

/// Lets one log be cut at one offset. As long as it is there nobody writes to the journal; where there was none, one that is
/// made meanwhile is given nothing of this log. Dropped, it lets the log go on as if nothing had been announced.
#[derive(Debug)]
pub struct CutTicket<'j> {
    pub(crate) cut: AnnouncedCut,
    pub(crate) _journal: Option<&'j mut Journal>,
}

impl CutTicket<'_> {
    /// Where the log is to be cut.
    pub fn offset(&self) -> Offset {
        self.cut.offset
    }
}

impl Log {
    /// Says that everything from `offset` on will go. From now on the log names no checkpoint above its new end.
    pub fn announce_cut(&mut self, offset: Offset) -> io::Result<AnnouncedCut> {
        self.prepare_cut()?;
        let end = match self.effective_cut_offset(offset) {
            Ok(end) => end,
            Err(ReadError::Disk(error)) => return Err(error),
            // The truncation repeats the lookup, and reports the corruption.
            Err(_) => offset,
        };
        Ok(self.announce(offset, end))
    }

    /// The same before the log restarts at `offset`. It reads no segment, and keeps a log start inside a batch.
    pub fn announce_restart(&mut self, offset: Offset) -> io::Result<AnnouncedCut> {
        self.prepare_cut()?;
        let keeps_end = offset == self.view.log_end_offset;
        // A crash may leave a tiered log empty at its remote start, so no checkpoint may stay above that.
        let offset = self.view.earliest_offset().min(offset);
        Ok(AnnouncedCut {
            keeps_end,
            ..self.announce(offset, offset)
        })
    }

    fn prepare_cut(&mut self) -> io::Result<()> {
        if self.is_offline() {
            return Err(io::Error::other("the log is offline after a disk failure"));
        }
        // What a cleaner would note of the log from here on may be above its new end.
        self.end_cleaning()?;
        self.clear_leftovers()
    }

    fn announce(&mut self, offset: Offset, end: Offset) -> AnnouncedCut {
        let start = self.view.earliest_offset();
        let is_full = offset <= start || offset < self.first_base_offset();
        let limit = if is_full { end.min(start) } else { end };
        let checkpoint_limit = self.durability.announce_cut(limit);
        let topic_partition = self.topic_partition().clone();
        let journal_key = self.topic_id.map(|topic_id| JournalKey {
            topic_id,
            topic_partition: topic_partition.clone(),
        });
        AnnouncedCut {
            topic_partition,
            journal_key,
            offset,
            checkpoint_limit,
            is_full,
            keeps_end: false,
            unsynced: self.dirty(),
        }
    }

    /// Whether [`Log::truncate`] would now end below the ticket's checkpoints, as it can after a change of `cleanup.policy`.
    pub fn needs_new_ticket(&self, ticket: &CutTicket<'_>) -> Result<bool, ReadError> {
        Ok(self.effective_cut_offset(ticket.offset())? < *ticket.cut.checkpoint_limit)
    }

    /// Removes everything from the offset on that the ticket is for, durably. Where that is inside a batch, the whole batch
    /// goes: the end is then where it began.
    pub fn truncate(&mut self, ticket: CutTicket<'_>, now_ms: i64) -> Result<(), ReadError> {
        self.take_ticket(&ticket)?;
        self.truncate_to(ticket.offset(), now_ms)
    }

    /// Removes everything, durably; the log begins again at `offset`, behind its end: what lies between is gone from the
    /// leader's log. The ticket comes from [`Log::announce_restart`].
    pub fn restart_at(
        &mut self,
        ticket: CutTicket<'_>,
        offset: Offset,
        now_ms: i64,
    ) -> Result<(), ReadError> {
        self.take_full_ticket(&ticket)?;
        Ok(self.truncate_fully_and_start_at(offset, now_ms)?)
    }

    /// The same for a tiered log, which keeps its start and gets the epochs and producers of the remote records.
    pub fn resume_at(
        &mut self,
        ticket: CutTicket<'_>,
        state: &RemoteState,
        now_ms: i64,
    ) -> Result<(), ReadError> {
        // A bad snapshot is refused while the log is whole.
        state
            .decode_producers(now_ms, 0)
            .map_err(|error| ReadError::Unreadable {
                segment: state.offset,
                error,
            })?;
        self.take_full_ticket(&ticket)?;
        Ok(self.truncate_fully_and_resume(state.clone(), now_ms)?)
    }

    fn take_full_ticket(&mut self, ticket: &CutTicket<'_>) -> io::Result<()> {
        self.take_ticket(ticket)?;
        if ticket.offset() > self.log_start_offset() {
            return Err(io::Error::other(
                "a full truncation must start at the log start offset",
            ));
        }
        self.clear_leftovers()
    }

    /// Takes note of what was done for a ticket, if it is one for this log.
    fn take_ticket(&mut self, ticket: &CutTicket<'_>) -> io::Result<()> {
        if let Some(unsynced) = &ticket.cut.unsynced {
            self.mark_synced(unsynced);
        }
        match ticket.cut.topic_partition != *self.topic_partition() || self.durability.needs_journal() {
            true => Err(io::Error::other("stale truncation request")),
            false => Ok(()),
        }
    }

    /// Removes what was appended last and was never synced, so that no other place knows of it: for the one owner of a log
    /// who has told nobody.
    pub fn take_back(&mut self, offset: Offset, now_ms: i64) -> Result<(), ReadError> {
        if offset < self.synced_offset() {
            return Err(
                io::Error::other("synced records cannot be removed without a prepared truncation").into(),
            );
        }
        self.truncate_to(offset, now_ms)
    }

    /// Removes everything from an offset on, durable or not: for the owner of a log that no journal has and of which its
    /// directory notes no recovery point, as that of the metadata.
    pub fn truncate_alone(&mut self, offset: Offset, now_ms: i64) -> Result<(), ReadError> {
        self.check_alone()?;
        self.truncate_to(offset, now_ms)
    }

    /// Removes everything; such a log begins again at an offset, wherever it was.
    pub fn begin_alone(&mut self, offset: Offset, now_ms: i64) -> io::Result<()> {
        self.check_alone()?;
        self.truncate_fully_and_start_at(offset, now_ms)
    }

    fn check_alone(&self) -> io::Result<()> {
        match self.durability.needs_journal() {
            true => Err(io::Error::other(
                "a journaled log cannot be truncated without a prepared truncation",
            )),
            false => Ok(()),
        }
    }
}
