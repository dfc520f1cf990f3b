//! The way from the log's records to images: transactions of the log count whole or not at all (KIP-868).

use wire::internal::metadata_log::{AbortTransactionRecord, EndTransactionRecord};

use crate::batch::Contents;
use crate::delta::Delta;
use crate::image::{ApplyError, Image, LogPosition};
use crate::record::MetadataRecord;

/// An image that follows the log, with what changed since the delta was last taken.
#[derive(Clone, Debug, Default)]
pub struct Replay {
    image: Image,
    delta: Delta,
    /// The records of the open transaction, which are applied when it ends.
    transaction: Option<Vec<MetadataRecord>>,
}

impl Replay {
    /// Follows the log from an image on.
    pub fn from_image(image: Image) -> Replay {
        Replay {
            image,
            ..Replay::default()
        }
    }

    /// Applies the records of one batch, the last of which stands at `position`.
    ///
    /// # Errors
    /// When the log contradicts itself: it must not be followed further.
    pub fn apply_batch(
        &mut self,
        records: &[MetadataRecord],
        position: LogPosition,
    ) -> Result<(), ApplyError> {
        for record in records {
            self.apply(record)?;
        }
        self.advance(position);
        Ok(())
    }

    /// The same for a batch of either kind.
    pub fn follow(&mut self, contents: &Contents, position: LogPosition) -> Result<(), ApplyError> {
        match contents {
            Contents::Records(records) => self.apply_batch(records, position),
            Contents::Control(_) => self.apply_batch(&[], position),
        }
    }

    fn apply(&mut self, record: &MetadataRecord) -> Result<(), ApplyError> {
        let misplaced = || ApplyError::Transaction(record.name());
        match record {
            MetadataRecord::BeginTransaction(_) if self.in_transaction() => return Err(misplaced()),
            MetadataRecord::BeginTransaction(_) => self.transaction = Some(Vec::new()),
            MetadataRecord::EndTransaction(_) => {
                for record in self.transaction.take().ok_or_else(misplaced)? {
                    self.image.apply(&record, &mut self.delta)?;
                }
            }
            MetadataRecord::AbortTransaction(_) => drop(self.transaction.take().ok_or_else(misplaced)?),
            _ => match &mut self.transaction {
                Some(records) => records.push(record.clone()),
                None => self.image.apply(record, &mut self.delta)?,
            },
        }
        Ok(())
    }

    /// Notes that the log reached `position` without a record that counts: control records. The image stays before an open
    /// transaction, or a snapshot of it would end in the middle of one.
    pub fn advance(&mut self, position: LogPosition) {
        if !self.in_transaction() {
            self.image.position = position;
        }
    }

    /// Whether a transaction began and has not ended.
    pub fn in_transaction(&self) -> bool {
        self.transaction.is_some()
    }

    /// What the log says, open transactions left out.
    pub fn image(&self) -> &Image {
        &self.image
    }

    /// What changed in the image since the last call.
    pub fn take_delta(&mut self) -> Delta {
        std::mem::take(&mut self.delta)
    }

    /// What ends a transaction that its leader did not live to end.
    pub fn abort(reason: &str) -> MetadataRecord {
        MetadataRecord::AbortTransaction(AbortTransactionRecord {
            reason: Some(reason.into()),
        })
    }

    /// What ends a transaction.
    pub fn end() -> MetadataRecord {
        MetadataRecord::EndTransaction(EndTransactionRecord)
    }
}
