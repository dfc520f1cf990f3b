//! The version and flexibility that select the encoding of a field.

/// Selects a field's encoding: the version, and whether lengths are compact and structs end with tagged fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Form {
    /// The version of the message.
    pub version: i16,
    /// Whether this version is a flexible one (KIP-482).
    pub flexible: bool,
}
