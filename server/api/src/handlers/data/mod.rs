//! Records and offsets of partitions.

pub mod delete_records;
pub mod describe_producers;
pub mod fetch;
pub(crate) mod guide;
pub mod list_offsets;
pub mod offset_for_leader_epoch;
pub mod produce;
pub mod share_acknowledge;
pub mod share_fetch;
mod sharing;

#[cfg(test)]
mod tests;
