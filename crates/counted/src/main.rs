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
    broker::serve(NodeConfig::from_properties(Given::in_file(file)?.properties())?)?;
    Ok(())
}
