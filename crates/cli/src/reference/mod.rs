//! `gracchus reference`: what this binary speaks, reads and takes, as Markdown, from the tables it works by.
//!
//! `cargo xtask docs` keeps the pages in `docs/reference`, and `verify` checks that they are current.

mod bounds;
mod command_line;
mod configuration;
mod names;
mod protocol;

/// Which page.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Page {
    /// The APIs of the protocol and their versions.
    Protocol,
    /// The keys of server.properties, topics and groups.
    Configuration,
    /// The bounds on groups, share sessions and transactions.
    Bounds,
    /// Every command with its options.
    CommandLine,
    /// Every command and flag, one per line, for `cargo xtask released`.
    Commands,
    /// Every configuration key that has a table, one per line, for `cargo xtask released`.
    Keys,
}

/// The text of a page; `command` is the whole command line.
pub(crate) fn text(page: Page, command: clap::Command) -> String {
    match page {
        Page::Protocol => protocol::page(),
        Page::Configuration => configuration::page(),
        Page::Bounds => bounds::page(),
        Page::CommandLine => command_line::page(command),
        Page::Commands => names::commands(command),
        Page::Keys => names::keys(),
    }
}

/// The first lines of each page.
fn heading(title: &str) -> String {
    format!("# {title}\n\nWritten by `cargo xtask docs`; do not edit.\n\n")
}

/// A cell of a table: no line end, no bar.
fn cell(text: &str) -> String {
    text.replace('|', "\\|").replace("](", "]\\(").replace('\n', " ")
}
