//! The outcome of a metadata change, which its caller learns once the loader has applied it.

/// Why a command got no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ControllerError {
    /// Another node decides, or none does at present. What was decided before may or may not be committed.
    #[error("this node is not the active controller")]
    NotController,
    /// The node stops, or its metadata log failed. What was decided may or may not be committed.
    #[error("the controller has stopped")]
    Stopped,
    /// Its time was over before its turn came, or too many wait: nothing was done.
    #[error("the request timed out in the controller's queue")]
    TimedOut,
    /// What was decided would have broken what must hold of partitions: nothing was done.
    #[error("the metadata change would lose records; this is a bug, please report it")]
    Broken,
    /// The disk of the metadata log is full, or the process has no descriptor left: nothing was done.
    #[error("cannot write the metadata log: no disk space or file descriptors")]
    Full,
}

/// How a command is answered.
pub(crate) type Answer = Box<dyn FnOnce(Result<(), ControllerError>) + Send>;
