//! The messages of `BrokerRegistration`, API key 62.

use model::Uuid;
use wire_derive::{Fields, Message};

use crate::Str;

pub use crate::internal::metadata_log::{BrokerEndpoint as Listener, BrokerFeature as Feature};

/// Asks to make a broker known to the controller.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(api = BrokerRegistration, versions = "0-4", flexible = "0+")]
pub struct BrokerRegistrationRequest {
    pub broker_id: i32,
    pub cluster_id: Str,
    pub incarnation_id: Uuid,
    pub listeners: Vec<Listener>,
    pub features: Vec<Feature>,
    #[wire(default = Some(Str::new()))]
    pub rack: Option<Str>,
    #[wire(versions = "1+")]
    pub is_migrating_zk_broker: bool,
    #[wire(versions = "2+")]
    pub log_dirs: Vec<Uuid>,
    #[wire(versions = "3+", default = -1)]
    pub previous_broker_epoch: i64,
    /// Ours alone: the registration since which all logs but the doubtful ones kept everything that ever counted.
    #[wire(tag = 1000, default = -1)]
    pub kept_broker_epoch: i64,
    /// Ours alone: the logs that may lack something.
    #[wire(tag = 1001)]
    pub doubtful: Vec<DoubtfulTopic>,
    /// Ours alone: the registration that this one only amends.
    #[wire(tag = 1002, default = -1)]
    pub amended_broker_epoch: i64,
}

/// An element of [`BrokerRegistrationRequest::doubtful`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct DoubtfulTopic {
    pub topic_id: Uuid,
    pub partitions: Vec<i32>,
}

/// Answers [`BrokerRegistrationRequest`]: the broker's epoch.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "0-4", flexible = "0+")]
pub struct BrokerRegistrationResponse {
    pub throttle_time_ms: i32,
    pub error_code: i16,
    #[wire(default = -1)]
    pub broker_epoch: i64,
}
