//! The state of a streams group as replayed from its records, each a [`crate::StreamsFact`].

use std::sync::Arc;

use crate::record::Worker;
use crate::recorded::Member;
use crate::topology::Topology;

/// The kind of streams groups, and what only they record.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Streams {
    pub(super) topology: Option<Arc<Topology>>,
}

/// With the layout that its group keeps of it.
pub(super) fn topology_bytes(topology: &Topology) -> usize {
    3 * topology.bytes()
}

impl Member for Worker {
    fn instance(&self) -> Option<&Arc<str>> {
        self.instance.as_ref()
    }

    fn client(&self) -> (&Arc<str>, &Arc<str>) {
        (&self.client_id, &self.client_host)
    }

    fn rebalance_timeout_ms(&self) -> i32 {
        self.rebalance_timeout_ms
    }
}
