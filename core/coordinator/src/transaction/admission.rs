//! What a partition's leader remembers while it asks coordinators about transactions: it keeps late records out of those that
//! have ended (rule 27, KIP-890), and late markers out of those that have begun since (KIP-1228).
//!
//! The first records of a transaction come before the partition knows of it: its coordinator is asked then. If the
//! transaction ends meanwhile, the answer is worth nothing: the records would open one that nobody ever ends.

use std::collections::BTreeSet;

use model::{ErrorCode, ProducerEpoch, ProducerId};

use crate::catalog::TransactionVersion;
use crate::record::ProducerIdentity;

/// The producers of one partition whose coordinator is being asked.
#[derive(Debug, Default)]
pub struct Admissions {
    last: u64,
    /// Those whose answer still counts.
    open: BTreeSet<Inquiry>,
}

/// One question to a coordinator, which no other is mistaken for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Inquiry(ProducerId, ProducerEpoch, u64);

impl Admissions {
    /// A producer's coordinator is about to be asked.
    pub fn inquire(&mut self, producer: ProducerIdentity) -> Inquiry {
        self.last += 1;
        let inquiry = Inquiry(producer.id, producer.epoch, self.last);
        self.open.insert(inquiry);
        inquiry
    }

    /// Whether a yes still lets records in.
    pub fn counts(&self, inquiry: Inquiry) -> bool {
        self.open.contains(&inquiry)
    }

    /// The request that asked is over.
    pub fn forget(&mut self, inquiry: Inquiry) {
        self.open.remove(&inquiry);
    }

    /// Whether no answer would count.
    pub fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// Lets a marker in: from now on no earlier answer about its transaction counts. `is_open` says whether the log has a
    /// transaction open in the marker's own epoch.
    pub fn admit_marker(
        &mut self,
        producer: ProducerIdentity,
        version: TransactionVersion,
        is_open: impl FnOnce() -> bool,
    ) -> Result<(), ErrorCode> {
        // With V2 a marker bears the epoch of the next transaction, unless none was left.
        let begins_epoch = version == TransactionVersion::V2 && producer.epoch.0 < i16::MAX;
        if begins_epoch && is_open() {
            return Err(ErrorCode::InvalidProducerEpoch);
        }
        let ends = |epoch| epoch < producer.epoch || (epoch == producer.epoch && !begins_epoch);
        self.open
            .retain(|Inquiry(id, epoch, _)| *id != producer.id || !ends(*epoch));
        Ok(())
    }
}
