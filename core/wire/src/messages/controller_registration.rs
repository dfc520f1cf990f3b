//! The messages of `ControllerRegistration`, API key 70.

use model::Uuid;
use wire_derive::Message;

use crate::Str;

pub use super::broker_registration::{Feature, Listener};

/// Asks to make a controller known to the active one.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(api = ControllerRegistration, versions = "0", flexible = "0+")]
pub struct ControllerRegistrationRequest {
    pub controller_id: i32,
    pub incarnation_id: Uuid,
    pub zk_migration_ready: bool,
    pub listeners: Vec<Listener>,
    pub features: Vec<Feature>,
}

/// Answers [`ControllerRegistrationRequest`]: the outcome.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "0", flexible = "0+")]
pub struct ControllerRegistrationResponse {
    pub throttle_time_ms: i32,
    pub error_code: i16,
    #[wire(default = Some(Str::new()))]
    pub error_message: Option<Str>,
}
