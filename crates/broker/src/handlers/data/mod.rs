//! Records and offsets of partitions.

pub mod delete_records;
pub mod describe_producers;
pub mod fetch;
pub(crate) mod guide;
pub mod list_offsets;
pub mod offset_for_leader_epoch;
pub mod produce;

#[cfg(test)]
mod tests;
