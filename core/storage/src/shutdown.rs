//! What a log directory records about its previous run.

/// How a log directory was shut down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shutdown {
    /// Everything was synced and closed.
    Clean,
    /// The logs need recovery.
    Unclean,
}

/// The file with the directory's broker epochs. Kafka ignores it.
pub(crate) const LIVES: &str = "gracchus-broker-epoch";
