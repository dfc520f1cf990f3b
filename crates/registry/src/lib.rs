//! The schema registry, in the protocol of Confluent's clients and on its topic.

pub mod formats;
