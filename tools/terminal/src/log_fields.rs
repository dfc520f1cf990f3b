//! The fields of a line in the text log. The JSON log always has all of them.

use std::fmt;

use tracing::field::{Field, Visit};
use tracing_subscriber::field::{RecordFields, VisitOutput as _};
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::{DefaultVisitor, Writer};

/// Names the kind of a line whose message already states the values of its other fields.
const EVENT: &str = "event";
/// How many lines a rate limit has dropped since the last one.
const SUPPRESSED: &str = "left_out";

/// Formats fields as `name=value`, except those that would only repeat the message.
pub struct TextFields;

impl<'writer> FormatFields<'writer> for TextFields {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'writer>, fields: R) -> fmt::Result {
        let mut marks = Marks::default();
        fields.record(&mut marks);
        let mut shown = Shown {
            is_event: marks.is_event,
            visitor: DefaultVisitor::new(writer.by_ref(), true),
        };
        fields.record(&mut shown);
        shown.visitor.finish()?;
        match marks.suppressed {
            0 => Ok(()),
            count => write!(
                writer,
                " ({} suppressed)",
                model::counted(count, "similar message")
            ),
        }
    }
}

#[derive(Default)]
struct Marks {
    is_event: bool,
    suppressed: u64,
}

impl Visit for Marks {
    fn record_u64(&mut self, field: &Field, value: u64) {
        if field.name() == SUPPRESSED {
            self.suppressed = value;
        }
    }

    fn record_debug(&mut self, field: &Field, _: &dyn fmt::Debug) {
        self.is_event |= field.name() == EVENT;
    }
}

struct Shown<'writer> {
    is_event: bool,
    visitor: DefaultVisitor<'writer>,
}

impl Visit for Shown<'_> {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if field.name() == "message" || !(self.is_event || field.name() == SUPPRESSED) {
            self.visitor.record_debug(field, value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_shown_unless_they_repeat_the_message() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let text = tracing_subscriber::fmt().fmt_fields(TextFields);
        let text = text.with_ansi(false).with_level(false).with_target(false);
        let text = text.without_time().with_writer(log.reopen().unwrap());
        tracing::subscriber::with_default(text.finish(), || {
            tracing::info!(broker = 2, event = "broker_fenced", "broker 2 fenced");
            tracing::info!(left_out = 0_u64, topic = "orders", "append failed");
            tracing::info!(left_out = 3_u64, "append failed");
        });
        assert_eq!(
            std::fs::read_to_string(log.path()).unwrap(),
            "broker 2 fenced\nappend failed topic=\"orders\"\nappend failed (3 similar messages suppressed)\n"
        );
    }
}
