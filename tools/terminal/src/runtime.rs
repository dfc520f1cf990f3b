//! Runs a tool: one thread, and the client's log on standard error.

use std::io::IsTerminal as _;
use std::pin::Pin;

/// Runs a tool to its end on one thread.
pub fn with_runtime<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    run_to_end(Box::pin(work))
}

/// The type of the work is erased: else the runtime's loop is compiled once for each tool.
fn run_to_end<T>(work: Pin<Box<dyn Future<Output = anyhow::Result<T>> + '_>>) -> anyhow::Result<T> {
    log_to_stderr();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let outcome = runtime.block_on(work);
    // A read of the terminal may be under way on a thread of its own; it must not hold up the end.
    runtime.shutdown_background();
    outcome
}

/// What the client has to say beside results goes to the error output: warnings, or what `GRACCHUS_LOG` chooses.
fn log_to_stderr() {
    let lines = tracing_subscriber::fmt()
        .with_env_filter(crate::log_levels::env_filter(&crate::log_levels::log_filter(
            "warn",
        )))
        .with_target(false);
    // A second runtime in one process finds it there.
    let _ = lines
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal())
        .without_time()
        .fmt_fields(crate::log_fields::TextFields)
        .try_init();
}
