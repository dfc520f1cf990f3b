//! The log for programs: one JSON object a line, whatever a message holds.

use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::{Layer, fmt};

use crate::log_targets::logger_name;

/// The variable that chooses the format.
pub const VARIABLE: &str = "GRACCHUS_LOG_FORMAT";

/// Whether the environment asks for JSON.
pub fn is_chosen() -> bool {
    match &*std::env::var(VARIABLE).unwrap_or_default().to_lowercase() {
        "json" => true,
        "" | "text" => false,
        other => {
            eprintln!("ignoring `{other}` in {VARIABLE}: expected text or json");
            false
        }
    }
}

/// Writes `timestamp`, `level`, `target`, `message` and the other fields of an event as members of one object.
pub fn layer<S: Subscriber + for<'a> LookupSpan<'a>>() -> impl Layer<S> {
    let layer = fmt::layer().json().flatten_event(true);
    let layer = layer.with_current_span(false).with_span_list(false);
    layer.map_event_format(WithLoggerNames)
}

/// Replaces the `target` of the server's crates with their logger name.
struct WithLoggerNames<F>(F);

impl<S, N, F> FormatEvent<S, N> for WithLoggerNames<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> std::fmt::Result {
        let target = event.metadata().target();
        let Some(logger) = logger_name(target) else {
            return self.0.format_event(context, writer, event);
        };
        let mut line = String::new();
        self.0.format_event(context, Writer::new(&mut line), event)?;
        // Quotes inside a value are escaped, so this matches only the member.
        let member = |name: &str| format!(r#""target":"{name}""#);
        writer.write_str(&line.replace(&member(target), &member(&logger)))
    }
}
