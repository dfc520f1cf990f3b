//! `counted server FILE`: `gracchus server` without the tools and the HTTP services.
//!
//! `cargo xtask counts` needs an optimised broker, and those take longer to optimise than the broker does.

use std::path::Path;

use anyhow::{Result, bail};
use broker::config::{Given, NodeConfig};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let file = match arguments.as_slice() {
        [command, file] if command == "server" => Path::new(file),
        _ => bail!("usage: counted server FILE"),
    };
    tracing_subscriber::fmt().with_ansi(false).init();
    let mut config = NodeConfig::from_properties(Given::in_file(file)?.properties())?;
    // Under callgrind the load of the machine would otherwise decide which thread writes.
    config.network.slow_write_ms = u64::MAX;
    broker::serve(config)?;
    Ok(())
}
