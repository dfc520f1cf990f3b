//! The log for programs: one JSON object a line, whatever a message holds.

use tracing::Subscriber;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::{Layer, fmt};

/// The variable that chooses the format.
pub(crate) const VARIABLE: &str = "GRACCHUS_LOG_FORMAT";

/// Whether the environment asks for JSON.
pub(crate) fn is_chosen() -> bool {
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
pub(crate) fn layer<S: Subscriber + for<'a> LookupSpan<'a>>() -> impl Layer<S> {
    let layer = fmt::layer().json().flatten_event(true);
    layer.with_current_span(false).with_span_list(false)
}
