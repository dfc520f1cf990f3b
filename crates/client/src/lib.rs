//! A Kafka producer, consumer, share consumer and admin client. It uses only the Kafka wire protocol.
//!
#![doc = include_str!("../README.md")]

mod admin;
mod aside;
mod backoff;
mod bootstrap;
mod client;
mod config;
mod connection;
mod consumer;
mod error;
mod group_offsets;
pub mod member;
mod metadata;
mod offset_reset;
mod patience;
mod producer;
mod raw;
mod secured;
mod serdes;
mod setting;
mod share_consumer;
mod typed;
mod wanted;

pub use admin::*;
pub use client::{Client, WhenMissing};
pub use config::{
    AcknowledgementMode, Acks, AcquireMode, ClientConfig, ConsumerConfig, GroupProtocol, IsolationLevel,
    KeyHash, OffsetReset, ProducerConfig, SettingTarget, ShareConsumerConfig, TransactionalId,
    apply_settings,
};
pub use consumer::*;
pub use error::{BrokerError, ClientError};
pub use group_offsets::{CommittedOffset, GroupMetadata, Offsets, TopicIds};
pub use metadata::{Broker, Metadata, Partition, Topic};
pub use producer::*;
pub use secured::SecuritySettings;
pub use security::SecurityProtocol;
pub use serdes::{Decode, Encode, Encoded, Json, Part, Resources, Serde, SerdeContext, SerdeError, Wait};
pub use setting::{IntoSetting, SettingError};
pub use share_consumer::{Acknowledge, ShareConsumer, ShareRecord};
pub use transport::Versions;
pub use typed::TypedRecord;

// What the signatures of this crate name, so that an application needs no other.
pub use bytes::Bytes;
pub use model::{ErrorCode, TopicPartition, Uuid};
pub use wire::records::{Codec, HeaderRef, RecordHeader, RecordHeaders, TimestampType};
