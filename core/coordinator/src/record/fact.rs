//! The records that consumer, share and streams groups have in common.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use model::SharedMap;

use super::consumer::PartitionId;

/// Partitions, each with the epoch at which it was assigned to the member (KIP-1251).
pub type HeldPartitions = BTreeMap<PartitionId, i32>;

/// A member's progress in reconciling with its target assignment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MemberState {
    /// It has the target assignment of its epoch.
    #[default]
    Stable = 0,
    /// It must revoke partitions before its epoch is bumped.
    UnrevokedPartitions = 1,
    /// Other members still own partitions of its target assignment.
    UnreleasedPartitions = 2,
}

/// A member's current assignment: partitions, or the tasks of a streams application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Holding<H = HeldPartitions> {
    /// The member's epoch.
    pub epoch: i32,
    /// The previous epoch, which the member still sends if a response was lost.
    pub previous_epoch: i32,
    /// Its reconciliation state.
    pub state: MemberState,
    /// What is assigned to it.
    pub assigned: H,
    /// What is pending revocation. An active task may be assigned as a standby meanwhile.
    pub revoking: H,
}

/// The group epoch for which the target assignment was computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TargetEpoch {
    /// The epoch.
    pub epoch: i32,
    /// The wall-clock time of the computation.
    pub timestamp_ms: i64,
}

/// One record of a consumer, share or streams group; `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact<E, M, T, H, O> {
    /// The group's epoch.
    Epoch(Option<E>),
    /// The target assignment epoch.
    TargetEpoch(Option<TargetEpoch>),
    /// A member, by its id.
    Member(Arc<str>, Option<Arc<M>>),
    /// A member's target assignment.
    Target(Arc<str>, Option<Arc<T>>),
    /// A member's current assignment.
    Holding(Arc<str>, Option<Arc<Holding<H>>>),
    /// A record that is specific to the group type.
    Own(O),
}

/// A value per member id.
pub(crate) type ByMember<V> = SharedMap<Arc<str>, Arc<V>>;

/// An assignment protocol that a member supports, with metadata for the group leader. Opaque to the coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protocol {
    /// Such as `range` or `cooperative-sticky`.
    pub name: Arc<str>,
    /// The member's subscription, in the protocol's own form.
    pub metadata: Bytes,
}
