//! Avro, Protobuf and JSON Schema through a schema registry.
