//! `gracchus-sql`: runs one query, and ends. `gracchus sql` and the console start it; people do not.
//!
//! It knows neither brokers nor passwords. Records come through its standard input, read, decoded and masked in the name of
//! who asks, so that a query can see no more than they can, and cannot take a broker's memory with it
//! (`docs/design/services.md`).

mod columns;
mod pipe;
mod pushdown;
mod query;
mod topic;

use std::io::{self, BufReader};
use std::process::ExitCode;
use std::sync::Arc;

use datafusion::common::exec_err;
use rustix::process::{Resource, Rlimit, Signal, set_parent_process_death_signal, setrlimit};

use crate::pipe::{Pipe, Query, Said};

/// What is needed beyond the memory that operators account for: the program, its stack, batches on their way.
const SLACK_BYTES: u64 = 768 << 20;
/// A long sum is a deep tree.
const STACK_BYTES: usize = 256 << 20;

fn main() -> ExitCode {
    if std::env::args().nth(1).is_some() {
        eprintln!(
            "this is the engine for `gracchus sql \"select ..\"`; install it next to `gracchus` or in PATH"
        );
        return ExitCode::from(2);
    }
    let pipe = Arc::new(Pipe::new(BufReader::new(io::stdin()), io::stdout()));
    match serve(&pipe) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // Where that fails too, nobody listens any more.
            let _ = pipe.say(&Said::Error(error.strip_backtrace()));
            ExitCode::FAILURE
        }
    }
}

fn serve(pipe: &Arc<Pipe>) -> datafusion::error::Result<()> {
    let query: Query = pipe.hear()?;
    confine(query.memory_bytes)?;
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    let pipe = Arc::clone(pipe);
    let running = std::thread::Builder::new()
        .stack_size(STACK_BYTES)
        .spawn(move || runtime.block_on(query::run(&query, &pipe)))?;
    running.join().unwrap_or_else(|panic| {
        // Arrow panics where the system refuses it memory.
        match panic
            .downcast_ref::<String>()
            .is_some_and(|it| it.contains("allocate"))
        {
            true => exec_err!("the query exceeds the memory limit; select less data"),
            false => exec_err!("internal error in the SQL engine"),
        }
    })
}

/// Functions such as `repeat` allocate past DataFusion's own account, and a broker on the same machine comes first.
fn confine(memory_bytes: u64) -> io::Result<()> {
    let at_most = |resource, most| {
        let (current, maximum) = (Some(most), Some(most));
        setrlimit(resource, Rlimit { current, maximum })
    };
    at_most(Resource::Data, memory_bytes.saturating_add(SLACK_BYTES))?;
    at_most(Resource::Core, 0)?;
    rustix::process::nice(10)?;
    // A query that only computes would not notice that nobody waits any more.
    set_parent_process_death_signal(Some(Signal::KILL))?;
    Ok(())
}
