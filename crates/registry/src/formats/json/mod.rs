//! JSON Schema.

use schemas::dynamic::Resolved;

/// A valid schema.
pub(super) struct Schema(String);

impl Schema {
    pub(super) fn new(resolved: &Resolved, _: super::Scrutiny) -> Result<Self, String> {
        Ok(Self(resolved.text.clone()))
    }

    pub(super) fn canonical(&self) -> String {
        self.0.clone()
    }

    pub(super) fn normalized(&self) -> String {
        self.0.clone()
    }

    pub(super) fn cannot_read(&self, _writer: &Self) -> Vec<String> {
        Vec::new()
    }
}
