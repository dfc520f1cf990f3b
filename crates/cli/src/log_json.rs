//! The log for programs: one JSON object a line, whatever a message holds.

use std::fmt::{self, Write as _};

use serde_json::Value;
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// The variable that chooses the format.
pub(crate) const VARIABLE: &str = "GRACCHUS_LOG_FORMAT";

/// Whether the environment asks for JSON.
pub(crate) fn is_chosen() -> bool {
    match &*std::env::var(VARIABLE).unwrap_or_default().to_lowercase() {
        "json" => true,
        "" | "text" => false,
        other => {
            eprintln!("ignoring `{other}` in {VARIABLE}: it is neither text nor json");
            false
        }
    }
}

/// `timestamp`, `level` and `target`, then `message` and the other fields of the event.
pub(crate) struct JsonLines;

impl<S, N> FormatEvent<S, N> for JsonLines
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        _: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut members = Members(String::new());
        members.add("level", event.metadata().level().as_str());
        members.add("target", event.metadata().target());
        event.record(&mut members);
        writeln!(
            writer,
            r#"{{"timestamp":"{:.6}"{}}}"#,
            jiff::Timestamp::now(),
            members.0
        )
    }
}

/// Members of an object, each with a comma before it.
struct Members(String);

impl Members {
    fn add(&mut self, name: &str, value: impl Into<Value>) {
        let _ = write!(self.0, ",{}:{}", Value::from(name), value.into());
    }
}

impl Visit for Members {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.add(field.name(), format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field.name(), value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.add(field.name(), value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.add(field.name(), value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.add(field.name(), value);
    }
}
