//! Avro, Protobuf and JSON Schema through a schema registry.
//!
#![cfg_attr(feature = "avro", doc = include_str!("../README.md"))]

#[cfg(feature = "avro")]
mod avro;
mod config;
#[cfg(feature = "dynamic")]
pub mod dynamic;
mod error;
#[cfg(any(feature = "avro", feature = "json-schema", feature = "protobuf"))]
mod formats;
mod http;
#[cfg(feature = "json-schema")]
mod json;
#[cfg(feature = "json-schema")]
mod json_patterns;
mod memory;
#[cfg(feature = "protobuf")]
mod protobuf;
mod protocol;
mod registry;

#[cfg(feature = "avro")]
pub use avro::{Avro, AvroSchema, AvroType, AvroValue};
pub use config::{RegistryConfig, SubjectNameStrategy};
pub use error::RegistryError;
#[cfg(any(feature = "avro", feature = "json-schema", feature = "protobuf"))]
pub use formats::Definition;
#[cfg(feature = "json-schema")]
pub use json::{JsonSchema, JsonSchemaType};
#[cfg(feature = "protobuf")]
pub use protobuf::{DynamicProtobuf, Protobuf};
pub use protocol::{Compatibility, Deletion, Reference, Registered, Schema, SchemaType, Verdict, Version};
pub use registry::Registry;

// What the signatures of this crate name, so that an application has the same versions.
#[cfg(feature = "avro")]
pub use apache_avro;
#[cfg(feature = "protobuf")]
pub use {prost, prost_reflect};
