//! The state of a share group as replayed from its records, each a [`crate::ShareFact`].

use std::sync::Arc;

use crate::record::StatePartitions;
use crate::recorded::Facts;

/// The kind of share groups, and what only they record.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Shares {
    pub(super) partitions: Option<Arc<StatePartitions>>,
}

impl Facts<Shares> {
    pub(super) fn partitions(&self) -> Arc<StatePartitions> {
        self.own.partitions.clone().unwrap_or_default()
    }
}
