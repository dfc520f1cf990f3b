//! The cells of a table's row as a record. Only the schema decides what is a number: `007` stays text in a string field.

use serde_json::Value;

/// What the field of a column accepts.
pub(super) struct Column {
    pub(super) is_text: bool,
    pub(super) is_nullable: bool,
}

impl Column {
    /// `None` omits the field, so that its default applies. A cell that does not fit stays text, for the encoder to report.
    pub(super) fn value(&self, cell: String) -> Option<Value> {
        let bare = if self.is_text { &cell } else { cell.trim() };
        match bare {
            "" if self.is_nullable => Some(Value::Null),
            _ if self.is_text => Some(cell.into()),
            "" => None,
            // As spreadsheets and Python write them.
            "TRUE" | "True" => Some(true.into()),
            "FALSE" | "False" => Some(false.into()),
            _ => Some(super::json::decode(bare.as_bytes()).unwrap_or_else(|_| bare.into())),
        }
    }
}
