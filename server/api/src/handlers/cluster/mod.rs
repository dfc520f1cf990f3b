//! The cluster as a whole: what a client asks about it, and what its nodes tell the controller.

pub mod allocate_producer_ids;
pub mod alter_partition;
pub mod alter_partition_reassignments;
pub mod api_versions;
pub mod assign_replicas_to_dirs;
pub mod broker_heartbeat;
pub mod broker_registration;
pub mod controller_registration;
pub mod describe_cluster;
pub mod elect_leaders;
mod features;
pub mod list_partition_reassignments;
pub mod unregister_broker;
pub mod unregister_controller;
pub mod update_features;
